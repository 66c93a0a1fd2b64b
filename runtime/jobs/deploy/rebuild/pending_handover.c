// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/pending_handover.h"

#include "projections/deploy/shadow_pending_items.h"
#include "projections/deploy/shadow_version_outputs.h"
#include "projections/state/stored_state_reader.h"
#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/db/db.h"
#include "runtime/jobs/deploy/backfill_firings.h"
#include "runtime/jobs/deploy/rebuild/operator_successors.h"
#include "runtime/jobs/deploy/rebuild/old_timers.h"
#include "runtime/jobs/deploy/rebuild/firing_bounds.h"
#include "runtime/jobs/deploy/rebuild/pending_splits.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/outbox_settings.h"
#include "runtime/plan/plan_lookup_joins.h"

enum { MATCH_ROWS_MIN = LEAT_TESTING ? 50 : 20000 }; // the fewest new rows that start a match

// An operator in both versions. It can have pending items, and leads to an output in either.
struct op_pair {
    const char *old_id, *id; // the second is its id in the new plan, if it is there
    struct firing_bounds bounds;
    struct splits splits;
    int node;              // in the new plan; -1: it is gone
    bool has_changed;      // so the versions may disagree even without parked records
    bool is_certain;       // an item that only the new version has cannot be ahead of the old one
    bool reads_clock;      // it or an operator upstream of it may read the wall clock
    bool may_repeat;       // in either version, a timer may set itself again
    bool has_settled;      // an item of it is published or suppressed
    bool gains_suppressed; // a timer or record of it is suppressed that was not before
    bool is_ahead;         // the new code has emitted an item of it that the old version still has
    bool had_suppressed;   // the old version has suppressed items of it
    bool may_drop_firings; // a backfill has run it without keeping its outputs
    bool is_by_time;       // as from firing_bounds_publish_by_time
    bool postpones_alone[2]; // the new version [0] or the old one has an overdue item to itself
    int64_t n_suppressed;
};

struct pending_handover {
    struct pending_handover_config config;
    struct pending_table *table;
    struct arena arena;
    struct op_pair *pairs;
    size_t n_pairs, cap_pairs;
    struct old_timers old_timers;
    bool *watched;   // by node
    int64_t n_added; // the rows that may have been added since the last match
    int64_t n_old;   // the old version's items at the last match
    struct buf scratch;
};

struct pending_handover *pending_handover_new(void)
{
    return heap_zalloc(sizeof(struct pending_handover));
}

void pending_handover_free(struct pending_handover *h)
{
    if (h == NULL)
        return;
    pending_table_free(h->table);
    arena_deinit(&h->arena);
    buf_deinit(&h->scratch);
    heap_free(h->pairs);
    old_timers_deinit(&h->old_timers);
    heap_free(h);
}

void pending_handover_read_old_code(struct pending_handover *h, const struct plan *old)
{
    old_timers_read(&h->old_timers, old);
}

// --- the operators ---

static bool leads_to_output(const struct sketch *o, int node, struct arena *a)
{
    const bool *downstream = sketch_downstream(o, node, a);

    for (int i = 0; i < o->n_nodes; i++)
        if (downstream[i] && sketch_is_output(&o->nodes[i], a))
            return true;
    return false;
}

// Tests whether the old version has passed on each record that only the new one has in this buffer.
// That holds for a sort which no waiting operator precedes. It also holds for an added temporal
// join if only unchanged ones precede it, and nothing waits after it.
static bool is_known_buffer(const struct pending_handover *h, const struct firing_bounds *z,
                            struct arena *a)
{
    const struct plan *p = h->config.plan;
    bool is_added_join = z->was.node < 0 && z->is.stored.items == ITEMS_QUEUED;

    for (int i = 0; i < p->n_nodes; i++) {
        if (i == z->is.node || p->nodes[i].traits.waits == NULL)
            continue;
        if (is_added_join && plan_reaches(p, z->is.node, i))
            return false;
        if (sketch_downstream(z->is.sketch, i, a)[z->is.node] &&
            !(is_added_join && plan_node_has(&p->nodes[i], TRAIT_AS_OF) &&
              !h->config.changes->may_differ[i]))
            return false;
    }
    return is_added_join || plan_node_sorts(&p->nodes[z->is.node]);
}

