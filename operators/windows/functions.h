// SPDX-License-Identifier: Apache-2.0
//
// All aggregate functions of one node: their arguments, and their accumulators as one contiguous
// block.
#ifndef LEAT_OPERATORS_WINDOWS_FUNCTIONS_H
#define LEAT_OPERATORS_WINDOWS_FUNCTIONS_H

#include "operators/aggregates/aggregates.h"

struct functions {
    struct operator *op;
    const struct plan_aggregate *specs;
    int n;
    const struct agg_type **types;
    size_t *at;   // the byte offset of each function's accumulator
    size_t bytes; // the size of all accumulators together
    bool drops;   // whether any accumulator has heap memory to free
    int n_args;
    int *arg_at;        // each function's index in `args`; equal expressions share one
    bool *evaluates;    // false for a function that shares an earlier one's argument
    uint8_t *uses;      // per argument: flags for whether functions store it or compute with it
    struct value *args; // the argument values for the current record
    struct agg_env env;
    struct cut_times *cuts; // for each function; NULL unless one ranks records by time(x)
};

void functions_open(struct functions *f, struct operator *o);
void functions_close(struct functions *f);

// Evaluates the arguments over the event, into f->args.
int functions_eval(struct functions *f, struct event *ev, struct err *e) LEAT_CHECKED;
// Returns function i's arguments: a copy in `room` if the function needs the first one decoded.
const struct value *functions_decode(const struct functions *f, int i, const struct value *arg,
                                     struct value room[AGG_ARGS_MAX]);

static inline const struct value *functions_arg(const struct functions *f, int i,
                                                const struct value *args,
                                                struct value room[AGG_ARGS_MAX])
{
    const struct value *arg = &args[f->arg_at[i]];

    return arg->type != VALUE_LAZY ? arg : functions_decode(f, i, arg, room);
}

// Lists the expressions that functions_eval evaluates for every record (operator_type.arguments).
int functions_arguments(const struct functions *f, struct operator_argument *out, int max);
// Adds a record's arguments to `acc`. The caller must have saved the bytes of `acc` for rollback.
int functions_add(struct functions *f, void *acc, const struct value *args, int64_t time,
                  struct err *e) LEAT_CHECKED;
// Retracts arguments that were added before. Returns 1 if some function must be recomputed.
int functions_retract(struct functions *f, void *acc, const struct value *args, int64_t time,
                      struct err *e) LEAT_CHECKED;
int functions_merge(struct functions *f, void *acc, const void *other, struct err *e) LEAT_CHECKED;
void functions_results(const struct functions *f, const void *acc, struct value *out,
                       struct arena *a);
int functions_pack(const struct functions *f, const void *acc, struct buf *out,
                   struct err *e) LEAT_CHECKED;
// Deserializes into zeroed accumulators. The caller must free them even after LEAT_ECORRUPT.
int functions_unpack(struct functions *f, void *acc, struct bytes *in) LEAT_CHECKED;
void functions_drop(const struct functions *f, void *acc);

// Copies packed accumulators from `in`, and inserts an empty one for each flag in `is_new`.
int functions_widen(const struct plan_node *n, const bool *is_new, struct bytes *in,
                    struct buf *out) LEAT_CHECKED;
// Does the same for packed arguments. A new function gets nil, unless it shares an old argument.
int functions_widen_arguments(const struct plan_node *n, const bool *is_new, struct bytes *in,
                              struct buf *out) LEAT_CHECKED;
// Copies packed accumulators from `in`, apart from those flagged in `is_lost`.
int functions_narrow(const struct plan_node *n, const bool *is_lost, struct bytes *in,
                     struct buf *out) LEAT_CHECKED;
// Does the same for packed arguments. One stays if any remaining function shares it.
int functions_narrow_arguments(const struct plan_node *n, const bool *is_lost, struct bytes *in,
                               struct buf *out) LEAT_CHECKED;

#endif
