// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/firing_bounds.h"

#include "operators/windows/window.h"
#include "projections/state/stored_state_reader.h"
#include "projections/deploy/watermark_floors.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/record/json_get.h"

#define ZONE_SHIFT_MAX_MS (INT64_C(2) * 24 * 3600 * 1000)

// --- the kind of an operator's items ---

static bool setting_is(const struct sketch_node *n, const char *name, const char *value,
                       struct arena *a)
{
    return strcmp(json_get_text(&n->config, name, "", a), value) == 0;
}

static void describe_windows(struct operator_side *s, const struct sketch_node *n, struct arena *a)
{
    s->stored.items = setting_is(n, "window", "session", a) ? ITEMS_SESSIONS : ITEMS_WINDOWS;
    s->stored.table = json_get_text(&n->config, "table", NULL, a);
    s->stored.end_of = window_end;
    s->stored.size_ms = json_get_int(&n->config, "size_ms", 0, a);
    s->delay[0] = json_get_int(&n->config, "grace_ms", 0, a);
}

// A record expires when the watermark has passed the time that join_streams.c gives.
static void describe_stream_join(struct operator_side *s, const struct sketch_node *n,
                                 struct arena *a)
{
    int64_t grace = json_get_int(&n->config, "grace_ms", 0, a);

    s->stored.items = ITEMS_UNMATCHED;
    s->stored.kept[0] = !setting_is(n, "join", "inner", a);
    s->stored.kept[1] = setting_is(n, "join", "outer", a);
    s->stored.ahead[0] = add_saturated(max_i64(json_get_int(&n->config, "hi_ms", 0, a), 0), grace);
    s->stored.ahead[1] = add_saturated(max_i64(-json_get_int(&n->config, "lo_ms", 0, a), 0), grace);
    for (int lane = 0; lane < PENDING_LANES; lane++)
        s->delay[lane] = add_saturated(s->stored.ahead[lane], 1);
}

static struct operator_side side_of(const struct sketch *o, int node, struct arena *a)
{
    struct operator_side s = {.sketch = o, .node = node, .fired_until = {INT64_MIN, INT64_MIN}};

    if (node < 0)
        return s;
    const struct sketch_node *n = &o->nodes[node];

    s.stored = (struct stored_operator){.id = n->id, .open_from = INT64_MIN};
    if (strcmp(n->kind, "process") == 0) {
        s.stored.items = ITEMS_TIMERS;
    } else if (strcmp(n->kind, "sort") == 0) {
        s.stored.items = ITEMS_SORTED;
        s.delay[0] = 1;
    } else if (strcmp(n->kind, "aggregate") == 0 && setting_is(n, "window", "last", a)) {
        s.stored.items = ITEMS_READINGS;
        s.delay[0] = json_get_int(&n->config, "grace_ms", 0, a);
    } else if (strcmp(n->kind, "aggregate") == 0 && sketch_has_final_reader(o, node)) {
        describe_windows(&s, n, a);
    } else if (strcmp(n->kind, "join") == 0 && setting_is(n, "with", "stream", a)) {
        describe_stream_join(&s, n, a);
    } else if (strcmp(n->kind, "join") == 0 && setting_is(n, "with", "as-of", a)) {
        s.stored.items = ITEMS_QUEUED;
    }
    return s;
}

static bool have_same_windows(const struct sketch_node *x, const struct sketch_node *y,
                              struct arena *a)
{
    static const char *const numbers[] = {"size_ms", "every_ms", "offset_ms", "months",
                                          "first_month"};

    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        if (json_get_int(&x->config, numbers[i], 0, a) !=
            json_get_int(&y->config, numbers[i], 0, a))
            return false;
    return setting_is(x, "tz", json_get_text(&y->config, "tz", "", a), a);
}

// Counts the operators up to `node` that `other` lacks. Returns -1 if one of them is no filter.
static int count_own_filters(const struct sketch *own, int node, const struct sketch *other,
                             struct arena *a)
{
    int n = 0;

    for (int i = 0; i <= node; i++) {
        int twin = sketch_find_node(other, own->nodes[i].id);

        if ((twin >= 0 && other->nodes[twin].own == own->nodes[i].own) ||
            !sketch_downstream(own, i, a)[node])
            continue;
        if (strcmp(own->nodes[i].kind, "where") != 0)
            return -1;
        n++;
    }
    return n;
}

struct firing_bounds firing_bounds_of(const struct lineage *l, int old_node, int node,
                                      struct arena *a)
{
    struct firing_bounds z = {.was = side_of(&l->was, old_node, a),
                              .is = side_of(&l->is, node, a),
                              .resized = side_of(&l->is, -1, a),
                              .old_suppressed_until = {INT64_MIN, INT64_MIN}};

