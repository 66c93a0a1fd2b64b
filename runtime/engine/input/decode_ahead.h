// SPDX-License-Identifier: Apache-2.0
//
// Parallel decoding: the workers of the pool (worker_pool.h) decode input while its job lags.
//
// A job that has fetched batches and knows of more fetches the next ones immediately, and offers
// them to the pool as prefetches. A partition has a queue of those, so several workers can serve
// it. A worker verifies and decompresses the batches, decodes each record to an event and runs the
// plan's stateless start (run/stateless_start.h). It writes a decoded_entry for each batch and
// record, which the job later uses instead of doing that work.
//
// Most of an event is of no use to a job that applies the start's result, and moving it between
// cores costs as much as a cheap operator. So a worker leaves it out if it can be decoded again
// without a schema registry. The job does that for a record that fails, or that it runs itself.
// Until then the event has its place, times and key, but no value or headers.
//
// The job's results cannot depend on the workers, which only precompute what the job would compute:
//
//   - A worker reads only the prefetch, the plan and the schemas that the job has shared
//     (schema_cache.h). The job checks whatever depends on the clock or on earlier records when it
//     takes an entry, and takes the entries in its own order.
//   - A worker reports no errors. It leaves the record or the batch to the job, which then hits
//     the error itself. It may log a warning about a record that the job has yet to reach.
//   - The job never waits. Where the entries end, it continues by itself and sends the worker on to
//     the next prefetch. So the threads share the work, however many cores there are.
//   - A prefetch holds only what `fetch` would return at its offset. The job uses it if that is
//     exactly where it stands, and otherwise drops the partition's whole queue: after a rewind, a
//     skipped gap, or at the stable end.
//   - The batches and entries of all prefetches fit a budget, give or take a batch.
//
//   the prefetch is    its task is    the job
//   spare              idle           takes it, fetches into it and offers it: waiting
//   waiting            any            reaches its offset: current; drops it
//   current            any            reads the entries that are published; cancels the task when
//                                     they end; drops it
//   dropped            not queued     frees it, or makes it spare, once the task is idle
//
// A record may crash the process on a worker, and crash recovery would then blame the record that
// the job was running. So the crash marker (flight.h) also names the prefetch of each worker, and
// after a restart the pool stays off until the job has read past them all by itself (suspect.c).
//
// Nothing is decoded ahead if CPU affinity or a quota leaves the process less than two cores, if
// the job's share of the memory budget is below 64 MiB, or if it reads an outbox or PostgreSQL. A
// changelog is only decoded. If `time` is a function or reads $now, the workers only decompress,
// which leat_job_second_core_records_total does not count.
#ifndef LEAT_ENGINE_INPUT_DECODE_AHEAD_H
#define LEAT_ENGINE_INPUT_DECODE_AHEAD_H

#include <stdatomic.h>

#include "runtime/engine/dlq/flight.h"
#include "runtime/engine/run/stateless_start.h"
#include "runtime/engine/worker_pool.h"
#include "runtime/record/batch.h"

struct input_source;
struct decode_ahead;

enum decoded_entry_kind {
    DECODED_BATCH,  // the start of a record batch, verified and decompressed
    DECODED_RECORD, // a record whose value the job must still decode
    DECODED_EVENT,  // a record that is decoded into an event
};

struct decoded_entry {
    const struct decoded_entry *next;
    enum decoded_entry_kind kind;
    union {
        struct {
            struct batch_iter iter; // the batch's iterator, positioned at its first record
            const uint8_t *batch;   // the start of the batch in the prefetch
        };
        struct {
            struct batch_record record;
            struct value time; // the value of the source's `time` expression
            struct start_result result;
            struct key_hints *hints; // for this record and the next few; in most entries NULL
            int64_t event_time;
            const struct event *event; // NULL if the worker has kept only the result
        };
    };
};

// What one worker has for a source.
struct decode_ahead_source {
    struct input_source *input; // a copy of the source, with this worker's own schema decoders
    bool decodes; // whether to decode values; false if the event time needs Lua or the clock
    struct start_worker *start; // NULL if the source has no stateless start
    bool may_omit_events;
    struct arena scratch; // the memory of a record that leaves only outputs; it stays in the cache
};

// Whole batches of one partition, fetched ahead of the job.
struct input_prefetch {
    struct pool_task task;
    struct input_prefetch *later; // the next in its partition's queue, or among the unused ones
    // The job's thread sets these fields before it offers the prefetch.
    struct decode_ahead *owner;
    struct buf data;      // the fetched bytes; the job borrows this buffer while it reads them
    struct bytes batches; // the record batches in `data`
    int source;
    int32_t partition;
    int64_t from, next; // the offset that was fetched from, and the next offset to fetch
    size_t room;        // the byte limit for decoded entries; decoding stops there
    bool needs_events;  // the job would have to decode most events again
    uint64_t hinted;    // the routes of the stateless start for which the job wants key_hints
    atomic_bool stop;

    // Padding against false sharing: the worker writes the fields below.
    char padding[64];
    atomic_size_t n_entries; // the number of decoded entries that the job's thread may read
    const struct decoded_entry *first;
    struct arena arena;
};

// Returns why the source's records are never decoded ahead, or NULL.
const char *decode_ahead_obstacle(const struct plan_source *s);
// Joins the pool, or returns NULL with SCOUT_NEVER. `sources`, their schemas and `page` must
// outlive the result.
struct decode_ahead *decode_ahead_new(enum job_scouting how, const struct input_source *sources,
                                      int n_sources, struct run *run, struct flight *page);
// Waits for the workers and frees `s`, which may be NULL. All prefetches must have been dropped.
void decode_ahead_free(struct decode_ahead *s);
// Returns how the job uses the pool. `s` may be NULL.
enum job_scouting decode_ahead_mode(const struct decode_ahead *s);
// Returns the memory of the prefetches in use. `s` may be NULL.
size_t decode_ahead_bytes(const struct decode_ahead *s);
// Returns how many prefetches should wait in the queue of each of `n_parts` partitions.
int decode_ahead_depth(int n_parts);
// Returns how many bytes to fetch at a time, so that the queues of all partitions fit the budget.
size_t decode_ahead_fetch_bytes(const struct decode_ahead *s, int n_parts, size_t budget);
// Returns an empty prefetch, or NULL if the budget has no room for another.
struct input_prefetch *decode_ahead_take(struct decode_ahead *s, size_t budget);
void decode_ahead_offer(struct input_prefetch *l, size_t budget);
// Tells the pool that no further entry of the prefetch will be read.
void decode_ahead_cancel(struct input_prefetch *l);
// Releases the prefetch. Its entries and batches must no longer be used.
void decode_ahead_drop(struct input_prefetch *l);
// Frees the memory of unused prefetches. `s` may be NULL.
void decode_ahead_trim(struct decode_ahead *s);
// Like decode_ahead_trim. If no prefetch is left, it also frees the operators and decoders of each
// worker, whose buffers are as large as the largest record that they have seen.
void decode_ahead_release(struct decode_ahead *s);

// --- decode_ahead_batches.c ---

// Prefetches later records of the batch, as many bytes of them as the last one, `r`, had.
void decode_ahead_cache_records(const struct batch_iter *it, const struct batch_record *r);
// Decodes a prefetch until its end, the `room` limit, an error in a batch, or `stop`. Returns how
// many bytes of its batches that has covered.
size_t decode_ahead_batches(struct decode_ahead_source *s, struct input_prefetch *l);

#endif
