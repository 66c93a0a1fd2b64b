// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/output/fencing.h"

#include "runtime/base/array.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/minmax.h"
#include "runtime/base/plural.h"
#include "runtime/base/trace.h"
#include "runtime/engine/entities/command_topics.h"
#include "runtime/engine/restore/restore_decision.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/restore/lost_database.h"
#include "runtime/engine/output/routed_topics.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_sinks.h"

// Commands are candidates for this much longer, since a saga may have been behind in a partition.
// Other records are not: an older one could be taken for a new one that equals it.
enum { COMMAND_DISORDER_MS = 60 * 1000 };

struct closing {
    int64_t id;
    const char *result;
};

static int write_result(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    const struct closing *closing = arg;

    (void)c;
    return s->ops->ruling_done(s, closing->id, closing->result, e);
}

static int close_override(const struct override_context *about, const char *topic,
                          const char *result, struct err *e)
{
    struct ruling r;
    int rc = about->store->ops->ruling_get(about->store, true, topic, &r, e);

    if (rc != 1)
        return rc;

    struct closing closing = {r.id, result};
    struct job_transaction t = {.now = about->now, .write = write_result, .arg = &closing};
    return job_transact(about->job, &t, e);
}

// Marks the outbox rows that a topic already has as published. If no rows remain, the pending
// administrator's override for the topic is closed, so that it cannot apply to later rows.
static int prepare_override(const struct override_context *about, const struct publisher_claim *c,
                            const char *topic, struct err *e)
{
    struct store *s = about->store;
    bool waits = false;
    int rc = 0;

    for (size_t i = 0; i < c->n_marks && rc == 0; i++) {
        const struct publisher_mark *m = &c->marks[i];

        if (strcmp(m->topic, topic) != 0)
            continue;
        waits = waits || m->published < m->made;
        rc = s->ops->outbox_mark(s, m->id, m->partition, m->published - 1, e);
    }
    return rc != 0 || waits ? rc : close_override(about, topic, "nothing to do", e);
}

void fencing_reset(struct fencing *c)
{
    readback_deinit(&c->readback);
    for (size_t i = 0; i < c->n_mismatches; i++)
        heap_free((char *)(uintptr_t)c->mismatches[i].there.topic);
    heap_free(c->mismatches);
    *c = (struct fencing){0};
}

struct attempt {
    struct fencing *claim;
    const struct override_context *job;
    struct publisher *publisher;
    struct publisher_claim request;
    struct ruling ruling;
    bool matches;
    const struct published_position *lost; // the position of a lost database, or NULL
};

// Returns the record counts of the partition in `of`, adding zero counts if the database has none.
static struct publisher_mark *mark_of(struct publisher_claim *request,
                                      const struct publisher_mark *of)
{
    for (size_t i = 0; i < request->n_marks; i++)
        if (request->marks[i].partition == of->partition && uuid_eq(request->marks[i].id, of->id))
            return &request->marks[i];
    request->marks = heap_realloc(request->marks, (request->n_marks + 1) * sizeof *request->marks);
    request->marks[request->n_marks] =
        (struct publisher_mark){of->topic, of->id, of->partition, 0, 0};
    return &request->marks[request->n_marks++];
}

// Returns how many records the position of a lost database counts for the partition.
static int64_t lost_count(const struct attempt *a, const struct publisher_mark *m)
{
    const struct publisher_mark *count =
        a->lost != NULL ? published_position_count(a->lost, m) : NULL;

    return count != NULL ? count->made : 0;
}

static void add_mismatch(struct attempt *a, const struct publisher_mark *known, int64_t rows)
{
    struct fencing *c = a->claim;
    int64_t passed = plan_is_reply_topic(a->job->plan, known->topic) ? 0 : lost_count(a, known);

    if (a->lost != NULL && matching_reads_history(a->job->plan))
        passed = min_i64(passed, max_i64(rows - MATCHING_HISTORY_MAX, 0));
    struct published_range s = {
        {heap_strdup(known->topic), known->id, known->partition, rows, rows},
        max_i64(known->made, min_i64(passed, rows))};

    ARRAY_PUSH(c->mismatches, c->n_mismatches, c->mismatches_cap, s);
}

// --- comparing ---

