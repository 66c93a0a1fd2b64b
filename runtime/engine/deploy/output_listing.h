// SPDX-License-Identifier: Apache-2.0
//
// Lists what a job's keyed outputs have now. It runs the stateless paths to those outputs on the
// current rows, in a run of its own that writes nothing, and captures the records and deliveries.
#ifndef LEAT_ENGINE_DEPLOY_OUTPUT_LISTING_H
#define LEAT_ENGINE_DEPLOY_OUTPUT_LISTING_H

#include "runtime/engine/store.h"

struct catalog;
struct delivery_buffer;
struct output_listing;

// A record or a delivery. Its memory is valid during the callback.
struct listed_output {
    const char *destination; // a topic, or SINK_PREFIX and a sink
    struct bytes key;        // what its reader knows it by
    struct bytes row;        // of a delivery: its row's key, since rows may share `key`
    bool is_visible;         // the job identifies rows by `key`, and this row must arrive last
    uint64_t content[2];     // a hash of all else that the reader gets
    struct bytes correction; // it or its deletion, as from correction_encode; `cause` is `row`
};

struct output_listing_config {
    const struct plan *plan;
    struct store *store;     // must have an open step, or be a snapshot
    const bool *nodes;       // the nodes to run (keyed_outputs.h)
    struct catalog *catalog; // a blocking one, or NULL
    bool deletions;          // whether `correction` deletes the output
    int64_t now, time;       // the clock, and the event time of the rows
    uint64_t occurrence;     // makes the ids of the deliveries unique
    int (*each)(void *arg, const struct listed_output *o, struct err *e);
    // If set, it replaces `each`, and gets all deliveries of each row and the row's error or NULL.
    // A result other than 0 ends the listing, and is passed on. The deliveries must be queued in
    // the same transaction, because the sinks note them in their retraction state.
    int (*each_row)(void *arg, struct delivery_buffer *b, const struct err *failure);
    void *arg;
};

// Gives an event time for listed rows: that of the newest input, or `now` if there was none. The
// clock could be far ahead of a reader's watermark.
int output_listing_time(struct store *s, int64_t now, int64_t *out, struct err *e) LEAT_CHECKED;
// Sets the clock and the event time anew, after the job has run further steps.
int output_listing_advance(struct output_listing *l, int64_t now, struct err *e) LEAT_CHECKED;
// *out must be closed, also after a failure.
int output_listing_open(struct output_listing **out, const struct output_listing_config *c,
                        struct err *e) LEAT_CHECKED;
void output_listing_close(struct output_listing *l);

// Tests whether the listing needs the rows of a table or view.
bool output_listing_reads(const struct output_listing *l, int table);
// Lists the outputs of a row, or of a deletion.
int output_listing_add_change(struct output_listing *l, const struct table_change *c,
                              struct err *e) LEAT_CHECKED;
// Exempts later rows from max_topics. That is for changes that the job will route itself, since it
// may count other topics than the listing, and in another order.
void output_listing_lift_topic_limit(struct output_listing *l);
// Lists the outputs of the rows that operators store.
int output_listing_add_state(struct output_listing *l, struct err *e) LEAT_CHECKED;
// Lists an output that is stored already, such as a correction.
int output_listing_add_stored(struct output_listing *l, const struct outbox_row *r,
                              struct err *e) LEAT_CHECKED;
// Returns the number of rows that have failed on their path, and the error of the first.
int64_t output_listing_failures(const struct output_listing *l, const char **first);

#endif
