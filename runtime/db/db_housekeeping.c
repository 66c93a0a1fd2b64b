// SPDX-License-Identifier: Apache-2.0
//
// Incremental vacuum with hysteresis. A slice is an ordinary transaction that changes no row, so
// crashes and replication need nothing special. The file is cut by the next complete checkpoint.
//
//   state      event                                  next state
//   IN_USE     the file is bloated                    FREE
//   FREE       the pages were used again              IN_USE
//   FREE       they have stayed free for `delay_ms`   RETURNING
//   RETURNING  the WAL is not checkpointed            RETURNING, without a slice
//   RETURNING  few free pages are left                IN_USE, with a longer delay
//
// The delay grows so that a job which fills and empties a table in cycles keeps its pages.
//
// Standbys return pages too. Partly filled pages are not merged. A WAL is overwritten after its
// checkpoint, and one of more than QUIET_WAL_BYTES is truncated after QUIET_MS without a commit.
#include "runtime/db/db_housekeeping.h"

#include <sys/stat.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/db/db_internal.h"
#include "runtime/db/db_rewrite.h"

enum {
    MIB = 1024 * 1024,
#if LEAT_TESTING
    FREE_BYTES_MIN = MIB,
    HELD_WAL_BYTES = 16 * MIB,
#else
    FREE_BYTES_MIN = 8 * MIB,
    HELD_WAL_BYTES = 96 * MIB, // more than a WAL has without a reader, also with replication
#endif
    QUIET_WAL_BYTES = 8 * MIB,
    SLICE_BYTES = 4 * MIB,
    SLICE_MS = 10,
    SLICE_PAUSE_MS = 20,
    MEASURE_MS = 1000,
    QUIET_MS = 2000,
    DELAY_MS_MAX = 5 * 60 * 1000,
    STEADY_WAL_FACTOR = 6,
    HURRIED_COMMITS = 20, // between two measurements
};

bool db_is_bloated(int64_t file_bytes, int64_t free_bytes)
{
    return free_bytes >= max_i64(FREE_BYTES_MIN, file_bytes / 4);
}

static int64_t wal_file_bytes(const char *database)
{
    char *path = heap_printf("%s-wal", database);
    struct stat st;
    int64_t n = stat(path, &st) == 0 ? st.st_size : 0;

    heap_free(path);
    return n;
}

// Returns 0 after an error, which the next transaction reports.
static int64_t pragma(struct db *db, const char *sql)
{
    int64_t value = 0;

    db->trusted = true;
    int rc = db_query_int(db, sql, &value, NULL);

    db->trusted = false;
    return rc == 0 ? value : 0;
}

// Measures the file, and returns whether it is bloated.
static bool measure(struct db *db)
{
    struct housekeeping *h = &db->housekeeping;

    h->file_bytes = pragma(db, "PRAGMA page_count") * db->page_bytes;
    h->free_bytes = pragma(db, "PRAGMA freelist_count") * db->page_bytes;
    return db_is_bloated(h->file_bytes, h->free_bytes);
}

static bool can_shrink(struct db *db)
{
    return pragma(db, "PRAGMA auto_vacuum") != 0;
}

static void watch_free_pages(struct db *db, int64_t now)
{
    struct housekeeping *h = &db->housekeeping;

    h->is_hurried = db->commits - h->measured_commits > HURRIED_COMMITS;
    h->measured_commits = db->commits;
    h->measured_ms = now;
    if (!measure(db)) {
        h->space = SPACE_IN_USE;
    } else if (h->space == SPACE_FREE) {
        h->space = now >= h->due_ms ? SPACE_RETURNING : SPACE_FREE;
    } else if (can_shrink(db)) {
        h->space = SPACE_FREE;
        h->due_ms = now + h->delay_ms;
    } else if (!h->has_advised) {
        h->has_advised = true;
        trace(TRACE_INFO, sqlite3_db_filename(db->h, "main"),
              "%lld MiB are free, but " DB_SHRINK_ADVICE, (long long)(h->free_bytes / MIB));
    }
}

