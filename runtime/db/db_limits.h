// SPDX-License-Identifier: Apache-2.0
//
// Resource limits for the duration of one untrusted statement. At all other times a connection has
// SQLite's default limits.
#ifndef LEAT_DB_DB_LIMITS_H
#define LEAT_DB_DB_LIMITS_H

#include "runtime/db/db.h"

struct db_limits {
    int value_bytes;      // a string or blob
    int pattern_bytes;    // the pattern of like or glob
    int operations;       // the length of the compiled statement
    int64_t memory_bytes; // what SQLite may allocate on the calling thread, less what it frees
};

// Wraps SQLite's allocator so that it obeys `memory_bytes`. Call it before sqlite3_initialize.
void db_limits_configure(void);
// Lowers the limits until the same thread calls db_limits_lift. INT32_MAX keeps a default.
// Exceeding `operations` or `memory_bytes` gives LEAT_ENOMEM, and may end the open transaction.
void db_limits_impose(struct db *db, const struct db_limits *l);
void db_limits_lift(struct db *db);
// Sets only the limit of patterns, and returns the previous one. A negative number changes nothing.
int db_limits_set_pattern(struct db *db, int bytes);

#endif
