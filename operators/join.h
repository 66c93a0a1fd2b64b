// SPDX-License-Identifier: Apache-2.0
//
// The word `join` joins either with the rows of a table (join.c) or with another stream
// (join_streams.c). A join with a table may wait for it (join_temporal_wait.c).
#ifndef LEAT_OPERATORS_JOIN_H
#define LEAT_OPERATORS_JOIN_H

#include "operators/cache/persistent_queue.h"
#include "operators/cache/waiting_records.h"
#include "operators/support/pair_order.h"
#include "operators/support/rowkey.h"
#include "runtime/engine/horizon.h"
#include "runtime/engine/deploy/pending_items.h"

extern const struct word word_join;

enum join_with {
    JOIN_STREAM, // the node has two inputs: left and right
    JOIN_TABLE,  // the right side is a row as it is now
    JOIN_AS_OF,  // the right side is a row as it was at the time `at`
};

enum join_kind { JOIN_INNER, JOIN_LEFT, JOIN_OUTER };

struct join_settings {
    enum join_with with;
    enum join_kind kind;
    struct bytes as; // the field that holds the right side
    // The settings of a join with a table.
    int table;             // an index into plan.tables
    struct plan_field *on; // the primary key: one expression without a name, or one per column
    int n_on;
    struct plan_expr at;
    int64_t wait_ms; // how long a record waits for a missing row, or for `at`; -1: not at all
    // The settings of a join of streams.
    int64_t lo_ms, hi_ms; // the right record's time minus the left one's lies in [lo, hi]
    int64_t grace_ms;
};

static inline const struct join_settings *join_settings(const struct plan_node *n)
{
    return n->settings;
}

// Whether records wait for the table's watermark. The rows of a changelog cannot: what a row has
// led to is settled when its record ends (retraction_state.h).
static inline bool join_waits(const struct plan_node *n)
{
    return join_settings(n)->with == JOIN_AS_OF && join_settings(n)->wait_ms >= 0 &&
           !n->on_changelog;
}

struct join {
    struct operator op;
    int *pk_of; // with a table: for each column of the primary key, its index in `on`
    int n_pk;
    // With a table: the kinds (key_kinds.h) that a column of the primary key keeps apart.
    uint64_t column_kinds[ROWKEY_PARTS_MAX];
    bool has_any_key; // with a table: one of those columns has the type any
    struct rowkey key;   // with a table and without `on`: reads the record's own key
    struct waiting_records buffer; // with a stream: the records that wait for partners
    struct key_partitions *partitions; // with a stream; NULL unless the order of pairs needs it
    struct arena arena;  // memory of the record that is being emitted after its wait
    struct queue queue;  // with a table: the records that wait for it; zeroed if none ever has
    struct buf item;     // scratch space for an item of the queue, or for a pending item
    int *writers;        // the nodes whose watermarks make up the table's
    int n_writers;
    const uint8_t *pending_mode;
    bool has_sinks; // with a stream: whether unmatched records need an occurrence
    bool has_plain_keys; // with a stream: only one input names windows, so no pair does
    // With a stream: the records that have arrived since the watermark last moved.
    struct {
        int64_t watermark, first_expiry;
        struct condition warning; // set once a record is a day newer than `first_expiry`
    } stall;
};

// Builds the left value with the right one as its member `as`. A left value that is nil counts as
// {}; LEAT_ETYPE for any other that is no object.
int join_values(const struct join *j, const struct value *left, const struct value *right,
                struct arena *a, struct value *out, struct err *e) LEAT_CHECKED;

int join_streams_open(struct join *j, struct err *e) LEAT_CHECKED;
int join_streams_process(struct join *j, struct event *ev, int side, struct err *e) LEAT_CHECKED;
int64_t join_streams_horizon(const struct join *j, int side);
int join_streams_watermark(struct join *j, int64_t w, struct err *e) LEAT_CHECKED;
// Lists a warning if one input keeps the buffer from expiring.
void join_streams_conditions(const struct operator *o, struct diagnostics *out);
void join_streams_close(struct join *j);

int join_wait_open(struct join *j, struct err *e) LEAT_CHECKED;
// Queues a record that needs the table up to the time `at`; INT64_MIN if it only keeps its turn.
int join_wait_push(struct join *j, const struct event *ev, int64_t at, struct err *e) LEAT_CHECKED;
int join_wait_watermark(struct join *j, int64_t w, struct err *e) LEAT_CHECKED;
int64_t join_wait_due(struct join *j);
int join_wait_awaits(struct operator *o, const int **nodes, int64_t *w);
int64_t join_wait_output_watermark(struct join *j, int64_t w);
// Notes that a record with the event time `time` has been joined as of `at`.
void join_wait_joined(struct join *j, int64_t time, int64_t at);
int64_t join_wait_writer_horizon(const struct operator *o, int writer);
int join_wait_flush(struct join *j, struct err *e) LEAT_CHECKED;

// Returns the advice for a changelog's join with a table: the materialized view to write instead.
const char *join_view_advice(struct plan *p, const struct plan_node *n);
// Returns how many inputs of a stream join have the changes of windows, whose key_raw names a row.
int join_count_window_names(const struct plan *p, const struct plan_node *n);
void join_lint(struct plan *p, const struct plan_node *n);
// Finds the join of streams that gave the records of this input their event time; NULL: none.
const struct plan_node *join_that_times(const struct plan *p, const struct plan_input *in);

#endif
