// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/deploy/shadow_job_version.h"

#include <stdlib.h>

#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/base/random.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/input/partition_idleness.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/deploy/pending_log.h"
#include "runtime/engine/sinks/delivery_buffer.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_sinks.h"

static struct shadow_hooks *hooks_of(const struct job *j)
{
    return j->mode.arg;
}

// --- offsets ---

static int by_topic(const void *a, const void *b)
{
    return strcmp(((const struct store_offset *)a)->topic, ((const struct store_offset *)b)->topic);
}

static int by_partition(const void *a, const void *b)
{
    const struct store_offset *x = a, *y = b;
    int order = by_topic(a, b);

    return order != 0 ? order : x->partition - y->partition;
}

static const struct store_offset *find(const struct primary *l, const char *topic,
                                       int32_t partition, int (*order)(const void *, const void *))
{
    struct store_offset wanted = {.topic = topic, .partition = partition};

    return l->n_offsets > 0 ? bsearch(&wanted, l->offsets, l->n_offsets, sizeof wanted, order)
                            : NULL;
}

// The limit is 0 for a new partition or a recreated topic: the primary has read none of it.
int64_t shadow_limit(const struct primary *l, const char *name, const struct source_topic *topic,
                     int32_t partition)
{
    const struct store_offset *o = find(l, name, partition, by_partition);

    if (o == NULL)
        return find(l, name, 0, by_topic) != NULL ? 0 : INT64_MAX;
    if (fail_switch("follow_short")) // a deliberate bug, which tests must detect
        return o->next / 2;
    return input_is_same_topic(o->topic_id, topic) ? o->next : 0;
}

static const struct store_offset *primary_offset(const struct inputs *in,
                                                 const struct input_part *p)
{
    const struct input_source *s = &in->sources[p->source];
    const struct store_offset *o = find(in->primary, s->plan->topic, p->partition, by_partition);

    return o != NULL && input_is_same_topic(o->topic_id, &s->topic) ? o : NULL;
}

// Tests whether the log may still reach the primary's offset. A local log that ends before it has
// lost those records permanently.
static bool may_reach(const struct input_part *p)
{
    if (p->log->ops->remote != NULL)
        p->log->ops->remote->look(p->log);
    return p->log->ops->remote != NULL ||
           (p->log->ops->coming != NULL && p->log->ops->coming(p->log));
}

static void bound_input(struct job *j)
{
    int64_t primary_lag = 0;

    for (int i = 0; i < j->in.n_parts; i++) {
        struct input_part *p = &j->in.parts[i];
        const struct input_source *s = &j->in.sources[p->source];
        int64_t limit = shadow_limit(j->in.primary, s->plan->topic, &s->topic, p->partition);
        bool in_outbox = s->is_events && j->in.primary->topics_lag; // see job_entities.h

        primary_lag += p->stable > limit ? p->stable - limit : 0;
        if (limit != INT64_MAX)
            p->limit = p->stable >= limit || in_outbox || may_reach(p) ? limit : p->stable;
        else if (!hooks_of(j)->arriving)
            p->limit = p->stable;
        if (p->has_head && p->record.offset >= p->limit) { // the primary's offset has moved back
            input_drop_fetched(p);
            p->has_head = false;
            merge_clear(&j->in.merge);
        }
        p->stable = min_i64(p->stable, p->limit);
        // Invariant 3 of jobs/deploy/deploy.h.
        ASSERT(p->stable <= limit && (!p->has_head || p->record.offset < p->limit));
    }
    if (hooks_of(j)->primary_lag != NULL)
        *hooks_of(j)->primary_lag = primary_lag;
}

static bool has_arrived(const struct input_part *p)
{
    return !p->has_head && p->stable >= p->limit;
}

// --- time ---

