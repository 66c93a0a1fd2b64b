// SPDX-License-Identifier: Apache-2.0
//
// Restores a backup, or one job from it, into a data directory that no server has open.
// jobs/restore/restore.h explains the whole mechanism.
//
//   the whole directory                       after a crash
//   1. VERSION says DATADIR_RESTORING         no server starts, and a restore starts over
//   2. all other files, checked and synced    the same
//   3. meta.db gets a new epoch and ids       the same
//   4. the real VERSION, by a rename          the directory is complete
//
// A restore advances the leader epoch and the producer ids, to protect clients that have seen data
// from after the backup. The epoch shows consumers that offsets now refer to different records. A
// new producer that reused a running producer's id would have its records dropped as duplicates.
//
// A single job is restored into replaced/ and then swapped with its live directory by one rename.
// If a crash left the job without a directory, the job would process and publish everything again.
// It first gets the skips and edits of the database that it replaces, if that can be read.
// A backup with only some of the job's shards is swapped in shard by shard, and the others stay. A
// shard that is then still missing gets the file JOB_UNRESTORED, so that it does not start empty.
// So does, in a restore of the whole directory, each job that the backup has left out.
#ifndef LEAT_BACKUP_RESTORE_RESTORE_H
#define LEAT_BACKUP_RESTORE_RESTORE_H

#include "runtime/backup/repository.h"
#include "runtime/broker/metadata/access_table.h"

#define RESTORE_OFFSETS_FILE "reused-offsets"

struct metadata;

struct restore {
    struct repository *repo;
    const struct manifest *manifest;
    // Writes RESTORE_OFFSETS_FILE, which needs the jobs' plans
    // (runtime/jobs/restore/restore.h).
    int (*record_offsets)(const struct restore *r, struct metadata *m, struct err *e);
    // Stores erasures in the jobs that were extracted into `dir` (restore_quarantine.h), and
    // sets `has_erasures` if there are any. The caller sets it beforehand if it knows of some.
    int (*store_erasures)(struct restore *r, const char *dir, struct err *e);
    // Writes the markers that show the loss of those erasures, once the jobs are in place.
    int (*mark_erasures)(struct restore *r, struct err *e);
    bool has_erasures;
    bool will_purge; // out: whether a restored job has erasures of its own
    const char *data_dir;
    const char *job;             // the job to restore; NULL: the whole data directory
    bool is_newest;              // whether the repository has no later backup
    const char *replaced;        // out: where the job's previous files are, if it had any
    const char *missing;         // out: the jobs and shards that are still missing, or NULL
    int64_t actions;             // out: how many skips and edits came from those files
    bool has_lost_actions;       // out: those of some database could not be read
    int64_t paused_sinks;        // out: how many HTTP sinks were paused, in all databases
    struct access_counts access; // out: what a restore of the whole directory has brought back
};

// Returns LEAT_ESTOPPED, with nothing changed, if the directory's contents prevent the restore.
int run_restore(struct restore *r, struct err *e) LEAT_CHECKED;

#endif
