// SPDX-License-Identifier: Apache-2.0
//
// Manual overrides. A job never skips offsets and never publishes out of order, so in some states
// it can only stop, or keep its records, until an administrator intervenes:
//
//   input    unread records were deleted; the topic was deleted and recreated; it ends before the
//            job's offset; an outbox reused row numbers; the next records are corrupt
//                                                   resume: continue there, or at a given offset
//   output   the topic was deleted, and perhaps recreated, while records for it are pending
//                                                   send: to the topic that now has the name
//                                                   drop: discard them
//
// An override is a row of _leat_rulings, with its author and reason. It is applied the next time
// the job opens its inputs and outputs, which a running job does immediately. The row then records
// the effect: which records were skipped, how many were sent. Existing results are kept.
#include "runtime/engine/admin_override.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/engine/input/input.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/restore/divergence.h"
#include "runtime/plan/editions/recompute_advice.h"
#include "runtime/plan/sinks/plan_sinks.h"

enum { RESULT_MAX = 400 };

// The stored positions of one topic, by partition.
struct stored_offsets {
    const char *topic;
    struct store_offset *was;
    int32_t n;
};

static int collect_offset(void *arg, const struct store_offset *o)
{
    struct stored_offsets *p = arg;

    if (strcmp(o->topic, p->topic) != 0)
        return 0;
    if (o->partition >= p->n) {
        p->was = heap_realloc(p->was, ((size_t)o->partition + 1) * sizeof *p->was);
        while (p->n <= o->partition)
            p->was[p->n++] = (struct store_offset){.next = -1};
    }
    p->was[o->partition] = *o;
    p->was[o->partition].topic = p->topic;
    return 0;
}

// Returns the watermark at which a new partition starts. A lower one would reopen closed windows.
static int64_t source_watermark(const struct stored_offsets *s)
{
    int64_t w = INT64_MAX;

    for (int32_t i = 0; i < s->n; i++)
        if (s->was[i].next >= 0 && s->was[i].watermark < w)
            w = s->was[i].watermark;
    return w == INT64_MAX ? INT64_MIN : w;
}

struct bounds {
    int64_t start, stable;
    bool same; // the topic was not recreated, so the job's stored offsets are valid
};

static int64_t resume_offset(int64_t from, const struct store_offset *was, const struct bounds *b)
{
    if (from >= 0)
        return from < b->start ? b->start : from > b->stable ? b->stable : from;
    if (from == RULING_FROM_LATEST)
        return b->stable;
    if (!b->same || was->next < b->start)
        return b->start;
    return was->next > b->stable ? b->stable : was->next;
}

static void describe_resume(struct buf *out, const struct store_offset *was, const struct bounds *b,
                            int64_t next)
{
    buf_printf(out, "%s%s/%d resumes at %lld", out->n ? "; " : "", was->topic, was->partition,
               (long long)next);
    if (was->next < 0 || !b->same || next == was->next)
        return;
    buf_printf(out, ", not at %lld", (long long)was->next);
    if (next > was->next)
        buf_printf(out, ": %lld %s skipped, offsets %lld to %lld", (long long)(next - was->next),
                   plural_of(next - was->next, "record is", "records are"), (long long)was->next,
                   (long long)next - 1);
    else if (next < b->stable)
        buf_append_str(out, ": records are read again");
}

// Tests whether the last record that the job read is still at the same offset. Returns 1, 0, or an
// error if a remote log cannot tell yet.
static int mark_is_valid(struct source *s, struct source_partition *log,
                         const struct store_offset *was, struct err *e)
{
    if (log->ops->resume == NULL || was->mark.sign == 0)
        return 1;
    int rc = log->ops->resume(log, was->mark, e);
    if (s->ops->forget != NULL)
        s->ops->forget(s, was->topic, 0);
    return rc == LEAT_ESTOPPED ? 0 : rc != 0 && log->ops->remote != NULL ? rc : 1;
}

static int64_t truncated_at(struct source_partition *log, const struct store_offset *was,
                            int64_t next)
{
    return input_truncated_at(
        log, &(struct source_place){.next = next, .epoch = was->epoch, .mark = was->mark});
}