// How far the shadow version has read one source, compared with the primary version.
struct source_progress {
    bool arrived;   // all partitions have reached the primary's offsets
    bool idle;      // all partitions are idle in the primary
    bool same_time; // both versions see the same newest event time
    int64_t w;      // the watermark that the shadow's settings give at the primary's clock
    int64_t most;   // what they would give if the source were idle
    int64_t least;  // the primary's lowest watermark, or INT64_MAX if it has none of the partitions
};

static struct source_progress progress_of(const struct inputs *in, int source)
{
    const struct input_source *s = &in->sources[source];
    struct source_progress b = {.arrived = true, .idle = s->plan->idle_ms >= 0, .least = INT64_MAX};
    int64_t ours = INT64_MIN, theirs = INT64_MIN;
    struct watermark with_clock = s->wm;

    for (const struct input_part *p = in->parts; p < in->parts + in->n_parts; p++) {
        if (p->source != source)
            continue;
        const struct store_offset *o = primary_offset(in, p);
        b.arrived = b.arrived && has_arrived(p);
        b.idle = b.idle && (o == NULL || o->idle);
        ours = max_i64(ours, s->wm.parts[p->slot].newest);
        if (o != NULL && o->last_time > theirs)
            theirs = o->last_time;
        if (o != NULL)
            b.least = min_i64(b.least, o->watermark);
    }
    b.same_time = ours == theirs;
    with_clock.idle_ms = s->plan->idle_ms;
    b.w = b.idle ? watermark_at(&with_clock, in->primary->now) : s->wm.w;
    b.most = watermark_by_clock(&with_clock, in->primary->now);
    return b;
}

// Lowers a watermark of the primary by the disorder that the shadow has added to that source.
static int64_t with_own_disorder(const struct inputs *in, const struct input_part *p, int64_t w)
{
    const struct plan_source *s = in->sources[p->source].plan;
    const int64_t *theirs = hashmap_get(&in->primary->disorders, bytes_str(s->topic));

    return watermark_less(w, max_i64(s->disorder_ms - (theirs != NULL ? *theirs : 0), 0));
}

// Aligns a partition's watermark with the primary's. Returns whether a stored field changed.
static bool align(const struct inputs *in, const struct input_part *p,
                  const struct source_progress *b, struct watermark_part *w)
{
    const struct store_offset *o = primary_offset(in, p);
    const struct watermark_part was = *w;
    bool publishes = plan_has_outputs(in->plan) || plan_has_sinks(in->plan);
    const bool *own_time = in->primary->keeps_own_time;
    bool adopts = own_time != NULL && !own_time[in->sources[p->source].node];

    w->idle = in->sources[p->source].plan->idle_ms >= 0 && has_arrived(p) && (o == NULL || o->idle);
    w->ceiling = o != NULL && publishes ? o->watermark : INT64_MAX;
    if (o == NULL && publishes && b->least != INT64_MAX) // a new partition reopens no window
        w->w = max_i64(w->w, b->least);
    if (o != NULL && b->arrived && b->same_time) {
        if (o->read_at != WATERMARK_NONE && o->read_at < w->read_at)
            w->read_at = o->read_at;
        // The clock may have advanced a partition that has since woken with another source.
        int64_t own = max_i64(b->w, min_i64(with_own_disorder(in, p, o->watermark), b->most));

        w->w = max_i64(w->w, publishes ? o->watermark : own);
        w->w = adopts ? max_i64(w->w, o->watermark) : w->w;
    }
    return w->idle != was.idle || w->w != was.w || w->read_at != was.read_at;
}

