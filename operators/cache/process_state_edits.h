// SPDX-License-Identifier: Apache-2.0
//
// In-place updates of large :process states during a step, so that a record pays only for the
// fields that it touches.
//
// A small state is copied into the function and packed again for each record. A large one gets a
// working copy at its first use in a step: a tree (runtime/record/lazy_state_tree.h) that functions
// read field by field. A function never changes the tree; it returns edits
// (scripts/sandbox/lua_state_lazy_table.h).
//
//   record   the edits are applied, and undone if this operator or a later one fails. The tree
//            tracks its packed size, so the record that exceeds STATE_BYTES_MAX is the one to fail.
//   flush    each changed tree is packed into its key's body, in the format of every other state
//   commit   all working copies are freed, as on abort. Until then their memory counts as the
//            operator's, so that a step which accumulates too much ends early.
//
// An entity keeps its working copies beyond the commit (entities/entity_state.h).
//
// While a key has an edited working copy, its cache entry holds an empty state as a placeholder.
// The key's timers and last-use time can then be updated without copying the large state.
//
// Keeping the Lua table itself between records would not work. Changes to a plain table cannot be
// detected, so they could be neither undone nor checked without a full walk; two fields that alias
// one table would stay aliased until the next restart; and a Lua state that runs out of time or
// memory is discarded, with the changes of earlier records.
#ifndef LEAT_OPERATORS_CACHE_PROCESS_STATE_EDITS_H
#define LEAT_OPERATORS_CACHE_PROCESS_STATE_EDITS_H

#include "operators/cache/keyed.h"
#include "runtime/base/hashmap.h"
#include "runtime/record/lazy_state_tree.h"

struct state_edits {
    struct keyed *keyed;
    struct hashmap by_key; // struct working_copy, by the encoded key
    struct arena arena;    // holds the working copies and their trees
    struct arena scratch;  // memory for unpacking one key's state at a time
};

void state_edits_init(struct state_edits *d, struct keyed *k);
// Frees all working copies: at the end of a step, and when the operator closes.
void state_edits_clear(struct state_edits *d);
size_t state_edits_held(const struct state_edits *d);

// Returns a tree for field-by-field access to the state in b, which was unpacked from x. Returns
// NULL if the state is to be copied whole instead; b->state then has its bytes.
struct tree *state_edits_open(struct state_edits *d, struct keyed_entry *x, struct keyed_body *b);
// Applies a Lua call's edits to the state tree and stores b in x. Both are undone if the record
// fails, so the edits must live as long as the record. LEAT_EBUDGET: the state is too large.
int state_edits_edit(struct state_edits *d, struct keyed_entry *x, struct keyed_body *b,
                     const struct fn_keyed *call, struct err *e) LEAT_CHECKED;
// Discards the key's working copy because its whole state is replaced; undone if the record fails.
void state_edits_forget(struct state_edits *d, const struct keyed_entry *x);
// Serializes the edited states into their cache entries. Call it before keyed_flush.
void state_edits_flush(struct state_edits *d);
// Between records: does that without undo, and frees the working copies.
void state_edits_end(struct state_edits *d);

#endif
