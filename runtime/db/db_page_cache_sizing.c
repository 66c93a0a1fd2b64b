// SPDX-License-Identifier: Apache-2.0
//
// Adaptive sizing of a writer's page cache: the cache grows while pages are read, and shrinks while
// it saves no I/O.
//
// SQLite fills any cache with the pages that it writes, even if none is used again. So a cache
// starts at the size with which it was opened, and doubles, up to its limit, whenever half as much
// has been read. The rest applies to a cache that has reached its limit.
//
// A transaction that scans, in key order, a table several times larger than the cache reads and
// writes each page once: a page is evicted long before the next transaction needs it. The memory is
// then better spent on batching rows, because larger transactions mean fewer such scans. After each
// commit the size is chosen from the pages that it read and wrote:
//
//   the transaction                            with the full cache     with the small cache
//   wrote less than twice the cache            no change               back to the full cache
//   did about two I/Os per page                to the small cache      no change
//   did more I/Os per page                     no change               full cache permanently
//
// If the small cache causes more I/O, the transaction also updates an index that needs the full
// cache. The cache then stays full: shrinking it again would make every second transaction slow.
#include "runtime/db/db_page_cache_sizing.h"

#include <stdio.h>

#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/db/db_internal.h"

enum { SMALL_SHARE = 8 };                  // the small cache is 1/SMALL_SHARE of the full size
enum { CHECKPOINT_BYTES_MAX = 256 << 20 }; // this bounds a checkpoint's time, and a recovery's
enum { MEASURED_BYTES = 4 << 20 }; // the time of a smaller commit may be mostly that of its sync
enum { APPENDING_PERCENT = 90 };
enum { KEPT_WAL_MAX = 2 * CHECKPOINT_BYTES_MAX };

// The bytes beside each cached page: those that `PRAGMA cache_size` counts, and all of them, with
// the headers of the cache and of malloc.
enum { COUNTED_OVERHEAD = 136, PAGE_OVERHEAD = 296 };

// Returns the number of pages read from or written to files since the last call.
static int64_t take_page_io(struct db *db)
{
    int reads = 0, writes = 0, highest;

    (void)sqlite3_db_status(db->h, SQLITE_DBSTATUS_CACHE_MISS, &reads, &highest, 1);
    (void)sqlite3_db_status(db->h, SQLITE_DBSTATUS_CACHE_WRITE, &writes, &highest, 1);
    db->growth.reads += reads;
    return (int64_t)reads + writes;
}

static enum db_cache choose_cache(const struct db *db, int64_t page_io)
{
    if (db->cache == DB_CACHE_NEEDED)
        return DB_CACHE_NEEDED;
    if (db->commit_pages * db->page_bytes < 2 * db->cache_bytes ||
        db->cache_bytes < db->growth.most)
        return DB_CACHE_WHOLE;
    if (page_io <= 3 * db->commit_pages)
        return DB_CACHE_SMALL;
    return db->cache == DB_CACHE_SMALL ? DB_CACHE_NEEDED : DB_CACHE_WHOLE;
}

static int64_t size_of(const struct db *db, enum db_cache cache)
{
    return cache == DB_CACHE_SMALL ? db->cache_bytes / SMALL_SHARE : db->cache_bytes;
}

static bool set_pragma(struct db *db, const char *name, int64_t value)
{
    char sql[64];

    snprintf(sql, sizeof sql, "PRAGMA %s=%lld", name, (long long)value);
    db->trusted = true;
    int rc = db_exec(db, sql, NULL);
    db->trusted = false;
    return rc == 0;
}

static bool resize(struct db *db, int64_t bytes)
{
    bytes = bytes / (db->page_bytes + PAGE_OVERHEAD) * (db->page_bytes + COUNTED_OVERHEAD);
    return set_pragma(db, "cache_size", -(bytes / 1024));
}

int64_t db_cache_limit(const struct db *db)
{
    return db->cache_bytes;
}

static void want(struct db *db, int64_t bytes)
{
    db->growth.wanted = bytes;
    bytes = min_i64(bytes, db->growth.most);
    if (resize(db, db->cache == DB_CACHE_SMALL ? bytes / SMALL_SHARE : bytes))
        db->cache_bytes = bytes;
}

