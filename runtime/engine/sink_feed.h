// SPDX-License-Identifier: Apache-2.0
//
// A change feed over snapshots of the job database, for a sink that writes whole commits in one
// transaction. Implemented by projections/sinks, and read by connect/postgres and the test kit.
//
// The sink's thread reads the feed, and never writes the database. It hands a `struct feed_report`
// to the job's thread, which stores it with a commit.
//
// A position counts what a sink has to write. Copies of a job database (a restored backup, a
// standby after a takeover) count the same numbers for different rows. So each opening of the file
// begins a timeline with a random id, as a PostgreSQL server does after a recovery. A position is
// part of a file's history if the file knows its timeline, and that timeline reaches it.
#ifndef LEAT_ENGINE_SINK_FEED_H
#define LEAT_ENGINE_SINK_FEED_H

#include "runtime/record/logical_type.h"
#include "runtime/plan/sinks/plan_postgres_targets.h"

struct feed_position {
    int64_t timeline;
    int64_t seq;     // the number of the last delivery that the job has queued
    int64_t changes; // the number of commits that have changed a mirrored table
};

// What a job database knows about one sink.
struct feed_history {
    const struct feed_position *ends; // the end of each timeline; the last is the present
    size_t n_ends;
    struct feed_position written; // the newest position that is known to be written
    int64_t last_append;          // the delivery that was appended last; 0: none
    int64_t accepts;              // the number of an unused `leat outbox accept`; 0: none
};

// The report of a conflict begins with a label, which has a fingerprint of all that an accept would
// override. The low half of an accept's id is a hash of that part of the sink's last error.
#define SINK_CONFLICT_LABEL "conflict %08x"

// The low half of the id of an accept that covers only a job database that is behind the sink.
enum { SINK_ACCEPT_RESTORE = 2 };

// Returns the low half of the id of an accept that answers this error. It is odd.
static inline uint32_t sink_accept_scope(const char *error)
{
    size_t n = strnlen(error, sizeof "conflict 12345678" - 1);

    return (uint32_t)bytes_hash(bytes_of(error, n), 0) | 1U;
}

struct feed_column {
    const char *name;
    enum logical type; // never LOGICAL_WIDE: every decimal is a LOGICAL_DECIMAL
    int precision;     // a decimal's digits; 0: any number
    int scale;         // the digits after the point of a decimal, or of a time's seconds
    bool key;          // for an append: the column gets the delivery's id
    bool is_explicit;  // for an append: every record has the field, so a NULL is its value
    int key_index;     // for a part of a mirror's key: its index in feed_row.key
};

enum feed_kind { FEED_APPEND, FEED_TABLE, FEED_VIEW };

// A table that the sink writes. Targets stay in place, with their index, while the feed is open.
struct feed_target {
    int index;
    enum feed_kind kind;
    const char *table; // the name that the job gives
    struct postgres_table_name name;
    const struct feed_column *columns;
    int n_columns;
    bool create;
    bool is_exact;              // RULE_EXACT_TARGETS
    bool needs_plain_spellings; // RULE_PLAIN_SPELLINGS
    int64_t every_ms;
    // For a mirror, as of the open snapshot: a number that changes whenever a copy cannot be
    // brought up to date from the changed keys.
    uint64_t generation;
};

// A value in the text form that PostgreSQL reads.
struct feed_cell {
    struct bytes text; // BYTES_NULL for NULL
    bool is_string;    // the value is a string of a LOGICAL_ANY column, which needs quotes in JSON
};

struct feed_row {
    int target;
    bool deleted; // only the cells of the key are set
    int64_t seq;  // an append's delivery; 0 for a mirror's row
    // An append's ordering key, or BYTES_NULL. For a mirror, the row's key as a JSON array.
    struct bytes key;
    const struct feed_cell *cells;
    const char *invalid; // why the row cannot be written, or NULL
    bool invalid_key;    // whether a cell of the key is invalid
    bool retried;        // whether the row is read because its dead letter was retried
};

// Receives a row, which is valid during the call. An error ends the read.
typedef int feed_row_cb(void *arg, const struct feed_row *row, struct err *e);

