// SPDX-License-Identifier: Apache-2.0
//
// Counts the records of a spool that another connection may be writing.
#include "runtime/connect/postgres/change_spool.h"

#include "runtime/db/db.h"

int spool_count_streams(const char *path, spool_count_cb *each, void *arg, struct err *e)
{
    struct spool *s = NULL;
    struct db_stmt *row = NULL;
    int rc = spool_open(&s, path, false, e);

    if (s != NULL)
        rc = db_prepare(spool_db(s),
                        "SELECT substr(name, instr(name, ' ') + 1), count(*), sum(value IS NULL)"
                        " FROM lanes CROSS JOIN records"
                        " ON at > number << 48 AND at < (number << 48) + next GROUP BY number",
                        &row, e);
    for (; rc == 0 && (rc = db_next(row, e)) == 1; rc = 0)
        each(arg, (const char *)db_column_text(row, 0).p, db_column_int(row, 1),
             db_column_int(row, 2));
    db_stmt_free(row);
    spool_close(s);
    return rc;
}
