// SPDX-License-Identifier: Apache-2.0
//
// The server behind `leat serve` and `leat run`: the home of the topics (broker_backend.h), jobs
// and HTTP, wired together, started and stopped in order.
//
//   start: the home locks the data folder → the schemas are read → jobs are loaded → the home
//          starts → jobs open their databases and run → HTTP and the registry listen → ready file
//   stop:  the ports, jobs, registry, home: the reverse
//
// A job that cannot be loaded or started does not keep the server from starting: it is there, as
// stopped, with the reason. Only a job file that is not there does, since that is a slip of
// whoever starts it.
//
// A job is reloaded from its file beside the one that runs: whatever can be found wrong with it is
// found before the old one is ended, which happens after its current step. Until the new one runs,
// queries are answered by what the old one has left. (server_reload_file) Another
// version is built beside the old one first (jobs/deploy/rebuild/rebuild.h).
#ifndef LEAT_SERVER_SERVER_H
#define LEAT_SERVER_SERVER_H

#include "runtime/jobs/hosted_job.h"
#include "runtime/server/topics_ensure.h"
#include "runtime/broker/broker.h"
#include "runtime/peer/nodes_config.h"
#include "runtime/peer/peer_config.h"
#include "runtime/registry/subject_config.h"
#include "scripts/settings.h"

struct admin_cluster;
struct audit;
struct catalog;
struct external_config;
struct http_call;
struct http_job;
struct http_route;
struct query_request;
struct registry;
struct remote;
struct remote_access;
struct server_part;

// What the settings say about the server's own schema registry.
struct server_registry_config {
    struct listener_list listeners; // empty if the registry is off
    bool port_given; // a port that is taken is an error, and no reason to take a free one
    bool asked; // the settings ask for the registry, so it takes `_schemas` from whoever has it
    struct registry_rules rules;
};

// The HTTP API that the server offers. Both lists are NULL-terminated.
struct server_api {
    const struct http_route *const *routes;
    const struct server_part *const *parts;
    // The handler of live queries; see struct http_config.
    void (*live)(struct http_call *c, struct http_job *j, const struct query_request *q);
};

// The privileges of the process, for /status. It is zeroed in a server without security settings.
struct server_process {
    const char *user; // the system user's name
    bool root;
    bool landlock;            // whether the process is confined
    const char *landlock_why; // the reason why it is not, although the settings ask for it; or NULL
};

struct server_config {
    const struct server_api *api;
    const char *data_dir;
    const struct external_config *cluster;     // where the topics are; NULL: in the embedded broker
    const struct admin_cluster *cluster_files; // for admin.json; NULL without a cluster
    const char *accepted_cluster;              // the id of a cluster that jobs may move to, or NULL
    struct listener_list kafka;                // empty with an external cluster
    struct listener_list http;
    struct auth_config auth;       // server_start sets its admin_token
    struct audit *audit;           // the audit trail, or NULL; server_start sets it
    struct tls_identities *certificates; // those of the listeners, or NULL; server_start sets it
    struct server_process process;
    const char *const *http_hosts; // names allowed in Host
    size_t n_http_hosts;
    struct server_registry_config registry;
    const struct remote_access *other_registry; // is used instead of the own one; may be NULL
    struct server_options options;
    struct replication_options replication;
    struct peer_config peer; // used only if replication.enabled
    struct nodes_config nodes; // with peers, the server is a node of a cluster
    bool holds_level;          // only an operator raises the feature level
    bool is_private;           // no job starts by itself, no port opens, and no sink sends
    bool durable;
    bool second_core; // lagging jobs decode and commit on other threads
    int32_t rebalance_delay_ms;
    const struct server_topic *topics; // made at start when they do not exist
    size_t n_topics;
    const struct broker_setting *broker_settings;
    int n_broker_settings;
    const char *const *job_files;
    size_t n_jobs;
    struct script_options script; // parameters and limits of all jobs
    bool from_now, drop;          // for jobs that have changed: see struct jobfile_options
    bool all_or_none;             // the server does not start without one of its jobs
    const char *ready_file;       // written when everything listens; NULL: none
    void (*wake)(void); // asks for a server_tick soon, from any thread; may be NULL
};

struct server;

int server_start(struct server **out, const struct server_config *c, struct err *e) LEAT_CHECKED;
void server_stop(struct server *s); // NULL is fine

int server_http_port(const struct server *s);
struct backend *server_home(struct server *s);
// Gives the list of jobs and returns its length. Only for the thread that started the server.
size_t server_jobs(const struct server *s, struct hosted_job ***jobs);

