// SPDX-License-Identifier: Apache-2.0
//
// The state of a replicated shard in this process, for status displays and metrics.
#ifndef LEAT_SERVER_FAILOVER_REPLICATION_STATUS_H
#define LEAT_SERVER_FAILOVER_REPLICATION_STATUS_H

#include "runtime/replication/replica.h"

struct hosted_job;
struct server;

struct replication_status {
    struct replica_status replica;
    const char *file;  // the job file, which may have been added after the job; or NULL
    bool lacks_file;   // whether the deployed code is from a job file, and this process has none
    bool is_sent;      // whether the deployed code came from `leat deploy`, and not from a file
    bool is_unfit;     // whether the deployed code does not load in this process
    bool file_differs; // whether this process's job file is known to differ from the deployed code
};

// Reads the status of the job's shard, whether this process owns it or not. Returns false if the
// job is not replicated. Any thread may call this, with or without the lock of the server's jobs.
bool server_replication_status(struct server *s, const struct hosted_job *j,
                               struct replication_status *out);

#endif
