// SPDX-License-Identifier: Apache-2.0
//
// A sink's feed (engine/sink_feed.h) on the job database. feed_reader.c runs on the sink's thread,
// with a connection of its own, and feed_reports.c on the job's thread. A database in memory has
// only the job's connection, so its feed must be read on the job's thread, between steps.
#ifndef LEAT_PROJECTIONS_SINKS_JOB_FEED_H
#define LEAT_PROJECTIONS_SINKS_JOB_FEED_H

#include "projections/jobfile_internal.h"
#include "projections/sinks/feed_source.h"

enum feed_statement {
    FEED_SQL_HISTORY,
    FEED_SQL_GENERATION,
    FEED_SQL_APPENDS,
    FEED_SQL_KEYS,
    FEED_SQL_RETRIED,
    FEED_SQL_PARKED,
    FEED_SQL_STATUS,
    FEED_SQL_LETTERS,
    FEED_SQL_LETTER,
    FEED_SQL_REJECT_KEY,
    FEED_SQL_WRITTEN_ROWS,
    FEED_SQL_DELETE_ROWS,
    FEED_SQL_DELETE_KEYS,
    FEED_SQL_COUNT_KEYS,
    FEED_SQL_WRITTEN_LETTERS,
    FEED_SQL_WRITTEN,
    FEED_STATEMENTS
};

// A connection with the statements that one thread has prepared on it.
struct feed_connection {
    struct db *db;
    const char *sink;
    struct db_stmt *prepared[FEED_STATEMENTS];
};

struct job_feed {
    struct sink_feed base;
    struct jobfile *jf;
    struct feed_connection reader, writer;
    atomic_bool canceled;
    struct feed_target *
        *mirrors; // a copy of the first targets, since the reader may move the array
    // --- the reader's ---
    struct arena arena; // the targets
    size_t cap_targets;
    int depth; // the calls of `begin` that have not ended
    struct arena snapshot, row;
};

// Implements delivery_store_ops.open_feed.
int job_feed_open(struct delivery_store *s, const char *sink, struct sink_feed **out,
                  struct err *e);

// --- feed_statements.c ---

// Gives the prepared statement, with the sink's name bound to ?1 and `args` from ?2 on.
int feed_statement(struct feed_connection *c, enum feed_statement which, const int64_t *args, int n,
                   struct db_stmt **out, struct err *e) LEAT_CHECKED;
void feed_statements_free(struct feed_connection *c);

// --- feed_reports.c: the functions of sink_feed_ops for the job's thread ---

int feed_start(struct sink_feed *f, struct sink_results *r, struct err *e);
int feed_apply(struct sink_feed *f, const struct feed_report *report, struct sink_results *r,
               struct err *e);
int feed_status(struct sink_feed *f, int64_t *pending, bool *paused, struct err *e);

#endif
