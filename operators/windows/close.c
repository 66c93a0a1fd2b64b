// SPDX-License-Identifier: Apache-2.0
//
// A window ends: each of its groups goes out on OUT_FINAL once, in key order, with the window's
// last millisecond as event time; then its state is cleared. The clearing is left to the flush,
// which writes each row once per step. A large window is written at once instead, so that the next
// window reuses its memory, and a pipelined writer has work while the step goes on.
//
// A window that is not wholly in memory is read from the state. If it has more than close_rows
// rows, it is read, emitted and cleared in pieces, lowest keys first, so closing a window needs no
// more memory than keeping it open. When the step is full, closing pauses: the groups that were
// emitted are cleared at once, and the rest stay open for the next step.
//
// A group that a parked record belongs to stays open, in its state row alone, when its window
// closes. After the record has run, the window is in memory again with only that group, and closes
// a second time.
#include "operators/windows/aggregate.h"

#include "operators/windows/awaited.h"
#include "operators/cache/groupkey.h"
#include "operators/windows/window.h"
#include "runtime/base/array.h"
#include "runtime/plan/plan_columns.h"

#include <string.h>

static int emit_final(struct aggregate *g, const struct group_window *w, const struct group *group,
                      struct err *e)
{
    struct arena *a = &g->r.arena; // reset for each event: thousands may close together
    struct value *parts;
    struct event ev;

    if (g->op.node->n_outs[OUT_FINAL] == 0 || !(group->flags & GROUP_PRESENT))
        return 0;
    arena_reset(a);
    parts = arena_alloc(a, (size_t)g->r.n_key * sizeof(*parts));
    results_parts(&g->r, group_key(group), group_exact(group), parts, a);
    ev = results_event(&g->r, parts, group->acc, w->start, window_end(g->window, w->start), a);
    return results_emit_final(&g->r, &ev, w->start, e);
}

// --- groups that stay open ---

static bool key_is_deferred(struct aggregate *g, int64_t start, const struct value *key)
{
    return operator_defers(&g->op, key, window_deadline(g->window, start),
                           window_end(g->window, start));
}

// A parked record locks its key as the record has it, and not as a column converts it.
static bool is_deferred(struct aggregate *g, int64_t start, struct bytes key, struct bytes exact)
{
    struct value_array parts = {.n = (size_t)g->r.n_key};

    arena_reset(&g->r.arena);
    parts.items = arena_alloc(&g->r.arena, parts.n * sizeof(*parts.items));
    results_parts(&g->r, key, g->r.key_columns != NULL ? exact : BYTES_NULL, parts.items,
                  &g->r.arena);
    return key_is_deferred(g, start, &(struct value){.type = VALUE_ARRAY, .array = &parts});
}

// Writes and forgets the window's groups in memory that stay open.
static int set_aside(struct aggregate *g, struct group_window *w, struct err *e)
{
    const struct keysort_item *items;
    int rc = aggregate_flush_closing(g, e);
    size_t n = groups_collect(&g->groups, w, false, &items);

    for (size_t i = 0; i < n && rc == 0; i++) {
        struct group *group = items[i].what;

        if (!is_deferred(g, w->start, group_key(group), group_exact(group)))
            continue;
        rc = aggregate_put(g, w, group, false, e);
        if (rc == 0)
            group_remove(&g->groups, w, group, aggregate_hash(group_key(group)));
    }
    return rc;
}

static int reopen(struct aggregate *g, int64_t start, const struct value *key, struct err *e)
{
    struct group_window *w = groups_window_find(&g->groups, start);
    const struct value *parts;
    struct group *group;
    uint64_t hash;
    int rc = results_key(&g->r, &(struct event){.key = *key}, &parts, e);

    if (rc < 0)
        return rc;
    if (w == NULL)
        w = groups_window_add(&g->groups, start, false);
    hash = aggregate_hash(buf_bytes(&g->r.key));
    group = group_find(w, buf_bytes(&g->r.key), hash);
    if (group == NULL)
        group = group_add(&g->groups, w, buf_bytes(&g->r.key), hash);
    else if (group->flags & GROUP_PRESENT)
        return 0;
    return aggregate_read_group(g, w, group, parts, e);
}

