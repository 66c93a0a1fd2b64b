// SPDX-License-Identifier: Apache-2.0
//
// Checks the promise shards = "by key" against the values that :into, actions and Lua functions
// give to a table's columns. A computed value says nothing, and neither does a field of a source
// that declares no `key`.
#ifndef LEAT_PLAN_LINT_PLAN_LINT_SHARD_ROWS_H
#define LEAT_PLAN_LINT_PLAN_LINT_SHARD_ROWS_H

#include "runtime/plan/plan.h"

// Where the split operators of a job take the values of a column from.
struct column_sources {
    bool has_key;                 // some take the topic's key
    bool may_have_key;            // so may a function, in a call whose row is not known
    const struct plan_node *node; // one that takes something else, or NULL
    int line;
    struct bytes field; // the field that it takes; BYTES_NULL: a constant, or another key
    bool is_constant;
};

// Examines the writes of a column. `is_whole_key` says that it is the table's whole primary key.
struct column_sources plan_column_writes(const struct plan *p, int table, struct bytes column,
                                         bool is_whole_key);
// Examines the writes and the lookups of a column. Under the job's promise, a column that is looked
// up by the topic's key has that key, whichever field fills it.
struct column_sources plan_column_uses(const struct plan *p, int table, struct bytes column,
                                       bool is_whole_key);
// Warns of tables whose rows are shared by several keys; a part of plan_pass_shards.
void plan_lint_shard_rows(struct plan *p);

#endif
