// SPDX-License-Identifier: Apache-2.0
//
// A background task retries, edits or skips failed records (bulk_retry_edit_skip.c) for an HTTP
// request.
//
//   state      event                                                next state
//   running    every record has been handled                        done
//              DELETE, or the server stops                          stopping
//              the job is reloaded, stops, or times out             failed
//              the same request arrives, and gets the task's id     running
//              another request for the job arrives, and fails       running
//   stopping   the job has finished the batch in progress           stopped
//
// Reloading a job ends its task, because the records were selected for the old code and their ids
// may change. A job, or each of its shards, has at most one task, so the rate limit applies and no
// record is taken twice.
//
// Tasks are kept in memory only, and do not resume after a restart, since their records may have
// crashed the server. Repeating the request continues with the remaining records. Task ids are
// random, so an old id never names a new task. For a replicated job, a task reports only the
// progress that is confirmed, and fails at a takeover.
#include "runtime/server/dlq/dlq_task.h"

#include <stdio.h>

#include "runtime/base/cond_timed_wait.h"
#include "runtime/base/heap.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/random.h"
#include "runtime/base/thread_start.h"
#include "runtime/base/trace.h"
#include "runtime/base/plural.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/db/commit_gate.h"
#include "runtime/record/json_put.h"

// Limit TASKS_MAX (HTTP, count): Bulk actions on parked records that a server keeps under
// `/v1/tasks`, until it exits.
// Limit FAILURES_MAX (HTTP, count): Records that have failed again which a bulk action lists under
// `/v1/tasks`.
enum { TASKS_MAX = 16, FAILURES_MAX = 100, STOP_WAIT_S = 10 };

// --- one task ---

enum task_state { TASK_RUNNING, TASK_STOPPING, TASK_DONE, TASK_STOPPED, TASK_FAILED };

static const char *const state_names[] = {"running", "stopping", "done", "stopped", "failed"};

// A task's progress, which is reported once `ticket` is confirmed.
struct task_progress {
    struct bulk_counters counters;
    size_t settled;
    int64_t ticket;
};

struct task {
    struct tasks *all;
    pthread_t thread;
    struct bulk_job *work; // the bulk action, which the task's thread frees
    char id[TASK_ID_SIZE];
    char *job;
    int shard; // PARKED_NO_SHARD without shards
    struct buf request;
    struct parked_set_count count;
    int64_t started;
    struct task_progress pending; // used only by the task's thread
    // The remaining fields are guarded by all->lock.
    enum task_state state;
    struct bulk_counters counters;
    struct buf failures; // JSON of the first records that failed again or stayed blocked
    size_t n_failures;
    size_t noted; // how many records have been examined for `failures`
    int64_t ended;
    struct err why;
};

struct tasks {
    pthread_mutex_t lock;
    pthread_cond_t ended;
    struct task *list[TASKS_MAX + SHARDS_MAX]; // running and finished tasks, the oldest first
    size_t n;
};

static bool is_live(const struct task *t)
{
    return t != NULL && t->state <= TASK_STOPPING;
}

static void sample_progress(struct task *t)
{
    const struct bulk *s = &t->work->bulk;

    t->pending = (struct task_progress){s->counters, s->settled,
                                        commit_gate_ticket(t->work->job->http.gate)};
}

// Reports the pending progress if it is confirmed within `ms`. Returns like commit_gate_wait.
static int report_progress(struct task *t, int64_t ms, struct err *e)
{
    const struct task_progress *p = &t->pending;
    int rc = commit_gate_wait(t->work->job->http.gate, p->ticket, ms, e);

    if (rc != 0)
        return rc;
    pthread_mutex_lock(&t->all->lock);
    ASSERT(is_live(t) && t->counters.done <= p->counters.done &&
           p->counters.done <= t->count.records);
    t->counters = p->counters;
    for (; t->noted < p->settled && t->n_failures < FAILURES_MAX; t->noted++) {
        const struct parked_record *r = &t->work->parked.rows[t->noted];

        if (r->outcome == DLQ_FAILED || r->outcome == DLQ_OVERTAKEN || r->next_failed != 0) {
            bulk_outcome_json(r, &t->failures);
            t->n_failures++;
        }
    }
    pthread_mutex_unlock(&t->all->lock);
    return 0;
}

static bool note_progress(struct bulk *s)
{
    struct task *t = container_of(s, struct bulk_job, bulk)->owner;

    if (report_progress(t, 0, NULL) == 0) {
        sample_progress(t);
        (void)report_progress(t, 0, NULL);
    }
    pthread_mutex_lock(&t->all->lock);
    bool keep_running = t->state == TASK_RUNNING;
    pthread_mutex_unlock(&t->all->lock);
    return keep_running;
}

