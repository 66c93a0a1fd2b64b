// SPDX-License-Identifier: Apache-2.0
//
// The files that a job needs besides the data directory, for a server that confines itself with
// Landlock (io/landlock.h). The confinement cannot be widened, so a job that is loaded later and
// needs another directory is refused.
#ifndef LEAT_JOBS_JOB_CONFINEMENT_H
#define LEAT_JOBS_JOB_CONFINEMENT_H

#include "runtime/plan/plan.h"

// Returns the i-th directory beside the job file's own in which modules and schemas are looked up,
// or NULL after the last.
const char *job_shared_directory(struct arena *a, const char *file, int i);
// Returns the directory in which the node's SQLite outbox and its journal are written, or NULL.
const char *job_outbox_directory(struct arena *a, const struct plan_node *n);
// Returns the file from which the node reads its PostgreSQL address, or NULL.
const char *job_address_file(const struct plan_node *n);

// Fails with LEAT_ELOAD if a source of the job needs a file that the process may not use.
int job_confinement_check(const struct plan *p, struct err *e) LEAT_CHECKED;
// Adds advice to the error of a job that has not loaded, if its code may be out of reach.
void job_confinement_explain(const char *file, struct err *e);

#endif
