// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/worker.h"

#include "projections/jobfile.h"
#include "runtime/base/cond_timed_wait.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/minmax.h"
#include "runtime/base/thread_start.h"
#include "runtime/base/trace.h"
#include "runtime/db/db_page_cache_sizing.h"
#include "runtime/engine/class.h"
#include "runtime/engine/job_memory.h"
#include "runtime/engine/output/delayed_acks.h"
#include "runtime/engine/pacing/job_pacing.h"
#include "runtime/engine/progress/job_progress.h"
#include "runtime/plan/plan_shard.h"
#include "scripts/script.h"

enum { ADMIT_AGAIN_MS = 20, LAST_OUTPUTS_MS = 1500 };

void worker_wake(void *worker)
{
    struct worker *w = worker;

    pthread_mutex_lock(&w->lock);
    w->woken = true;
    pthread_cond_signal(&w->wake);
    pthread_mutex_unlock(&w->lock);
}

void worker_wake_for_input(void *worker)
{
    struct worker *w = worker;

    pthread_mutex_lock(&w->lock);
    w->has_input = true;
    if (!w->ignores_input)
        pthread_cond_signal(&w->wake);
    pthread_mutex_unlock(&w->lock);
}

static bool worker_sleep(struct worker *w, int64_t ms)
{
    int64_t until = cond_deadline(ms);
    bool go_on;

    pthread_mutex_lock(&w->lock);
    w->ignores_input = job_pacing_hold(w->job) == PACING_SLEEPS;
    while (ms > 0 && !w->woken && !w->stopping && (!w->has_input || w->ignores_input) &&
           cond_wait_until(&w->wake, &w->lock, until))
        continue;
    w->woken = w->has_input = false;
    go_on = !w->stopping;
    pthread_mutex_unlock(&w->lock);
    return go_on;
}

static bool is_final(int refusal)
{
    return refusal != 0 && refusal != LEAT_EAGAIN && !class_is_passing(refusal);
}

static bool worker_admit(struct worker *w)
{
    struct err e = {0};

    if (w->ports->ops->admit == NULL || is_final(w->refusal.code))
        return w->refusal.code == 0;
    e.code = w->ports->ops->admit(w->ports, &e);
    if (is_final(e.code))
        trace_job(TRACE_ERROR, plan_instance(w->config.plan), "the job stopped: %s", e.text);
    pthread_mutex_lock(&w->lock);
    w->refusal = e;
    pthread_mutex_unlock(&w->lock);
    return e.code == 0;
}

// How long to sleep. A job that has stopped is turned as often as it is woken: it says that it has
// stopped, until somebody has helped it.
static int64_t worker_turn(struct worker *w)
{
    struct job_turn turn;
    struct err e = {0};

    if (!worker_admit(w))
        return min_i64(is_final(w->refusal.code) ? JOB_WAIT_MS_MAX : ADMIT_AGAIN_MS,
                       job_memory_end_turn(w->job, false));
    if (job_turn(w->job, clock_wall_ms(w->config.clock), &turn, &e) != 0) {
        if (!w->said) {
            trace_job(TRACE_ERROR, plan_instance(w->config.plan), "the job stopped: %s", e.text);
            w->committed(w->listener, w->config.plan->job); // the turn may have completed a commit
        }
        w->said = true;
        return job_memory_end_turn(w->job, false);
    }
    w->said = false;
    if (turn.worked)
        w->committed(w->listener, w->config.plan->job);
    return min_i64(turn.worked ? 0 : turn.wait_ms, job_memory_end_turn(w->job, turn.worked));
}

// Commits the records that pacing has held back, so that an action or a stop comes after them.
static void worker_end_hold(struct worker *w)
{
    if (job_pacing_hold(w->job) == PACING_NONE)
        return;
    job_progress_hurry(w->config.progress, 0);
    (void)worker_turn(w);
}

// --- questions of other threads ---

struct worker_question {
    int (*f)(struct job *j, void *arg, struct err *e);
    void *arg;
    struct err *e;
    int rc;
    bool done;
};

// A worker ends only when it was told to, and an answered question is no longer pending.
static bool worker_is_sound(const struct worker *w)
{
    ASSERT_LOCKED(&w->lock);
    return (!w->ended || w->stopping) && (w->question == NULL || !w->question->done);
}

static bool worker_answer(struct worker *w)
{
    struct worker_question *q;

    pthread_mutex_lock(&w->lock);
    q = w->question;
    pthread_mutex_unlock(&w->lock);
    if (q != NULL)
        worker_end_hold(w);
    if (q == NULL || w->refusal.code == LEAT_EAGAIN)
        return false;
    if (job_await_commit(w->job))
        w->committed(w->listener, w->config.plan->job);
    if (w->refusal.code != 0)
        q->rc = err_set(q->e, LEAT_ECLOSED, "the job is not running: %s", w->refusal.text);
    else
        q->rc = q->f(w->job, q->arg, q->e); // who asks waits, and so does the next
    pthread_mutex_lock(&w->lock);
    w->question = NULL;
    q->done = true;
    pthread_cond_broadcast(&w->answered);
    DEBUG_ASSERT(worker_is_sound(w));
    pthread_mutex_unlock(&w->lock);
    return true;
}

