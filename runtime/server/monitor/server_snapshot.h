// SPDX-License-Identifier: Apache-2.0
//
// A snapshot of the server's state as plain data, from which problems, /status and /metrics are
// derived. Times are wall-clock times, or 0 if there is none. A reason is "" if there is no error.
#ifndef LEAT_SERVER_MONITOR_SERVER_SNAPSHOT_H
#define LEAT_SERVER_MONITOR_SERVER_SNAPSHOT_H

#include "projections/sinks/sink_queues.h"
#include "runtime/base/memory_budget.h"
#include "runtime/jobs/broker_backend.h"
#include "runtime/broker/broker.h"
#include "runtime/broker/storage/scrubber.h"
#include "runtime/io/tls.h"
#include "runtime/record/value.h"
#include "runtime/server/failover/replication_status.h"
#include "runtime/server/node_state.h"

struct node_snapshot;
struct partial_results;
struct retention_note;

struct outbox_snapshot {
    const char *topic;
    int64_t waiting;
};

// A materialized view, and how many of its rows, groups or partitions fail to compute.
struct view_sample {
    struct view_sample *next;
    const char *name;
    int64_t errors;
    const char *message; // one of the errors
};

// Another process's copy of a replicated shard, from its last status report.
struct remote_copy {
    struct remote_copy *next;
    const char *peer;
    bool owns, caught_up;
    struct bytes json; // its object in /status
};

// One job, or one shard of a job.
// An oversized write-ahead log that a reader keeps from being checkpointed.
struct held_wal {
    const char *file; // the database's name; NULL until two samples in a row have found one
    int64_t bytes;
};

struct job_snapshot {
    const char *name, *file;
    struct plan_shard shard;
    const char *instance; // the name of a shard, such as "weather/3of6"
    bool replicated;
    bool keeps_copy; // whether this process follows the state log while another is the owner
    struct replication_status replication;
    struct remote_copy *others;
    int version;         // the job's version; 0: its file could not be loaded
    bool has_old_health; // it lacks RULE_SERVICE_HEALTH
    bool duplicate;      // an earlier job has the same name and shard
    struct job_status status;
    struct bytes members; // the job's JSON for /status, without the closing brace
    const char *note;     // why the last reload failed
    bool unswitched;      // a new version cannot take over, and `note` says why
    bool outdated;        // the job file has changed on disk since it was loaded
    bool lag_grows;
    double in_per_s, out_per_s;
    int64_t read_ms;       // when the job was last seen to have read a record
    int64_t caught_up_ms;  // when the job last had no lag; initially, when it was first seen
    int64_t late_ms;       // when the job was last seen to have read a late record
    int64_t outbox_ms;     // creation time of the oldest unpublished record, at the last sample
    int64_t outbox_age_ms; // the age of the oldest unpublished record, when sampled
    const struct outbox_snapshot *outbox;
    size_t n_outbox;
    const char *parked_cost; // the end of the problem `parked` if _leat_writes is large, or NULL
    struct sink_list sinks;
    struct held_wal wal;
    char purge_why[ERR_TEXT_MAX];          // why its purge does not advance
    const struct view_sample *views;       // up to 5 s old
    const struct partial_results *partial; // what is computed from incomplete input, or NULL
};

// Returns the name of the shard, or of the job if it has no shards.
const char *job_snapshot_instance(const struct job_snapshot *j);
// Return whether this process owns a replicated shard, and whether it is a standby with a copy.
bool job_snapshot_owns(const struct job_snapshot *j);
bool job_snapshot_follows(const struct job_snapshot *j);
// Returns the other process that reports owning the shard, or NULL.
const struct remote_copy *job_snapshot_remote_owner(const struct job_snapshot *j);

struct group_topic_snapshot {
    const char *topic;
    int64_t lag;
    int64_t lag_ms;  // age of the oldest unread record; -1: not known
    int64_t removed; // offsets that retention removed before the group had read them
};

struct group_snapshot {
    const char *name; // the group id, which is valid UTF-8
    int64_t members, lag;
    bool lag_grows;
    struct group_topic_snapshot *topics;
    size_t n_topics;
};

// Another node or process, from its last status report.
struct peer_snapshot {
    struct peer_snapshot *next;
    const char *address;
    int32_t node;          // its number in a cluster, or 0
    bool serves;           // its state is serving, and it has responded to the last poll
    bool leads;            // it is the leader of a cluster
    struct value problems; // the array of those that it has detected
};

struct server_snapshot {
    int64_t now;
    enum node_state state;
    const char *address; // this process's peer address, or NULL without replication
    struct peer_snapshot *peers;
    const char *data_dir;
    const char *open_host;        // a non-loopback address without authentication or TLS, or NULL
    bool open_host_authenticates; // that address lacks only TLS
    const char *other_version;    // a sentence about a peer with another leat or SQLite, or NULL
    struct broker_storage storage;
    struct memory_report memory;
    struct clock_doubt clock; // with the data that the broker and the jobs hold
    struct scrub_status scrub;
    struct backend_health health;
    const char *disk_fault;           // a clause about a disk that forfeits the lease, or NULL
    const struct node_snapshot *node; // NULL unless the server is a node of a cluster
    int64_t disk_free, disk_total;    // bytes on the data directory's disk; 0 if unknown
    int64_t disk_lasts_ms;            // time until the disk is full; 0: it is not filling up
    struct job_snapshot *jobs;
    const struct group_snapshot *groups; // consumer groups, up to 5 s old
    const struct tls_status *certificates;
    const char *jwt_keys_problem; // why the keys of `auth.jwt` are missing or old, or NULL
    const struct retention_note *retention; // from the last retention pass
    size_t n_jobs, n_groups, n_certificates, n_retention;
};

// Returns whether the disk is full now, as opposed to filling up.
bool server_snapshot_disk_is_full(const struct server_snapshot *f);
// Returns whether the service depends on this process at present: it leads or runs a job.
bool server_snapshot_is_active(const struct server_snapshot *f);

#endif
