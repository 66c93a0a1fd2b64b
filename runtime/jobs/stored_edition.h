// SPDX-License-Identifier: Apache-2.0
//
// The edition of a job's stored data. Each job database has its own. The file editions/JOB repeats
// that of the running version, so that the edition outlasts the loss of the job's directory.
#ifndef LEAT_JOBS_STORED_EDITION_H
#define LEAT_JOBS_STORED_EDITION_H

#include "runtime/plan/plan.h"

// Returns the edition of the plan's version, or else of the running one, or else that of
// editions/JOB; 0 for a new job. It implements script_editions.stored.
int stored_edition(const char *data_dir, const struct plan *p);
// Works like stored_edition, but opens replicated databases only while this process owns them.
int stored_edition_of_owner(const char *data_dir, const struct plan *p);
// Fails if the plan has not got its stored edition, because that was unreadable during its load.
int stored_edition_check(const char *data_dir, const struct plan *p, struct err *e) LEAT_CHECKED;
// Writes editions/JOB. A failure is only logged, since a job must start on a full disk too.
void stored_edition_note(const char *data_dir, const struct plan *p);

#endif
