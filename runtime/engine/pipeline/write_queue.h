// SPDX-License-Identifier: Apache-2.0
//
// A bounded write-behind queue with one producer. Its writes run in order and one at a time, on a
// writer thread. A drain runs the last few writes itself if the writer is idle. It never runs
// submitted writes, whose CPU time would count against the limit of the Lua function that waits.
//
// The first error is sticky: later writes are dropped until write_queue_clear. Writes are handed
// over in chunks, so the lock is taken once for hundreds of them. Only the producer calls these
// functions.
#ifndef LEAT_ENGINE_PIPELINE_WRITE_QUEUE_H
#define LEAT_ENGINE_PIPELINE_WRITE_QUEUE_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"

enum { WRITE_QUEUE_BYTES = LEAT_TESTING ? 64 * 1024 : 32 * 1024 * 1024 };

struct write_queue;

// The first field of every write.
struct queued_write {
    int (*run)(struct queued_write *w, struct err *e);
    struct queued_write *next;
};

// Creates a queue. Without `threaded` a write runs only when the producer waits for it.
struct write_queue *write_queue_new(bool threaded);
// Runs what is queued, and frees the queue.
void write_queue_free(struct write_queue *q);
// Sets the size at which the queue is full. Test builds stay within WRITE_QUEUE_BYTES.
void write_queue_set_limit(struct write_queue *q, size_t bytes);
size_t write_queue_limit(const struct write_queue *q);

// Appends a write of `size` bytes, which the caller fills in before its next call. Waits while the
// queue is full.
void *write_queue_add(struct write_queue *q, size_t size,
                      int (*run)(struct queued_write *w, struct err *e));
// Returns the arena for what the last write points to.
struct arena *write_queue_arena(struct write_queue *q);
// Hands all writes to the writer. Returns a ticket that stands for them.
int64_t write_queue_submit(struct write_queue *q);

// Tests whether the writes of a ticket have run or have been dropped.
bool write_queue_is_done(struct write_queue *q, int64_t ticket);
// Waits for the writes of a ticket, and returns whether all of them succeeded.
bool write_queue_wait(struct write_queue *q, int64_t ticket);
// Waits for all writes, and returns the sticky error.
int write_queue_drain(struct write_queue *q, struct err *e);
// Tests whether a write may be waiting or running.
bool write_queue_is_busy(const struct write_queue *q);
// Returns the sticky error if the producer has seen it. Never waits.
int write_queue_error(const struct write_queue *q, struct err *e);

// Forgets the sticky error of a drained queue.
void write_queue_clear(struct write_queue *q);
// Ends the thread of a drained queue and frees its buffers, until they are needed again.
void write_queue_trim(struct write_queue *q);

#endif
