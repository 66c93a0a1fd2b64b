// SPDX-License-Identifier: Apache-2.0
//
// A transactional outbox for sinks: a delivery is a row of _leat_deliveries, which a step inserts
// with its other results. The row has all that is needed to send it, so it outlives a change of the
// job's code.
#ifndef LEAT_ENGINE_DELIVERY_H
#define LEAT_ENGINE_DELIVERY_H

#include "runtime/base/bytes.h"
#include "runtime/base/err.h"

struct event;
struct plan_node;
struct run;
struct value;

// The prefix of a sink's name where it appears among topics or operators, as in _leat_parked.entry.
#define SINK_PREFIX "sink:"
// The name of the queue of deploy/corrections.h, and the `topic` of the deliveries in it.
#define CORRECTIONS "corrections"

enum {
    DELIVERY_ID_SIZE = 33, // 128 bits in hexadecimal digits, and a NUL
    // Limit DELIVERY_BYTES_MAX (Connectors, bytes): One delivery to a sink, and one batch of
    // `:http`. If a request and its record together are larger, the record is not stored with it,
    // so an edit of that delivery replaces only the body.
    DELIVERY_BYTES_MAX = 4 * 1024 * 1024,
};

struct delivery {
    int64_t seq; // the position in the job's queue; it ascends and is never reused
    char id[DELIVERY_ID_SIZE];
    struct bytes sink;
    struct bytes key;     // the unit of ordering; BYTES_NULL: the delivery is unordered
    struct bytes target;  // a path or a table
    struct bytes options; // text that only the operator and its sink understand; may be BYTES_NULL
    struct bytes body;
    struct bytes reply; // the topic for the response, or BYTES_NULL
    int32_t batch;      // the most deliveries that may share its request; 1: it is not batched
    bool mirror;        // whether it stands for the current row of a table, and cannot be edited

    struct bytes topic; // the input record that caused it; the offset is -1 for a derived record
    int32_t partition;
    int64_t offset;
    int64_t time;      // the event time
    int64_t queued_at; // the wall clock of its step

    int32_t attempts;  // the failed attempts that have been counted
    int64_t next_at;   // the wall clock before which it is not tried again, or 0; if it is
                       // negative, see sinks/delivery_render.h
    int64_t parked_id; // its row in _leat_parked, which stays during a retry; 0: it has none
    bool parked;       // whether it waits for an operator action
};

// Returns the size by which a delivery counts towards the limit of its queue.
static inline int64_t delivery_size(const struct delivery *d)
{
    return (int64_t)(d->key.n + d->target.n + d->options.n + d->body.n);
}

// Returns the options without the line of the record (sinks/delivery_record.h).
static inline struct bytes delivery_request_options(const struct delivery *d)
{
    const uint8_t *at = d->options.n > 0 ? memmem(d->options.p, d->options.n, "\n:", 2) : NULL;

    return at != NULL ? bytes_of(d->options.p, (size_t)(at + 1 - d->options.p)) : d->options;
}

// What an operator supplies for a delivery. run_deliver copies it.
struct delivery_new {
    const struct value *key; // nil: the delivery is unordered
    struct bytes target, options, body;
    struct bytes business_id; // what identifies it instead of its cause and body, or BYTES_NULL
};

// Queues a delivery to the node's sink (plan_sinks.h) with the running step. It is undone if
// the record fails. Fails with LEAT_EBUDGET if it is too large, or if the record has too many.
int run_deliver(struct run *r, const struct plan_node *n, struct event *ev,
                const struct delivery_new *d, struct err *e) LEAT_CHECKED;

// Tells apart derived records that can have the same key and time in different steps. Until the
// next call, `occurrence` is a part of the cause in the ids of their deliveries, unless it is 0. It
// must not depend on where steps end. Returns the previous value, which the caller must restore.
uint64_t run_set_occurrence(struct run *r, uint64_t occurrence);
// Returns a nonzero hash of the event's position, key, time and occurrence, from which its later
// effects can take their occurrence. Returns 0 if the job has no sinks.
uint64_t run_origin(struct run *r, const struct event *ev);

// Tests whether the run lists the rows of a backfill. Sinks then write their retraction state.
bool run_backfills(struct run *r);
// For a sink that has just listed a delivery (deploy/output_listing.h). If this returns true, the
// sink queues the delivery that deletes the same row, and calls run_end_listed_deletion.
bool run_begin_listed_deletion(struct run *r);
void run_end_listed_deletion(struct run *r);

#endif
