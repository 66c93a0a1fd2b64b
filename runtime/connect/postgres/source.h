// SPDX-License-Identifier: Apache-2.0
//
// PostgreSQL tables as inputs of a job. The engine sees each table as a topic with one partition,
// which it reads from the local queue (change_spool.h) that the receiver thread fills.
#ifndef LEAT_CONNECT_POSTGRES_SOURCE_H
#define LEAT_CONNECT_POSTGRES_SOURCE_H

#include "runtime/connect/sqlite/outbox_source.h"

struct postgres_report {
    int64_t wal_bytes;      // WAL retained by the slot on the server; -1: unknown
    char why[ERR_TEXT_MAX]; // why rows are not arriving or not being deleted, or ""
};

// Reports a PostgreSQL input's backlog (records received but not yet processed) and its health.
void postgres_source_left(struct source *sources, struct outbox_left *left,
                          struct postgres_report *report);
// Tests whether the spool is being trimmed, perhaps by an outdated build_offset. Thread-safe.
bool postgres_source_is_trimming(struct source *sources);
// Calls spool_purge_poll (spool_purge.h) for the job's spool.
int postgres_source_purge(struct source *sources, bool is_preview, int64_t *untrimmed,
                          struct err *e) LEAT_CHECKED;

#endif
