// SPDX-License-Identifier: Apache-2.0
//
// Health checks: detects the problems that require intervention. One function finds them, without
// I/O or a clock; the console, `leat status`, `leat top` and the alerts only show the result.
//
// Problems are matched between two health checks by their kind and subject:
//
//   found last time   found now   the problem
//   no                yes         starts now, and is reported at once or after its kind's delay
//   yes               yes         keeps its start time, and is reported once the delay has passed
//   yes               no          is removed
//
// These problems are outages, which fail /healthz/jobs:
//
//   job-stopped, cluster-unreachable   at once
//   no-leader                          after 5 s, unless the leader works and only this node's disk
//                                      has failed
//   job-waiting, no-owner              after a minute
//   records-removed                    for a job, but not for a consumer group
//   outbox-old                         as soon as the job cannot publish, 10 s before it is listed
//   replication-slow                   if a job's commits have waited for 10 s
//   disk-failing, disk-full,           if writes hang or fail on a single server, on the leader, or
//   partition-damaged, node-stalled    in a process that runs a job
#ifndef LEAT_SERVER_MONITOR_PROBLEM_DETECTION_H
#define LEAT_SERVER_MONITOR_PROBLEM_DETECTION_H

#include "runtime/server/monitor/server_snapshot.h"

// The kinds of health problems, the most severe first.
enum problem_kind {
    PROBLEM_PARTITION_DAMAGED,
    PROBLEM_PARTITION_UNOPENED,
    PROBLEM_CLUSTER_UNREACHABLE,
    PROBLEM_NO_LEADER,
    PROBLEM_DISK_FAILING,
    PROBLEM_NODE_STALLED,
    PROBLEM_JOB_STOPPED,
    PROBLEM_NO_OWNER,
    PROBLEM_DISK_FULL,
    PROBLEM_KEYS_UNREACHABLE,
    PROBLEM_RECORDS_AT_RISK,
    PROBLEM_RECORDS_REMOVED,
    PROBLEM_UNDER_REPLICATED,
    PROBLEM_CLOCK_SKEW,
    PROBLEM_JOB_WAITING,
    PROBLEM_RETENTION_WAITING,
    PROBLEM_TIME_AHEAD,
    PROBLEM_KEYS_BLOCKED,
    PROBLEM_SINK_BLOCKED,
    PROBLEM_SINK_FAILING,
    PROBLEM_MIRROR_DRIFT,
    PROBLEM_MIRROR_UNCHECKED,
    PROBLEM_PARKED,
    PROBLEM_VIEW_ERRORS,
    PROBLEM_PURGE_STALLED,
    PROBLEM_WAL_HELD,
    PROBLEM_OUTBOX_OLD,
    PROBLEM_REPLICATION_SLOW,
    PROBLEM_OVER_BUDGET,
    PROBLEM_LAG_GROWING,
    PROBLEM_LATE_RECORDS,
    PROBLEM_NOT_RELOADED,
    PROBLEM_MIXED_VERSIONS,
    PROBLEM_CERTIFICATE_EXPIRING,
    PROBLEM_CERTIFICATE_REJECTED,
    PROBLEM_KEY_READABLE,
    PROBLEM_INSECURE,
    PROBLEM_KINDS
};

// Limit PROBLEMS_OF_GROUPS_MAX (Operation, count): Consumer groups that the status lists for each
// code of a problem.
enum { PROBLEMS_OF_GROUPS_MAX = 20 };

// Each code needs a row in diagnostics.def, and a rule in examples/monitoring/alerts.yml.
extern const char *const problem_codes[PROBLEM_KINDS];

struct problem {
    enum problem_kind kind;
    const char *subject;     // "job NAME[ shard N]", "group NAME", "certificate FILE", "server"
    const char *job, *group; // the job or consumer group affected, or NULL
    const char *sentence;
    const char *next;         // a suggested command, to run in the server's directory
    const char *place, *page; // the problem's web console section and URL; may be NULL
    // The line for /healthz/jobs if the problem keeps jobs from working, or NULL. Unless `job` is
    // set, any caller may see it.
    const char *outage;
    // Without RULE_SERVICE_HEALTH, a problem fails only the checks that it failed in leat 0.2.0.
    bool is_advisory;     // it does not fail `leat status --check`
    bool fails_only_here; // other processes list it as advisory, and not as an outage
    bool is_early;        // the outage counts already, although `number` is still 0
    const char *process;  // in the service's list: the peer address of the process that has it
    int32_t node;         // that process's number in a cluster, or 0
    int64_t since;
    int64_t number; // a sequence number; 0 while the problem is too recent to report
};

// The server's current health problems. A zeroed struct is an empty list.
struct problems {
    struct arena arena;
    struct problem *list; // sorted by severity, worst first
    size_t n, cap;
    int64_t last_number;
};

// Replaces the problems of the last check by those found in `f`.
void problems_find(struct problems *ps, const struct server_snapshot *f);
// Limits what the problems fail, as far as they concern jobs without RULE_SERVICE_HEALTH.
void problems_apply_editions(struct problems *ps, const struct server_snapshot *f);
void problems_deinit(struct problems *ps);
void problem_write(const struct problem *p, struct buf *json);

#endif
