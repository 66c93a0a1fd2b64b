// SPDX-License-Identifier: Apache-2.0
//
// Property-based testing of a job: tries fault schedules, and shrinks a failing one (torture.c).
//
// Downstream of a changelog or of changes { latest = true }, only the last value of each key is
// compared. A simulated kill does not load the Lua code again.
//
// In a schedule, records are numbered across all files. A kill with too few points left occurs at
// the end, and a power cut with the seed 1 loses all unsynced data.
#ifndef LEAT_JOBS_TORTURE_TORTURE_H
#define LEAT_JOBS_TORTURE_TORTURE_H

#include "runtime/jobs/torture/fault_schedule_runner.h"

struct torture {
    // The caller sets the next three fields. In `space` it sets only which faults to leave out.
    struct torture_runner_config config;
    struct schedule_space space;
    const char *same[TORTURE_CHECKS_MAX + 1]; // names given with --same, NULL-terminated
    // The run that failed, without snapshots. failed.violation is VIOLATION_NONE until a run fails.
    struct torture_runner_run failed;
    bool minimal; // torture_shrink found that no event of `failed` can be left out
    struct torture_runner_run undisturbed, arrivals, faulty; // the latest simulation runs
    struct torture_runner *runner;
    struct schedule scratch;
};

// Prepares the simulation. Call torture_close after a failure too.
int torture_open(struct torture *t, struct err *e) LEAT_CHECKED;
void torture_close(struct torture *t);

// Tests the job with one fault schedule. A failed check is stored in t->failed and is not an error.
int torture_try(struct torture *t, const struct schedule *s, struct err *e) LEAT_CHECKED;
// Shrinks t->failed to the smallest fault schedule found that causes the same violation.
int torture_shrink(struct torture *t, struct err *e) LEAT_CHECKED;

#endif
