// SPDX-License-Identifier: Apache-2.0
//
// Calls of `decide` and `evolve` on an entity's state. By definition a call copies the whole
// state, and `evolve` stores all of it again. A large state is instead read and edited in a working
// copy (cache/process_state_edits.h), with the same result:
//
//   - The round trip through Lua normalizes what the previous event has stored; for example, it
//     sorts the fields of `e.data`. So those values make that trip before the next `evolve`.
//   - If the fields that were not loaded may matter (spellings.h, fn_entity.has_holes), the call is
//     repeated with a whole copy. Neither function has side effects.
//
//   at                  the working copies are
//   a failed record     rolled back
//   a flush             packed into their cache entries
//   a commit            kept, unless they are too many or too large
//   an abort, a shrink  freed; a job shrinks when it exceeds its share of memory, or becomes idle
//
// A call costs as much as the whole state if it visits the state with `pairs`, `copy` or `with`,
// takes `#` of a table with holes, or the large table has a null field. It also does if the state
// and the call have one value in two forms, such as 1.5 and 1.50 or one time with two offsets, or
// if it calls `dec` on a float that the state spells like 1.50. Declaring such fields as decimals
// avoids that.
#ifndef LEAT_OPERATORS_ENTITIES_ENTITY_STATE_H
#define LEAT_OPERATORS_ENTITIES_ENTITY_STATE_H

#include "operators/cache/process_state_edits.h"
#include "runtime/plan/entities/fn_entity.h"

struct entity_states {
    struct state_edits edits;
    struct hashmap large; // struct large_state, by the encoded id
    struct buf packed;
    bool fast; // whether the fast path "entity_state" is on
};

// One entity, during a record.
struct entity_state {
    struct entity_states *all;
    struct keyed_entry *entry;
    struct keyed_body body;
};

void entity_states_init(struct entity_states *all, struct keyed *k);
// Frees the working copies. It must precede any removal of cache entries.
void entity_states_clear(struct entity_states *all);
// Call it before keyed_committed.
void entity_states_committed(struct entity_states *all);

int entity_state_find(struct entity_states *all, struct bytes id, struct entity_state *out,
                      struct err *e) LEAT_CHECKED;
size_t entity_state_size(struct entity_state *s);
// Gives the whole state, or the initial one.
int entity_state_value(struct entity_state *s, struct value *out, struct err *e) LEAT_CHECKED;
// Calls `decide`, which is a function of the operator `o`.
int entity_state_decide(struct entity_state *s, struct operator *o, struct fn *decide,
                        struct event *ev, struct fn_entity *call, struct err *e) LEAT_CHECKED;
// Calls `evolve`, and stores s->body with the new state.
int entity_state_evolve(struct entity_state *s, struct event *ev, struct err *e) LEAT_CHECKED;
// Calls `evolve` on a packed state outside the cache, which is empty before the first event.
int entity_state_fold(struct entity_states *all, struct buf *state, struct event *ev,
                      struct err *e) LEAT_CHECKED;

#endif
