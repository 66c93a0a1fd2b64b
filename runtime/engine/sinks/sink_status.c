// SPDX-License-Identifier: Apache-2.0
//
// Derives the status of a job's sinks, and their backpressure, from the queues' counters.
#include <stdio.h>

#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/sinks/backfill.h"
#include "runtime/engine/sinks/job_sinks.h"
#include "runtime/engine/sinks/sink_queue.h"
#include "runtime/plan/sinks/plan_sinks.h"

// Limit QUEUE_ROWS_MAX (Connectors, count): Deliveries in the queue of one sink, parked ones
// included. At this limit, the job stops reading until the sink has caught up.
// Limit QUEUE_BYTES_MAX (Connectors, bytes): The size of one sink's queue. At this limit, the job
// stops reading until the sink has caught up.
enum { QUEUE_ROWS_MAX = 1000000, QUEUE_BYTES_MAX = 1 << 30, SMALL_QUEUE_ROWS = 8 };
enum { FAILING_KEYS_MIN = 100 }; // from this number on, a sink that runs reports them

static bool is_full(const struct sink_queue *q)
{
    int64_t rows_max = fail_switch("small_sink_queue") ? SMALL_QUEUE_ROWS : QUEUE_ROWS_MAX;

    return q->row.queued >= rows_max || q->row.bytes >= QUEUE_BYTES_MAX;
}

// Tests whether the queues may hold the job back. A version in shadow mode adds nothing to them.
// The first step after a switch must run in any case: until it has queued what the old version had
// parked, a pull sink does not start, and no other version can take over.
static bool limits_apply(const struct job *j)
{
    return j->sinks != NULL && !j->mode.suppresses_output && !j->just_promoted;
}

bool job_sinks_are_full(const struct job *j, struct err *why)
{
    for (size_t i = 0; limits_apply(j) && i < j->sinks->n; i++) {
        const struct sink_queue *q = &j->sinks->queues[i];

        if (!is_full(q))
            continue;
        (void)err_set_tagged(why, LEAT_EBUSY, ERR_TAG_SINK_FULL,
                             "the queue of sink %.*s is full (%lld deliveries, %lld MiB): the job "
                             "continues when the sink accepts some; see `leat outbox %s`",
                             BYTES_FMT(q->name), (long long)q->row.queued,
                             (long long)(q->row.bytes >> 20), j->plan->job);
        return true;
    }
    return false;
}

// The parked keys of a sink take no memory, and the queue's limits bound them. They therefore
// stop the other keys only if the job asks for that, or lacks RULE_SINK_ERRORS.
int64_t job_sinks_parked(const struct job *j)
{
    int64_t n = 0;

    for (size_t i = 0; limits_apply(j) && j->plan->errors.limits_deliveries && i < j->sinks->n; i++)
        n += j->sinks->queues[i].row.parked;
    return n;
}

// Fills in what the scheduler knows. Returns whether nothing is left that it could send.
static bool describe_push(const struct job *j, const struct sink_queue *q, struct sink_status *out)
{
    const struct scheduler *s = &q->scheduler;
    int64_t failing = window_failing(&s->window);

    out->in_flight = s->in_flight;
    out->failures = q->failures;
    if (s->breaker.open || s->hold.until > j->ran) {
        out->state = s->breaker.open ? SINK_BREAKER_OPEN : SINK_WAITING;
        snprintf(out->why, sizeof out->why, "%s", q->error);
    } else if (failing >= FAILING_KEYS_MIN) {
        snprintf(out->why, sizeof out->why, "%lld keys wait for a retry: %.*s", (long long)failing,
                 ERR_TEXT_MAX - 64, out->last_error);
    }
    return q->row.queued == 0 ||
           (!q->stale && window_is_idle(&s->window) && s->window.cursor >= j->sinks->last_seq);
}