int aggregate_resume(struct operator *o, const struct value *key, int64_t since, struct err *e)
{
    struct aggregate *g = (struct aggregate *)o;
    const struct states_ops *ops = run_states(o->run)->ops;
    int64_t from, to, start;
    int rc = g->stale ? aggregate_reload(g, e) : 0;

    if (g->window->kind == WINDOW_NONE)
        return rc;
    from = window_open_from(g->window, since);
    to = window_open_from(g->window, o->watermark);
    while (rc >= 0 && (rc = ops->first(g->r.state, from, to, &start, e)) > 0 &&
           !key_is_deferred(g, start, key)) {
        rc = reopen(g, start, key, e);
        from = start + 1;
    }
    // All other rows of these windows wait for their own `resume`, so closing need not read them.
    for (size_t i = 0; i < g->groups.n_windows && g->groups.windows[i]->start < to; i++)
        g->groups.windows[i]->complete = true;
    return rc < 0 ? rc : 0;
}

// --- reading a window that is partly in state ---

struct piece {
    struct aggregate *g;
    struct group_window *w;
    size_t rows;     // number of rows read into this piece
    struct buf last; // the highest key read
    struct err *err;
};

static int piece_row(void *arg, const struct state_key *k, struct bytes blob)
{
    struct piece *p = arg;
    struct aggregate *g = p->g;
    struct group *group;
    struct bytes key, exact;
    uint64_t hash;
    int rc;

    rc = aggregate_row_key(g, k, blob, &exact, p->err);
    if (rc < 0)
        return rc;
    key = buf_bytes(&g->r.key);
    if (operator_may_defer(&g->op) && is_deferred(g, p->w->start, key, exact))
        return 0;
    hash = aggregate_hash(key);
    if (p->rows == 0 || bytes_cmp(key, buf_bytes(&p->last)) > 0) {
        buf_clear(&p->last);
        buf_append_bytes(&p->last, key);
    }
    if (group_find(p->w, key, hash) == NULL) {
        group = group_add(&g->groups, p->w, key, hash);
        rc = aggregate_unpack(g, group, blob, p->err);
    }
    return rc < 0 ? rc : ++p->rows == g->close_rows;
}

// 1 when there may be more rows than were read.
static int piece_read(struct piece *p, struct err *e)
{
    struct aggregate *g = p->g;

    p->rows = 0;
    p->err = e;
    return run_states(g->op.run)->ops->scan(g->r.state, p->w->start, p->w->start + 1, piece_row, p,
                                            e);
}

// Emits, clears and forgets the groups up to the last key read.
static int piece_close(struct piece *p, struct err *e)
{
    struct aggregate *g = p->g;
    const struct keysort_item *items;
    size_t n = groups_collect(&g->groups, p->w, false, &items);
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i++) {
        struct group *group = items[i].what;

        if (bytes_cmp(group_key(group), buf_bytes(&p->last)) > 0)
            break;
        rc = emit_final(g, p->w, group, e);
        if (rc == 0)
            rc = aggregate_put(g, p->w, group, true, e);
        if (rc == 0)
            group_remove(&g->groups, p->w, group, aggregate_hash(group_key(group)));
    }
    return rc;
}

// What is left of a window that closes in pieces stays open until the next step.
static void list_rest(struct aggregate *g, struct group_window *w)
{
    const struct keysort_item *items;
    size_t n = groups_collect(&g->groups, w, false, &items);

    for (size_t i = 0; i < n; i++) {
        struct group *group = items[i].what;

        if (group->flags & GROUP_DIRTY)
            group_list(&g->groups, w, group);
    }
}