// Identifies a request for the source, which remembers it for longer than the job's database may
// exist. The row id alone is used again in a new version and after a restore.
static int64_t request_of(const struct ruling *r)
{
    enum { ID_BITS = 20 };

    return (int64_t)(((uint64_t)r->at << ID_BITS) + (uint64_t)r->id);
}

struct repositioning {
    const struct override_context *c;
    const struct ruling *ruling; // the administrator's override; NULL for on_gap = "skip"
    struct stored_offsets stored_offsets;
    const struct plan_source *source;  // the job starts at the end if it has no stored position
    struct compaction_gaps *compacted; // each partition's compaction warning
    struct source_topic topic;
    struct store_offset *is; // the offsets at which the job will resume
    size_t n;
    int64_t n_skipped; // the number of records skipped
    bool is_replaced;  // the topic no longer has all records that the job has read
    struct buf result; // the description of the effect, stored with the override
};

// Clears the partition's warning about records that compaction removed before the job read them.
static int accept_compaction(struct repositioning *p, int32_t partition,
                             struct source_partition *log, struct err *e)
{
    struct compaction_gaps *c = &p->compacted[partition];

    if (p->ruling == NULL || log->ops->cleaned == NULL)
        return 0;
    *c = (struct compaction_gaps){.topic = p->stored_offsets.topic, .partition = partition};
    int rc = compaction_gaps_load(c, p->c->store, e);
    if (c->missed_end > 0)
        buf_printf(&p->result, "%s%s/%d continues without the records that compaction removed",
                   p->result.n ? "; " : "", c->topic, partition);
    compaction_gaps_accept(c, log->ops->cleaned(log));
    return rc;
}

// Reports what may be lost because a SQLite outbox gives the numbers below `end` to other rows. A
// table that has become shorter may be a restored one or a new one.
static void warn_of_reuse(struct repositioning *p, int64_t end, const struct bounds *b,
                          int64_t next)
{
    size_t before = p->result.n;

    if (p->source->outbox.path == NULL || next >= end || (b->same && end <= b->stable))
        return;
    if (p->ruling->from == RULING_FROM_HERE && next > b->start)
        buf_printf(&p->result,
                   "; rows below %lld count as read, so if the table was recreated, resume with "
                   "--from 1",
                   (long long)next);
    if (plan_has_sinks(p->c->plan))
        buf_printf(&p->result,
                   "; row numbers below %lld are reused, so a receiver discards a new row that has "
                   "the number, key and body of an earlier one, unless the sink sets `id`",
                   (long long)end);
    if (p->result.n > before)
        warn_job(CODE("delivery-id-reused"), p->c->plan->job, "%s", buf_cstr(&p->result));
}

// Reports that a topic gives offsets that the job has read to other records, under the same id.
static void warn_of_reused_offsets(struct repositioning *p)
{
    if (p->source->outbox.path != NULL || !plan_has_sinks(p->c->plan))
        return;
    buf_append_str(&p->result,
                   "; offsets are reused, so a receiver may discard a new record that has the "
                   "offset, key and body of a lost one, unless the sink sets `id`");
    warn_job(CODE("delivery-id-reused"), p->c->plan->job, "%s", buf_cstr(&p->result));
}

// Reports that the job, which was at `offset`, has missed deletions that its spool has purged.
static void warn_of_purge(struct repositioning *p, struct source_partition *log, int64_t offset)
{
    if (p->source->postgres.address == NULL || log->ops->has_lost_rows == NULL ||
        log->ops->has_lost_rows(log, offset, NULL) != LEAT_ESTOPPED)
        return;
    buf_printf(&p->result, "; rows whose deletions were purged remain until you %s",
               recompute_advice(p->c->plan));
    warn_job(CODE("outputs-stale"), p->c->plan->job, "%s", buf_cstr(&p->result));
}

static int reposition(struct repositioning *p, int32_t partition, struct source_partition *log,
                      struct err *e)
{
    struct store_offset was = {.topic = p->stored_offsets.topic,
                               .partition = partition,
                               .next = -1,
                               .epoch = -1,
                               .watermark = source_watermark(&p->stored_offsets),
                               .last_time = INT64_MIN};
    struct bounds b;
    int64_t next;
    int rc = log->ops->bounds(log, &b.start, &b.stable, e);

