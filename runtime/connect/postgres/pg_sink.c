// SPDX-License-Identifier: Apache-2.0
//
// The shell around the sink's state machine, and a mailbox between its thread and the job's.
//
// The thread posts its progress and goes on; a newer position replaces one that is not stored yet.
// For any other report it waits until the job has committed it. Before a claim it waits until the
// mailbox is empty, since the claim relies on what the job database says is written.
#include "runtime/connect/postgres/pg_sink.h"

#include <errno.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "runtime/base/err_tag.h"
#include "runtime/base/clock.h"
#include "runtime/base/cond_timed_wait.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/thread_start.h"
#include "runtime/connect/postgres/sink/mirror_checks.h"
#include "runtime/db/commit_gate.h"

enum { GATE_POLL_MS = 50 };

struct pg_sink {
    struct sink base;
    struct sink_host host;
    struct sink_feed *feed;
    int stop_fd;

    // --- the job's thread ---
    bool registered; // the job database has the sink's rows
    bool running;    // `thread` has been created
    pthread_t thread;
    struct feed_report taken; // the progress that the open step stores, if `written` is set
    bool took_awaited;

    // --- shared, under the lock ---
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool stopping, halted, paused;
    int64_t commits;                   // the number of calls of `notify`
    int64_t commits_done;              // how many of them have left nothing to write
    struct feed_report progress;       // the newest written position, if `written` is set
    const struct feed_report *awaited; // the report that the thread waits for, or NULL
    struct sink_pull_status status;
    enum mirror_request request; // the strongest one that the thread has not taken
    bool has_been_asked;         // whether the thread has taken one
    bool is_comparing;           // whether it still works on that

    // --- the sink's thread ---
    struct pg_sink_machine machine;
    struct sink_session session;
    struct row_batch batch;
    struct mirror_checks checks;
    int64_t commits_read; // `commits` when the last read began
    struct err error;
    struct buf warned; // as in sink_session_options
};

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

// --- the sink's thread: waiting for the job ---

static int stopped(struct err *e)
{
    return err_set(e, LEAT_ECANCELED, "the job is stopping");
}

static bool is_stopping(struct pg_sink *s)
{
    pthread_mutex_lock(&s->lock);
    bool stopping = s->stopping;
    pthread_mutex_unlock(&s->lock);
    return stopping;
}

// Waits until all commits that this thread can have seen are replicated.
static int await_gate(struct pg_sink *s, struct err *e)
{
    int64_t ticket = commit_gate_ticket(s->host.gate);
    int rc = 0;

    if (fail_switch("postgres_ignores_gate"))
        return 0;
    while ((rc = commit_gate_wait(s->host.gate, ticket, GATE_POLL_MS, e)) == LEAT_EAGAIN)
        if (is_stopping(s))
            return stopped(e);
    return rc;
}

// Posts the report, unless it is NULL, and waits until the job has committed the whole mailbox.
static int await_stored(struct pg_sink *s, const struct feed_report *report, struct err *e)
{
    pthread_mutex_lock(&s->lock);
    s->awaited = report;
    pthread_mutex_unlock(&s->lock);
    if (report != NULL)
        s->host.wake(s->host.wake_arg);
    pthread_mutex_lock(&s->lock);
    while (!s->stopping && (s->awaited != NULL || s->progress.written))
        pthread_cond_wait(&s->changed, &s->lock);
    bool stopping = s->stopping;
    pthread_mutex_unlock(&s->lock);
    return stopping ? stopped(e) : 0;
}

static void post_progress(struct pg_sink *s, int64_t mirrored)
{
    pthread_mutex_lock(&s->lock);
    s->progress.written = true;
    s->progress.at = s->session.at;
    s->progress.mirrored += mirrored;
    pthread_mutex_unlock(&s->lock);
    s->host.wake(s->host.wake_arg);
}

static int park(void *arg, const struct feed_rejection *rows, size_t n, struct err *e)
{
    struct pg_sink *s = arg;
    struct feed_report report = {.at = s->batch.at, .rejections = rows, .n_rejections = n};

    if (failpoint("postgres_before_park") != 0)
        return err_set(e, LEAT_ECONNECT, "failpoint postgres_before_park");
    for (size_t i = 0; i < n; i++)
        s->batch.rejected_mirrored += rows[i].seq == 0;
    int rc = await_stored(s, &report, e);
    return rc == 0 ? await_gate(s, e) : rc;
}

