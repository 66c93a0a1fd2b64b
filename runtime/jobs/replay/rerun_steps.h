// SPDX-License-Identifier: Apache-2.0
//
// Deterministic replay: runs a job again in a scratch database, from its start or from a backup.
// Each entry of the job's commit log (struct commit_span) is replayed according to its kind:
//
//   every kind   first applies the code changes, retries, edits and skips made before the entry
//   SPAN_STEP    one batch: the same records, clock and idle times, and so the same result
//   SPAN_ACTION  reads no records; offsets jump if an administrator has moved them
//   SPAN_MERGED  many old commits: their records run in event time order. The result is the same
//                unless it depended on the order of arrival or on the clock
//
// Replayed records are counted against the job's commit log, to detect records that retention or
// compaction has removed. To detect any other deviation, the job is replayed to the present and
// compared with its database (replay_verification.c).
//
// A record that was parked for a crash or an exceeded budget is parked again without being run, but
// a retry of it is run. Corrections of keyed outputs are not computed again; ticks, timers and
// retries wait for their commits, as they did in the job. If due windows, timers or changes of
// views filled a step, the result at those commits is in doubt. A recreated topic cannot be
// replayed.
//
// If the job had less memory than the replay, the work of a full step is listed under an earlier
// commit, and --exact fails. Records that were parked without being run are not listed.
#ifndef LEAT_JOBS_REPLAY_RERUN_STEPS_H
#define LEAT_JOBS_REPLAY_RERUN_STEPS_H

#include "runtime/jobs/deploy/rebuild/input_gaps.h"
#include "runtime/jobs/replay/replay.h"
#include "projections/inspect/job_schema_catalog.h"

struct rerun {
    // The caller sets the next four fields, and zeroes the others.
    struct point_in_time until; // where the replay ends; POINT_NONE: at the present
    struct point_in_time after; // the replay, and any backup, must start before this point
    const char *name;           // file name of the temporary database, which is overwritten
    struct step_replay replay;  // the caller sets only the observer, `until` and `skips_newer`

    // The replayed job's plan and store, which observer callbacks may read during the replay.
    struct plan *plan;
    struct store *store;
    struct commit_span span; // the commit log entry being replayed; at the end, without offsets

    const char *path;
    struct job_catalog schemas;
    int64_t older_to;    // the last commit that read a record no newer than replay.until
    int64_t merged_to;   // the last commit too old to be logged individually; 0: none
    int64_t merged_wall; // the wall-clock time of commit `merged_to`
    int64_t lacking,
        surplus;              // records that the replay missed, or read in excess
    int64_t uncounted;        // offsets without a record, in commits that logged no record count
    int64_t split;            // original commits that the replay had to split in several
    int64_t codes, decisions; // replayed code changes, and retries, edits or skips
    int64_t undecided;        // retries, edits or skips that could not be replayed
    int64_t overrun;          // paused commits whose remaining work the replay did at once
    bool is_paused;           // the last step has paused, in the job or in the replay

    struct partial_results partial;
};

// Runs the replay. Returns LEAT_ERANGE if r->until cannot be reached.
int rerun(struct replay_session *p, struct rerun *r, struct err *e) LEAT_CHECKED;

// --- replay_verification.c ---

// Opens the backup and downloads external topics. Call once before replaying; `until` may be NULL.
int rerun_prepare(struct replay_session *p, const struct point_in_time *until,
                  struct err *e) LEAT_CHECKED;
// Returns whether some commits to replay were made by a leat release with different semantics.
bool rerun_has_other_rules(const struct replay_session *p);
// Adds notes for the user on where the replay started, and on records that it could not find.
void rerun_add_notes(struct replay_session *p, const struct rerun *r);
// Replays the job up to r->until. Also replays it to the present, to verify that this reproduces
// the stored rows. `tables` marks the tables to verify; NULL means all, and the dead-letter queue.
int rerun_checked(struct replay_session *p, struct rerun *r, const bool *tables,
                  struct err *e) LEAT_CHECKED;

#endif