// This may err towards true, which only has the two versions' timers compared.
static bool may_read_clock(const struct pending_handover *h, int node, struct arena *a)
{
    bool found = false;

    for (int i = 0; i <= node && !found; i++) {
        struct plan_node *n = &h->config.plan->nodes[i];

        if (i != node && !sketch_downstream(&h->config.changes->lineage.is, i, a)[node])
            continue;
        found = n->kind == NODE_SOURCE && outbox_reads_clock(&n->source);
        found = found || fn_facts_may_read_clock(n);
    }
    return found;
}

// Notes what can make the times of an operator's timers differ, other than their offsets.
static void examine_timers(struct pending_handover *h, struct op_pair *s)
{
    if (s->node < 0 || !plan_node_has(&h->config.plan->nodes[s->node], TRAIT_TIMERS))
        return;
    s->may_repeat = process_timers_set_timers(&h->config.plan->nodes[s->node]) ||
                    old_timers_may_repeat(&h->old_timers, s->old_id);
    s->may_repeat = s->may_repeat && s->has_changed;
    s->reads_clock = h->config.plan->nodes[s->node].traits.waits != NULL &&
                     may_read_clock(h, s->node, &h->arena);
    s->has_changed = s->has_changed || s->reads_clock;
}

static void watch_from(struct pending_handover *h, int node)
{
    struct arena a = {0};
    const bool *downstream = sketch_downstream(&h->config.changes->lineage.is, node, &a);

    for (const struct op_pair *s = h->pairs; s < h->pairs + h->n_pairs; s++)
        if (s->node >= 0 && downstream[s->node])
            h->watched[s->node] = true;
    arena_deinit(&a);
}

void pending_handover_watch_all(struct pending_handover *h)
{
    for (size_t i = 0; i < h->n_pairs; i++)
        if (h->pairs[i].node >= 0)
            h->watched[h->pairs[i].node] = true;
}

const bool *pending_handover_watched(const struct pending_handover *h)
{
    return h->watched;
}

static void add_pair(struct pending_handover *h, struct firing_bounds z)
{
    const struct lineage *l = &h->config.changes->lineage;
    struct op_pair s = {.old_id = z.was.node >= 0 ? z.was.stored.id : "",
                        .id = z.is.stored.id,
                        .bounds = z,
                        .node = z.is.node};

    if (s.node < 0)
        s.id = sketch_find_node(&l->is, s.old_id) < 0
                   ? s.old_id
                   : arena_printf(&h->arena, "%s (old)", s.old_id);
    s.has_changed = s.node < 0 || z.was.node < 0 || h->config.changes->may_differ[s.node];
    s.is_certain = s.node >= 0 && is_known_buffer(h, &z, &h->arena) &&
                   firing_bounds_suppress_exactly(l, s.node, &h->arena);
    s.is_by_time = firing_bounds_publish_by_time(l, &z, &h->arena);
    s.may_drop_firings =
        h->config.is_migrated && (s.node < 0 || !backfill_keeps_firings(l, s.node));
    examine_timers(h, &s);
    ARRAY_PUSH(h->pairs, h->n_pairs, h->cap_pairs, s);
}

// Adds a new buffer on the way to an old output, where the old version has passed its records on.
static void add_new_buffer(struct pending_handover *h, int node)
{
    const struct lineage *l = &h->config.changes->lineage;
    struct firing_bounds z = firing_bounds_of(l, -1, node, &h->arena);

    if (!operator_side_is_buffer(&z.is) ||
        sketch_shared_outputs(&l->is, node, &l->was, &h->arena) == 0)
        return;
    const bool *downstream = sketch_downstream(&l->is, node, &h->arena);

    for (struct op_pair *s = h->pairs; s < h->pairs + h->n_pairs; s++)
        if (s->node >= 0 && downstream[s->node])
            s->bounds.follows_added_buffer = true;
    add_pair(h, z);
}

static bool follows_removed_buffer(struct pending_handover *h, int old_node)
{
    const struct sketch *was = &h->config.changes->lineage.was;

    for (const struct op_pair *s = h->pairs; s < h->pairs + h->n_pairs; s++)
        if (s->node < 0 && operator_side_is_buffer(&s->bounds.was) &&
            sketch_downstream(was, s->bounds.was.node, &h->arena)[old_node])
            return true;
    return false;
}

