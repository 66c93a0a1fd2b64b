// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/metadata/metadata_peek.h"

#include <stdio.h>

#include "runtime/auth/authorizer.h"
#include "runtime/broker/metadata/access_table.h"
#include "runtime/db/db.h"
#include "runtime/db/db_query.h"

int metadata_peek_topic(const char *path, const char *name, struct uuid *id, struct err *e)
{
    struct db_options o = {.mode = DB_READER};
    struct db_stmt *s;
    struct db *db;
    int rc = db_open(&db, path, &o, e);

    if (rc < 0)
        return rc;
    db_set_policy(db, NULL);
    rc = db_query_first(db, "SELECT id FROM topics WHERE name = ?1 AND NOT deleted",
                        DB_ARGS(db_str(name)), &s, e);
    if (rc == 1 && db_column_blob(s, 0).n == sizeof id->b)
        memcpy(id->b, db_column_blob(s, 0).p, sizeof id->b);
    else if (rc == 1)
        rc = err_set(e, LEAT_ECORRUPT, "%s: topic %s has no readable id", path, name);
    db_stmt_free(s);
    db_close(db);
    return rc;
}

bool metadata_peek_overlap(const char *path, struct token *out)
{
    struct db *db;
    struct err e = {0};

    if (db_open(&db, path, &(struct db_options){.mode = DB_READER}, &e) < 0)
        return false;
    db_set_policy(db, NULL);

    struct authorizer *a = authorizer_new();
    bool found = access_table_load(db, a, &e) == 0 && access_table_find_overlap(a, out);
    authorizer_free(a);
    db_close(db);
    return found;
}

int metadata_peek_partition(struct db *db, struct uuid topic, int32_t partition,
                            struct peeked_partition *out, struct err *e)
{
    struct db_stmt *s;
    int rc = db_query_first(db,
                            "SELECT name, deleted, start FROM topics LEFT JOIN partitions "
                            "ON topic_id = id AND partition = ?2 WHERE id = ?1",
                            DB_ARGS(db_blob(bytes_of(topic.b, sizeof topic.b)), db_int(partition)),
                            &s, e);

    if (rc == 1) {
        snprintf(out->topic, sizeof out->topic, "%.*s", BYTES_FMT(db_column_text(s, 0)));
        out->deleted = db_column_int(s, 1) != 0;
        out->start = db_column_int(s, 2);
    }
    db_stmt_free(s);
    return rc;
}
