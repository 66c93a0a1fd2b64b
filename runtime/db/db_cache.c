// SPDX-License-Identifier: Apache-2.0
//
// A writer's page cache, given up while it is of no use.
//
// A transaction that goes in key order through a table of several times the cache reads each page
// once and writes it once: a page has left the cache long before the next transaction comes to it.
// The memory then does more for whoever collects the rows, because larger transactions make fewer
// such sweeps. Each commit is judged by the pages that it has moved:
//
//   the transaction                            with the whole cache    with the small one
//   wrote less than twice the cache            stays                   gets the whole cache back
//   moved each of its pages about twice        gets the small cache    stays
//   moved pages more often                     stays                   gets it back for good
//
// The last case is an index in another order, which had fitted into the whole cache. Trying again
// would make every second transaction slow.
#include <stdio.h>

#include "runtime/db/db_internal.h"

enum { SMALL_SHARE = 8 }; // the small cache is this part of the whole

// How many pages were read from files or written to them since the last call.
static int64_t take_moves(struct db *db)
{
    int reads = 0, writes = 0, highest;

    (void)sqlite3_db_status(db->h, SQLITE_DBSTATUS_CACHE_MISS, &reads, &highest, 1);
    (void)sqlite3_db_status(db->h, SQLITE_DBSTATUS_CACHE_WRITE, &writes, &highest, 1);
    return (int64_t)reads + writes;
}

static enum db_cache judge(const struct db *db, int64_t moves)
{
    if (db->cache == DB_CACHE_NEEDED)
        return DB_CACHE_NEEDED;
    if (db->commit_pages * db->page_bytes < 2 * db->cache_bytes)
        return DB_CACHE_WHOLE;
    if (moves <= 3 * db->commit_pages)
        return DB_CACHE_SMALL;
    return db->cache == DB_CACHE_SMALL ? DB_CACHE_NEEDED : DB_CACHE_WHOLE;
}

static int64_t size_of(const struct db *db, enum db_cache cache)
{
    return cache == DB_CACHE_SMALL ? db->cache_bytes / SMALL_SHARE : db->cache_bytes;
}

static bool resize(struct db *db, int64_t bytes)
{
    char sql[64];
    int rc;

    snprintf(sql, sizeof sql, "PRAGMA cache_size=-%lld", (long long)(bytes / 1024));
    db->trusted = true;
    rc = db_exec(db, sql, NULL);
    db->trusted = false;
    return rc == 0;
}

int64_t db_spare_cache(struct db *db)
{
    enum db_cache next = judge(db, take_moves(db));

    ASSERT(!db_in_transaction(db));
    if (size_of(db, next) == size_of(db, db->cache) || resize(db, size_of(db, next)))
        db->cache = next;
    return db->cache_bytes - size_of(db, db->cache);
}
