// SPDX-License-Identifier: Apache-2.0
//
// Puts back the nulls that a function has copied into a table, where Lua has dropped them
// (runtime/plan/effects/moved_nulls.h). In a record they become cleared fields, which set a column
// to NULL and are not published.
#ifndef LEAT_SCRIPTS_HOST_RESTORED_NULLS_H
#define LEAT_SCRIPTS_HOST_RESTORED_NULLS_H

#include "runtime/engine/table.h"
#include "runtime/plan/fn_facts.h"

struct restored_null {
    const struct fn_null_move *move;
    int table; // the index of move->table, or -1
    const struct restored_null *next;
};

// Returns the list for a function of the node, in the plan's arena.
const struct restored_null *restored_nulls_find(struct plan *p, struct plan_node *n, struct fn *f);
// Completes the result and the emitted records of a call that has succeeded.
void restored_nulls_add(const struct restored_null *list, struct fn_call *c);
// Completes the columns that the running call gives to a method of ctx.db.
void restored_nulls_add_columns(const struct restored_null *list, struct fn_call *c, int table,
                                enum table_verb verb, struct value *columns);

#endif
