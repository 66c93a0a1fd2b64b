// SPDX-License-Identifier: Apache-2.0
//
// The receiver thread copies changes from PostgreSQL into a job's local queue, the spool. It
// reconnects (pg_session.h) after every error until the job stops. The job's thread sees its state:
//
//   state      the job, once it has drained the spool   next state
//   WORKING    waits; after a while it shows the task   STREAMING, FAILING, STOPPED
//   STREAMING  runs, unless the spool is `behind`       WORKING, FAILING, STOPPED
//   FAILING    waits, and shows the error               any, in a new session after a backoff
//   STOPPED    stops: changes may have been lost        WORKING, when an operator resumes the input
//
// For a version that follows the spool (spool_follower.h), the thread only checks the catalog. It
// ends in the state STREAMING.
#ifndef LEAT_CONNECT_POSTGRES_PG_RECEIVER_H
#define LEAT_CONNECT_POSTGRES_PG_RECEIVER_H

#include <pthread.h>
#include <stdatomic.h>

#include "runtime/connect/postgres/change_spool.h"
#include "runtime/connect/erasure/spool_purge.h"
#include "runtime/connect/postgres/stream_failure.h"
#include "runtime/connect/combined_job_sources.h"
#include "runtime/db/db.h"

enum pg_receiver_state {
    PG_RECEIVER_WORKING,
    PG_RECEIVER_STREAMING,
    PG_RECEIVER_FAILING,
    PG_RECEIVER_STOPPED
};

// What can be wrong with the columns of a source.
enum pg_condition {
    PG_BASE64,        // bytea columns reach blob columns as base64
    PG_MISSING,       // the job uses columns that it does not get
    PG_MISORDERED,    // it misorders columns because of their type
    PG_UNSORTED_YEAR, // it misorders one because of a year
    PG_CONDITIONS
};

struct pg_receiver_source {
    const struct plan_source *plan;
    bool needs_tombstones; // a rebuild does, so none is purged
    int64_t purge_end;     // the offset up to which a purge waits for trimming
    // These fields are guarded by the receiver's lock.
    struct spool_stream stream; // queue offsets at the last commit; zero before the first
    int64_t committed;          // the job's committed offset; 0: not reported yet
    int64_t confirmed;          // the part of `committed` that no takeover can discard
    int64_t request;            // the id of the last `leat inputs resume`, or 0
    bool is_spent;              // that request can waive nothing more
    struct diagnostics conditions[PG_CONDITIONS];
    char lost_columns[ERR_TEXT_MAX]; // the used columns that the table has had, and has no longer
};

struct pg_receiver {
    const struct plan *plan;
    struct sources_host host;
    struct commit_gate *gate; // NULL unless the job is replicated
    char *path;               // the path of the spool, the SQLite file that queues the changes
    struct pg_receiver_source *sources;
    int n_sources;
    struct db_lock owner; // keeps a second version of the job from using the local queue
    pthread_t thread;
    bool started;
    int stop_fd;
    struct stream_failures failures; // used by the receiver thread only
    struct spool_purge purge;
    atomic_bool is_trimming; // from before it asks for sources_host.build_offset until its commit

    pthread_mutex_t lock; // guards the fields below
    enum pg_receiver_state state;
    char why[ERR_TEXT_MAX];         // what the receiver is doing, or its error; "" when STREAMING
    int tag;                        // the tag of the error, when STOPPED
    char clean_error[ERR_TEXT_MAX]; // why processed outbox rows cannot be deleted or marked, or ""
    int64_t since_ms;               // when `state` began; if STREAMING, the last response
    bool resumed;                   // `leat inputs resume` was run; cleared once STREAMING
    bool resume_ended;              // the next poll completes a request that is spent
    bool behind;       // the receiver has not caught up with the server since it connected
    int64_t wal_bytes; // WAL retained by the slot; -1: unknown

    bool is_copy;              // the job's files were a copy when it started
    bool has_checked_rollback; // set by the first handshake; private to the receiver's thread
};

// Tests whether the job applies the source's transactions whole (job_whole_transactions.h).
static inline bool pg_keeps_transactions(const struct plan_source *s)
{
    return s->changelog && !s->postgres.splits_transactions;
}

// --- for the job's thread ---

void pg_receiver_init(struct pg_receiver *f, const struct plan *p, const struct sources_host *host);
void pg_receiver_deinit(struct pg_receiver *f);
// Starts the receiver thread if needed, and copies each table's committed offsets to `streams`.
// Fails with the reason if the job has no records left and PostgreSQL is not being streamed.
int pg_receiver_poll(struct pg_receiver *f, struct spool_stream *streams,
                     struct err *e) LEAT_CHECKED;
// Starts the thread of a follower if needed. Fails with the reason until its check has succeeded.
int pg_receiver_poll_check(struct pg_receiver *f, struct err *e) LEAT_CHECKED;
// Passes on a `leat inputs resume` for a source. The job repeats this before each poll until that
// request is complete.
void pg_receiver_resume(struct pg_receiver *f, int source, int64_t request);

// --- for the receiver thread ---

void pg_receiver_report(struct pg_receiver *f, enum pg_receiver_state state, const char *why);
bool pg_receiver_is_resumed(struct pg_receiver *f);
// Returns whether `spent`, which pg_receiver_end_resume has written, has all current requests.
bool pg_receiver_repeats_requests(struct pg_receiver *f, const char *spent);
// Completes each pending `leat inputs resume` although nothing streams, so that another can follow.
// Appends their ids to `spent`.
void pg_receiver_end_resume(struct pg_receiver *f, struct buf *spent);
// Sleeps for `ms`. Returns LEAT_ECANCELED if the job stops meanwhile.
int pg_receiver_pause(struct pg_receiver *f, int ms) LEAT_CHECKED;
// Sets a condition of the i-th source, or clears it if `text` is empty.
void pg_receiver_set_condition(struct pg_receiver *f, int i, enum pg_condition which,
                               const char *text);
// Adds one to those that are set, unless it is among them.
void pg_receiver_add_condition(struct pg_receiver *f, int i, enum pg_condition which,
                               const char *text);
// Sets several conditions of one kind, and leaves the list empty.
void pg_receiver_take_conditions(struct pg_receiver *f, int i, enum pg_condition which,
                                 struct diagnostics *list);

#endif
