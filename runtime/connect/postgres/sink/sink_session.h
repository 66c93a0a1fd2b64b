// SPDX-License-Identifier: Apache-2.0
//
// Exactly-once writes by a fencing token and a progress row: one connection of a sink, from its
// claim to its first error.
//
// The table leat_progress has a row for each job and sink. A connection begins by incrementing the
// row's epoch. That waits for the row lock of a commit in doubt, and fences the previous writer.
// Each transaction then first advances the row, if its epoch and position are still as expected.
//
// PostgreSQL ends the session of a frozen writer after 30 s between statements. If that writer is
// inside a statement, the next one reports a lock timeout until the session is ended.
#ifndef LEAT_CONNECT_POSTGRES_SINK_SINK_SESSION_H
#define LEAT_CONNECT_POSTGRES_SINK_SINK_SESSION_H

#include "runtime/connect/postgres/sink/target_table.h"
#include "runtime/record/value.h"

struct commit_gate;

struct sink_session_options {
    const char *address;
    const struct plan *plan;
    const char *sink;
    int stop_fd;                    // as in pg_conn_options
    struct buf *warned;             // the warnings that the sink's sessions have logged
    const struct commit_gate *gate; // NULL unless the job is replicated
};

struct sink_session {
    struct pg_connection *conn; // NULL: the session is closed
    struct sink_session_options options;
    const struct sink_feed *feed;
    struct arena arena;
    const char *this_row; // an SQL condition that selects the progress row
    int64_t epoch;
    struct value mirrors;        // the column of that name, as the claim found it
    struct buf batch_notes;      // a JSON object, or empty: the notes that commit with the batch
    struct feed_position at;     // the position in the progress row
    int64_t scanned_seq;         // the end of a part of the queue that has nothing for the sink
    struct target_table *tables; // one for each target of the feed that has been opened
    int n_tables, n_prepared;
    const char *check_tables; // the statements target_sql.altered of the prepared tables
    // For each mirror, the sink_session_version of its last whole copy; 0: it needs one.
    uint64_t *versions;
    // For each mirror that may have lost rows, the note to store after its refill; otherwise NULL.
    const char **new_files;
    int *order;      // the indexes of the mirrors, with the parents of referential actions first
    bool has_guards; // whether a statement can start a referential action
    struct err source_failure; // why the job's source was unreachable, which is tried only once
    struct err durability;     // its text says how appended rows can be lost, or have been
};

// Connects, claims the progress row, and brings the schema up to date. Fails with LEAT_EFORK or
// LEAT_ESCHEMA if an operator has to act. The session must be closed after an error too.
int sink_session_open(struct sink_session *s, const struct sink_session_options *o,
                      const struct sink_feed *feed, const struct feed_history *h,
                      struct err *e) LEAT_CHECKED;
void sink_session_close(struct sink_session *s);
// Returns the version that a whole copy of the mirror has if it is made from the open snapshot.
uint64_t sink_session_version(const struct sink_session *s, int mirror);

// Advances the progress row in the open transaction, or with `begins` in a new one, and stores
// `batch_notes`. `versions` is like the session's. Fails with LEAT_EFENCED if another writer has
// changed the row, or with `checks` if a table has been altered.
int sink_session_advance(struct sink_session *s, bool begins, bool checks, struct feed_position to,
                         const uint64_t *versions, struct err *e) LEAT_CHECKED;
// Checks that the progress row and the tables' columns are as this session left them.
int sink_session_probe(struct sink_session *s, struct err *e) LEAT_CHECKED;
// Sets an entry of the progress row's `mirrors` to a JSON value. Fails like sink_session_advance.
int sink_session_put_note(struct sink_session *s, const char *name, const char *json,
                          struct err *e) LEAT_CHECKED;
// Stores and clears a mirror's `new_files`, if it has any.
int sink_session_store_files(struct sink_session *s, int mirror, struct err *e) LEAT_CHECKED;
// Checks only the tables.
int sink_session_check_tables(struct sink_session *s, struct err *e) LEAT_CHECKED;
// Logs a warning, unless the sink has already done so.
void sink_session_warn(const struct sink_session *s, const struct diagnostic_kind *kind,
                       const char *text);

#endif
