// SPDX-License-Identifier: Apache-2.0
//
// Finds the columns of each source that reach a comparison or an aggregate as they came, and whose
// type the plan does not know. The source knows it, and whether its text sorts by value.
#ifndef LEAT_PLAN_EFFECTS_PLAN_COMPARED_COLUMNS_H
#define LEAT_PLAN_EFFECTS_PLAN_COMPARED_COLUMNS_H

#include "runtime/plan/plan.h"
#include "runtime/plan/schemas/plan_name_list.h"

struct compared_columns {
    const struct name_list *compared;        // ordered, summed, or in `equated`
    const struct name_list *equated;         // tested for equality with a number
    const struct name_list *with_digits;     // see COMPARISON_WITH_DIGITS
    const struct name_list *with_text;       // see COMPARISON_WITH_TEXT (expr/compared_fields.h)
    const struct name_list *with_time_bound; // see COMPARISON_WITH_TIME_BOUND
    const struct name_list *in_expressions;  // compared by an operator, `least` or `greatest`
    const struct name_list *in_functions;    // ordered by a Lua function
    const struct name_list *stored_as_text;  // stored in a column of type text or any
    const struct name_list *stored_verbatim; // of those, in a text column or in a key
};

// Returns an entry for each node, in `a`. The plan is not changed, so any thread may call this.
// With `only_expressions`, it finds only the fields that reach an expression in their own record.
// Otherwise it finds all that may (copied_columns.h), and a list can have REF_ANY or COPIED_KEY.
const struct compared_columns *plan_compared_columns(const struct plan *p, bool only_expressions,
                                                     struct arena *a);

#endif
