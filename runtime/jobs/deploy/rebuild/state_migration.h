// SPDX-License-Identifier: Apache-2.0
//
// State migration: creates the initial database of a version that sets rebuild = { carry = true },
// on its own thread, while the previous version may keep running.
//
//   1. copy       a snapshot of the old version's database to old.tmp. Call its offsets P
//   2. backfill   changed operators and tables read the inputs from the start exactly up to P,
//                 into seed.tmp. Nothing is published
//   3. merge      unchanged state and tables, the offsets and the failed records are copied from
//                 old.tmp into seed.tmp
//   4. rename     seed.tmp is synced and becomes VERSION.db
//
// After a migration, each table and operator has counted every record below the old version's
// offsets exactly once, and the new version resumes there. The final rename is the commit point:
// after a crash before it, the migration starts over.
//
// Parked and skipped records keep their ids. A record that has succeeded before, but fails in the
// changed code, is an objection. It is stored as skipped, because a retry would count it twice in
// the copied tables. The migration stops if a record is parked after an unchanged operator, and the
// changed code that follows cannot recognize it, as with a tick of `every`. It must be retried or
// skipped before the next deployment.
//
// Rows that an earlier --from-now has kept are copied as they are.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_STATE_MIGRATION_H
#define LEAT_JOBS_DEPLOY_REBUILD_STATE_MIGRATION_H

#include "runtime/jobs/broker_backend.h"

struct job_host;
struct state_migration;

// Returns whether the plan requests state migration and its version has no database yet.
bool state_migration_is_due(const char *data_dir, const struct plan *p);

// Starts migrating state from version `from`. Until the migration ends, nobody else may open the
// new version's database or run the plan. The backfill keeps the lag of the copy in *old_lag.
struct state_migration *state_migration_start(const struct job_host *host, const struct plan *p,
                                              int from, _Atomic int64_t *old_lag);
// Returns 0 once the migration is done, LEAT_EAGAIN with its progress in `e`, or a final error.
int state_migration_poll(struct state_migration *c, struct err *e) LEAT_CHECKED;
// Returns whether the migration waits because the disk is full.
bool state_migration_lacks_space(const struct state_migration *c);
// Cancels the migration if it is unfinished, joins its thread and frees it. Accepts NULL.
void state_migration_free(struct state_migration *c);

#endif
