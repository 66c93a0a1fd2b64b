// SPDX-License-Identifier: Apache-2.0
//
// Finds and deletes the old copies of a job's state that this process's data directory has.
#ifndef LEAT_SERVER_ERASURE_LEFTOVER_FILES_H
#define LEAT_SERVER_ERASURE_LEFTOVER_FILES_H

#include "runtime/base/err.h"

// The file in a replicated shard's directory with the purge mark of its last sweep.
#define LEFTOVERS_SWEPT_FILE "purged"

struct leftovers {
    const char *data_dir, *job, *instance;
    int n_shards;
    bool deletes;     // whether they are deleted, or only listed
    bool is_building; // whether a rebuild may be using its temporary files
    bool is_unused;   // whether the current databases are leftovers too
    // Gets each path, relative to the data directory. An unknown file is never deleted.
    void (*found)(void *arg, const char *path, bool is_unknown);
    void *arg;
};

// LEAT_EAGAIN: a replay is still using a copy.
int leftovers_sweep(const struct leftovers *l, struct err *e) LEAT_CHECKED;

#endif
