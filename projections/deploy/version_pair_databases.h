// SPDX-License-Identifier: Apache-2.0
//
// The databases of two versions of a job, attached to one connection: the new one as `main` and the
// old one as `old`. Errors are sticky: after the first, calls do nothing, and pair_close returns
// it.
#ifndef LEAT_PROJECTIONS_DEPLOY_VERSION_PAIR_DATABASES_H
#define LEAT_PROJECTIONS_DEPLOY_VERSION_PAIR_DATABASES_H

#include "runtime/engine/deploy/primary_version_position.h"
#include "runtime/base/arena.h"
#include "runtime/db/db.h"

// The name of the _leat_meta entry that says from which job version the tables were migrated.
#define PAIR_MIGRATED "carried"
struct pair {
    struct db *db;
    struct arena *arena; // owns the strings that pair_text and pair_columns return
    struct err err;
};

// Opens both databases and begins a transaction, with foreign keys off.
void pair_open(struct pair *p, const char *new_path, const char *old_path, enum db_mode mode,
               struct arena *a);
// Commits and closes both databases. After an earlier error it rolls back and returns that error.
int pair_close(struct pair *p, struct err *e) LEAT_CHECKED;

// Each runs one statement, formatted by sqlite3_mprintf: %Q quotes a string, and "%w" a name. The
// last two return the first value of the first row, or 0 or NULL if there is none.
void pair_run(struct pair *p, const char *format, ...);
int64_t pair_int(struct pair *p, const char *format, ...);
const char *pair_text(struct pair *p, const char *format, ...);

// Returns the quoted, comma-separated names of the stored columns that the table has in both
// databases, or only those of its key. Returns NULL if there are none.
const char *pair_columns(struct pair *p, const char *table, bool only_key);

#endif
