// SPDX-License-Identifier: Apache-2.0
//
// The flags of a restore (runtime/engine/restore/restore_state.h) in a job database, without its
// store.
#ifndef LEAT_PROJECTIONS_RESTORE_RESTORE_MARK_H
#define LEAT_PROJECTIONS_RESTORE_RESTORE_MARK_H

#include "runtime/base/err.h"
#include "runtime/engine/restore/restore_state.h"

struct db;

// Stores the flags in a database that has just been restored, or removes them if they are 0. Also
// pauses its HTTP sinks, which would repeat every request since the backup, and counts those.
int restore_mark_write(const char *path, int64_t flags, int64_t *n_paused,
                       struct err *e) LEAT_CHECKED;
// Undoes `leat restore --finish --accept`, if the database has that decision.
int restore_mark_withdraw_decision(struct db *db, struct err *e) LEAT_CHECKED;
// Reads the flags, which are 0 if the database is missing. It may be in use.
int restore_mark_read(const char *path, int64_t *flags, struct err *e) LEAT_CHECKED;
// Likewise tests whether the job's plan differs from the one that was last restored.
int restore_mark_is_edited(const char *path, bool *is_edited, struct err *e) LEAT_CHECKED;
// Likewise tests whether the events of the job's entities are known to have ids.
int restore_mark_has_event_ids(const char *path, bool *has_ids, struct err *e) LEAT_CHECKED;
// Likewise reads how many published records the job has yet to produce again.
int restore_mark_unmatched(const char *path, int64_t *n, struct err *e) LEAT_CHECKED;
// Reads the producer id, which is 0 if the database is missing or has replaced a lost one.
int restore_mark_own_producer(const char *path, int64_t *id, struct err *e) LEAT_CHECKED;
// Removes the empty WAL and its index, which read-only connections leave behind, if it can.
void restore_mark_remove_wal(const char *path);

#endif
