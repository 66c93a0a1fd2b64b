// SPDX-License-Identifier: Apache-2.0
//
// The server's health monitor: collects statistics, keeps their history and detects problems.
//
// Every 5 s, a separate thread samples the statistics that may wait for the disk, and extends the
// history. A request builds a snapshot from memory and the last sample, and checks it for problems.
//
// Job states are always current, while groups and outbox ages are up to 5 s old. The monitor's lock
// is taken before the lock of the server's job list, and is not held while sampling.
#ifndef LEAT_SERVER_MONITOR_MONITOR_H
#define LEAT_SERVER_MONITOR_MONITOR_H

#include "runtime/server/monitor/group_sampler.h"
#include "runtime/server/monitor/timeseries.h"
#include "runtime/server/monitor/problem_detection.h"
#include "runtime/server/monitor/slow_stats.h"
#include "runtime/base/thread_pool.h"

struct monitor {
    struct server *server;
    int64_t started_wall_ms, started_ms; // the server's start: wall clock and monotonic
    struct thread_pool pool;
    struct thread_pool_task sampling;
    atomic_bool is_sampling;
    int64_t slot;                   // the number of the 5 s interval that was last sampled
    _Atomic int64_t times_until_ms; // group lag is also measured in seconds until this time
    atomic_bool history_loaded;     // monitor_load_history has been called
    struct group_pass next_groups;  // the pass in progress; only the sampling thread uses it

    pthread_mutex_t lock; // guards the fields below
    struct slow_stats sample;
    struct group_pass groups; // the last complete pass
    int64_t sampled_ms;
    struct timeseries history;
    struct hashmap trackers; // struct job_tracker of each job, by job file and shard
    struct arena arena;      // the memory of `snapshot`
    struct server_snapshot snapshot;
    struct problems problems;         // those that this process has detected, for its metrics
    struct problems service_problems; // the reported ones of all processes (service_problems.h)
    int64_t checked_ms;               // the monotonic time of those lists, or 0
    struct buf report;                // the last status report for other processes
    int64_t reported_ms;              // the monotonic time at which it was written
};

// Both functions lock the server's monitor until monitor_unlock. monitor_refresh also updates the
// snapshot and the problems. Any thread may call them, unless it holds the lock of the job list.
struct monitor *monitor_lock(struct server *s);
struct monitor *monitor_refresh(struct server *s);
// Calls monitor_lock if the problems are less than `age_ms` old, and otherwise monitor_refresh.
struct monitor *monitor_recent(struct server *s, int64_t age_ms);
void monitor_unlock(struct monitor *m);
// Adds the jobs' activity before this server start to the history. Only the first call reads the
// job databases.
void monitor_load_history(struct server *s);

#endif