// Tests whether following the primary changes a partition's watermark; with `moves`, applies it.
static bool follow_time(struct job *j, bool moves)
{
    struct inputs *in = &j->in;
    bool differs = false;

    for (int i = 0; i < in->n_sources && !fail_switch("follow_no_time"); i++) {
        struct input_source *s = &in->sources[i];
        struct source_progress b = progress_of(in, i);

        for (const struct input_part *p = in->parts; p < in->parts + in->n_parts; p++) {
            if (p->source != i)
                continue;
            struct watermark_part w = s->wm.parts[p->slot];
            differs = align(in, p, &b, &w) || differs;
            if (s->is_events && job_deadlines_await_set_back(j)) // the primary's was higher then
                w.ceiling = INT64_MAX;
            if (moves)
                s->wm.parts[p->slot] = w;
        }
        s->wm.lets = b.arrived && b.idle
                         ? in->primary->now - s->plan->disorder_ms - s->plan->idle_ms
                         : WATERMARK_NONE;
        if (moves)
            watermark_loaded(&s->wm);
    }
    return differs;
}

// Tests whether a partition has the primary's offset and watermark. Other settings may keep it from
// that watermark.
static bool has_primary_time(const struct inputs *in, const struct input_part *p)
{
    const struct store_offset *o = primary_offset(in, p);
    const struct watermark *m = &in->sources[p->source].wm;

    return has_arrived(p) && (o == NULL || max_i64(m->parts[p->slot].w, m->w) >= o->watermark);
}

// Tests whether an operator lags the watermark that idle sources have given it in the primary; with
// `moves`, raises it. That must wait until all input has run, which could otherwise be late. So
// a step raises only one operator, whose results may be the input of the next.
static bool follow_operator_watermarks(struct job *j, bool moves)
{
    const struct primary *l = j->in.primary;
    struct buf name = BUF_EMPTY;
    bool lags = false;

    for (int i = 0; i < j->in.n_parts; i++)
        if (l->operator_watermarks.n == 0 || !has_primary_time(&j->in, &j->in.parts[i]))
            return false;
    if (run_time_is_due(j->time, l->now))
        return false;
    for (int i = 0; i < j->in.plan->n_nodes && !lags; i++) {
        const int64_t *w = hashmap_get(&l->operator_watermarks,
                                       primary_operator_name(&j->in.plan->nodes[i], &name));

        lags = w != NULL && run_time_raise_meeting(j->time, i, *w, moves);
    }
    buf_deinit(&name);
    return lags;
}

static bool moves_time(struct job *j)
{
    return follow_time(j, false) || follow_operator_watermarks(j, false);
}

static void set_time(struct job *j)
{
    if (!follow_time(j, true))
        (void)follow_operator_watermarks(j, true);
    idleness_write_shadow(&j->in, &j->silence);
}

static int report_caught_up(struct job *j, struct err *e)
{
    for (int i = 0; i < j->in.n_parts; i++)
        if (!has_arrived(&j->in.parts[i]))
            return LEAT_EAGAIN;
    int rc = hooks_of(j)->caught_up(hooks_of(j), e);
    hooks_of(j)->arriving = rc != 0;
    return rc < 0 || rc == 1 ? rc : 0;
}

// --- operator actions ---

// Tests whether the record stays parked for a skip or retry that the shadow has yet to repeat. A
// build from the start acts at once instead, which restores the order of records that were passed
// (law 3).
static bool awaits_action(const struct primary *l, struct bytes subject)
{
    const int64_t *commit = l->is_continued ? hashmap_get(&l->resolved, subject) : NULL;

    return commit != NULL && *commit >= l->next_actions;
}

static int run_decided(struct job *j, const struct parking_again *again, struct err *e)
{
    int rc = parking_load(&j->parking, e);

    return rc == 0 ? parking_retry(&j->parking, again, e) : rc;
}

int shadow_reload_parked(struct job *j, struct err *e)
{
    return parking_load(&j->parking, e);
}

// Tests whether two records with one name have the same entry, and are not from two topics of which
// one has replaced the other. A row from a database has no timestamp of its own.
static bool is_same_input(const struct job *j, struct plan_input entry,
                          const struct primary_parked *p, const struct parked_row *r)
{
    if (!bytes_eq(p->entry, r->entry))
        return false;
    const struct plan_node *n = &j->plan->nodes[entry.node];

    return p->timestamp == r->timestamp || n->kind != NODE_SOURCE ||
           n->source.outbox.table != NULL || n->source.postgres.address != NULL;
}

