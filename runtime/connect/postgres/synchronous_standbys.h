// SPDX-License-Identifier: Apache-2.0
//
// Parses PostgreSQL's synchronous replication state: which clients count as standbys, and which
// commits are visible to other sessions. No I/O here.
//
// If synchronous_standby_names is changed to match a running job, commits can wait for a fifth of a
// second, until the job notices, but it does not confirm them. The job's own statements use
// synchronous_commit = local.
#ifndef LEAT_CONNECT_POSTGRES_SYNCHRONOUS_STANDBYS_H
#define LEAT_CONNECT_POSTGRES_SYNCHRONOUS_STANDBYS_H

#include <stdint.h>

// Returns whether a value of synchronous_standby_names matches a client's application_name.
bool standby_is_named(const char *names, const char *application);
// Returns whether a transaction had ended in a snapshot, which is "xmin:xmax:running,running" as
// pg_current_snapshot() prints it. `xid` is the low half of its id. No transaction has ended in "".
bool standby_has_ended(const char *snapshot, uint32_t xid);

#endif
