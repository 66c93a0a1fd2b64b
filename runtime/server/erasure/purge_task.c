// SPDX-License-Identifier: Apache-2.0
//
// A purge is a resumable task: a thread runs a stage, applies purge_step, and stores the
// next stage before it begins. The main thread starts such a thread for each running job that has
// an open stage, so a restart and a takeover are the same case, and ends it when the job ends.
#include "runtime/server/erasure/purge_task.h"

#include <stdio.h>

#include "runtime/auth/audit_queue.h"
#include "runtime/base/array.h"
#include "runtime/base/crc32c.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/plural.h"
#include "runtime/base/thread_start.h"
#include "runtime/base/trace.h"
#include "runtime/broker/describe_topics_groups.h"
#include "runtime/jobs/erasure/erasure_replay.h"
#include "runtime/jobs/erasure/purge_run.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/server/erasure/purge_stages.h"
#include "runtime/server/server_internal.h"

enum { PAUSE_MS_MIN = 250, PAUSE_MS_MAX = 32000, STALLED_MS = 60000 };
enum { AUDIT_POLL_MS = 10, AUDIT_WAIT_MS = 30000 };

extern const struct server_part part_purges;

// The work of the stages, in order. `check` runs all of it as a preview.
static const struct {
    enum purge_stage stage;
    int (*run)(struct purge *p, struct err *e);
} work[] = {
    {PURGE_VERSIONS, purge_versions},
    {PURGE_ROWS, purge_make_room},
    {PURGE_ROWS, purge_rows},
    {PURGE_ROWS, purge_memory},
    {PURGE_ROWS, purge_restored_lists},
    {PURGE_TOPICS, purge_topics},
    {PURGE_DATABASE, purge_database},
    {PURGE_COPIES, purge_versions}, // a rebuild runs whenever the job fails to start
    {PURGE_COPIES, purge_copies},
    {PURGE_COPIES, purge_note_outside},
};

struct task {
    struct purge_run run; // its `job` is pinned until the thread is joined, and is NULL afterwards
    struct job_host host;
    char *instance;
    pthread_t thread;
    int64_t pause_ms;
    atomic_int shown; // the last stage that is confirmed; PURGE_NONE before the first
    // Whether the last attempt has met damage, or code that rejects the nulls.
    atomic_bool has_permanent_error;
    atomic_bool has_ended;
};

struct tasks {
    struct server *server;
    pthread_mutex_t lock; // guards the list, which only the main thread changes
    struct task **list;   // the last task of each job or shard
    size_t n, cap;
};

// --- the task's thread ---

static int64_t code_of(const struct hosted_job *j)
{
    return crc32c(j->plan->code);
}

static int read_status(struct job *j, void *out, struct err *e)
{
    (void)e;
    job_status(j, out);
    return 0;
}

// Waits until the job has applied the events in its topic, and published those up to `through`.
static int await_events(struct task *t, int64_t through, struct err *e)
{
    static const char why[] = "the job has not applied and published its events yet";
    struct purge *p = &t->run.purge;
    const struct plan_commands *c = plan_commands(p->job->plan);
    struct broker *b = t->host.home->broker;
    struct broker_topic topic;
    struct job_status s;
    int64_t end = 0;
    int rc = 0;

    if (c != NULL && b != NULL &&
        broker_topic_info(b, bytes_str(c->events_topic), &topic, NULL) == 0)
        end = describe_partition(b, topic.id, 0, 0, DESCRIBE_OPEN).stable;
    while (c != NULL && rc == 0 && (rc = hosted_job_ask(p->job, read_status, &s, e)) == 0) {
        if (s.events.known && s.events.end >= end && s.events.sequence > through)
            break;
        if (s.state == JOB_STOPPED || t->run.waited_ms >= STALLED_MS)
            return err_set(e, LEAT_ETIMEDOUT, "%s; `leat status` shows the reason", why);
        if (s.events.end < end)
            rc = purge_progress(p, s.events.end, end, e);
        if (rc == 0)
            rc = purge_wait(p, why, e);
    }
    return rc;
}