// Closes pieces until the rest of the window is in memory. Returns 1 when it paused before that.
static int window_complete(struct aggregate *g, struct group_window *w, struct err *e)
{
    struct piece p = {.g = g, .w = w};
    bool paused = false;
    int rc;

    while (!paused && (rc = piece_read(&p, e)) > 0) {
        rc = aggregate_flush_closing(g, e); // rows are written in order
        if (rc == 0)
            rc = piece_close(&p, e);
        if (rc < 0)
            break;
        paused = operator_pause(&g->op);
    }
    buf_deinit(&p.last);
    w->complete = rc == 0 && !paused;
    return rc < 0 ? rc : paused;
}

// Writes and forgets the first n groups, which are closed.
static int close_some(struct aggregate *g, struct group_window *w, size_t n, struct err *e)
{
    const struct keysort_item *items;
    int rc = aggregate_flush_closing(g, e);

    (void)groups_collect(&g->groups, w, false, &items);
    for (size_t i = 0; i < n && rc == 0; i++) {
        uint64_t hash = aggregate_hash(group_key(items[i].what));

        rc = aggregate_put(g, w, items[i].what, true, e);
        if (rc == 0)
            group_remove(&g->groups, w, items[i].what, hash);
    }
    return rc;
}

// Emits the groups of a window that is in memory. Returns 1 when it paused before the last.
static int close_groups(struct aggregate *g, struct group_window *w, struct err *e)
{
    const struct keysort_item *items;
    size_t n;

    if (g->op.node->n_outs[OUT_FINAL] == 0)
        return 0;
    n = groups_collect(&g->groups, w, false, &items);
    for (size_t i = 0; i < n; i++) {
        int rc;

        groups_prefetch_ahead(&g->groups, items + i, items + n);
        rc = emit_final(g, w, items[i].what, e);
        if (rc < 0)
            return rc;
        if (i + 1 == n || !operator_pause(&g->op))
            continue;
        rc = close_some(g, w, i + 1, e);
        return rc < 0 ? rc : 1;
    }
    return 0;
}

bool aggregate_may_write_early(const struct plan *p)
{
    for (int i = 0; i < p->n_tables; i++) {
        const struct plan_table *t = &p->tables[i];

        if (t->constrained || t->ttl != NULL || plan_table_has_foreign_keys(t))
            return false;
    }
    for (int i = 0; i < p->n_nodes && p->n_tables > 0; i++)
        if (plan_node_names_db(p, i))
            return false;
    return true;
}

int aggregate_close_first(struct aggregate *g, struct err *e)
{
    struct group_window *w = g->groups.windows[0];
    int rc = awaited_read_all(g, w, e);

    groups_unlist(&g->groups, w); // the close writes them, not the flush
    if (rc == 0 && operator_may_defer(&g->op))
        rc = set_aside(g, w, e);
    if (rc == 0 && !w->complete)
        rc = window_complete(g, w, e);
    if (rc == 0)
        rc = close_groups(g, w, e);
    if (rc > 0)
        list_rest(g, w);
    if (rc != 0)
        return rc;
    ARRAY_PUSH(g->closing, g->n_closing, g->cap_closing, groups_window_take_first(&g->groups));
    bool is_large = w->n >= g->close_rows && !run_is_careful(g->op.run);

    // With a parked record, the window may be read from the state again in this step.
    if (operator_may_defer(&g->op) || (g->writes_at_close && is_large))
        rc = aggregate_flush_closing(g, e);
    return rc < 0 ? rc : operator_pause(&g->op);
}

int aggregate_flush_closing(struct aggregate *g, struct err *e)
{
    for (size_t c = 0; c < g->n_closing; c++) {
        const struct keysort_item *items;
        size_t n = groups_collect(&g->groups, g->closing[c], false, &items);
        int rc = aggregate_put_all(g, g->closing[c], items, n, true, e);

        if (rc < 0)
            return rc;
    }
    aggregate_drop_closing(g);
    return 0;
}

void aggregate_drop_closing(struct aggregate *g)
{
    for (size_t c = 0; c < g->n_closing; c++)
        groups_window_free(&g->groups, g->closing[c]);
    g->n_closing = 0;
}
