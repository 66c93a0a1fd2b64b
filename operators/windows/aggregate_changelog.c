// SPDX-License-Identifier: Apache-2.0
//
// Aggregation with retractions, over a changelog: each source row counts once, with its current
// value.
//
//   record     its group and arguments are buffered (retraction_state.h); after it has passed the
//              plan, the row's old contribution is retracted from its group, and the new one is
//              added
//   empty      a group whose last row was retracted is deleted
//   recompute  count, sum and avg retract a value exactly. Other functions can only if it is not
//              their result. Otherwise the group is marked, and recomputed from its remaining rows
//              before it is written or its change is emitted
//
// If the table's columns convert keys, a group can have rows with several spellings. Their items
// are all stored under the unconverted key with which the group began, where recompute finds them.
//
// A group stores its row count after its accumulators. Older releases stored neither the count nor
// the rows, so groups written by them are never deleted or recomputed.
#include "operators/windows/aggregate.h"
#include "operators/cache/groupkey.h"
#include "operators/cache/pack.h"
#include "operators/windows/key_scales.h"
#include "runtime/base/array.h"
#include "runtime/base/heap.h"

struct touched {
    struct group *group;
    struct value old; // the group's result before the current record
};

int64_t *group_members(const struct aggregate *g, struct group *group)
{
    size_t touched = g->ttl_ms > 0 ? sizeof(int64_t) : 0;

    return (int64_t *)(void *)((uint8_t *)group->acc + g->r.f.bytes + touched);
}

static bool is_known(const struct aggregate *g, struct group *group)
{
    return *group_members(g, group) < MEMBERS_UNKNOWN / 2;
}

static bool may_recompute(const struct aggregate *g)
{
    for (int i = 0; i < g->r.f.n; i++)
        if (!agg_always_retracts(g->r.f.specs[i].function->code))
            return true;
    return g->ttl_ms > 0;
}

int aggregate_rows_open(struct aggregate *g, struct err *e)
{
    struct retraction_spec spec = {.indexed = may_recompute(g), .contents = true};

    return retraction_open(&g->standing, &g->op, &spec, e);
}

void aggregate_rows_close(struct aggregate *g)
{
    retraction_close(&g->standing);
    heap_free(g->touched);
}

// --- a row's contribution ---

// Packs what a source row contributes: its group key's values, then the functions' arguments.
static int pack_row(struct aggregate *g, const struct value *parts, struct buf *out, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < g->r.n_key && rc == 0; i++)
        rc = pack_value(out, &parts[i], e);
    for (int i = 0; i < g->r.f.n_args && rc == 0; i++)
        rc = pack_value(out, &g->r.f.args[i], e);
    return rc;
}

static int unpack_row(struct aggregate *g, struct bytes in, struct value *parts, struct value *args,
                      struct err *e)
{
    int rc = 0;

    for (int i = 0; i < g->r.n_key && rc == 0; i++)
        rc = unpack_value(&in, &parts[i]);
    for (int i = 0; i < g->r.f.n_args && rc == 0; i++)
        rc = unpack_value(&in, &args[i]);
    return rc < 0 ? err_set(e, rc, "the retraction state of %s cannot be read", g->op.node->id) : 0;
}

int aggregate_rows_process(struct aggregate *g, struct event *ev, struct err *e)
{
    struct buf row = BUF_EMPTY;
    const struct value *parts;
    int rc;

    if (value_is_nil(&ev->view.root))
        return 0;
    rc = results_key(&g->r, ev, &parts, e);
    if (rc == 0)
        rc = functions_eval(&g->r.f, ev, e);
    if (rc == 0)
        rc = pack_row(g, parts, &row, e);
    if (rc == 0)
        retraction_add(&g->standing, ev, buf_bytes(&g->r.key), buf_bytes(&row));
    buf_deinit(&row);
    return rc;
}

// Encodes a key as items are stored under it, into the record's arena.
static int item_key(struct aggregate *g, const struct value *parts, struct bytes *out,
                    struct err *e)
{
    struct buf key = BUF_EMPTY;
    int rc = group_key_encode(&key, parts, g->r.n_key, e);

    *out = arena_move(run_arena(g->op.run), &key);
    return rc;
}

static int item_key_of_group(struct aggregate *g, const struct group *group, struct bytes *out,
                             struct err *e)
{
    struct arena *a = run_arena(g->op.run);

    *out = group_key(group);
    if (g->r.key_columns == NULL)
        return 0;

    struct value *parts = arena_alloc(a, (size_t)g->r.n_key * sizeof(*parts));

    results_parts(&g->r, group_key(group), group_exact(group), parts, a);
    return item_key(g, parts, out, e);
}

// --- recomputing ---

struct recomputation {
    struct aggregate *g;
    struct group *group;
    struct value *parts; // scratch space for the values of a group key
    struct err *err;
};