static int check(struct task *t, struct err *e)
{
    int rc = await_events(t, -1, e);

    if (rc == 0)
        rc = purge_run_fix_scope(&t->run, e);
    return rc != 0 ? rc : await_events(t, t->run.state.through, e);
}

static int run_stage(struct task *t, struct err *e)
{
    struct purge_state *s = &t->run.state;
    struct purge *p = &t->run.purge;
    int rc = s->stage == PURGE_CHECK ? check(t, e) : 0;

    p->is_preview = s->stage == PURGE_CHECK;
    p->is_check = p->is_preview && !s->is_preview;
    p->id = s->id;
    p->through = s->through;
    p->commands_end = s->commands_end;
    pthread_mutex_lock(&t->run.lock);
    purge_report_begin(&s->report, (int)s->stage);
    pthread_mutex_unlock(&t->run.lock);
    for (size_t i = 0; i < ARRAY_LEN(work) && rc == 0; i++)
        if (p->is_preview || work[i].stage == s->stage)
            rc = work[i].run(p, e);
    if (rc == 0 && !p->is_preview && failpoint("purge_stage_finished") != 0)
        rc = err_set(e, LEAT_EIO, "injected failure");
    return rc;
}

// Applies the result of an attempt at a stage.
static void advance(struct task *t, int rc, const struct err *e)
{
    struct purge_state *s = &t->run.state;
    bool is_interrupted = rc == LEAT_ECLOSED || rc == LEAT_EFENCED || rc == LEAT_ECANCELED ||
                          wakeup_ended(&t->run.leave);
    enum purge_event_kind failure = is_interrupted ? PURGE_ON_INTERRUPTED : PURGE_ON_FAILED;
    enum purge_stage next =
        purge_step(s->stage, rc == 0 ? PURGE_ON_FINISHED : failure, t->run.state.is_preview);

    pthread_mutex_lock(&t->run.lock);
    if (s->stage == PURGE_CHECK && next != PURGE_PREVIEWED)
        purge_report_deinit(&s->report); // those notes were only a forecast
    s->has_repeated |= next == s->stage && next != PURGE_CHECK;
    s->stage = next;
    t->has_permanent_error = rc == LEAT_ECORRUPT || rc == LEAT_EINVAL;
    s->ended = purge_stage_is_open(next) ? 0 : clock_wall_ms(clock_system());
    s->done = s->total = t->run.waited_ms = 0;
    s->waiting[0] = 0;
    snprintf(s->error, sizeof s->error, "%s", rc != 0 ? e->text : "");
    pthread_mutex_unlock(&t->run.lock);
}

// Pauses with exponential backoff. Returns false if the purge must leave this process.
static bool back_off(struct task *t, const struct err *e)
{
    if (!wakeup_wait(&t->run.leave, t->pause_ms))
        return false;
    warn_job(CODE("purge-stalled"), t->instance, "the purge tries again after an error: %s",
             e->text);
    if (t->pause_ms < PAUSE_MS_MAX)
        t->pause_ms *= 2;
    return true;
}

static void set_stalled(struct task *t, const char *why)
{
    pthread_mutex_lock(&t->run.lock);
    snprintf(t->run.state.waiting, sizeof t->run.state.waiting, "%s", why);
    t->run.waited_ms = why[0] != 0 ? STALLED_MS : 0;
    pthread_mutex_unlock(&t->run.lock);
}

// Stores the stage, however long that takes. Returns like back_off.
static bool store_stage(struct task *t)
{
    struct err e = {0};

    while (!t->run.state.is_preview && purge_run_store(&t->run, &e) != 0) {
        set_stalled(t, e.text);
        if (!back_off(t, &e))
            return false;
    }
    set_stalled(t, "");
    if (!t->run.state.is_preview)
        (void)failpoint("purge_stage_stored");
    return true;
}

