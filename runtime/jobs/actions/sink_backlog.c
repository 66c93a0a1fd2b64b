// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/actions/sink_backlog.h"

#include "runtime/base/heap.h"
#include "runtime/engine/sinks/backfill_store.h"
#include "runtime/jobs/hosted_job.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/record/json_put.h"

struct sink_list sink_backlog_of_job(const struct hosted_job *j, struct arena *a)
{
    struct sink_list list = {0};
    struct job *job = hosted_job_engine(j);
    struct sink_status *sinks = job != NULL ? job_sink_status(job, &list.n) : NULL;

    if (sinks == NULL)
        return (struct sink_list){0};
    list.items = arena_alloc(a, list.n * sizeof *sinks);
    memcpy(list.items, sinks, list.n * sizeof *sinks);
    heap_free(sinks);
    return list;
}

const char *sink_kind_word(enum sink_kind kind)
{
    return kind == SINK_POSTGRES ? "postgres" : "http";
}

static void explain_state(const struct sink_status *s, const char *job, struct buf *out)
{
    buf_append_str(out, s->why);
    if (s->state == SINK_PAUSED)
        buf_printf(out, "; `leat outbox resume %s %s` resumes it", job, s->name);
    if (s->state == SINK_PAUSED && strcmp(s->why, SINK_PAUSED_BY_RESTORE) == 0)
        buf_append_str(out, ", and `leat restore --finish` all that waits");
}

static void explain_backfill(const struct sink_status *s, const char *job, struct buf *out)
{
    const struct backfill_status *b = &s->backfill;

    if (b->state != BACKFILL_RUNNING && b->state != BACKFILL_FAILED)
        return;
    buf_printf(out, "%sbackfill%s: %lld of %lld rows read", out->n > 0 ? "; " : "",
               b->state == BACKFILL_FAILED ? " incomplete" : "", (long long)b->rows,
               (long long)b->total);
    if (b->failed > 0)
        buf_printf(out, ", %lld failed", (long long)b->failed);
    if (b->state == BACKFILL_RUNNING &&
        (s->queued >= BACKFILL_QUEUE_ROWS_MAX || s->bytes >= BACKFILL_QUEUE_BYTES_MAX))
        buf_append_str(out, "; it continues when queued deliveries are sent or skipped");
    if (b->state == BACKFILL_FAILED)
        buf_printf(out,
                   " (%s); run `leat outbox backfill %s %s` again, or dismiss it with --cancel",
                   b->error, job, s->name);
}

// Appends what is wrong with a sink, if anything is, and what to do.
static void explain(const struct sink_status *s, const char *job, struct buf *out)
{
    size_t start = out->n;

    explain_state(s, job, out);
    if (s->mirrors.drift[0] != 0)
        buf_printf(out, "%s%s; `leat outbox repair %s %s` writes the job's rows again",
                   out->n > start ? "; " : "", s->mirrors.drift, job, s->name);
    if (s->parked > 0)
        buf_printf(out, "%s%lld parked (see `leat dlq list %s`)", out->n > start ? "; " : "",
                   (long long)s->parked, job);
    if (s->queued + s->pending > 0 && s->last_error[0] != 0 && s->last_error_at >= s->oldest_at &&
        strstr(s->why, s->last_error) == NULL)
        buf_printf(out, "%slast error: %s", out->n > start ? "; " : "", s->last_error);
}

void sink_backlog_put_mirrors(const struct mirror_status *m, struct buf *out)
{
    if (m->count == 0)
        return;
    json_put_open(out, "mirrors", '{');
    json_put_int(out, "count", m->count);
    json_put_int(out, "not_compared", m->not_compared);
    json_put_text(out, "why_not_compared", m->obstacle[0] != 0 ? m->obstacle : NULL);
    json_put_time(out, "compared_at", m->compared_at != 0 ? m->compared_at : INT64_MIN);
    json_put_int(out, "missing", m->missing);
    json_put_int(out, "extra", m->extra);
    json_put_int(out, "changed", m->changed);
    json_put_text(out, "drift", m->drift[0] != 0 ? m->drift : NULL);
    json_put_close(out, '}');
}

static void put_fields(const struct sink_status *s, const char *job, struct buf *out)
{
    static const char *const states[] = {
        [SINK_RUNNING] = "running",
        [SINK_WAITING] = "waiting",
        [SINK_BREAKER_OPEN] = "breaker-open",
        [SINK_PAUSED] = "paused",
        [SINK_NEEDS_OPERATOR] = "needs-operator",
    };
    struct buf why = BUF_EMPTY;

    explain(s, job, &why);
    explain_backfill(s, job, &why);
    json_put_text(out, "sink", s->name);
    json_put_text(out, "kind", sink_kind_word(s->kind));
    json_put_text(out, "state", states[s->state]);
    json_put_text(out, "why", why.n > 0 ? buf_cstr(&why) : NULL);
    json_put_int(out, "queued", s->queued);
    json_put_int(out, "bytes", s->bytes);
    json_put_int(out, "pending", s->pending);
    json_put_int(out, "in_flight", s->in_flight);
    json_put_int(out, "parked", s->parked);
    json_put_time(out, "since", s->oldest_at != 0 ? s->oldest_at : INT64_MIN);
    json_put_bool(out, "full", s->full);
    if (s->backfill.state != BACKFILL_NONE) {
        json_put_open(out, "backfill", '{');
        backfill_status_put(&s->backfill, out);
        json_put_close(out, '}');
    }
    json_put_text(out, "last_error", s->last_error[0] != 0 ? s->last_error : NULL);
    json_put_time(out, "last_error_at", s->last_error[0] != 0 ? s->last_error_at : INT64_MIN);
    json_put_int(out, "delivered", s->delivered);
    json_put_int(out, "failures", s->failures);
    sink_backlog_put_mirrors(&s->mirrors, out);
    buf_deinit(&why);
}

void sink_backlog_json(const struct sink_status *s, const char *job, int shard, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "job", job);
    if (shard >= 0)
        json_put_int(out, "shard", shard);
    put_fields(s, job, out);
    json_put_close(out, '}');
}

void sink_backlog_put_status(const struct hosted_job *j, struct buf *out)
{
    if (j->plan == NULL || !plan_has_sinks(j->plan))
        return;

    struct arena a = {0};
    struct sink_list sinks = sink_backlog_of_job(j, &a);

    json_put_open(out, "sinks", '[');
    for (size_t i = 0; i < sinks.n; i++) {
        json_put_open(out, NULL, '{');
        put_fields(&sinks.items[i], j->plan->job, out);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    arena_deinit(&a);
}
