// SPDX-License-Identifier: Apache-2.0
//
// The server's internal state, shared by server.c and deploy_job_versions.c. For the main thread
// only.
#ifndef LEAT_SERVER_SERVER_INTERNAL_H
#define LEAT_SERVER_SERVER_INTERNAL_H

#include "runtime/jobs/deploy/rebuild/version_files.h"
#include "runtime/jobs/deploy/rebuild/rebuild.h"
#include "runtime/server/access/http_logins.h"
#include "runtime/server/access/key_fetcher.h"
#include "runtime/server/last_known_time.h"
#include "runtime/server/node_role.h"
#include "runtime/server/registry/remote_schema_registry.h"
#include "runtime/server/server.h"
#include "runtime/server/deploy/switch_order.h"
#include "runtime/base/list.h"
#include "runtime/http/login_sessions.h"
#include "runtime/server/monitor/stored_diagnostics.h"

struct deployed_job;
struct submission;

struct server {
    struct server_config config;
    struct backend *backend;
    struct last_known_time known_time;
    struct stored_diagnostics diagnostics;
    struct embedded_registry *registry;
    struct remote_registry remote_registry;
    struct catalog *leader_catalog;    // NULL except on a node with the embedded registry
    struct validation_hook *validator; // checks the schemas of produced records, or NULL
    struct http_server *http;
    struct http_server *startup_port;  // NULL except while a new node starts
    struct failover *failover;         // NULL without replication
    struct peers *peers;               // NULL without replication
    struct audit_writer *audit_writer; // NULL without an audit trail
    struct http_logins logins;
    struct key_fetcher jwt_keys;
    struct node_role role;
    pthread_rwlock_t lock; // guards `jobs`: the main thread writes, other threads read
    struct hosted_job **jobs;
    size_t n_jobs;
    size_t n_hidden; // the last slots, which server_jobs leaves out (job_roster.c)
    _Atomic(struct deployed_job *) deployed; // the first job; `jobs` has a slot for each shard
    enum switch_order switch_order;
    int64_t started_ms;
    pthread_mutex_t gate; // held while a job reruns a record suspected of a crash (suspect.c)
    char token[SECRET_SIZE];
    bool is_from_unnamed_release; // the result of first_start_begin
    atomic_bool has_started;      // every port is open; any thread may read it
    bool admin;                   // this server has written admin.json
    bool ready;                   // this server has written the ready file
    size_t last_retried;          // index of the last job that the server tried to restart
    int64_t prune_ms;             // when to look next for old job versions to delete
    int pruned_level;             // the feature level at the last such look
    uint64_t loops_checked;       // a hash of the plans that job_loops_warn has seen last
    void **parts;                 // the state of each component in config.api->parts
    size_t n_parts;
    // Guards the fields below. Also held while `parts` are notified of a job's commit.
    pthread_mutex_t calls_lock;
    pthread_cond_t call_done;
    struct link main_calls;
    atomic_bool stopping; // it may be read without the lock
};

// --- server.c ---

struct job_host server_host(struct server *s);
// Starts the loaded jobs that have not started yet: all, or only the one with that name.
int server_start_jobs(struct server *s, const char *only, struct err *e) LEAT_CHECKED;
// Stops and releases a job that is not in the server's list of jobs.
void server_discard(struct hosted_job *j);
// Replaces the stopped i-th job by `j`, which takes over its HTTP routes and any rebuild. The
// caller holds s->lock for writing.
void server_replace(struct server *s, size_t i, struct hosted_job *j);
// Adds the routes of a job that has none yet, or fails the job.
void server_add_routes(struct server *s, struct hosted_job *j);
// Loads the job file or stored code of `options`, and lets it replace the i-th job.
int server_reload_with(struct server *s, size_t i, const struct script_options *options,
                       const struct job_host *host, struct err *e) LEAT_CHECKED;

// --- server_shards.c ---

// At startup, loads all shards but the first into the slots after it, and lists the deployed jobs.
int server_load_shards(struct server *s, struct err *e) LEAT_CHECKED;
// Checks that the loaded job `j` has the stored number of shards, and may take the i-th slot.
int server_check_shards(const struct server *s, size_t i, const struct hosted_job *j,
                        struct err *e) LEAT_CHECKED;
// Appends and starts the missing shards of a job that has loaded only after startup.
void server_complete_shards(struct deployed_job *job);
// Checks or applies code for the i-th job, which is not replicated. Empty code stands for its file.
int server_ask_shard(struct server *s, size_t i, const struct submission *how,
                     struct err *e) LEAT_CHECKED;
// Replaces the i-th job, which has ended, by the loaded job `j`, as a placeholder. The caller holds
// s->lock for writing.
void server_install_placeholder(struct server *s, size_t i, struct hosted_job *j);
// Ends the i-th job and its rebuild, and leaves a placeholder with its plan.
void server_end_shard(struct server *s, size_t i);
// Reloads the i-th job, which is not replicated, from its file or from the code that overrides it.
int server_reload(struct server *s, size_t i, struct err *e) LEAT_CHECKED;
// Rolls `how->code`, or else the file, out to the shards of a job that is not replicated. `json`
// gets the fields of a decision, and may be NULL.
int server_roll_out(struct deployed_job *job, const struct submission *how, struct buf *json,
                    struct err *e) LEAT_CHECKED;
// Show why a reload has failed, in the status of one shard or of all.
void server_note_shard(struct server *s, size_t i, const struct err *why);
void server_note_refusal(const struct deployed_job *job, const struct err *why);

// --- deploy_job_versions.c ---

// At startup, replaces the i-th job by its previous version if the new one must be built first.
int deploy_open(struct server *s, size_t i, struct err *e) LEAT_CHECKED;
// Returns 1, and takes ownership of `j`, if its version must be built before it can run.
int deploy_reload(struct server *s, size_t i, struct hosted_job *j, const struct job_host *host,
                  struct err *e) LEAT_CHECKED;
// Allows the version that was rolled back to be built again.
int deploy_clear_declined(struct server *s, size_t i, struct err *e) LEAT_CHECKED;
// Refuses a version below the running one, if its database was made for other code.
int deploy_check_older(const struct plan *p, const struct job_host *host,
                       struct err *e) LEAT_CHECKED;
// Refuses a loaded version that would only make a retired job run its previous code.
int deploy_check_retired(struct server *s, const struct hosted_job *j, struct err *e) LEAT_CHECKED;
// Returns the plan that the slot is to run: that of a rebuild, or else its own, which may be NULL.
const struct plan *server_newest_plan(const struct hosted_job *j);
void deploy_tick(struct server *s, size_t i);
// Tells the broker which jobs are deployed, so that retention waits for no others.
void deploy_name_jobs(struct server *s);
// Deletes the files of old job versions once their rebuild.keep has expired.
void deploy_prune(struct server *s);

#endif
