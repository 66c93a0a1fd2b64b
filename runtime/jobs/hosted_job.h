// SPDX-License-Identifier: Apache-2.0
//
// A job as the server hosts it: the plan from its file, its database, its worker and the readers of
// its queries.
//
//   hosted_job_new      a file's place among the jobs
//   hosted_job_load     evaluates the file: errors are the author's, nothing is touched
//   hosted_job_check    whether it may start on what is there, with nothing touched either
//   hosted_job_start    opens the database, starts the worker
//   hosted_job_end      ends the worker, closes ports and database; queries are still answered
//   hosted_job_release  frees it, unless a request still holds it
//
// A job that cannot be loaded or started keeps its place: hosted_job_failed remembers why, and its
// status says so. The states are in lifecycle.h.
#ifndef LEAT_JOBS_HOSTED_JOB_H
#define LEAT_JOBS_HOSTED_JOB_H

#include "runtime/connect/sqlite/outbox_source.h"
#include "projections/query/reader_pool.h"
#include "projections/inspect/job_schema_catalog.h"
#include "runtime/jobs/deploy/fallback_reader.h"
#include "runtime/jobs/hosted_sinks.h"
#include "runtime/jobs/lifecycle.h"
#include "runtime/jobs/warnings/vanished_fields.h"
#include "runtime/jobs/worker.h"
#include "scripts/script.h"

// The resources of a started job. hosted_job_end closes them, but the struct lives as long as the
// hosted job, since other threads may still ask the worker.
struct job_instance {
    struct store *store; // NULL once the job has been ended, and so is `io`
    const char *data_dir;
    struct job_io *io;
    struct source *sources;
    struct job_catalog schemas;
    struct hosted_sinks sinks;
    struct flight *flight; // the page that says what the job does; NULL if not mapped
    struct position_store *positions; // may be NULL
    struct worker worker;
};

// A job's slot in the server: its file, its plan and its routes.
struct hosted_job {
    char *file;             // path of the job's Lua file
    int shard;              // index of the shard that this slot runs; 0 for a job without shards
    char *db;               // path of the job's database
    struct plan *plan;      // NULL while the job is not loaded
    atomic_int *plan_users; // how many hosted jobs share `plan`
    uint64_t loaded;        // watch_state of the file when it was loaded
    enum hosted_state state;       // changed only by hosted_job_step
    struct job_instance *instance; // NULL until the job is started
    bool routed;            // the HTTP server has routes for the job's queries
    bool placeholder;       // the job is replicated, and has a plan but is never started
    bool stop_noted; // hosted_job_note_stop has found the job stopped
    atomic_bool stopped_empty; // it had read nothing then, so it answers no queries
    char why[ERR_TEXT_MAX]; // why the job is not running, for display only
    int64_t missed_ms; // when a missing subject was last looked for, as in struct job_status
    char note[ERR_TEXT_MAX]; // why the last reload failed; empty if none did
    struct vanished_fields vanished; // what hosted_job_start has found
    struct http_job http;    // its count of holds is the count for the whole job
    struct reader_pool readers;
    int64_t next_try_ms;     // when a job that is far behind takes the next dry run; for its thread
    struct fallback_reader *fallback; // answers until this version has caught up; NULL: nobody does
    struct rebuild *rebuild; // the last version that was built beside this job, or NULL
    atomic_bool purging;     // a purge has begun, so the job must keep its version
    _Atomic int64_t paused_lag; // its lag while it only serves queries; -1: unknown
    bool rests;              // it starts as after job_rest
    struct shadow_host *shadow; // NULL unless it runs in shadow mode; hosted_job_end frees it
};

// What a hosted job runs against; shared by all jobs of the server.
struct job_host {
    const char *data_dir; // jobs/<job>/<version>.db go below
    struct backend *home;
    struct catalog *catalog;
    const struct sink_catalog *sinks;
    pthread_mutex_t *gate; // see `gate` in struct job_config
    bool from_now, drop;   // how far a changed job may go: see struct jobfile_options
    bool second_core;      // lagging jobs may decode and commit on other threads
    bool replicates;       // the server replicates at least some of its jobs
    bool mutes_sinks;      // deliveries stay in their queues
    bool follows_spool;    // for a version that is being built: see struct sources_host
    bool defers_schemas;   // the registry is never available at startup, as in a cluster
    void (*committed)(void *listener, const char *job); // see worker_init
    void *listener;
};

