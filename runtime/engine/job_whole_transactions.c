// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/job_whole_transactions.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/sinks/delivery_buffer.h"

static bool has_transactions(const struct input_part *p)
{
    return p->log->ops->compacted_end != NULL;
}

static bool continues_transaction(const struct input_part *p, int64_t newest)
{
    return has_transactions(p) && p->has_head &&
           (p->record.timestamp <= newest || p->record.offset < p->log->ops->compacted_end(p->log));
}

static bool is_inside(const struct job *j)
{
    const struct whole_transactions *w = &j->whole;

    if (w->newest == INT64_MIN)
        return false;
    if (continues_transaction(&j->in.parts[w->last], w->newest))
        return true;
    for (int i = 0; i < j->in.n_parts; i++)
        if (continues_transaction(&j->in.parts[i], w->newest))
            return true;
    return false;
}

static bool must_split(const struct job *j)
{
    return j->run.overrun.met || j->parking.count >= j->plan->errors.limit;
}

static bool is_out_of_memory(const struct job *j)
{
    const struct run *r = &j->run;

    return (int64_t)r->out.bytes.n >= j->plan->commit.bytes || r->out.n >= STEP_RECORDS_MAX ||
           delivery_buffer_is_full(r->deliveries) ||
           (j->step_records % MEMORY_EVERY_RECORDS == 0 && run_is_full(r));
}

// Corrects the status, which may show an idle or waiting job, before a step that can take long.
static void show_lag(struct job *j)
{
    pthread_mutex_lock(&j->lock);
    j->status.lag = inputs_lag(&j->in) + j->step_records;
    j->status.done = false;
    j->status.looked = true;
    if (j->status.state == JOB_WAITING && j->state == JOB_RUNNING) {
        j->status.state = JOB_RUNNING;
        j->status.reason = JOB_REASON_NONE;
        j->status.absent = j->status.no_space = false;
        j->status.why[0] = j->status.topic[0] = 0;
    }
    pthread_mutex_unlock(&j->lock);
}

void job_interrupt(struct job *j)
{
    j->whole.interrupted = true;
}

void whole_begin_step(struct job *j)
{
    struct whole_transactions *w = &j->whole;

    w->enabled = w->wants_end = w->spills = w->canceled = false;
    w->n_spills = 0;
    w->newest = INT64_MIN;
    w->boundary = w->part_start = 0;
    for (int i = 0; i < j->in.n_parts && !j->mode.suppresses_output && !j->mode.dictates_steps; i++)
        w->enabled = w->enabled || has_transactions(&j->in.parts[i]);
}

void whole_note_record(struct job *j, const struct input_part *p)
{
    if (!has_transactions(p))
        return;
    j->whole.newest = max_i64(j->whole.newest, p->record.timestamp);
    j->whole.last = (int)(p - j->in.parts);
}

bool whole_ends_part(struct job *j, bool wanted)
{
    struct whole_transactions *w = &j->whole;
    bool wanted_before = w->wants_end;

    w->wants_end = wanted_before || wanted || (w->end_at > 0 && j->step_records >= w->end_at);
    if (!is_inside(j)) {
        w->boundary = j->step_records;
        return w->wants_end;
    }
    if (!w->wants_end)
        return false;
    if (!wanted_before)
        show_lag(j);
    return w->interrupted || must_split(j) ||
           (j->step_records > w->part_start && is_out_of_memory(j));
}

static int undo_and_stop(struct job *j, struct err *e)
{
    j->whole.end_at = j->whole.boundary;
    j->whole.canceled = j->whole.boundary > 0;
    if (j->whole.canceled)
        return err_set(e, LEAT_ECANCELED, "the step is repeated without its last transaction");
    return err_set(e, LEAT_ESTOPPED, "%s; no change of the source's transaction is applied",
                   j->stop_err.text);
}

int whole_decide(struct job *j, struct err *e)
{
    struct whole_transactions *w = &j->whole;
    bool advanced = j->step_records > w->part_start || run_time_is_held(j->time);

    w->spills = false;
    w->part_start = j->step_records;
    if (!w->enabled || !is_inside(j))
        return 0;
    if (j->stop_after)
        return undo_and_stop(j, e);
    w->canceled = w->interrupted;
    if (w->canceled)
        return err_set(e, LEAT_ECANCELED, "the job is stopping");
    // Only a round of deadlines from an earlier version can keep a part from advancing.
    w->spills = advanced && !must_split(j) && !fail_switch("commit_instead_of_spill");
    w->wants_end = true;
    return 0;
}
