// SPDX-License-Identifier: Apache-2.0
//
// The pipelined commit: a second thread writes and syncs step n while the job computes step n + 1.
//
// A pipeline is a store that wraps the real one. While it defers, a call that only writes is copied
// into a queue and returns 0. Every other call first waits for the queue, and then runs directly.
// A step whose commit has been queued is "sealed". Invariants:
//
//   1. The real store gets the same calls in the same order as without a pipeline, from one thread
//      at a time. So a read sees all earlier writes, and a step is still one transaction.
//      Only repeated lookups are left out (lookup_cache.h).
//   2. At most one step is sealed. The next step may be open meanwhile.
//   3. A sealed step has no effect outside the job's memory until it is confirmed as durable: its
//      sources are not told, its outputs are not sent, and the status does not count it. Readers
//      see it through SQLite, which shows a commit only after its sync.
//   4. A step that has written directly (parked records, schemas) is never sealed. So all that
//      must be undone for a failed sealed step is the inputs' positions and operators' caches.
//      The outbox is an exception: the relay counts on its writes only after the commit.
//   5. After a queued call fails, no later call reaches the real store until the abort. The job
//      returns to its last durable commit, and repeats the records without deferring, so that an
//      error is attributed to the same record as without a pipeline.
//
// job_commit.c is the job's side, and step.h has the state table.
//
// The job waits for the writer whenever it reads its file: in ctx.db lookups, in joins with a
// table, and for state that is not in memory. It commits on its own thread once it has caught up,
// in shadow mode, and if a step has outputs and the job is replicated or computes its topics.
// pipeline_suits and the obstacles in step.c have the other cases.
#ifndef LEAT_ENGINE_PIPELINE_PIPELINE_H
#define LEAT_ENGINE_PIPELINE_PIPELINE_H

#include "runtime/base/clock.h"
#include "runtime/engine/store.h"

struct pipeline;

enum pipeline_mode {
    PIPELINE_DIRECT,     // no call is deferred
    PIPELINE_UNTIL_READ, // writes are deferred until a call has had to wait for the queue
    PIPELINE_DEFER,      // writes are deferred
};

// How long a sealed step took to write.
struct pipeline_times {
    int64_t write_ns;  // its begin, its flush and its commit
    int64_t commit_ns; // its commit alone
};

// Tests whether a plan can use a pipeline. Tables that are watched or keep time are read all along.
// If it cannot, the first reason is appended to `why`, which may be NULL.
bool pipeline_suits(const struct plan *p, struct buf *why);
// Returns an aggregate's table with constraints, or NULL. It rules out every shortcut of step.h.
const struct plan_table *pipeline_constrained_table(const struct plan *p);
// Wraps a store, which must outlive the pipeline. For `threaded` see write_queue_new.
struct pipeline *pipeline_new(const struct plan *plan, struct store *inner, struct clock *clock,
                              bool threaded);
void pipeline_free(struct pipeline *p);
struct store *pipeline_store(struct pipeline *p);

// Sets the mode until the step ends. With PIPELINE_DEFER the step's flush begins.
void pipeline_set_mode(struct pipeline *p, enum pipeline_mode mode);
// Tests whether the open step may be sealed (invariant 4).
bool pipeline_can_seal(const struct pipeline *p);
// Queues the commit of the open step. No step may be sealed.
void pipeline_seal(struct pipeline *p, const struct store_commit *c);
// Tests whether pipeline_confirm would return at once.
bool pipeline_is_ready(struct pipeline *p);
// Waits for the commit of the sealed step, and returns whether it is durable.
bool pipeline_confirm(struct pipeline *p, struct pipeline_times *times);
// Frees the queue's memory and thread, if it is empty. Returns the bytes that it does not need
// until the next deferred call.
size_t pipeline_release_queue(struct pipeline *p);
// Resizes the queue between steps, when none is sealed.
void pipeline_limit_queue(struct pipeline *p, size_t bytes);
// Clears the lookup cache. Call it whenever others may use the real store. `p` may be NULL.
void pipeline_forget_lookups(struct pipeline *p);
// Waits for all queued calls, and returns the first error among them since the last abort.
int pipeline_drain(struct pipeline *p, struct err *e);

#endif
