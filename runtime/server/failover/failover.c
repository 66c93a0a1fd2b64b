// SPDX-License-Identifier: Apache-2.0
//
// The shell around the state machine in ownership.h: opens and closes replicas, performs the
// machine's actions, and reports where each shard runs.
#include "runtime/server/failover/failover.h"

#include <poll.h>
#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/thread_start.h"
#include "runtime/base/trace.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db_reader_admission.h"
#include "runtime/io/lease.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/replication/replicated_directory.h"
#include "runtime/server/failover/failover_internal.h"
#include "runtime/server/failover/replication_status.h"
#include "runtime/server/peers.h"

enum {
    STOP_POLL_MS = 5,
    // The time after which a stopping server no longer waits for its replicas.
    STOP_MS = OWNERSHIP_HANDOVER_MS + 2000,
};

// --- finding shards ---

// Returns the job's first replicated shard from index `i` on, or NULL.
static struct replicated_shard *first_of_job(const struct deployed_job *job, int i)
{
    while (i < job->n_shards && job->shards[i].replica == NULL) {
        i++;
    }
    return i < job->n_shards ? job->shards[i].replica : NULL;
}

static struct replicated_shard *first_from(const struct deployed_job *job)
{
    while (job != NULL && first_of_job(job, 0) == NULL) {
        job = job->next;
    }
    return job != NULL ? first_of_job(job, 0) : NULL;
}

struct replicated_shard *failover_first(const struct server *s)
{
    return s->failover != NULL ? first_from(s->deployed) : NULL;
}

struct replicated_shard *failover_next_of_job(const struct replicated_shard *shard)
{
    return first_of_job(shard->deployed, shard->shard.index + 1);
}

struct replicated_shard *failover_next(const struct replicated_shard *shard)
{
    struct replicated_shard *next = failover_next_of_job(shard);

    return next != NULL ? next : first_from(shard->deployed->next);
}

struct replicated_shard *failover_find(const struct server *s, const char *job, int shard)
{
    struct replicated_shard *at = failover_first(s);

    while (at != NULL && (at->shard.index != shard || strcmp(at->job, job) != 0)) {
        at = failover_next(at);
    }
    return at;
}

struct replicated_shard *failover_shard_at(const struct server *s, size_t slot)
{
    struct replicated_shard *at = failover_first(s);

    while (at != NULL && at->slot != slot) {
        at = failover_next(at);
    }
    return at;
}

bool failover_hosts(const struct server *s, size_t i)
{
    return failover_shard_at(s, i) != NULL;
}

// Reads the replica's status. Its thread may be waiting for a sick disk, and then has not noticed
// that the shard has moved, so the election has the last word.
static void read_status(struct replicated_shard *shard, struct replica_status *out)
{
    const struct lease *lease = shard->server->backend->lease;
    const char *fault = lease_disk_fault(lease_disk(lease));
    struct state_log_assignment assignment;

    replica_status(shard->replica, out);
    if ((fault == NULL && !lease_disk_is_slow(lease)) || out->role >= REPLICA_STOPPED) {
        return;
    }
    shard->log->assignment(shard->log, &assignment);
    if (assignment.claim == STATE_LOG_UNASSIGNED && out->role >= REPLICA_TAKING_OVER) {
        out->role = REPLICA_DEPOSED;
        out->owner[0] = 0;
    }
    if (assignment.claim == STATE_LOG_UNASSIGNED && assignment.owner[0] != 0) {
        memcpy(out->owner, assignment.owner, sizeof out->owner);
    }
    if (fault != NULL && out->reason == REPLICA_REASON_NONE) {
        out->reason = REPLICA_WAITS_FOR_DISK;
        snprintf(out->message, sizeof out->message, "%s%s", fault,
                 out->role == REPLICA_OWNER ? ", and no healthy process has taken over" : "");
    }
    out->caught_up &= fault == NULL;
}

bool failover_is_taking_over(const struct server *s)
{
    struct replica_status status;

    for (struct replicated_shard *shard = failover_first(s); shard != NULL;
         shard = failover_next(shard)) {
        replica_status(shard->replica, &status);
        if (!shard->here && status.reason == REPLICA_REASON_NONE) {
            return true;
        }
    }
    return false;
}

