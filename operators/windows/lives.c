// SPDX-License-Identifier: Apache-2.0
//
// Groups without windows that have a ttl. A group keeps the latest event time that it has counted
// after its accumulators, in memory and in its row. A record of its key that is later than that
// time plus the ttl, or arrives when the watermark is, begins the group anew. This does not depend
// on when the rows of expired groups are removed: each flush removes some, and steps go on while
// there are more. The next record looks like its key's first.
//
// Where changes() is read, each expiry is a deletion with the event time touched + ttl + 1 ms. The
// watermark emits them in the order (time, key) and removes their rows at once. If a record of the
// key is later than that time and comes first, the deletion is emitted right before its change.
//
// While a parked record locks a group, no row is removed that was alive when that record came.
//
// If the record that began a group anew fails, the group must be restored. So the memory that the
// old accumulators own is kept until the step ends.
#include "operators/windows/aggregate.h"

#include "runtime/base/datetime.h"
#include "runtime/base/minmax.h"
#include "runtime/plan/editions/editions.h"

#if LEAT_TESTING
#define SWEEP_ROWS 3
#else
#define SWEEP_ROWS 500 // deleted per commit, plus two for each record
#endif

int64_t *group_touched(const struct aggregate *g, struct group *group)
{
    ASSERT(g->ttl_ms > 0);
    return (int64_t *)(void *)((uint8_t *)group->acc + g->r.f.bytes);
}

bool group_is_over(const struct aggregate *g, struct group *group, int64_t time)
{
    int64_t last;

    return (group->flags & GROUP_PRESENT) &&
           !__builtin_add_overflow(*group_touched(g, group), g->ttl_ms, &last) &&
           operator_forgets_by(&g->op, time) > last;
}

struct exact_before {
    struct aggregate *g;
    struct group *group;
    struct bytes exact;
};

static void put_exact_back(void *arg)
{
    struct exact_before *x = arg;
    int rc = group_set_exact(&x->g->groups, x->group, x->exact);

    ASSERT(rc == 0); // it was kept before
}

void group_begin_anew(struct aggregate *g, struct group *group)
{
    struct run *r = g->op.run;
    struct arena *a = run_arena(r);
    struct exact_before *x = arena_alloc(a, sizeof(*x));

    *x = (struct exact_before){g, group, arena_copy(a, group_exact(group))};
    run_undo_call(r, put_exact_back, x);
    run_undo_bytes(r, &group->flags, groups_undo_bytes(&g->groups));
    if (g->r.f.drops) {
        run_undo_bytes(r, &g->lives.n, sizeof(g->lives.n));
        buf_append(&g->lives, group->acc, g->r.f.bytes);
    }
    memset(group->acc, 0, g->groups.acc_bytes);
    group->flags &= ~(uint32_t)GROUP_PRESENT;
}

bool lives_emits(const struct aggregate *g)
{
    return g->op.node->n_outs[OUT_CHANGES] > 0 &&
           plan_follows(run_plan(g->op.run), RULE_EXPIRY_DELETIONS);
}

// The first watermark at which the group has expired.
static int64_t end_of(const struct aggregate *g, struct group *group)
{
    int64_t touched = *group_touched(g, group);

    return g->ttl_ms < INT64_MAX / 2 ? touched + g->ttl_ms + 1 : INT64_MAX;
}

int group_expire(struct aggregate *g, struct group *group, struct err *e)
{
    struct event ev = {.topic = bytes_str(g->op.node->id), .partition = -1, .offset = -1};
    struct value old = lives_emits(g) ? aggregate_row_now(g, group, 0) : VALUE_OF_MISSING;

    ev.time = ev.timestamp = end_of(g, group);
    group_begin_anew(g, group);
    return lives_emits(g) ? aggregate_changed(g, group, 0, &old, &ev, e) : 0;
}

void group_touch(struct aggregate *g, struct group *group, int64_t time, bool first)
{
    int64_t *touched = group_touched(g, group);

    if (first || time > *touched)
        *touched = time;
    if (first && lives_emits(g) && end_of(g, group) < g->first_end)
        g->first_end = end_of(g, group);
}

