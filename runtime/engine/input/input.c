// SPDX-License-Identifier: Apache-2.0
//
// The job's input partitions.
//
//   inputs_open      topics -> partitions, offsets from the store (a new job: the log's start)
//   inputs_refresh   each step: how far may be read (below that, nothing can change any more)
//   inputs_fill      one decoded head per partition that has something; heads go into the merge
//   inputs_advance   the head is done: the partition's next record becomes its head
//
// Memory: one fetch buffer per partition, sized so that all together stay below a bound, and two
// arenas: of the batch being read (when it was compressed) and of the head. A head is decoded when
// it becomes one, since the merge needs its event time; everything that processing makes goes into
// the same arena, and one reset frees it. While the job is behind, a worker may have decoded the
// head already (input_ahead.c).
//
// Never jumps: a stored offset that the log does not have, a topic with another id, a partition
// that appeared under a job whose result depends on which records share one: the job stops and says
// what to do. Starting over at "latest", as consumers do by default, is how records get lost.
//
// A head that cannot be decoded still has its place (merge_time), and its class travels with
// it to where records are parked.
#include "runtime/engine/input/input.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/class.h"
#include "runtime/engine/input/input_internal.h"
#include "runtime/engine/deploy/shadow_job_version.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/base/err_tag.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/editions/recompute_advice.h"

#include <stdio.h>

enum {
    FETCH_ALL_BYTES = 32 * 1024 * 1024, // all partitions together
    FETCH_MAX = 1024 * 1024,
    FETCH_MIN = 64 * 1024,
};

// A head is a record that is still to be processed and that the step may see.
static bool part_is_sound(const struct input_part *p)
{
    return p->pos <= p->data.n &&
           (!p->has_head || (p->record.offset >= p->next && p->record.offset < p->stable));
}

// Every partition has a part in its source's watermark, and at most one head in the merge.
bool inputs_are_sound(const struct inputs *in)
{
    int watermarks = 0;

    for (int i = 0; i < in->n_parts; i++)
        if (!part_is_sound(&in->parts[i]))
            return false;
    for (int i = 0; i < in->merge.n; i++)
        if (!in->parts[in->merge.heads[i].part].has_head)
            return false;
    for (int i = 0; i < in->n_sources; i++)
        watermarks += in->sources[i].wm.n;
    return watermarks == in->n_parts && in->merge.n <= in->n_parts;
}

// --- making ---

bool inputs_stop_at_new_partition(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].writes_rows || p->nodes[i].kind == NODE_AGGREGATE)
            return true;
    return false;
}

void inputs_init(struct inputs *in, const struct plan *p, struct source *src, struct store *s)
{
    *in = (struct inputs){
        .plan = p, .source = src, .store = s, .keyed = inputs_stop_at_new_partition(p)};
    inputs_limit(in, FETCH_ALL_BYTES, true);
    in->sources = heap_zalloc((size_t)p->n_nodes * sizeof *in->sources);
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        if (n->kind != NODE_SOURCE)
            continue;
        in->sources[in->n_sources++] = (struct input_source){
            .node = i,
            .plan = &n->source,
            .sharded = plan_is_sharded(p) && !n->source.broadcast ? p : NULL,
            .fields = n->fields,
            .topic_name = bytes_str(n->source.topic),
            .entry = bytes_hash(bytes_str(n->id), 0),
            .is_timed = plan_is_timed_source(p, i),
            .is_table = plan_is_table_source(p, i),
            .is_commands = plan_is_command_source(n),
            .is_events = plan_is_entity_source(n) && !plan_is_command_source(n),
            .waits_for_table = plan_waits_for_table(p, i),
            .wm = watermark_new(n->source.disorder_ms, n->source.idle_ms),
            .unclear_time = {p->job, n->line, INT64_MIN},
        };
    }
}

void inputs_deinit(struct inputs *in)
{
    for (int i = 0; i < in->n_parts; i++)
        input_part_deinit(&in->parts[i]);
    decode_ahead_free(in->scout);
    for (int i = 0; i < in->n_sources; i++) {
        heap_free(in->sources[i].wm.parts);
        heap_free(in->sources[i].drained);
    }
    heap_free(in->parts);
    heap_free(in->merge.heads);
    heap_free(in->sources);
    *in = (struct inputs){0};
}

