// SPDX-License-Identifier: Apache-2.0
//
// Access to SQLite's own statement object, for what db.h does not wrap.
#ifndef LEAT_DB_DB_STMT_HANDLE_H
#define LEAT_DB_DB_STMT_HANDLE_H

struct db_stmt;
struct sqlite3_stmt;

struct sqlite3_stmt *db_stmt_handle(struct db_stmt *s);

#endif