// --- the sink's thread: actions ---

static void post_findings(struct pg_sink *s)
{
    struct pg_sink_input schedule = {0};

    mirror_checks_schedule(&s->checks, &schedule);
    pthread_mutex_lock(&s->lock);
    mirror_checks_status(&s->checks, &s->status.mirrors);
    s->is_comparing = schedule.is_awaited;
    pthread_mutex_unlock(&s->lock);
    s->host.wake(s->host.wake_arg);
}

static void take_request(struct pg_sink *s)
{
    pthread_mutex_lock(&s->lock);
    enum mirror_request request = s->request;
    s->request = MIRRORS_POLL;
    if (request != MIRRORS_POLL)
        s->has_been_asked = s->is_comparing = true;
    pthread_mutex_unlock(&s->lock);
    if (request == MIRRORS_POLL)
        return;
    mirror_checks_request(&s->checks, request == MIRRORS_REPAIR);
    post_findings(s);
}

static int compare_slice(struct pg_sink *s, struct err *e)
{
    int rc = mirror_checks_compare(&s->checks, e);

    if (s->checks.comparison == NULL)
        post_findings(s);
    return rc;
}

static int open_session(struct pg_sink *s, struct err *e)
{
    struct sink_session_options options = {.address = s->host.settings->postgres,
                                           .plan = s->host.plan,
                                           .sink = s->host.settings->name,
                                           .stop_fd = s->stop_fd,
                                           .gate = s->host.gate,
                                           .warned = &s->warned};
    struct feed_history h = {0};
    int rc = await_stored(s, NULL, e);

    if (rc != 0)
        return rc;
    rc = s->feed->ops->begin(s->feed, &h, e);
    s->feed->ops->end(s->feed);
    if (rc == 0)
        rc = await_gate(s, e);
    if (rc == 0)
        rc = sink_session_open(&s->session, &options, s->feed, &h, e);
    if (rc == 0) {
        rc = mirror_checks_opened(&s->checks, e);
        post_findings(s);
    }
    bool is_lost = rc == LEAT_EFORK && e->tag == ERR_TAG_DATABASE_OLDER && h.written.seq == 0 &&
                   h.written.changes == 0;
    pthread_mutex_lock(&s->lock);
    if (rc == 0)
        memcpy(s->status.warning, s->session.durability.text, sizeof s->status.warning);
    if (s->status.claim != SINK_CLAIMED)
        s->status.claim = rc == 0 ? SINK_CLAIMED : is_lost ? SINK_CLAIM_LOST : SINK_UNCLAIMED;
    pthread_mutex_unlock(&s->lock);
    if (rc != 0 || (h.accepts == 0 && s->session.at.seq == h.written.seq &&
                    s->session.at.changes == h.written.changes))
        return rc;
    return await_stored(
        s, &(struct feed_report){.at = s->session.at, .written = true, .accepts = h.accepts}, e);
}

// Reads the batch and the slice from one snapshot. Returns like row_batch_read.
static int read_snapshot(struct pg_sink *s, struct err *e)
{
    bool has_slice = s->machine.has_slice;
    int rc = has_slice ? s->feed->ops->begin(s->feed, &(struct feed_history){0}, e) : 0;
    int has_rows = rc == 0 ? row_batch_read(&s->batch, s->feed, &s->session, now_ms(), e) : rc;

    if (has_rows >= 0)
        rc = mirror_checks_read(&s->checks, has_slice, e);
    if (has_slice)
        s->feed->ops->end(s->feed);
    return rc != 0 ? rc : has_rows;
}

// Returns 1 if there is something to write.
static int read_batch(struct pg_sink *s, struct err *e)
{
    pthread_mutex_lock(&s->lock);
    s->commits_read = s->commits;
    pthread_mutex_unlock(&s->lock);
    int rc = read_snapshot(s, e);
    if (rc != 1)
        return rc;
    rc = await_gate(s, e);
    if (rc == 0)
        rc = mirror_checks_will_write(&s->checks, e);
    return rc == 0 ? 1 : rc;
}