// Returns the address of another process that owns the shard, or NULL.
static const char *other_owner(struct replicated_shard *shard, const struct replica_status *status)
{
    bool is_other = status->owner[0] != 0 &&
                    strcmp(status->owner, server_peer_address(shard->server)) != 0 &&
                    status->role != REPLICA_TAKING_OVER && status->role != REPLICA_OWNER;

    return is_other ? status->owner : NULL;
}

struct job_location server_locate(struct server *s, const char *job, int shard)
{
    struct replicated_shard *found = failover_find(s, job, shard);
    struct job_location where = {.place = JOB_PLACE_HERE};
    struct replica_status status;

    if (found == NULL || (found->here && !lease_disk_is_slow(s->backend->lease))) {
        return where;
    }
    read_status(found, &status);
    if (found->here &&
        status.role != REPLICA_DEPOSED) { // the main thread may wait for the disk too
        return where;
    }
    where.place = other_owner(found, &status) != NULL ? JOB_PLACE_PEER : JOB_PLACE_NOWHERE;
    if (where.place == JOB_PLACE_PEER) {
        snprintf(where.peer.text, sizeof where.peer.text, "%s", status.owner);
    }
    return where;
}

bool server_replication_status(struct server *s, const struct hosted_job *j,
                               struct replication_status *out)
{
    struct replicated_shard *shard = failover_find(s, hosted_job_name(j), j->shard);

    if (shard == NULL) {
        return false;
    }
    uint64_t deployed = shard->deployed_digest;
    read_status(shard, &out->replica);
    if (out->replica.role == REPLICA_OWNER && !lease_is_held(s->backend->lease)) {
        out->replica.role = REPLICA_DEPOSED;
        out->replica.owner[0] = 0;
    }
    out->file = shard->deployed->file;
    bool has_file = out->file != NULL;
    out->is_sent = failover_deployed(shard)->is_remote;
    out->lacks_file = !has_file && deployed != 0 && !out->is_sent;
    out->is_unfit = shard->is_unfit;
    out->file_differs =
        has_file && deployed != 0 && deployed != shard->saved_digest && !shard->pending;
    return true;
}

// --- adding shards ---

static int refuse_sqlite_outbox(const struct plan *p, struct err *e)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (n->kind == NODE_SOURCE && n->source.outbox.table != NULL &&
            n->source.postgres.address == NULL) {
            return err_set(e, LEAT_ELOAD,
                           "%s:%d: a replicated job cannot read an SQLite outbox, because its file "
                           "exists on one machine only: publish the outbox to a topic with an "
                           "unreplicated `leat serve --kafka` beside the application, and read "
                           "that topic",
                           p->file, n->line);
        }
    }
    return 0;
}

int failover_check_job(const struct server *s, size_t i, const struct hosted_job *j, struct err *e)
{
    const struct replicated_shard *shard = failover_shard_at(s, i);
    bool replicates = replication_options_include(&s->config.replication, j->plan->job);

    if (shard != NULL ? strcmp(shard->job, j->plan->job) != 0
                      : replicates && s->jobs[i]->instance != NULL) {
        return err_set(e, LEAT_ELOAD,
                       "%s: job %s cannot be renamed to %s while the server runs, because of "
                       "replication: restart the server",
                       j->file, hosted_job_name(s->jobs[i]), j->plan->job);
    }
    if (s->config.cluster != NULL && plan_refuse_personal(j->plan, e) != 0) {
        return err_wrap(e, LEAT_ELOAD, "%s", j->file);
    }
    if (replicates) {
        return refuse_sqlite_outbox(j->plan, e);
    }
    int rc = replicated_directory_check_plain(s->config.data_dir, j->plan->job, e);
    return rc != 0
               ? rc
               : replicated_directory_check_plain(s->config.data_dir, plan_instance(j->plan), e);
}

bool failover_wants(const struct server *s, size_t i, const struct hosted_job *j)
{
    return replication_options_include(&s->config.replication, j->plan->job) &&
           !failover_hosts(s, i);
}

static void on_changed(void *arg)
{
    struct failover *f = arg;

    wakeup_signal(&f->wakeup);
    if (f->server->config.wake != NULL) { // otherwise the main thread looks at its next tick
        f->server->config.wake();
    }
}

static bool starts_empty(const struct server *s, const char *job)
{
    const struct replication_options *o = &s->config.replication;

    for (size_t i = 0; i < o->n_start_empty; i++) {
        if (strcmp(o->start_empty[i], job) == 0) {
            return true;
        }
    }
    return false;
}

