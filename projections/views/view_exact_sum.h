// SPDX-License-Identifier: Apache-2.0
//
// An exact, retractable sum with the rules of SQL's sum, total and avg. The result depends only on
// the values that remain, not on their order or on those that were subtracted again.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_EXACT_SUM_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_EXACT_SUM_H

#include "projections/views/compile/group_stage.h"
#include "projections/views/view_rows.h"

// All zeros is the empty sum.
struct view_sum {
    int64_t n, floats;   // the values that are not NULL, and those of them that are no integers
    int64_t infinite[2]; // the positive and the negative infinities among the floats
    uint64_t low, high;  // the sum of the integers, in two's complement
    int64_t *limbs;      // the sum of the finite floats; NULL before the first
};

// Adds a value if `sign` is 1, and subtracts it if `sign` is -1.
void view_sum_add(struct view_sum *s, sqlite3_value *v, int sign);
// Adds a sum that view_sum_pack has written. Returns false if the bytes are anything else.
bool view_sum_add_packed(struct view_sum *s, struct bytes packed);
void view_sum_pack(const struct view_sum *s, struct buf *out);
// Gets the result of GROUP_SUM, GROUP_TOTAL or GROUP_AVG. Returns false on integer overflow.
bool view_sum_result(const struct view_sum *s, enum group_function f, struct view_cell *out);
void view_sum_deinit(struct view_sum *s);

// Registers VIEW_FN_SUM, VIEW_FN_TOTAL, VIEW_FN_AVG and VIEW_FN_SUM_STATE.
int view_sum_functions_install(struct db *db, struct err *e) LEAT_CHECKED;

#endif
