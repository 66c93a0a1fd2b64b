// SPDX-License-Identifier: Apache-2.0
//
// The passes of plan_finish, in the order in which they run. Each relies on the earlier passes.
#ifndef LEAT_PLAN_PLAN_PASSES_H
#define LEAT_PLAN_PLAN_PASSES_H

#include "runtime/plan/plan_type_inference.h"
#include "runtime/plan/plan_errors.h"
#include "runtime/plan/operator_definition.h"

// Finds the tables that each materialized view reads, and rejects writes to such a view.
int plan_pass_view_sources(struct plan *p, struct err *e) LEAT_CHECKED;
// Makes the writers of a table the inputs of its changes().
int plan_pass_writers(struct plan *p, struct err *e) LEAT_CHECKED;
// Checks the edition, and gives its rules to the sources.
int plan_pass_edition(struct plan *p, struct err *e) LEAT_CHECKED;
// Puts each node after its inputs, otherwise in file order, and lists the readers of each port.
int plan_pass_order(struct plan *p, struct err *e) LEAT_CHECKED;
// Gives each stream its field plan and its types, and compiles every expression.
int plan_pass_fields(struct plan *p, struct err *e) LEAT_CHECKED;
// These functions find the outbox table whose rows reach a node, and record which of its columns
// the job reads.
void plan_outbox_follow(const struct plan *p, struct plan_node *n);
int plan_outbox_reads(struct plan *p, const struct plan_node *n, const struct plan_expr *x,
                      struct err *e) LEAT_CHECKED;
int plan_outbox_schema(struct plan *p, const struct plan_node *n, struct err *e) LEAT_CHECKED;
// Sets the names and types of the node's key parts. Must already have run for the node's inputs.
int plan_key_names(struct plan *p, struct plan_node *n, struct err *e) LEAT_CHECKED;
int plan_pass_names(struct plan *p, struct err *e) LEAT_CHECKED;
// Finds or creates the tables of aggregates.
int plan_pass_tables(struct plan *p, struct err *e) LEAT_CHECKED;
// Finds the materialized views over the tables of aggregates, and rejects joins with them.
int plan_pass_view_readers(struct plan *p, struct err *e) LEAT_CHECKED;
// Finds the nodes that changelog rows reach, and rejects those that cannot handle row updates.
int plan_pass_changelog(struct plan *p, struct err *e) LEAT_CHECKED;
// Rejects a plan whose shards would compute other results than one job, and finds the inputs that
// every shard reads whole.
int plan_pass_shards(struct plan *p, struct err *e) LEAT_CHECKED;
// Finds which fields of its sources' registry schemas the job uses.
void plan_pass_uses(struct plan *p);
void plan_pass_constant_keys(struct plan *p);
// Sets plan.copied_null_line.
void plan_pass_copied_nulls(struct plan *p);
void plan_pass_fingerprints(struct plan *p);
void plan_pass_lint(struct plan *p);
// Warns where a null that is computed or passes through Lua would become an output's default.
void plan_lint_nulls(struct plan *p);
// Returns whether the table declares the column as a part of its primary key.
bool plan_is_key_column(struct plan *p, int table, struct bytes column);
bool plan_node_reads_old(struct plan_node *n);
// Warns of results that depend on the order of arrival; a part of plan_pass_lint.
void plan_lint_arrival(struct plan *p);
// Warns of changes() that leave stale rows; a part of plan_pass_lint.
void plan_lint_changes(struct plan *p);
// Warns of reads that may see a row too early or too late; a part of plan_pass_lint.
void plan_lint_table_reads(struct plan *p);
// Warns of deadlines that may fire wrongly; a part of plan_pass_lint.
void plan_lint_deadlines(struct plan *p);

#endif