static void add_pairs(struct pending_handover *h)
{
    const struct lineage *l = &h->config.changes->lineage;
    const int *successors = operator_successors(l, &h->arena);
    bool *is_successor = arena_zalloc(&h->arena, (size_t)l->is.n_nodes + 1);

    for (int i = 0; i < l->was.n_nodes; i++) {
        struct firing_bounds z = firing_bounds_of(l, i, successors[i], &h->arena);

        z.follows_removed_buffer = follows_removed_buffer(h, i);
        if (z.is.node >= 0)
            is_successor[z.is.node] = true;
        if (z.was.stored.items != ITEMS_NONE &&
            (leads_to_output(&l->was, i, &h->arena) ||
             (z.is.node >= 0 && leads_to_output(&l->is, z.is.node, &h->arena))))
            add_pair(h, z);
    }
    for (int i = 0; i < l->is.n_nodes; i++)
        if (!is_successor[i])
            add_new_buffer(h, i);
}

// Returns 1 if the operator has suppressed items in that database, and otherwise 0.
static int has_suppressed(const char *id, struct db *db, struct err *e)
{
    struct stored_state_reader r = stored_state_reader_of(db);
    int64_t count;

    if (id[0] == 0) // an added operator has no old id
        return 0;
    return r.state.number_get(&r.state, NUMBER(SUPPRESSED_COUNT, id), &count, e);
}

int pending_handover_open(struct pending_handover *h, const struct pending_handover_config *c,
                          struct err *e)
{
    int rc = 0;

    h->config = *c;
    h->table = pending_table_new(c->store);
    h->watched = arena_zalloc(&h->arena, (size_t)c->plan->n_nodes + 1);
    if (!fail_switch("switch_no_pending")) // negative control: nothing is handed over
        add_pairs(h);
    for (const struct op_pair *s = h->pairs; s < h->pairs + h->n_pairs && rc >= 0; s++) {
        if (s->node < 0)
            continue;
        rc = s->has_changed ? 1 : has_suppressed(s->old_id, c->old_db, e);
        if (rc == 0) // a rollback must not lose what this version has suppressed
            rc = has_suppressed(s->id, pending_table_db(h->table), e);
        if (rc == 0)
            rc = pending_table_has(h->table, s->id, e);
        if (rc == 1)
            watch_from(h, s->node);
    }
    return rc < 0 ? rc : 0;
}

// --- steps ---

int pending_handover_take(struct pending_handover *h, struct pending_log *log, struct err *e)
{
    struct store *s = h->config.store;
    int64_t last = 0;
    int rc = log->n > 0 ? s->ops->number_get(s, NUMBER(LAST_FIRING), &last, e) : 0;

    for (struct pending_event *x = log->events; x < log->events + log->n && rc >= 0; x++) {
        const char *op = h->config.plan->nodes[x->node].id;
        int64_t parent = x->within != 0 ? log->events[x->within - 1].firing : 0;

        if (x->what == PENDING_FIRED) {
            x->firing = ++last;
            h->n_added++;
            rc = pending_table_fire(h->table, op, &x->item, parent, &x->firing, e);
        } else if (x->what != PENDING_RETURNED) {
            bool is_unprocessed = h->config.is_unprocessed(h->config.arg, x->cause);

            rc = pending_table_change(h->table, op, &x->item, parent,
                                      is_unprocessed ? x->cause : BYTES_NULL, e);
        }
    }
    return rc < 0 || log->n == 0 ? rc : s->ops->number_put(s, NUMBER(LAST_FIRING), last, e);
}

// --- a match ---

bool pending_handover_wants_match(const struct pending_handover *h)
{
    return h->n_added >= max_i64(MATCH_ROWS_MIN, h->n_old);
}

struct listing {
    struct pending_handover *h;
    struct op_pair *pair;
    struct stored_state_reader reader;
    bool halted, is_old;
    struct err *err;
};

