// SPDX-License-Identifier: Apache-2.0
//
// aggregate: counts records into groups, one group per (window, key). A group's row in state is the
// truth; what is here is a write-back cache over it (groups.h).
//
//   record     for each window of its time that is still open: find the group, remember its bytes
//              for undo, add. One that is not in memory is read from state, which is put off until
//              the flush where that makes no difference (awaited.h). Windows whose deadline the
//              watermark has passed are late: counted, sampled, and once on OUT_LATE
//   watermark  windows whose deadline passed are closed, first to last (close.c)
//   flush      every dirty group is written once, in (window, key) order
//   commit     clean groups may be evicted, if they were not used lately; all, if few were of use
//   abort      everything is forgotten and found again in state
//
// Without windows a group may have a ttl: a record that is later than its last touch + ttl, or
// arrives when the watermark is, begins a new one (lives.c).
//
// A table fed by the aggregate (fused) has the groups as its rows: the same write brings the result
// columns and the packed accumulators. OUT_MAIN is that table's stream and emits nothing here.
//
// The blob of a group: version u8 = 2, number of key parts that follow u8 (all, or 0 when the
// columns tell them exactly), the parts, then each accumulator in the plan's order.
//
// A key column cannot tell 1 from true or from 1.0, and in a table that the user declared its type
// may convert the value. In these cases the parts in the blob say what the key was. In a state
// table of leat's own the columns hold the plain number, so that equal keys are one row.
#include "operators/windows/aggregate.h"

#include "operators/windows/awaited.h"
#include "operators/windows/key_scales.h"
#include "operators/cache/groupkey.h"
#include "operators/cache/keyed.h"
#include "operators/cache/pack.h"
#include "operators/windows/window.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/heap_trim.h"
#include "runtime/base/limits.h"
#include "runtime/engine/state_blocks.h"

#define BLOB_VERSION VERSION_OF(AGGREGATE_STATE)
#if LEAT_TESTING
#define CLOSE_ROWS_DEFAULT 3
#else
#define CLOSE_ROWS_DEFAULT 16384
#endif
#define ROWS_TOGETHER_MAX 256
#define FLUSH_TOGETHER 2048 // groups that are read and then written while their pages are cached

// After a flush nothing waits to be read or written.
static bool aggregate_is_flushed(const struct aggregate *g)
{
    for (size_t i = 0; i < g->groups.n_windows; i++)
        if (g->groups.windows[i]->n_dirty > 0)
            return false;
    return g->n_closing == 0 && g->awaited.n == 0;
}

// The flush will find a group that is dirty or waits for its row. One that waits has not read it.
static bool group_is_sound(const struct aggregate *g, const struct group *group)
{
    return (!(group->flags & (GROUP_DIRTY | GROUP_AWAITED)) || group->listed) &&
           (!(group->flags & GROUP_AWAITED) || !(group->flags & GROUP_STORED)) &&
           (!(group->flags & GROUP_RECOMPUTE) || g->of_rows);
}

// --- open and close ---

static void drop_group(void *arg, struct group *group)
{
    struct aggregate *g = arg;

    functions_drop(&g->r.f, group->acc);
}

static int aggregate_open(struct operator *o, struct err *e)
{
    struct aggregate *g = (struct aggregate *)o;
    int rc;

    g->window = &o->node->aggregate.window;
    g->close_rows = CLOSE_ROWS_DEFAULT;
    g->first_end = INT64_MAX;
    groups_init(&g->groups, 0);
    arena_init(&g->awaited.arena);
    rc = window_check(g->window, e);
    if (rc == 0)
        rc = results_open(&g->r, o, e);
    if (rc < 0)
        return rc;
    g->ttl_ms = o->node->aggregate.ttl_ms > 0 ? o->node->aggregate.ttl_ms : 0;
    g->of_rows = o->node->retracts;
    groups_init(&g->groups, g->r.f.bytes + (g->ttl_ms > 0 ? sizeof(int64_t) : 0) +
                                (g->of_rows ? sizeof(int64_t) : 0));
    g->groups.drop = g->r.f.drops ? drop_group : NULL;
    g->groups.arg = g;
    g->groups.owned = &g->r.f.env.bytes;
    g->writes_at_close = fast_path("write_at_close") && g->window->kind != WINDOW_NONE &&
                         aggregate_may_write_early(run_plan(o->run));
    g->stale = true;
    return g->of_rows ? aggregate_rows_open(g, e) : 0;
}