    if (old_node < 0 || node < 0)
        return z;
    int removed = count_own_filters(&l->was, old_node, &l->is, a);
    int added = count_own_filters(&l->is, node, &l->was, a);

    z.follows_other_filter = removed >= 0 && added >= 0 && removed + added > 0;
    bool is_fixed = z.was.stored.items == ITEMS_WINDOWS;

    if (z.is.stored.items == ITEMS_WINDOWS)
        z.is.stored.window = &l->plan->nodes[node].aggregate.window;
    if (z.was.stored.items != z.is.stored.items ||
        (is_fixed && !have_same_windows(&l->was.nodes[old_node], &l->is.nodes[node], a))) {
        if (z.was.stored.items >= ITEMS_WINDOWS && z.is.stored.items >= ITEMS_WINDOWS)
            z.resized = z.is;
        z.is = side_of(&l->is, -1, a);
    }
    z.was.stored.window = z.is.stored.window;
    return z;
}

// --- firing bounds ---

static bool has_bounds(const struct firing_bounds *z)
{
    return z->was.node >= 0 && z->is.node >= 0 && z->is.stored.items != ITEMS_QUEUED;
}

static bool suppresses_by_bound(const struct firing_bounds *z)
{
    return z->is.stored.items >= ITEMS_UNMATCHED;
}

// Tests whether the new version has items in a lane that event time makes due.
static bool has_lane(const struct firing_bounds *z, int lane)
{
    return z->is.stored.items == ITEMS_UNMATCHED ? z->is.stored.kept[lane] : lane == 0;
}

static bool lags(const struct firing_bounds *z, int lane)
{
    return has_bounds(z) && has_lane(z, lane) && z->is.fired_until[lane] < z->was.fired_until[lane];
}

// Returns the firing bound that parked records need, or INT64_MIN.
static int64_t kept_bound(const struct firing_bounds *z, int lane)
{
    if (!has_bounds(z) || !(has_lane(z, lane) || z->is.stored.items == ITEMS_TIMERS))
        return INT64_MIN;
    if (z->is.n_published > z->was.n_published)
        return z->was.fired_until[lane];
    return z->is.follows_parked ? z->old_suppressed_until[lane] : INT64_MIN;
}

static int read_side(struct operator_side *s, struct db *db, struct err *e)
{
    int64_t w = INT64_MIN;
    int rc = s->node < 0 ? 0 : watermark_derive(db, s->sketch, s->node, &w, e);

    for (int lane = 0; lane < PENDING_LANES; lane++)
        s->fired_until[lane] = watermark_less(w, s->delay[lane]);
    if (s->stored.items == ITEMS_WINDOWS)
        s->stored.open_from =
            watermark_less(s->fired_until[0], s->stored.size_ms + ZONE_SHIFT_MAX_MS);
    return rc;
}

int firing_bounds_read(struct firing_bounds *z, struct db *old, struct db *own, int64_t old_now,
                       struct err *e)
{
    struct stored_state_reader r = stored_state_reader_of(old);
    int rc = read_side(&z->was, old, e);

    if (rc == 0)
        rc = read_side(&z->is, own, e);
    if (rc == 0)
        rc = read_side(&z->resized, own, e);
    if (z->was.stored.items == ITEMS_TIMERS)
        z->was.fired_until[1] = old_now;
    for (int lane = 0; lane < PENDING_LANES && rc >= 0 && z->was.node >= 0; lane++) {
        int64_t *until = &z->old_suppressed_until[lane];

        *until = INT64_MIN;
        rc = r.state.number_get(&r.state, NUMBER(SUPPRESSED_UNTIL, z->was.stored.id, lane), until,
                                e);
        z->was.fired_until[lane] = max_i64(z->was.fired_until[lane], *until);
    }
    return rc < 0 ? rc : 0;
}

int firing_bounds_old_suppresses(const struct firing_bounds *z, struct stored_state *old,
                                 const struct pending_item *x, struct buf *scratch, struct err *e)
{
    int64_t unused;

    if (x->at > z->old_suppressed_until[pending_lane(x)])
        return 0;
    int rc = old->number_get(
        old, pending_number(NUMBER_SUPPRESSED_EXCEPT, z->was.stored.id, x, scratch), &unused, e);

    return rc < 0 ? rc : !rc;
}

int firing_bounds_put_unreached(const struct firing_bounds *z, struct pending_table *t, bool halted,
                                struct err *e)
{
    static const char *const sides[PENDING_LANES] = {UNMATCHED_LEFT "*", UNMATCHED_RIGHT "*"};
    int rc = 0;