// Skips a record that has failed if the primary has skipped it by itself, as a superseded version
// of a row for example. Such a skip is not inherited.
static int parked(struct job *j, const struct parking_again *again, struct err *e)
{
    const struct primary *l = j->in.primary;
    struct buf name = BUF_EMPTY;
    struct parked_row row;
    int rc = j->store->ops->park_get(j->store, j->parking.last_id, j->run.arena, &row, e);
    const struct primary_parked *p =
        rc == 1 ? hashmap_get(&l->parked, primary_name(&row, &name)) : NULL;
    bool skips = p != NULL && !bytes_is_null(p->skipped) &&
                 is_same_input(j, job_entry_of(j->plan, row.entry), p, &row);

    buf_deinit(&name);
    if (!skips)
        return rc < 0 ? rc : 0;
    rc = decision_apply(j->store, &(struct decision){DECISION_SKIP, row.id, .reason = p->skipped},
                        again->now, e);
    return rc == 0 ? run_decided(j, again, e) : rc;
}

// Returns the first actions that the shadow has yet to repeat, or NULL.
static const struct primary_actions *next_actions(const struct primary *l)
{
    size_t first = 0;

    for (size_t end = l->n_actions; first < end;) {
        size_t middle = (first + end) / 2;

        if (l->actions[middle].commit_id < l->next_actions)
            first = middle + 1;
        else
            end = middle;
    }
    return first < l->n_actions ? &l->actions[first] : NULL;
}

// Returns the partition's offset at the time of the actions; INT64_MAX if only the shadow reads it.
static int64_t offset_at(const struct job *j, const struct primary_actions *a,
                         const struct input_part *p)
{
    const struct primary then = {.offsets = a->offsets, .n_offsets = a->n_offsets};
    const char *topic = j->in.sources[p->source].plan->topic;
    const struct store_offset *o = find(&then, topic, p->partition, by_partition);

    if (o == NULL)
        return find(j->in.primary, topic, 0, by_topic) != NULL ? 0 : INT64_MAX;
    return min_i64(o->next, p->limit);
}

// Returns the primary's next actions if the shadow has reached their offsets, or else NULL.
static const struct primary_actions *due_actions(const struct job *j)
{
    const struct primary_actions *a = next_actions(j->in.primary);

    // At the limit, the shadow can read no further without them.
    if (a == NULL || j->parking.count >= job_parked_limit(j))
        return a;
    for (const struct input_part *p = j->in.parts; p < j->in.parts + j->in.n_parts; p++) {
        int64_t offset = offset_at(j, a, p);

        if (offset != INT64_MAX && (p->has_head ? p->record.offset : p->next) < offset)
            return NULL;
    }
    return a;
}

// Tests whether the offsets of actions matter. They can before anything is parked, because one
// partition may reach its offset before the record of another one fails.
static bool stops_at_actions(const struct job *j)
{
    return j->parking.count > 0 || (j->in.n_parts > 1 && j->in.primary->is_continued);
}

static bool must_act(const struct job *j)
{
    return stops_at_actions(j) && due_actions(j) != NULL;
}

static bool precedes_actions(const void *arg, int part)
{
    const struct job *j = arg;
    const struct input_part *p = &j->in.parts[part];

    return p->record.offset < offset_at(j, next_actions(j->in.primary), p);
}

// Prefers the records that the primary had read before its next actions, whatever their times.
static void choose_head(struct job *j)
{
    if (stops_at_actions(j) && next_actions(j->in.primary) != NULL)
        merge_prefer(&j->in.merge, precedes_actions, j);
}

struct parked_ids {
    struct hashmap by_subject; // int64_t; 0: several records have that subject
    struct arena arena;
    struct buf name;
};

