// SPDX-License-Identifier: Apache-2.0
//
// Transactions, savepoints and checkpoints.
//
// Some errors end a transaction without being asked: a full disk, an I/O error, an interrupted
// write. What is written after that would commit on its own, without the offsets that belong to it.
// So nothing here opens a transaction implicitly: a savepoint outside of one is refused, and
// db_in_transaction is the question to ask after any error.
//
// db_commit leaves no transaction open in any case: one that failed is rolled back, and whoever
// called it starts over.
#include "runtime/base/blocking_assert.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/db/db_internal.h"

#if LEAT_TESTING
#define WAL_CUT_BYTES (256 * 1024)
#else
#define WAL_CUT_BYTES (32 * 1024 * 1024)
#endif

enum { COMMITS_PER_WAIT = 8 };

static int checkpoint_now(struct db *db, struct err *e);

static const char *own_sql(const struct db *db, enum db_own which)
{
    switch (which) {
    case DB_OWN_BEGIN:
        return db->mode == DB_READER ? "BEGIN" : "BEGIN IMMEDIATE";
    case DB_OWN_COMMIT:
        return "COMMIT";
    case DB_OWN_ROLLBACK:
        return "ROLLBACK";
    case DB_OWN_SAVE:
        return "SAVEPOINT leat";
    case DB_OWN_RELEASE:
        return "RELEASE leat";
    case DB_OWN_BACK:
        return "ROLLBACK TO leat";
    case DB_OWN_VERSION:
        return "PRAGMA data_version";
    case DB_OWN_N:
        break;
    }
    UNREACHABLE("no such statement");
}

static int own(struct db *db, enum db_own which, struct err *e)
{
    int rc;

    if (db->own[which] != NULL)
        return 0;
    rc = sqlite3_prepare_v3(db->h, own_sql(db, which), -1, SQLITE_PREPARE_PERSISTENT,
                            &db->own[which], NULL);
    return rc == SQLITE_OK ? 0 : db_error(db, rc, e);
}

// Past the policy, which is for other people's SQL. SQLite may prepare again inside of step.
static int own_step(struct db *db, enum db_own which, int64_t *out, struct err *e)
{
    int rc;

    db->trusted = true;
    rc = own(db, which, e);
    if (rc == 0) {
        rc = sqlite3_step(db->own[which]);
        if (rc == SQLITE_ROW && out != NULL)
            *out = sqlite3_column_int64(db->own[which], 0);
        rc = rc == SQLITE_DONE || rc == SQLITE_ROW ? 0 : db_error(db, rc, e);
        (void)sqlite3_reset(db->own[which]);
    }
    db->trusted = false;
    return rc;
}

static int own_run(struct db *db, enum db_own which, struct err *e)
{
    return own_step(db, which, NULL, e);
}

// The policy is in force between calls, and a guest holds up the owner only in a transaction.
static bool db_is_sound(struct db *db)
{
    return !db->trusted &&
           (db->mode != DB_GUEST || db->vfs->guest->gate == 0 || db_in_transaction(db));
}

static void leave(struct db *db)
{
    if (db->mode == DB_GUEST)
        db_guest_open_gate(db->vfs->guest);
}

static bool is_captured(const struct db *db)
{
    return db->vfs != NULL && db->vfs->captured != NULL;
}

// Applies backpressure to a replicated writer whose WAL has reached its limit.
static int limit_wal(struct db *db, struct err *e)
{
    int rc = db_capture_is_full(db, e);

    if (rc <= 0)
        return rc;
    rc = db_capture_await(db, e);
    return rc == 0 ? checkpoint_now(db, e) : rc;
}

int db_begin(struct db *db, struct err *e)
{
    int rc = 0;

    ASSERT(!db_in_transaction(db));
    if (db->mode == DB_GUEST)
        rc = db_guest_enter(db, e);
    else if (is_captured(db))
        rc = limit_wal(db, e);
    if (rc == 0)
        rc = own_run(db, DB_OWN_BEGIN, e);
    if (rc < 0)
        leave(db);
    DEBUG_ASSERT(db_is_sound(db));
    return rc;
}

int db_commit(struct db *db, struct err *e)
{
    ASSERT_MAY_BLOCK();
    int rc;

    if (!db_in_transaction(db)) {
        leave(db);
        return err_set(e, LEAT_ESTOPPED, "an error has ended the transaction before its commit");
    }
    rc = failpoint("db_before_commit");
    if (rc < 0)
        err_set(e, rc, "failpoint db_before_commit");
    else
        rc = own_run(db, DB_OWN_COMMIT, e);
    if (rc < 0) {
        db_rollback(db);
        return rc;
    }
    leave(db);
    rc = failpoint("db_after_commit");
    DEBUG_ASSERT(db_is_sound(db));
    return rc < 0 ? err_set(e, rc, "failpoint db_after_commit") : 0;
}

void db_rollback(struct db *db)
{
    // ROLLBACK cannot be left undone: even when it reports an error the transaction is gone.
    if (db_in_transaction(db) && own_run(db, DB_OWN_ROLLBACK, NULL) < 0)
        (void)sqlite3_exec(db->h, "ROLLBACK", NULL, NULL, NULL);
    leave(db);
    DEBUG_ASSERT(db_is_sound(db));
}

bool db_in_transaction(struct db *db)
{
    return !sqlite3_get_autocommit(db->h);
}