int64_t lives_due(struct aggregate *g)
{
    const struct states_ops *ops = run_states(g->op.run)->ops;
    int64_t w = INT64_MAX;

    // After an error the operator is due at once: the flush meets the error again and reports it.
    if (ops->sweep_due(g->r.state, &w, NULL) < 0)
        return INT64_MIN + 1;
    w = g->first_end < w ? g->first_end : w;
    return g->op.has_parked && w > g->op.parked_since ? INT64_MAX : w;
}

int lives_sweep(struct aggregate *g, struct err *e)
{
    const struct states_ops *ops = run_states(g->op.run)->ops;
    int64_t w;
    int rc = ops->sweep_due(g->r.state, &w, e);

    if (rc < 0 || w > operator_purges_by(&g->op) || lives_emits(g))
        return rc;
    int most = (int)min_i64(SWEEP_ROWS + 2 * (int64_t)g->n_counted, INT32_MAX);
    return ops->sweep(g->r.state, operator_purges_by(&g->op), most, e);
}

// --- deletions for changes() ---

// Some of the groups that expire first.
struct expired {
    struct aggregate *g;
    struct arena arena;
    struct expired_key {
        struct bytes key;    // encoded
        struct value *parts; // as the state row has them
    } keys[SWEEP_ROWS];
    int n;
    struct err *err;
};

static int note_expired(void *arg, const struct state_key *k, struct bytes blob)
{
    struct expired *x = arg;
    struct expired_key *key = &x->keys[x->n];
    struct bytes exact;
    int rc = aggregate_row_key(x->g, k, blob, &exact, x->err);

    if (rc < 0)
        return rc;
    key->key = arena_copy(&x->arena, buf_bytes(&x->g->r.key));
    key->parts = arena_alloc(&x->arena, (size_t)x->g->r.n_key * sizeof *key->parts);
    for (int i = 0; i < x->g->r.n_key; i++)
        key->parts[i] = value_copy(&k->parts[i], &x->arena);
    return ++x->n == SWEEP_ROWS;
}

static int emit_deletion(struct expired *x, struct group *group, struct err *e)
{
    struct results *r = &x->g->r;
    struct value *parts = arena_alloc(&x->arena, (size_t)r->n_key * sizeof *parts), old;
    struct value_array array = {.n = (size_t)r->n_key, .items = parts};
    struct value key = {.type = VALUE_ARRAY, .array = &array};

    results_parts(r, group_key(group), group_exact(group), parts, &x->arena);
    old = results_row_in(r, parts, group->acc, 0, 0, &x->arena);
    return operator_expired(r->op, r->n_key == 1 ? parts : &key, &old, end_of(x->g, group), e);
}

static int remove_expired(struct expired *x, const struct expired_key *k, struct err *e)
{
    struct aggregate *g = x->g;
    struct group_window *w = groups_window_find(&g->groups, 0);
    uint64_t hash = aggregate_hash(k->key);
    struct group *group;
    int rc;

    ASSERT(w != NULL); // the state has a row
    buf_clear(&g->r.key);
    buf_append_bytes(&g->r.key, k->key);
    rc = aggregate_fetch(g, w, hash, k->parts, &group, e);
    if (rc < 0)
        return rc;
    ASSERT(!group->listed);
    if (group->flags & GROUP_PRESENT)
        rc = emit_deletion(x, group, e);
    group_remove(&g->groups, w, group, hash);
    if (rc < 0)
        return rc;
    return run_states(g->op.run)->ops->del(g->r.state, &(struct state_key){.parts = k->parts}, e);
}

// The rows say when groups expire, so the dirty groups are written first.
int lives_emit(struct aggregate *g, int64_t w, struct err *e)
{
    struct expired x = {.g = g, .err = e};
    bool paused = false;
    int rc = g->op.type->flush(&g->op, e);

    arena_init(&x.arena);
    while (rc >= 0 && !paused && lives_due(g) <= w) {
        arena_reset(&x.arena);
        x.n = 0;
        rc = run_states(g->op.run)->ops->scan_due(g->r.state, note_expired, &x, e);
        for (int i = 0; i < x.n && rc >= 0 && !paused; i++) {
            rc = remove_expired(&x, &x.keys[i], e);
            paused = operator_pause(&g->op);
        }
    }
    arena_deinit(&x.arena);
    return rc < 0 ? rc : 0;
}

void lives_clear(struct aggregate *g)
{
    for (size_t at = 0; at < g->lives.n; at += g->r.f.bytes)
        functions_drop(&g->r.f, g->lives.p + at);
    buf_clear(&g->lives);
}