#define MADE_ANEW "the topic was deleted and recreated; its offsets start over"

// A person may say that it does not matter: admin_override.c.
static int ask(const struct inputs *in, const char *topic, int32_t partition, const char *why,
               struct err *e)
{
    return err_set_tagged(
        e, LEAT_ESTOPPED, ERR_TAG_INPUT_LOST,
        "input %s/%d: %s. `leat inputs resume %s %s --reason ...` continues with the available "
        "records and keeps the job's results; to start from scratch, %s",
        topic, partition, why, in->plan->job, topic, recompute_advice(in->plan));
}

// Completes the sentence with which a remote partition stops the job.
static int explain(const struct inputs *in, const struct input_part *p, int rc, struct err *e)
{
    if (rc != LEAT_ESTOPPED || p->log->ops->remote == NULL)
        return rc;
    struct err why = *e;
    return ask(in, topic_of(in, p), p->partition, why.text, e);
}

static int ask_about_gap(struct inputs *in, const struct input_part *p, struct err *e)
{
    char why[128] = "records that the job has not read are gone (retention)";
    int64_t start, stable;

    in->met_gap = true;
    in->skips_gap = in->sources[p->source].plan->skip_gaps;
    if (p->log->ops->remote != NULL && p->log->ops->bounds(p->log, &start, &stable, e) == 0)
        snprintf(why, sizeof why,
                 "offsets %lld to %lld, which the job has not read, are gone (retention)",
                 (long long)p->next, (long long)start - 1);
    return ask(in, topic_of(in, p), p->partition, why, e);
}

void inputs_limit(struct inputs *in, size_t bytes, bool decodes_ahead)
{
    int64_t each = (int64_t)bytes / max_i64(in->n_parts, 1);
    int64_t least = bytes < FETCH_ALL_BYTES ? FETCH_MIN / 4 : FETCH_MIN;

    in->bytes_max = bytes;
    in->decodes_ahead = decodes_ahead;
    in->fetch_bytes = (size_t)max_i64(min_i64(each, FETCH_MAX), least);
}

static void part_add(struct inputs *in, int source, int32_t partition)
{
    struct input_source *s = &in->sources[source];
    int tier = s->is_table || s->plan->changelog ? 0 : 1;
    uint32_t order = (uint32_t)(tier * in->n_sources + source);
    int slot = s->wm.n++;
    size_t n = (size_t)s->wm.n, all = (size_t)in->n_parts + 1;
    struct source_partition *log =
        in->source->ops->open(in->source, s->plan->topic, s->topic.id, partition);

    ASSERT(partition < 65536);
    in->parts = heap_realloc(in->parts, all * sizeof *in->parts);
    for (int i = 0; i < in->n_parts; i++) // a decoded head points into its part, which has moved
        in->parts[i].event.view.arena = &in->parts[i].arena;
    in->merge.heads = heap_realloc(in->merge.heads, all * sizeof *in->merge.heads);
    s->wm.parts = heap_realloc(s->wm.parts, n * sizeof *s->wm.parts);
    s->drained = heap_realloc(s->drained, n * sizeof *s->drained);
    s->wm.parts[slot] = watermark_part_new(s->wm.w);
    s->drained[slot] = false;
    in->parts[in->n_parts++] =
        (struct input_part){.source = source,
                            .partition = partition,
                            .slot = slot,
                            .rank = order << 16 | (uint32_t)partition,
                            .log = log,
                            .compacted = {.topic = s->plan->topic, .partition = partition},
                            .stored = s->wm.parts[slot],
                            .next = -1,
                            .committed = -1,
                            .before.committed = -1,
                            .reported = {-1, -1, -1},
                            .epoch = -1,
                            .stored_epoch = -1};
    inputs_limit(in, in->bytes_max, in->decodes_ahead);
}