static int write_batch(struct pg_sink *s, struct err *e)
{
    struct row_batch *b = &s->batch;
    struct rejection_handler handler = {.park = park, .arg = s};

    b->rejected_mirrored = 0;
    int rc = row_batch_write(b, &s->session, s->machine.mode, &handler, e);
    if (rc != 0)
        return rc;
    row_batch_committed(b, &s->session, now_ms());
    const struct feed_target **copied =
        heap_alloc(((size_t)s->feed->n_mirrors + 1) * sizeof(void *));
    struct feed_report report = {
        .at = b->at, .written = true, .copied = copied, .mirrored = -b->rejected_mirrored};
    for (int i = 0; i < s->feed->n_mirrors; i++) {
        report.mirrored += b->parts[i].puts + b->parts[i].removes;
        if (b->parts[i].whole)
            copied[report.n_copied++] = s->feed->targets[i];
    }
    if (report.n_copied > 0)
        rc = await_stored(s, &report, e);
    else
        post_progress(s, report.mirrored);
    heap_free(copied);
    if (rc == 0)
        rc = mirror_checks_copied(&s->checks, e);
    if (rc != 0)
        post_findings(s);
    return rc < 0 ? rc : 0;
}

// Publishes the failure, if there is one. LEAT_EAGAIN is none: it only asks for a new claim.
static void close_session(struct pg_sink *s)
{
    sink_session_close(&s->session);
    row_spool_clear(s->batch.spool);
    pthread_mutex_lock(&s->lock);
    s->commits_done = -1;
    if (s->error.code < 0 && s->error.code != LEAT_EAGAIN) {
        s->status.failures++;
        s->status.needs_operator = s->error.code == LEAT_EFORK || s->error.code == LEAT_ESCHEMA;
        snprintf(s->status.why, sizeof s->status.why, "%s", s->error.text);
        memcpy(s->status.last_failure, s->status.why, sizeof s->status.why);
    }
    pthread_mutex_unlock(&s->lock);
    s->host.wake(s->host.wake_arg);
}

// Sleeps until the machine's time, or until the job changes what the machine was told.
static void sleep_on(struct pg_sink *s, const struct pg_sink_input *told)
{
    bool healthy = s->machine.state == PG_IDLE;

    pthread_mutex_lock(&s->lock);
    int64_t done = healthy && s->batch.due == INT64_MAX ? s->commits_read : -1;
    bool news =
        (done != s->commits_done && done == s->commits) || (healthy && s->status.why[0] != 0);
    s->commits_done = done;
    if (healthy) {
        s->status.why[0] = 0;
        s->status.needs_operator = false;
    }
    pthread_mutex_unlock(&s->lock);
    if (news)
        s->host.wake(s->host.wake_arg);
    pthread_mutex_lock(&s->lock);
    while (!s->stopping && told->paused == (s->paused || s->halted) &&
           !(healthy && s->request != MIRRORS_POLL) &&
           told->committed == (s->commits != s->commits_read) && now_ms() < s->machine.wake_at)
        (void)cond_wait_until(&s->changed, &s->lock, cond_deadline(s->machine.wake_at - now_ms()));
    pthread_mutex_unlock(&s->lock);
}

static enum pg_sink_event event_of(struct pg_sink *s, int rc)
{
    s->error.code = rc;
    if (rc >= 0)
        return PG_SUCCEEDED;
    return rc == LEAT_ECONSTRAINT ? PG_DATA_ERROR : PG_FAILED;
}

static enum pg_sink_event carry_out(struct pg_sink *s, enum pg_sink_action action,
                                    const struct pg_sink_input *told)
{
    switch (action) {
    case PG_OPEN:
        return event_of(s, open_session(s, &s->error));
    case PG_READ: {
        int rc = read_batch(s, &s->error);
        return rc == 0 ? PG_NOTHING : event_of(s, rc);
    }
    case PG_WRITE:
        return event_of(s, write_batch(s, &s->error));
    case PG_PROBE:
        return event_of(s, sink_session_probe(&s->session, &s->error));
    case PG_COMPARE:
        return event_of(s, compare_slice(s, &s->error));
    case PG_CLOSE:
        close_session(s);
        break;
    case PG_SLEEP:
        sleep_on(s, told);
        break;
    }
    return PG_WOKEN;
}