static int add_parked_id(void *arg, const struct parked_row *row)
{
    struct parked_ids *ids = arg;

    // The switchover replaces those with the primary's.
    if (row->class == LEAT_ESINK || bytes_eq_str(row->entry, COMMANDS_ENTRY))
        return 0;
    struct bytes subject = primary_subject(row, &ids->name);
    int64_t *id = arena_alloc(&ids->arena, sizeof *id);

    *id = hashmap_get(&ids->by_subject, subject) == NULL ? row->id : 0;
    (void)hashmap_put(&ids->by_subject, subject, id);
    return 0;
}

// Applies the action to the record with that id, if it is still parked. Returns 1 if so.
static int repeat_action(struct job *j, const struct primary_action *a, int64_t id,
                         const struct parking_again *again, struct err *e)
{
    struct decision d = {a->kind, id, .reason = a->text, .value = a->text};
    bool retries = a->kind == DECISION_RETRY || a->kind == DECISION_OVERWRITE;
    const struct lock_owner *x = record_locks_find(&j->parking.locks, id);
    int rc = 0;

    // A primary that was a shadow itself has run the earlier actions of the commit by now.
    if (retries && x != NULL && x->state == PARKED_SEQUENCE) {
        rc = run_decided(j, again, e);
        x = record_locks_find(&j->parking.locks, id);
    }
    if (rc != 0 || x == NULL || (retries && x->state == PARKED_SEQUENCE))
        return rc;
    rc = decision_apply(j->store, &d, again->now, e);
    return rc == 0 || rc == LEAT_ENOTFOUND ? rc == 0 : rc;
}

// Warns if actions were repeated away from their offsets, as at errors.limit, or because one
// partition was slow to deliver its records.
static void warn_if_misplaced(const struct job *j, const struct primary_actions *a)
{
    if (a->n_offsets == 0 || !j->in.primary->is_continued)
        return;
    for (const struct input_part *p = j->in.parts; p < j->in.parts + j->in.n_parts; p++) {
        int64_t offset = offset_at(j, a, p), head = p->has_head ? p->record.offset : p->next;

        if (offset == INT64_MAX || (p->next <= offset && offset <= head))
            continue;
        warn_job(CODE("records-reordered"), plan_instance(j->plan),
                 "version %d has repeated an action of `leat dlq` at offset %lld of %s/%d instead "
                 "of %lld. Check the rows that its record shares with those in between",
                 j->plan->version, (long long)p->next, j->in.sources[p->source].plan->topic,
                 p->partition, (long long)offset);
        return;
    }
}

static int repeat_commit(struct job *j, const struct primary_actions *all,
                         const struct parking_again *again, struct err *e)
{
    struct parked_ids ids = {0};
    bool has_acted = false;

    hashmap_init(&ids.by_subject, random_entropy_u64());
    int rc = j->store->ops->park_scan(j->store, NULL, NULL, add_parked_id, &ids, e);
    for (size_t i = 0; i < all->n && rc >= 0; i++) {
        const int64_t *id = hashmap_get(&ids.by_subject, all->items[i].subject);

        rc = id != NULL && *id != 0 ? repeat_action(j, &all->items[i], *id, again, e) : 0;
        has_acted = has_acted || rc == 1;
    }
    hashmap_deinit(&ids.by_subject);
    arena_deinit(&ids.arena);
    buf_deinit(&ids.name);
    if (has_acted)
        warn_if_misplaced(j, all);
    return rc < 0 ? rc : has_acted ? run_decided(j, again, e) : 0;
}

struct awaiting_ids {
    const struct primary *primary;
    int64_t *items;
    size_t n, cap;
    struct buf name;
};

static int add_awaiting_id(void *arg, const struct parked_row *row)
{
    struct awaiting_ids *ids = arg;

    if (row->state == PARKED_RETRY && row->class == LEAT_EMISSING &&
        awaits_action(ids->primary, primary_subject(row, &ids->name)))
        ARRAY_PUSH(ids->items, ids->n, ids->cap, row->id);
    return 0;
}

