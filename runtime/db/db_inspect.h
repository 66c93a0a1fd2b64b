// SPDX-License-Identifier: Apache-2.0
//
// Read-only inspection of a database that may be damaged, in use, or on a read-only disk.
#ifndef LEAT_DB_DB_INSPECT_H
#define LEAT_DB_DB_INSPECT_H

#include "runtime/db/db.h"

// Opens the file for trusted statements. Unlike DB_READER, runs no recovery and creates no
// write-ahead log. A database that has no write-ahead log is not in use, and is read without locks.
int db_inspect_open(struct db **out, const char *path, struct err *e) LEAT_CHECKED;
// Checks the structure of all tables and indexes. LEAT_ECORRUPT describes the first problem.
int db_inspect_integrity(struct db *db, struct err *e) LEAT_CHECKED;
// Like db_inspect_integrity, but does not compare indexes with their tables.
int db_inspect_structure(struct db *db, struct err *e) LEAT_CHECKED;
// Returns the version of the SQLite library that is loaded, such as "3.40.1" or "3.40.1 for ARM64".
// The processor counts, because SQLite rounds floats and reads them from text with its long double.
const char *db_library_version(void);

#endif