// Checks invariant 4 of jobs/restore/restore.h.
static int compare_partition(struct attempt *a, const struct publisher_mark *m, struct err *e)
{
    struct publisher_mark near = *m;
    const char *job = a->job->plan->job;

    near.made = max_i64(m->made, lost_count(a, m));
    int64_t rows = a->publisher->ops->count(a->publisher, a->job->store->producer_id, &near);
    if (rows < 0 && a->lost != NULL)
        return err_set(e, LEAT_EBUSY, "output %s/%d is not available", m->topic, m->partition);
    if (rows < 0 || (m->published <= rows && rows <= m->made))
        return 0;
    if (rows < m->published && !a->request.accepts)
        return err_set_tagged(
            e, LEAT_ESTOPPED, ERR_TAG_OUTPUT_MISMATCH,
            "the job has published %lld record%s to %s/%d, which has only %lld: is the "
            "topic from an older backup than the job database? Restore both from one "
            "backup, or continue without the rest: `leat outbox accept %s --reason ...`",
            COUNTED(m->published), m->topic, m->partition, (long long)rows, job);
    // The job applies the events that its database lacks, so it does not publish them again.
    if (!a->request.accepts && !a->matches && !plan_is_event_topic(a->job->plan, m->topic))
        return err_set_tagged(e, LEAT_ESTOPPED, ERR_TAG_DATABASE_OLDER, PUBLISHER_FILE_IS_OLDER,
                              BYTES_FMT(bytes_str(m->topic)), m->partition, (long long)rows,
                              (long long)m->made, job, job);
    add_mismatch(a, m, rows);
    return 0;
}

static int compare_with_log(struct attempt *a, struct outputs *o, struct err *e)
{
    int rc = outputs_open(o, a->publisher, e);

    fencing_reset(a->claim);
    for (int i = 0; i < o->n_dests; i++)
        for (int32_t k = 0; rc == 0 && k < o->dests[i].n_partitions; k++) {
            struct publisher_mark of = {o->dests[i].topic, o->dests[i].id, k, 0, 0};

            rc = compare_partition(a, mark_of(&a->request, &of), e);
        }
    return rc;
}

static void take_counts(struct attempt *a)
{
    for (size_t i = 0; i < a->claim->n_mismatches; i++)
        *mark_of(&a->request, &a->claim->mismatches[i].there) = a->claim->mismatches[i].there;
}

static int claim_with_mismatches(struct attempt *a, struct err *e)
{
    take_counts(a);
    return a->publisher->ops->claim(a->publisher, &a->request, e);
}

static int claim_external(struct attempt *a, const struct outputs *o, struct err *e)
{
    struct publisher_claim *request = &a->request;
    struct store *s = a->job->store;

    request->n_outputs = (size_t)o->n_dests;
    request->outputs = arena_zalloc(&request->arena, request->n_outputs * sizeof *request->outputs);
    for (size_t i = 0; i < request->n_outputs; i++) {
        int ruled = s->ops->ruling_get(s, true, o->dests[i].topic, &(struct ruling){0}, e);

        if (ruled < 0)
            return ruled;
        request->outputs[i] = (struct publisher_output){.topic = o->dests[i].topic, .ruled = ruled};
    }
    int rc = claim_with_mismatches(a, e);
    if (rc != LEAT_ESTOPPED || !a->matches || a->claim->n_mismatches > 0)
        return rc;
    for (size_t i = 0; i < request->n_counted; i++) {
        const struct publisher_mark *known = mark_of(request, &request->counted[i]);

        if (request->counted[i].made > known->made)
            add_mismatch(a, known, request->counted[i].made);
    }
    if (a->claim->n_mismatches == 0)
        return rc;
    a->publisher->ops->release(a->publisher);
    return claim_with_mismatches(a, e);
}

// --- applying overrides ---

// Tests whether the job will produce the records again.
static bool is_reproduced(const struct attempt *a, const struct outputs *o,
                          const struct published_range *s)
{
    int kinds = routed_topics_kinds(o, s->there.topic);

    if (a->lost != NULL && (kinds < 0 || (kinds & OUTPUT_PACED)))
        return false;
    return s->there.made > s->known && !plan_is_event_topic(a->job->plan, s->there.topic);
}