    if (rc != 0)
        return rc;
    if (partition < p->stored_offsets.n && p->stored_offsets.was[partition].next >= 0)
        was = p->stored_offsets.was[partition];
    b.same = was.next >= 0 && input_is_same_topic(was.topic_id, &p->topic);
    int holds = b.same ? mark_is_valid(p->c->source, log, &was, e) : 0;
    if (holds < 0)
        return holds;
    // A remote topic with an unchanged id was truncated, not recreated, so the offsets stay valid.
    bool same_id = uuid_eq(was.topic_id, p->topic.id);
    b.same = holds || (p->topic.remote && same_id && !uuid_is_zero(p->topic.id));
    if (p->stored_offsets.n == 0) {
        was.next = p->source->from_latest ? b.stable : b.start;
        b.same = true;
    }
    if (p->ruling == NULL && (!b.same || was.next >= b.start))
        return 0;
    next = resume_offset(p->ruling != NULL ? p->ruling->from : RULING_FROM_HERE, &was, &b);
    if (p->ruling != NULL && p->ruling->from == RULING_FROM_HERE && b.same)
        next = resume_offset(truncated_at(log, &was, next), &was, &b);
    if (p->ruling != NULL && p->ruling->from == RULING_FROM_HERE && log->ops->past_damage != NULL)
        next = resume_offset(log->ops->past_damage(log, next), &was, &b);
    if (holds && same_id && next == was.next && truncated_at(log, &was, next) == next)
        return 0;
    if (was.next >= 0 || next > 0) // otherwise see RULING_NEW_PARTITIONS
        describe_resume(&p->result, &was, &b, next);
    if (was.next > 0 && p->stored_offsets.n > 0 &&
        (!holds || was.next > b.stable || truncated_at(log, &was, was.next) < was.next)) {
        if (same_id && !p->is_replaced)
            warn_of_reused_offsets(p);
        p->is_replaced = true;
    }
    if (p->ruling != NULL)
        warn_of_reuse(p, was.next, &b, next);
    if (holds)
        warn_of_purge(p, log, was.next);
    if (b.same && next > was.next)
        p->n_skipped += next - was.next;
    was.topic_id = p->topic.id;
    was.next = next;
    was.epoch = input_current_epoch(log);
    was.mark = (struct source_mark){0};
    p->is[p->n++] = was;
    return 0;
}

static int write_offsets(void *arg, struct store *s, struct store_commit *commit, struct err *e)
{
    struct repositioning *p = arg;
    struct ruling own = {.kind = RULING_RESUME,
                         .topic = bytes_str(p->stored_offsets.topic),
                         .reason = BYTES_LIT("on_gap = \"skip\""),
                         .from = RULING_FROM_HERE};
    int64_t n_skipped = 0, id = p->ruling != NULL ? p->ruling->id : 0;
    const char *harmless = p->n > 0 ? RULING_NEW_PARTITIONS : RULING_NO_EFFECT;
    int rc = 0;

    commit->offsets = p->is;
    commit->n_offsets = p->n;
    if (p->ruling == NULL) {
        rc = s->ops->ruling_add(s, &own, e);
        id = own.id;
    }
    for (int32_t k = 0; k < p->topic.n_partitions && rc == 0; k++)
        rc = compaction_gaps_write(&p->compacted[k], s, e);
    if (rc == 0)
        rc = s->ops->ruling_done(s, id, p->result.n ? buf_cstr(&p->result) : harmless, e);
    if (rc == 0 && p->is_replaced)
        rc = s->ops->number_put(s, NUMBER(REPLACED, p->stored_offsets.topic), 1, e);
    if (rc == 0)
        rc = s->ops->number_get(s, NUMBER(PASSED_OVER), &n_skipped, e);
    if (rc >= 0 && p->n_skipped > 0)
        rc = s->ops->number_put(s, NUMBER(PASSED_OVER), n_skipped + p->n_skipped, e);
    return rc < 0 ? rc : 0;
}