static void *run(void *arg)
{
    struct pg_sink *s = arg;
    struct pg_sink_input in = {.event = PG_WOKEN};
    char *directory = heap_strdup(s->host.db), *slash = strrchr(directory, '/');

    if (slash != NULL)
        *slash = 0;
    s->checks = (struct mirror_checks){.feed = s->feed,
                                       .session = &s->session,
                                       .batch = &s->batch,
                                       .directory = slash != NULL ? directory : ".",
                                       .period_ms = s->host.settings->verify_ms};
    row_batch_init(&s->batch, s->feed, s->checks.directory);
    s->batch.hurries = s->host.until_end;
    for (;;) {
        pthread_mutex_lock(&s->lock);
        bool stopping = s->stopping;
        in.paused = s->paused || s->halted;
        in.committed = s->commits != s->commits_read;
        pthread_mutex_unlock(&s->lock);
        if (stopping)
            break;
        if (s->machine.state == PG_IDLE)
            take_request(s);
        mirror_checks_schedule(&s->checks, &in);
        in.now = now_ms();
        in.due = s->batch.due;
        in.event = carry_out(s, pg_sink_step(&s->machine, &in), &in);
    }
    sink_session_close(&s->session);
    row_batch_deinit(&s->batch);
    mirror_checks_deinit(&s->checks);
    heap_free(directory);
    buf_deinit(&s->warned);
    return NULL;
}

// --- the job's thread ---

static struct pg_sink *sink_of(struct sink *base)
{
    return container_of(base, struct pg_sink, base);
}

static int sink_notify(struct sink *base, struct err *e)
{
    struct pg_sink *s = sink_of(base);
    bool paused = false;
    int64_t pending = 0;
    int rc = s->registered ? s->feed->ops->status(s->feed, &pending, &paused, e) : 0;

    if (rc != 0)
        return rc;
    pthread_mutex_lock(&s->lock);
    s->commits++;
    s->paused = paused;
    s->status.pending = pending;
    if (s->registered && !s->running) {
        s->running = thread_start(&s->thread, "pg-sink", run, s) == 0;
        snprintf(s->status.why, sizeof s->status.why, "%s",
                 s->running ? "" : "cannot start the sink's thread");
    }
    pthread_cond_signal(&s->changed);
    pthread_mutex_unlock(&s->lock);
    return 0;
}

static void sink_halt(struct sink *base, bool halted)
{
    struct pg_sink *s = sink_of(base);

    pthread_mutex_lock(&s->lock);
    s->halted = halted;
    pthread_cond_signal(&s->changed);
    pthread_mutex_unlock(&s->lock);
}

static bool sink_has_results(struct sink *base)
{
    struct pg_sink *s = sink_of(base);

    pthread_mutex_lock(&s->lock);
    bool has = !s->registered || s->progress.written || s->awaited != NULL;
    pthread_mutex_unlock(&s->lock);
    return has;
}

static int sink_store(struct sink *base, struct store *store, struct sink_results *r, struct err *e)
{
    struct pg_sink *s = sink_of(base);
    int rc = 0;

    if (s->feed == NULL)
        rc = sink_feed_open(store, s->host.settings->name, &s->feed, e);
    if (rc != 0 || !s->registered)
        return rc != 0 ? rc : s->feed->ops->start(s->feed, r, e);
    pthread_mutex_lock(&s->lock);
    const struct feed_report *awaited = s->awaited;
    s->taken = s->progress;
    pthread_mutex_unlock(&s->lock);
    s->took_awaited = awaited != NULL;
    if (s->taken.written)
        rc = s->feed->ops->apply(s->feed, &s->taken, r, e);
    return rc == 0 && awaited != NULL ? s->feed->ops->apply(s->feed, awaited, r, e) : rc;
}

