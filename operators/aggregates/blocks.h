// SPDX-License-Identifier: Apache-2.0
//
// What accumulators own beside their few bytes inside a group: blocks of the heap, counted, so that
// a cache knows how much it holds.
//
// A record changes an accumulator by changing its bytes (which the caller has remembered for undo),
// by writing into a block it owns (run_undo_bytes first), or by putting another block in the place
// of one: the new one is begun, the old one retired. If the record fails the new one is freed and
// the old one is back; when the step is committed the retired ones are freed.
#ifndef LEAT_OPERATORS_AGGREGATES_BLOCKS_H
#define LEAT_OPERATORS_AGGREGATES_BLOCKS_H

#include "runtime/engine/operator.h"

struct agg_env {
    struct run *run; // the run that undoes changes; NULL when accumulators are used once
    const struct plan_aggregate *spec; // the function that is being called
    size_t bytes;                      // the size of all blocks together
    void **trash;                      // the blocks that were retired in this step
    size_t n_trash, cap_trash;
    struct buf scratch;
    bool tied; // set by a function that has ranked two records as equal
};

// Frees what was retired: the step is committed, or everything is dropped.
void agg_env_clear(struct agg_env *env);
void agg_env_deinit(struct agg_env *env);

// A zeroed block that stays if the record fails, for what is read from state.
void *block_new(struct agg_env *env, size_t n) LEAT_CHECKED;
// A zeroed block that is freed again if the record fails.
void *block_begin(struct agg_env *env, size_t n) LEAT_CHECKED;
// Frees the block when the step is committed; it stays if the record fails. NULL is ignored.
void block_retire(struct agg_env *env, void *block);
void block_free(void *block); // frees the block at once; NULL is ignored

// Calls run_undo_bytes, unless there is no run.
void agg_undo_bytes(struct agg_env *env, void *p, size_t n);

// A kept value is one whose bytes, if it has any, are copied into a block.
int kept_set(struct agg_env *env, struct value *slot, const struct value *v,
             struct err *e) LEAT_CHECKED;
void kept_drop(struct value *v);
int kept_unpack(struct agg_env *env, struct bytes *in, struct value *v) LEAT_CHECKED;

#endif
