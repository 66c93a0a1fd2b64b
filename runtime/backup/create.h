// SPDX-License-Identifier: Apache-2.0
//
// Creates a backup: writes a snapshot (snapshot.h) into a repository (repository.h).
//
// The databases are first copied to a local disk, because a job's write-ahead log grows during a
// read transaction and the repository may be slow. The batches of a segment are verified while it
// is copied (segment_check.h). A segment is not read if the previous backup has found it intact,
// with the same inode, size and mtime: its stored copy is then right, whatever the disk has now.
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
    // Called for each damaged segment, which is stored nevertheless, and for a gap; may be NULL.
    void (*found_damage)(struct backup_create *t, const struct manifest_range *partition,
                         const struct err *why);
    struct manifest last, created;
};

// Fills t->created. LEAT_ESTOPPED: the repository holds backups of a different data directory.
int backup_create_run(struct backup_create *t, struct err *e) LEAT_CHECKED;
// Lets the outboxes with after = "backup" delete the rows whose results the new backup contains.
// Call it once the backup is known to be intact, while its snapshot is open.
int backup_release_outboxes(const struct backup_create *t, struct err *e) LEAT_CHECKED;

#endif