static void aggregate_close(struct operator *o)
{
    struct aggregate *g = (struct aggregate *)o;

    if (heap_is_abandoned()) // everything here is only memory
        return;
    aggregate_drop_closing(g);
    lives_clear(g);
    buf_deinit(&g->lives);
    groups_deinit(&g->groups);
    awaited_deinit(g);
    heap_free(g->closing);
    results_close(&g->r);
    aggregate_rows_close(g);
}

void aggregate_limits(struct operator *o, size_t close_rows)
{
    ((struct aggregate *)o)->close_rows = close_rows;
}

// --- rows ---

uint64_t aggregate_hash(struct bytes key)
{
    return bytes_hash(key, 0);
}

// The parts go into the blob only when the key does not tell them exactly.
static int pack_group(struct aggregate *g, struct group *group, struct err *e)
{
    int rc;

    buf_clear(&g->r.blob);
    pack_u8(&g->r.blob, BLOB_VERSION);
    results_pack_exact(&g->r, group_exact(group), &g->r.blob);
    rc = functions_pack(&g->r.f, group->acc, &g->r.blob, e);
    if (rc == 0 && g->of_rows)
        pack_int(&g->r.blob, *group_members(g, group));
    return rc;
}

// The front of a blob: its version and the parts, 0 or n_key of them, which may be NULL.
static int unpack_front(struct aggregate *g, struct bytes *in, struct value *parts,
                        struct bytes *exact)
{
    uint8_t version;
    int rc = unpack_u8(in, &version);

    if (rc < 0 || version != BLOB_VERSION)
        return LEAT_ECORRUPT;
    return results_unpack_exact(&g->r, in, parts, exact);
}

static int unreadable(const struct aggregate *g, int rc, struct err *e)
{
    return err_set(e, rc, "a state row of %s cannot be read", g->op.node->id);
}

int aggregate_row_key(struct aggregate *g, const struct state_key *k, struct bytes blob,
                      struct bytes *exact, struct err *e)
{
    struct value *parts;

    arena_reset(&g->r.arena);
    parts = arena_alloc(&g->r.arena, (size_t)g->r.n_key * sizeof(*parts));
    if (unpack_front(g, &blob, parts, exact) < 0)
        return unreadable(g, LEAT_ECORRUPT, e);
    return results_encode(&g->r, exact->n > 0 ? parts : k->parts, e);
}

// A group stored without its number of rows never becomes empty.
static int unpack_members(const struct aggregate *g, struct group *group, struct bytes *blob)
{
    if (blob->n > (g->ttl_ms > 0 ? sizeof(int64_t) : 0))
        return unpack_int(blob, group_members(g, group));
    *group_members(g, group) = MEMBERS_UNKNOWN;
    return 0;
}

int aggregate_unpack(struct aggregate *g, struct group *group, struct bytes blob, struct err *e)
{
    struct bytes exact;
    int rc = unpack_front(g, &blob, NULL, &exact);

    if (rc == 0)
        rc = group_set_exact(&g->groups, group, exact);
    if (rc == 0)
        rc = functions_unpack(&g->r.f, group->acc, &blob);
    if (rc == 0 && g->of_rows)
        rc = unpack_members(g, group, &blob);
    if (rc == 0 && g->ttl_ms > 0)
        rc = unpack_i64(&blob, group_touched(g, group));
    if (rc == 0 && blob.n > 0)
        rc = LEAT_ECORRUPT;
    if (rc < 0)
        return unreadable(g, rc, e);
    group->flags = GROUP_PRESENT | GROUP_STORED;
    return 0;
}

// Builds the group's state row in g->r.arena.
static int row_of(struct aggregate *g, const struct group_window *w, struct group *group,
                  bool closed, struct state_row *row, struct err *e)
{
    struct value *columns = NULL;
    int rc = 0;

    if (g->r.fused || g->ttl_ms > 0)
        columns = arena_alloc(&g->r.arena, (size_t)(g->r.f.n + 1) * sizeof(*columns));
    if (g->r.fused)
        functions_results(&g->r.f, group->acc, columns, &g->r.arena);
    if (g->ttl_ms > 0)
        columns[g->r.fused ? g->r.f.n : 0] = value_int(*group_touched(g, group));
    if (!closed)
        rc = pack_group(g, group, e);
    *row = (struct state_row){
        .key = {.window = w->start,
                .window_end = window_end(g->window, w->start),
                .parts = results_row_parts(&g->r, group_key(group), group_exact(group)),
                .fresh = !(group->flags & GROUP_STORED)},
        .columns = columns};
    if (g->window->kind == WINDOW_NONE)
        row->key.window_end = 0;
    row->blob = closed || rc < 0 ? BYTES_NULL : arena_copy(&g->r.arena, buf_bytes(&g->r.blob));
    return rc;
}