static int count_again(void *arg, const struct retraction_item *x)
{
    struct recomputation *n = arg;
    struct aggregate *g = n->g;
    int rc = unpack_row(g, x->content, n->parts, g->r.f.args, n->err);

    if (rc == 0)
        rc = functions_add(&g->r.f, n->group->acc, g->r.f.args, x->time, n->err);
    ++*group_members(g, n->group);
    return rc;
}

static int recompute(struct aggregate *g, struct group *group, struct err *e)
{
    struct recomputation n = {.g = g, .group = group, .err = e};
    uint32_t flags = group->flags & ~(uint32_t)GROUP_RECOMPUTE;
    int64_t touched = g->ttl_ms > 0 ? *group_touched(g, group) : 0;
    struct bytes key;
    int rc;

    if (!(group->flags & GROUP_RECOMPUTE))
        return 0;
    n.parts = arena_alloc(run_arena(g->op.run), (size_t)g->r.n_key * sizeof(*n.parts));
    group_begin_anew(g, group);
    group->flags = flags;
    if (g->ttl_ms > 0)
        *group_touched(g, group) = touched;
    rc = item_key_of_group(g, group, &key, e);
    if (rc == 0)
        rc = retraction_each(&g->standing, key, count_again, &n, e);
    return rc < 0 ? rc : 0;
}

int aggregate_rows_settle(struct aggregate *g, struct group *group, struct err *e)
{
    int rc = recompute(g, group, e);

    return rc < 0 ? rc : (group->flags & GROUP_DIRTY) && *group_members(g, group) <= 0;
}

// --- a record ---

static void touch(struct aggregate *g, struct group *group)
{
    bool has_readers = g->op.node->n_outs[OUT_CHANGES] > 0;

    for (size_t i = 0; i < g->n_touched; i++)
        if (g->touched[i].group == group)
            return;
    ARRAY_RESERVE(g->touched, g->cap_touched, g->n_touched + 1);
    g->touched[g->n_touched++] = (struct touched){
        .group = group, .old = has_readers ? aggregate_row_now(g, group, 0) : VALUE_OF_MISSING};
}

static struct group_window *only_window(struct aggregate *g)
{
    struct group_window *w = groups_window_find(&g->groups, 0);

    return w != NULL ? w : groups_window_add(&g->groups, 0, true);
}

static int fetch(struct aggregate *g, const struct value *parts, struct group **out, struct err *e)
{
    int rc = results_encode(&g->r, parts, e);

    key_scales_note(&g->r, parts);
    if (rc < 0)
        return rc;
    return aggregate_fetch(g, only_window(g), aggregate_hash(buf_bytes(&g->r.key)), parts, out, e);
}

// An emptied group whose row is still stored must keep the spelling under which that row is found.
static bool has_spelling(const struct aggregate *g, const struct group *group)
{
    return (group->flags & GROUP_PRESENT) ||
           ((group->flags & GROUP_STORED) && key_scales_any(&g->r));
}

// Gives each new item the key of its group's other items.
static int respell_items(struct aggregate *g, struct err *e)
{
    struct retraction *s = &g->standing;
    struct arena *a = run_arena(g->op.run);
    struct value *parts = arena_alloc(a, (size_t)g->r.n_key * sizeof(*parts));
    struct value *args = arena_alloc(a, ((size_t)g->r.f.n_args + 1) * sizeof(*args));
    struct group **groups = arena_alloc(a, (s->n_now + 1) * sizeof(*groups));
    int rc = 0;

    for (size_t i = 0; i < s->n_now && rc >= 0; i++) {
        size_t first = 0;

        rc = unpack_row(g, s->now[i].content, parts, args, e);
        if (rc == 0)
            rc = fetch(g, parts, &groups[i], e);
        if (rc < 0)
            break;
        while (groups[first] != groups[i])
            first++;
        if (first < i)
            s->now[i].key = s->now[first].key;
        else if (has_spelling(g, groups[i]))
            rc = item_key_of_group(g, groups[i], &s->now[i].key, e);
        else
            rc = item_key(g, parts, &s->now[i].key, e);
    }
    return rc < 0 ? rc : 0;
}

// Finds or loads the group of a key, marks it dirty, and saves it for rollback.
static int find_group(struct aggregate *g, const struct value *parts, struct group **out,
                      struct err *e)
{
    struct group *group;
    int rc = fetch(g, parts, out, e);

    if (rc < 0)
        return rc;
    group = *out;
    if (g->ttl_ms > 0 && group_is_over(g, group, g->row_time))
        rc = group_expire(g, group, e);
    if (rc < 0)
        return rc;
    touch(g, group);
    if (!has_spelling(g, group)) {
        if (group->flags & GROUP_STORED) // a rollback must restore the spelling of its row
            group_begin_anew(g, group);
        rc = aggregate_begin(g, group, parts, e);
    }
    run_undo_bytes(g->op.run, &group->flags, groups_undo_bytes(&g->groups));
    group_list(&g->groups, only_window(g), group);
    return rc;
}

