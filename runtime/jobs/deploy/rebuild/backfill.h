// SPDX-License-Identifier: Apache-2.0
//
// Backfill: computes the changed tables and operators of a new job version from the retained input,
// up to the old version's offsets. The job runs in shadow mode (engine/deploy/shadow_job_version.h)
// against a copy of the old database, with these differences:
//
//   - operators that feed nothing that has changed discard their input, so deleted records
//     cannot make them fail
//   - the old version's parked records are kept parked under their ids, so that the changed
//     operators postpone their timers and windows. One that locks nothing is left out, and so is a
//     skipped one. A retry later runs each of them through the whole job
//   - an unchanged source takes the old version's watermarks, with which the new one will resume
//   - outputs are dropped, except those of backfill_firings.h
//   - no record is blocked, and one that fails does not stop the job
//   - records that wait for a retry are retried once at the end
#ifndef LEAT_JOBS_DEPLOY_REBUILD_BACKFILL_H
#define LEAT_JOBS_DEPLOY_REBUILD_BACKFILL_H

#include "projections/deploy/version_lineage.h"
#include "runtime/engine/job.h"

struct backfill_config {
    const struct lineage *lineage;
    const char *old_path; // a private copy of the old version's database
    struct store *store;
    struct source *source;
    struct publisher *publisher; // required by job_open, but nothing is published
    struct catalog *catalog;
    struct clock *clock;
    // Called after each job_turn. It should sleep if `worked` is false. An error ends the backfill.
    int (*after_turn)(void *arg, const struct job_status *s, bool worked, struct err *e);
    void *arg;
    _Atomic int64_t *primary_lag; // as in struct shadow_hooks
};

int backfill_run(const struct backfill_config *c, struct err *e) LEAT_CHECKED;

#endif