// Cancels the automatic retries of records that await an action. None succeeded in the primary,
// but the shadow's would come at other offsets.
static int cancel_retries(struct job *j, struct err *e)
{
    struct awaiting_ids ids = {.primary = j->in.primary};
    struct parked_row row;
    int64_t due = INT64_MAX;
    int rc = next_actions(j->in.primary) != NULL ? parking_next(&j->parking, &due, e) : 0;

    if (rc == 0 && due <= j->parking.now)
        rc = j->store->ops->park_scan(j->store, NULL, NULL, add_awaiting_id, &ids, e);
    for (size_t i = 0; i < ids.n && rc == 0; i++) {
        rc = j->store->ops->park_get(j->store, ids.items[i], j->run.arena, &row, e);
        row.state = PARKED_FINAL;
        row.next_at = 0;
        if (rc == 1)
            rc = j->store->ops->park_update(j->store, &row, e);
    }
    heap_free(ids.items);
    buf_deinit(&ids.name);
    return rc == 0 && ids.n > 0 ? parking_load(&j->parking, e) : rc;
}

// An automatic retry follows the clock, so it can read other rows than the primary's did. Both
// results are valid, but only a version that is built from the start has its outputs compared.
static int warn_of_retry(struct job *j, struct err *e)
{
    struct parked_row row;
    struct buf name = BUF_EMPTY;

    if (j->parking.count == 0 || !j->in.primary->is_continued || hooks_of(j)->has_warned_of_retry ||
        !(plan_has_outputs(j->plan) || plan_has_sinks(j->plan)))
        return 0;
    int rc = j->store->ops->park_due(j->store, j->run.arena, &row, e);
    if (rc != 1 || row.next_at > j->parking.now)
        return rc < 0 ? rc : 0;
    char shown[320];
    bool is_parked_in_both = hashmap_get(&j->in.primary->parked, primary_name(&row, &name)) != NULL;

    primary_name_format(buf_bytes(&name), shown, sizeof shown);
    buf_deinit(&name);
    if (is_parked_in_both)
        return 0;
    warn_job(CODE("records-reordered"), plan_instance(j->plan),
             "version %d retries parked records while it catches up, starting with %s, and may "
             "read other rows than the running version did. Check its tables against the outputs "
             "that were published for those records",
             j->plan->version, shown);
    hooks_of(j)->has_warned_of_retry = true;
    return 0;
}

// Repeats the actions that are due. After a restart they are all repeated again, which is harmless
// because an action that has resolved its record no longer finds it.
static int act(struct job *j, const struct parking_again *again, struct err *e)
{
    const struct primary_actions *a;
    int rc = cancel_retries(j, e);

    if (rc == 0)
        rc = warn_of_retry(j, e);
    while (rc == 0 && (a = due_actions(j)) != NULL) {
        hooks_of(j)->primary.next_actions = a->commit_id + 1;
        j->kept.needs_review = true;
        rc = j->parking.count > 0 ? repeat_commit(j, a, again, e) : 0;
    }
    return rc;
}

// --- kept records ---

// Tests whether a derived record with another value than the primary's may still be that record,
// and not another with its name. A timer's value is part of its name, and a window has one result.
static bool may_have_other_value(const struct job *j, struct plan_input entry,
                                 const struct parked_row *r)
{
    const struct plan_node *n = &j->plan->nodes[entry.node];

    if (entry.port == OUT_SELF && plan_node_has(n, TRAIT_TIMERS) && r->offset < 0)
        return false;
    return entry.port == OUT_FINAL || hooks_of(j)->may_differ[entry.node];
}

