// SPDX-License-Identifier: Apache-2.0
//
// Support for operators that store state as packed blocks. Such state is not a cache: it stays in
// memory as a whole, and leaves memory only by being written as rows during a flush.
#ifndef LEAT_ENGINE_STATE_BLOCKS_H
#define LEAT_ENGINE_STATE_BLOCKS_H

#include <stdbool.h>
#include <stddef.h>

struct operator;

// The operator's id and this suffix are the id of the state table that has its blocks.
#define BLOCKS_SUFFIX "/blocks"

// Returns how many bytes the operator may hold after the commit: what the other operators leave of
// the budget, and at least an equal share of it.
size_t operator_memory_allowance(const struct operator *o);
// Scales a limit that suits JOB_CACHE_BYTES down to the job's present cache.
size_t operator_memory_limit(const struct operator *o, size_t bytes);
// Tests whether the running flush belongs to one record, and is undone if that record fails.
// Another flush follows before the commit.
bool operator_flush_may_be_undone(const struct operator *o);

#endif
