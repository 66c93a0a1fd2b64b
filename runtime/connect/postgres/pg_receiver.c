// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/pg_receiver.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/heap.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/thread_start.h"
#include "runtime/connect/postgres/column_set.h"
#include "runtime/connect/postgres/pg_session.h"
#include "runtime/connect/postgres/spool_follower.h"
#include "runtime/plan/changelogs/plan_tombstones.h"
#include "runtime/db/commit_gate.h"
#include "runtime/db/db_housekeeping.h"

enum {
    RETRY_MS_MIN = 100,
    RETRY_MS_MAX = LEAT_TESTING ? 400 : 3200,
    TASK_REPORT_MS = 2000,
    SILENCE_REPORT_MS = 30000,
};

// Copies the marker file of a restore into the spool, since the file is not replicated. This cannot
// wait for the first session: a restored job often stops before it reads.
static void replicate_restored_mark(struct pg_receiver *f)
{
    char *mark = heap_printf("%s" SPOOL_RESTORED, f->path);
    struct spool *spool = NULL;
    struct err e = {0};

    if (access(mark, F_OK) == 0 &&
        (spool_open(&spool, f->path, true, &e) != 0 ||
         spool_put_note(spool, PG_NOTE_RESTORED, "yes", &e) != 0 || spool_commit(spool, &e) != 0))
        warn_job(CODE("operation-failed"), f->plan->job,
                 "other processes cannot tell that the job was restored from a backup: %s", e.text);
    spool_close(spool);
    heap_free(mark);
}

void pg_receiver_init(struct pg_receiver *f, const struct plan *p, const struct sources_host *host)
{
    const char *slash = strrchr(host->job_file, '/');

    ASSERT(slash != NULL);
    *f = (struct pg_receiver){.plan = p,
                              .host = *host,
                              .owner = {-1},
                              .stop_fd = -1,
                              .why = "connecting",
                              .since_ms = clock_mono_ms(host->clock),
                              .behind = true,
                              .wal_bytes = -1};
    f->path = heap_printf("%.*s/" SPOOL_FILE, (int)(slash - host->job_file), host->job_file);
    f->gate = commit_gate_of(f->path);
    if (f->gate != NULL && !host->follows_spool) {
        commit_gate_announce(f->gate);
        replicate_restored_mark(f);
    }
    f->sources = heap_zalloc((size_t)p->n_nodes * sizeof *f->sources);
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE && p->nodes[i].source.postgres.address != NULL)
            f->sources[f->n_sources++] = (struct pg_receiver_source){
                .plan = &p->nodes[i].source, .needs_tombstones = plan_needs_tombstones(p, i)};
    pthread_mutex_init(&f->lock, NULL);
}

void pg_receiver_deinit(struct pg_receiver *f)
{
    if (f->started) {
        (void)eventfd_write(f->stop_fd, 1);
        pthread_join(f->thread, NULL);
    }
    if (f->stop_fd >= 0)
        (void)close(f->stop_fd);
    db_lock_release(&f->owner);
    pthread_mutex_destroy(&f->lock);
    commit_gate_release(f->gate);
    for (int i = 0; i < f->n_sources; i++)
        for (int which = 0; which < PG_CONDITIONS; which++)
            diagnostics_deinit(&f->sources[i].conditions[which]);
    heap_free(f->sources);
    heap_free(f->path);
}

static void spend_requests(struct pg_receiver *f)
{
    ASSERT_LOCKED(&f->lock);
    f->resumed = false;
    for (int i = 0; i < f->n_sources; i++)
        f->sources[i].is_spent = true;
}

void pg_receiver_report(struct pg_receiver *f, enum pg_receiver_state state, const char *why)
{
    pthread_mutex_lock(&f->lock);
    bool moved = f->state != state;
    // A retry after a failure keeps `since_ms`, so that the job's status stays "waiting".
    if (state == PG_RECEIVER_STREAMING || (moved && f->state == PG_RECEIVER_STOPPED))
        f->since_ms = clock_mono_ms(f->host.clock);
    f->state = state;
    if (state == PG_RECEIVER_STREAMING && f->resumed)
        spend_requests(f);
    f->behind = f->behind || state != PG_RECEIVER_STREAMING;
    snprintf(f->why, sizeof f->why, "%s", why);
    pthread_mutex_unlock(&f->lock);
    if (moved)
        f->host.wake(f->host.waker);
}

bool pg_receiver_is_resumed(struct pg_receiver *f)
{
    pthread_mutex_lock(&f->lock);
    bool resumed = f->resumed;
    pthread_mutex_unlock(&f->lock);
    return resumed;
}

