// SPDX-License-Identifier: Apache-2.0
//
// The provenance of a job database, from _leat_meta in any of its formats.
#include "projections/upgrade/file_provenance.h"

#include "projections/upgrade/sqlite_repair.h"
#include "runtime/db/db_query.h"

int provenance_read(struct db *db, struct provenance *out, struct err *e)
{
    struct db_stmt *s;
    int rc = db_query_first(
        db,
        "SELECT (SELECT value FROM _leat_meta WHERE name = 'format'),"
        " (SELECT value FROM _leat_meta WHERE name = 'edition'), " EDITION_OF_FORMAT_SQL,
        NULL, &s, e);

    *out = (struct provenance){0};
    if (rc == 1) {
        out->format = (int)db_column_int(s, 0);
        out->knows_editions = db_column_type(s, 1) != DB_NULL;
        out->edition = (int)db_column_int(s, out->knows_editions ? 1 : 2);
        rc = sqlite_repair_is_due(db, e);
        out->needs_repair = rc == 1;
    }
    db_stmt_free(s);
    return rc < 0 ? rc : 0;
}

int provenance_of_file(const char *path, struct provenance *out, struct err *e)
{
    struct db *db;
    int rc = file_open_made(path, &db, e);

    if (rc != 0)
        return rc;
    rc = provenance_read(db, out, e);
    db_close(db);
    return rc;
}
