// SPDX-License-Identifier: Apache-2.0
//
// The redo point of a replicated directory, stored in its text file `base`:
//
//   format 1
//   state standby       seed, owner or standby
//   log UUID            the id of the state log
//   origin UUID         the id of the directory that seeded the log
//   offset 4711         a trailer's offset; whatever the database files lack lies after it
//   stamp 0             if not 0, the files equalled that trailer when they had this stamp
//   peer host:7070      the last known owner
#ifndef LEAT_REPLICATION_BASE_FILE_H
#define LEAT_REPLICATION_BASE_FILE_H

#include "runtime/io/fs.h"
#include "runtime/replication/state_log.h"

// What follows the path of a damaged `base` in a message.
#define BASE_DAMAGED_ADVICE " is damaged; remove its directory to copy the state from the state log"

enum base_state {
    BASE_ABSENT,  // there is no such file
    BASE_SEED,    // the files are the only copy of the state, and their WALs count
    BASE_OWNER,   // the files have their real names, and their WALs may hold unconfirmed commits
    BASE_STANDBY, // the files may be in the middle of a redo
};

struct base_file {
    enum base_state state;
    struct uuid log_id, origin;
    int64_t offset; // -1 if the files must be rebuilt from a snapshot
    uint64_t stamp; // a result of directory_copy_stamp, or 0
    char peer[STATE_LOG_PEER_SIZE];
};

// Reads the file; a missing one gives BASE_ABSENT. Fails with LEAT_EUNSUPPORTED for a newer format,
// LEAT_ECORRUPT for any other text, or an error of the disk.
int base_file_read(struct fs *fs, const char *directory, struct base_file *out,
                   struct err *e) LEAT_CHECKED;
// Replaces the file atomically and durably. Creates the directory and its parents if necessary.
int base_file_write(struct fs *fs, const char *directory, const struct base_file *base,
                    struct err *e) LEAT_CHECKED;
// Creates or overwrites a small file of the directory, and syncs its contents.
int base_file_store(struct fs *fs, const char *path, struct bytes contents,
                    struct err *e) LEAT_CHECKED;

#endif
