// SPDX-License-Identifier: Apache-2.0
//
// The reading half of plan_json.c: tables, views and queries of a stored plan, for who reads a
// job's file without the job's source. Operators are not read back: a plan that runs comes from its
// job file only.
#include "runtime/plan/plan.h"
#include "runtime/record/json_get.h"
#include "runtime/plan/plan_shard.h"

struct plan_reader {
    struct plan *plan;
    struct arena *arena; // the plan's arena
};

// A list in JSON and how one of its elements becomes an item of a plan's array.
struct plan_list {
    const char *name;
    size_t size; // the size of an item
    int (*fill)(struct plan_reader *r, const struct value *from, void *item, struct err *e);
};

// Allocates one zeroed item per element of the list, and fills each.
static int list_of(struct plan_reader *r, const struct value *object, const struct plan_list *l,
                   void **items, int *n, struct err *e)
{
    struct value list, element;
    struct value_iter it;
    struct bytes none; // elements have no names
    int rc = value_member(object, bytes_str(l->name), r->arena, &list, e);

    *n = 0;
    *items = NULL;
    if (rc != 0)
        return rc;
    *items = arena_zalloc(r->arena, value_count(&list) * l->size);
    value_iter_init(&it, &list, r->arena);
    while ((rc = value_iter_next(&it, &none, &element, e)) == 1) {
        rc = l->fill(r, &element, (char *)*items + (size_t)(*n)++ * l->size, e);
        if (rc != 0)
            return rc;
    }
    return rc;
}

static int damaged(const char *what, struct err *e)
{
    return err_set(e, LEAT_ECORRUPT, "the stored plan is damaged: a %s without a name", what);
}

static int fill_index(struct plan_reader *r, const struct value *from, void *item, struct err *e)
{
    struct plan_index *x = item;

    if (from->type != VALUE_TEXT)
        return damaged("index", e);
    x->sql = (const char *)arena_copy(r->arena, from->s).p;
    return 0;
}

static int fill_column(struct plan_reader *r, const struct value *from, void *item, struct err *e)
{
    if (from->type != VALUE_TEXT)
        return damaged("column", e);
    *(const char **)item = (const char *)arena_copy(r->arena, from->s).p;
    return 0;
}

static int fill_table(struct plan_reader *r, const struct value *from, void *item, struct err *e)
{
    struct plan_table *t = item;
    void *indexes = NULL, *key = NULL, *search = NULL;
    int rc;

    t->name = json_get_text(from, "name", NULL, r->arena);
    t->body = json_get_text(from, "body", NULL, r->arena);
    t->ttl = json_get_text(from, "ttl", NULL, r->arena);
    t->history = json_get_text(from, "history", NULL, r->arena);
    t->without_rowid = json_get_flag(from, "without_rowid", r->arena);
    t->aggregate = (int)json_get_int(from, "aggregate", -1, r->arena);
    if (t->name == NULL || t->body == NULL)
        return damaged("table", e);
    t->definition = definition_of_table(t->body, r->arena);
    rc = list_of(r, from, &(struct plan_list){"indexes", sizeof(struct plan_index), fill_index},
                 &indexes, &t->n_indexes, e);
    t->indexes = indexes;
    t->select = json_get_text(from, "select", NULL, r->arena);
    t->full_scan = json_get_flag(from, "full_scan", r->arena);
    if (rc == 0 && t->select != NULL)
        rc = list_of(r, from, &(struct plan_list){"key", sizeof *t->key, fill_column}, &key,
                     &t->n_key, e);
    t->key = key;
    if (rc == 0)
        rc = list_of(r, from, &(struct plan_list){"search", sizeof *t->search, fill_column},
                     &search, &t->n_search, e);
    t->search = search;
    return rc;
}

static int fill_view(struct plan_reader *r, const struct value *from, void *item, struct err *e)
{
    struct plan_view *v = item;

    v->name = json_get_text(from, "name", NULL, r->arena);
    v->sql = json_get_text(from, "sql", NULL, r->arena);
    return v->name == NULL || v->sql == NULL ? damaged("view", e) : 0;
}

static int fill_param(struct plan_reader *r, const struct value *from, void *item, struct err *e)
{
    struct plan_param *p = item;
    struct value fallback;
    int rc;

    p->name = json_get_text(from, "name", NULL, r->arena);
    p->type = json_get_text(from, "type", NULL, r->arena);
    p->nullable = json_get_flag(from, "nullable", r->arena);
    if (p->name == NULL || p->type == NULL)
        return damaged("parameter", e);
    if (json_get_flag(from, "required", r->arena))
        return 0;
    rc = value_member(from, BYTES_LIT("fallback"), r->arena, &fallback, e);
    if (rc == 0)
        p->fallback = value_copy(&fallback, r->arena);
    return rc;
}

