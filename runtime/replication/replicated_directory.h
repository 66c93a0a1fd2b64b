// SPDX-License-Identifier: Apache-2.0
//
// Guards the directory of a replicated job against everything but its server. Only the owner's
// files may be read, and only the owner's server may write them: any other change would be missing
// from the state log. `instance` is a job's name, or a shard's, as plan_instance returns it.
#ifndef LEAT_REPLICATION_REPLICATED_DIRECTORY_H
#define LEAT_REPLICATION_REPLICATED_DIRECTORY_H

#include <stdint.h>

#include "runtime/base/err.h"

// Fails if the job's directory is replicated, for a server that would not replicate the job.
int replicated_directory_check_plain(const char *data_dir, const char *instance,
                                     struct err *e) LEAT_CHECKED;
// Stores the owner's peer address in the file `owner`, for the next function's message. The file is
// only a hint, so it is not synced. Returns whether it was written.
bool replicated_directory_note_owner(const char *data_dir, const char *instance, const char *owner);
// Fails, and names the owner, if the job is replicated and this is not the owner's directory.
int replicated_directory_check_read(const char *data_dir, const char *instance,
                                    struct err *e) LEAT_CHECKED;
// Fails if the job is replicated, for a command that would write its database without a server.
int replicated_directory_check_write(const char *data_dir, const char *instance,
                                     struct err *e) LEAT_CHECKED;
// Checks `base`, and compares a copy that was closed in order with its checksums. It takes the path
// of any directory. Returns LEAT_ECORRUPT for damage, LEAT_EAGAIN for a replicated directory
// without current checksums, and 0 for an intact one or one that is not replicated.
int replicated_directory_verify(const char *directory, struct err *e) LEAT_CHECKED;
// Returns the CRC-32C of the file `versions` at `path`. One that cannot be read counts as empty.
uint32_t replicated_directory_versions_checksum(const char *path);
// Returns a number that changes when the replica rewrites the database at `path`, as long as the
// caller has a connection to it. What the connection reads is then invalid. The number is 0 if the
// database is not replicated, and -1 if it has no WAL. Commands use it through read_guard.h.
int64_t replicated_directory_generation(const char *path);

#endif
