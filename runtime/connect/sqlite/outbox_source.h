// SPDX-License-Identifier: Apache-2.0
//
// Outbox tables in applications' SQLite databases as inputs of a job.
//
// The engine sees an outbox as a topic with one partition, whose offsets are rowids. There is no
// notification of the application's commits, so the source is polled: often while rows arrive, less
// often when idle.
#ifndef LEAT_CONNECT_SQLITE_OUTBOX_SOURCE_H
#define LEAT_CONNECT_SQLITE_OUTBOX_SOURCE_H

#include "runtime/connect/sqlite/outbox_file_reader.h"
#include "runtime/connect/combined_job_sources.h"

// Limit OUTBOX_COUNTED_MAX (Connectors, count): Unread rows of a SQLite outbox that
// `leat outbox --in` counts. It stops there, because counting blocks the job.
enum { OUTBOX_COUNTED_MAX = 100000 };

struct outbox_left {
    const char *name; // the caller sets the outbox's name and `next`, the next rowid to read
    int64_t next;
    int64_t rows;   // the number of unread rows, at most OUTBOX_COUNTED_MAX
    int64_t oldest; // rowid of the first unread row
};

// Counts an outbox's unread rows. Call it on the job's thread, with the `sources` that sources_new
// returned for that job. Returns LEAT_ENOTFOUND if the job does not have the file open.
int outbox_source_left(struct source *sources, struct outbox_left *left,
                       struct err *e) LEAT_CHECKED;

// Tests whether both sources read the same table of a SQLite file.
bool outbox_sources_share_table(const struct plan_source *a, const struct plan_source *b);
// Returns LEAT_EINVAL if two jobs read the same outbox and one of them deletes or marks its rows.
int outbox_sources_check(const struct plan *a, const struct plan *b, struct err *e) LEAT_CHECKED;

#endif
