// SPDX-License-Identifier: Apache-2.0
//
// Checkpoints and incremental vacuum between a writer's transactions, which keep a database and its
// WAL close to the size of the data.
#ifndef LEAT_DB_DB_HOUSEKEEPING_H
#define LEAT_DB_DB_HOUSEKEEPING_H

#include "runtime/db/db.h"

#define DB_SHRINK_ADVICE                                                                           \
    "the file is from an earlier release and cannot shrink: see `leat docs disk-space`"

// Does a bounded amount of work. A WAL of less than `checkpoint_bytes` needs no checkpoint. Returns
// the milliseconds after which there is more to do, 0 if that takes another commit, or an error.
int db_housekeeping(struct db *db, int64_t checkpoint_bytes, struct err *e) LEAT_CHECKED;
// Tests whether so much of a file is free that returning it is worthwhile.
bool db_is_bloated(int64_t file_bytes, int64_t free_bytes);
// Rewrites a bloated file that lacks incremental vacuum, if the disk has room. That changes
// implicit rowids. A failure is logged, and leaves the file as it was.
void db_convert_to_shrinking(struct db *db);
// Returns the size of a database's WAL if it is oversized and a reader, in any process, keeps it
// from being checkpointed. Otherwise returns 0.
int64_t db_held_wal_bytes(const char *path);

#endif