static void sink_stored(struct sink *base, bool committed)
{
    struct pg_sink *s = sink_of(base);

    pthread_mutex_lock(&s->lock);
    s->registered = s->registered || committed;
    if (committed && s->taken.written) {
        s->progress.mirrored -= s->taken.mirrored;
        s->progress.written =
            s->progress.at.seq != s->taken.at.seq || s->progress.at.changes != s->taken.at.changes;
    }
    if (committed && s->took_awaited)
        s->awaited = NULL;
    s->taken.written = s->took_awaited = false;
    pthread_cond_signal(&s->changed);
    pthread_mutex_unlock(&s->lock);
}

static void sink_status(struct sink *base, struct sink_pull_status *out)
{
    struct pg_sink *s = sink_of(base);

    pthread_mutex_lock(&s->lock);
    *out = s->status;
    // A conflict is stored at once, since an accept answers the stored one.
    out->expects_more = s->registered && !s->status.needs_operator && s->awaited == NULL &&
                        s->commits_done != s->commits;
    out->idle = s->commits_done == s->commits && !s->progress.written && s->awaited == NULL;
    pthread_mutex_unlock(&s->lock);
}

static int sink_request(struct sink *base, enum mirror_request request, struct mirror_status *out,
                        struct err *e)
{
    struct pg_sink *s = sink_of(base);
    int rc = 0;

    pthread_mutex_lock(&s->lock);
    *out = s->status.mirrors;
    if (s->paused || s->halted)
        rc = err_set(e, LEAT_EBUSY, "the sink is paused");
    else if (s->status.why[0] != 0)
        rc = err_set(e, LEAT_EBUSY, "the sink cannot write: %s", s->status.why);
    else if (!s->running)
        rc = err_set(e, LEAT_EBUSY, "the sink has not started");
    else if (request > s->request)
        s->request = request;
    else if (s->request == MIRRORS_POLL && !s->has_been_asked)
        rc = err_set(e, LEAT_EBUSY, "the job has restarted");
    else
        rc = s->request == MIRRORS_POLL && !s->is_comparing;
    pthread_cond_signal(&s->changed);
    pthread_mutex_unlock(&s->lock);
    return rc;
}

static void sink_close(struct sink *base)
{
    struct pg_sink *s = sink_of(base);

    pthread_mutex_lock(&s->lock);
    s->stopping = true;
    pthread_cond_signal(&s->changed);
    pthread_mutex_unlock(&s->lock);
    if (s->running) {
        (void)eventfd_write(s->stop_fd, 1);
        s->feed->ops->cancel(s->feed);
        pthread_join(s->thread, NULL);
    }
    if (s->feed != NULL)
        s->feed->ops->close(s->feed);
    (void)close(s->stop_fd);
    pthread_cond_destroy(&s->changed);
    pthread_mutex_destroy(&s->lock);
    heap_free(s);
}

static const struct sink_ops pg_sink_ops = {.notify = sink_notify,
                                            .halt = sink_halt,
                                            .has_results = sink_has_results,
                                            .store = sink_store,
                                            .stored = sink_stored,
                                            .status = sink_status,
                                            .request = sink_request,
                                            .close = sink_close};

int pg_sink_open(struct sink **out, const struct sink_host *host, struct err *e)
{
    int stop_fd = eventfd(0, EFD_CLOEXEC);

    if (stop_fd < 0)
        return err_errno(e, errno, "sink %s: eventfd", host->settings->name);
    struct pg_sink *s = heap_alloc(sizeof *s);
    *s = (struct pg_sink){.base = {.ops = &pg_sink_ops, .settings = host->settings},
                          .host = *host,
                          .stop_fd = stop_fd,
                          .commits_done = -1};
    for (int i = 0; i < host->plan->n_mirrors; i++)
        s->status.mirrors.count +=
            strcmp(plan_postgres_target(host->plan, i)->sink.name, host->settings->name) == 0;
    s->status.mirrors.not_compared = s->status.mirrors.count;
    pthread_mutex_init(&s->lock, NULL);
    cond_init(&s->changed);
    commit_gate_announce(host->gate);
    *out = &s->base;
    return 0;
}
