// SPDX-License-Identifier: Apache-2.0
//
// Recovery analysis: comparing a directory's `base` with the state log, to decide where the state
// is. A survey changes no file, so a replica that stops leaves its directory as it found it.
//
// A *seed* is a directory with databases that was never replicated. It gets a random *origin*,
// which every later trailer repeats. By that origin, a seed that crashed right after its first
// snapshot recognizes its own state, even if other owners have continued it. Until that snapshot is
// complete, the seed keeps its WALs, and other replicas withdraw from the election with the reason
// `waits-for-seed`.
//
// Only a seed, or a shard that has never run, creates the log. The evidence of an earlier run is a
// restore's file `unrestored`, or comes from the backend's find_earlier_run. It is not sought while
// the log has a trailer.
//
// The survey runs at each start and after each term as owner. The table in replica_survey.c leads
// to these reasons, of which the first five stop the replica:
//
//   foreign-state      a seed finds a log with another origin
//   log-missing        the directory has `base` and the log is missing, or a standby's files have
//                      no `base` and the log is empty
//   base-damaged       the log has another id or another origin, but not both; a log keeps its
//                      origin, and a new log gets a new one
//   log-replaced       the log has another id and another origin
//   log-damaged        the log starts after its last snapshot began. A standby that is up to date
//                      when that happens only warns, since its copy can still take over
//   waits-for-backend  the log has ended before `base` for 5 s; a commit marker can be late for any
//                      time
//   waits-for-seed     neither the directory nor the log has state, and the shard has run before
#ifndef LEAT_REPLICATION_REPLICA_SURVEY_H
#define LEAT_REPLICATION_REPLICA_SURVEY_H

#include "runtime/replication/base_file.h"
#include "runtime/replication/replica_problem.h"
#include "runtime/replication/scrub_schedule.h"
#include "runtime/replication/state_log_tail.h"

enum survey_verdict {
    SURVEY_REDO,    // apply the shipments after `base`
    SURVEY_REBUILD, // discard the files, if there are any, and read the last snapshot
    SURVEY_SEED,    // the files are the only copy, and become the first snapshot
    SURVEY_BEHIND,  // the log does not reach `base`; a backend may report that briefly
    SURVEY_MISSING, // the shard has run before, but neither the log nor the directory has state
};

struct survey {
    struct base_file base;
    bool is_seed; // whether the directory has databases that no complete snapshot is known to hold
    struct state_log_bounds bounds;
    struct state_log_tail tail;
    enum survey_verdict verdict;
    bool is_damaged; // whether the files are known to be damaged; the caller sets it
};

struct replica_place {
    struct fs *fs;
    const char *directory;
    struct state_log *log;
    bool starts_empty; // as in replica_options
    struct scrub_requests *scrubs;
};

// Reads `base` and the end of the log, and decides. Creates the log only for a seed, or for a shard
// that has never run. With SURVEY_MISSING, `p` says what to do. `fenced` is the result of a fence,
// or NULL to ask for the bounds. `out` is zeroed or holds an earlier survey, and the caller frees
// its trailer.
enum replica_outcome survey_take(const struct replica_place *place,
                                 const struct state_log_bounds *fenced, struct survey *out,
                                 struct replica_problem *p);

#endif