// Reports the final progress, and returns the task's result `rc` unless that is not confirmed.
static int confirm_result(struct task *t, int rc, struct err *e)
{
    struct err why = {.text = "replication is delayed"};

    sample_progress(t);
    if (report_progress(t, (int64_t)STOP_WAIT_S * 1000, &why) == 0)
        return rc;
    return err_set(e, LEAT_EFENCED,
                   "the last actions were not confirmed, and may or may not take effect (%s): send "
                   "the request again to continue with the records that are still parked",
                   why.text);
}

static void *task_run(void *arg)
{
    struct task *t = arg;
    struct err e = {0};
    int rc = confirm_result(t, bulk_run(&t->work->bulk, &e), &e);
    enum task_state end = rc == 0 ? TASK_DONE : rc == LEAT_ECANCELED ? TASK_STOPPED : TASK_FAILED;

    if (rc == LEAT_ECLOSED)
        (void)err_wrap(&e, rc, "job %s was reloaded or is not running", t->job);
    trace_job(rc == 0 ? TRACE_INFO : TRACE_ERROR, t->job,
              "task %s: %s after %lld of %lld parked record%s", t->id, state_names[end],
              (long long)t->counters.done, COUNTED(t->count.records));
    bulk_job_free(t->work);
    pthread_mutex_lock(&t->all->lock);
    t->state = end;
    t->why = e;
    t->ended = clock_wall_ms(clock_system());
    pthread_cond_broadcast(&t->all->ended);
    pthread_mutex_unlock(&t->all->lock);
    return NULL;
}

static struct task *task_new(struct tasks *all, struct bulk_job *s, struct bytes request)
{
    struct task *t = heap_alloc(sizeof *t);

    *t = (struct task){.all = all,
                       .work = s,
                       .job = heap_printf("%s", s->parked.job),
                       .shard = parked_set_shard(&s->parked),
                       .count = parked_set_count(&s->parked),
                       .started = clock_wall_ms(clock_system()),
                       .ended = INT64_MIN};
    snprintf(t->id, sizeof t->id, "t%012llx", (unsigned long long)(random_entropy_u64() >> 16));
    buf_append_bytes(&t->request, request);
    s->owner = t;
    s->bulk.should_continue = note_progress;
    return t;
}

static void task_free(struct task *t)
{
    heap_free(t->job);
    buf_deinit(&t->request);
    buf_deinit(&t->failures);
    heap_free(t);
}

static void task_json(const struct task *t, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "task", t->id);
    json_put_text(out, "job", t->job);
    if (t->shard != PARKED_NO_SHARD)
        json_put_int(out, "shard", t->shard);
    json_put_text(out, "state", state_names[t->state]);
    json_put_text(out, "why", t->state == TASK_FAILED ? t->why.text : NULL);
    json_put_time(out, "started", t->started);
    json_put_time(out, "ended", t->ended);
    json_put_raw(out, "request", buf_bytes(&t->request));
    parked_set_count_json(&t->count, out);
    bulk_counters_json(&t->counters, out);
    json_put_open(out, "failures", '[');
    buf_append_bytes(out, buf_bytes(&t->failures));
    buf_append_str(out, "]}");
}

// --- all tasks ---

static struct task *find(struct tasks *all, const struct http_caller *caller, const char *id)
{
    ASSERT_LOCKED(&all->lock);
    for (size_t i = 0; i < all->n; i++)
        if (strcmp(all->list[i]->id, id) == 0 && caller_may_read_job(caller, all->list[i]->job))
            return all->list[i];
    return NULL;
}

bool tasks_find_repeat(struct tasks *all, int shard, struct bytes request, char id[TASK_ID_SIZE])
{
    bool found = false;

    pthread_mutex_lock(&all->lock);
    for (size_t i = 0; i < all->n && !found; i++) {
        const struct task *t = all->list[i];

        found = t->state == TASK_RUNNING && t->shard == shard &&
                bytes_eq(buf_bytes(&t->request), request);
        if (found)
            memcpy(id, t->id, TASK_ID_SIZE);
    }
    pthread_mutex_unlock(&all->lock);
    return found;
}

// Frees the oldest finished task if the list is full. A finished task never takes the lock again.
static bool make_room(struct tasks *all, size_t max)
{
    for (size_t i = 0; i < all->n && all->n >= max;) {
        if (is_live(all->list[i])) {
            i++;
            continue;
        }
        pthread_join(all->list[i]->thread, NULL);
        task_free(all->list[i]);
        all->n--;
        memmove(all->list + i, all->list + i + 1, (all->n - i) * sizeof(struct task *));
    }
    return all->n < max;
}

