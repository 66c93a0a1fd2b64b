// SPDX-License-Identifier: Apache-2.0
//
// The state of one attempt at a batch, shared by batch_writer.c, row_trials.c and row_isolation.c.
//
// While rejected rows are being parked in the job database, the PostgreSQL transaction stays open.
//
// A batch writes the deletions, from the last mirror to the first, then the upserts, then the
// appends. A mirror's row is parked if a trigger skips its change, changes its key, sets a mirrored
// column, or marks it instead of deleting it. If a deferred trigger writes to a mirror, the batch
// is repeated row by row, with all constraints immediate, to check the result.
//
// Rows that swap unique values first free the old ones. They are deleted, or set to NULL or a
// placeholder if the table has other columns, rules or references to it. Unless the constraint is
// deferrable, they are parked if the table has triggers, if a foreign key references the column, or
// if a constraint rejects the placeholder.
#ifndef LEAT_CONNECT_POSTGRES_SINK_BATCH_WRITER_H
#define LEAT_CONNECT_POSTGRES_SINK_BATCH_WRITER_H

#include "runtime/base/hashmap.h"
#include "runtime/connect/postgres/sink/row_batch.h"

enum { ALL_APPENDS = -1 };

// PASS_UNLISTED reads no rows: it deletes all that PASS_LIST has not listed. PASS_PARSE_KEY lists
// the key of a deletion, as a trial of whether its columns can hold it.
enum pass_kind {
    PASS_PUT,
    PASS_DIFFERING,
    PASS_REMOVE,
    PASS_VACATE,
    PASS_CHECK_UNIQUE,
    PASS_PARSE_KEY,
    PASS_LIST,
    PASS_UNLISTED
};

// One scan of the spool, which does the same with each row that it selects.
struct pass {
    enum pass_kind kind;
    int target; // a target's index, or ALL_APPENDS
    int64_t at, end;
};

// A row that is tried by itself.
struct single_row {
    struct pass pass; // selects only this row
    bool collides;    // whether it has failed for a unique or an exclusion constraint
    bool swaps;       // whether it takes part in the swap that is being tried
};

struct writer {
    struct row_batch *batch;
    struct sink_session *session;
    struct pg_connection *conn;
    const struct rejection_handler *handler;
    struct buf text;        // the data of a COPY
    struct buf quoted;      // one string as JSON
    struct arena values;    // the parameters of one statement
    struct hashmap blocked; // the keys of the appends that this transaction has rejected
    struct feed_rejection *rejections;
    size_t n_rejections, cap_rejections;
    struct arena rejected; // the memory of `rejections`
    bool parked_append;
    struct single_row *postponed; // rows of mirrors that other rows may yet make valid
    size_t n_postponed, cap_postponed;
    bool postpones;
    bool splits;         // whether the failed deletion of a resync is split into rows without delay
    bool unguarded;      // this is the first round of a repair
    bool gave_up;        // the next mode would fail in the same way
    int kept_savepoints; // the subtransactions that have been released and not rolled back
};

struct pass writer_pass_over(const struct writer *w, int target, enum pass_kind kind);
// Reads the next row that the pass selects. Returns 1, or 0 at the end.
int writer_next_row(struct writer *w, struct pass *p, struct feed_row *row, struct err *e);
int writer_queue_row(struct writer *w, const struct pass *p, const struct feed_row *row,
                     struct err *e);
int writer_statements_per_row(const struct writer *w, const struct pass *p);
// Fires the deferred triggers of exact mirrors, and fails like a rejected row if they write to such
// a mirror. The batch then ends up in PG_WRITE_IMMEDIATE, where each row's check sees their work.
int writer_fire_deferred(struct writer *w, struct err *e) LEAT_CHECKED;
int writer_finish_pipeline(struct writer *w, struct err *e);
// Runs a statement, and then `check` unless that is NULL.
int writer_run_checked(struct writer *w, const char *sql, const char *check, struct err *e);
// Refuses a view with two rows of one key, of which an arbitrary one would be kept.
int writer_check_unique(struct writer *w, const struct target_table *t, const char *sql,
                        struct err *e);
// Writes the mirrors in one round, or in the two of a repair.
int writer_write_mirrors(struct writer *w, int (*write)(struct writer *, struct err *),
                         struct err *e);

// --- row_trials.c ---

enum { TRIAL_ROWS_MAX = 36 };

struct row_trial {
    struct pass pass; // selects one row
    int statements;   // the size of its segment of the pipeline; 0: the row is invalid
    enum blame blame;
    bool failed_check; // the error is from leat's check of what a trigger or rule has done
    char state[sizeof "23505"];
    struct err error;
};

// Tries each row after those before it that have succeeded. With `keeps` these stay written.
int row_trials_run(struct writer *w, struct row_trial *rows, int n, bool keeps, struct err *e);
// Writes up to `most` rows, and advances the pass up to the first that fails. Returns their number.
int row_trials_write_prefix(struct writer *w, struct pass *p, int most, struct err *e);

// --- row_isolation.c ---

int writer_write_by_row(struct writer *w, enum pg_write_mode mode, struct err *e);
int writer_park_rejected(struct writer *w, struct err *e);

#endif
