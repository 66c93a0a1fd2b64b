// SPDX-License-Identifier: Apache-2.0
//
// A disk in memory that can lose power. It holds one database, which one writer at a time opens by
// db_options.disk. Essay in db_disk.c.
#ifndef LEAT_DB_DB_DISK_H
#define LEAT_DB_DB_DISK_H

#include <stdbool.h>
#include <stdint.h>

enum { DB_DISK_DROP_ALL = 1 };

struct db_disk;

struct db_disk_rules {
    // Asked before each change, with words such as "before a sync of the WAL". If it answers true,
    // the change fails as an I/O error. May be NULL.
    bool (*refuses)(void *arg, const char *moment);
    void *arg;
    bool lies; // a sync succeeds and makes nothing durable
};

// `rules` may be NULL.
struct db_disk *db_disk_new(const struct db_disk_rules *rules);
void db_disk_free(struct db_disk *d);
bool db_disk_is_empty(const struct db_disk *d);

// These two are called while the database is closed.
// Gives `d` the files of `from`, durably.
void db_disk_copy(struct db_disk *d, const struct db_disk *from);
// The seed decides what is left of the writes that were not synced; DB_DISK_DROP_ALL leaves none.
// Returns whether any was lost.
bool db_disk_cut_power(struct db_disk *d, uint64_t seed);

#endif
