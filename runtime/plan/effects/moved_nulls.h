// SPDX-License-Identifier: Apache-2.0
//
// Follows a null that a function copies (struct fn_null_move) downstream, to the columns that it is
// written to. Lua drops the null, so such a column would keep its old value.
#ifndef LEAT_PLAN_EFFECTS_MOVED_NULLS_H
#define LEAT_PLAN_EFFECTS_MOVED_NULLS_H

#include "runtime/plan/fn_facts.h"

struct plan;

struct null_fate {
    bool is_restored; // the null is put back after each call
    // A column that keeps its old value without the null. `table` is NULL if there is none.
    const char *table;
    struct bytes column;
};

// `m` belongs to a function of the node, or to the `decide` of one of that entity's commands. A
// null is restored only if that changes a column, and no column refuses it.
struct null_fate plan_null_fate(struct plan *p, struct plan_node *n, const struct fn_null_move *m);

#endif