bool pg_receiver_repeats_requests(struct pg_receiver *f, const char *spent)
{
    bool repeats = true;
    char id[sizeof "-9223372036854775808"];

    pthread_mutex_lock(&f->lock);
    for (int i = 0; i < f->n_sources && repeats; i++) {
        snprintf(id, sizeof id, "%lld", (long long)f->sources[i].request);
        repeats = f->sources[i].request == 0 || column_set_has(spent, bytes_str(id));
    }
    pthread_mutex_unlock(&f->lock);
    return repeats;
}

void pg_receiver_end_resume(struct pg_receiver *f, struct buf *spent)
{
    pthread_mutex_lock(&f->lock);
    for (int i = 0; i < f->n_sources; i++)
        if (f->sources[i].request != 0)
            buf_printf(spent, "%lld" COLUMN_SET_END, (long long)f->sources[i].request);
    spend_requests(f);
    pthread_mutex_unlock(&f->lock);
}

int pg_receiver_pause(struct pg_receiver *f, int ms)
{
    struct pollfd stop = {.fd = f->stop_fd, .events = POLLIN};

    return poll(&stop, 1, ms) > 0 ? LEAT_ECANCELED : 0;
}

// Runs once, since it can take long and fail. The session reports a spool that cannot be opened.
static void convert_old_spool(const struct pg_receiver *f)
{
    struct db_options o = {.mode = DB_WRITER,
                           .can_shrink = true,
                           .no_final_checkpoint = true,
                           .cache_bytes = 1024 * 1024};
    struct db *db;

    if (access(f->path, F_OK) != 0 || db_open(&db, f->path, &o, NULL) != 0)
        return;
    db_convert_to_shrinking(db);
    db_close(db);
}

static void *receiver_run(void *arg)
{
    struct pg_receiver *f = arg;
    struct err logged = {0};

    convert_old_spool(f);
    for (int pause_ms = 0; pg_receiver_pause(f, pause_ms) == 0;) {
        struct err e = {0};

        spool_purge_between_sessions(f);
        if (f->state == PG_RECEIVER_STOPPED && !pg_receiver_is_resumed(f))
            continue;
        if (f->state == PG_RECEIVER_STOPPED)
            pg_receiver_report(f, PG_RECEIVER_WORKING, "connecting");
        int64_t began = clock_mono_ms(f->host.clock);
        int rc = pg_session_run(f, &e);
        if (pause_ms == 0 || clock_mono_ms(f->host.clock) - began > RETRY_MS_MAX)
            pause_ms = RETRY_MS_MIN;
        else if (pause_ms < RETRY_MS_MAX)
            pause_ms *= 2;
        if (rc == LEAT_EAGAIN || rc == LEAT_ECANCELED) {
            pg_receiver_report(f, PG_RECEIVER_WORKING, "connecting");
            continue;
        }
        if (rc != LEAT_ESTOPPED &&
            (f->state == PG_RECEIVER_STREAMING || strcmp(logged.text, e.text) != 0))
            warn_job(CODE("postgres-failing"), f->plan->job, "PostgreSQL: %s", e.text);
        logged = e;
        f->tag = e.tag;
        pg_receiver_report(f, rc == LEAT_ESTOPPED ? PG_RECEIVER_STOPPED : PG_RECEIVER_FAILING,
                           e.text);
    }
    return NULL;
}

static void *follower_run(void *arg)
{
    struct pg_receiver *f = arg;
    struct err e = {0};

    for (int pause_ms = RETRY_MS_MIN; spool_follower_check(f, &e) != 0;) {
        pg_receiver_report(f, PG_RECEIVER_FAILING, e.text);
        if (pg_receiver_pause(f, pause_ms) != 0)
            return NULL;
        pause_ms *= pause_ms < RETRY_MS_MAX ? 2 : 1;
    }
    pthread_mutex_lock(&f->lock);
    f->behind = false;
    pthread_mutex_unlock(&f->lock);
    pg_receiver_report(f, PG_RECEIVER_STREAMING, "");
    return NULL;
}

static int start(struct pg_receiver *f, struct err *e)
{
    char *path = heap_printf("%s.lock", f->path);
    bool follows = f->host.follows_spool;
    int rc = f->owner.fd < 0 && !follows ? db_lock_acquire(&f->owner, path, e) : 0;

    heap_free(path);
    if (rc == LEAT_ELOCKED)
        return err_set(e, LEAT_EBUSY, "another version of the job still reads PostgreSQL");
    if (rc != 0)
        return rc;
    if (f->stop_fd < 0)
        f->stop_fd = eventfd(0, EFD_CLOEXEC);
    if (f->stop_fd < 0)
        return err_errno(e, errno, "eventfd");
    f->started =
        thread_start(&f->thread, "pg-receiver", follows ? follower_run : receiver_run, f) == 0;
    return f->started ? 0 : err_set(e, LEAT_ENOMEM, "cannot start the thread for PostgreSQL");
}