// Is there something to write? What never had a row of its own needs none when it closes.
static bool is_wanted(const struct aggregate *g, const struct group *group, bool closed)
{
    if (!(group->flags & GROUP_PRESENT))
        return false;
    return closed ? g->r.fused || (group->flags & GROUP_STORED) : (group->flags & GROUP_DIRTY) != 0;
}

// Deletes the state row of a group whose last source row has gone.
static int delete_group(struct aggregate *g, const struct group_window *w, struct group *group,
                        struct err *e)
{
    struct states *states = run_states(g->op.run);
    struct state_key k = {.window = w->start};
    bool stored = (group->flags & GROUP_STORED) != 0;

    group->flags = 0;
    if (!stored)
        return 0;
    arena_reset(&g->r.arena);
    k.parts = results_row_parts(&g->r, group_key(group), group_exact(group));
    return states->ops->del(g->r.state, &k, e);
}

int aggregate_put(struct aggregate *g, const struct group_window *w, struct group *group,
                  bool closed, struct err *e)
{
    struct states *states = run_states(g->op.run);
    struct state_row row;
    int rc = g->of_rows ? aggregate_rows_settle(g, group, e) : 0;

    if (rc > 0)
        return delete_group(g, w, group, e);
    if (rc < 0 || !is_wanted(g, group, closed))
        return rc;
    arena_reset(&g->r.arena);
    rc = row_of(g, w, group, closed, &row, e);
    if (rc == 0)
        rc = states->ops->put(g->r.state, &row.key, row.columns, row.blob, e);
    if (rc == 0)
        group->flags = GROUP_PRESENT | GROUP_STORED;
    return rc;
}

// Inserts one batch of new rows, beginning at *at, and moves *at past them.
static int put_new(struct aggregate *g, const struct group_window *w,
                   const struct keysort_item **at, const struct keysort_item *end, bool closed,
                   struct err *e)
{
    struct states *states = run_states(g->op.run);
    struct state_row rows[ROWS_TOGETHER_MAX];
    struct group *groups[ROWS_TOGETHER_MAX];
    int n_rows = 0, rc = 0;

    arena_reset(&g->r.arena);
    for (; *at < end && n_rows < ROWS_TOGETHER_MAX && rc == 0; ++*at) {
        struct group *group = (*at)->what;

        groups_prefetch_ahead(&g->groups, *at, end);
        if ((group->flags & GROUP_STORED) || !is_wanted(g, group, closed))
            continue;
        groups[n_rows] = group;
        rc = row_of(g, w, group, closed, &rows[n_rows++], e);
    }
    if (rc == 0)
        rc = states->ops->put_rows(g->r.state, rows, n_rows, e);
    for (int i = 0; i < n_rows && rc == 0; i++)
        groups[i]->flags = GROUP_PRESENT | GROUP_STORED;
    return rc;
}

// The rows that are there, then the new ones, each in key order, in pieces that fit into the CPU's
// cache. Rows of a closed window that only lose their state lose it in one go.
int aggregate_put_all(struct aggregate *g, const struct group_window *w,
                      const struct keysort_item *items, size_t n, bool closed, struct err *e)
{
    const struct states_ops *ops = run_states(g->op.run)->ops;
    bool together = ops->put_rows != NULL;
    bool clears = closed && g->r.fused && ops->clear != NULL && !operator_may_defer(&g->op);
    size_t n_clear = 0;
    int rc = 0;

    const struct keysort_item *at = items;
    for (size_t i = 0; i < n && rc == 0; i++) {
        struct group *group = items[i].what;
        bool ends_piece = i + 1 == n || (i + 1) % FLUSH_TOGETHER == 0;

        groups_prefetch_ahead(&g->groups, items + i, items + n);
        if (clears && group->flags == (GROUP_PRESENT | GROUP_STORED))
            n_clear++;
        else if (!together || g->of_rows || (group->flags & GROUP_STORED))
            rc = aggregate_put(g, w, group, closed, e);
        while (together && ends_piece && at <= items + i && rc == 0)
            rc = put_new(g, w, &at, items + i + 1, closed, e);
    }
    return n_clear == 0 || rc < 0 ? rc : ops->clear(g->r.state, w->start, e);
}

