// SPDX-License-Identifier: Apache-2.0
//
// The pipeline's wrapper of `struct states_ops`.
#include "runtime/engine/pipeline/pipeline_internal.h"

// What operators hold as a `struct state`.
struct wrapped_state {
    struct pipeline *pipeline;
    const struct states_ops *ops;
    struct state *inner;
    int n_key, n_columns;
};

static struct wrapped_state *unwrap(struct state *st)
{
    return (struct wrapped_state *)st;
}

static int wrap_open(struct states *s, const struct state_spec *spec, struct state **out,
                     struct err *e)
{
    struct pipeline *p = container_of(s, struct pipeline, states);
    struct states *inner = p->inner->states;
    struct wrapped_state *w = arena_alloc(&p->handles, sizeof *w);

    *w = (struct wrapped_state){.pipeline = p, .ops = inner->ops, .n_key = spec->n_key};
    // A put has the fused table's columns, and with a ttl the time of the row's last use.
    w->n_columns = (spec->table >= 0 ? spec->n_columns : 0) + (spec->ttl_ms > 0 ? 1 : 0);
    int rc = PIPELINE_DIRECTLY(p, inner->ops->open(inner, spec, &w->inner, e), e);
    *out = rc == 0 ? (struct state *)w : NULL;
    return rc;
}

// --- calls that can be deferred ---

struct queued_rows {
    struct queued_write write;
    const struct wrapped_state *state;
    int n;
    struct state_row rows[];
};

static const struct queued_rows *rows_of(struct queued_write *w)
{
    return container_of(w, struct queued_rows, write);
}

static int defer(const struct wrapped_state *w, int (*run)(struct queued_write *w, struct err *e),
                 const struct state_row *rows, int n, struct err *e)
{
    struct pipeline *p = w->pipeline;
    struct queued_rows *q = write_queue_add(p->queue, sizeof *q + (size_t)n * sizeof *rows, run);

    q->state = w;
    q->n = n;
    for (int i = 0; i < n; i++) {
        struct state_row *r = &q->rows[i];

        *r = rows[i];
        r->key.parts = pipeline_copy_values(p, r->key.parts, w->n_key);
        r->columns = pipeline_copy_values(p, r->columns, w->n_columns);
        r->blob = pipeline_copy_bytes(p, r->blob);
    }
    return pipeline_check(p, e);
}

static int run_put(struct queued_write *w, struct err *e)
{
    const struct queued_rows *q = rows_of(w);

    return q->state->ops->put(q->state->inner, &q->rows->key, q->rows->columns, q->rows->blob, e);
}

static int wrap_put(struct state *st, const struct state_key *k, const struct value *columns,
                    struct bytes blob, struct err *e)
{
    const struct wrapped_state *w = unwrap(st);

    if (pipeline_defers(w->pipeline))
        return defer(w, run_put, &(struct state_row){*k, columns, blob}, 1, e);
    return PIPELINE_DIRECTLY(w->pipeline, w->ops->put(w->inner, k, columns, blob, e), e);
}

static int run_put_rows(struct queued_write *w, struct err *e)
{
    const struct queued_rows *q = rows_of(w);

    return q->state->ops->put_rows(q->state->inner, q->rows, q->n, e);
}

static int wrap_put_rows(struct state *st, const struct state_row *rows, int n, struct err *e)
{
    const struct wrapped_state *w = unwrap(st);

    if (pipeline_defers(w->pipeline))
        return defer(w, run_put_rows, rows, n, e);
    return PIPELINE_DIRECTLY(w->pipeline, w->ops->put_rows(w->inner, rows, n, e), e);
}

static int run_clear(struct queued_write *w, struct err *e)
{
    const struct queued_rows *q = rows_of(w);

    return q->state->ops->clear(q->state->inner, q->rows->key.window, e);
}

static int wrap_clear(struct state *st, int64_t window, struct err *e)
{
    const struct wrapped_state *w = unwrap(st);

    if (pipeline_defers(w->pipeline))
        return defer(w, run_clear, &(struct state_row){.key.window = window}, 1, e);
    return PIPELINE_DIRECTLY(w->pipeline, w->ops->clear(w->inner, window, e), e);
}

static int run_del(struct queued_write *w, struct err *e)
{
    const struct queued_rows *q = rows_of(w);

    return q->state->ops->del(q->state->inner, &q->rows->key, e);
}

static int wrap_del(struct state *st, const struct state_key *k, struct err *e)
{
    const struct wrapped_state *w = unwrap(st);

    if (pipeline_defers(w->pipeline))
        return defer(w, run_del, &(struct state_row){.key = *k}, 1, e);
    return PIPELINE_DIRECTLY(w->pipeline, w->ops->del(w->inner, k, e), e);
}

// --- direct calls ---

typedef int (*each_row)(void *arg, const struct state_key *k, struct bytes blob);
typedef int (*each_blob)(void *arg, int i, struct bytes blob);

#define ARGS(...) __VA_ARGS__
#define DIRECT(name, args, ...)                                                                    \
    static int wrap_##name(struct state *st, __VA_ARGS__)                                          \
    {                                                                                              \
        const struct wrapped_state *w = unwrap(st);                                                \
        return PIPELINE_DIRECTLY(w->pipeline, w->ops->name(w->inner, ARGS args), e);               \
    }

DIRECT(get, (k, a, blob, e), const struct state_key *k, struct arena *a, struct bytes *blob,
       struct err *e)
DIRECT(get_many, (keys, n, each, arg, e), const struct state_key *keys, int n, each_blob each,
       void *arg, struct err *e)
DIRECT(purge, (before, most, e), int64_t before, int most, struct err *e)
DIRECT(first, (from, to, window, e), int64_t from, int64_t to, int64_t *window, struct err *e)
DIRECT(scan, (from, to, each, arg, e), int64_t from, int64_t to, each_row each, void *arg,
       struct err *e)
DIRECT(scan_key, (prefix, from, to, each, arg, e), const struct value *prefix, int64_t from,
       int64_t to, each_row each, void *arg, struct err *e)
DIRECT(scan_on, (first, each, arg, e), bool first, each_row each, void *arg, struct err *e)
DIRECT(sweep_due, (watermark, e), int64_t *watermark, struct err *e)
DIRECT(sweep, (watermark, max, e), int64_t watermark, int max, struct err *e)
DIRECT(scan_due, (each, arg, e), each_row each, void *arg, struct err *e)

#define WRAP(name) PIPELINE_WRAP(&p->states_ops, p->inner->states->ops, name, wrap_##name)

void pipeline_wrap_states(struct pipeline *p)
{
    static_assert(sizeof(struct states_ops) == 15 * sizeof(void *), "wrap every function");
    WRAP(open);
    WRAP(get);
    WRAP(get_many);
    WRAP(put);
    WRAP(put_rows);
    WRAP(clear);
    WRAP(del);
    WRAP(purge);
    WRAP(first);
    WRAP(scan);
    WRAP(scan_key);
    WRAP(scan_on);
    WRAP(sweep_due);
    WRAP(sweep);
    WRAP(scan_due);
    p->states.ops = &p->states_ops;
    p->store.states = &p->states;
}
