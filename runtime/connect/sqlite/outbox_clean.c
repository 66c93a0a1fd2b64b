// SPDX-License-Identifier: Apache-2.0
//
// Outbox cleanup: once the job has committed outbox rows, they are deleted or marked as published
// in the application's own database, while the application runs.
//
// In WAL mode, cleanup can run at any time (db_cooperative_lock.c): the application's write just
// waits inside SQLite. So rows are cleaned in batches ("slices"), sized to keep the lock short,
// with much longer pauses in between. An open read transaction of the application delays each
// deletion by a second. While a job reads the file, its -wal file outlasts the application.
//
// With a rollback journal, leat's lock makes a write fail if the application has the file open and
// no busy timeout. So leat locks the file:
//
//   immediately     if no other process has it open; a process that opens it meanwhile waits
//   when idle       that is, when idle_predictor expects no commit soon
//   rarely          for at most 1/10,000 of the time, to limit collisions with irregular writers.
//                   Unused time accumulates, so the first rows are cleaned at once. Full batches
//                   may use 1/100 of the time, or a backlog would never shrink.
//   for many rows   since each transaction costs two or three syncs, however few rows it has
//
// If the application is never idle, published rows stay in its outbox, and leat logs a warning.
//
// The C library, PHP and the sqlite3 shell set no busy timeout by default. While a job reads a
// file, the application cannot leave WAL mode, and "pragma wal_checkpoint(truncate)" can report a
// busy database.
#include "runtime/base/diagnostic.h"
#include "runtime/connect/sqlite/outbox_file_reader.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/plan/outbox_settings.h"

enum { PAUSE_MS = 20, BUSY_MS = 50 };
enum { HOLD_NS = 1000 * 1000, SLICE_MIN = 100, JOURNAL_ROWS = 8 * OUTBOX_SLICE_ROWS };
// With a rollback journal, leat may lock the file for 1/LOCKED_ONE_IN of the time, averaged over
// ten minutes. One cleanup delays the next by two minutes at most, even on a slow disk.
enum { LOCKED_ONE_IN = 10000, UNUSED_MS_MAX = 10 * 60 * 1000, SPENT_MS_MAX = 2 * 60 * 1000 };
enum { HELD_MS_FIRST = 20, PAUSE_HELD = 100 }; // pause 100 times as long as a lock lasted
enum { FAIR_MS = 60 * 1000, DIRTY_MS_MAX = 10 * 60 * 1000 };

static int64_t clean_end(const struct outbox_file *f)
{
    bool newest_stays = outbox_deletes(f->plan) && !f->rowid.autoincrement;
    int64_t end = newest_stays ? min_i64(f->end - 1, f->committed) : f->committed;

    end = min_i64(end, f->released);
    return f->plan->after == OUTBOX_BACKUP ? min_i64(end, f->backed_up) : end;
}

// Recovers f->cleaned after a restart, as the rowid after the last row that is marked published.
static int find_cleaned(struct outbox_file *f, struct err *e)
{
    struct db_stmt *s;

    f->cleaned = 0;
    if (f->plan->after != OUTBOX_MARK)
        return 0;
    int rc = outbox_stmt(f, OUTBOX_MARKED, &s, e);
    if (rc == 0) {
        db_bind_int(s, 1, f->committed);
        rc = db_next(s, e);
        f->cleaned = rc == 1 ? db_column_int(s, 0) : 0;
        db_reset(s);
    }
    if (rc < 0)
        f->cleaned = -1;
    return rc < 0 ? rc : 0;
}

// Finds the last rowid of the next batch of rows to delete or mark (0: none), without locking.
static int find_span(struct outbox_file *f, void *arg, struct err *e)
{
    int64_t *last = arg, version = f->version;
    struct db_stmt *s;
    int rc = f->cleaned < 0 ? find_cleaned(f, e) : 0;

    if (rc == 0 && !db_guest_has_wal(f->db))
        rc = db_data_version(f->db, &version, e);
    if (rc == 0 && version != f->version)
        return err_set(e, LEAT_EBUSY, "the application has just committed, so it is not idle");
    if (rc == 0)
        rc = outbox_stmt(f, OUTBOX_SPAN, &s, e);
    if (rc < 0)
        return rc;
    db_bind_int(s, 1, f->cleaned);
    db_bind_int(s, 2, clean_end(f));
    db_bind_int(s, 3, db_guest_has_wal(f->db) ? f->slice : JOURNAL_ROWS);
    if (fail_switch("outbox_eager")) // tests: clean all that is committed, without a pause
        db_bind_int(s, 3, INT32_MAX);
    rc = db_next(s, e);
    *last = rc == 1 && db_column_type(s, 0) == DB_INT ? db_column_int(s, 0) : 0;
    db_reset(s);
    return rc < 0 ? rc : 0;
}

// Adapts the rows cleaned per transaction, so that the write lock is held for about HOLD_NS.
static void size_slice(struct outbox_file *f, int64_t held_ns)
{
    if (held_ns > HOLD_NS && f->slice > SLICE_MIN)
        f->slice /= 2;
    else if (held_ns < HOLD_NS / 2 && f->slice < OUTBOX_SLICE_ROWS)
        f->slice *= 2;
}