// Tests whether an unmatched record has been emitted. Its row may remain, without any sign of that.
static bool has_expired(struct listing *l, const struct pending_item *x)
{
    const struct firing_bounds *z = &l->pair->bounds;
    int lane = pending_lane(x);

    return x->at <= z->was.fired_until[lane] && x->at > z->old_suppressed_until[lane];
}

// Keeps a record that the old version has paired from being published as unmatched.
static int put_matched(void *arg, const struct pending_item *x)
{
    struct listing *l = arg;

    return pending_table_put_old(l->h->table, l->pair->id, x, ITEM_PAIRED,
                                 l->halted && l->pair->node >= 0, l->err);
}

static int put_old(void *arg, const struct pending_item *x)
{
    struct listing *l = arg;
    const char *op = l->pair->id, *old_op = l->pair->old_id;
    int64_t unused;
    int rc = 0;

    if (x->kind > PENDING_RECORD)
        rc = firing_bounds_old_suppresses(&l->pair->bounds, &l->reader.state, x, &l->h->scratch,
                                          l->err);
    if (rc == 0 && x->kind != PENDING_WINDOW && l->pair->had_suppressed)
        rc = l->reader.state.number_get(
            &l->reader.state, pending_number(NUMBER_SUPPRESSED_ITEM, old_op, x, &l->h->scratch),
            &unused, l->err);
    if (rc == 0 && x->kind == PENDING_UNMATCHED && has_expired(l, x))
        return 0;
    l->h->n_old++;
    if (rc == 0)
        rc = splits_put_parts(&l->pair->bounds, l->h->table, x, l->err);
    if (rc < 0)
        return rc;
    return pending_table_put_old(l->h->table, op, x, rc == 1 ? ITEM_SUPPRESSED : ITEM_PENDING,
                                 l->halted, l->err);
}

static int put_new(void *arg, const struct pending_item *x)
{
    struct listing *l = arg;

    if (x->kind == PENDING_UNMATCHED && x->at <= l->pair->bounds.is.fired_until[pending_lane(x)])
        return 0;
    int rc = x->kind == PENDING_WINDOW && l->pair->bounds.was.follows_parked
                 ? pending_is_parked_window(l->h->config.old_db, l->pair->old_id, x, l->err)
                 : 0;

    if (rc == 1) // it has closed in the old version, but has had no effect
        rc = pending_table_put_old(l->h->table, l->pair->id, x, ITEM_PENDING, true, l->err);
    return rc < 0 ? rc : pending_table_put_new(l->h->table, l->pair->id, x, l->err);
}

static int put_state(void *arg, struct bytes key, struct bytes state, bool has_timers)
{
    struct listing *l = arg;
    struct pending_handover *h = l->h;

    if (l->is_old && !has_timers)
        return 0;
    struct state_digest d =
        splits_digest(&l->pair->bounds, h->config.plan, &h->old_timers, state, &h->scratch);

    return pending_table_put_state(h->table, l->pair->id, key, d, l->is_old, l->err);
}

// A timer whose function has failed is still pending, as a parked record.
static int list(struct listing *l, struct db *db, const struct stored_operator *op,
                struct pending_visitor v)
{
    const struct op_pair *s = l->pair;

    l->reader = stored_state_reader_of(db);
    l->is_old = db == l->h->config.old_db;
    if (l->halted && s->node >= 0 && l->h->config.changes->may_differ[s->node] &&
        splits_need_states(&s->bounds, l->h->config.plan))
        v.state = put_state;
    int rc = pending_list(&l->reader.state, op, v, l->err);

    return rc != 0 || op->items != ITEMS_TIMERS
               ? rc
               : pending_parked_timers(db, op->id, v.each, l, l->err);
}

static int list_both(struct listing *l)
{
    struct db *old = l->h->config.old_db, *own = pending_table_db(l->h->table);
    struct firing_bounds *z = &l->pair->bounds;
    int rc = db_begin(old, l->err);

    if (rc == 0)
        rc = firing_bounds_read(z, old, own, *l->h->config.old_now, l->err);
    if (rc == 0)
        rc = has_suppressed(l->pair->old_id, old, l->err);
    l->pair->had_suppressed = rc == 1;
    if (rc >= 0)
        rc = list(l, old, &z->was.stored, (struct pending_visitor){put_old, l, put_matched, NULL});
    db_rollback(old);
    if (rc == 0)
        rc = firing_bounds_put_unreached(z, l->h->table, l->halted, l->err);
    if (rc != 0 || !l->halted || l->pair->node < 0)
        return rc;
    return list(l, own, &z->is.stored, (struct pending_visitor){.each = put_new, .arg = l});
}

