// SPDX-License-Identifier: Apache-2.0
//
// The accumulator interface of aggregate functions. Each function is a `struct agg_function` in a
// file of this directory and a line in operators/operator_registry.c; stddev.c is the one to copy.
// An accumulator is a few bytes inside a group, at 8-byte alignment, and zeroed memory is an empty
// one. All functions skip nil.
//
// merge combines two accumulators of one group, as when two sessions merge. The result does not
// depend on how records were divided between the two, except for float rounding and the order of
// ties.
#ifndef LEAT_OPERATORS_AGGREGATES_AGGREGATES_H
#define LEAT_OPERATORS_AGGREGATES_AGGREGATES_H

#include "operators/aggregates/blocks.h"
#include "runtime/plan/plan_type_inference.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/record/binary_fields.h"

#define AGG_ARGS_MAX 2 // the maximum number of values passed to a function

// How a sliding window updates the result incrementally as values enter and leave
// (operators/windows/sliding_aggregate.c). For some functions that works only while the values in
// the window are of types that can be summed or compared with each other.
enum agg_sliding {
    SLIDES_NOT,      // the function cannot be updated incrementally
    SLIDES_COUNTED,  // `retract` removes a value; the values may be of any types
    SLIDES_SUMMED,   // `retract` removes a value; the values must be numbers whose sum fits
    SLIDES_LEAST,    // the result is the minimum
    SLIDES_GREATEST, // the result is the maximum
    SLIDES_FIRST,    // the result is the earliest value
    SLIDES_LAST,     // the result is the latest value
};

struct agg_type {
    size_t size; // the size of an accumulator, a multiple of 8
    // Adds a value. v[0] is the argument, never nil; a count without an argument gets `true`. If
    // the function sets plan_aggregate.kept or plan_aggregate.fields, v[1] is their value.
    int (*add)(struct agg_env *env, void *acc, const struct value *v, int64_t time, struct err *e);
    int (*merge)(struct agg_env *env, void *acc, const void *other, struct err *e);
    // Returns the result, or null if no value was added. Strings point into `acc` or the arena.
    struct value (*result)(const struct plan_aggregate *spec, const void *acc, struct arena *a);
    int (*pack)(const void *acc, struct buf *out, struct err *e);
    int (*unpack)(struct agg_env *env, void *acc, struct bytes *in); // may fail: LEAT_ECORRUPT
    void (*drop)(void *acc); // frees the accumulator's heap memory; NULL if it never has any
    // Retracts a value that was added at `time`; NULL if retraction is not supported. Returns 0 on
    // success, or 1 if the caller must recompute the result from the remaining values. A function
    // with SLIDES_COUNTED or SLIDES_SUMMED must never return 1.
    int (*retract)(struct agg_env *env, void *acc, const struct value *v, int64_t time,
                   struct err *e);
    // The implementation to use when values may be retracted, or NULL to use this one.
    const struct agg_type *reversible;
    bool carries;  // v[0] is only stored, so it may stay undecoded (record/passthrough_token.h)
    bool timeless; // the result does not depend on the times or the order of the values
    enum agg_sliding sliding;
};

// Starts the `struct setting` initializer of a function's main argument, plan_aggregate.arg. The
// plan's JSON stores that expression separately.
#define AGG_ARGUMENT(text, more_flags)                                                             \
    SETTING(text, EXPR, struct plan_aggregate, arg),                                               \
        .given = SETTING_PLACE(struct plan_aggregate, has_arg),                                    \
        .flags = SETTING_ARGUMENT | SETTING_ALWAYS | SETTING_UNSTORED | (more_flags)

extern const struct setting agg_one_argument[];
// Returns the argument's type as the result type, for functions such as min and first.
const struct type *agg_gives_argument(struct plan *p, const struct plan_aggregate *a);

// Returns the implementation that supports retraction, for changelogs and sliding windows.
const struct agg_type *agg_reversible(const struct agg_type *code);
// Tests whether the function can retract any value without recomputing from the other values.
bool agg_always_retracts(const struct agg_type *code);

extern const struct agg_type agg_exact_sum, agg_exact_avg;

// Orders two arguments of a function with AGG_WANTS_ORDERED. Captured binary data and times are the
// only tokens that such a function gets.
static inline int agg_cmp(const struct value *a, const struct value *b, int *cmp, struct err *e)
{
    return a->type == VALUE_LAZY || b->type == VALUE_LAZY ? binary_cmp(a, b, cmp, e)
                                                          : value_cmp(a, b, cmp, e);
}

// Converts a number to a float. Any other value gives LEAT_ETYPE.
int agg_number(const struct agg_env *env, const struct value *v, double *d,
               struct err *e) LEAT_CHECKED;

#endif
