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

enum value_place {
    PLACE_FIELD,  // a field of the record
    PLACE_NESTED, // a field inside one, at any depth
    PLACE_RECORD, // the record itself
    PLACE_KEY,    // a part of its key
    PLACE_STORED, // a field of ctx.state or of a row, at any depth
};

#define REF_ANY BYTES_LIT("$any")      // stands for a name that is computed
#define REF_ITSELF BYTES_LIT("$value") // stands for a whole value, as opposed to its fields

// Where a value is read, and its last name. An element of a list counts as the list.
struct value_ref {
    enum value_place place;
    struct bytes name;
};

typedef void compared_field_cb(void *arg, struct value_ref ref, enum comparison how);

// Calls `each` with the top-level fields of unknown type that the expression orders, or tests for
// equality with a number or its digits. With `is_ordered`, the caller orders the result too.
void expr_compared_fields(const struct expr *x, bool is_ordered, compared_field_cb *each,
                          void *arg);
// Does the same for all values that it reads, of any type.
void expr_compared_refs(const struct expr *x, bool is_ordered, compared_field_cb *each, void *arg);
// Calls `each` with the values that the expression may return unchanged.
void expr_result_refs(const struct expr *x, compared_field_cb *each, void *arg);
// Makes the expression read a time's string as a time where it compares that with a number. It is
// for records with times whose type is not known yet. Call it before the first evaluation.
void expr_compare_times(struct expr *x);
// Tests whether the string is a prefix of a time such as 2026-01-31T12:00:00.
bool expr_begins_iso_time(struct bytes s);

#endif
