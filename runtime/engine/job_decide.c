// SPDX-License-Identifier: Apache-2.0
//
// Applies operator actions to a running job, in one transaction between two turns.
#include "runtime/base/trace.h"
#include "runtime/engine/admin_override.h"
#include "runtime/engine/job_loop.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/sinks/job_sinks.h"

// A job that cannot get ready can be told why not to mind.
static bool are_rulings(const struct decision *d, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (d[i].kind != DECISION_RULING)
            return false;
    return n > 0;
}

// A ruling about an input that the job does not have would never be carried out.
static int check_input(const struct job *j, const struct decision *d, struct err *e)
{
    if (d->kind != DECISION_RULING || d->ruling.kind != RULING_RESUME)
        return 0;
    for (int i = 0; i < j->in.n_sources; i++)
        if (bytes_eq(j->in.sources[i].topic_name, d->ruling.topic))
            return 0;
    return err_set(e, LEAT_ENOTFOUND, "job %s has no input %.*s", j->plan->job,
                   BYTES_FMT(d->ruling.topic));
}

// Inputs are moved before the answer, so that whoever ruled can be told what was skipped.
static void follow_rulings(struct job *j, int64_t now)
{
    struct override_context about = {
        .job = j, .plan = j->plan, .store = j->store, .source = j->config.source, .now = now};
    struct err e = {0};

    job_start_over(j);
    if (override_inputs(&about, &e) != 0 && e.code != LEAT_EAGAIN)
        trace_about(TRACE_INFO, (struct trace_subject){"engine", .job = j->plan->job},
                    "%s: an operator action is deferred to the next turn: %s", j->plan->job,
                    e.text);
}

struct decisions {
    struct job *job; // NULL: the actions are not about dead letters
    const struct decision *list;
    size_t n;
    bool begun; // the transaction has been open
};

static int apply_decisions(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    struct decisions *all = arg;
    int rc = 0;

    all->begun = true;
    for (size_t i = 0; all->job == NULL && i < all->n && rc == 0; i++)
        rc = decision_apply(s, &all->list[i], c->now, e);
    return all->job == NULL ? rc : job_sinks_decide(all->job, all->list, all->n, c->now, e);
}

int job_decide(struct job *j, const struct decision *d, size_t n, int64_t now, struct err *e)
{
    bool rulings = are_rulings(d, n);
    struct decisions all = {.job = rulings ? NULL : j, .list = d, .n = n};
    struct err second;

    if (job_is_at_rest(j) && j->store->ops->outbox_waiting(j->store) == 0)
        return err_set(e, LEAT_EBUSY, "job %s is switching over to another version: try again",
                       j->plan->job);
    int rc = j->ready || rulings ? 0 : job_get_ready(j, e);
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = check_input(j, &d[i], e);
    rc = rc != 0 || rulings ? rc : job_sinks_prepare_action(j, e);
    if (rc == 0)
        rc = job_transact(
            j, &(struct job_transaction){.now = now, .write = apply_decisions, .arg = &all}, e);
    if (rc != 0) {
        if (all.begun && job_abort(j, &second) != 0)
            return err_wrap(e, rc, "%s", second.text);
        return rc;
    }
    position_recorder_update(j, DIVERGED_DEAD_LETTERS | DIVERGED_PAUSED);
    if (rulings) {
        follow_rulings(j, now);
        return 0;
    }
    rc = job_sinks_load(j, e);
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = parking_reload_row(&j->parking, d[i].id, e);
    if (rc == 1)
        rc = parking_load(&j->parking, e);
    if (rc == 0 && j->state == JOB_STOPPED && (j->in.n_begun < j->in.n_parts || j->relay.unclaimed))
        job_start_over(j); // the checks of its inputs or outputs have not been passed
    else if (rc == 0 && j->state == JOB_STOPPED)
        j->state = JOB_RUNNING; // the next turn finds out whether that helped
    DEBUG_ASSERT(job_is_between_calls(j));
    return rc;
}