// Delays the next cleanup in proportion to how long this one locked the application's database.
static void charge_budget(struct outbox_file *f, int64_t rows, int64_t held_ns)
{
    int64_t ms = held_ns / 1000000 + 1, now = outbox_mono_ms(f);

    f->predictor.count++; // so that our commit is not counted as the application's
    f->held_ms = max_i64(ms, f->held_ms / 2);
    f->clean_ms = now + PAUSE_HELD * ms;
    if (f->alone || rows >= JOURNAL_ROWS)
        return;
    f->spent_ms = max_i64(f->spent_ms, now - UNUSED_MS_MAX);
    f->spent_ms += min_i64(ms * LOCKED_ONE_IN, SPENT_MS_MAX);
}

static int clean_span(struct outbox_file *f, int64_t last, struct err *e)
{
    struct db_stmt *s;
    int64_t begun = clock_mono_ns(f->clock);
    int rc = outbox_stmt(f, OUTBOX_CLEAN, &s, e);

    if (rc == 0)
        rc = db_begin(f->db, e);
    if (rc < 0)
        return rc;
    db_bind_int(s, 1, f->cleaned);
    db_bind_int(s, 2, last);
    if (f->plan->after == OUTBOX_MARK)
        db_bind_int(s, 3, clock_wall_ms(f->clock));
    rc = db_run(s, e);
    int64_t rows = rc == 0 ? db_changes(f->db) : 0;
    if (rc == 0 && failpoint("outbox_cleaning") < 0)
        rc = err_set(e, LEAT_EIO, "failpoint outbox_cleaning");
    if (rc == 0)
        rc = db_commit(f->db, e);
    else
        db_rollback(f->db);
    int64_t held = clock_mono_ns(f->clock) - begun;
    if (db_guest_has_wal(f->db))
        size_slice(f, held);
    else
        charge_budget(f, rows, held);
    return rc;
}

static int clean(struct outbox_file *f, struct err *e)
{
    int64_t last = 0;
    int rc = outbox_try_read(f, find_span, &last, e);

    if (rc == 0 && last > 0)
        rc = clean_span(f, last, e);
    if (rc < 0)
        return rc;
    f->cleaned = last > 0 ? last + 1 : max_i64(f->cleaned, clean_end(f));
    f->moved_ms = outbox_mono_ms(f);
    f->dirty_ms = 0;
    return f->cleaned < clean_end(f);
}

// Returns how long published rows have waited to be deleted or marked, and warns if too long.
static int64_t waited_ms(struct outbox_file *f, int64_t now)
{
    if (f->dirty_ms == 0)
        f->dirty_ms = f->warned_ms = now;
    if (now - f->warned_ms > DIRTY_MS_MAX) {
        f->warned_ms = now;
        warn_server(
            CODE("outbox-not-cleaned"), "outbox",
            "%s: other programs have kept %s busy for %d minutes, so published rows cannot be "
            "cleaned up yet; PRAGMA journal_mode=wal avoids this wait",
            f->name, f->plan->path, DIRTY_MS_MAX / 60000);
    }
    return now - f->dirty_ms;
}

// Returns whether the database can be locked for a cleanup now without disturbing the application.
static bool may_clean_now(struct outbox_file *f)
{
    int64_t now = outbox_mono_ms(f), need = 3 * (f->held_ms > 0 ? f->held_ms : HELD_MS_FIRST);

    if (fail_switch("outbox_early") || fail_switch("outbox_eager"))
        return true;
    if (now < f->clean_ms)
        return false;
    if (db_guest_has_wal(f->db)) {
        (void)waited_ms(f, now);
        return true;
    }
    f->alone = db_guest_keep_out(f->db);
    if (f->alone)
        return true;
    if (now < f->spent_ms)
        return false;
    int64_t waited = waited_ms(f, now);
    return idle_predictor_is_good(&f->predictor, now, need) ||
           (waited > FAIR_MS && idle_predictor_is_fair(&f->predictor, now, need));
}

int outbox_file_clean(struct outbox_file *f, struct err *e)
{
    struct err why = {0};

    if (f->db == NULL || f->plan->after == OUTBOX_KEEP || f->cleaned >= clean_end(f) ||
        !may_clean_now(f))
        return 0;
    f->clean_ms = outbox_mono_ms(f) + PAUSE_MS;
    int rc = failpoint("outbox_clean");
    rc = rc < 0 ? err_set(&why, rc, "failpoint outbox_clean") : clean(f, &why);
    if (f->alone)
        db_guest_let_in(f->db);
    f->alone = false;
    if (rc == LEAT_EBUSY) { // the application is writing; retry later
        f->clean_ms += BUSY_MS;
        return 0;
    }
    if (rc >= 0)
        return rc;
    if (rc == LEAT_ESQL && outbox_is_altered(f))
        return 0; // the schema has changed; the next outbox_file_poll reports how
    if (rc == LEAT_ENOSPC)
        return err_set(e, rc, "outbox %s: %s: %s", f->name, f->plan->path, why.text);
    return outbox_stop(f, e, "published rows cannot be %s: %s",
                       f->plan->after == OUTBOX_MARK ? "marked" : "deleted", why.text);
}