// Two values of feed_row.key. An empty `after` stands for the start of the table.
struct feed_range {
    struct bytes after, through;
};

struct feed_report;
struct sink_feed;
struct sink_results;
struct store;

struct sink_feed_ops {
    // Opens a snapshot, which `end` must close soon, also after an error. *out lasts until the
    // next call. A nested call keeps the open snapshot.
    int (*begin)(struct sink_feed *f, struct feed_history *out, struct err *e);
    void (*end)(struct sink_feed *f);
    // Reads the deliveries after `after` in order, except parked ones and those that they block.
    // Each names its own columns, since the job may have changed, so this can add targets.
    int (*appends)(struct sink_feed *f, struct feed_position after, feed_row_cb *each, void *arg,
                   struct err *e);
    // Reads the rows of a mirrored table that have changed, or whose dead letter was retried, after
    // `after`. With NULL it reads all rows of a table or view.
    int (*rows)(struct sink_feed *f, int target, const struct feed_position *after,
                feed_row_cb *each, void *arg, struct err *e);
    // Returns 1 if a dead letter of the target was retried after `after`, otherwise 0. For a
    // table, only those of deletions count.
    int (*retried)(struct sink_feed *f, int target, struct feed_position after, struct err *e);
    // Gives the feed_row.key of a mirrored table's last row. It is empty if the table is.
    int (*last_key)(struct sink_feed *f, int target, struct buf *out, struct err *e);
    // Reads a mirrored table in the order of its key. Returns 1 as soon as `each` does.
    int (*range)(struct sink_feed *f, int target, struct feed_range range, feed_row_cb *each,
                 void *arg, struct err *e);
    // Reads the keys of a mirror's dead letters after delivery `after`, as deleted rows.
    int (*parked)(struct sink_feed *f, int target, int64_t after, feed_row_cb *each, void *arg,
                  struct err *e);
    // Returns 1 if the mirrored table has a key that differs from the row's only as 1 does from
    // "1", in columns without `keeps_type`. For the callback of `rows`.
    int (*has_namesake)(struct sink_feed *f, const struct feed_row *row, const bool *keeps_type,
                        struct err *e);

    // --- for the job's thread ---
    // Begins to capture the changes of the mirrors. Inside a step, before the first `begin`.
    int (*start)(struct sink_feed *f, struct sink_results *r, struct err *e);
    // Parks the rejected rows, or forgets the written ones. Inside a step.
    int (*apply)(struct sink_feed *f, const struct feed_report *report, struct sink_results *r,
                 struct err *e);
    // Reads the number of changed keys of all mirrors, and whether the sink is paused.
    int (*status)(struct sink_feed *f, int64_t *pending, bool *paused, struct err *e);
    // Makes the statement that the sink's thread is running fail, and all its later ones.
    void (*cancel)(struct sink_feed *f);
    void (*close)(struct sink_feed *f);
};

struct sink_feed {
    const struct sink_feed_ops *ops;
    struct feed_target **targets; // the mirrors come first, in the order of the job file
    int n_targets, n_mirrors;
};

// Opens the sink's feed, on the job's thread. It must be closed before the store.
int sink_feed_open(struct store *s, const char *sink, struct sink_feed **out,
                   struct err *e) LEAT_CHECKED;

struct feed_rejection {
    const struct feed_target *target;
    int64_t seq;      // as in feed_row
    struct bytes key; // as in feed_row
    struct bytes row; // a mirror's row as JSON
    const char *message;
};

// Copies what the dead letter of a row needs into the arena.
struct feed_rejection feed_rejection_of(const struct feed_target *t, const struct feed_row *row,
                                        const char *message, struct arena *a);

// What has become of one snapshot: either rejected rows, or that all others are written.
struct feed_report {
    struct feed_position at;
    const struct feed_rejection *rejections;
    size_t n_rejections;
    bool written;
    const struct feed_target *const *copied; // with `written`: the mirrors that were copied whole
    size_t n_copied;
    int64_t mirrored; // with `written`: how many rows of mirrors were written
    int64_t accepts;  // the feed_history.accepts that has been used; 0: none
};

#endif
