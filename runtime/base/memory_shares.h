// SPDX-License-Identifier: Apache-2.0
//
// Weighted fair shares of the server's memory budget, as pure functions. All sizes are in bytes.
//
//   budget ── less headroom, and what no share covers ──► pool ── by activity ──► share ──► limits
#ifndef LEAT_BASE_MEMORY_SHARES_H
#define LEAT_BASE_MEMORY_SHARES_H

#include <stdint.h>

enum {
    MEMORY_SHARE_MIN = 1 << 20, // every job gets this much, even from an empty pool
    // A share in which steps and buffers have their full size. What a job gets beyond it is for
    // state and pages that stay in memory.
    MEMORY_SHARE_ROOMY = 256 << 20,
};

// How busy a job is. The value is the job's weight.
enum memory_activity { MEMORY_IDLE = 1, MEMORY_STEADY = 4, MEMORY_LAGGING = 32 };

struct memory_demand {
    enum memory_activity activity;
    int64_t weights; // the sum over all jobs, including this one
    int64_t taken;   // what the other jobs claim at present
    int64_t spare;   // what they leave unclaimed of their fair shares
};

// The limits within a share. They add up to more than the share, because no job reaches them all.
struct memory_limits {
    int64_t pages;   // the page cache of the job database
    int64_t step;    // state, buffered rows and queued writes during a step
    int64_t cache;   // the part of `step` that stays between steps
    int64_t growth;  // the most that one step adds, which bounds its duration and its commit
    int64_t queue;   // the part of `step` for queued writes
    int64_t input;   // the fetch buffers of all partitions
    int64_t outputs; // the records that a step publishes
    int64_t sinks;   // the windows of all HTTP sinks
    bool decodes_ahead;
};

// Returns the budget of a server that sets none. The rest is left to the kernel's file cache, and
// outside of a cgroup to other programs.
int64_t memory_default_budget(int64_t cgroup_limit, int64_t machine);
// Returns the next size of the pool, given the resident memory that no share covers. The pool
// shrinks at once and grows gradually, so that a recurring peak finds room.
int64_t memory_next_pool(int64_t pool, int64_t budget, int64_t uncovered);
// Returns the part of a share that a job may fill before it renews the share, given what it holds.
int64_t memory_claim(int64_t share, int64_t cached);
// Returns a job's share. Only the minimum can exceed what the others leave of the pool.
int64_t memory_share(int64_t pool, struct memory_demand d);
struct memory_limits memory_limits_of(int64_t share);

#endif