static void add_new_parts(struct inputs *in, int source)
{
    const struct input_source *s = &in->sources[source];

    for (int32_t k; (k = source_topic_partition(&s->topic, s->wm.n)) >= 0;)
        part_add(in, source, k);
}

// --- where each partition stands ---

struct loading {
    struct inputs *in;
    struct err *err;
};

static int load_offset(void *arg, const struct store_offset *o)
{
    struct loading *l = arg;

    for (int i = 0; i < l->in->n_parts; i++) {
        struct input_part *p = &l->in->parts[i];
        struct input_source *s = &l->in->sources[p->source];
        struct watermark_part *w = wm_of(l->in, p);

        if (p->partition != o->partition || strcmp(s->plan->topic, o->topic) != 0)
            continue;
        if (!input_is_same_topic(o->topic_id, &s->topic) &&
            !(s->is_commands && l->in->skips_commands))
            return ask(l->in, o->topic, o->partition, MADE_ANEW, l->err);
        if (uuid_is_zero(s->topic.id)) // a later run may be able to compare it again
            s->topic.id = o->topic_id;
        p->next = p->committed = o->next;
        p->epoch = p->stored_epoch = o->epoch;
        *w = watermark_part_new(o->watermark);
        w->newest = o->last_time;
        w->read_at = o->read_at;
        w->idle = o->idle;
        p->stored = *w;
        p->resumed = o->mark;
    }
    return 0;
}

// All partitions are asked before the job waits for one, so that they can answer together.
static int resume_parts(struct inputs *in, struct err *e)
{
    int all = 0;

    for (int i = 0; i < in->n_parts && (all == 0 || all == LEAT_EAGAIN); i++) {
        struct input_part *p = &in->parts[i];

        if (p->log->ops->resume == NULL || p->resumed.sign == 0 ||
            (in->sources[p->source].is_commands && in->skips_commands))
            continue;
        int rc = explain(in, p, p->log->ops->resume(p->log, p->resumed, e), e);
        all = rc != 0 ? rc : all;
    }
    return all;
}

static int start_compacted(struct inputs *in, struct input_part *p, struct err *e)
{
    if (p->log->ops->cleaned == NULL)
        return 0;
    if (p->committed < 0) {
        compaction_gaps_accept(&p->compacted, p->log->ops->cleaned(p->log));
        return 0;
    }
    int rc = compaction_gaps_load(&p->compacted, in->store, e);
    if (rc != 0)
        return rc;
    p->compacted.is_remote = p->log->ops->remote != NULL;
    compaction_gaps_stored(&p->compacted);
    if (p->compacted.is_remote)
        compaction_gaps_note(&p->compacted, p->next, p->log->ops->cleaned(p->log));
    return 0;
}

static int check_end(struct inputs *in, const struct input_part *p, int64_t stable, struct err *e)
{
    int64_t fork = input_truncated_at(
        p->log, &(struct source_place){.next = p->next, .epoch = p->epoch, .mark = p->resumed});
    struct err why;

    if (in->sources[p->source].is_events) // the position includes events that are not published
        stable += in->store->ops->outbox_waiting(in->store);
    if (fork == p->next && p->next <= stable)
        return 0;
    err_set(&why, LEAT_ESTOPPED,
            "it %s before the job's position (at offset %lld, and the job is at %lld): was it "
            "restored from a backup?",
            fork < p->next ? "was truncated" : "ends", (long long)(fork < p->next ? fork : stable),
            (long long)p->next);
    return ask(in, in->sources[p->source].plan->topic, p->partition, why.text, e);
}

// Moves past commands that a purge has removed. They were decided, so their events are in the log.
static bool skip_purged(const struct inputs *in, struct input_part *p)
{
    if (!in->sources[p->source].is_commands || p->log->ops->past_damage == NULL)
        return false;
    int64_t next = p->log->ops->past_damage(p->log, p->next);
    if (next == p->next)
        return false;
    p->next = p->fetched = next;
    p->epoch = input_current_epoch(p->log);
    return true;
}

