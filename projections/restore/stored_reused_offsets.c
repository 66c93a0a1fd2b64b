// SPDX-License-Identifier: Apache-2.0
#include "projections/restore/stored_reused_offsets.h"

#include "projections/jobfile_internal.h"
#include "runtime/base/clock.h"
#include "runtime/db/db_query.h"

int reused_offsets_read(struct db *db, struct buf *out, struct err *e)
{
    int rc = db_query_append(db, "SELECT value FROM _leat_meta WHERE name = '" REUSED_OFFSETS "'",
                             NULL, out, e);

    return rc < 0 ? rc : 0;
}

static int put(struct db *db, const char *name, struct bytes text, struct err *e)
{
    return db_query_run(db, "REPLACE INTO _leat_meta VALUES (?1, ?2)",
                        DB_ARGS(db_str(name), db_text(text)), e);
}

int reused_offsets_write(const char *path, struct bytes text, struct err *e)
{
    struct db *db = NULL;
    int rc = db_open(&db, path, &(struct db_options){.mode = DB_WRITER}, e);

    if (rc == 0)
        rc = db_query_exists(db, "SELECT 1 FROM sqlite_schema WHERE name = '_leat_meta'", NULL, e);
    if (rc == 1)
        rc = put(db, REUSED_OFFSETS, text, e);
    if (rc == 0)
        rc = db_empty_wal(db, e);
    db_close(db);
    return err_wrap(e, rc, "%s", path);
}

static int commit_text(struct store *s, const char *name, struct bytes text, struct err *e)
{
    struct store_commit commit = {.now = clock_wall_ms(clock_system())};
    int rc = s->ops->begin(s, commit.now, e);

    if (rc != 0)
        return rc;
    rc = put(jobfile_of(s)->db, name, text, e);
    if (rc == 0)
        rc = s->ops->commit(s, &commit, NULL, e);
    if (rc != 0)
        s->ops->abort(s);
    return rc;
}

int restored_meta_extend(struct store *s, const char *name, struct bytes text, struct err *e)
{
    struct buf own = BUF_EMPTY;
    int rc = db_query_append(jobfile_of(s)->db, "SELECT value FROM _leat_meta WHERE name = ?1",
                             DB_ARGS(db_str(name)), &own, e);

    if (rc >= 0 && text.n > own.n) // the text only grows
        rc = commit_text(s, name, text, e);
    buf_deinit(&own);
    return rc < 0 ? rc : 0;
}
