// SPDX-License-Identifier: Apache-2.0
//
// Finds the fields whose type decides the result of a comparison in an expression.
#ifndef LEAT_EXPR_COMPARED_FIELDS_H
#define LEAT_EXPR_COMPARED_FIELDS_H

#include "runtime/expr/expr.h"

enum comparison {
    COMPARISON_NONE,
    COMPARISON_ORDER,
    COMPARISON_WITH_NUMBER, // a test for equality
    COMPARISON_WITH_DIGITS, // a test for equality with a string constant such as '7'
    COMPARISON_WITH_TEXT,   // an ordering with a string constant, except the following
    // `at >= '2026-01-31'` or `at < '2026-01-31T12:00:00'`, which is right for a time's text.
    COMPARISON_WITH_TIME_BOUND,
};

typedef void compared_field_cb(void *arg, struct bytes field, enum comparison how);

// Calls `each` with the top-level fields of unknown type that the expression orders, or tests for
// equality with a number or its digits. With `is_ordered`, the caller orders the result too.
void expr_compared_fields(const struct expr *x, bool is_ordered, compared_field_cb *each,
                          void *arg);
// Tests whether the string is a prefix of a time such as 2026-01-31T12:00:00.
bool expr_begins_iso_time(struct bytes s);

#endif