static int start_new(struct inputs *in, struct input_part *p, bool known, struct err *e)
{
    const struct plan_source *s = in->sources[p->source].plan;
    int64_t start, stable;
    int rc = p->log->ops->bounds(p->log, &start, &stable, e);

    if (rc == 0)
        rc = start_compacted(in, p, e);
    if (rc == 0)
        rc = input_find_missed(in, p, e);
    if (rc == 0 && p - in->parts >= in->n_begun)
        rc = input_load_read(in, p, e);
    if (rc == 0 && p - in->parts >= in->n_begun)
        rc = input_load_anchor(in, p, e);
    if (rc != 0)
        return rc;
    if (in->sources[p->source].is_commands && in->skips_commands) {
        p->next = p->first = start; // it reads none of them, so they may be gone
        p->resumed = (struct source_mark){0};
        return 0;
    }
    if (p->committed >= 0 || p - in->parts < in->n_begun) {
        if (p->next < start && (!skip_purged(in, p) || p->next < start))
            return ask_about_gap(in, p, e);
        // A remote log checks its end by itself, and asks more than once.
        return p->log->ops->remote == NULL ? check_end(in, p, stable, e) : 0;
    }
    // A new version replays only what this one has read, so a recompute alone changes no order.
    if (known && in->keyed && !in->may_grow)
        return err_set_tagged(
            e, LEAT_ESTOPPED, ERR_TAG_INPUT_LOST,
            "input %s/%d: the partition is new, so a key's records may be read out of order, or "
            "be late. `leat inputs resume %s %s --reason ...` continues and keeps the job's "
            "results. To read all partitions from the start, resume first, let the job catch up, "
            "and %s",
            s->topic, p->partition, in->plan->job, s->topic, recompute_advice(in->plan));
    if (in->primary != NULL) { // in shadow mode, "latest" is the offset of the primary
        int64_t limit =
            shadow_limit(in->primary, s->topic, &in->sources[p->source].topic, p->partition);
        stable = limit < start ? start : limit < stable ? limit : stable;
    }
    // All records of a new partition are news, and so are those of a topic that the job waited for.
    bool is_new = known || (in->sources[p->source].was_absent && in->primary == NULL);
    p->next = p->first = s->from_latest && !is_new ? stable : start;
    if (p->next > 0)
        p->epoch = p->stored_epoch = input_current_epoch(p->log);
    p->stored = *wm_of(in, p);
    return 0;
}

static bool has_offsets(const struct inputs *in, int source)
{
    for (int i = 0; i < in->n_parts; i++)
        if (in->parts[i].source == source && in->parts[i].committed >= 0)
            return true;
    return false;
}

// A partition that was added while the job was down starts at its source's watermark, like one that
// is added while it runs. Without a watermark it would take the source's back.
static void inherit_watermark(struct inputs *in, const struct input_part *added)
{
    int64_t w = INT64_MAX;

    for (int i = 0; i < in->n_parts; i++) {
        const struct input_part *p = &in->parts[i];

        if (p->source == added->source && p->committed >= 0 && p->stored.w < w)
            w = p->stored.w;
    }
    if (w != INT64_MAX)
        wm_of(in, added)->w = w;
}

static int place_parts(struct inputs *in, struct err *e)
{
    struct loading l = {.in = in, .err = e};
    int rc = in->store->ops->offsets(in->store, load_offset, &l, e);

    if (rc == 0)
        rc = resume_parts(in, e);
    for (int i = 0; i < in->n_parts && rc == 0; i++)
        if (in->parts[i].committed < 0)
            inherit_watermark(in, &in->parts[i]);
    for (int i = 0; i < in->n_parts && rc == 0; i++)
        rc = start_new(in, &in->parts[i], has_offsets(in, in->parts[i].source), e);
    if (rc == 0)
        inputs_begin(in);
    for (int i = 0; i < in->n_parts && rc == 0; i++)
        if (in->parts[i].committed >= 0)
            input_report_committed(in, &in->parts[i]);
    for (int i = 0; i < in->n_sources && rc == 0; i++)
        watermark_loaded(&in->sources[i].wm);
    for (int i = 0; i < in->n_drained && rc == 0; i++) {
        const struct input_drained *d = &in->drained[i];
        if (d->slot < in->sources[d->source].wm.n)
            in->sources[d->source].wm.parts[d->slot].drained_since = d->since;
    }
    return rc;
}

