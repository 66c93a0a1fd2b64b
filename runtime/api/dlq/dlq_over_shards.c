// SPDX-License-Identifier: Apache-2.0
#include "runtime/api/dlq/dlq_over_shards.h"

#include <stdlib.h>

#include "runtime/api/shard_fanout.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/random.h"
#include "runtime/jobs/dlq/dlq.h"
#include "runtime/record/json_get.h"

enum { LIST_LEGS_AT_ONCE = 8 }; // bounds the responses that a page buffers and discards

// --- the list ---

struct page {
    struct scatter scatter;
    struct scatter_leg *rest, *end; // the legs that have not been asked
    size_t n_items;
    const char *cursor; // the cursor after the last item
    const char *missing;
};

static void end_page(struct http_call *c, const struct page *p, bool has_more)
{
    json_put_close(&c->answer.body, ']');
    json_put_text(&c->answer.body, "next", has_more ? p->cursor : NULL);
    buf_append_str(&c->answer.body, "}\n");
    fanout_put_missing(c, p->missing);
}

static void continue_page(struct http_call *c, struct page *p)
{
    size_t left = (size_t)(p->end - p->rest);

    if (left == 0) {
        end_page(c, p, false);
        return;
    }
    p->scatter.legs = p->rest;
    p->scatter.n_legs = left < LIST_LEGS_AT_ONCE ? left : LIST_LEGS_AT_ONCE;
    p->rest += p->scatter.n_legs;
    http_scatter(c, &p->scatter);
}

// Adds a leg's items to the page. Returns false if more follow than the page has room for.
static bool add_items(struct http_call *c, struct page *p, const struct scatter_leg *leg)
{
    struct value response = fanout_response(c, leg);
    struct value_array items = fanout_array(c, &response, "items");
    int64_t id = 0;

    for (size_t i = 0; i < items.n; i++) {
        struct value given = json_get(&items.items[i], "id", &c->arena);

        if (p->n_items == c->limit)
            return false;
        fanout_put(c, NULL, &items.items[i]);
        p->n_items++;
        if (parked_id_get(&given, PARKED_NO_SHARD, &id))
            p->cursor = arena_printf(&c->arena, "%s@%s", leg->job, parked_id_format(id).text);
    }
    const char *next = json_get_text(&response, "next", NULL, &c->arena);
    if (next != NULL && items.n == 0 && p->n_items < c->limit)
        p->cursor = next; // the leg's records were reprocessed while it listed them
    return next == NULL;
}

static void gather_page(struct http_call *c, struct scatter *s)
{
    struct page *p = container_of(s, struct page, scatter);

    if (!fanout_check(c, s, &p->missing))
        return;
    for (size_t i = 0; i < s->n_legs; i++) {
        if (!add_items(c, p, &s->legs[i])) {
            end_page(c, p, true);
            return;
        }
    }
    continue_page(c, p);
}

static bool is_before(const struct scatter_leg *leg, const char *job, int64_t id)
{
    int order = strcmp(leg->job, job);

    return order < 0 || (order == 0 && leg->shard < parked_id_shard(id));
}

bool dlq_list_over_shards(struct http_call *c, const char *job, int64_t id)
{
    struct scatter_leg *legs;
    size_t n = fanout_legs(c, &legs);

    if (n == 0)
        return false;
    struct page *p = arena_alloc(&c->arena, sizeof *p);
    *p = (struct page){.scatter = {.bytes_max = FANOUT_BYTES_MAX, .gather = gather_page},
                       .rest = legs,
                       .end = legs + n};
    while (p->rest < p->end && is_before(p->rest, job, id))
        p->rest++;
    json_put_open(&c->answer.body, NULL, '{');
    json_put_open(&c->answer.body, "items", '[');
    continue_page(c, p);
    return true;
}

// --- causes ---

// A cause of one job, summed over its shards. A key is in one shard, so keys can be summed too.
struct cause {
    struct value example;
    const char *job, *first, *last; // the times are ISO 8601 strings, which sort by time
    int64_t records, keys, behind;
    size_t rank; // the order of appearance, which breaks ties
};

static void add_to_cause(struct cause *sum, const struct value *item, struct arena *a)
{
    const char *first = json_get_text(item, "first", NULL, a);
    const char *last = json_get_text(item, "last", NULL, a);

    sum->records += json_get_int(item, "records", 0, a);
    sum->keys += json_get_int(item, "keys", 0, a);
    sum->behind += json_get_int(item, "behind", 0, a);
    if (sum->first == NULL || (first != NULL && strcmp(first, sum->first) < 0))
        sum->first = first;
    if (sum->last == NULL || (last != NULL && strcmp(last, sum->last) > 0))
        sum->last = last;
}

static int compare_causes(const void *a, const void *b)
{
    const struct cause *x = a, *y = b;
    int order = strcmp(x->job, y->job);

    if (order != 0)
        return order;
    if (x->records != y->records)
        return x->records > y->records ? -1 : 1;
    return (x->rank > y->rank) - (x->rank < y->rank);
}

