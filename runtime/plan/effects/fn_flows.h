// SPDX-License-Identifier: Apache-2.0
//
// Where the values go that a user function passes on unchanged (fn_facts.flows).
#ifndef LEAT_PLAN_EFFECTS_FN_FLOWS_H
#define LEAT_PLAN_EFFECTS_FN_FLOWS_H

#include "runtime/expr/compared_fields.h"

enum flow_target {
    FLOW_RESULT,  // what the function returns or emits
    FLOW_OPTIONS, // the options of ctx:emit
    FLOW_ROW,     // a row that it writes, or an argument of its SQL
    FLOW_INNER,   // ctx.state, or any table inside another
    FLOW_ORDERED, // an operand of an ordering
};

struct fn_flow {
    struct value_ref from;
    enum flow_target target;
    struct bytes to;     // a field of the target, REF_ANY or REF_ITSELF
    struct bytes table;  // FLOW_ROW: the table's name, or REF_ANY
    enum comparison how; // FLOW_ORDERED
};

#endif