static int flush_window(struct aggregate *g, struct group_window *w, struct err *e)
{
    const struct keysort_item *items;
    size_t n = awaited_collect(g, w, &items), k;
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i += k) {
        k = n - i < FLUSH_TOGETHER ? n - i : FLUSH_TOGETHER;
        rc = awaited_read(g, w, items + i, k, e);
        if (rc == 0)
            rc = aggregate_put_all(g, w, items + i, k, false, e);
    }
    if (rc == 0)
        groups_unlist(&g->groups, w);
    return rc;
}

// Whether this step's keys, few of which were in memory, have filled much of a cache that is large.
static bool has_missed(const struct aggregate *g)
{
    return g->awaited.n > g->n_counted / 4 * 3 && g->awaited.n > g->groups.n_groups / 4 &&
           groups_bytes(&g->groups) > operator_resident_limit(&g->op, JOB_CACHE_BYTES / 4);
}

static int aggregate_flush(struct operator *o, struct err *e)
{
    struct aggregate *g = (struct aggregate *)o;
    int rc = aggregate_flush_closing(g, e);

    if (rc == 0 && g->ttl_ms > 0)
        rc = lives_sweep(g, e);
    for (size_t i = 0; i < g->groups.n_windows && rc == 0; i++)
        if (g->groups.windows[i]->n_dirty > 0)
            rc = flush_window(g, g->groups.windows[i], e);
    if (rc == 0)
        rc = key_spellings_flush(&g->r.spellings, e);
    g->cache_missed = has_missed(g);
    g->n_counted = 0;
    g->first_end = INT64_MAX;
    if (rc == 0)
        awaited_clear(g);
    DEBUG_ASSERT(rc != 0 || aggregate_is_flushed(g));
    return rc;
}

static void aggregate_committed(struct operator *o)
{
    struct aggregate *g = (struct aggregate *)o;

    lives_clear(g);
    agg_env_clear(&g->r.f.env);
}

static size_t aggregate_held(struct operator *o)
{
    const struct aggregate *g = (const struct aggregate *)o;

    return groups_bytes(&g->groups) + awaited_bytes(g);
}

// Where the keys are so many that the cache saves few reads, its memory does more as room for the
// next step, which then writes each page of the table for more records.
static void aggregate_shrink(struct operator *o, size_t bytes)
{
    struct aggregate *g = (struct aggregate *)o;

    groups_evict(&g->groups, g->cache_missed ? 0 : bytes);
}

static void aggregate_aborted(struct operator *o)
{
    struct aggregate *g = (struct aggregate *)o;

    aggregate_drop_closing(g);
    lives_clear(g);
    groups_clear(&g->groups);
    awaited_clear(g);
    g->n_counted = 0;
    agg_env_clear(&g->r.f.env);
    key_spellings_aborted(&g->r.spellings);
    g->stale = true;
}

// Hops from window to window: one row read for each that is open. A table keeps the rows of closed
// ones; what the watermark has closed is not even looked at.
int aggregate_reload(struct aggregate *g, struct err *e)
{
    struct states *states = run_states(g->op.run);
    int64_t window, from = window_open_from(g->window, g->op.watermark);
    int rc;

    ASSERT(g->n_closing == 0);
    groups_clear(&g->groups);
    while ((rc = states->ops->first(g->r.state, from, INT64_MAX, &window, e)) > 0) {
        groups_window_add(&g->groups, window, false);
        from = window + 1;
    }
    g->stale = rc < 0;
    return rc;
}

// --- records ---

