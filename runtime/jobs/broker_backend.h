// SPDX-License-Identifier: Apache-2.0
//
// The interface to the backend that stores a server's topics: the embedded broker
// (backend_embedded.c), that broker as a node of a cluster (backend_cluster.c), or an external
// Kafka cluster (backend_external.c). The rest of the server uses them through these tables.
//
//   open    locks the data directory, and rejects one that belongs to the other kind of backend
//   start   creates the configured topics; from then on jobs may attach
//   free    is called after every job has detached
#ifndef LEAT_JOBS_BROKER_BACKEND_H
#define LEAT_JOBS_BROKER_BACKEND_H

#include "runtime/base/buf.h"
#include "runtime/base/formats.h"
#include "runtime/engine/job.h"

struct broker;
struct backend;
struct cluster;
struct job_io;
struct lease;
struct partition_logs;
struct peer_port;
struct prometheus;
struct server_config;
struct state_log;

// The job that attaches to a backend. Everything it points to must outlive the job_io.
struct job_io_owner {
    const struct plan *plan;
    struct store *store;
    void (*wake)(void *arg); // wakes the job, from any thread, until `detach` returns
    void *arg;
    void (*wake_for_input)(void *arg); // likewise, if only records have arrived
};

struct job_io_ops {
    // Called before each job_turn, unless NULL, to check that the job may read and publish. On
    // LEAT_EAGAIN or a transient error the job waits. Any other error stops the job.
    int (*admit)(struct job_io *p, struct err *e);
    // Returns the sum of the last stable offsets of the job's inputs. Thread-safe; may be NULL.
    int64_t (*stable_ends)(struct job_io *p);
    // Frees the job_io, after the job has been closed.
    void (*detach)(struct job_io *p);
};

struct job_io {
    const struct job_io_ops *ops;
    struct source *source;
    struct publisher *publisher;
};

// The backend's connection state, for status displays. A string is "" if there is nothing to say.
struct backend_health {
    bool no_response; // no response from the backend since startup
    char about[ERR_TEXT_MAX];
    char deployment[ERR_TEXT_MAX];     // a name that only processes with the same jobs' state have
    char error[ERR_TEXT_MAX];          // why the topics cannot be reached
    char missing_checks[ERR_TEXT_MAX]; // checks disabled by an outdated librdkafka
    int64_t clock_skew_ms;             // this clock minus other processes', if they differ; or 0
    bool is_clock_wrong;               // a majority of the processes shows that this one is off
};

// The shard whose state log is opened. A job without shards is shard 0 of 1.
struct backend_shard {
    const char *job;
    int index, count;
    const char *peer;        // this process's peer address, which is the same for all shards
    const struct plan *plan; // the plan of this process's job file, valid during the call
};

struct backend_ops {
    int (*start)(struct backend *h, struct err *e);
    // Ends all use of the peer port, after the jobs have detached. May be NULL.
    void (*stop)(struct backend *h);
    void (*free)(struct backend *h);
    // Fails if the offsets in a job database come from the other backend (embedded or external).
    int (*check_file)(struct backend *h, const char *path, struct err *e);
    struct job_io *(*attach)(struct backend *h, const struct job_io_owner *job);
    // Whether the topic is known to be compacted. May be NULL.
    bool (*is_compacted)(struct backend *h, const char *topic);
    // Returns whether the topic requires a schema id in keys, or in values. May be NULL.
    bool (*requires_ids)(struct backend *h, const char *topic, bool key);
    // `status` appends the backend's JSON fields for /status, each after a comma. `metrics` adds
    // the backend's metrics. Both are thread-safe.
    void (*status)(struct backend *h, struct buf *json);
    void (*metrics)(struct backend *h, struct prometheus *s);
    void (*health)(struct backend *h, struct backend_health *out);

    // The remaining functions are NULL if the backend cannot replicate jobs. They are thread-safe,
    // may be called after `start`, and do not wait for the network.
    //
    // Opens a shard's state log; the strings are copied. Open all shards of a job. A job that
    // attaches while the log of its shard is open publishes as that shard's replicated owner.
    int (*open_state_log)(struct backend *h, const struct backend_shard *shard,
                          struct state_log **out, struct err *e);
    // Closes a state log, after its replica has been freed and its jobs have detached.
    void (*close_state_log)(struct backend *h, struct state_log *log);
    // Appends the last known peer addresses of the other processes that replicate jobs, each with
    // its NUL, and returns their number.
    size_t (*list_peers)(struct backend *h, struct buf *addresses);
    struct peer_levels (*peer_levels)(struct backend *h); // only on an external cluster
};

struct backend {
    const struct backend_ops *ops;
    const char *address;   // the bootstrap address for Kafka clients; set by `start`
    struct broker *broker; // the embedded broker; NULL on an external cluster
    struct fs *gate;       // the broker's file system, which a backup can pause; may be NULL
    int64_t ship_every_ms; // the least time between two shipments of a replicated job
    // The node and its state logs. Both are NULL in a server without peers.
    struct cluster *cluster;
    struct partition_logs *logs;
    struct lease *lease; // NULL until the start, except on a node
};

// Open a backend. `c` must outlive it. The caller frees *out after a failure too.
int backend_open_embedded(struct backend **out, const struct server_config *c,
                          struct err *e) LEAT_CHECKED;
int backend_open_cluster(struct backend **out, const struct server_config *c,
                         struct peer_port *port, struct err *e) LEAT_CHECKED;
int backend_open_external(struct backend **out, const struct server_config *c,
                          struct err *e) LEAT_CHECKED;

#endif
