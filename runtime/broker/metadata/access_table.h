// SPDX-License-Identifier: Apache-2.0
//
// The ACLs, credentials and tokens in meta.db, as key-value rows (auth/access_entry.h).
//
//   The table: access(key, value)
//
// The table is created with its first row, and the database's files become private at that time. So
// a server without users has the same meta.db as the releases before this table.
#ifndef LEAT_BROKER_METADATA_ACCESS_TABLE_H
#define LEAT_BROKER_METADATA_ACCESS_TABLE_H

#include "runtime/auth/authorizer_entries.h"
#include "runtime/db/db.h"

// Reads the table into `a`, or only validates it if `a` is NULL. Returns LEAT_ECORRUPT for a row
// that is malformed, since skipping an ACL that denies would grant a permission.
int access_table_load(struct db *db, struct authorizer *a, struct err *e) LEAT_CHECKED;
// Stores changes in the caller's SQLite transaction.
int access_table_write(struct db *db, const struct access_entry *changes, size_t n,
                       struct err *e) LEAT_CHECKED;
// Gives the database at `path` and its write-ahead log the mode 0600. SQLite creates later logs
// with the database's mode. Fails if a file remains open to all users.
int access_table_protect(const char *path, struct err *e) LEAT_CHECKED;

struct access_counts {
    size_t n_users, n_tokens, n_acls;
};

// Counts the entries that have been loaded into `a`. `scratch` is for temporary memory.
struct access_counts access_table_count(struct authorizer *a, struct arena *scratch);
// Gets a token of `a` that is stored with a previous secret. Returns false if there is none.
bool access_table_find_overlap(struct authorizer *a, struct token *out);

#endif
