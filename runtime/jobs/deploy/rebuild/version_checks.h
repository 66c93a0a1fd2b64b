// SPDX-License-Identifier: Apache-2.0
//
// The checks before a switchover that need only the two plans and the old version's database.
//
// Unless either version has edition 4, a switch or rollback waits for --accept only if: outputs
// differ; tables differ without an explanation; only the new version has parked some records; the
// inputs have lost records, apart from gaps on an external cluster or in a kept outbox and the row
// versions that a :process lacks; the job reads its own output; a rollback's version uses a lost
// column; the job has shards and publishes; or an output gets a view's changes through state, a
// table or ctx.db. A reload of such a job only warns if it changes an output that cannot be
// corrected or the key of a sink with a queue, adds a column that captured rows already have, moves
// a :sort, or removes an operator that still has something to emit.
//
// A version that has run under a release before 0.3.0 has no full count of its input. Gaps from
// compaction on an external cluster, or in a kept outbox, then cause only a warning in the log.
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
