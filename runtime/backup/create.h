// SPDX-License-Identifier: Apache-2.0
//
// Creates a backup: writes a snapshot (snapshot.h) into a repository (repository.h).
//
// The databases are first copied to a local disk, because a job's write-ahead log grows during a
// read transaction and the repository may be slow. A segment is not read if the previous backup has
// it with the same inode, size and mtime.
#ifndef LEAT_BACKUP_CREATE_H
#define LEAT_BACKUP_CREATE_H

#include "runtime/backup/repository.h"
#include "runtime/backup/snapshot.h"

struct backup_create {
    struct repository *repo;
    struct backup_snapshot *snapshot;
    const char *scratch; // the directory for temporary database copies
    bool rereads;        // read and verify all data, even if the last backup has it
    // Called when the databases have been read; may be NULL. An error cancels the backup.
    int (*check_databases)(struct backup_create *t, struct err *e);
    struct manifest last, created;
};

// Fills t->created. LEAT_ESTOPPED: the repository holds backups of a different data directory.
int backup_create_run(struct backup_create *t, struct err *e) LEAT_CHECKED;

#endif