struct parked_listing {
    struct pending_handover *h;
    bool is_old;
};

// An entry that the new plan lacks may have led to any operator.
static void note_parked(void *arg, const char *entry, int64_t n_published)
{
    const struct parked_listing *x = arg;
    const struct lineage *l = &x->h->config.changes->lineage;
    bool *reached = heap_zalloc((size_t)l->n);
    int node = lineage_owner(l, entry);

    if (node >= 0)
        reached[node] = true;
    lineage_spread(l, reached);
    for (struct op_pair *s = x->h->pairs; s < x->h->pairs + x->h->n_pairs; s++) {
        struct operator_side *side = x->is_old ? &s->bounds.was : &s->bounds.is;

        if (s->node >= 0 && l->plan->nodes[s->node].traits.waits != NULL &&
            (node < 0 || reached[s->node])) {
            side->follows_parked = true;
            side->n_published += n_published;
        }
    }
    heap_free(reached);
}

// Finds the operators that follow parked records, and reads their firing bounds, watched or not.
static int find_parked(struct pending_handover *h, struct err *e)
{
    struct db *old = h->config.old_db, *own = pending_table_db(h->table);
    int rc = db_begin(old, e);

    for (struct op_pair *s = h->pairs; s < h->pairs + h->n_pairs; s++) {
        s->bounds.was.follows_parked = s->bounds.is.follows_parked = false;
        s->bounds.was.n_published = s->bounds.is.n_published = 0;
    }
    if (rc == 0)
        rc = pending_parked_entries(old, note_parked, &(struct parked_listing){h, true}, e);
    if (rc == 0)
        rc = pending_parked_entries(own, note_parked, &(struct parked_listing){h, false}, e);
    for (struct op_pair *s = h->pairs; s < h->pairs + h->n_pairs && rc == 0; s++)
        if (s->bounds.is.follows_parked)
            rc = firing_bounds_read(&s->bounds, old, own, *h->config.old_now, e);
    db_rollback(old);
    return rc;
}

int pending_handover_match(struct pending_handover *h, bool halted, struct err *e)
{
    int rc = pending_table_begin(h->table, h->config.is_unprocessed, h->config.arg, e);

    if (rc == 0 && halted && h->n_pairs > 0)
        rc = find_parked(h, e);
    h->n_added = h->n_old = 0;
    for (struct op_pair *s = h->pairs; s < h->pairs + h->n_pairs && rc == 0; s++)
        if (s->node < 0 ? halted : h->watched[s->node])
            rc = list_both(&(struct listing){.h = h, .pair = s, .halted = halted, .err = e});
    return rc != 0 ? rc : pending_table_inherit(h->table, e);
}

int pending_handover_is_unpublished(struct pending_handover *h, int64_t firing, bool is_published,
                                    struct err *e)
{
    int rc = pending_table_is_unpublished(h->table, firing, e);

    if (rc != 1 || !is_published)
        return rc;
    rc = pending_table_discard(h->table, firing, e);
    return rc < 0 ? rc : !rc;
}

// --- fates ---