// The group as state has it, for a window that is not wholly in memory.
int aggregate_read_group(struct aggregate *g, const struct group_window *w, struct group *group,
                         const struct value *parts, struct err *e)
{
    struct states *states = run_states(g->op.run);
    struct state_key k = {.window = w->start, .parts = parts};
    struct bytes blob;
    int rc;

    key_spellings_note(&g->r.spellings, parts);
    arena_reset(&g->r.arena);
    if (!g->r.fused)
        k.parts = results_row_parts(&g->r, buf_bytes(&g->r.key), BYTES_NULL);
    rc = states->ops->get(g->r.state, &k, &g->r.arena, &blob, e);
    if (rc == 0 && g->r.key_scales != NULL)
        rc = key_scales_find(&g->r, parts, &blob, e);
    return rc > 0 ? aggregate_unpack(g, group, blob, e) : rc;
}

int aggregate_fetch(struct aggregate *g, struct group_window *w, uint64_t hash,
                    const struct value *parts, struct group **out, struct err *e)
{
    struct group *group = group_find(w, buf_bytes(&g->r.key), hash);
    int rc = 0;

    if (group != NULL) {
        group->recent = true;
    } else if (awaited_may(g, w)) {
        group = awaited_add(g, w, hash);
    } else {
        group = group_add(&g->groups, w, buf_bytes(&g->r.key), hash);
        if (!w->complete)
            rc = aggregate_read_group(g, w, group, parts, e);
        if (rc < 0)
            group_remove(&g->groups, w, group, hash);
    }
    DEBUG_ASSERT(rc < 0 || group_is_sound(g, group));
    *out = group;
    return rc;
}

// The first record of a group says how its key is shown.
int aggregate_begin(struct aggregate *g, struct group *group, const struct value *parts,
                    struct err *e)
{
    int rc = results_exact(&g->r, parts, e);

    if (rc == 0 && group_set_exact(&g->groups, group, buf_bytes(&g->r.blob)) < 0)
        rc = err_set(e, LEAT_EKEY, "the key of %zu bytes is too long", g->r.blob.n);
    return rc;
}

struct value aggregate_row_now(struct aggregate *g, const struct group *group, int64_t start)
{
    struct arena *a = run_arena(g->op.run);
    struct value *parts;

    if (!(group->flags & GROUP_PRESENT))
        return VALUE_OF_MISSING;
    parts = arena_alloc(a, (size_t)g->r.n_key * sizeof(*parts));
    results_parts(&g->r, group_key(group), group_exact(group), parts, a);
    return results_row(&g->r, parts, group->acc, start, window_end(g->window, start));
}

int aggregate_changed(struct aggregate *g, const struct group *group, int64_t start,
                      const struct value *old, const struct event *ev, struct err *e)
{
    struct arena *a = run_arena(g->op.run);
    struct value *parts = arena_alloc(a, (size_t)g->r.n_key * sizeof(*parts));
    struct value row = aggregate_row_now(g, group, start);

    results_parts(&g->r, group_key(group), group_exact(group), parts, a);
    return results_changed(&g->r, ev, parts, old, &row, e);
}

static int count_into(struct aggregate *g, int64_t start, uint64_t hash, const struct value *parts,
                      const struct event *ev, struct err *e)
{
    struct group_window *w = groups_window_find(&g->groups, start);
    bool told = g->op.node->n_outs[OUT_CHANGES] > 0; // somebody reads the changes
    struct value old;
    struct group *group;
    bool first;
    int rc;

    if (w == NULL)
        w = groups_window_add(&g->groups, start, true);
    if (g->op.rewound) // the state may have groups that close.c has kept open
        w->complete = false;
    rc = aggregate_fetch(g, w, hash, parts, &group, e);
    if (rc == 0 && g->ttl_ms > 0 && group_is_over(g, group, ev->time))
        rc = group_expire(g, group, e);
    first = rc == 0 && !(group->flags & GROUP_PRESENT);
    if (rc == 0 && g->ttl_ms > 0)
        horizon_use_state(&g->op, ev, first ? INT64_MIN : *group_touched(g, group), g->ttl_ms);
    if (first)
        rc = aggregate_begin(g, group, parts, e);
    if (rc < 0)
        return rc;
    if (told)
        old = aggregate_row_now(g, group, start);
    run_undo_bytes(g->op.run, &group->flags, groups_undo_bytes(&g->groups));
    rc = functions_add(&g->r.f, group->acc, g->r.f.args, ev->time, e);
    if (rc < 0)
        return rc;
    if (group->flags & GROUP_AWAITED)
        awaited_keep(g, group, ev->time);
    g->n_counted++;
    group->flags |= GROUP_PRESENT | GROUP_DIRTY;
    group_list(&g->groups, w, group);
    if (g->ttl_ms > 0)
        group_touch(g, group, ev->time, first);
    return told ? aggregate_changed(g, group, start, &old, ev, e) : 0;
}