// The pragma returns a row for each page. Each searches the free list, so time is bounded too.
static int return_slice(struct db *db, struct err *e)
{
    int64_t end_ms = clock_mono_ms(db->clock) + SLICE_MS, left = SLICE_BYTES / db->page_bytes;
    struct db_stmt *s = NULL;
    int rc = db_begin(db, e);

    db->trusted = true;
    if (rc == 0)
        rc = db_prepare(db, "PRAGMA incremental_vacuum", &s, e);
    for (bool more = rc == 0; more;
         more = rc == 1 && --left > 0 && clock_mono_ms(db->clock) < end_ms)
        rc = db_next(s, e);
    db_stmt_free(s);
    db->trusted = false;
    if (rc >= 0)
        return db_commit(db, e);
    db_rollback(db);
    return rc;
}

static int return_pages(struct db *db, int64_t checkpoint_bytes, struct err *e)
{
    struct housekeeping *h = &db->housekeeping;
    int rc = db_checkpoint(db, checkpoint_bytes, e);
    bool is_held = db_wal_bytes(db) >= max_i64(checkpoint_bytes, SLICE_BYTES);

    if (rc == 0 && !is_held)
        rc = return_slice(db, e);
    h->due_ms = clock_mono_ms(db->clock) + (rc != 0 || is_held ? MEASURE_MS : SLICE_PAUSE_MS);
    (void)measure(db);
    if (rc != 0 || h->free_bytes > FREE_BYTES_MIN / 8)
        return rc;
    h->space = SPACE_IN_USE;
    h->delay_ms = min_i64(4 * (h->delay_ms + MEASURE_MS), DELAY_MS_MAX);
    return db_checkpoint(db, 0, e);
}

// A checkpoint writes each changed page once, however often it has changed. With a small file, a
// longer WAL therefore saves writes. With a large one it would mostly lengthen the pause.
// A commit that extends the WAL syncs more slowly, so for a hurried writer it grows gradually.
static int checkpoint_steadily(struct db *db, int64_t least, struct err *e)
{
    struct housekeeping *h = &db->housekeeping;
    int64_t most = STEADY_WAL_FACTOR * least, size = db_wal_bytes(db);
    int64_t limit = h->file_bytes > most ? least : min_i64(8 * h->file_bytes, most);

    if (h->is_hurried || db->commits - h->measured_commits > HURRIED_COMMITS)
        limit = min_i64(limit, h->checkpointed_bytes + least / 8);
    int rc = db_checkpoint(db, max_i64(limit, least), e);

    if (db_wal_bytes(db) < size)
        h->checkpointed_bytes = size;
    return rc;
}

// Cuts the files of a writer that has gone quiet. A short WAL stays, because overwriting a file is
// cheaper than extending it.
static int finish(struct db *db, int64_t checkpoint_bytes, struct err *e)
{
    struct housekeeping *h = &db->housekeeping;
    const char *path = sqlite3_db_filename(db->h, "main");
    struct stat st;
    bool is_oversized = wal_file_bytes(path) > QUIET_WAL_BYTES ||
                        (h->delay_ms > 0 && stat(path, &st) == 0 && st.st_size > h->file_bytes);
    int rc = is_oversized ? db_try_empty_wal(db, e) : db_checkpoint(db, checkpoint_bytes, e);

    h->checkpointed_bytes = is_oversized ? 0 : h->checkpointed_bytes;
    h->is_finished = rc == 0 && h->space == SPACE_IN_USE && db_wal_bytes(db) < checkpoint_bytes;
    return rc;
}