static bool describe_pull(struct sink_queue *q, struct sink_status *out)
{
    struct sink_pull_status s = {0};

    q->sink->ops->status(q->sink, &s);
    out->pending = s.pending;
    out->claim = s.claim;
    out->mirrors = s.mirrors;
    out->failures = s.failures;
    if (s.needs_operator || s.why[0] != 0)
        out->state = s.needs_operator ? SINK_NEEDS_OPERATOR : SINK_WAITING;
    snprintf(out->why, sizeof out->why, "%s", s.why[0] != 0 ? s.why : s.warning);
    return (s.idle && !q->notify_due) || s.needs_operator;
}

// Returns whether the sink has done all that it can without an operator.
static bool describe(const struct job *j, struct sink_queue *q, struct sink_status *out)
{
    bool has_newer = q->error_at > q->row.last_error_at;

    *out = (struct sink_status){.kind = plan_node_sink_kind(q->node),
                                .backfill = backfill_status_of(q->backfill),
                                .queued = q->row.queued,
                                .bytes = q->row.bytes,
                                .parked = q->row.parked,
                                .oldest_at = q->row.oldest_at,
                                .full = is_full(q),
                                .last_error_at = has_newer ? q->error_at : q->row.last_error_at,
                                .delivered = q->totals.delivered,
                                .dead_letters = q->totals.dead_letters};
    snprintf(out->name, sizeof out->name, "%.*s", BYTES_FMT(q->name));
    snprintf(out->last_error, sizeof out->last_error, "%s",
             has_newer ? q->error : q->row.last_error);

    bool done = q->pulls ? describe_pull(q, out) : describe_push(j, q, out);
    done = done && (out->backfill.state != BACKFILL_RUNNING || q->row.queued > 0);
    if (q->row.paused[0] != 0) {
        out->state = SINK_PAUSED;
        snprintf(out->why, sizeof out->why, "%s", q->row.paused);
        done = out->in_flight == 0;
    }
    return done && !sink_has_results(q);
}

void job_sinks_report(struct job *j, struct job_status *s)
{
    for (size_t i = 0; j->sinks != NULL && i < j->sinks->n; i++) {
        struct sink_queue *q = &j->sinks->queues[i];
        struct sink_status status;
        bool done = describe(j, q, &status);

        pthread_mutex_lock(&j->lock);
        j->sinks->status[i] = status;
        pthread_mutex_unlock(&j->lock);
        if (j->mode.suppresses_output)
            continue;
        s->parked += q->row.parked + q->row.retrying;
        s->parked_final += q->row.parked;
        s->parked_retry += q->row.retrying;
        s->done = s->done && done;
    }
}

int job_sink_request(struct job *j, const char *sink, enum mirror_request request,
                     struct mirror_status *out, struct err *e)
{
    for (size_t i = 0; j->sinks != NULL && i < j->sinks->n; i++) {
        struct sink *s = j->sinks->queues[i].sink;

        if (bytes_eq_str(j->sinks->queues[i].name, sink) && s->ops->request != NULL)
            return s->ops->request(s, request, out, e);
    }
    return err_set(e, LEAT_ENOTFOUND, "job %s has no PostgreSQL sink %s", j->plan->job, sink);
}

int job_sink_repair(struct job *j, const char *sink, const struct job_transaction *record,
                    struct mirror_status *out, struct err *e)
{
    if (j->mode.suppresses_output || job_is_at_rest(j))
        return err_set(e, LEAT_EBUSY, "the job is switching over to another version");
    int rc = job_sink_request(j, sink, MIRRORS_COMPARE, out, e); // so that no refusal is recorded
    if (rc >= 0)
        rc = job_transact(j, record, e);
    return rc == 0 ? job_sink_request(j, sink, MIRRORS_REPAIR, out, e) : rc;
}

struct sink_status *job_sink_status(struct job *j, size_t *n)
{
    *n = j->sinks != NULL ? j->sinks->n : 0;
    if (*n == 0)
        return NULL;

    struct sink_status *out = heap_alloc(*n * sizeof *out);
    pthread_mutex_lock(&j->lock);
    memcpy(out, j->sinks->status, *n * sizeof *out);
    pthread_mutex_unlock(&j->lock);
    return out;
}
