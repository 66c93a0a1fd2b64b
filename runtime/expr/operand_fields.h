// SPDX-License-Identifier: Apache-2.0
//
// Finds how an expression uses its fields, by walking its tree.
#ifndef LEAT_EXPR_OPERAND_FIELDS_H
#define LEAT_EXPR_OPERAND_FIELDS_H

#include "runtime/expr/expr.h"

// Returns whether the expression multiplies or divides anything but constants.
bool expr_scales(const struct expr *x);
// Returns whether the expression has this name, such as "$value", even as the start of a path.
bool expr_names_meta(const struct expr *x, const char *name);
// Returns whether the expression calls `function` with anything but constants.
bool expr_calls(const struct expr *x, const char *function);
// Calls `each` with the last name of every path that is the first argument of a call to `function`.
void expr_first_arguments(const struct expr *x, const char *function,
                          void (*each)(void *arg, struct bytes field), void *arg);
// Returns whether the result may be that of a call to `time`, perhaps shifted, whose argument may
// have microseconds. If so, appends the argument's text to `argument`, which may be NULL.
bool expr_cuts_time(const struct expr *x, struct buf *argument);

enum path_use {
    PATH_REQUIRED,    // every evaluation needs its value
    PATH_CONDITIONAL, // another operand decides whether it is read
    PATH_OPTIONAL,    // its absence is tested for, or replaced with a default
};

typedef void path_use_cb(void *arg, const struct path_step *steps, size_t n, enum path_use use);

// Calls `each` for every path. `is_condition`: the result is only tested for truth.
void expr_path_uses(const struct expr *x, bool is_condition, path_use_cb *each, void *arg);

#endif