// Returns FATES for an item that has had its effect, or has none in either version. So it does for
// a buffered record with an unprocessed cause, whose outputs count as those of its cause.
static enum pending_fate fate_of(const struct pending_handover *h, const struct op_pair *s,
                                 const struct pending_row *r)
{
    if (!r->in_new && r->has_fired && (r->has_unprocessed_cause || r->in_old == ITEM_PENDING))
        return r->item.kind == PENDING_RECORD && r->in_old != ITEM_PENDING ? FATES : FATE_PUBLISHED;
    // The backfill may have closed such a window.
    if (!r->in_new && r->in_old == ITEM_PENDING && r->item.kind == PENDING_WINDOW &&
        s->may_drop_firings && s->has_changed && !r->has_unprocessed_cause)
        return FATE_LOST;
    // A window that only the old version has is one for which the new code has had no record yet.
    if (!r->in_new && s->node >= 0 &&
        (r->item.kind == PENDING_WINDOW || firing_bounds_is_delayed(&s->bounds)))
        return FATES;
    if (!r->in_new)
        return r->in_old == ITEM_PENDING && !r->has_unprocessed_cause && s->has_changed ? FATE_LOST
                                                                                        : FATES;
    bool has_passed = firing_bounds_has_passed(&s->bounds, &r->item) && !r->has_unprocessed_cause;

    if (s->bounds.was.stored.items == ITEMS_READINGS && !has_passed)
        return r->in_old == ITEM_SUPPRESSED ? FATE_SUPPRESSED : FATE_CONTINUES;
    if (r->item.kind == PENDING_UNMATCHED &&
        (r->in_old == ITEM_PAIRED || r->in_old == ITEM_SUPPRESSED))
        return FATE_SUPPRESSED;
    if (r->item.kind > PENDING_RECORD)
        return has_passed && r->in_old != ITEM_PENDING ? FATE_SUPPRESSED : FATE_CONTINUES;
    // The old version's timer of this name is a later one, which the new version has yet to set.
    if (r->item.kind == PENDING_TIMER && has_passed && firing_bounds_is_delayed(&s->bounds))
        return FATE_SUPPRESSED;
    if (r->in_old == ITEM_PENDING || r->has_unprocessed_cause)
        return FATE_CONTINUES;
    if (r->in_old == ITEM_SUPPRESSED)
        return FATE_SUPPRESSED;
    if (firing_bounds_is_ahead(&s->bounds, &r->item) || !(s->is_certain || h->config.is_checked))
        return FATE_CONTINUES;
    return !s->has_changed || (r->item.kind != PENDING_RECORD &&
                               old_timers_lack(&h->old_timers, s->old_id,
                                               &h->config.plan->nodes[s->node], r->item.name))
               ? FATE_CONTINUES
               : FATE_SUPPRESSED;
}

struct settling {
    struct pending_handover *h;
    struct pending_report *report;
    struct err *err;
};

// Counts an item that has a fate, and suppresses it if that is its fate.
static int apply_fate(const struct settling *x, struct op_pair *s, const struct pending_row *r,
                      enum pending_fate fate)
{
    struct pending_handover *h = x->h;

    // Invariant 8.
    ASSERT((r->in_new != 0) == (fate == FATE_CONTINUES || fate == FATE_SUPPRESSED));
    ASSERT(fate == FATE_PUBLISHED ? r->has_fired : fate != FATE_LOST || !r->has_unprocessed_cause);
    pending_report_add(x->report, fate, r);
    int rc =
        s->has_changed ? splits_is_uncertain(&s->bounds, &s->splits, h->table, r, fate, x->err) : 0;

    if (rc < 0)
        return rc;
    if (rc == 1)
        pending_report_add(x->report, FATE_UNCERTAIN, r);
    x->report->doubtful += fate == FATE_PUBLISHED && !r->has_unprocessed_cause && s->node >= 0 &&
                           h->config.changes->is_edited[s->node] &&
                           firing_bounds_may_have_fired(&s->bounds, &r->item);
    if (fate == FATE_CONTINUES && r->has_moved && !r->has_unprocessed_cause) {
        x->report->repeating[r->item.kind] += s->may_repeat;
        x->report->by_clock[r->item.kind] += s->reads_clock;
    }
    if (fate == FATE_PUBLISHED && !r->has_unprocessed_cause && s->has_changed) {
        x->report->finished += s->may_repeat; // only its last firing is kept
        s->is_ahead = true;
    }
    if (fate == FATE_PUBLISHED ||
        (fate == FATE_SUPPRESSED && (r->in_old != ITEM_SUPPRESSED || s->has_changed)))
        s->has_settled = true;
    if (fate != FATE_SUPPRESSED)
        return 0;
    x->report->unsure[r->item.kind] +=
        r->in_old != ITEM_SUPPRESSED && !s->is_certain && s->has_changed;
    if (r->item.kind > PENDING_RECORD && firing_bounds_has_passed(&s->bounds, &r->item))
        return 0;
    s->n_suppressed++;
    s->gains_suppressed = s->gains_suppressed || (r->in_old != ITEM_SUPPRESSED && s->has_changed);
    return h->config.store->ops->number_put(
        h->config.store, pending_number(NUMBER_SUPPRESSED_ITEM, s->id, &r->item, &h->scratch),
        r->item.kind >= PENDING_RECORD ? r->in_new : 1, x->err);
}