// Runs before the end is stored, so that a kill repeats the audit record instead of losing it.
static void log_end(struct task *t)
{
    struct audit *audit = server_settings(t->run.purge.server)->audit;
    const struct purge_state *s = &t->run.state;
    char *detail =
        s->stage == PURGE_FAILED
            ? heap_printf("purge %lld has changed nothing: its check has failed", (long long)s->id)
            : heap_printf("purge %lld is done: %lld erasure%s%s", (long long)s->id,
                          COUNTED(s->n_erasures),
                          purge_report_is_clean(&s->report) ? "" : "; some data may remain");

    trace_job(TRACE_INFO, t->instance, "%s", detail);
    audit_record(audit,
                 &(struct audit_event){.verdict = AUDIT_CHANGED,
                                       .via = AUDIT_VIA_SERVER,
                                       .principal = s->by,
                                       .operation = "Purge",
                                       .resource_type = "job",
                                       .resource = bytes_str(hosted_job_name(t->run.purge.job)),
                                       .detail = detail,
                                       .reason = s->reason});
    heap_free(detail);
    for (int ms = 0; audit != NULL && ms < AUDIT_WAIT_MS; ms += AUDIT_POLL_MS)
        if (audit_is_drained(audit) || !wakeup_wait(&t->run.leave, AUDIT_POLL_MS))
            break;
}

static void *task_run(void *arg)
{
    struct task *t = arg;
    const struct purge_state *s = &t->run.state;
    bool is_owner = store_stage(t);

    while (is_owner && purge_stage_is_open(s->stage)) {
        struct err e = {0};

        t->shown = (int)s->stage;
        int rc = run_stage(t, &e);
        advance(t, rc, &e);
        if (rc == 0)
            t->pause_ms = PAUSE_MS_MIN;
        if (!s->is_preview && !purge_stage_is_open(s->stage))
            log_end(t);
        is_owner = store_stage(t) && ((int)s->stage != t->shown || back_off(t, &e));
    }
    purge_free_checked(&t->run.purge);
    if (is_owner && !t->run.state.is_preview) {
        struct job_status status;

        // The job takes a turn before it responds, which updates its count of pending erasures.
        (void)!hosted_job_ask(t->run.purge.job, read_status, &status, NULL);
        t->run.purge.job->purging = false;
    }
    t->has_ended = true;
    return NULL;
}

// --- the main thread ---

static struct task **find(struct tasks *all, const struct hosted_job *j)
{
    for (size_t i = 0; i < all->n; i++)
        if (strcmp(all->list[i]->instance, hosted_job_instance(j)) == 0)
            return &all->list[i];
    return NULL;
}

static bool is_busy(struct tasks *all, const struct hosted_job *j)
{
    struct task **t = find(all, j);

    return t != NULL && !(*t)->has_ended;
}

static void task_join(struct task *t)
{
    if (t->run.purge.job == NULL)
        return;
    wakeup_end(&t->run.leave);
    pthread_join(t->thread, NULL);
    hosted_job_release(t->run.purge.job);
    t->run.purge.job = NULL;
}

static void task_free(struct task *t)
{
    task_join(t);
    purge_report_deinit(&t->run.state.report);
    wakeup_deinit(&t->run.leave);
    pthread_mutex_destroy(&t->run.lock);
    heap_free(t->instance);
    heap_free(t);
}

// Starts a task, which takes the report of `state`, in place of the job's previous one.
static int task_start(struct tasks *all, struct hosted_job *j, const struct purge_state *state,
                      struct erasure_page absent, struct err *e)
{
    struct task *t = heap_alloc(sizeof *t), **slot = find(all, j);
    struct task *old = slot != NULL ? *slot : NULL;
    bool resumes = j->purging;

    *t = (struct task){
        .run = {.purge = {.server = all->server, .host = &t->host, .job = j}, .state = *state},
        .host = server_host(all->server),
        .instance = heap_printf("%s", hosted_job_instance(j)),
        .pause_ms = PAUSE_MS_MIN,
        .shown = resumes ? (int)state->stage : PURGE_NONE};
    t->run.purge.is_server_stopping = &all->server->stopping;
    t->run.purge.absent = absent;
    wakeup_init(&t->run.leave);
    pthread_mutex_init(&t->run.lock, NULL);
    j->purging = !state->is_preview;
    if (thread_start(&t->thread, "purge", task_run, t) != 0) {
        j->purging = resumes;
        t->run.purge.job = NULL;
        task_free(t);
        return err_set(e, LEAT_EBUSY, "cannot start a thread for the purge: try again");
    }
    http_job_hold(&j->http);
    pthread_mutex_lock(&all->lock);
    if (slot != NULL)
        *slot = t;
    else
        ARRAY_PUSH(all->list, all->n, all->cap, t);
    pthread_mutex_unlock(&all->lock);
    if (old != NULL)
        task_free(old);
    return 0;
}

