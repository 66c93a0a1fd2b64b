// SPDX-License-Identifier: Apache-2.0
//
// Runs a new job version in shadow mode (engine/deploy/shadow_job_version.h): it reads up to the
// old version's offsets, compares its outputs instead of publishing them, and reports the
// differences.
//
// The new version drops its outputs, since the old version has published them. It also keeps the
// old version's parked records parked, and retries them after the switchover. The exceptions are:
//
//   in the old version        in the new version  at the switchover
//   a source record failed,   it succeeded        its outputs are published first
//   and locks nothing
//   a retry is pending        it failed for good  its dead letter is published first
//   a record succeeded        it failed           a retry will not publish its outputs again
//   it failed for good        it failed           its dead letter will not be published again
//
// Pending timers and buffered records are further exceptions (pending_handover.h).
//
// An output kept for the switchover is called "unpublished". It is dropped once the old version
// processes its input record. An unpublished row change is also dropped if the old version
// publishes a newer one.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_SHADOW_HOST_H
#define LEAT_JOBS_DEPLOY_REBUILD_SHADOW_HOST_H

#include "runtime/jobs/deploy/rebuild/output_comparison.h"
#include "runtime/jobs/deploy/rebuild/overtaken_records.h"
#include "runtime/jobs/deploy/rebuild/pending_handover.h"
#include "runtime/engine/job.h"

struct shadow_host;

// The differences between two job versions that have read up to the same offsets.
struct switch_report {
    struct comparison_result compared;
    int64_t n_unpublished;   // outputs that only the new version has; the JSON field "owed"
    int64_t newly_parked;    // records that have failed only in the new version
    char first_parked[240];  // position and error of the first newly failed record
    char partly_run[160];    // a parked record of which it is unknown what has run, or ""
    int64_t accepted_parked; // parked records that the new code accepts, and will retry
    int64_t missed_actions;  // records that it had processed before a user skipped or edited them
    int64_t unmet_actions;   // skips and edits of derived records that it has not recognized
    bool is_outdated;        // an earlier release has begun the build, and has run parked records
    bool topics_lag;         // the old version has outputs that are not in their topics yet
    bool lacks_deadlines;    // the old version has lost its journal of deadlines with its database
    struct pending_report pending;
    struct overtaken_report overtaken;
    int64_t outdated;          // the unpublished rows of timers, which may have changed again since
    int uncompared_line;       // the line of a changed output that was not compared, or 0
    int64_t missed_ticks_line; // the line of an `every` whose missed ticks feed state, or 0
    char skipped_entity[128];  // an entity whose events only the old version applies, or ""
};

// `primary_path` is the old version's database. `own_inputs` is as for comparison_new.
struct shadow_host *shadow_host_new(const char *primary_path, bool own_inputs);
// Frees `u`, which may be NULL. Close the job before this call, and its store and source after.
void shadow_host_free(struct shadow_host *u);
// Tells `u` the old version's code, before shadow_host_open. `old` is not used after the call.
void shadow_host_read_old_code(struct shadow_host *u, const struct plan *old);
// Makes the new version keep the old one's lag in *lag, which must outlive `u`.
void shadow_host_measure_lag(struct shadow_host *u, _Atomic int64_t *lag);
// Configures the job of `c` for shadow mode. `topics` is the source for reading its output topics.
int shadow_host_open(struct shadow_host *u, struct job_config *c, struct source *topics,
                     struct err *e) LEAT_CHECKED;

// Copies the old version's last results and its parked commands, so that they are there from the
// moment of the switchover. Call it on the thread of the new version, which must have halted.
int shadow_host_take_commands(struct shadow_host *u, struct job *j, struct err *e) LEAT_CHECKED;

// Returns the bits of enum output_kind for an output to `dest`, or for a delivery.
int shadow_output_kinds(const struct outputs *o, int dest, const struct outbox_row *r);
// Tests whether such an output is kept until the switchover if a pending item has caused it.
// `corrects` is as from plan_corrects_outputs.
bool shadow_output_waits_for_item(const struct plan *p, bool corrects, const struct outbox_row *r,
                                  int kinds);

// --- for the main thread ---

// Returns how many times the new version has caught up with the old version's offsets.
int64_t shadow_host_catch_ups(struct shadow_host *u);
// If `halts` is true, the new version catches up with the paused old version, reports their
// differences, and halts. If it is false, the new version resumes.
void shadow_host_halt(struct shadow_host *u, bool halts);
// Returns whether the new version has begun the report for the present request to halt.
bool shadow_host_is_reporting(struct shadow_host *u);
// Returns whether the new version has halted. The first true result also stores its report in *out.
bool shadow_host_report(struct shadow_host *u, struct switch_report *out);

#endif
