// SPDX-License-Identifier: Apache-2.0
//
// A simulated in-memory disk for fault injection and power cuts. It holds one database, which one
// writer at a time opens through db_options.disk. See db_disk_simulated.c.
#ifndef LEAT_DB_DB_DISK_SIMULATED_H
#define LEAT_DB_DB_DISK_SIMULATED_H

#include <stdint.h>

enum { DB_DISK_DROP_ALL = 1 };

struct db_disk;

struct db_disk_rules {
    // Called before each write, sync or deletion, with a label such as "before a sync of the WAL".
    // If it returns true, the operation fails with an I/O error. May be NULL.
    bool (*should_fail)(void *arg, const char *moment);
    void *arg;
    bool ignores_sync; // a sync succeeds but makes nothing durable
};

// `rules` may be NULL.
struct db_disk *db_disk_new(const struct db_disk_rules *rules);
void db_disk_free(struct db_disk *d);
bool db_disk_is_empty(const struct db_disk *d);

// Replaces the files of `d` with durable copies of those of `from`. This and db_disk_cut_power
// require the database to be closed.
void db_disk_copy(struct db_disk *d, const struct db_disk *from);
// Simulates a power cut. The seed decides which unsynced writes survive; with DB_DISK_DROP_ALL none
// does. Returns whether any write was lost.
bool db_disk_cut_power(struct db_disk *d, uint64_t seed);

#endif