static int check_may_begin(struct tasks *all, struct hosted_job *j, struct err *e)
{
    struct job_status status;

    if (feature_level() < LEVEL_OF(PURGE))
        return err_set(e, LEAT_EEXISTS,
                       "a purge needs feature level %d, and the server uses %d: upgrade all nodes "
                       "and run `leat nodes raise` (see `leat docs upgrading`)",
                       LEVEL_OF(PURGE), feature_level());
    hosted_job_read(j, &status);
    if (j->state != HOSTED_RUNNING || status.state == JOB_STOPPED)
        return err_set(e, LEAT_EEXISTS,
                       "job %s must be running to be purged; `leat status` shows why it is not",
                       hosted_job_instance(j));
    if (is_busy(all, j) || j->purging)
        return err_set(e, LEAT_EAGAIN, "another purge or preview of job %s is running",
                       hosted_job_instance(j));
    return 0;
}

int purge_begin(struct server *s, struct hosted_job *j, const struct purge_request *r,
                struct err *e)
{
    struct tasks *all = server_part(s, &part_purges);
    struct purge_state last = {0};
    int64_t now = clock_wall_ms(clock_system());
    int rc = check_may_begin(all, j, e);

    if (rc == 0)
        rc = purge_state_load(j->db, PURGE_ENTRY_LAST, &last, e);
    purge_report_deinit(&last.report);
    if (rc != 0)
        return rc;
    struct purge_state next = {.stage = PURGE_CHECK,
                               .id = now > last.id ? now : last.id + 1,
                               .through = r->through,
                               .commands_end = r->commands_end,
                               .is_preview = r->is_preview,
                               .started = now,
                               .code = code_of(j)};
    snprintf(next.key, sizeof next.key, "%s", r->key != NULL ? r->key : "");
    snprintf(next.by, sizeof next.by, "%s", r->by != NULL ? r->by : "");
    snprintf(next.reason, sizeof next.reason, "%s", r->reason != NULL ? r->reason : "");
    return task_start(all, j, &next, r->absent, e);
}

// After a failure, the next tick tries again.
static void resume(struct tasks *all, struct hosted_job *j)
{
    struct purge_state s = {0};

    if (purge_state_load(j->db, PURGE_ENTRY_TO_RESUME, &s, NULL) != 0)
        return;
    if (purge_stage_is_open(s.stage) && s.code != code_of(j)) {
        s.stage = purge_step(s.stage, PURGE_ON_CODE, false);
        s.code = code_of(j);
        s.id++; // the copies must confirm it again
    }
    s.is_preview = false; // only a damaged entry has it, and invariant 1 must not depend on that
    s.has_repeated |= s.stage > PURGE_CHECK;
    if (task_start(all, j, &s, (struct erasure_page){0}, NULL) == 0)
        trace_job(TRACE_INFO, hosted_job_instance(j), "purge %lld continues at the stage %s",
                  (long long)s.id, purge_stage_name(s.stage));
}

static void tasks_tick(void *state)
{
    struct tasks *all = state;
    struct hosted_job **jobs;

    for (size_t i = 0; i < all->n; i++) {
        struct task *t = all->list[i];

        if (t->has_ended)
            task_join(t);
        else if (t->run.purge.job->state != HOSTED_RUNNING)
            wakeup_end(&t->run.leave);
    }
    // A task clears `purging` before it ends, so the second test cannot see an outdated value.
    for (size_t i = 0, n = server_jobs(all->server, &jobs); i < n; i++)
        if (!is_busy(all, jobs[i]) && jobs[i]->purging && jobs[i]->state == HOSTED_RUNNING)
            resume(all, jobs[i]);
}