static int admit(struct tasks *all, struct task *t, char id[TASK_ID_SIZE], struct err *e)
{
    for (size_t i = 0; i < all->n; i++)
        if (is_live(all->list[i]) && strcmp(all->list[i]->job, t->job) == 0 &&
            all->list[i]->shard == t->shard) {
            memcpy(id, all->list[i]->id, TASK_ID_SIZE);
            return err_set(e, LEAT_EEXISTS,
                           "task %s is already running for job %s: wait for it, or stop it", id,
                           t->job);
        }
    int n_shards = t->shard != PARKED_NO_SHARD ? t->work->job->plan->shard.count : 1;
    if (!make_room(all, (size_t)(TASKS_MAX + n_shards - 1)) ||
        thread_start(&t->thread, "bulk-action", task_run, t) != 0)
        return err_set(e, LEAT_EBUSY, "too many tasks are running: wait for one, or stop it");
    memcpy(id, t->id, TASK_ID_SIZE);
    all->list[all->n++] = t;
    return 0;
}

int tasks_begin(struct tasks *all, struct bulk_job *s, struct bytes request, char id[TASK_ID_SIZE],
                struct err *e)
{
    struct task *t = task_new(all, s, request);

    pthread_mutex_lock(&all->lock);
    int rc = admit(all, t, id, e);
    pthread_mutex_unlock(&all->lock);
    if (rc != 0) {
        bulk_job_free(s);
        task_free(t);
    }
    return rc;
}

int tasks_forget_records(struct tasks *all, const char *job)
{
    int n_running = 0;

    pthread_mutex_lock(&all->lock);
    for (size_t i = 0; i < all->n; i++) {
        struct task *t = all->list[i];

        if (strcmp(t->job, job) != 0)
            continue;
        n_running += is_live(t);
        if (is_live(t))
            continue;
        buf_clear(&t->failures);
        buf_clear(&t->request);
        buf_append_str(&t->request, "{}");
        (void)err_set(&t->why, LEAT_ECANCELED, "removed by a purge");
    }
    pthread_mutex_unlock(&all->lock);
    return n_running;
}

int tasks_show(struct tasks *all, const struct http_caller *caller, const char *id, struct buf *out,
               struct err *e)
{
    pthread_mutex_lock(&all->lock);
    const struct task *t = find(all, caller, id);
    int rc = is_live(t);
    if (t != NULL)
        task_json(t, out);
    else
        rc = err_set(e, LEAT_ENOTFOUND,
                     "there is no task %s. Tasks do not survive a restart; send the request again "
                     "to continue with the records that are still parked",
                     id);
    pthread_mutex_unlock(&all->lock);
    return rc;
}

void tasks_list(struct tasks *all, const struct http_caller *caller, const char *job, int shard,
                struct buf *out)
{
    pthread_mutex_lock(&all->lock);
    for (size_t i = all->n; i-- > 0;) {
        const struct task *t = all->list[i];

        if ((job == NULL || strcmp(t->job, job) == 0) &&
            (shard == PARKED_NO_SHARD || t->shard == shard) && caller_may_read_job(caller, t->job))
            task_json(t, out);
    }
    pthread_mutex_unlock(&all->lock);
}

void tasks_stop(struct tasks *all, const struct http_caller *caller, const char *id)
{
    int64_t until = cond_deadline((int64_t)STOP_WAIT_S * 1000);

    pthread_mutex_lock(&all->lock);
    for (struct task *t = find(all, caller, id); is_live(t); t = find(all, caller, id)) {
        t->state = TASK_STOPPING;
        if (!cond_wait_until(&all->ended, &all->lock, until))
            break;
    }
    pthread_mutex_unlock(&all->lock);
}

static void *tasks_new(struct server *s)
{
    struct tasks *all = heap_zalloc(sizeof *all);

    (void)s;
    pthread_mutex_init(&all->lock, NULL);
    cond_init(&all->ended);
    return all;
}

static void tasks_free(void *state)
{
    struct tasks *all = state;

    pthread_mutex_lock(&all->lock);
    for (size_t i = 0; i < all->n; i++)
        if (is_live(all->list[i]))
            all->list[i]->state = TASK_STOPPING;
    pthread_mutex_unlock(&all->lock);
    for (size_t i = 0; i < all->n; i++) {
        pthread_join(all->list[i]->thread, NULL);
        task_free(all->list[i]);
    }
    pthread_cond_destroy(&all->ended);
    pthread_mutex_destroy(&all->lock);
    heap_free(all);
}

const struct server_part part_tasks = {.start = tasks_new, .stop = tasks_free};