// A topic's absence says itself; of an outbox it matters what of it is not there.
static int waits(const struct input_source *s, const char *for_what, int rc, struct err *e)
{
    if (s->plan->outbox.table != NULL)
        return err_wrap(e, rc, "waits for outbox %s", s->plan->topic);
    return err_set(e, rc, "waits for topic %s %s", s->plan->topic, for_what);
}

static int find_topic(struct inputs *in, struct input_source *s, struct err *e)
{
    int rc = in->source->ops->topic(in->source, s->plan->topic, &s->topic, e);

    input_select_partitions(in->plan, s->plan, &s->topic);
    if (rc == 0 && !in->may_grow)
        rc = input_check_partition_count(s, s->topic.n_partitions, e);
    if (rc != LEAT_ENOTFOUND)
        return rc;
    s->was_absent = s->was_absent || !s->topic.hidden;
    return waits(s, s->topic.remote ? "to exist, or for permission to read it" : "to exist", rc, e);
}

// No partition is opened before all topics are there: while the job waits for one topic, another
// may be deleted and made anew. All are asked for each time, so that each absence is noticed.
static int open_parts(struct inputs *in, struct err *e)
{
    int first = 0;

    for (int i = 0; i < in->n_sources; i++) {
        struct input_source *s = &in->sources[i];
        struct err later = {0};
        int rc = find_topic(in, s, first == 0 ? e : &later);

        if (first == 0 && rc == LEAT_ENOTFOUND && s->plan->outbox.table == NULL && e != NULL) {
            e->tag = ERR_TAG_TOPIC_MISSING;
            in->missing = s->plan->topic;
        }
        first = first != 0 ? first : rc;
    }
    for (int i = 0; i < in->n_sources && first == 0; i++)
        add_new_parts(in, i);
    return first;
}

int inputs_open(struct inputs *in, struct err *e)
{
    int rc = in->n_parts == 0 ? open_parts(in, e) : 0;

    return rc == 0 ? place_parts(in, e) : rc;
}

static int refresh_source(struct inputs *in, int i, struct err *e)
{
    struct input_source *s = &in->sources[i];
    struct source_topic t = {0};
    int rc = in->source->ops->topic(in->source, s->plan->topic, &t, e);

    if (rc == LEAT_ENOTFOUND)
        return waits(s,
                     t.remote ? "again: it is gone, or permission to read it was revoked"
                              : "again: it is gone",
                     rc, e);
    if (rc != 0)
        return rc;
    if (!input_is_same_topic(s->topic.id, &t) ||
        (uuid_is_zero(t.id) && t.n_partitions < s->topic.n_partitions))
        return ask(in, s->plan->topic, 0, MADE_ANEW, e);
    if (t.n_partitions > s->topic.n_partitions) {
        if (!in->may_grow && input_check_partition_count(s, t.n_partitions, e) != 0)
            return LEAT_ESTOPPED;
        s->topic.n_partitions = t.n_partitions;
    }
    add_new_parts(in, i);
    return 0;
}

static int sample_ends(struct inputs *in, struct err *e)
{
    int rc = 0;

    in->seen_ms = inputs_seen_ms(in);
    in->n_lagging = 0;
    for (int i = 0; i < in->n_parts && rc == 0; i++) {
        struct input_part *p = &in->parts[i];
        int64_t start, stable;

        rc = explain(in, p, p->log->ops->bounds(p->log, &start, &stable, e), e);
        p->disowned = rc == LEAT_ESTOPPED && p->log->ops->remote != NULL;
        in->damaged = p->disowned;
        p->start = rc == 0 ? start : 0;
        if (rc == 0 && stable > p->stable)
            p->stable = stable;
        in->n_lagging += p->next < p->stable;
        if (rc == 0 && p->log->ops->hold != NULL)
            p->hold = p->log->ops->hold(p->log);
        if (rc == 0)
            input_follow_missed(in, p);
    }
    return rc;
}