static int note_newest(void *arg, const struct store_offset *o)
{
    int64_t *newest = arg;

    *newest = max_i64(*newest, min_i64(o->last_time, o->read_at));
    return 0;
}

// Gives the time of the newest input record that the database or the lost one's position has.
static int newest_input(const struct attempt *a, int64_t *newest, struct err *e)
{
    *newest = INT64_MIN + COMMAND_DISORDER_MS;
    if (a->lost == NULL)
        return a->job->store->ops->offsets(a->job->store, note_newest, newest, e);
    for (size_t i = 0; i < a->lost->n_offsets; i++)
        (void)note_newest(newest, &a->lost->offsets[i]);
    return 0;
}

// Tests whether the topic may have others' records among the job's own. Changes of rows are left
// out, since they can return to an earlier value with the same timestamp.
static bool needs_candidates(const struct attempt *a, const struct outputs *o, const char *topic)
{
    int dest = outputs_dest(o, topic);

    return a->publisher->ops->claim != NULL && !a->claim->readback.by_row && dest >= 0 &&
           o->dests[dest].kinds == 0;
}

static int write_readback(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    const struct readback *r = arg;
    int rc = s->ops->number_put(s, NUMBER(REPEATS_NEWEST), r->newest, e);

    (void)c;
    return rc == 0 ? s->ops->number_put(s, NUMBER(REPEATS_OWN), r->n_own, e) : rc;
}

static int read_back(struct attempt *a, const struct outputs *o, struct err *e)
{
    struct fencing *c = a->claim;

    c->readback.plan = a->job->plan;
    c->readback.source = a->job->source;
    c->readback.producer_id = a->job->store->producer_id;
    int64_t newest = 0;
    int decided = restore_decision_is_stored(a->job->store, e);
    int read = decided >= 0 ? newest_input(a, &newest, e) : decided;
    if (read < 0)
        return read;
    c->readback.by_row = a->lost != NULL ? matching_uses_row_ids(a->job->plan)
                                         : restore_outputs_of(a->job->plan, false) == RESTORE_ROWS;
    c->readback.allows_gone = a->lost != NULL || decided;
    c->readback.also_by_value = !c->readback.allows_gone;
    for (; c->n_read < c->n_mismatches; c->n_read++) {
        struct err why = {0};
        const struct published_range *s = &c->mismatches[c->n_read];

        c->readback.wants_candidates = needs_candidates(a, o, s->there.topic);
        c->readback.candidates_from =
            newest - (command_topics_contain(bytes_str(s->there.topic)) ? COMMAND_DISORDER_MS : 0);
        int rc = is_reproduced(a, o, s) ? readback_add(&c->readback, s, &why) : 0;

        if (rc != 0)
            return err_set_tagged(
                e, rc, ERR_TAG_OUTPUT_MISMATCH,
                "%.365s. `leat outbox accept %s --reason ...` publishes the records again",
                why.text, a->job->plan->job);
    }
    if (a->lost == NULL && c->readback.n_gone > 0)
        trace_job(TRACE_INFO, plan_instance(a->job->plan),
                  "as decided, records may repeat: its topics have deleted %lld of them%s",
                  (long long)c->readback.n_gone, c->readback.by_row ? ", or they have no id" : "");
    struct job_transaction t = {.now = a->job->now, .write = write_readback, .arg = &c->readback};
    return c->readback.n_found > 0 ? job_transact(a->job->job, &t, e) : 0;
}

static int align(struct attempt *a, struct err *e)
{
    struct fencing *c = a->claim;
    struct readback *r = &c->readback;
    size_t n = r->n_found + r->n_candidates;

    ARRAY_RESERVE(r->found, r->found_cap, n);
    for (size_t i = 0; i < r->n_candidates; i++)
        r->found[r->n_found + i] = r->candidates[i];
    struct publisher_mark *counts =
        arena_alloc(&a->request.arena, c->n_mismatches * sizeof *counts);
    struct outbox_alignment to = {.counts = counts,
                                  .n_counts = c->n_mismatches,
                                  .repeats = r->found,
                                  .n_repeats = n,
                                  .n_candidates = r->n_candidates,
                                  .ruling = &a->ruling,
                                  .result = "the job continues from the state in its database",
                                  .now = a->job->now};

    for (size_t i = 0; i < c->n_mismatches; i++)
        counts[i] = c->mismatches[i].there;
    if (a->matches)
        to.result = arena_printf(&a->request.arena, "%zu %s not published again", r->n_found,
                                 r->n_found == 1 ? "record was already published, and is"
                                                 : "records were already published, and are");
    if (a->matches && r->by_row && r->n_found > 0) {
        to.result = arena_printf(&a->request.arena,
                                 "%s. A new row that reuses such a record's id and key may be "
                                 "withheld too",
                                 to.result);
        trace_job(TRACE_INFO, plan_instance(a->job->plan), "%s", to.result);
    }
    return a->job->store->ops->outbox_align(a->job->store, &to, e);
}

