// SPDX-License-Identifier: Apache-2.0
//
// The engine's interface to the tables _leat_deliveries and _leat_sinks. Functions that write need
// an open step of the store. The implementation remembers nothing about the rows, and only `count`
// changes the counters of a queue.
#ifndef LEAT_ENGINE_DELIVERY_STORE_H
#define LEAT_ENGINE_DELIVERY_STORE_H

#include "runtime/base/arena.h"
#include "runtime/engine/delivery.h"
#include "runtime/plan/sinks/sink_settings.h"

struct backfill_store;
struct ruling;
struct sink_feed;

// A row of _leat_sinks, and what is derived from the sink's deliveries.
struct sink_row {
    int64_t queued, bytes;     // all its deliveries, the parked ones included
    char paused[ERR_TEXT_MAX]; // the reason why it is paused; "": it is not
    char last_error[ERR_TEXT_MAX];
    int64_t last_error_at;
    int64_t oldest_seq; // a lower bound of its sequence numbers, which `load` reads and raises
    int64_t oldest_at;  // the queued_at of its oldest delivery; 0: it has none
    int64_t parked;     // its dead letters that wait for an operator action
    int64_t retrying;   // its dead letters that are being retried
};

// The deliveries of one sink with after < seq <= through.
struct delivery_range {
    struct bytes sink;
    int64_t after, through;
};

enum { DELIVERY_GROUP = 32 };

struct delivery_store;

struct delivery_store_ops {
    // Creates the sink's row if it has none.
    int (*declare)(struct delivery_store *s, struct bytes sink, enum sink_kind kind, struct err *e);
    int (*count)(struct delivery_store *s, struct bytes sink, int64_t n, int64_t bytes,
                 struct err *e);
    // Stores the last error, and with `pauses` also pauses the sink for that reason.
    int (*note_error)(struct delivery_store *s, struct bytes sink, const char *text, bool pauses,
                      struct err *e);
    // Reads the sink's row. `parked` and `retrying` are counted only with `letters`.
    int (*load)(struct delivery_store *s, struct bytes sink, bool letters, struct sink_row *row,
                struct err *e);
    // Gives the highest sequence number that has been assigned, or 0.
    int (*last_seq)(struct delivery_store *s, int64_t *seq, struct err *e);
    // Appends the text of restore/reused_offsets.h.
    int (*reused_offsets)(struct delivery_store *s, struct buf *out, struct err *e);

    // Inserts a delivery, and sets its `seq`.
    int (*add)(struct delivery_store *s, struct delivery *d, struct err *e);
    // Inserts DELIVERY_GROUP deliveries of one step, which is faster. None may be a mirror's row or
    // have been attempted.
    int (*add_group)(struct delivery_store *s, const struct delivery *const *d, struct err *e);
    // Writes id, target, options, body, reply, batch, attempts, next_at, parked_id and parked.
    int (*update)(struct delivery_store *s, const struct delivery *d, struct err *e);
    // Deletes the row with d's seq and id. Returns 1, or 0 if there is none.
    int (*remove)(struct delivery_store *s, const struct delivery *d, struct err *e);
    // Copy a row into the arena. They return 1, or 0 if there is none.
    int (*get)(struct delivery_store *s, int64_t seq, struct arena *a, struct delivery *out,
               struct err *e);
    int (*get_parked)(struct delivery_store *s, int64_t parked_id, struct arena *a,
                      struct delivery *out, struct err *e);
    // Calls `each` in order, until it returns other than 0, and returns that result. A delivery's
    // memory is valid during its call.
    int (*scan)(struct delivery_store *s, struct delivery_range range,
                int (*each)(void *arg, const struct delivery *d), void *arg, struct err *e);
    // Returns 1 if the sink is declared with this kind, or 0.
    int (*has_kind)(struct delivery_store *s, struct bytes sink, enum sink_kind kind,
                    struct err *e);
    // Sets the bounds of `range` to those of its sink's dead letters with a negative next_at.
    // Returns 1, or 0 if there is none.
    int (*find_marked)(struct delivery_store *s, struct delivery_range *range, struct err *e);
    // Gives new sequence numbers to d's row, if it exists, and to the later rows of its key, if its
    // sink tracks its progress by sequence number. That may wait until the commit.
    int (*requeue)(struct delivery_store *s, const struct delivery *d, struct err *e);
    // Opens the feed of a pull sink (sink_feed.h), which must be closed before the store.
    int (*open_feed)(struct delivery_store *s, const char *sink, struct sink_feed **out,
                     struct err *e);
    // Carries out an operator action on a whole sink.
    int (*act)(struct delivery_store *s, const struct ruling *r, struct err *e);
    const struct backfill_store *backfills;
};

struct delivery_store {
    const struct delivery_store_ops *ops;
    int64_t actions;    // a count of operator actions, by which the job notices that it must reload
    bool renders_edits; // RULE_SINK_ERRORS; an edit may be made while no plan is loaded
};

#endif
