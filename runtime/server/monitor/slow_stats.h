// SPDX-License-Identifier: Apache-2.0
//
// Statistics whose collection may wait for a disk or for the broker's event loop. They are sampled
// every 5 s on a separate thread, so that /status and /metrics respond even if the disk hangs.
#ifndef LEAT_SERVER_MONITOR_SLOW_STATS_H
#define LEAT_SERVER_MONITOR_SLOW_STATS_H

#include "runtime/jobs/deploy/rebuild/input_gaps.h"
#include "runtime/server/monitor/server_snapshot.h"
#include "runtime/server/server.h"

struct job_sample {
    const char *file, *db; // paths of the job file and, if records are unpublished, its database
    int shard;
    uint64_t loaded, saved; // the job file's watch_state when it was loaded, and now
    bool outdated;          // the job file had unloaded changes in the last two samples
    int64_t outbox_ms, outbox_age_ms;
    struct outbox_snapshot *outbox;
    size_t n_outbox;
    const char *views_db; // the path of the database, if the job has materialized views
    struct view_sample *views;
    struct hosted_job *held; // the job, while the sample is being taken; NULL if it has no file
    const char *version_db;  // the path of the database that `missing` is from
    int64_t commits;
    struct missing_input *missing; // an entry for each node; NULL if it could not be read
    int n_nodes;
    struct partial_results partial;
    struct held_wal wal;
    int open_version; // a kept version whose database another program has open, or 0
    bool has_parked;
    const char *parked_cost; // the end of the problem `parked` if _leat_writes is large, or NULL
};

// One sample of the statistics that are slow to collect. A zeroed struct is an empty sample.
struct slow_stats {
    struct arena arena;
    struct job_sample *jobs;
    size_t n_jobs;
};

void slow_stats_take(struct slow_stats *out, struct server *s, const struct slow_stats *before);
const struct job_sample *slow_stats_job(const struct slow_stats *s, const char *file, int shard);

// A summary of a job's commits in one 5 s interval before the server started.
struct past_slot {
    int64_t back; // how many 5 s intervals ago; 0 is the most recent
    int64_t records;
    double step_ms;
    int64_t in_minute; // how many 5 s intervals of the same minute have commits
};

// Reads the newest commits before `before_ms` from a job database. The caller frees *out.
size_t slow_stats_past(const char *db, int64_t before_ms, struct past_slot **out);

#endif
