// SPDX-License-Identifier: Apache-2.0
//
// The deliveries of the open step, buffered until its end. A record that fails takes its deliveries
// back through the run's undo log.
//
// A delivery's id covers the job, the sink and the target, and either its business id, or its key,
// cause and body. The cause is the input's topic id and position, or the operator, key and time of
// a window, timer or tick, with its occurrence. Where a source supplies an identity, that replaces
// the position. Deliveries of one step and one position that agree in all of that are told apart by
// their ordinal. A position that a restored topic has assigned again includes that restore's nonce.
//
// Occurrences number the equal unmatched records of a join, and a change of a materialized view
// whose event time is not later than that of every change in an earlier commit.
#ifndef LEAT_ENGINE_SINKS_DELIVERY_BUFFER_H
#define LEAT_ENGINE_SINKS_DELIVERY_BUFFER_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/engine/delivery.h"

struct inputs;
struct outbox_row;
struct plan;
struct reused_offsets;

// The size at which a step ends, whatever the job's commit.bytes allow.
enum { DELIVERY_STEP_BYTES = 4 * 1024 * 1024 };

struct buffered_delivery {
    struct delivery d;
    const struct plan_node *node; // NULL for a delivery that a shadow version has kept
    bool numbered;                // whether its id needs no ordinal
    bool deletes;                 // whether its record is a deletion
    struct bytes record_key;      // only in a listing: the record's key, which d.key need not be
    uint64_t cause;               // a hash of its cause, always by position
    size_t nth;                   // its number among the adjacent deliveries of that cause
};

struct delivery_buffer {
    const struct plan *plan;
    const struct inputs *inputs; // NULL: the deliveries are discarded, and need no ids
    bool *carries_rows;          // by node: whether its input is the changes of rows
    uint64_t occurrence;         // see run_set_occurrence
    struct buffered_delivery *items;
    size_t n, cap;
    struct arena arena; // the bytes of the items, and of those that were undone
    struct buf key, input;
    const struct reused_offsets **reused; // by source node; NULL if no topics were restored
    struct arena reused_arena;
};

struct delivery_buffer *delivery_buffer_new(const struct plan *p, const struct inputs *in);
void delivery_buffer_free(struct delivery_buffer *b);
// Takes the text of reused_offsets.h into account for later ids.
void delivery_buffer_set_reused(struct delivery_buffer *b, struct bytes text);
// Empties the buffer. Like the next function, it accepts NULL.
void delivery_buffer_clear(struct delivery_buffer *b);
// Tests whether the step should end because of its deliveries.
static inline bool delivery_buffer_is_full(const struct delivery_buffer *b)
{
    return b != NULL && b->inputs != NULL &&
           b->arena.used + b->n * sizeof *b->items >= DELIVERY_STEP_BYTES;
}
// Moves the deletions among the items from `from` on to the earlier place `to`, in order. Returns
// the place after them.
size_t delivery_buffer_move_deletions(struct delivery_buffer *b, size_t from, size_t to);
// Gives deliveries with equal ids their ordinals, at the end of the step.
void delivery_buffer_number(struct delivery_buffer *b);

// A version in shadow mode stores deliveries among its deferred outputs. The row's topic is the
// sink's name after SINK_PREFIX, and n_headers is 1 if a newer row of its key supersedes it.
struct outbox_row delivery_to_row(struct delivery_buffer *b, const struct buffered_delivery *x);
// Adds the delivery that such a row holds, unless the job no longer has its sink. `b` may be NULL.
void delivery_buffer_add_row(struct delivery_buffer *b, const struct outbox_row *row);

static inline bool topic_is_sink(struct bytes topic)
{
    return bytes_starts(topic, BYTES_LIT(SINK_PREFIX));
}

#endif