int inputs_refresh(struct inputs *in, struct err *e)
{
    int rc = 0;

    in->damaged = false;
    for (int i = 0; i < in->n_sources && rc == 0; i++)
        rc = refresh_source(in, i, e);
    for (int i = in->n_begun; i < in->n_parts && rc == 0; i++)
        rc = start_new(in, &in->parts[i], true, e);
    if (rc == 0)
        inputs_begin(in);
    while (rc == 0) {
        int64_t polls = inputs_polls(in);

        rc = sample_ends(in, e);
        if (in->seen_ms == INT64_MAX || polls == inputs_polls(in))
            break; // all remote ends are from one survey
    }
    DEBUG_ASSERT(inputs_are_sound(in));
    return rc;
}

// --- heads ---

// One that ends the process is not looked at again.
static int crash_of(const struct inputs *in, struct input_part *p, struct err *e)
{
    char text[80];

    p->event = (struct event){0};
    return err_set(e, LEAT_ECRASH, "%s", suspect_sentence(in->suspect, text));
}

// Returns as get_head.
static int decode_head(struct inputs *in, struct input_part *p, int64_t now, struct err *why)
{
    struct flight *flight = in->suspect->flight;
    enum flight_phase phase = (enum flight_phase)flight->phase;
    struct flight_id id = inputs_flight(in, p);
    const struct input_source *s = &in->sources[p->source];
    struct input_raw raw = {.record = &p->record,
                            .partition = p->partition,
                            .now = now,
                            .arena = &p->arena,
                            .near = wm_of(in, p)->newest};
    struct err e;

    err_clear(&e);
    arena_reset(&p->arena);
    p->scouted.lacks_event = false;
    if (in->suspect->phase != FLIGHT_IDLE && suspect_is_guilty(in->suspect, FLIGHT_RECORD, id)) {
        p->class = crash_of(in, p, &e);
    } else if (input_take_event(in, p, &raw)) {
        p->class = 0;
    } else {
        flight_set(flight, FLIGHT_RECORD, id);
        failpoint_value("decode", p->record.value);
        p->class = input_decode(s, &raw, &p->event, &e);
        flight_phase(flight, phase);
    }
    p->awaits = input_awaits(p->class);
    p->has_head = !p->awaits;
    if (p->class == LEAT_ECONNECT)
        return err_set(why, p->class, "input %s/%d at offset %lld %s", topic_of(in, p),
                       p->partition, (long long)p->record.offset, e.text);
    p->timed = p->class == 0 || !s->plan->has_time;
    p->time = p->class == 0 ? p->event.time : p->record.timestamp;
    p->message = p->class != 0 ? arena_strdup(&p->arena, e.text) : NULL;
    return p->has_head;
}

static int fetch(struct inputs *in, struct input_part *p, struct err *e)
{
    int rc = input_fetch(in, p, e);

    if (rc == LEAT_ERANGE && skip_purged(in, p))
        rc = input_fetch(in, p, e);
    return rc == LEAT_ERANGE ? ask_about_gap(in, p, e) : rc;
}

// Gives p a head if it has something to read below its stable end. 1 it has one or is drained;
// 0 there is more, but not yet here.
static int get_head(struct inputs *in, struct input_part *p, int64_t now, struct err *e)
{
    while (!p->has_head) {
        int rc = p->awaits ? 1 : input_next_record(p, e);

        if (rc < 0)
            return err_wrap(e, rc, "input %s/%d at offset %lld", topic_of(in, p), p->partition,
                            (long long)p->next);
        if (rc == 1 && p->record.offset < p->stable)
            return decode_head(in, p, now, e);
        if (rc == 1 || p->next >= p->stable) {
            // Beyond what this step may see: read again by the next.
            p->in_batch = false;
            p->pos = p->data.n;
            return 1;
        }
        rc = fetch(in, p, e);
        if (rc != 0)
            return rc;
        if (p->data.n == 0 && p->fetched <= p->next)
            return 0;
        if (p->data.n == 0)
            p->next = p->fetched;
    }
    return 1;
}