int db_housekeeping(struct db *db, int64_t checkpoint_bytes, struct err *e)
{
    struct housekeeping *h = &db->housekeeping;
    int64_t now = clock_mono_ms(db->clock);
    bool is_due = now - h->measured_ms >= MEASURE_MS;
    int rc;

    ASSERT(db->mode == DB_WRITER && !db_in_transaction(db));
    if (h->commits != db->commits) {
        h->commits = db->commits;
        h->active_ms = now;
        h->is_finished = false;
    }
    if (h->is_finished)
        return 0;
    if (is_due && h->space != SPACE_RETURNING)
        watch_free_pages(db, now);
    if (h->space == SPACE_RETURNING)
        rc = now >= h->due_ms ? return_pages(db, checkpoint_bytes, e) : 0;
    else if (is_due && now - h->active_ms >= QUIET_MS)
        rc = finish(db, checkpoint_bytes, e);
    else
        rc = checkpoint_steadily(db, checkpoint_bytes, e);
    if (rc != 0 && rc != LEAT_EBUSY)
        return rc;
    if (h->space == SPACE_RETURNING)
        return (int)max_i64(h->due_ms - clock_mono_ms(db->clock), 1);
    return h->is_finished ? 0 : MEASURE_MS;
}

void db_convert_to_shrinking(struct db *db)
{
    const char *path = sqlite3_db_filename(db->h, "main");
    struct err e = {0};

    if (can_shrink(db) || !measure(db))
        return;
    trace(TRACE_INFO, path, "rewriting the file to return its free pages");
    if (db_rewrite(db, NULL, NULL, &e) != 0)
        warn_server(CODE("operation-failed"), path,
                    "cannot rewrite the file, so it keeps its size: %s", e.text);
    (void)!db_try_empty_wal(db, NULL);
}

static bool is_lock_busy(sqlite3_file *f, int lock, int mode)
{
    int rc = f->pMethods->xShmLock(f, lock, 1, SQLITE_SHM_LOCK | mode);

    if (rc == SQLITE_OK)
        (void)f->pMethods->xShmLock(f, lock, 1, SQLITE_SHM_UNLOCK | mode);
    return rc == SQLITE_BUSY;
}

// Probes the read locks as a checkpoint does. The positions, in words, are those of the documented
// WAL index. A reader with lock 0 uses only the database file, and so blocks every checkpoint.
// Readers share their locks, so an exclusive holder is a running checkpoint.
// A reader that is at most `recent` frames behind has not made the WAL as large as it is.
static int64_t held_frames(sqlite3_file *f, int64_t recent)
{
    enum { REGION_BYTES = 32768, AT_FRAMES = 4, AT_BACKFILLED = 24, AT_MARKS = 25 };
    enum { FIRST_READ_LOCK = 3, READ_LOCKS = 5 };
    volatile void *region = NULL;

    if (f->pMethods->xShmMap(f, 0, REGION_BYTES, 0, &region) != SQLITE_OK || region == NULL)
        return 0;
    const volatile uint32_t *index = region;
    uint32_t frames = index[AT_FRAMES];

    for (int i = 0; i < READ_LOCKS; i++) {
        if (index[i == 0 ? AT_BACKFILLED : AT_MARKS + i] + recent >= frames)
            continue;
        if (is_lock_busy(f, FIRST_READ_LOCK + i, SQLITE_SHM_EXCLUSIVE) &&
            !is_lock_busy(f, FIRST_READ_LOCK + i, SQLITE_SHM_SHARED))
            return frames;
    }
    return 0;
}

int64_t db_held_wal_bytes(const char *path)
{
    sqlite3_file *file = NULL;
    struct db *db;

    if (wal_file_bytes(path) < HELD_WAL_BYTES ||
        db_open(&db, path, &(struct db_options){.mode = DB_READER}, NULL) != 0)
        return 0;
    (void)sqlite3_file_control(db->h, "main", SQLITE_FCNTL_FILE_POINTER, (void *)&file);
    int64_t bytes = held_frames(file, HELD_WAL_BYTES / 2 / db->page_bytes) * db->page_bytes;

    db_close(db);
    return bytes >= HELD_WAL_BYTES ? bytes : 0;
}