static int apply(struct aggregate *g, const struct retraction_item *x, const struct value *args,
                 int sign, struct err *e)
{
    struct value *parts = arena_alloc(run_arena(g->op.run), (size_t)g->r.n_key * sizeof(*parts));
    struct value *own =
        arena_alloc(run_arena(g->op.run), ((size_t)g->r.f.n_args + 1) * sizeof(*own));
    struct group *group = NULL;
    bool first;
    int rc = unpack_row(g, x->content, parts, own, e);

    if (rc == 0)
        rc = find_group(g, parts, &group, e);
    if (rc < 0)
        return rc;
    first = !(group->flags & GROUP_PRESENT);
    if (sign > 0)
        rc = functions_add(&g->r.f, group->acc, args, x->time, e);
    else
        rc = functions_retract(&g->r.f, group->acc, args, x->time, e);
    if (rc < 0)
        return rc;
    *group_members(g, group) += sign;
    group->flags |= GROUP_PRESENT | GROUP_DIRTY;
    if ((rc > 0 || g->ttl_ms > 0) && is_known(g, group))
        group->flags |= GROUP_RECOMPUTE;
    if (g->ttl_ms > 0)
        group_touch(g, group, x->time, first);
    return 0;
}

// Clears the arguments that an update left unchanged, so that they are not retracted and added
// again. Arguments of functions that depend on event time are kept.
static void skip_equal(struct aggregate *g, struct value *was, struct value *now)
{
    struct functions *f = &g->r.f;

    for (int k = 0; k < f->n_args; k++) {
        bool stays = was[k].type == now[k].type && was[k].scale == now[k].scale &&
                     was[k].flags == now[k].flags &&
                     value_eq(&was[k], &now[k], run_arena(g->op.run));

        for (int i = 0; i < f->n; i++)
            if (f->arg_at[i] <= k && k < f->arg_at[i] + AGG_ARGS_MAX)
                stays = stays && f->specs[i].function->code->timeless;
        if (stays)
            was[k] = now[k] = VALUE_OF_MISSING;
    }
}

// Retracts the i-th contribution of the row's old version, and adds that of its new version.
static int replace_item(struct aggregate *g, size_t i, struct err *e)
{
    const struct retraction *s = &g->standing;
    size_t n = (size_t)g->r.f.n_args + 1;
    struct arena *a = run_arena(g->op.run);
    struct value *parts = arena_alloc(a, (size_t)g->r.n_key * sizeof(*parts));
    struct value *was = arena_alloc(a, n * sizeof(*was)), *now = arena_alloc(a, n * sizeof(*now));
    bool gone = i < s->n_was, comes = i < s->n_now;
    int rc = gone ? unpack_row(g, s->was[i].content, parts, was, e) : 0;

    if (rc == 0 && comes)
        rc = unpack_row(g, s->now[i].content, parts, now, e);
    if (rc == 0 && gone && comes && bytes_eq(s->was[i].key, s->now[i].key))
        skip_equal(g, was, now);
    if (rc == 0 && gone)
        rc = apply(g, &s->was[i], was, -1, e);
    return rc == 0 && comes ? apply(g, &s->now[i], now, 1, e) : rc;
}

// Emits one change for each group that the record has changed.
static int emit_changes(struct aggregate *g, const struct event *row, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < g->n_touched && rc == 0; i++) {
        struct touched *t = &g->touched[i];

        rc = aggregate_rows_settle(g, t->group, e);
        if (rc > 0) {
            group_begin_anew(g, t->group);
            t->group->flags |= GROUP_DIRTY;
        }
        rc = rc < 0 ? rc : aggregate_changed(g, t->group, 0, &t->old, row, e);
    }
    return rc;
}

int aggregate_row(struct operator *o, const struct event *row, struct err *e)
{
    struct aggregate *g = (struct aggregate *)o;
    struct retraction *s = &g->standing;
    int rc = g->stale ? aggregate_reload(g, e) : 0;

    g->n_touched = 0;
    g->row_time = row->time;
    if (rc == 0 && g->r.key_columns != NULL)
        rc = respell_items(g, e);
    if (rc == 0)
        rc = retraction_begin(s, row, e);
    if (rc == 0)
        rc = retraction_check(s, row, e);
    for (size_t i = 0; (i < s->n_was || i < s->n_now) && rc == 0; i++)
        rc = replace_item(g, i, e);
    if (rc == 0 && o->node->n_outs[OUT_CHANGES] > 0)
        rc = emit_changes(g, row, e);
    retraction_done(s);
    return rc;
}