// Finds the primary's row with the entry and the value of a derived record. A parked one is
// preferred to a skipped one.
static const struct primary_parked *find_equal(struct job *j, const struct parked_row *r)
{
    const struct primary_parked *found = NULL;

    for (const struct primary_parked *p =
             hashmap_get(&j->in.primary->parked, primary_name(r, &j->kept.name));
         p != NULL; p = p->next)
        if (bytes_eq(p->entry, r->entry) && p->value_hash == bytes_hash(r->value, 0) &&
            (found == NULL || !bytes_is_null(found->skipped)))
            found = p;
    return found;
}

static bool action_of(struct job *j, const struct parked_row *r, struct inherited_action *out)
{
    const struct primary_parked *p = find_equal(j, r);

    if (p == NULL)
        return false;
    out->is_skip = !bytes_is_null(p->skipped) && !bytes_eq_str(p->skipped, PAIR_COUNTED);
    out->text = out->is_skip ? p->skipped : p->edited;
    return true;
}

// Finds the record in the primary, if necessary by its name alone.
static const struct primary_parked *find_in_primary(struct job *j, struct plan_input entry,
                                                    const struct parked_row *r)
{
    bool has_value = j->plan->nodes[entry.node].kind != NODE_SOURCE && !bytes_is_null(r->value);
    const struct primary_parked *found = has_value ? find_equal(j, r) : NULL;

    if (found != NULL || (has_value && !may_have_other_value(j, entry, r)))
        return found;
    for (const struct primary_parked *p =
             hashmap_get(&j->in.primary->parked, primary_name(r, &j->kept.name));
         p != NULL; p = p->next)
        if (is_same_input(j, entry, p, r) && (found == NULL || !bytes_is_null(found->skipped)))
            found = p;
    return found;
}

// Tests whether the record with these locks postpones anything at the node's predecessor.
static bool postpones_in_primary(const struct job *j, const struct touches *locks, int node)
{
    const char *id = hooks_of(j)->old_ids[node];

    for (size_t i = 0; id != NULL && i < locks->n; i++)
        if (locks->items[i].op == record_locks_operator(bytes_str(id)))
            return true;
    return false;
}

// Returns the locks that a kept record takes over. New code may find a key that the primary could
// not, and a lock on it would postpone windows that the primary has published. So where the primary
// postpones none, the record is exempt, and so it is upstream and downstream.
static struct bytes inherited_locks(struct job *j, const struct primary_parked *p)
{
    const bool *by_time = hooks_of(j)->publishes_by_time;
    struct touches locks = {0};
    struct buf encoded = BUF_EMPTY;

    if (by_time == NULL || fail_switch("kept_locks_more"))
        return p->locks;
    int64_t rank = record_locks_decode(p->locks, &locks);

    for (int node = 0; node < j->plan->n_nodes; node++) {
        if (!by_time[node] || postpones_in_primary(j, &locks, node))
            continue;
        for (int i = 0; i < j->plan->n_nodes; i++)
            if ((plan_reaches(j->plan, i, node) || plan_reaches(j->plan, node, i)) &&
                !postpones_in_primary(j, &locks, i))
                ARRAY_PUSH(locks.items, locks.n, locks.cap,
                           record_locks_exemption(j->parking.tracer.scopes[i]));
    }
    record_locks_encode(rank, &locks, &encoded);
    struct bytes all = encoded.n > 0 ? arena_copy(j->run.arena, buf_bytes(&encoded)) : p->locks;

    buf_deinit(&encoded);
    heap_free(locks.items);
    return all;
}

static void keeps(struct job *j, struct plan_input entry, const struct parked_row *r,
                  struct keep *k)
{
    const struct primary_parked *p = find_in_primary(j, entry, r);
    bool is_source = j->plan->nodes[entry.node].kind == NODE_SOURCE;
    bool has_action = k->method != KEEP_NOT;

