// SPDX-License-Identifier: Apache-2.0
//
// The semantic actions with which the type checker's parser builds a syntax tree (sql_tree.h).
// Parsing an expression pushes one node on a stack, and the rule that contains it pops it. Unless
// typer.tree is set, every action returns at once.
#ifndef LEAT_PROJECTIONS_SQL_SQL_TREE_RECORD_H
#define LEAT_PROJECTIONS_SQL_SQL_TREE_RECORD_H

#include "projections/sql/sql_tree.h"
#include "projections/sql/sql_types_internal.h"

struct sql_recorder {
    struct sql_expr **stack;
    int n, cap;
    struct sql_select *last; // the SELECT that ended most recently
    int aliases;             // the number of FROM items so far
    const struct jobtable *const *tables;
    int n_tables;
    bool allows_recursion; // see sql_tree_parse_recursive
    bool loses_hints;      // see struct sql_select
};

// --- expressions ---

// Returns the height of the stack.
int tree_mark(const struct typer *t);
// Replaces the nodes above `mark` with one that has them as arguments. Returns it, or NULL.
struct sql_expr *tree_reduce(struct typer *t, int mark, enum sql_expr_kind kind, const char *op);
// Like tree_reduce, where `op` is the text of the tokens from `from` to the current one.
void tree_reduce_text(struct typer *t, int mark, enum sql_expr_kind kind, size_t from);
// Reduces an infix or postfix operation, whose operator begins at token `sign`.
void tree_operator(struct typer *t, int mark, size_t sign);
// Reduces a call. Its name is at token `from`.
void tree_call(struct typer *t, int mark, size_t from);
// These two complete the call on top of the stack. tree_filter first pops the condition.
void tree_filter(struct typer *t);
void tree_over(struct typer *t, struct sql_over *over);
// Pushes a node of the given kind for the SELECT that has just ended.
void tree_subquery(struct typer *t, enum sql_expr_kind kind);
// Pushes the column or result that a name was resolved to.
void tree_name(struct typer *t, const char *table, const struct sql_item *found);
void tree_string(struct typer *t, const char *text);
struct sql_expr *tree_pop(struct typer *t);
// Gives up on SQL that can be typed but has no tree. `what` is a noun phrase.
void tree_refuse(struct typer *t, const char *what);
void tree_lose_hint(struct typer *t);

// --- clauses ---

void tree_begin_select(struct typer *t);
void tree_end_select(struct typer *t, struct sql_select *s);
void tree_begin_core(struct typer *t, enum sql_set_op op);
// Pops the expression of result column `x`, unless it came from `*`, and adds it to the core.
void tree_result(struct typer *t, struct sql_item *x, bool star);
void tree_group_term(struct typer *t, const struct sql_item *x);
// Pops the ORDER BY term `x`, whose direction follows it in the tokens. It belongs to `over`, or
// to the current SELECT if that is NULL.
void tree_order_term(struct typer *t, const struct sql_item *x, struct sql_over *over);
void tree_partition_term(struct typer *t, struct sql_over *over);
// Parses the ORDER BY terms of a compound SELECT.
void tree_compound_order(struct typer *t, const struct sql_results *r);
// Applies the column list of a CTE that has just ended.
void tree_cte(struct typer *t, struct sql_cte *c);
// Lets the further parts of a CTE refer to its first part, if recursion is allowed.
void tree_cte_anchor(struct typer *t, struct sql_cte *c);

// Returns the table that the tree resolves `name` to, or NULL.
const struct jobtable *tree_table(const struct typer *t, const char *name);
// Adds a FROM item for `r`, whose fields are known. `mark` is below a function's arguments.
void tree_from(struct typer *t, struct sql_relation *r, enum sql_from_kind kind, int mark);
// Pops a condition and adds it to the ON of the latest FROM item.
void tree_on(struct typer *t);
// Adds the condition of USING for one column.
void tree_using(struct typer *t, struct sql_item *left, const struct sql_item *right);

#endif
