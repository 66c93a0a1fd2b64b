// SPDX-License-Identifier: Apache-2.0
//
// Formats settings for `leat explain`, with helpers for the operators' own explain hooks.
#ifndef LEAT_PLAN_SETTING_EXPLAIN_H
#define LEAT_PLAN_SETTING_EXPLAIN_H

#include "runtime/plan/operator_setting.h"

// Appends the operator with its arguments: "where temperature > 90".
void explain_call(const struct plan *p, const struct plan_node *n, struct buf *out);
// Appends the options that were given, and what the node stores, reads and waits for.
void explain_details(const struct plan *p, const struct plan_node *n, struct buf *out);

void explain_expr(const struct plan_expr *x, struct buf *out);
// Append the names or the expressions of fields, each preceded by a space.
void explain_names(const struct plan_field *f, int n, struct buf *out);
void explain_exprs(const struct plan_field *f, int n, struct buf *out);
void explain_duration(struct buf *out, const char *label, int64_t ms);

#endif