static int count_windows(struct aggregate *g, int64_t first, int64_t last, struct event *ev,
                         struct err *e)
{
    const struct value *parts;
    uint64_t hash;
    int rc = results_key(&g->r, ev, &parts, e);

    if (rc < 0)
        return rc;
    hash = aggregate_hash(buf_bytes(&g->r.key));
    groups_prefetch(&g->groups, hash); // while the arguments are computed
    rc = functions_eval(&g->r.f, ev, e);
    if (rc < 0)
        return rc;
    if (first == last)
        return count_into(g, first, hash, parts, ev, e);
    groups_prefetch_from(&g->groups, first, hash);
    for (int64_t start = first; start <= last && rc == 0; start = window_next(g->window, start))
        rc = count_into(g, start, hash, parts, ev, e);
    return rc;
}

// Finds the record's windows. Most records fall into the tumbling window of the one before.
static int windows_of(struct aggregate *g, int64_t t, int64_t *first, int64_t *last, struct err *e)
{
    const struct plan_window *w = g->window;
    int rc;

    if (t >= g->recent_start && t < g->recent_end) {
        *first = *last = g->recent_start;
        return 0;
    }
    rc = window_of(w, t, first, last, e);
    if (rc == 0 && w->kind == WINDOW_TUMBLING && w->zone == NULL && w->months == 0) {
        g->recent_start = *first;
        g->recent_end = *first + w->size_ms;
    }
    return rc;
}

// An unreadable blob is reported when its group is read.
static int sample_row(void *arg, const struct state_key *k, struct bytes blob)
{
    struct aggregate *g = arg;
    struct bytes exact;

    return unpack_front(g, &blob, NULL, &exact) < 0 ? 1 : results_sampled(&g->r, k, exact);
}

static int sample_keys(void *arg, struct err *e)
{
    struct aggregate *g = arg;

    if (g->groups.n_windows == 0) // aggregate_reload has found no row with state
        return 0;
    return run_states(g->op.run)->ops->scan(g->r.state, g->groups.windows[0]->start, INT64_MAX,
                                            sample_row, g, e);
}

static int aggregate_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct aggregate *g = (struct aggregate *)o;
    int64_t first, last;
    int rc = g->stale ? aggregate_reload(g, e) : 0;

    (void)input;
    if (rc == 0 && !g->r.spellings.has_started)
        rc = key_spellings_start(&g->r.spellings, sample_keys, g, e);
    if (g->of_rows)
        return rc < 0 ? rc : aggregate_rows_process(g, ev, e);
    rc = rc < 0 ? rc : windows_of(g, ev->time, &first, &last, e);
    if (rc == 0 && g->ttl_ms > 0)
        rc = window_time_check(ev->time, e);
    if (rc < 0)
        return rc;
    if (o->late != ON_TIME && g->window->kind != WINDOW_NONE) {
        int64_t earliest = first;

        while (first <= last && window_deadline(g->window, first) <= o->watermark)
            first = window_next(g->window, first);
        o->late = first > earliest ? LATE_DROPPED : ON_TIME;
    }
    if (first <= last)
        rc = count_windows(g, first, last, ev, e);
    if (rc == 0 && o->late == LATE_DROPPED)
        return operator_emit(o, OUT_LATE, ev, e);
    if (rc == 0 && *g->r.pending_mode != 0)
        rc = results_count_late(&g->r, ev, window_end(g->window, first), e);
    return rc;
}

static int64_t aggregate_horizon(const struct operator *o, int input)
{
    const struct aggregate *g = (const struct aggregate *)o;

    (void)input;
    if (g->window->kind != WINDOW_NONE)
        return window_horizon(g->window, o->watermark);
    return horizon_of_expiry(o, MARK_OLDEST, o->node->aggregate.ttl_ms);
}

// A late record goes on without its arguments having been evaluated.
static int aggregate_arguments(const struct operator *o, struct operator_argument *out, int max)
{
    const struct aggregate *g = (const struct aggregate *)o;

    return g->of_rows || o->node->n_outs[OUT_LATE] > 0 ? 0 : functions_arguments(&g->r.f, out, max);
}