struct hosted_job *hosted_job_new(const char *file);
// Creates an unloaded job for the same file and shard as `like`.
struct hosted_job *hosted_job_new_like(const struct hosted_job *like);
// Applies an event that can occur in the job's state. `why` is the text of a failure, or NULL.
void hosted_job_step(struct hosted_job *j, enum hosted_event event, const char *why);
// Returns the engine's job, or NULL unless the state is HOSTED_RUNNING.
struct job *hosted_job_engine(const struct hosted_job *j);
int hosted_job_load(struct hosted_job *j, const struct script_options *o,
                    struct err *e) LEAT_CHECKED;
// Undoes hosted_job_load, for a job that has not been started.
void hosted_job_unload(struct hosted_job *j);
// Loads the code that a version's file has kept. `like` is a loaded job of the same name.
int hosted_job_recall(struct hosted_job *j, const struct hosted_job *like, const char *data_dir,
                      int version, const struct script_options *o, struct err *e) LEAT_CHECKED;
// Lets the version that answers do so for `j`, which is loaded and will not be started.
void hosted_job_serve_queries_only(struct hosted_job *j, const char *data_dir, int runs);
int hosted_job_check(struct hosted_job *j, const struct job_host *host, struct err *e) LEAT_CHECKED;
int hosted_job_start(struct hosted_job *j, const struct job_host *host, struct err *e) LEAT_CHECKED;
// Gives `j`, which has no plan, the plan of the ended job `old`. The last of them frees it.
void hosted_job_adopt(struct hosted_job *j, const struct hosted_job *old);
// Makes a loaded job hold the slot and the routes of a replicated job that does not run here.
void hosted_job_make_placeholder(struct hosted_job *j);
void hosted_job_failed(struct hosted_job *j, const struct err *e);
// What answers the job's queries: the job itself, or the version before it.
struct http_job *hosted_job_face(struct hosted_job *j);
// Whether a version that is being built has read what the one before it had, or all there is.
bool hosted_job_caught_up(struct hosted_job *j);
// Releases the stand-in, so that the job answers for itself. Call it when no route leads to the
// stand-in any more.
void hosted_job_answers(struct hosted_job *j, const char *data_dir);
// Whether what keeps a job from being started may pass by itself.
bool hosted_job_passing(int rc);
void hosted_job_end(struct hosted_job *j);
// The last release frees the job, which must have been ended by then. NULL is fine.
void hosted_job_release(struct hosted_job *j);
// worker_ask for any thread that holds the job. LEAT_ECLOSED if the job is not running.
int hosted_job_ask(struct hosted_job *j, int (*f)(struct job *job, void *arg, struct err *e),
                   void *arg, struct err *e) LEAT_CHECKED;

// The job's name, or its file when it is not loaded.
const char *hosted_job_name(const struct hosted_job *j);
// Returns plan_instance, such as "weather/3of6", or the job's file when it is not loaded.
const char *hosted_job_instance(const struct hosted_job *j);
// Reads the job's status, whether it runs or not. The state of a job that does not run is
// JOB_STOPPED, or JOB_WAITING when what keeps it from running may pass.
void hosted_job_read(struct hosted_job *j, struct job_status *out);
// Makes a shard or a replicated job refuse queries while it is stopped and has read nothing.
// Its empty tables would pass for a result. The main thread calls this at every tick.
void hosted_job_note_stop(struct hosted_job *j);
// Whether the job runs while a topic refuses its output; `why` names the topic.
bool hosted_job_cannot_publish(const struct job_status *s);
// Appends the job's object for /status. hosted_job_members leaves it open for more members.
void hosted_job_members(struct hosted_job *j, const struct job_status *s, struct buf *json);
void hosted_job_status(struct hosted_job *j, struct buf *json);

#endif
