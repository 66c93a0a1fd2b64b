// SPDX-License-Identifier: Apache-2.0
//
// Pipelined decoding: a second thread, the decode-ahead thread, decodes input while its job lags.
//
// A job that has fetched batches and knows of more fetches the next ones immediately, and offers
// them to the thread as a prefetch. The thread verifies and decompresses the batches, decodes each
// record to an event and evaluates the plan's early expressions (early_exprs.h). It writes a
// decoded_entry for each batch and record, which the job later uses instead of doing that work.
//
// The job's results cannot depend on the thread, which only precomputes what the job would compute:
//
//   - The thread reads only the prefetch and the plan. The job checks whatever depends on the clock
//     or on earlier records when it takes an entry.
//   - The thread reports no errors. It leaves the record or the batch to the job, which then hits
//     the error itself.
//   - The job never waits. Where the entries end, it decodes by itself and sends the thread on to
//     the next prefetch. So the two share the decoding if that is most of the work.
//
// The thread has the lowest priority, so it runs only on an idle core. It can therefore be delayed
// for long, and shares no lock with the job: a prefetch has one atomic state.
//
//   state     the job                           the decode-ahead thread
//   FREE      takes it: HELD
//   HELD      fetches into it; offers: OFFERED
//             reads its entries; drops: FREE
//   OFFERED   cancels: HELD; drops: FREE        starts on the oldest: DECODING
//   DECODING  cancels: asks it to stop          finishes: HELD
//             drops: DROPPED
//   DROPPED                                     finishes: FREE
//
// A record may crash the process on this thread, and crash recovery would then blame the record
// that the job was running. So the crash marker (flight.h) also names the prefetch being decoded,
// and after a restart decode-ahead stays off until the job has read that far by itself (suspect.c).
#ifndef LEAT_ENGINE_INPUT_DECODE_AHEAD_H
#define LEAT_ENGINE_INPUT_DECODE_AHEAD_H

#include <stdatomic.h>

#include "runtime/engine/dlq/flight.h"
#include "runtime/engine/job.h"
#include "runtime/engine/input/early_exprs.h"
#include "runtime/record/batch.h"

struct input_source;
struct decode_ahead;

// A job with more input partitions than this does not decode ahead: the fetches would be too small.
enum { DECODE_AHEAD_PARTITIONS_MAX = 64 };

enum decoded_entry_kind {
    DECODED_BATCH,  // the start of a record batch, verified and decompressed
    DECODED_RECORD, // a record whose value the job must still decode
    DECODED_EVENT,  // a record that is decoded into an event
};

struct decoded_entry {
    const struct decoded_entry *next;
    enum decoded_entry_kind kind;
    int n_values; // the number of early expressions that were evaluated
    union {
        struct {
            struct batch_iter iter; // the batch's iterator, positioned at its first record
            const uint8_t *batch;   // the start of the batch in the prefetch
        };
        struct {
            struct batch_record record;
            struct event event;
            struct value time; // the value of the source's `time` expression
        };
    };
    struct value values[]; // the values of the early expressions
};

// What the decode-ahead thread knows about a source. The job's thread also reads the field `early`.
struct decode_ahead_source {
    struct input_source *input; // a copy of the source, with this thread's own schema decoders
    bool decodes; // whether to decode values; false if the event time needs Lua or the clock
    struct early_exprs early;
};

// Whole batches of one partition, fetched ahead of the job.
struct input_prefetch {
    // The job's thread sets these fields before it hands the prefetch to the decoding thread.
    struct buf data;      // the fetched bytes; the job borrows this buffer while it reads them
    struct bytes batches; // the record batches in `data`
    int source;
    int32_t partition;
    int64_t from, next; // the offset that was fetched from, and the next offset to fetch
    size_t room;        // the byte limit for decoded entries; decoding stops there

    atomic_int state;
    atomic_uint_fast64_t ticket; // the order in which prefetches were handed to the thread
    atomic_bool stop;

    // Padding against false sharing: the decode-ahead thread writes the fields below.
    char padding[64];
    atomic_size_t n_entries; // the number of decoded entries that the job's thread may read
    const struct decoded_entry *first;
    struct arena arena;
};

// Returns why the source's records are never decoded ahead, or NULL.
const char *decode_ahead_obstacle(const struct plan_source *s);
// Returns NULL if decode-ahead is off (SCOUT_NEVER). The thread starts with the first prefetch.
// `sources`, their schemas and `page` must outlive the result.
struct decode_ahead *decode_ahead_new(enum job_scouting how, const struct input_source *sources,
                                      int n_sources, struct run *run, struct flight *page);
// Stops the thread and frees `s`, which may be NULL. All prefetches must have been dropped.
void decode_ahead_free(struct decode_ahead *s);
const struct early_exprs *decode_ahead_exprs(const struct decode_ahead *s, int source);
// Returns true in the test mode where the decoding thread decodes every fetch while the job waits.
bool decode_ahead_is_awaited(const struct decode_ahead *s);
// Returns how many bytes to fetch per partition so that the decoded records fit the memory limit.
size_t decode_ahead_fetch_bytes(const struct decode_ahead *s, int n_parts);
// Returns an empty prefetch for one of `n_parts` partitions, or NULL if none is available.
struct input_prefetch *decode_ahead_take(struct decode_ahead *s, int n_parts);
void decode_ahead_offer(struct decode_ahead *s, struct input_prefetch *l);
// Tells the thread that no further entry of the prefetch will be read.
void decode_ahead_cancel(struct input_prefetch *l);
// Releases the prefetch. Its entries and batches must no longer be used.
void decode_ahead_drop(struct input_prefetch *l);
// Frees the memory of unused prefetches. `s` may be NULL.
void decode_ahead_trim(struct decode_ahead *s);

// --- decode_ahead_batches.c ---

// The amount of a prefetch that was decoded, counting whole batches only.
struct decode_ahead_yield {
    size_t batch_bytes, entry_bytes;
};

// Decodes a prefetch until its end, the `room` limit, an error in a batch, or `stop`.
struct decode_ahead_yield decode_ahead_batches(const struct decode_ahead_source *s,
                                               struct input_prefetch *l);

#endif
