// SPDX-License-Identifier: Apache-2.0
//
// What the pipeline's wrappers of `store`, `tables` and `states` share.
#ifndef LEAT_ENGINE_PIPELINE_PIPELINE_INTERNAL_H
#define LEAT_ENGINE_PIPELINE_PIPELINE_INTERNAL_H

#include "runtime/engine/pipeline/lookup_cache.h"
#include "runtime/engine/pipeline/pipeline.h"
#include "runtime/engine/pipeline/write_queue.h"

struct pipeline {
    struct store store, *inner;
    struct tables tables;
    struct states states;
    // The wrappers' functions, which are NULL where the real store's are.
    struct store_ops store_ops;
    struct tables_ops tables_ops;
    struct states_ops states_ops;
    struct arena handles; // the wrappers of actions and states
    struct clock *clock;
    struct write_queue *queue;
    struct lookup_cache lookups;
    bool caches_lookups; // false if an aggregate has a table, which it writes through its state

    enum pipeline_mode mode;
    int depth;           // the direct calls in progress; their callbacks defer nothing
    bool wrote_directly; // whether the open step has made a write that cannot be deferred
    int64_t ticket;      // the sealed step's place in the queue; 0: no step is sealed
    int64_t outbox_waiting, parked; // the real store's counts, as of the end of the queue
    // The ids of the next outbox batch and of its commit. 0: only the real store knows them.
    int64_t next_batch_id, commit_id;

    // Written by queued calls. The job reads `sealed` and what follows it only after the ticket.
    int64_t begin_ns, flush_started;
    struct pipeline_times sealed;
    size_t spare_bytes;
    bool rewrites_pages;
    int appended_percent;
};

static inline bool pipeline_defers(const struct pipeline *p)
{
    return p->mode != PIPELINE_DIRECT && p->depth == 0 && p->tables.trace == NULL;
}

// Returns TABLES_REDO if a deferred call is known to have failed. Its own error must not be taken
// for that of the present record, so only pipeline_drain returns it.
int pipeline_check(const struct pipeline *p, struct err *e);
// Waits for the queue before a direct call. After 0, pipeline_leave must follow the call.
int pipeline_enter(struct pipeline *p, struct err *e);
// Ends a direct call, and returns `rc`.
int pipeline_leave(struct pipeline *p, int rc);

// The body of a wrapper that makes `call` directly.
#define PIPELINE_DIRECTLY(p, call, e)                                                              \
    (pipeline_enter(p, e) != 0 ? TABLES_REDO : pipeline_leave(p, call))

// Sets the wrapper's function `name`, if the real interface has it.
#define PIPELINE_WRAP(ops, inner, name, wrapper)                                                   \
    ((ops)->name = (inner)->name != NULL ? (wrapper) : NULL)

// Copies n values into the queue, for the write that was added last. NULL stays NULL.
struct value *pipeline_copy_values(struct pipeline *p, const struct value *values, int n);
// Copies bytes in the same way. BYTES_NULL stays BYTES_NULL.
struct bytes pipeline_copy_bytes(struct pipeline *p, struct bytes b);

// Copies the fields that the engine sets to the real tables. The queue must be empty.
void pipeline_update_tables(struct pipeline *p);

void pipeline_wrap_store(struct pipeline *p);
void pipeline_wrap_tables(struct pipeline *p);
void pipeline_wrap_states(struct pipeline *p);

#endif