    if (has_action || parked_is_kept(r))
        k->is_deferred = awaits_action(j->in.primary, primary_subject(r, &j->kept.name));
    if (k->is_deferred)
        k->method = KEEP_AFTER_PROBE;
    if (p == NULL)
        return;
    if (has_action) {
        k->class = p->class;
        k->message = p->message;
    } else if (bytes_is_null(p->skipped) && hooks_of(j)->keeps_at[entry.node] &&
               (p->locks_keys || !is_source) && !fail_switch("shadow_runs_parked")) {
        k->method = KEEP_AFTER_TRIAL;
        k->class = p->locks_keys ? 0 : p->class;
        k->locks = inherited_locks(j, p);
    }
    if (k->method != KEEP_NOT && p->class == LEAT_ECRASH)
        k->method = KEEP_UNSEEN;
    k->id = p->id;
}

// --- the mode ---

static void init_inputs(struct job *j)
{
    j->in.primary = &hooks_of(j)->primary;
    for (int i = 0; i < j->in.n_sources; i++)
        j->in.sources[i].wm.idle_ms = -1;
}

static int poll_primary(struct job *j, struct err *e)
{
    struct shadow_hooks *h = hooks_of(j);
    int rc = h->arriving ? 0 : h->poll(h, e);

    if (h->watched != NULL)
        pending_log_watch(&j->run, h->watched);
    j->run.keys = h->keys;
    if (rc == 0 && h->has_new_actions && (rc = kept_records_load(j, e)) == 0)
        h->has_new_actions = false;
    j->mode.extra_parked = h->primary.n_parked;
    j->mode.keeps = h->keeps_at != NULL && (h->primary.n_parked > 0 || j->parking.count > 0 ||
                                            j->kept.inherited.n > 0)
                        ? keeps
                        : NULL;
    j->kept.needs_review = j->kept.needs_review || h->reviewed_commit != h->primary.commit_id;
    h->reviewed_commit = h->primary.commit_id;
    return rc;
}

static bool omits(struct job *j, const struct input_part *p)
{
    struct shadow_hooks *h = hooks_of(j);

    return h->omits(h, j->in.sources[p->source].node, p->partition, p->record.offset);
}

static int take_outputs(struct job *j, struct err *e)
{
    struct shadow_hooks *h = hooks_of(j);
    struct delivery_buffer *b = h->take_delivery != NULL ? j->run.deliveries : NULL;

    h->log = j->run.pending;
    int rc = h->take_outputs(h, &j->run.out, e);
    if (b != NULL)
        delivery_buffer_number(b);
    for (size_t i = 0; b != NULL && i < b->n && rc == 0; i++) {
        struct outbox_row row = delivery_to_row(b, &b->items[i]);

        rc = h->take_delivery(h, &row, e);
    }
    pending_log_clear(h->log);
    return rc;
}

static void step_ended(struct job *j, bool committed)
{
    struct primary *l = &hooks_of(j)->primary;

    if (committed)
        l->committed_next_actions = l->next_actions;
    else
        l->next_actions = l->committed_next_actions;
    hooks_of(j)->ended(hooks_of(j), committed);
    if (committed)
        hooks_of(j)->arriving = inputs_head(&j->in) == NULL;
}

struct job_mode shadow_mode(struct shadow_hooks *hooks)
{
    hooks->arriving = false;
    return (struct job_mode){.arg = hooks,
                             .now = &hooks->primary.now,
                             .keeps = hooks->keeps_at != NULL ? keeps : NULL,
                             .action_of = action_of,
                             .poll_ms = SHADOW_POLL_MS,
                             .suppresses_output = true,
                             .init_inputs = init_inputs,
                             .poll = poll_primary,
                             .bound_input = bound_input,
                             .moves_time = moves_time,
                             .idle = report_caught_up,
                             .set_time = set_time,
                             .must_act = must_act,
                             .act = act,
                             .choose_head = choose_head,
                             .omits = hooks->omits != NULL ? omits : NULL,
                             .parked = parked,
                             .take_outputs = take_outputs,
                             .step_ended = step_ended};
}
