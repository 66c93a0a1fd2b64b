// SPDX-License-Identifier: Apache-2.0
//
// Field-based data flow: finds the sources' columns of which a value may be an unchanged copy.
// Unlike lineage.h, it ends where a value is computed or converted, and passes all that keeps one
// for later: aggregates, keys, ctx.state, and the columns of tables that keep a string as it is.
//
// A nested or stored value is known only by its last name, so the search errs towards more columns.
#ifndef LEAT_PLAN_EFFECTS_COPIED_COLUMNS_H
#define LEAT_PLAN_EFFECTS_COPIED_COLUMNS_H

#include "runtime/expr/compared_fields.h"
#include "runtime/plan/plan.h"

#define COPIED_KEY BYTES_LIT("$key") // stands for the columns of a source's key

struct copy_search {
    const struct plan *plan;
    struct arena *arena;
    // Receives a name, REF_ANY or COPIED_KEY.
    void (*found)(void *arg, const struct plan_node *source, struct bytes column);
    void *arg;
    struct copy_step *steps; // the search's own list of what it has to follow
};

// Finds the origins of a value that the node reads.
void copied_columns_of_value(struct copy_search s, struct plan_node *n, struct value_ref ref);
// Finds the origins of what the job stores in a table's column.
void copied_columns_of_table(struct copy_search s, int table, struct bytes column);

#endif