static void put_cause(struct http_call *c, const struct cause *sum)
{
    static const char *const copied[] = {"job", "cause", "class", "line", "message"};
    struct buf *out = &c->answer.body;

    json_put_open(out, NULL, '{');
    for (size_t i = 0; i < ARRAY_LEN(copied); i++) {
        struct value v = json_get(&sum->example, copied[i], &c->arena);

        fanout_put(c, copied[i], &v);
    }
    json_put_int(out, "records", sum->records);
    json_put_int(out, "keys", sum->keys);
    json_put_int(out, "behind", sum->behind);
    json_put_text(out, "first", sum->first);
    json_put_text(out, "last", sum->last);
    json_put_close(out, '}');
}

static size_t sum_causes(struct http_call *c, const struct scatter *s, struct cause **out)
{
    struct value_array *lists = arena_alloc(&c->arena, s->n_legs * sizeof *lists);
    struct hashmap by_id;
    size_t n = 0, most = 1;

    for (size_t i = 0; i < s->n_legs; i++) {
        struct value response = fanout_response(c, &s->legs[i]);

        lists[i] = fanout_array(c, &response, "items");
        most += lists[i].n;
    }
    *out = arena_alloc(&c->arena, most * sizeof **out);
    hashmap_init(&by_id, random_entropy_u64());
    for (size_t i = 0; i < s->n_legs; i++) {
        for (const struct value *item = lists[i].items; item < lists[i].items + lists[i].n;
             item++) {
            struct bytes id = bytes_str(arena_printf(&c->arena, "%s@%s", s->legs[i].job,
                                                     json_get_text(item, "cause", "", &c->arena)));
            struct cause *sum = hashmap_get(&by_id, id);

            if (sum == NULL) {
                sum = &(*out)[n];
                *sum = (struct cause){.example = *item, .job = s->legs[i].job, .rank = n++};
                (void)hashmap_put(&by_id, id, sum);
            }
            add_to_cause(sum, item, &c->arena);
        }
    }
    hashmap_deinit(&by_id);
    qsort(*out, n, sizeof **out, compare_causes);
    return n;
}

static void gather_causes(struct http_call *c, struct scatter *s)
{
    const char *missing = NULL;
    struct cause *causes;

    if (!fanout_check(c, s, &missing))
        return;
    size_t n = sum_causes(c, s, &causes);
    json_put_open(&c->answer.body, NULL, '{');
    json_put_open(&c->answer.body, "items", '[');
    for (size_t i = 0; i < n; i++)
        put_cause(c, &causes[i]);
    json_put_close(&c->answer.body, ']');
    fanout_put_sum(c, s, "others");
    buf_append_str(&c->answer.body, "}\n");
    fanout_put_missing(c, missing);
}

bool dlq_causes_over_shards(struct http_call *c)
{
    return fanout_start(c, gather_causes);
}

// --- decisions ---
//
// There are two rounds. A dry run in every shard finds invalid requests and unavailable shards
// before anything has changed. Then the shards that have selected records carry out the request.

struct decision_call {
    struct scatter scatter;
    const int64_t *ids;
    size_t n_ids;
    const char **selections; // for each shard, its part of the field `selection`; or NULL
};

static struct bytes body_for_shard(struct http_call *c, const struct decision_call *d, int shard,
                                   bool dry_run)
{
    static const char *const copied[] = {"do",        "job",   "where",   "reason",
                                         "value",     "find",  "replace", "force",
                                         "overwrite", "retry", "render",  "resolved"};
    int64_t rate = http_int(c, "rate", 0);
    struct buf out = BUF_EMPTY;

    json_put_open(&out, NULL, '{');
    for (size_t i = 0; i < ARRAY_LEN(copied); i++) {
        struct value v = http_member(c, copied[i]);

        if (value_is_nil(&v))
            continue;
        json_put_name(&out, copied[i]);
        if (value_write_json(&v, &out, NULL) != 0)
            buf_append_str(&out, "[]"); // no field takes this, so the shard rejects the request
    }
    if (d->ids != NULL) {
        json_put_open(&out, "ids", '[');
        for (size_t i = 0; i < d->n_ids; i++)
            if (parked_id_shard(d->ids[i]) == shard)
                parked_id_put(&out, NULL, d->ids[i]);
        json_put_close(&out, ']');
    }
    if (rate > 0)
        json_put_int(&out, "rate", rate / c->n_shards);
    if (d->selections != NULL)
        json_put_text(&out, "selection", d->selections[shard]);
    if (dry_run)
        json_put_bool(&out, "dry_run", true);
    json_put_close(&out, '}');
    return arena_move(&c->arena, &out);
}

// Writes the shards' tasks as `tasks`, and the first as `task`.
static void put_tasks(struct http_call *c, const struct scatter *s)
{
    const char *first = NULL;

    json_put_open(&c->answer.body, "tasks", '[');
    for (size_t i = 0; i < s->n_legs; i++) {
        struct value response = fanout_response(c, &s->legs[i]);
        const char *task = json_get_text(&response, "task", NULL, &c->arena);

        if (task != NULL)
            json_put_text(&c->answer.body, NULL, task);
        first = first != NULL ? first : task;
    }
    json_put_close(&c->answer.body, ']');
    json_put_text(&c->answer.body, "task", first);
}

