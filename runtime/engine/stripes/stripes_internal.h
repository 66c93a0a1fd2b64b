// SPDX-License-Identifier: Apache-2.0
//
// The batches and runners of stripes.h, shared by stripes.c, stripe_rejoin.c and stripe_runner.c.
#ifndef LEAT_ENGINE_STRIPES_STRIPES_INTERNAL_H
#define LEAT_ENGINE_STRIPES_STRIPES_INTERNAL_H

#include <pthread.h>

#include "runtime/engine/dlq/flight.h"
#include "runtime/engine/run/run.h"
#include "runtime/engine/stripes/stripes.h"
#include "runtime/engine/worker_pool.h"

enum { STRIPE_RUNNERS_MAX = STRIPES_MAX / 2, STRIPE_FNS_MAX = 4 };

// An event for a stripe. One record can lead to several, or to none.
struct stripe_input {
    struct stripe_input *next;
    uint32_t place, number; // its record in the batch, and its number among the batch's inputs
    struct event event;
};

struct stripe_output {
    struct stripe_output *next;
    enum plan_port port;
    bool stamps; // tables.stamps when it was emitted
    struct event event;
};

// A timer that has fired, or an input that has outputs. The first three fields give their order.
struct stripe_result {
    uint32_t turn;    // twice the place for a timer before that record, and one more for an input
    int64_t time;     // the timer's, or the input's number
    struct bytes key; // a timer's
    struct stripe_result *next;
    struct stripe_input *input; // NULL for a timer
    struct stripe_output *outputs;
};

// What a batch has for one stripe.
struct stripe_part {
    struct arena input_memory; // the job writes these fields before it seals the batch
    struct stripe_input *inputs, **last_input;
    uint64_t *hashes; // of the inputs' keys
    size_t n_inputs, cap_hashes;
    char padding[64];           // against false sharing
    struct arena result_memory; // the stripe's runner writes these
    struct stripe_result *results;
    int64_t ns, growth; // the CPU time that the part has taken, and the bytes of state it has added
    bool is_pooled;     // a worker has run it
    char more_padding[64];
};

struct stripe_place {
    int64_t watermark; // the source's when the record ran
    int64_t expected;  // run.expected for the record
};

struct stripe_batch {
    int64_t first_watermark;     // the one before the batch
    struct stripe_place *places; // a sealed batch has one more, with the watermark at its end
    size_t n_places, cap_places;
    uint32_t n_inputs;
    int64_t input_bytes;
    bool is_full; // it was sealed for its size
    struct stripe_part parts[STRIPES_MAX];
};

struct stripe_runner {
    struct pool_task task;
    struct stripes *of;
    int first;                         // the stripe that it prefers
    struct fn *copies[STRIPE_FNS_MAX]; // of stripes.fns; NULL on the job's thread
    struct run run;
    struct store store; // it has only `tables`, without operations: using ctx.db fails the stripe
    struct tables tables;
    struct arena arena;
    struct buf key;

    // The part that it is running.
    struct operator *op;
    const struct stripe_batch *batch;
    struct stripe_part *part;
    size_t held;                // the stripe's state before the part
    int64_t room;               // the most that the part may add to that, with its results
    uint32_t place;             // the first place at which a timer may still fire
    struct stripe_input *input; // the running input, until it has a result
    struct stripe_result **last_result;
    struct stripe_output **last_output;
};

struct stripes {
    // These fields do not change while stripes are open.
    struct job *job;
    struct operator *op;              // the job's own operator
    const struct operator_type *type; // its real type
    struct operator_type proxy;       // its type while stripes are open
    struct fn *fns[STRIPE_FNS_MAX];
    int n_fns, n_stripes;
    struct operator *instances[STRIPES_MAX];
    struct stripe_runner *runners[STRIPE_RUNNERS_MAX]; // the first is the job's thread
    int n_runners;
    struct stripe_batch *ring; // NULL until stripes open, and after a trim
    int64_t reserve;           // the room at which they close
    int64_t bytes_max;         // the limit of stripes_in_use

    pthread_mutex_t lock; // guards `schedule`
    pthread_cond_t finished;
    struct stripe_schedule schedule;
    atomic_size_t held[STRIPES_MAX]; // each stripe's state, as of its last part
    atomic_size_t batch_bytes;       // the inputs and results of sealed batches
    char padding[64];
    atomic_bool stops; // the results of running parts are not wanted
    char more_padding[64];

    // Only the job's thread uses the rest.
    bool has_failed;
    bool lacks_copies;   // a function could not be copied
    int64_t copy_limits; // the most memory that the runners' Lua states may use
    size_t held_bytes;   // the operator's memory when the last batch was sealed
    struct stripe_backoff backoff;
    struct stripe_pace pace;
    struct stripe_cost cost;   // that of the last full batch
    int64_t waited_ns;         // since the last rejoin
    int64_t batch_records;     // the size of the open batch
    int64_t n_records;         // since the stripes opened
    struct stripe_batch *open; // the batch that is being filled
    struct flight_id last;     // the last record that was added
    struct run_born born;      // the job's own hooks
    struct buf key;

    // The batch that is being rejoined.
    struct stripe_result *cursors[STRIPES_MAX];
    int first_cursor; // the one with the next result, or -1
    uint32_t turn;
    struct arena arena;
};

// --- stripe_runner.c ---

// Copies an event with all that it points to, except for its topic's name and its field plan.
void stripe_copy_event(struct event *to, const struct event *from, struct arena *a);
// Returns a runner for the job's thread or, with a `budget` for its Lua state, for the pool.
// Returns NULL if the functions cannot be copied.
struct stripe_runner *stripe_runner_new(struct stripes *s, int first, int64_t *budget);
void stripe_runner_free(struct stripe_runner *w);
size_t stripe_runner_bytes(const struct stripe_runner *w);
// Takes a stripe and runs its next part, or returns false. It needs the lock, and releases it
// meanwhile.
bool stripe_runner_work(struct stripe_runner *w);

// --- stripe_rejoin.c ---

// Passes the results and watermarks of a batch to the rest of the plan.
int stripes_rejoin(struct stripes *s, const struct stripe_batch *b, struct err *e) LEAT_CHECKED;
// The proxy's hooks during a rejoin. The first is its `process` for INPUT_SELF.
int stripes_emit_turn(struct stripes *s, struct err *e) LEAT_CHECKED;
int stripes_proxy_watermark(struct operator *o, int64_t w, struct err *e);
int64_t stripes_proxy_due(struct operator *o);

// Prefetches what follows an input or a result in its arena, which another core has used last.
static inline void stripe_prefetch_after(const void *item, bool for_writing)
{
    enum { LINE = 64, FROM = 1024, BYTES = 640 };

    for (const char *p = (const char *)item + FROM; p < (const char *)item + FROM + BYTES;
         p += LINE)
        for_writing ? __builtin_prefetch(p, 1) : __builtin_prefetch(p, 0);
}

// Returns the memory of the stripes' state and of the sealed batches, on any thread.
static inline size_t stripes_in_use(const struct stripes *s)
{
    size_t bytes = atomic_load(&s->batch_bytes);

    for (int i = 0; i < s->n_stripes; i++)
        bytes += atomic_load(&s->held[i]);
    return bytes;
}

static inline struct stripes *stripes_of_proxy(const struct operator *o)
{
    return container_of(o->type, struct stripes, proxy);
}

#endif
