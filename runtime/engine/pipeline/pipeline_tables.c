// SPDX-License-Identifier: Apache-2.0
//
// The pipeline's wrapper of `struct tables_ops`.
#include "runtime/engine/pipeline/pipeline_internal.h"

// What operators and scripts hold as a `struct table_action`.
struct wrapped_action {
    struct pipeline *pipeline;
    struct table_action *inner;
    int n_key, n_cells;
};

static struct pipeline *pipeline_of(struct tables *t)
{
    return container_of(t, struct pipeline, tables);
}

static struct tables *inner_of(const struct tables *t)
{
    return container_of(t, struct pipeline, tables)->inner->tables;
}

void pipeline_update_tables(struct pipeline *p)
{
    struct tables *t = p->inner->tables;

    if (t == NULL)
        return;
    t->time = p->tables.time;
    t->outdated = p->tables.outdated;
    t->trace = p->tables.trace; // the other fields concern only tables that keep time
}

// --- calls that can be deferred ---

struct queued_verb {
    struct queued_write write;
    const struct wrapped_action *action;
    const struct value *key, *cells;
    int64_t time;
};

static int run_verb(struct queued_write *w, struct err *e)
{
    const struct queued_verb *v = container_of(w, struct queued_verb, write);
    struct tables *t = v->action->pipeline->inner->tables;

    t->time = v->time;
    return t->ops->run(v->action->inner, v->key, v->cells, NULL, e);
}

static int wrap_run(struct table_action *action, const struct value *key, const struct value *cells,
                    bool *changed, struct err *e)
{
    const struct wrapped_action *a = (const struct wrapped_action *)action;
    struct pipeline *p = a->pipeline;

    lookup_cache_clear(&p->lookups);
    if (!pipeline_defers(p) || changed != NULL)
        return PIPELINE_DIRECTLY(p, p->inner->tables->ops->run(a->inner, key, cells, changed, e),
                                 e);

    struct queued_verb *v = write_queue_add(p->queue, sizeof *v, run_verb);
    v->action = a;
    v->key = a->n_key > 0 ? pipeline_copy_values(p, key, a->n_key) : NULL;
    v->cells = pipeline_copy_values(p, cells, a->n_cells);
    v->time = p->tables.time;
    return pipeline_check(p, e);
}

struct queued_tables {
    struct queued_write write;
    struct tables *tables;
};

static void defer(struct pipeline *p, int (*run)(struct queued_write *w, struct err *e))
{
    struct queued_tables *q = write_queue_add(p->queue, sizeof *q, run);

    q->tables = p->inner->tables;
}

static int run_defer(struct queued_write *w, struct err *e)
{
    struct tables *t = container_of(w, struct queued_tables, write)->tables;

    (void)e;
    t->ops->defer(t);
    return 0;
}

static void wrap_defer(struct tables *t)
{
    struct pipeline *p = pipeline_of(t);

    if (write_queue_is_busy(p->queue))
        defer(p, run_defer);
    else
        inner_of(t)->ops->defer(inner_of(t));
}

static int run_flush(struct queued_write *w, struct err *e)
{
    struct tables *t = container_of(w, struct queued_tables, write)->tables;

    return t->ops->flush(t, e);
}

static int wrap_flush(struct tables *t, struct err *e)
{
    struct pipeline *p = pipeline_of(t);

    if (!pipeline_defers(p))
        return PIPELINE_DIRECTLY(p, inner_of(t)->ops->flush(inner_of(t), e), e);
    defer(p, run_flush);
    return pipeline_check(p, e);
}

// --- calls that need not wait for the queue ---

// While a step is sealed the buffer is still that step's, and must not end the next one at once.
static size_t wrap_held(const struct tables *t)
{
    size_t held = inner_of(t)->ops->held(inner_of(t));

    return container_of(t, struct pipeline, tables)->ticket != 0 ? held / 2 : held;
}

static int wrap_columns(struct tables *t, int table, const char *const **names,
                        const char *const **types)
{
    return inner_of(t)->ops->columns(inner_of(t), table, names, types);
}

static int wrap_primary_key(struct tables *t, int table, const char *const **names)
{
    return inner_of(t)->ops->primary_key(inner_of(t), table, names);
}

// --- direct calls ---