static int open_replica(struct replicated_shard *shard, struct err *e)
{
    struct server *s = shard->server;
    char *directory = heap_printf(PATH_JOB, s->config.data_dir, shard->instance);
    struct backend_shard named = {shard->job, shard->shard.index, shard->shard.count,
                                  server_peer_address(s), s->jobs[shard->slot]->plan};
    int rc = s->backend->ops->open_state_log(s->backend, &named, &shard->log, e);

    if (rc == 0) {
        struct replica_options options = {.directory = directory,
                                          .log = shard->log,
                                          .peer = named.peer,
                                          .standby = s->config.replication.standby,
                                          .starts_empty = starts_empty(s, shard->job),
                                          .every_ms = s->backend->ship_every_ms,
                                          .changed = on_changed,
                                          .arg = s->failover};

        if (options.starts_empty && shard->shard.index == 0) {
            warn_job(CODE("setting-unworkable"), shard->job,
                     "--start-empty lets the job begin without its earlier state: remove the "
                     "option after this start");
        }
        shard->readers = reader_admission_new(directory);
        rc = replica_open(&options, &shard->replica, e);
    }
    heap_free(directory);
    return rc;
}

static void shard_free(struct replicated_shard *shard)
{
    struct backend *backend = shard->server->backend;

    ASSERT(shard->gate == NULL);
    if (shard->replica != NULL) {
        replica_free(shard->replica);
    }
    if (shard->log != NULL) {
        backend->ops->close_state_log(backend, shard->log);
    }
    reader_admission_free(shard->readers);
    buf_deinit(&shard->wanted);
    buf_deinit(&shard->file_code);
    heap_free(shard->job);
    heap_free(shard->instance);
    heap_free(shard);
}

static int start_thread(struct failover *f, struct err *e)
{
    int rc = f->has_thread ? 0 : thread_start(&f->thread, "deployment", deployment_thread_run, f);

    f->has_thread = rc == 0;
    return rc == 0 ? 0 : err_errno(e, rc, "cannot start a thread for deploying");
}

static int add_shard(struct server *s, size_t i, struct err *e)
{
    struct hosted_job *j = s->jobs[i];
    struct replicated_shard *shard = heap_zalloc(sizeof *shard);

    ASSERT(j->placeholder && !failover_hosts(s, i));
    shard->server = s;
    shard->deployed = deployed_job_of_slot(s, i);
    shard->slot = i;
    shard->job = heap_strdup(j->plan->job);
    shard->instance = heap_strdup(plan_instance(j->plan));
    shard->shard = http_job_shard(&j->http);
    int rc = submission_init(shard, j, e);
    if (shard->recorded) { // the deployment is not new, so it may have processes that are stopped
        feature_level_hold();
    }
    if (rc == 0) {
        rc = start_thread(s->failover, e);
    }
    if (rc == 0) {
        rc = open_replica(shard, e);
    }
    if (rc != 0) {
        shard_free(shard);
        return rc;
    }
    shard->deployed->shards[j->shard].replica = shard;
    return 0;
}

int failover_add(struct server *s, size_t i, struct hosted_job *j, struct err *e)
{
    pthread_rwlock_wrlock(&s->lock);
    hosted_job_make_placeholder(j);
    if (j != s->jobs[i]) {
        rebuild_free(s->jobs[i]->rebuild);
        s->jobs[i]->rebuild = NULL;
        server_replace(s, i, j);
    }
    int rc = add_shard(s, i, e);
    if (rc != 0) {
        hosted_job_step(j, HOSTED_ON_FAILED, e->text);
        trace_job(TRACE_ERROR, hosted_job_instance(j), "the job is not running: %s", e->text);
    }
    pthread_rwlock_unlock(&s->lock);
    return rc;
}

void failover_log_removed(struct server *s)
{
    struct arena arena = {0};
    const char *logged = "";

    for (const char **at = job_instances(s->config.data_dir, &arena); *at != NULL; at++) {
        const char *job = arena_printf(&arena, "%.*s", (int)strcspn(*at, "/"), *at);
        struct hosted_job *j = server_job(s, job);

        if (j == NULL && strcmp(job, logged) != 0 &&
            replicated_directory_check_write(s->config.data_dir, *at, NULL) != 0) {
            warn_job(CODE("job-files-missing"), job,
                     "no job file declares this replicated job, so this process does not run it. "
                     "Its state is kept, and it continues in the processes that have its file");
            logged = job;
        }
        hosted_job_release(j);
    }
    arena_deinit(&arena);
}