static void worker_ended(struct worker *w)
{
    pthread_mutex_lock(&w->lock);
    w->ended = true;
    pthread_cond_broadcast(&w->answered);
    DEBUG_ASSERT(worker_is_sound(w));
    pthread_mutex_unlock(&w->lock);
}

int worker_ask(struct worker *w, int (*f)(struct job *j, void *arg, struct err *e), void *arg,
               struct err *e)
{
    struct worker_question q = {.f = f, .arg = arg, .e = e};

    pthread_mutex_lock(&w->lock);
    while (w->question != NULL && !w->ended)
        pthread_cond_wait(&w->answered, &w->lock);
    if (!w->ended) {
        w->question = &q;
        w->woken = true;
        pthread_cond_signal(&w->wake);
    }
    while (!q.done && !w->ended)
        pthread_cond_wait(&w->answered, &w->lock);
    if (w->question == &q)
        w->question = NULL;
    DEBUG_ASSERT(worker_is_sound(w));
    pthread_mutex_unlock(&w->lock);
    return q.done ? q.rc : err_set(e, LEAT_ECLOSED, "the job is shutting down");
}

static void *worker_run(void *arg)
{
    struct worker *w = arg;
    int64_t wait_ms;

    w->watcher = (struct commit_gate_watcher){.changed = worker_wake, .arg = w};
    commit_gate_watch(w->config.commit_gate, &w->watcher);
    do {
        wait_ms = worker_turn(w);
        if (worker_answer(w))
            wait_ms = 0;
    } while (worker_sleep(w, wait_ms));
    worker_end_hold(w);
    if (w->refusal.code == 0)
        delayed_acks_flush(w->job);
    commit_gate_unwatch(w->config.commit_gate, &w->watcher);
    if (w->refusal.code == 0)
        job_publish_held(w->job, LAST_OUTPUTS_MS);
    worker_ended(w);
    return NULL;
}

void worker_init(struct worker *w, void (*committed)(void *listener, const char *job),
                 void *listener)
{
    *w = (struct worker){.committed = committed, .listener = listener};
    pthread_mutex_init(&w->lock, NULL);
    cond_init(&w->wake);
    cond_init(&w->answered);
}

static void join_budget(struct worker *w)
{
    struct db *db = jobfile_db(w->config.store);

    job_memory_open(w->job, &(struct job_memory_host){.db = db,
                                                      .cache_limit = db_cache_limit(db),
                                                      .cache_set_limit = db_cache_set_limit,
                                                      .cache_used = db_cache_used,
                                                      .cache_release = db_cache_release,
                                                      .script_bytes = script_heap_bytes,
                                                      .wake = worker_wake,
                                                      .arg = w});
}

int worker_start(struct worker *w, const struct job_config *c, struct job_io *ports, struct err *e)
{
    int rc;

    w->config = *c;
    w->ports = ports;
    rc = job_open(&w->job, c, e);
    if (rc != 0)
        return rc;
    join_budget(w);
    if (thread_start(&w->thread, "job", worker_run, w) != 0)
        return err_set(e, LEAT_ENOMEM, "job %s: cannot start its thread", c->plan->job);
    w->started = true;
    return 0;
}

void worker_end(struct worker *w)
{
    pthread_mutex_lock(&w->lock);
    w->stopping = true;
    pthread_cond_signal(&w->wake);
    pthread_mutex_unlock(&w->lock);
    if (w->started) {
        job_interrupt(w->job);
        pthread_join(w->thread, NULL);
    } else {
        worker_ended(w);
    }
    w->started = false;
    job_close(w->job);
    w->job = NULL;
}

void worker_free(struct worker *w)
{
    ASSERT(w->ended && w->question == NULL && w->job == NULL);
    pthread_cond_destroy(&w->wake);
    pthread_cond_destroy(&w->answered);
    pthread_mutex_destroy(&w->lock);
}

void worker_status(struct worker *w, struct job_status *out)
{
    job_status(w->job, out);
    pthread_mutex_lock(&w->lock);
    if (w->refusal.code != 0 && w->refusal.code != LEAT_EAGAIN) {
        out->state = is_final(w->refusal.code) ? JOB_STOPPED : JOB_WAITING;
        out->absent = out->done = false;
        out->reason = JOB_REASON_ERROR;
        out->topic[0] = 0;
        memcpy(out->why, w->refusal.text, sizeof out->why);
    }
    pthread_mutex_unlock(&w->lock);
}
