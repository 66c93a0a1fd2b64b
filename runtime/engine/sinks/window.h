// SPDX-License-Identifier: Apache-2.0
//
// A bounded window over a sink's queue, with one FIFO lane for each key. It says which range of the
// queue it wants, and is offered the rows. A delivery without a key has a lane of its own.
//
//   state     meaning                                   left when
//   empty     its next rows are only in the store       they are offered
//   ready     its first delivery may be sent            the scheduler takes it
//   busy      a request has its first deliveries        the scheduler settles it
//   waiting   its first delivery is retried at `due`    that time comes
//   outdated  it was busy when the window was reset     its request's results are stored
//
// The other lanes are spilled (lane_spill.h), and take no memory:
//
//   parked    its first delivery is a dead letter       that is retried or skipped
//   waiting   for long, or among many failed lanes      it is due, and failed lanes have less than
//                                                       a quarter of the window
//   bisected  the same, after a failed batch            it is due, and there is room
//   deferred  a search had no room for it               there is room, or the search samples it
//
// The main scan reads each row once. A lane that has failed or has its share of the memory leaves
// its rows in the store. When such lanes have room again, one catch-up scan reads the rows of all
// of them. A spilled lane returns by a read of its first row alone.
//
// During a search, the main scan goes on to the end of the queue, so that any untried lane can be
// sampled. Samples move towards older lanes, from the newest one or from where a jump has led.
//
// Invariant: a lane's undelivered rows up to `cursor` are its items, followed by its rows from
// `left_from` to `left_to` in the store.
#ifndef LEAT_ENGINE_SINKS_WINDOW_H
#define LEAT_ENGINE_SINKS_WINDOW_H

#include "runtime/base/buf.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/list.h"
#include "runtime/db/lane_spill.h"
#include "runtime/engine/delivery_store.h"

enum {
    LANE_ITEMS_MAX = 2048,   // two full batches
    LANE_EVICTION_MS = 10000 // a lane that waits this long gives up its memory
};

enum lane_state { LANE_EMPTY, LANE_READY, LANE_BUSY, LANE_WAITING, LANE_OUTDATED };

// A delivery in memory. One allocation holds it and its bytes.
struct queued {
    struct link link;
    struct lane *lane;
    struct delivery d;
    size_t size;       // the size of the allocation
    int64_t due;       // the time before which it is not sent
    int32_t limit;     // the most deliveries in its next request; bisection lowers it
    int64_t failed_at; // breaker.verdicts when it failed alone; -1: it is untried
};

struct lane {
    struct link ready;  // its place in window.ready, samples, retries or outdated
    struct link behind; // its place in window.hungry or window.catching
    struct link items;
    size_t n, bytes;
    size_t failed_bytes; // its part of window.failed_bytes
    enum lane_state state;
    int64_t due;
    int64_t left_from, left_to; // the range of its rows that are only in the store; 0: none
    int64_t bisected_to;        // the last evicted row that had the `limit` of the first one
    int32_t limit;              // the `limit` with which the rows up to that one are read again
    bool catching;              // whether the catch-up scan reads for it
    bool sampled;               // whether it belongs in window.samples
    struct bytes name;
};

struct window {
    size_t bytes_max;
    size_t item_bytes, lane_bytes;
    size_t failed_bytes; // the part of both that is in lanes that wait or have failed
    int64_t n_failed;    // the number of those lanes
    int64_t now;         // as of window_wake
    struct hashmap lanes;
    struct link ready;     // the untried ready lanes, in the order in which they became so
    struct link samples;   // those that a search has taken out of that order
    struct link retries;   // the ready lanes whose first delivery has failed
    struct link outdated;  // the outdated lanes whose request has ended
    struct link hungry;    // the lanes that wait for the next catch-up scan
    struct link catching;  // the lanes of the present one
    struct lane **waiting; // a binary min-heap by `due`
    size_t n_waiting, cap_waiting;
    int64_t cursor;              // the position of the main scan
    int64_t catch_at, catch_end; // the position and the end of the catch-up scan; 0: there is none
    int64_t catch_debt; // the rows that it has read in vain, less an allowance for each one sent
    int64_t recovering_until; // while retries succeed, they pay that debt before the next scan
    struct buf name;

    struct lane_spill spill;
    struct lane *fetching; // the lane that has left the spill and needs its first row, or NULL
    struct spilled_lane fetched; // what the spill had of it

    bool searching;
    size_t n_samples, samples_wanted; // none are wanted while the search is within `ready`
    int64_t sample_seq;               // its position among the deferred lanes
    struct link *sample_end;          // its position in `ready`: the successor of the next sample
};

void window_init(struct window *w, size_t bytes_max);
// Changes the size. It shrinks only as far as the failed lanes still leave room for the others.
void window_resize(struct window *w, size_t bytes_max);
// Frees all lanes and their items.
void window_deinit(struct window *w);
// Forgets what has been read. Busy lanes keep their items until they are settled.
void window_reset(struct window *w);
// Has a dead letter's lane read again, after a retry or a skip. It is parked again if that was
// rolled back. Returns false if the window may have a copy of the row, and so needs a reset.
bool window_unpark(struct window *w, const struct delivery *d);
// Reports that the results of all settled lanes are in the store.
void window_stored(struct window *w);

// Returns whether the window wants rows, and sets the bounds of `range`. Rows after `through` may
// not be sent yet.
bool window_wants(struct window *w, int64_t through, struct delivery_range *range);
// Offers the next row of that range, which may not be sent before `due`. Returns false if the scan
// must end here.
bool window_offer(struct window *w, const struct delivery *d, int64_t due, int64_t now);
// Reports that all rows of the range up to `through` have been offered.
void window_scanned(struct window *w, int64_t through);

// Ends the waits that are due.
void window_wake(struct window *w, int64_t now);
// Returns the time at which the first wait ends, or INT64_MAX.
int64_t window_next_due(const struct window *w);
// Tests whether an untried lane is ready or deferred.
bool window_has_untried(const struct window *w);
// Returns the number of lanes that have failed and will be retried.
int64_t window_failing(const struct window *w);
// Tests whether all that has been read is delivered, parked, or blocked by a parked delivery.
bool window_is_idle(const struct window *w);

// Begins or ends a search.
void window_search(struct window *w, bool searching);
// Returns the next untried lane of the search, or NULL.
struct lane *window_sample(const struct window *w);
// Keeps more samples ready, after one has succeeded.
void window_widen_search(struct window *w);
// Moves the search to the newest lane or to another, as a random number decides.
void window_jump(struct window *w, uint64_t dice);

// Makes a ready lane busy.
void window_take(struct window *w, struct lane *l);
// Removes the first item of a busy lane. The caller frees it with heap_free.
struct queued *window_pop(struct window *w, struct lane *l);
// Gives a busy lane the state that its first item calls for, which may free it. With
// `first`, a ready lane is sent before the others.
void window_settle(struct window *w, struct lane *l, int64_t now, bool first);

// Copies a delivery into an item that belongs to no lane.
struct queued *queued_new(const struct delivery *d);

static inline bool queued_has_failed(const struct queued *q)
{
    return q->failed_at >= 0;
}

// Returns the first of a list of ready lanes, or NULL.
static inline struct lane *lane_first(const struct link *list)
{
    return list_empty(list) ? NULL : container_of(list->next, struct lane, ready);
}

static inline struct queued *lane_head(const struct lane *l)
{
    return container_of(l->items.next, struct queued, link);
}

#endif