static void aggregate_prefetch(struct operator *o, const uint64_t *hashes, int n)
{
    groups_prefetch_keys(&((struct aggregate *)o)->groups, hashes, n);
}

// --- the watermark ---

static int64_t aggregate_due(struct operator *o)
{
    struct aggregate *g = (struct aggregate *)o;

    if (g->ttl_ms > 0)
        return lives_due(g);
    // After an error the operator is due at once: that call meets the error again and reports it.
    if (g->stale && aggregate_reload(g, NULL) < 0)
        return INT64_MIN + 1; // any watermark there is
    if (g->groups.n_windows == 0)
        return INT64_MAX;
    return window_deadline(g->window, g->groups.windows[0]->start);
}

static int aggregate_watermark(struct operator *o, int64_t w, struct err *e)
{
    struct aggregate *g = (struct aggregate *)o;
    int rc = g->stale ? aggregate_reload(g, e) : 0;

    if (g->ttl_ms > 0) // without readers of the changes, the flush does it
        return rc == 0 && lives_emits(g) ? lives_emit(g, w, e) : rc;
    while (rc == 0 && aggregate_due(o) <= w)
        rc = aggregate_close_first(g, e);
    return rc < 0 ? rc : 0;
}

static bool aggregate_stored_key(const struct operator *o, const struct value *key, struct arena *a,
                                 struct value *out)
{
    return results_stored_key(&((const struct aggregate *)o)->r, key, a, out);
}

static void aggregate_conditions(const struct operator *o, struct diagnostics *out)
{
    results_conditions(&((const struct aggregate *)o)->r, out);
}

struct listing {
    struct aggregate *aggregate;
    struct group_window *window;
    struct err *err;
};

static int list_group(void *arg, const struct state_key *k, struct bytes blob)
{
    const struct listing *l = arg;
    struct aggregate *g = l->aggregate;
    struct bytes exact;
    int rc = aggregate_row_key(g, k, blob, &exact, l->err);

    if (rc != 0)
        return rc;
    uint64_t hash = aggregate_hash(buf_bytes(&g->r.key));
    struct group *group = group_add(&g->groups, l->window, buf_bytes(&g->r.key), hash);
    if (g->ttl_ms > 0) { // unlike a get, a scan does not append the time of the last touch
        buf_clear(&g->r.blob);
        buf_append_bytes(&g->r.blob, blob);
        pack_i64(&g->r.blob, 0);
        blob = arena_copy(&g->r.arena, buf_bytes(&g->r.blob));
    }
    rc = aggregate_unpack(g, group, blob, l->err);
    if (rc == 0)
        rc = aggregate_changed(g, group, 0, &VALUE_OF_MISSING, &(struct event){0}, l->err);
    group_remove(&g->groups, l->window, group, hash);
    return rc == 0 ? run_listed(g->op.run, l->err) : rc;
}

static int aggregate_list(struct operator *o, int64_t time, struct err *e)
{
    struct aggregate *g = (struct aggregate *)o;
    struct group_window *w = groups_window_find(&g->groups, 0); // a backfill lists page by page
    struct listing l = {g, w != NULL ? w : groups_window_add(&g->groups, 0, false), e};

    (void)time;
    ASSERT(g->window->kind == WINDOW_NONE);
    return run_states(o->run)->ops->scan(g->r.state, INT64_MIN, INT64_MAX, list_group, &l, e);
}

const struct operator_type operator_aggregate = {
    .size = sizeof(struct aggregate),
    .open = aggregate_open,
    .process = aggregate_process,
    .arguments = aggregate_arguments,
    .hash_key = keyed_hash_key,
    .prefetch = aggregate_prefetch,
    .row = aggregate_row,
    .watermark = aggregate_watermark,
    .horizon = aggregate_horizon,
    .due = aggregate_due,
    .output_watermark = window_output_watermark,
    .touches = window_touches,
    .stored_key = aggregate_stored_key,
    .resume = aggregate_resume,
    .flush = aggregate_flush,
    .committed = aggregate_committed,
    .aborted = aggregate_aborted,
    .held = aggregate_held,
    .shrink = aggregate_shrink,
    .list = aggregate_list,
    .conditions = aggregate_conditions,
    .close = aggregate_close,
};
