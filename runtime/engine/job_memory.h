// SPDX-License-Identifier: Apache-2.0
//
// Applies a job's share of the server's memory budget (base/memory_budget.h) to its caches and
// steps. The job renews it on its own thread, before each step and after each turn:
//
//   activity   event                                          action                next
//   any        a step begins with a backlog, or fills up                            LAGGING
//   LAGGING    2 s without that                                                     STEADY
//   STEADY     30 s without work                              free pages, buffers   IDLE
//   IDLE       a step begins, or a turn works                                       STEADY
//   any        the share has shrunk                           evict down to it      the same
//   any        resident state (state_blocks.h) stays above    spill it, in small    the same
//              the share                                      steps or between them
//   STEADY     the stored resident state is too large to load renew, and try again; LAGGING
//                                                             else spill from disk
//
// No step runs before the stored state fits. Each slice that is spilled is a transaction which
// leaves valid state, so a crash or a stop may come between any two.
//
// A step ends when its state in memory reaches about half of the job's share, or has grown by
// JOB_STEP_BYTES since the last commit. While the page cache saves no reads, it may borrow up to
// LENT_BYTES_MAX more. A job whose commits each rewrite more than twice its page cache gains more
// from larger steps than from a pipelined commit, so they also get the write queue's memory.
#ifndef LEAT_ENGINE_JOB_MEMORY_H
#define LEAT_ENGINE_JOB_MEMORY_H

#include "runtime/engine/job.h"

struct db;

struct job_memory_host {
    struct db *db; // the store's connection, with its page cache (db/db_page_cache_sizing.h)
    int64_t cache_limit;
    void (*cache_set_limit)(struct db *db, int64_t bytes);
    int64_t (*cache_used)(struct db *db);
    void (*cache_release)(struct db *db);

    size_t (*script_bytes)(const struct plan *p); // returns the size of the Lua heap
    void (*wake)(void *arg);                      // has the job turned soon
    void *arg;
};

// Puts a job under the budget, before its first turn. Any other job keeps its limits.
void job_memory_open(struct job *j, const struct job_memory_host *host);
void job_memory_close(struct job *j);
// Before a step: spills a slice of stored state that is too large to load. Returns 1 if the job
// must be turned again instead of taking the step.
int job_memory_fit(struct job *j, struct err *e) LEAT_CHECKED;
// In a turn without a step: spills a slice of the resident state that exceeds the share, if there
// is any. After an error, the caller aborts.
int job_memory_spill(struct job *j, struct err *e) LEAT_CHECKED;
// Returns the most memory that the step may borrow from the page cache and the write queue.
size_t job_memory_begin_step(struct job *j);
// Returns the milliseconds after which the job needs another turn, to give memory back.
int64_t job_memory_end_turn(struct job *j, bool worked);

// Return the job's known use and its share, on any thread.
int64_t job_memory_used(const struct job *j);
int64_t job_memory_share(const struct job *j);

#endif