// --- following the roles ---

static void perform(struct replicated_shard *shard, enum ownership_action action)
{
    switch (action) {
    case OWNERSHIP_WAIT:
        break;
    case OWNERSHIP_ACQUIRE:
        shard->gate = replica_acquire(shard->replica);
        reader_admission_set(shard->readers, shard->gate != NULL);
        if (shard->gate != NULL) {
            trace_job(TRACE_INFO, shard->instance, "this process is now the owner");
        }
        break;
    case OWNERSHIP_OPEN:
        takeover_open(shard);
        shard->here = true;
        break;
    case OWNERSHIP_SUSPEND:
        shard->here = false;
        warn_job(CODE("handover-disturbed"), shard->instance,
                 "this process no longer owns the job, and closes it once the disk responds");
        break;
    case OWNERSHIP_CLOSE:
        shard->here = false;
        takeover_close(shard);
        trace_job(TRACE_INFO, shard->instance, "this process has stopped running the job");
        break;
    case OWNERSHIP_RELEASE:
        shard->gate = NULL;
        replica_release(shard->replica);
        break;
    case OWNERSHIP_DROP:
        warn_job(CODE("handover-disturbed"), shard->instance,
                 "the handover has taken %d s: the next owner repeats the unconfirmed work",
                 OWNERSHIP_HANDOVER_MS / 1000);
        replica_drop(shard->replica);
        break;
    }
}

// Writes why a placeholder's job does not run here, and returns whether that needs intervention.
static bool explain(struct replicated_shard *shard, const struct replica_status *status,
                    char why[ERR_TEXT_MAX])
{
    const char *text = "no process owns the job yet";

    if (failover_deployed(shard)->is_retired) {
        snprintf(why, ERR_TEXT_MAX, JOB_IS_RETIRED);
        return false;
    }
    if (shard->failure.code != 0) {
        snprintf(why, ERR_TEXT_MAX, "%s", shard->failure.text);
        return !hosted_job_passing(shard->failure.code);
    }
    if (status->reason != REPLICA_REASON_NONE) {
        text = status->message;
    } else if (other_owner(shard, status) != NULL) {
        snprintf(why, ERR_TEXT_MAX, "the job runs on %s", status->owner);
        return false;
    } else if (status->role == REPLICA_TAKING_OVER || status->role == REPLICA_OWNER) {
        text = "this process is taking over";
    } else if (status->role == REPLICA_HANDING_OVER || status->role == REPLICA_DEPOSED) {
        text = "this process is handing the job over";
    }
    snprintf(why, ERR_TEXT_MAX, "%s", text);
    return status->role == REPLICA_STOPPED;
}

// Keeps what the status shows of the slot's job up to date.
static void show(struct replicated_shard *shard, const struct replica_status *status)
{
    struct server *s = shard->server;
    struct hosted_job *j = s->jobs[shard->slot];
    char why[ERR_TEXT_MAX] = "";
    bool stopped = j->placeholder && explain(shard, status, why);
    bool changed =
        j->placeholder && (stopped != (j->state == HOSTED_STOPPED) || strcmp(why, j->why) != 0);

    if (!changed && j->loaded == shard->loaded) {
        return;
    }
    if (changed && shard->failure.code == 0 && status->reason != REPLICA_REASON_NONE) {
        if (stopped)
            trace_job(TRACE_ERROR, shard->instance, "the job is not running: %s", why);
        else
            warn_job(CODE("job-waiting"), shard->instance, "the job is not running: %s", why);
    }
    pthread_rwlock_wrlock(&s->lock);
    j->loaded = shard->loaded;
    if (changed) {
        hosted_job_step(j, stopped ? HOSTED_ON_FAILED : HOSTED_ON_NOT_OWNED, why);
    }
    pthread_rwlock_unlock(&s->lock);
}

// Performs all actions that are due, and returns the replica's role.
static enum replica_role shard_tick(struct replicated_shard *shard)
{
    struct replica_status status;
    enum ownership_action action;
    bool is_disk_slow = lease_disk_is_slow(shard->server->backend->lease) &&
                        !wakeup_ended(&shard->server->failover->wakeup); // a stop waits for it