static bool has_records(const struct pg_receiver_source *s)
{
    int64_t start = s->stream.keyed ? 1 : s->stream.trimmed;

    return (s->committed > 0 ? s->committed : start) < s->stream.end;
}

static int wait_reason(struct pg_receiver *f, struct err *e)
{
    int64_t age_ms = clock_mono_ms(f->host.clock) - f->since_ms;

    ASSERT_LOCKED(&f->lock);
    // After `leat inputs resume`, wait for the new snapshot, so that `--from latest` skips its
    // rows.
    for (int i = 0; i < f->n_sources && !f->resumed; i++)
        if (has_records(&f->sources[i]))
            return 0;
    if (f->state == PG_RECEIVER_STREAMING && age_ms < SILENCE_REPORT_MS)
        return f->behind ? err_set(e, LEAT_EAGAIN, "PostgreSQL has more to send") : 0;
    if (f->state == PG_RECEIVER_STREAMING)
        return err_set(e, LEAT_ECONNECT, "waits for PostgreSQL, which has not responded for %lld s",
                       (long long)(age_ms / 1000));
    if (f->state == PG_RECEIVER_STOPPED)
        return err_set_tagged(e, f->resumed ? LEAT_EAGAIN : LEAT_ESTOPPED, (enum err_tag)f->tag,
                              "PostgreSQL: %s", f->why);
    bool brief = f->state == PG_RECEIVER_WORKING && age_ms < TASK_REPORT_MS;
    return err_set(e, brief ? LEAT_EAGAIN : LEAT_ECONNECT, "waits for PostgreSQL: %s", f->why);
}

int pg_receiver_poll(struct pg_receiver *f, struct spool_stream *streams, struct err *e)
{
    int rc = f->started ? 0 : start(f, e);

    if (rc != 0)
        return rc;
    pthread_mutex_lock(&f->lock);
    for (int i = 0; i < f->n_sources; i++)
        streams[i] = f->sources[i].stream;
    rc = f->resume_ended ? 0 : wait_reason(f, e);
    f->resume_ended = false;
    pthread_mutex_unlock(&f->lock);
    return rc;
}

int pg_receiver_poll_check(struct pg_receiver *f, struct err *e)
{
    int rc = f->started ? 0 : start(f, e);

    ASSERT(f->host.follows_spool);
    pthread_mutex_lock(&f->lock);
    if (rc == 0 && f->state != PG_RECEIVER_STREAMING)
        rc = wait_reason(f, e);
    pthread_mutex_unlock(&f->lock);
    return rc;
}

void pg_receiver_resume(struct pg_receiver *f, int source, int64_t request)
{
    struct pg_receiver_source *s = &f->sources[source];

    pthread_mutex_lock(&f->lock);
    bool streams = f->state == PG_RECEIVER_STREAMING;
    if (request != s->request) {
        s->request = request;
        s->is_spent = streams;
        f->resumed = !streams;
    }
    f->resume_ended = s->is_spent && !streams;
    pthread_mutex_unlock(&f->lock);
}

static const struct diagnostic_kind *kind_of_condition(enum pg_condition which)
{
    return which == PG_BASE64    ? CODE("base64-in-blob")
           : which == PG_MISSING ? CODE("field-missing")
                                 : CODE("ordered-as-text");
}

void pg_receiver_take_conditions(struct pg_receiver *f, int i, enum pg_condition which,
                                 struct diagnostics *list)
{
    pthread_mutex_lock(&f->lock);
    diagnostics_deinit(&f->sources[i].conditions[which]);
    f->sources[i].conditions[which] = *list;
    pthread_mutex_unlock(&f->lock);
    *list = (struct diagnostics){0};
}

void pg_receiver_set_condition(struct pg_receiver *f, int i, enum pg_condition which,
                               const char *text)
{
    struct diagnostics list = {0};

    if (text[0] != 0)
        warn_in(kind_of_condition(which), &list, "%s", text);
    pg_receiver_take_conditions(f, i, which, &list);
}

void pg_receiver_add_condition(struct pg_receiver *f, int i, enum pg_condition which,
                               const char *text)
{
    struct diagnostics *list = &f->sources[i].conditions[which];
    bool is_known = false;

    pthread_mutex_lock(&f->lock);
    for (size_t k = 0; k < list->n; k++)
        is_known = is_known || strcmp(list->items[k].message, text) == 0;
    if (!is_known)
        warn_in(kind_of_condition(which), list, "%s", text);
    pthread_mutex_unlock(&f->lock);
}
