// SPDX-License-Identifier: Apache-2.0
//
// What the warnings about reads of tables and of views have in common.
#ifndef LEAT_PLAN_LINT_PLAN_LINT_TABLE_READS_H
#define LEAT_PLAN_LINT_PLAN_LINT_TABLE_READS_H

#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan.h"

// Returns whether a function of the node calls ctx.db:sql, and so counts as a reader of all tables.
bool plan_node_uses_sql(struct plan_node *n);
// Returns whether the node writes only rows whose primary key has the record's key.
bool plan_writes_own_rows(struct plan *p, const struct plan_node *n, int table);
// Returns whether a call of the node copies each part of a :by's key from the record's fields into
// the primary key.
bool plan_row_copies_key(struct plan *p, const struct plan_node *n, int table,
                         const struct fn_row *r);

#endif
