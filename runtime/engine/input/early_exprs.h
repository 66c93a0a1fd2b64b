// SPDX-License-Identifier: Apache-2.0
//
// Early expressions: the first expressions that a source's records reach, and whose values depend
// on the record alone. The decode-ahead thread (decode_ahead.h) evaluates them, and operator_eval
// later uses the precomputed values. The operators themselves always run on the job's thread.
//
// Early expressions are evaluated in the job's own order, so that the job can consume the values
// sequentially. The list ends at the first expression that needs more than the record, or where the
// plan branches.
//
// A Lua function is early for those records for which its pure copy (fn.h) can compute the result.
// After the function of a :map, the following expressions read that result.
#ifndef LEAT_ENGINE_INPUT_EARLY_EXPRS_H
#define LEAT_ENGINE_INPUT_EARLY_EXPRS_H

#include "runtime/engine/operator.h"

enum { EARLY_EXPRS_MAX = 32 };

struct early_exprs {
    const struct plan_expr *exprs[EARLY_EXPRS_MAX];
    bool filters[EARLY_EXPRS_MAX]; // whether a false or nil result drops the record
    bool tokens[EARLY_EXPRS_MAX];  // whether the result may stay undecoded, for operator_eval_token
    struct fn *copies[EARLY_EXPRS_MAX]; // the pure copy of the expression's function, or NULL
    // For the function of a :map, the field plan of its result; otherwise NULL.
    const struct fieldplan *result_fields[EARLY_EXPRS_MAX];
    struct arena arena; // the expressions that stand for such functions
    int n;
    bool ended; // the list is closed, and further expressions are ignored
};

// The precomputed values that the current record has not consumed yet.
struct early_exprs_known {
    const struct plan_expr *const *exprs;
    const struct value *values;
    int n;
};

void early_exprs_find(struct early_exprs *l, struct run *r, int source);
void early_exprs_deinit(struct early_exprs *l);
// Evaluates the early expressions up to the first that drops the event or is left to the job, and
// returns their number. After an error, which is negative, the event must not be used. One thread
// besides the job's may call this.
int early_exprs_evaluate(const struct early_exprs *l, struct event *ev, struct value *out,
                         struct err *e);

#endif
