// SPDX-License-Identifier: Apache-2.0
//
// The checks before a switchover that need only the two plans and the old version's database.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_VERSION_CHECKS_H
#define LEAT_JOBS_DEPLOY_REBUILD_VERSION_CHECKS_H

#include "runtime/jobs/deploy/rebuild/shadow_host.h"

// Sets the report's `uncompared_line`, `lacks_deadlines` and `skipped_entity`.
int version_checks_run(const struct version_changes *c, struct comparison *outputs,
                       struct db *primary, struct switch_report *out, struct err *e) LEAT_CHECKED;
// Stores NUMBER_MISSED_TICKS if `own` lags `primary` by over a tick of `every`: a version that is
// rolled back to gets only the last tick that was due meanwhile. Needs an open transaction.
int version_checks_note_missed_ticks(const struct lineage *l, struct store *own, struct db *primary,
                                     struct err *e) LEAT_CHECKED;

#endif