// A head whose event time is not known goes by its timestamp. In a table's source it takes the time
// of the records before it, so that it does not hold back the rows after it.
static int64_t merge_time(const struct inputs *in, const struct input_part *p)
{
    if (in->sources[p->source].is_commands)
        return in->decision_time;
    return p->timed || !in->sources[p->source].is_table ? p->time : wm_of(in, p)->newest;
}

static int64_t sent_time(const struct inputs *in, const struct input_part *p)
{
    return in->sources[p->source].is_commands ? in->decision_time : p->record.timestamp;
}

static void push(struct inputs *in, struct input_part *p)
{
    const struct input_source *s = &in->sources[p->source];

    merge_push(&in->merge, (struct merge_head){.time = merge_time(in, p),
                                               .sent = sent_time(in, p),
                                               .rank = p->rank,
                                               .timed = s->is_timed,
                                               .table = s->is_table,
                                               .part = (int)(p - in->parts)});
}

// Says how to go on if `rc`, the error of reading, comes from damage.
static int explain_damage(struct inputs *in, const struct input_part *p, int rc, struct err *e)
{
    if (p->log->ops->past_damage == NULL || class_is_passing(rc))
        return rc;
    int64_t sound = p->log->ops->past_damage(p->log, p->next);
    if (sound == p->next)
        return rc;
    in->damaged = true;
    if (p->log->ops->is_replica != NULL && p->log->ops->is_replica(p->log))
        return err_set(e, LEAT_ESTOPPED,
                       "input %s/%d: offsets %lld to %lld are damaged or missing on this node. The "
                       "job continues on a node that has them. If none takes over, see `leat docs "
                       "partition-damaged`",
                       topic_of(in, p), p->partition, (long long)p->next, (long long)sound - 1);
    return err_set(e, LEAT_ESTOPPED,
                   "input %s/%d: offsets %lld to %lld are damaged or missing (`leat verify` names "
                   "the file). Restore them from a backup, or skip them: `leat inputs resume %s %s "
                   "--reason ...` continues at offset %lld",
                   topic_of(in, p), p->partition, (long long)p->next, (long long)sound - 1,
                   in->plan->job, topic_of(in, p), (long long)sound);
}

int inputs_fill(struct inputs *in, int64_t now, struct err *e)
{
    int all = 1;

    in->damaged = false;
    merge_clear(&in->merge);
    for (int i = 0; i < in->n_parts; i++) {
        struct input_part *p = &in->parts[i];
        int rc;

        if (p->has_head && p->class == LEAT_EAHEAD) { // the clock has moved since
            p->has_head = false;
            p->awaits = true;
        }
        rc = get_head(in, p, now, e);
        if (rc < 0)
            return explain_damage(in, p, rc, e);
        if (rc == 0)
            all = 0;
        if (p->committed < 0 && !in->sources[p->source].is_commands)
            input_note_lost(in, p);
        if (p->has_head)
            push(in, p);
    }
    DEBUG_ASSERT(inputs_are_sound(in));
    return all;
}

struct input_part *inputs_head(struct inputs *in)
{
    return in->merge.n > 0 ? &in->parts[merge_top(&in->merge)->part] : NULL;
}

int inputs_advance(struct inputs *in, struct input_part *p, int64_t now, struct err *e)
{
    int rc;

    ASSERT(p->has_head);
    p->next = p->record.offset + 1;
    p->n_read++;
    p->epoch = p->iter.header.leader_epoch;
    p->has_head = false;
    rc = get_head(in, p, now, e);
    if (p->awaits)
        rc = 0;
    if (rc < 0 && (p->log->ops->past_damage != NULL || p->log->ops->remote != NULL)) {
        input_drop_fetched(p);
        in->met_gap = in->skips_gap = false;
        rc = 0;
    }
    if (rc >= 0 && p->has_head)
        merge_replace(&in->merge, merge_time(in, p), sent_time(in, p));
    else
        merge_pop(&in->merge);
    DEBUG_ASSERT(part_is_sound(p));
    return rc;
}
