// SPDX-License-Identifier: Apache-2.0
//
// Runs a test's named queries through the reader that a server uses. Before edition 4, a test may
// instead rely on running their SQL as t:rows does, over the stored units of decimals and times.
#include <string.h>

#include "runtime/base/datetime.h"
#include "runtime/plan/access/plan_access.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/json_get.h"
#include "runtime/record/timestamp.h"
#include "scripts/sandbox/values.h"
#include "scripts/testkit/testing.h"

// Writes a parameter. In a test, a number for a time is milliseconds, however small it is.
static int write_param(const struct plan_param *p, const struct value *v, struct buf *out)
{
    char text[TIMESTAMP_TEXT_SIZE];
    struct timestamp time;

    if (value_is_array(v) || value_is_object(v))
        return value_write_json(v, out, NULL);
    if (strncmp(p->type, "time", 4) != 0 || v->type == VALUE_TEXT || !timestamp_of(v, &time) ||
        time.ms < DATETIME_MIN || time.ms > DATETIME_MAX)
        return value_key_bytes(v, out, NULL);
    timestamp_format(time, TIME_SCALE_MICROS, text);
    buf_append_str(out, text);
    return 0;
}

// Fills in the request's parameters as the text that a client would send.
static void take_params(struct testing *t, const struct value *given, struct query_request *r)
{
    static const struct plan_param paging[] = {{.name = "limit", .type = "integer"},
                                               {.name = "after", .type = "text"}};
    const struct plan_query *q = r->named;
    int n = q->n_params + (q->page != NULL ? (int)ARRAY_LEN(paging) : 0);
    struct bytes *names = arena_alloc(&t->arena, ((size_t)n + 1) * sizeof *names);
    struct bytes *texts = arena_alloc(&t->arena, ((size_t)n + 1) * sizeof *texts);

    for (int i = 0; i < n && value_is_object(given); i++) {
        const struct plan_param *p = i < q->n_params ? &q->params[i] : &paging[i - q->n_params];
        struct bytes name = bytes_str(p->name);
        struct buf text = BUF_EMPTY;
        struct value v;

        if (value_member(given, name, &t->arena, &v, NULL) == 0 && !value_is_nil(&v) &&
            write_param(p, &v, &text) == 0) {
            names[r->n_params] = name;
            texts[r->n_params++] =
                text.n > 0 ? arena_copy(&t->arena, buf_bytes(&text)) : BYTES_LIT("");
        }
        buf_deinit(&text);
    }
    r->names = names;
    r->texts = texts;
}

struct value test_claims(lua_State *L, struct testing *t, int options, const char *word)
{
    struct value claims = VALUE_OF_MISSING;

    if (lua_getfield(L, options, "claims") != LUA_TNIL) {
        value_take(L, -1, &t->arena, &claims);
        if (json_get_bytes(&claims, "sub", &t->arena).n == 0)
            luaL_error(L, "%s: claims needs the string sub, as in { sub = \"ann\" }", word);
    }
    lua_pop(L, 1);
    return claims;
}

int test_add_claims(struct testing *t, const struct plan_query *q, const struct value *claims,
                    struct value *given, struct err *e)
{
    struct claim_param *p;
    int rc = query_claim_params(q, claims, &t->arena, &p, e);

    for (size_t i = 0; rc == 0 && i < value_count(&q->access.claims); i++) {
        struct value v = bytes_is_null(p[i].text) ? VALUE_OF_MISSING : value_text(p[i].text);

        if (params_add(given, p[i].name, v, &t->arena, e) != 0)
            rc = err_set(e, LEAT_EINVAL, CLAIM_GIVEN_FORMAT, BYTES_FMT(p[i].name));
    }
    return rc;
}

static struct value rows_of(struct testing *t, const struct query_answer *a)
{
    struct value_array *rows = arena_alloc(&t->arena, sizeof *rows);
    struct value_object *objects = arena_alloc(&t->arena, (a->n_rows + 1) * sizeof *objects);

