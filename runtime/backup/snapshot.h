// SPDX-License-Identifier: Apache-2.0
//
// A crash-consistent snapshot of a data directory, held open while its server keeps running. It is
// a state that `kill -9` could have left, so every crash guarantee holds for a copy of it: client
// transactions are atomic, and no job is ahead of a topic or older than what it has published.
//
//   1. pause the topics         the server pauses its writes (io/fs_gate_write_freeze.h); without a
//                               server, the directory's lock keeps one from starting
//   2. each job's directory     a read transaction on each database
//   3. meta.db                  likewise; after the jobs, which may create topics
//   4. the topics               a descriptor and the size of each file
//   5. resume the server        it reports whether the pause lasted; if not, all steps are repeated
//
// Jobs keep running during a snapshot: while topic writes are paused, any state of a job is
// consistent with the topics. A job's files are opened again if one of them changes meanwhile.
//
// Once the server resumes writing, a segment only grows or is unlinked, and neither affects the
// snapshot's open descriptor. Small files that are rewritten in place are read while writes are
// paused. backup_snapshot_has_changed detects a rewritten index or a truncated segment.
//
// In a cluster, only the leader's directory is such a state. Its snapshot leaves out the state
// logs. A leader that is deposed afterwards may truncate any segment, so all of them are checked.
#ifndef LEAT_BACKUP_SNAPSHOT_H
#define LEAT_BACKUP_SNAPSHOT_H

#include "runtime/backup/manifest.h"
#include "runtime/broker/storage/partition_ends.h"
#include "runtime/db/db.h"
#include "runtime/log/checkpoint.h"

enum { BACKUP_SNAPSHOT_PAUSE_MS_FIRST = 500, BACKUP_SNAPSHOT_PAUSE_MS_MAX = 8000 };

enum backup_snapshot_kind {
    BACKUP_SNAPSHOT_PLAIN,
    BACKUP_SNAPSHOT_SMALL,
    BACKUP_SNAPSHOT_INDEX,
    BACKUP_SNAPSHOT_LAST_SEGMENT,
    BACKUP_SNAPSHOT_DATABASE
};

struct backup_snapshot_file {
    struct manifest_file entry; // the file's path, size and mtime; `pieces` is set later
    enum backup_snapshot_kind kind;
    int fd;             // -1 for a file held in memory, or a database not yet copied
    struct db *db;      // for a database: a connection with an open read transaction
    int64_t generation; // for a database: its replicated_directory_generation
    struct bytes bytes; // a small file's contents, or a checked segment's last bytes
    // The rest is set in one file of a partition: the active segment, or else `recovery-point`.
    struct checkpoint point;
    const struct manifest_range *partition; // NULL if its topic has been deleted
    int64_t durable_end;                    // the offset that its segments must reach
};

struct backup_snapshot {
    const char *dir;
    struct arena arena;
    struct backup_snapshot_file *files; // sorted by path
    size_t n_files, files_cap;
    int64_t taken_ms, paused_ms;
    bool is_of_node;            // the directory belongs to a node of a cluster
    struct partition_ends ends; // a single server's, from before the snapshot; sorted
    struct err damage;          // set if a partition is gone, or if meta.db fails its checksum
    struct buf
        state_logs; // the directories of a node's state logs, which are left out, each with ";"
    struct buf buffer;
    struct buf left_out;     // the replicated jobs that other processes own, each as " NAME,"
    struct err why_left_out; // the reason for the last of them
};

// Takes the snapshot. Returns LEAT_ECONNECT if the directory's server does not respond. Call
// backup_snapshot_close even after a failure.
int backup_snapshot_open(struct backup_snapshot *s, const char *data_dir,
                         struct err *e) LEAT_CHECKED;
void backup_snapshot_close(struct backup_snapshot *s);
// Returns whether data read from the file's descriptor or connection may differ from the snapshot.
bool backup_snapshot_has_changed(struct backup_snapshot *s, const struct backup_snapshot_file *f);
// Fills in the manifest's cluster, partitions and jobs (snapshot_positions.c).
int backup_snapshot_positions(struct backup_snapshot *s, struct manifest *m,
                              struct err *e) LEAT_CHECKED;

#endif