static int wrap_prepare(struct tables *t, const struct table_shape *shape,
                        struct table_action **out, struct err *e)
{
    struct pipeline *p = pipeline_of(t);
    struct table_action *inner = NULL;
    int rc = PIPELINE_DIRECTLY(p, inner_of(t)->ops->prepare(inner_of(t), shape, &inner, e), e);

    if (rc != 0)
        return rc;

    struct wrapped_action *a = arena_alloc(&p->handles, sizeof *a);
    bool keyed = shape->verb != VERB_INSERT && shape->verb != VERB_PUT;
    *a = (struct wrapped_action){.pipeline = p,
                                 .inner = inner,
                                 .n_key = keyed ? wrap_primary_key(t, shape->table, NULL) : 0,
                                 .n_cells = shape->n_cells};
    *out = (struct table_action *)a;
    return 0;
}

static int wrap_get(struct tables *t, int table, const struct value *key, int n_key,
                    struct arena *a, struct value *row, struct err *e)
{
    struct pipeline *p = pipeline_of(t);
    struct tables *inner = inner_of(t);
    bool caches = p->caches_lookups && p->depth == 0 && t->trace == NULL && t->tap == NULL;
    const struct value *cached = caches ? lookup_cache_get(&p->lookups, table, key, n_key) : NULL;

    if (cached != NULL) {
        *row = value_copy_row(cached, a); // takes no more of a function's memory than a read
        return 0;
    }

    int rc = PIPELINE_DIRECTLY(p, inner->ops->get(inner, table, key, n_key, a, row, e), e);
    if (rc == 0 && caches) // a job that writes no tables leaves much of the queue's memory unused
        lookup_cache_put(&p->lookups, row, write_queue_limit(p->queue) / 4);
    return rc;
}

static int wrap_sql(struct tables *t, struct bytes sql, const struct value *params, struct arena *a,
                    struct value *rows, struct err *e)
{
    struct pipeline *p = pipeline_of(t);

    lookup_cache_clear(&p->lookups);
    return PIPELINE_DIRECTLY(p, inner_of(t)->ops->sql(inner_of(t), sql, params, a, rows, e), e);
}

#define ARGS(...) __VA_ARGS__
#define DIRECT(name, args, ...)                                                                    \
    static int wrap_##name(struct tables *t, __VA_ARGS__)                                          \
    {                                                                                              \
        struct tables *inner = inner_of(t);                                                        \
        return PIPELINE_DIRECTLY(pipeline_of(t), inner->ops->name(inner, ARGS args), e);           \
    }

DIRECT(get_at, (m, a, row, e), const struct table_moment *m, struct arena *a, struct value *row,
       struct err *e)
DIRECT(collation, (table, column, a, out, e), int table, const char *column, struct arena *a,
       const char **out, struct err *e)
DIRECT(required_default, (table, column, out, e), int table, struct bytes column, struct value *out,
       struct err *e)
DIRECT(next_change, (a, out, e), struct arena *a, struct table_change *out, struct err *e)

static int wrap_tap(struct tables *t, struct table_tap *tap, struct err *e)
{
    int rc = PIPELINE_DIRECTLY(pipeline_of(t), inner_of(t)->ops->tap(inner_of(t), tap, e), e);

    t->tap = inner_of(t)->tap;
    return rc;
}

#define WRAP(name) PIPELINE_WRAP(&p->tables_ops, p->inner->tables->ops, name, wrap_##name)

// watch, due, expire and expires stay NULL: see pipeline_suits.
void pipeline_wrap_tables(struct pipeline *p)
{
    static_assert(sizeof(struct tables_ops) == 18 * sizeof(void *), "wrap every function");
    WRAP(prepare);
    WRAP(run);
    p->tables_ops.get = wrap_get;
    WRAP(get_at);
    WRAP(sql);
    WRAP(columns);
    WRAP(primary_key);
    WRAP(collation);
    WRAP(required_default);
    WRAP(next_change);
    WRAP(tap);
    WRAP(defer);
    WRAP(flush);
    WRAP(held);
    p->tables = *p->inner->tables;
    p->tables.ops = &p->tables_ops;
    p->tables.attachment = NULL;
    p->tables.lookups = p->caches_lookups ? &p->lookups : NULL;
    p->store.tables = &p->tables;
}