static void *tasks_new(struct server *s)
{
    struct tasks *all = heap_zalloc(sizeof *all);

    all->server = s;
    pthread_mutex_init(&all->lock, NULL);
    return all;
}

static void tasks_free(void *state)
{
    struct tasks *all = state;

    for (size_t i = 0; i < all->n; i++)
        task_free(all->list[i]);
    pthread_mutex_destroy(&all->lock);
    heap_free(all->list);
    heap_free(all);
}

const struct server_part part_purges = {.start = tasks_new, .tick = tasks_tick, .stop = tasks_free};

// --- any thread ---

// Encodes the task's state, unless the stored one is to be shown instead.
static void encode_task(struct task *t, const char *key, struct buf *out)
{
    bool has_ended = t->has_ended;
    enum purge_stage shown = (enum purge_stage)t->shown;

    pthread_mutex_lock(&t->run.lock);
    struct purge_state s = t->run.state;
    if (!has_ended) {
        s.stage = shown != PURGE_NONE ? shown : PURGE_CHECK;
        s.id = shown != PURGE_NONE ? s.id : 0;
        s.report.n = 0;
    }
    if ((!has_ended || (t->run.state.is_preview && !purge_stage_is_open(s.stage))) &&
        (!t->run.state.is_preview || (key != NULL && strcmp(key, s.key) == 0)))
        purge_state_encode(&s, out);
    pthread_mutex_unlock(&t->run.lock);
}

int purge_read(struct server *s, const struct hosted_job *j, const char *key,
               struct purge_state *out, struct err *e)
{
    struct tasks *all = server_part(s, &part_purges);
    struct buf json = BUF_EMPTY;

    pthread_mutex_lock(&all->lock);
    struct task **t = find(all, j);
    if (t != NULL)
        encode_task(*t, key, &json);
    pthread_mutex_unlock(&all->lock);
    int rc = json.n > 0 ? purge_state_decode(out, buf_bytes(&json), false, e)
                        : purge_state_load(j->db, PURGE_ENTRY_LAST, out, e);
    if (purge_stage_is_open(out->stage))
        purge_report_deinit(&out->report); // nothing is gone for certain before the last stage
    if (purge_stage_is_open(out->stage) && json.n == 0) { // the stored causes are outdated
        out->error[0] = 0;
        snprintf(out->waiting, sizeof out->waiting,
                 "it continues once the job runs; see `leat status`");
    }
    buf_deinit(&json);
    return rc;
}

void purge_problem(struct server *s, const struct hosted_job *j, char why[ERR_TEXT_MAX])
{
    why[0] = 0;
    if (!j->purging)
        return;
    struct tasks *all = server_part(s, &part_purges);
    pthread_mutex_lock(&all->lock);
    struct task **t = find(all, j);
    if (t != NULL && !(*t)->has_ended) {
        struct purge_run *r = &(*t)->run;

        pthread_mutex_lock(&r->lock);
        memcpy(why, r->waited_ms >= STALLED_MS ? r->state.waiting : r->state.error, ERR_TEXT_MAX);
        pthread_mutex_unlock(&r->lock);
    }
    pthread_mutex_unlock(&all->lock);
}

int purge_check_deployment(struct server *s, struct hosted_job *j, bool is_reload, struct err *e)
{
    char why[ERR_TEXT_MAX];
    struct job_status status;

    if (!j->purging || j->state != HOSTED_RUNNING)
        return 0;
    purge_problem(s, j, why);
    hosted_job_read(j, &status);
    struct task **t = find(server_part(s, &part_purges), j);
    bool is_broken = status.state == JOB_STOPPED || (t != NULL && (*t)->has_permanent_error);
    if (is_reload ? why[0] != 0 || is_broken : why[0] != 0 && is_broken)
        return 0;
    return err_set(e, LEAT_EINVAL,
                   "job %s is being purged: try again after `leat purge %s --status --follow`",
                   hosted_job_name(j), hosted_job_name(j));
}
