// SPDX-License-Identifier: Apache-2.0
//
// The warnings about a job's plan that a server logs, and lists in its status, when it starts the
// job. They last until active_diagnostics_remove is called with the same owner.
#ifndef LEAT_JOBS_WARNINGS_STARTUP_WARNINGS_H
#define LEAT_JOBS_WARNINGS_STARTUP_WARNINGS_H

#include "runtime/base/diagnostic.h"

struct backend;
struct plan;

// Makes the job's `-- leat: allow` comments count. Call it before the job can report anything.
void startup_add_job(const void *owner, const struct plan *p);
// Sets the owner's conditions to those that `leat check` finds, and `more`.
void startup_warn_of_plan(const void *owner, const struct plan *p, const struct condition *more);
// A changelog means the same after compaction, but a stream of events does not.
void startup_warn_of_compaction(const struct plan *p, struct backend *h);

#endif