static int own_inside(struct db *db, enum db_own which, struct err *e)
{
    if (!db_in_transaction(db))
        return err_set(e, LEAT_ESTOPPED, "an error has ended the transaction");
    return own_run(db, which, e);
}

int db_savepoint(struct db *db, struct err *e)
{
    return own_inside(db, DB_OWN_SAVE, e);
}

int db_release(struct db *db, struct err *e)
{
    return own_inside(db, DB_OWN_RELEASE, e);
}

int db_rollback_to(struct db *db, struct err *e)
{
    int rc = own_inside(db, DB_OWN_BACK, e);

    return rc < 0 ? rc : own_inside(db, DB_OWN_RELEASE, e);
}

bool db_in_place(struct db *db)
{
    int moved = 0;

    return db->mode == DB_MEMORY ||
           sqlite3_file_control(db->h, "main", SQLITE_FCNTL_HAS_MOVED, &moved) != SQLITE_OK ||
           moved == 0;
}

int db_data_version(struct db *db, int64_t *out, struct err *e)
{
    return own_step(db, DB_OWN_VERSION, out, e);
}

// The WAL index counts the transactions of all who write (iChange, at byte 8 of its header, see
// SQLite's description of the format). PRAGMA data_version is no such count: it also moves when
// somebody else's checkpoint lets the WAL start over.
uint32_t db_foreign_commits(struct db *db)
{
    uint32_t all;

    ASSERT(db->mode == DB_MEMORY || db->mode == DB_WRITER);
    if (db->mode == DB_MEMORY)
        return 0;
    ASSERT(db_in_transaction(db) && db->vfs->wal_index != NULL);
    memcpy(&all, (const uint8_t *)db->vfs->wal_index + 8, sizeof all);
    return all - db->commits;
}

int64_t db_wal_bytes(struct db *db)
{
    return db->wal_pages * db->page_bytes;
}

static int try_checkpoint(struct db *db, int mode, int *in_wal, int *done)
{
    int rc;

    (void)sqlite3_busy_timeout(db->h, 0); // nobody waits for a reader here
    rc = sqlite3_wal_checkpoint_v2(db->h, NULL, mode, in_wal, done);
    (void)sqlite3_busy_timeout(db->h, db->busy_ms);
    return rc;
}

// Frames are not whole pages of the machine: writing over old ones reads each of them first, unless
// the machine still has it. After a commit so large that it may not, the WAL is cut off, if no
// reader is in the way; small commits go on over the old bytes, whose place on the disk is settled.
// With much memory the machine does still have it, and new pages would cost more.
static int checkpoint(struct db *db, int *in_wal, int *done)
{
    // FULL takes the write lock, under which db_vfs.c writes adjacent pages together.
    int mode = is_captured(db) ? SQLITE_CHECKPOINT_PASSIVE : SQLITE_CHECKPOINT_FULL;
    bool cuts = db->commit_pages * db->page_bytes >= WAL_CUT_BYTES &&
                (is_captured(db) || db_wal_bytes(db) > db->growth.kept_wal);

    return try_checkpoint(db, cuts ? SQLITE_CHECKPOINT_TRUNCATE : mode, in_wal, done);
}

int db_empty_wal(struct db *db, struct err *e)
{
    int rc;

    ASSERT(db->mode == DB_MEMORY || (db->mode == DB_WRITER && !db_in_transaction(db)));
    if (db->mode == DB_MEMORY)
        return 0;
    rc = is_captured(db) ? db_capture_await(db, e) : 0;
    return rc != 0 ? rc : db_try_empty_wal(db, e);
}

int db_try_empty_wal(struct db *db, struct err *e)
{
    int rc = try_checkpoint(db, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);

    if (rc != SQLITE_OK)
        return db_error(db, rc, e);
    db->wal_pages = 0;
    return 0;
}

static int checkpoint_now(struct db *db, struct err *e)
{
    int in_wal = 0, done = 0, rc = checkpoint(db, &in_wal, &done);

    if (rc != SQLITE_OK && rc != SQLITE_BUSY)
        return db_error(db, rc, e);
    // All of it is in the database file now: the next commit starts the WAL over, as soon as no
    // reader needs it.
    if (rc == SQLITE_OK && in_wal == done)
        db->wal_pages = 0;
    return 0;
}

// A replicated WAL can be checkpointed only while all of it is confirmed, which never happens to a
// writer that commits without pause. So from twice `from_bytes` on, the writer waits for the
// shipper, and after that once for each further `from_bytes`. The wait lasts about as long as
// shipping the last commit, so it is put off until the WAL holds several commits of that size.
static void await_confirmation(struct db *db, int64_t from_bytes)
{
    int64_t bytes = db_wal_bytes(db);

    if (bytes < max_i64(db->awaited_wal_bytes, from_bytes) + from_bytes ||
        db->wal_pages < COMMITS_PER_WAIT * db->commit_pages)
        return;
    db->awaited_wal_bytes = bytes;
    (void)db_capture_await(db, NULL); // after a failure the checkpoint is refused
}

int db_checkpoint(struct db *db, int64_t from_bytes, struct err *e)
{
    ASSERT(db->mode != DB_READER && db->mode != DB_GUEST && !db_in_transaction(db));
    if (db->mode == DB_MEMORY || db_wal_bytes(db) < from_bytes || db->wal_pages == 0)
        return 0;
    if (is_captured(db))
        await_confirmation(db, from_bytes);
    return checkpoint_now(db, e);
}
