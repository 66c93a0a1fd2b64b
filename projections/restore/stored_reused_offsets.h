// SPDX-License-Identifier: Apache-2.0
//
// Stores the text of runtime/engine/restore/reused_offsets.h. Each job database has a copy, which
// reaches standbys and later backups. The data directory's file is for databases that are created,
// or restored alone, afterwards.
#ifndef LEAT_PROJECTIONS_RESTORE_STORED_REUSED_OFFSETS_H
#define LEAT_PROJECTIONS_RESTORE_STORED_REUSED_OFFSETS_H

#include "runtime/engine/store.h"

#define REUSED_OFFSETS "reused-offsets" // the entry of _leat_meta

struct db;

// Appends the database's text, if it has one.
int reused_offsets_read(struct db *db, struct buf *out, struct err *e) LEAT_CHECKED;
// Replaces the text of a database that is not in use.
int reused_offsets_write(const char *path, struct bytes text, struct err *e) LEAT_CHECKED;
// Commits an entry of _leat_meta that only restores extend, unless the store has all of it. Call it
// before the first step.
int restored_meta_extend(struct store *s, const char *name, struct bytes text,
                         struct err *e) LEAT_CHECKED;

#endif
