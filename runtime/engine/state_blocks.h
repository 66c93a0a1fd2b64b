// SPDX-License-Identifier: Apache-2.0
//
// Support for resident state: packed blocks, and timers and sessions without index rows. Such state
// is not a cache. It stays in memory as a whole, and can leave only after it has been spilled: by a
// flush, or by the operator's `spill` if it is too large to load. Both write a slice at a time.
//
// Steps stay small while the excess is spilled. A job without records spills between steps, which
// advances no watermark. Jobs with large resident state load it one at a time.
#ifndef LEAT_ENGINE_STATE_BLOCKS_H
#define LEAT_ENGINE_STATE_BLOCKS_H

#include <stddef.h>

struct operator;

// The operator's id and this suffix are the id of the state table that has its blocks.
#define BLOCKS_SUFFIX "/blocks"

// Returns how many bytes the operator may hold after the commit: what the other operators leave of
// the budget, and at least an equal share of it.
size_t operator_memory_allowance(const struct operator *o);
// Scales a limit that suits JOB_CACHE_BYTES down to the job's present cache.
size_t operator_memory_limit(const struct operator *o, size_t bytes);
// Like operator_memory_limit, but also scales up, with a job's share of the server's budget.
size_t operator_resident_limit(const struct operator *o, size_t bytes);
// Returns the most resident state that the operator may load at the job's start.
size_t operator_load_limit(const struct operator *o);
// Returns how much resident state one call of `spill` loads.
size_t operator_spill_limit(const struct operator *o);
// Reports that the flush has left a part of what it should spill to the next one.
void operator_spills_more(struct operator *o);
// Tests whether the operator is writing between steps, when it must leave results as they are.
bool operator_only_spills(const struct operator *o);
// Tests whether the running flush belongs to one record, and is undone if that record fails.
// Another flush follows before the commit.
bool operator_flush_may_be_undone(const struct operator *o);

#endif