static int attempt_run(struct attempt *a, struct outputs *o, struct err *e)
{
    int rc = a->publisher->ops->claim != NULL ? claim_external(a, o, e) : compare_with_log(a, o, e);

    if (rc == 0 && a->matches)
        rc = read_back(a, o, e);
    if (rc == 0 && a->lost != NULL) {
        take_counts(a);
        rc = lost_database_found(a->job->job, &a->request, a->claim->readback.n_gone, e);
    }
    if (rc == 0 && (a->matches || a->request.accepts || a->claim->n_mismatches > 0))
        rc = align(a, e);
    for (size_t i = 0; i < a->request.n_outputs && rc == 0; i++)
        if (a->request.outputs[i].ruled)
            rc = prepare_override(a->job, &a->request, a->request.outputs[i].topic, e);
    return rc;
}

// Counts the records that the outputs have and the database lacks, without events.
static int64_t count_published(struct attempt *a, const struct outputs *o)
{
    struct publisher *p = a->publisher;
    int64_t n = 0;

    for (size_t i = 0; i < a->request.n_counted; i++) {
        const struct publisher_mark *there = &a->request.counted[i];

        if (!plan_is_event_topic(a->job->plan, there->topic))
            n += max_i64(there->made - mark_of(&a->request, there)->made, 0);
    }
    for (int i = 0; i < o->n_dests && p->ops->claim == NULL; i++)
        for (int32_t k = 0; k < o->dests[i].n_partitions; k++) {
            struct publisher_mark of = {o->dests[i].topic, o->dests[i].id, k, 0, 0};
            const struct publisher_mark *m = mark_of(&a->request, &of);

            if (!plan_is_event_topic(a->job->plan, m->topic))
                n += max_i64(p->ops->count(p, a->job->store->producer_id, m) - m->made, 0);
        }
    return n;
}

int fencing_outputs(struct fencing *c, const struct override_context *job, struct outputs *o,
                    struct publisher *p, struct err *e)
{
    struct store *s = job->store;
    struct attempt a = {c, job, p, .request.incarnation = lost_database_incarnation(job->job),
                        .lost = lost_database_position(job->job)};
    int rc = s->ops->ruling_get(s, true, RULING_ALL_OUTPUTS, &a.ruling, e);

    if (rc < 0)
        return rc;
    a.request.accepts = rc == 1 && a.ruling.kind == RULING_ACCEPT;
    a.matches = (rc == 1 && a.ruling.kind == RULING_MATCH) || a.lost != NULL;
    arena_init(&a.request.arena);
    a.request.marks = s->ops->outbox_marks(s, &a.request.n_marks);
    for (size_t i = 0; i < a.request.n_marks; i++) // copy the names, which outbox_align frees
        a.request.marks[i].topic = arena_strdup(&a.request.arena, a.request.marks[i].topic);
    rc = attempt_run(&a, o, e);
    bool is_older = rc == LEAT_ESTOPPED && e->tag == ERR_TAG_DATABASE_OLDER && a.lost == NULL;
    int64_t n_published = is_older ? count_published(&a, o) : 0;
    heap_free(a.request.marks);
    arena_deinit(&a.request.arena);
    if (rc != 0 && rc != LEAT_ESTOPPED)
        return rc;
    fencing_reset(c);
    c->n_published = n_published;
    // Close the administrator's override even if it failed, so it cannot apply to a later mismatch.
    int last = rc == 0 ? s->ops->number_get(s, NUMBER(REPEATS_LEFT), &c->repeats, e)
                       : close_override(job, RULING_ALL_OUTPUTS, "the job has stopped again", e);
    return last < 0 ? last : rc;
}
