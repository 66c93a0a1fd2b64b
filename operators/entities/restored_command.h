// SPDX-License-Identifier: Apache-2.0
//
// The internal command by which a restore repeats an erasure. Its value is an item of a list
// (runtime/jobs/erasure/erasure_list.h), and has the events that `decide` would otherwise give.
#ifndef LEAT_OPERATORS_ENTITIES_RESTORED_COMMAND_H
#define LEAT_OPERATORS_ENTITIES_RESTORED_COMMAND_H

#include "runtime/plan/entities/fn_entity.h"

// Returns a command without `decide`, whose idempotency key is the erasure's id.
struct entity_command restored_command_read(const struct value *item, struct arena *a);
// Adds the events to the call, and gives the last one's EVENT_HEADER_ERASE.
int restored_command_events(const struct value *item, struct fn_entity *call, struct bytes *erasure,
                            struct arena *a, struct err *e) LEAT_CHECKED;

#endif
