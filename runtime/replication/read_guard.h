// SPDX-License-Identifier: Apache-2.0
//
// Tells a command whether what it has read from a replicated job's files is valid. When the job
// moves or its server restarts, the replica overwrites pages without SQLite's locks, so a reader
// can see a mix of two states. Add the job before reading, and check before using the result.
#ifndef LEAT_REPLICATION_READ_GUARD_H
#define LEAT_REPLICATION_READ_GUARD_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"

// The jobs and shards whose files a command reads. A zeroed guard is empty.
struct read_guard {
    struct arena arena;
    struct guarded_job *jobs;
};

// Begins to guard a job or a shard. This keeps one of its databases open, without a transaction.
// It does nothing if the job is not replicated. A process's connections to one file share a WAL
// index, so the guard of any older connection that is still open must be checked too.
void read_guard_add(struct read_guard *g, const char *data_dir, const char *instance);
// Tests whether all files have been the owner's ever since they were added.
bool read_guard_is_valid(const struct read_guard *g);
// Takes the result of the reads, and returns it if the guard is valid. Otherwise it fails, and
// replaces any error that the overwritten files may have caused. An error is kept if the files were
// a standby's from the start.
int read_guard_check(const struct read_guard *g, int rc, struct err *e) LEAT_CHECKED;
// Closes the databases, and leaves the guard empty.
void read_guard_deinit(struct read_guard *g);

#endif