    rows->n = a->n_rows;
    rows->items = arena_alloc(&t->arena, (a->n_rows + 1) * sizeof *rows->items);
    for (size_t i = 0; i < a->n_rows; i++) {
        objects[i] = (struct value_object){
            .n = a->n_columns, .names = a->columns, .values = a->cells + i * a->n_columns};
        rows->items[i] = (struct value){.type = VALUE_OBJECT, .object = &objects[i]};
    }
    return (struct value){.type = VALUE_ARRAY, .array = rows};
}

// Replaces the text in the query's JSON columns, which has been validated, by what it stands for.
static int parse_json_columns(struct testing *t, const struct query_answer *a, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; a->json != NULL && i < a->n_rows * a->n_columns && rc == 0; i++)
        if (a->json[i % a->n_columns] && a->cells[i].type == VALUE_TEXT)
            rc = value_decode(FORMAT_JSON, a->cells[i].s, &t->arena, &a->cells[i], e);
    return rc;
}

int test_run_query(lua_State *L, struct testing *t, const struct plan_query *q,
                   const struct value *given, struct test_rows *out, struct err *e)
{
    struct query_request request = {.named = q, .unformatted = true};
    struct query_answer answer = {0};
    struct store *stores[SHARDS_MAX];
    struct query_reader *r;
    int n = 0;

    for (struct driver *d = t->driver; d != NULL; d = driver_next_shard(d))
        stores[n++] = driver_store(d);
    if (q->merge == NULL && q->shard == NULL) {
        stores[0] = test_store(L, t);
        n = 1;
    }
    if (q->merge == NULL && q->page == NULL)
        request.bytes_max = SIZE_MAX; // a server would export a large result
    take_params(t, given, &request);
    int rc = t->options->open_reader(&r, stores, n, e);
    if (rc == 0) {
        rc = r->ops->run(r, &request, &t->arena, &answer, e);
        r->ops->close(r);
    }
    if (rc == 0)
        rc = parse_json_columns(t, &answer, e);
    if (rc == 0)
        *out = (struct test_rows){rows_of(t, &answer), answer.next};
    return rc;
}

// Gives a parameter as it is bound without conversion, except that a time becomes its integer.
static struct value stored_param(struct testing *t, const struct plan_param *p,
                                 const struct value *given)
{
    struct value v = VALUE_OF_MISSING;
    struct timestamp time;
    int64_t ms;

    if (!value_is_object(given) ||
        value_member(given, bytes_str(p->name), &t->arena, &v, NULL) != 0 ||
        v.type == VALUE_MISSING)
        v = p->fallback;
    if (strcmp(p->type, "time") == 0 && v.type == VALUE_TEXT && datetime_parse(v.s, &ms) == 0)
        return value_int(ms);
    if (strcmp(p->type, "time(6)") == 0 && timestamp_of(&v, &time) && time.ms >= DATETIME_MIN &&
        time.ms <= DATETIME_MAX)
        return value_int(timestamp_micros(time));
    return v;
}

bool test_run_stored_query(lua_State *L, struct testing *t, const struct plan_query *q,
                           const struct value *given, struct value *rows)
{
    size_t n = (size_t)q->n_params;
    struct value_object params = {.n = n,
                                  .names = arena_alloc(&t->arena, (n + 1) * sizeof *params.names),
                                  .values =
                                      arena_alloc(&t->arena, (n + 1) * sizeof *params.values)};

    if (plan_follows(t->plan, RULE_SERVED_TEST_QUERIES) || q->merge != NULL || q->page != NULL ||
        q->n_json > 0 || (q->shard != NULL && plan_is_sharded(t->plan)))
        return false;
    for (size_t i = 0; i < n; i++) {
        params.names[i] = bytes_str(q->params[i].name);
        params.values[i] = stored_param(t, &q->params[i], given);
        if (params.values[i].type == VALUE_MISSING && !q->params[i].nullable)
            return false;
    }

    struct tables *tables = test_store(L, t)->tables;
    return tables->ops->sql(tables, bytes_str(q->sql),
                            &(struct value){.type = VALUE_OBJECT, .object = &params}, &t->arena,
                            rows, &(struct err){0}) == 0;
}