// Notes an item that a parked record has postponed in only one of the versions.
static void note_postponed(struct op_pair *s, const struct pending_row *r, enum pending_fate fate)
{
    if (!s->is_by_time || !s->bounds.is.follows_parked || r->has_unprocessed_cause ||
        r->item.at > s->bounds.was.fired_until[pending_lane(&r->item)])
        return;
    s->postpones_alone[0] |= fate == FATE_CONTINUES && r->in_old == ITEM_ABSENT;
    s->postpones_alone[1] |= !r->in_new && !r->has_fired && r->in_old == ITEM_PENDING;
}

static int settle_row(void *arg, const struct pending_row *r)
{
    const struct settling *x = arg;
    struct pending_handover *h = x->h;
    struct op_pair *s = h->pairs;

    while (s < h->pairs + h->n_pairs && !bytes_eq_str(r->op, s->id))
        s++;
    enum pending_fate fate = s < h->pairs + h->n_pairs ? fate_of(h, s, r) : FATES;

    if (s < h->pairs + h->n_pairs)
        note_postponed(s, r, fate);
    // A record whose time or key has changed has another name in each version.
    if (r->item.kind == PENDING_RECORD && (fate == FATE_LOST || fate == FATE_SUPPRESSED)) {
        int rc = pending_table_has_counterpart(h->table, r, x->err);

        if (rc < 0)
            return rc;
        if (rc == 1)
            fate = r->in_new ? FATE_CONTINUES : FATES;
    }
    if (fate != FATE_SUPPRESSED && fate != FATE_PUBLISHED && r->item.kind > PENDING_RECORD &&
        s < h->pairs + h->n_pairs && firing_bounds_has_passed(&s->bounds, &r->item) &&
        (r->in_old == ITEM_PENDING || r->has_unprocessed_cause)) {
        int rc = firing_bounds_store_exception(&s->bounds, h->config.store, &r->item, &h->scratch,
                                               x->err);

        if (rc != 0)
            return rc;
    }
    return fate == FATES ? 0 : apply_fate(x, s, r, fate);
}

// Stores the firing bounds that suppress items, or that a suppressed item upstream may need.
static int store_bounds(struct pending_handover *h, struct err *e)
{
    bool has_suppressed = false;
    int rc = 0;

    for (struct op_pair *s = h->pairs; s < h->pairs + h->n_pairs; s++)
        has_suppressed = has_suppressed || s->n_suppressed > 0 || firing_bounds_lag(&s->bounds);
    for (struct op_pair *s = h->pairs; s < h->pairs + h->n_pairs && rc >= 0; s++)
        if (s->node >= 0 && (h->watched[s->node] || s->bounds.is.follows_parked)) {
            // What an already published record has yet to set after the inherited bound is new.
            bool advances = has_suppressed && (s->has_changed || !s->bounds.is.follows_parked);

            rc = firing_bounds_store(&s->bounds, h->config.store, advances, e);
            s->n_suppressed += rc > 0 ? rc : 0;
        }
    return rc < 0 ? rc : 0;
}

// Views and changes { latest = true } emit at the commit, so no firing owns what follows them.
// Returns the line of an output that gets events in this way from an operator's items, or 0.
static int find_unowned_events(const struct pending_handover *h, const struct op_pair *s)
{
    const struct lineage *l = &h->config.changes->lineage;
    const struct plan *p = h->config.plan;
    bool *reached = heap_zalloc((size_t)l->n), *events = plan_event_outputs(p);
    int line = 0;

    reached[s->node] = true;
    lineage_spread(l, reached);
    for (int i = 0; i < l->n; i++)
        reached[i] = reached[i] && (i < p->n_nodes ? p->nodes[i].kind == NODE_CHANGES &&
                                                         p->nodes[i].changes.latest
                                                   : l->is.tables[i - p->n_nodes].select != NULL);
    lineage_spread(l, reached);
    for (int i = 0; i < p->n_nodes && line == 0; i++)
        line = reached[i] && events[i] ? p->nodes[i].line : 0;
    heap_free(reached);
    heap_free(events);
    return line;
}