static int fill_query(struct plan_reader *r, const struct value *from, void *item, struct err *e)
{
    struct plan_query *q = item;
    struct value claims = json_get(from, "claims", r->arena);
    void *params = NULL, *json = NULL;
    int rc;

    q->name = json_get_text(from, "name", NULL, r->arena);
    q->sql = json_get_text(from, "sql", NULL, r->arena);
    q->path = json_get_text(from, "path", NULL, r->arena);
    q->shard = json_get_text(from, "shard", NULL, r->arena);
    q->merge = json_get_text(from, "merge", NULL, r->arena);
    q->etag = json_get_text(from, "etag", NULL, r->arena);
    q->page = json_get_text(from, "page", NULL, r->arena);
    q->all_rows = json_get_flag(from, "all_rows", r->arena);
    q->timeout_ms = json_get_int(from, "timeout_ms", 0, r->arena);
    q->one = json_get_flag(from, "one", r->arena);
    q->access.allow = json_get_text(from, "allow", NULL, r->arena);
    q->access.claims = value_copy(&claims, r->arena);
    if (q->name == NULL || q->sql == NULL)
        return damaged("query", e);
    rc = list_of(r, from, &(struct plan_list){"params", sizeof(struct plan_param), fill_param},
                 &params, &q->n_params, e);
    q->params = params;
    if (rc == 0 && json_get_flag(from, "json", r->arena))
        rc = list_of(r, from, &(struct plan_list){"json", sizeof *q->json, fill_column}, &json,
                     &q->n_json, e);
    q->json = (const char **)json;
    return rc;
}

static int read_shard(struct plan_reader *r, const struct value *from, struct err *e)
{
    int64_t index = json_get_int(from, "shard", 0, r->arena);
    int64_t count = json_get_int(from, "shards", 1, r->arena);

    if (index < 0 || index >= count || count > SHARDS_MAX)
        return damaged("shard", e);
    plan_set_shard(r->plan, (struct plan_shard){(int)index, (int)count});
    r->plan->crc32_keys = strcmp(json_get_text(from, "partitioner", "", r->arena), "crc32") == 0;
    return 0;
}

// Reads which topics and tables every shard has whole, as plan_shard_json has written it.
static int read_broadcast(struct plan_reader *r, const struct value *from, struct err *e)
{
    struct plan *p = r->plan;
    struct value sharding = json_get(from, "sharding", r->arena), placement;
    struct value topics = json_get(&sharding, "topics", r->arena);
    struct value tables = json_get(&sharding, "tables", r->arena);
    struct value_iter it;
    struct bytes name;
    int rc;

    if (!value_is_object(&topics))
        return err_set(e, LEAT_ECORRUPT, "the stored plan is damaged: it has shards but no inputs");
    for (struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++)
        t->broadcast = strcmp(json_get_text(&tables, t->name, "", r->arena), "whole") == 0;
    p->broadcast_topics = arena_alloc(r->arena, (value_count(&topics) + 1) * sizeof(char *));
    value_iter_init(&it, &topics, r->arena);
    while ((rc = value_iter_next(&it, &name, &placement, e)) == 1)
        if (placement.type == VALUE_TEXT && bytes_eq_str(placement.s, "whole"))
            p->broadcast_topics[p->n_broadcast_topics++] =
                (const char *)arena_copy(r->arena, name).p;
    return rc;
}

static int read_model(struct plan_reader *r, const struct value *from, struct err *e)
{
    struct plan *p = r->plan;
    void *tables = NULL, *views = NULL, *queries = NULL;
    int rc;

    p->job = json_get_text(from, "job", NULL, r->arena);
    p->version = (int)json_get_int(from, "version", -1, r->arena);
    p->edition = (int)json_get_int(from, "edition", EDITION_DEFAULT, r->arena);
    if (p->job == NULL)
        return damaged("job", e);
    rc = read_shard(r, from, e);
    if (rc == 0)
        rc = list_of(r, from, &(struct plan_list){"tables", sizeof(struct plan_table), fill_table},
                     &tables, &p->n_tables, e);
    if (rc == 0)
        rc = list_of(r, from, &(struct plan_list){"views", sizeof(struct plan_view), fill_view},
                     &views, &p->n_views, e);
    if (rc == 0)
        rc = list_of(r, from, &(struct plan_list){"queries", sizeof(struct plan_query), fill_query},
                     &queries, &p->n_queries, e);
    p->tables = tables;
    p->views = views;
    p->queries = queries;
    return rc == 0 && plan_is_sharded(p) ? read_broadcast(r, from, e) : rc;
}

int plan_read_json(struct plan **out, struct bytes json, struct err *e)
{
    struct plan_reader r = {.plan = plan_new("the stored plan")};
    struct value from;
    int rc;

    r.arena = &r.plan->arena;
    rc = value_decode(FORMAT_JSON, arena_copy(r.arena, json), r.arena, &from, e);
    if (rc == 0)
        rc = read_model(&r, &from, e);
    if (rc != 0) {
        plan_free(r.plan);
        return err_wrap(e, rc, "the plan stored in the job database");
    }
    *out = r.plan;
    return 0;
}
