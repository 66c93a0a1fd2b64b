// SPDX-License-Identifier: Apache-2.0
#include "projections/restore/restore_mark.h"

#include "projections/jobfile_internal.h"
#include "projections/sinks/sink_queues.h"
#include "projections/upgrade/sqlite_repair.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/deploy/primary_version_position.h"
#include "runtime/engine/sink_feed.h"

enum { DECISION_FLAGS = RESTORE_ACCEPTED | RESTORE_NOT_OUTPUTS };

static int has_table(struct db *db, const char *name, struct err *e)
{
    return db_query_exists(db, "SELECT 1 FROM sqlite_schema WHERE name = ?1", DB_ARGS(db_str(name)),
                           e);
}

// Removes the pending actions of an earlier restore's decision, which a backup may contain.
static int undo_decision(struct db *db, struct err *e)
{
    int rc = has_table(db, "_leat_rulings", e);

    if (rc == 1)
        rc = db_query_run(db, "DELETE FROM _leat_rulings WHERE who = ?1 AND done_at IS NULL",
                          DB_ARGS(db_str(RESTORE_WHO)), e);
    if (rc == 0)
        rc = has_table(db, "_leat_sink_progress", e);
    if (rc == 1)
        rc = db_query_run(
            db, "UPDATE _leat_sink_progress SET accepts = 0 WHERE accepts & 0xffffffff = ?1",
            DB_ARGS(db_int(SINK_ACCEPT_RESTORE)), e);
    return rc;
}

static int put_flags(struct db *db, int64_t flags, struct err *e)
{
    return flags != 0 ? numbers_write(db, NUMBER(RESTORE), flags, e)
                      : numbers_delete(db, NUMBER(RESTORE), e);
}

int restore_mark_write(const char *path, int64_t flags, int64_t *n_paused, struct err *e)
{
    struct db *db = NULL;
    int rc = db_open(&db, path, &(struct db_options){.mode = DB_WRITER}, e);

    if (rc == 0)
        rc = has_table(db, "_leat_numbers", e);
    if (rc == 1 && (rc = put_flags(db, flags, e)) == 0)
        rc = db_exec(db,
                     "REPLACE INTO _leat_meta SELECT 'restored_fingerprint', value"
                     " FROM _leat_meta WHERE name = 'fingerprint'",
                     e);
    if (rc == 0)
        rc = undo_decision(db, e);
    if (rc == 0)
        rc = sink_queues_pause_restored(db, n_paused, e);
    if (rc == 0)
        rc = db_empty_wal(db, e);
    db_close(db);
    return err_wrap(e, rc, "%s", path);
}

static int read_number(const char *path, const char *sql, int64_t *value, struct err *e)
{
    struct db *db = NULL;
    int rc = file_open_made(path, &db, e);

    *value = 0;
    if (rc == LEAT_ENOTFOUND) {
        err_clear(e);
        return 0;
    }
    if (rc == 0)
        rc = db_query_int(db, sql, value, e);
    db_close(db);
    return err_wrap(e, rc, "%s", path);
}

int restore_mark_read(const char *path, int64_t *flags, struct err *e)
{
    int64_t is_known = 1;
    int rc = read_number(path, "SELECT " NUMBER_SQL("main", RESTORE, "NULL"), flags, e);

    if (rc == 0 && (*flags & RESTORE_ACCEPTED))
        rc = read_number(path, EPOCH_IS_STAMPED_SQL, &is_known, e);
    if (is_known == 0) // the next opening withdraws the decision
        *flags &= ~(int64_t)DECISION_FLAGS;
    return rc;
}

int restore_mark_withdraw_decision(struct db *db, struct err *e)
{
    int64_t flags = 0;
    int rc = db_query_int(db, "SELECT " NUMBER_SQL("main", RESTORE, "NULL"), &flags, e);

    if (rc != 0 || !(flags & RESTORE_ACCEPTED))
        return rc;
    rc = put_flags(db, flags & ~(int64_t)DECISION_FLAGS, e);
    return rc == 0 ? undo_decision(db, e) : rc;
}

int restore_mark_is_edited(const char *path, bool *is_edited, struct err *e)
{
    int64_t n;
    int rc = read_number(path,
                         "SELECT count(DISTINCT value) FROM _leat_meta"
                         " WHERE name IN ('fingerprint', 'restored_fingerprint')",
                         &n, e);

    *is_edited = n > 1;
    return rc;
}

int restore_mark_has_event_ids(const char *path, bool *has_ids, struct err *e)
{
    int64_t n;
    int rc = read_number(path, "SELECT " NUMBER_SQL("main", ENTITY_IDENTIFIED, "NULL"), &n, e);

    *has_ids = n != 0;
    return rc;
}

int restore_mark_unmatched(const char *path, int64_t *n, struct err *e)
{
    return read_number(path, "SELECT " NUMBER_SQL("main", REPEATS_LEFT, "NULL"), n, e);
}

int restore_mark_own_producer(const char *path, int64_t *id, struct err *e)
{
    return read_number(path,
                       "SELECT coalesce(max(value), 0) FROM _leat_meta WHERE name = 'producer_id'"
                       " AND " NUMBER_SQL("main", LOST_STATE, "NULL") " IS NULL",
                       id, e);
}

void restore_mark_remove_wal(const char *path)
{
    struct db *db = NULL;
    struct err ignored = {0};

    if (db_open(&db, path, &(struct db_options){.mode = DB_WRITER}, &ignored) == 0)
        (void)!has_table(db, "_leat_numbers", &ignored); // the first read opens the WAL
    db_close(db);
}