static void gather_outcomes(struct http_call *c, struct scatter *s)
{
    const struct decision_call *d = container_of(s, struct decision_call, scatter);
    const char *why = NULL;
    bool failed = !fanout_check(c, s, NULL); // its response still says what the others have done

    if (!failed)
        json_put_open(&c->answer.body, NULL, '{');
    if (d->ids != NULL)
        fanout_put_all(c, s, "results");
    else
        put_tasks(c, s);
    for (size_t i = 0; i < s->n_legs && why == NULL; i++) {
        struct value response = fanout_response(c, &s->legs[i]);

        why = json_get_text(&response, "why", NULL, &c->arena);
    }
    if (why != NULL)
        json_put_text(&c->answer.body, "why", why);
    if (failed)
        return;
    c->answer.status = d->ids != NULL ? 200 : 202;
    buf_append_str(&c->answer.body, "}\n");
}

static void put_counts(struct http_call *c, const struct scatter *s)
{
    struct buf selection = BUF_EMPTY;

    for (size_t i = 0; i < s->n_legs; i++) {
        struct value response = fanout_response(c, &s->legs[i]);

        buf_printf(&selection, "%s%s", i > 0 ? "," : "",
                   json_get_text(&response, "selection", "", &c->arena));
    }
    json_put_open(&c->answer.body, NULL, '{');
    fanout_put_sum(c, s, "records");
    fanout_put_sum(c, s, "keys");
    fanout_put_sum(c, s, "behind");
    json_put_text(&c->answer.body, "selection", arena_move_str(&c->arena, &selection));
    buf_append_str(&c->answer.body, "}\n");
}

static void gather_dry_run(struct http_call *c, struct scatter *s)
{
    const struct decision_call *d = container_of(s, struct decision_call, scatter);
    size_t n = 0;

    if (!fanout_check(c, s, NULL))
        return;
    if (http_bool(c, "dry_run")) {
        put_counts(c, s);
        return;
    }
    for (size_t i = 0; i < s->n_legs; i++) {
        struct value response = fanout_response(c, &s->legs[i]);

        if (d->ids != NULL || json_get_int(&response, "records", 0, &c->arena) > 0)
            s->legs[n++] = s->legs[i];
    }
    s->n_legs = n > 0 ? n : 1; // a filter always gets a task, even an empty one
    for (size_t i = 0; i < s->n_legs; i++)
        s->legs[i].body = body_for_shard(c, d, s->legs[i].shard, false);
    s->timeout_ms = (int64_t)2 * BULK_TIMEOUT_MS;
    s->changes = true;
    s->gather = gather_outcomes;
    http_scatter(c, s);
}

// Splits the field `selection` into those of the shards. Returns false if their number is wrong.
static bool split_selection(struct http_call *c, struct decision_call *d)
{
    const char *given = http_text(c, "selection");
    char *rest = given != NULL ? arena_strdup(&c->arena, given) : NULL;
    int n = 0;

    if (given == NULL)
        return true;
    d->selections = arena_alloc(&c->arena, (size_t)c->n_shards * sizeof *d->selections);
    while (rest != NULL && n < c->n_shards)
        d->selections[n++] = strsep(&rest, ",");
    return rest == NULL && n == c->n_shards;
}

static bool has_id_of(const struct decision_call *d, int shard)
{
    for (size_t i = 0; i < d->n_ids; i++)
        if (parked_id_shard(d->ids[i]) == shard)
            return true;
    return false;
}

void dlq_decide_over_shards(struct http_call *c, const int64_t *ids, size_t n)
{
    struct decision_call *d = arena_alloc(&c->arena, sizeof *d);
    struct scatter_leg *legs;
    size_t n_legs = fanout_legs(c, &legs), kept = 0;

    *d = (struct decision_call){.ids = ids, .n_ids = n};
    if (!split_selection(c, d))
        http_answer_problem(&c->answer, 400, "body",
                            "selection must be that of a dry run over all %d shards", c->n_shards);
    else if (http_int(c, "rate", c->n_shards) < c->n_shards)
        http_answer_problem(&c->answer, 400, "body",
                            "the %d shards share the rate, so it must be at least %d", c->n_shards,
                            c->n_shards);
    if (c->answer.problem)
        return;
    for (size_t i = 0; i < n_legs; i++) {
        if (ids != NULL && !has_id_of(d, legs[i].shard))
            continue;
        legs[kept] = legs[i];
        legs[kept++].body = body_for_shard(c, d, legs[i].shard, true);
    }
    d->scatter = (struct scatter){.verb = "POST",
                                  .legs = legs,
                                  .n_legs = kept,
                                  .timeout_ms = BULK_TIMEOUT_MS,
                                  .bytes_max = FANOUT_BYTES_MAX,
                                  .gather = gather_dry_run};
    http_scatter(c, &d->scatter);
}