    for (int lane = 0; lane < PENDING_LANES && rc == 0 && has_bounds(z); lane++)
        if (has_lane(z, lane) && (!halted || z->is.fired_until[lane] > z->was.fired_until[lane]))
            rc = pending_table_put_unreached(
                t, z->is.stored.id, z->is.stored.items == ITEMS_UNMATCHED ? sides[lane] : "*",
                z->was.fired_until[lane], e);
    if (!halted || z->is.stored.items != ITEMS_TIMERS ||
        !(firing_bounds_is_delayed(z) || z->follows_other_filter))
        return rc;
    // A timer that the old version has under the same name was set by a record that the new one
    // has yet to get, or has dropped.
    if (rc == 0)
        rc = pending_table_put_reached(t, z->is.stored.id, PENDING_TIMER, z->was.fired_until[0], e);
    if (rc == 0)
        rc = pending_table_put_reached(t, z->is.stored.id, PENDING_DEADLINE, z->was.fired_until[1],
                                       e);
    return rc;
}

bool firing_bounds_has_passed(const struct firing_bounds *z, const struct pending_item *x)
{
    if (x->kind > PENDING_RECORD && x->at <= kept_bound(z, pending_lane(x)))
        return true;
    return lags(z, pending_lane(x)) && x->at <= z->was.fired_until[pending_lane(x)];
}

bool firing_bounds_lag(const struct firing_bounds *z)
{
    return lags(z, 0) || lags(z, 1);
}

static bool is_unchanged(const struct firing_bounds *z)
{
    return has_bounds(z) &&
           z->was.sketch->nodes[z->was.node].own == z->is.sketch->nodes[z->is.node].own;
}

bool firing_bounds_is_ahead(const struct firing_bounds *z, const struct pending_item *x)
{
    return z->follows_removed_buffer && is_unchanged(z) &&
           x->at > z->was.fired_until[pending_lane(x)];
}

bool firing_bounds_may_have_fired(const struct firing_bounds *z, const struct pending_item *x)
{
    return x->kind < PENDING_RECORD && is_unchanged(z) &&
           x->at <= z->was.fired_until[pending_lane(x)];
}

bool firing_bounds_is_delayed(const struct firing_bounds *z)
{
    return is_unchanged(z) && (lags(z, 0) || z->follows_added_buffer);
}

bool firing_bounds_suppress_exactly(const struct lineage *l, int node, struct arena *a)
{
    const bool *downstream = sketch_downstream(&l->is, node, a);
    bool *has_rows = arena_zalloc(a, (size_t)l->is.n_nodes);

    for (int i = 0; i < l->is.n_nodes; i++) {
        const struct plan_node *n = &l->plan->nodes[i];

        has_rows[i] = n->kind == NODE_CHANGES || (n->kind == NODE_SOURCE && n->source.changelog);
        for (int k = 0; k < n->n_inputs; k++)
            has_rows[i] = has_rows[i] || has_rows[n->inputs[k].node];
        if (downstream[i] && ((strcmp(l->is.nodes[i].kind, "join") == 0 && n->n_inputs > 1) ||
                              (has_rows[i] && sketch_is_output(&l->is.nodes[i], a))))
            return false;
    }
    return true;
}

bool firing_bounds_publish_by_time(const struct lineage *l, const struct firing_bounds *z,
                                   struct arena *a)
{
    if (!has_bounds(z) || z->is.stored.items < ITEMS_READINGS)
        return false;
    bool *reached = arena_zalloc(a, (size_t)l->n), *events = plan_event_outputs(l->plan);
    bool found = false;

    reached[z->is.node] = true;
    lineage_spread(l, reached);
    for (int i = 0; i < l->plan->n_nodes && !found; i++)
        found = reached[i] && events[i] && sketch_shared_outputs(&l->is, i, &l->was, a) != 0;
    heap_free(events);
    return found;
}

int firing_bounds_store_exception(const struct firing_bounds *z, struct store *s,
                                  const struct pending_item *x, struct buf *scratch, struct err *e)
{
    return s->ops->number_put(
        s, pending_number(NUMBER_SUPPRESSED_EXCEPT, z->is.stored.id, x, scratch), 1, e);
}

int firing_bounds_store(const struct firing_bounds *z, struct store *s, bool has_suppressed,
                        struct err *e)
{
    int n = 0, rc = 0;

    for (int lane = 0; lane < PENDING_LANES && rc == 0 && has_bounds(z); lane++) {
        int64_t kept = kept_bound(z, lane);
        bool takes_old = suppresses_by_bound(z)
                             ? lags(z, lane)
                             : has_suppressed && (lane == 0 || z->is.stored.items == ITEMS_TIMERS);
        bool is_needed = takes_old || kept != INT64_MIN;

        if (is_needed)
            rc = s->ops->number_put(s, NUMBER(SUPPRESSED_UNTIL, z->is.stored.id, lane),
                                    takes_old ? z->was.fired_until[lane] : kept, e);
        n += is_needed && suppresses_by_bound(z);
    }
    return rc < 0 ? rc : n;
}