static void keep_wal(struct db *db, int64_t bytes)
{
    if (bytes != db->growth.kept_wal &&
        set_pragma(db, "journal_size_limit", max_i64(bytes, WAL_BYTES_MAX)))
        db->growth.kept_wal = bytes;
}

void db_cache_set_limit(struct db *db, int64_t bytes)
{
    if (db->growth.first == 0)
        db->growth.first = db->growth.wanted = db->cache_bytes;
    db->growth.most = bytes;
    keep_wal(db, bytes / 2 > WAL_BYTES_MAX ? min_i64(bytes / 2, KEPT_WAL_MAX) : 0);
    want(db, db->growth.wanted);
}

int64_t db_cache_used(struct db *db)
{
    int bytes = 0, highest;

    (void)sqlite3_db_status(db->h, SQLITE_DBSTATUS_CACHE_USED, &bytes, &highest, 0);
    return bytes;
}

// Unless it only appends, such a writer changes the same pages in every commit, and a checkpoint
// copies each only once. A replicated WAL stays small, because it is the shipper's queue.
int64_t db_cache_checkpoint_bytes(const struct db *db, int64_t usual)
{
    if (db->growth.first == 0 || db->cache_bytes <= db->growth.first ||
        db->appended_percent >= APPENDING_PERCENT || (db->vfs != NULL && db->vfs->captured != NULL))
        return usual;
    return max_i64(usual, min_i64(2 * db->cache_bytes, CHECKPOINT_BYTES_MAX));
}

void db_cache_release(struct db *db)
{
    (void)sqlite3_db_release_memory(db->h);
    db->growth.reads = 0;
    if (db->growth.wanted > db->growth.first)
        want(db, db->growth.first);
}

int64_t db_spare_cache(struct db *db)
{
    enum db_cache next = choose_cache(db, take_page_io(db));

    ASSERT(!db_in_transaction(db));
    if (size_of(db, next) == size_of(db, db->cache) || resize(db, size_of(db, next)))
        db->cache = next;
    if (db->cache_bytes < db->growth.most &&
        db->growth.reads * db->page_bytes >= db->cache_bytes / 2) {
        db->growth.reads = 0;
        want(db, 2 * db->cache_bytes);
    }
    return db->cache_bytes - size_of(db, db->cache);
}

struct db_commit_shape db_measure_commit(struct db *db, int64_t queued_bytes)
{
    int64_t bytes = db->commit_pages * db->page_bytes, free_pages = 0;
    int64_t before = db->file_pages, rows_before = db->rows_bytes;
    bool is_large = bytes >= db->cache_bytes / SMALL_SHARE;

    db->appended_percent = 0;
    if (!is_large && bytes < MEASURED_BYTES)
        return (struct db_commit_shape){0};
    db->trusted = true;
    int rc = db_query_int(db, "PRAGMA page_count", &db->file_pages, NULL);
    if (rc == 0)
        rc = db_query_int(db, "PRAGMA freelist_count", &free_pages, NULL);
    db->trusted = false;
    if (rc != 0)
        return (struct db_commit_shape){0};
    db->rows_bytes = (db->file_pages - free_pages) * db->page_bytes - queued_bytes;

    int64_t appended = max_i64(db->rows_bytes - rows_before, 0) + queued_bytes;
    if (bytes >= MEASURED_BYTES)
        db->appended_percent = (int)min_i64(100 * appended / bytes, 100);
    return (struct db_commit_shape){is_large && db->commit_pages > 2 * (db->file_pages - before),
                                    db->appended_percent};
}

void db_cache_fit_reader(struct db *db, int64_t most)
{
    enum { STEP = DB_READER_CACHE_BYTES / 2, BYTES_MAX = 1 << 30 }; // SQLite counts in an int
    int64_t pages = db_cache_used(db) / (db->page_bytes + COUNTED_OVERHEAD);
    int64_t bytes = pages * (db->page_bytes + PAGE_OVERHEAD) / STEP * STEP + DB_READER_CACHE_BYTES;

    ASSERT(db->mode == DB_READER);
    bytes = max_i64(min_i64(bytes, min_i64(most, BYTES_MAX)), DB_READER_CACHE_BYTES);
    if (bytes != db->cache_bytes && resize(db, bytes))
        db->cache_bytes = bytes;
}