// Returns the line of a downstream operator with such items, or 0. A later record can fire a
// suppressed item's timer ahead of the watermark up to which that is suppressed, or pair with a
// published item.
static int find_later(const struct pending_handover *h, const struct op_pair *s, unsigned items)
{
    const struct lineage *l = &h->config.changes->lineage;
    bool *downstream = heap_zalloc((size_t)l->n);
    int line = 0;

    downstream[s->node] = true;
    lineage_spread(l, downstream);
    for (const struct op_pair *t = h->pairs; t < h->pairs + h->n_pairs && line == 0; t++)
        if (t != s && t->node >= 0 && downstream[t->node] && t->bounds.was.stored.items == items)
            line = h->config.plan->nodes[t->node].line;
    heap_free(downstream);
    return line;
}

// Tests whether parked records leave it unknown which of the operator's items have had their
// effect.
static bool depends_on_published(const struct op_pair *s)
{
    const struct operator_side *was = &s->bounds.was, *is = &s->bounds.is;
    // A postponed record of a join looks like an expired one, so both versions must postpone it.
    bool expires_otherwise = was->stored.items == ITEMS_UNMATCHED &&
                             (was->stored.kept[0] || was->stored.kept[1]) &&
                             memcmp(was->delay, is->delay, sizeof was->delay) != 0;

    // The old version has locked a wrong key. If it has postponed items too, the keys have changed.
    if (s->postpones_alone[0] && !s->postpones_alone[1])
        return true;
    return was->n_published != is->n_published || (was->follows_parked && expires_otherwise) ||
           (s->has_changed && was->follows_parked && (was->n_published > 0 || s->had_suppressed));
}

static int settle(struct pending_handover *h, struct pending_report *out, struct err *e)
{
    struct store *store = h->config.store;
    int rc = pending_table_clear_suppressed(h->table, e);

    for (struct op_pair *s = h->pairs; s < h->pairs + h->n_pairs; s++) {
        s->n_suppressed = 0;
        s->has_settled = s->gains_suppressed = s->is_ahead = false;
        s->postpones_alone[0] = s->postpones_alone[1] = false;
        if (rc == 0 && s->node < 0)
            rc = splits_report_resized(&s->bounds, h->table, out, e);
        else if (rc == 0 && h->config.changes->may_differ[s->node])
            rc = splits_examine(&s->bounds, &h->config, h->table, &s->splits, e);
    }
    if (rc == 0)
        rc = pending_table_each(h->table, settle_row, &(struct settling){h, out, e}, e);
    if (rc == 0)
        rc = store_bounds(h, e);
    for (const struct op_pair *s = h->pairs; s < h->pairs + h->n_pairs && rc == 0; s++)
        if (s->n_suppressed > 0)
            rc = store->ops->number_put(store, NUMBER(SUPPRESSED_COUNT, s->id), s->n_suppressed, e);
    for (const struct op_pair *s = h->pairs; s < h->pairs + h->n_pairs; s++) {
        if (s->has_settled && s->node >= 0 && out->unowned_line == 0)
            out->unowned_line = find_unowned_events(h, s);
        if (s->gains_suppressed && s->node >= 0 && out->refiring_line == 0)
            out->refiring_line = find_later(h, s, ITEMS_TIMERS);
        if (s->is_ahead && s->node >= 0 && out->unpaired_line == 0)
            out->unpaired_line = find_later(h, s, ITEMS_UNMATCHED);
        if (depends_on_published(s) && out->published_line == 0)
            out->published_line = h->config.plan->nodes[s->node].line;
    }
    (void)failpoint("switch_matched");
    return rc;
}

int pending_handover_end_match(struct pending_handover *h, struct pending_report *out,
                               struct err *e)
{
    int rc = out != NULL ? settle(h, out, e) : 0;

    return rc != 0 ? rc : pending_table_end(h->table, e);
}