    do {
        bool failed = shard->failure.code != 0 && !hosted_job_passing(shard->failure.code);

        read_status(shard, &status);
        action = ownership_step(
            &shard->ownership,
            &(struct ownership_facts){
                .now_ms = clock_mono_ms(clock_system()),
                .role = status.role,
                .acquired = shard->gate != NULL,
                .opened = failed || (shard->here && failover_deployed(shard)->is_retired) ||
                          !shard->server->jobs[shard->slot]->placeholder,
                .is_disk_slow = is_disk_slow,
                .readers = reader_admission_count(shard->readers)});
        perform(shard, action);
    } while (action != OWNERSHIP_WAIT);
    ASSERT(shard->gate != NULL || shard->server->jobs[shard->slot]->placeholder);
    if (shard->here && failover_deployed(shard)->revision == 0) { // the level may have risen
        (void)!deployment_record_write(shard->server, shard->slot, NULL, &(struct err){0});
    }
    show(shard, &status);
    return status.role;
}

static void log_lease(struct failover *f)
{
    const struct lease *lease = f->server->backend->lease;
    const char *fault = lease_disk_fault(lease_disk(lease));
    bool is_expired = lease_is_expired(lease);

    if (fault != f->logged_fault && fault != NULL) {
        trace(TRACE_ERROR, "lease", "%s: a healthy process takes over, if there is one", fault);
    } else if (fault != f->logged_fault) {
        trace(TRACE_INFO, "lease", "the disk works again");
    }
    if (is_expired != f->has_logged_expiry) {
        trace(is_expired ? TRACE_ERROR : TRACE_INFO, "lease", "the lease of this node has %s",
              is_expired ? "expired, so it refuses requests" : "been renewed");
    }
    f->logged_fault = fault;
    f->has_logged_expiry = is_expired;
}

void failover_tick(struct server *s)
{
    if (s->failover != NULL) {
        log_lease(s->failover);
    }
    for (struct replicated_shard *shard = failover_first(s); shard != NULL;
         shard = failover_next(shard)) {
        (void)shard_tick(shard);
    }
}

void failover_set_note(struct replicated_shard *shard, const char *text)
{
    struct server *s = shard->server;

    pthread_rwlock_wrlock(&s->lock);
    snprintf(s->jobs[shard->slot]->note, ERR_TEXT_MAX, "%s", text);
    pthread_rwlock_unlock(&s->lock);
}

// --- the server's start and stop ---

struct failover *failover_new(struct server *s)
{
    if (!s->config.replication.enabled) {
        return NULL;
    }
    struct failover *f = heap_zalloc(sizeof *f);
    f->server = s;
    pthread_mutex_init(&f->code_lock, NULL);
    pthread_mutex_init(&f->submit_lock, NULL);
    wakeup_init(&f->wakeup);
    return f;
}

void failover_stop(struct server *s)
{
    struct failover *f = s->failover;
    int64_t deadline = clock_mono_ms(clock_system()) + STOP_MS;
    bool closed = false;

    if (f == NULL) {
        return;
    }
    wakeup_end(&f->wakeup);
    for (struct replicated_shard *shard = failover_first(s); shard != NULL;
         shard = failover_next(shard)) {
        replica_close(shard->replica);
    }
    while (!closed && clock_mono_ms(clock_system()) < deadline) {
        closed = true;
        for (struct replicated_shard *shard = failover_first(s); shard != NULL;
             shard = failover_next(shard)) {
            closed = shard_tick(shard) == REPLICA_CLOSED && closed;
        }
        (void)poll(NULL, 0, closed ? 0 : STOP_POLL_MS);
    }
    if (f->has_thread) {
        pthread_join(f->thread, NULL);
    }
}

void failover_free(struct server *s)
{
    struct failover *f = s->failover;

    if (f == NULL) {
        return;
    }
    for (struct replicated_shard *shard; (shard = failover_first(s)) != NULL;) {
        shard->deployed->shards[shard->shard.index].replica = NULL;
        if (shard->gate != NULL) { // a reader outlasted failover_stop, and has been closed since
            perform(shard, OWNERSHIP_RELEASE);
        }
        shard_free(shard);
    }
    wakeup_deinit(&f->wakeup);
    pthread_mutex_destroy(&f->code_lock);
    pthread_mutex_destroy(&f->submit_lock);
    heap_free(f);
    s->failover = NULL;
}