// Rolls the file of a job out to its shards (deployed_job.h), on the thread that started the
// server. When a shard cannot take it, the old code goes on, the error says why, and the job's note
// does. Returns 1 for a replicated job, whose owners get a changed file in the background, and for
// a retired job that the file does not start.
int server_reload_file(struct server *s, const char *file, struct err *e) LEAT_CHECKED;
// Returns the index of the slot for that shard of a job file. Other threads than the main one need
// server_jobs_lock.
size_t server_slot(const struct server *s, const char *file, int shard);
// Has the version that the i-th job's file names built, even if it was declined.
int server_go_forward(struct server *s, size_t i, struct err *e) LEAT_CHECKED;
// Gives up the version that is being built, or else has the previous one built.
int server_go_back(struct server *s, size_t i, struct err *e) LEAT_CHECKED;
// Calls rebuild_request_switch for the i-th job's rebuild, if any, after one of those two. `waited`
// is whether a rebuild required intervention before.
int server_approve_rebuild(struct server *s, size_t i, bool waited, bool accept, bool hold,
                           struct err *e) LEAT_CHECKED;
// Appends a job that is not loaded yet, for server_reload_file to start.
void server_add(struct server *s, const char *file);

// Returns 0, or the reason why the server must stop: its cluster has refused or removed the node.
int server_failure(struct server *s, struct err *e) LEAT_CHECKED;

// Tries again to start a job that failed for a passing reason, such as a locked file or a full
// disk. The thread that started the server calls it now and then. Each call tries one job, since it
// may wait for a lock.
void server_look(struct server *s);
// Lets new versions that have caught up answer queries, runs what server_on_main has queued, and
// ticks the parts. The thread that started the server calls it several times a second.
void server_tick(struct server *s);

// --- for any thread ---

const struct server_config *server_settings(const struct server *s);
struct http_server *server_http(struct server *s);
struct jwt_verifier *server_jwt_verifier(struct server *s); // NULL without `auth.jwt`
int64_t server_uptime_ms(const struct server *s);

// Where the server's jobs and routes look schemas up. It is there before jobs are loaded. Without a
// registry it answers LEAT_ENOTFOUND, and says why.
struct catalog *server_catalog(struct server *s);
// The server's own registry (registry/schema_registry.h). It is never NULL, but it may be off.
struct registry *server_registry(struct server *s);
// The client of another registry, for routes; NULL unless the server uses one. Its calls wait.
struct remote *server_remote(struct server *s);
// The address of the registry's port, as "127.0.0.1:8081"; NULL unless it listens.
const char *server_registry_address(struct server *s);

// Gives the list of jobs, and keeps all jobs from being started, ended or replaced until
// server_jobs_unlock. Other threads than the main one need this lock for hosted_job_read and
// hosted_job_status, and for the fields why, note, fallback, ports and worker.job. Hold it briefly.
size_t server_jobs_lock(struct server *s, struct hosted_job ***jobs);
void server_jobs_unlock(struct server *s);
// Holds the job with that hosted_job_name until hosted_job_release; NULL if there is none. Its
// file, db, plan and readers, and hosted_job_ask, can be used without a lock, even after a reload
// has replaced it. `plan` and `db` are NULL if it never got that far.
struct hosted_job *server_job(struct server *s, const char *name);
// Like server_job, for one shard of the job. server_job gives shard 0, and plan->shard.count says
// how many there are.
struct hosted_job *server_shard(struct server *s, const char *name, int shard);
// Returns the number of a job's shards. It is 1 if the job is unknown, or retired and left out.
int server_count_shards(struct server *s, const char *name, bool with_retired);

// Runs `f` in the next server_tick and returns its result. LEAT_ECLOSED: the server is stopping.
int server_on_main(struct server *s, int (*f)(struct server *s, void *arg, struct err *e),
                   void *arg, struct err *e) LEAT_CHECKED;

// Something that lives as long as the server, listed in server_api. All but `start` may be NULL.
struct server_part {
    // Returns the part's state. The home has started by then; jobs and HTTP have not.
    void *(*start)(struct server *s);
    void (*tick)(void *state); // on the main thread, several times a second
    // Called on the job's thread after each of its commits. It must only take note.
    void (*committed)(void *state, const char *job);
    // Called on the main thread, with the jobs locked, when another plan or version answers for
    // that name, or none does any more. It must only take note.
    void (*replaced)(void *state, const char *job);
    // Frees the state. No handler or other hook runs any more; jobs and home are still there.
    void (*stop)(void *state);
};

// The state of a part.
void *server_part(struct server *s, const struct server_part *part);

#endif