static int reposition_all(struct repositioning *p, struct err *e)
{
    const struct source_ops *ops = p->c->source->ops;
    int rc;

    if (p->ruling != NULL && ops->forget != NULL) // clear the source's remembered error
        ops->forget(p->c->source, p->stored_offsets.topic, request_of(p->ruling));
    rc = ops->topic(p->c->source, p->stored_offsets.topic, &p->topic, e);
    if (rc == 0)
        rc = p->c->store->ops->offsets(p->c->store, collect_offset, &p->stored_offsets, e);
    if (rc != 0 || (p->stored_offsets.n == 0 && p->ruling == NULL))
        return rc;
    input_select_partitions(p->c->plan, p->source, &p->topic);
    p->compacted = heap_zalloc((size_t)p->topic.n_partitions * sizeof *p->compacted);
    p->is = heap_alloc((size_t)p->topic.n_partitions * sizeof *p->is);
    for (int i = 0; rc == 0 || rc == LEAT_EAGAIN; i++) {
        int32_t k = source_topic_partition(&p->topic, i);
        if (k < 0)
            break;
        struct source_partition *log =
            ops->open(p->c->source, p->stored_offsets.topic, p->topic.id, k);
        int placed = reposition(p, k, log, e);

        if (placed == 0)
            placed = accept_compaction(p, k, log, e);
        rc = placed != 0 ? placed : rc;
        log->ops->close(log);
    }
    if (rc != 0 || (p->n == 0 && p->ruling == NULL))
        return rc;
    return job_transact(
        p->c->job, &(struct job_transaction){.now = p->c->now, .write = write_offsets, .arg = p},
        e);
}

static int override_input(const struct override_context *c, const struct plan_source *s,
                          struct err *e)
{
    struct ruling r;
    struct repositioning p = {.c = c, .stored_offsets = {.topic = s->topic}, .source = s};
    int rc = c->store->ops->ruling_get(c->store, false, s->topic, &r, e);

    if (rc < 0 || (rc == 0 && !s->skip_gaps))
        return rc;
    p.ruling = rc == 1 ? &r : NULL;
    rc = reposition_all(&p, e);
    heap_free(p.stored_offsets.was);
    heap_free(p.is);
    heap_free(p.compacted);
    buf_deinit(&p.result);
    return rc == LEAT_ENOTFOUND ? 0 : rc; // a missing topic is reported later, by inputs_open
}

// Tells the source of all pending overrides before it acts on the first, since several inputs may
// share a connection. None of them was meant for a problem that only the first one uncovers.
static int announce_overrides(const struct override_context *c, struct err *e)
{
    for (const struct plan_node *n = c->plan->nodes; n < c->plan->nodes + c->plan->n_nodes; n++) {
        struct ruling r;

        if (n->kind != NODE_SOURCE || c->source->ops->forget == NULL)
            continue;
        int rc = c->store->ops->ruling_get(c->store, false, n->source.topic, &r, e);
        if (rc < 0)
            return rc;
        if (rc == 1)
            c->source->ops->forget(c->source, n->source.topic, request_of(&r));
    }
    return 0;
}

int override_inputs(const struct override_context *c, struct err *e)
{
    if (c->store->ops->ruling_get == NULL)
        return 0;

    int rc = announce_overrides(c, e);
    for (int i = 0; i < c->plan->n_nodes && rc == 0; i++)
        if (c->plan->nodes[i].kind == NODE_SOURCE)
            rc = override_input(c, &c->plan->nodes[i].source, e);
    return rc;
}

int override_outputs(const struct override_context *c, struct outputs *o, struct err *e)
{
    const struct store_ops *ops = c->store->ops;

    for (int i = 0; i < o->n_dests && ops->outbox_earlier != NULL; i++) {
        struct output_dest *d = &o->dests[i];
        struct outbox_address to = {
            .topic = d->topic, .id = d->id, .n_partitions = d->n_partitions, .now = c->now};
        struct ruling r;
        struct uuid earlier;
        int rc;

        if (!ops->outbox_earlier(c->store, d->topic, d->id, &earlier))
            continue;
        rc = ops->ruling_get(c->store, true, d->topic, &r, e);
        if (rc == 1) {
            to.ruling = &r;
            rc = ops->outbox_readdress(c->store, &to, e);
        } else if (rc == 0) {
            d->id = earlier;
        }
        if (rc < 0)
            return rc;
    }
    return 0;
}
