// SPDX-License-Identifier: Apache-2.0
//
// An abstract syntax tree of a SELECT with resolved names, recorded by the type checker's parser,
// and a printer that turns any part of it back into SQL.
//
// The tree holds no references to tokens, so callers may copy, change and build nodes. It is
// normalized:
//
//   - CTEs and plain views are derived tables; all uses of one CTE share one sql_select.
//   - `*` is expanded, USING and NATURAL are ON conditions, and named windows are copied.
//   - A result alias or ordinal in WHERE, GROUP BY, HAVING or ORDER BY is that result's expression
//     (the same node, so the tree is really a directed acyclic graph).
//   - Each FROM item has an alias that is unique in the statement, and columns print qualified.
//   - Parentheses are dropped; the printer adds its own. Each row of VALUES is a UNION ALL part.
#ifndef LEAT_PROJECTIONS_SQL_SQL_TREE_H
#define LEAT_PROJECTIONS_SQL_SQL_TREE_H

#include "projections/sql/sql_types.h"
#include "runtime/base/buf.h"

struct sql_select;
struct sql_from;

enum sql_expr_kind {
    EXPR_LITERAL,   // `op` is the SQL: 12, 'a', x'00', null, true, current_date
    EXPR_PARAMETER, // `op` is the SQL, such as :id
    EXPR_COLUMN,    // `from` and `column`; `op` is the column's name
    EXPR_UNARY,     // `op` is not, -, + or ~
    // `op` is one of: or and = <> is, is not, < <= > >= & | << >> + - * / % || -> ->>.
    // ==, !=, isnull, notnull and "is [not] distinct from" are normalized to these.
    EXPR_BINARY,
    EXPR_LIKE,      // `op` is like, glob, match or regexp; args: value, pattern, [escape]
    EXPR_BETWEEN,   // args: value, low, high
    EXPR_IN_LIST,   // args: value, then the list
    EXPR_IN_SELECT, // args[0] in `select`
    EXPR_EXISTS,    // `select`. NOT EXISTS is an EXPR_UNARY above it
    EXPR_SUBQUERY,  // a scalar or row-valued `select`
    EXPR_CASE,      // args: [base if has_base], when, then, ..., [else if has_else]
    EXPR_CAST,      // `op` is the type
    EXPR_COLLATE,   // `op` is the collation
    EXPR_CALL,      // `op` is the function's name in lower case; count(*) has no args
    EXPR_ROW,       // (a, b)
};

struct sql_order_term {
    struct sql_expr *expr; // after a compound SELECT: the first part's result expression
    // The result column that the term equals, or -1. After a compound SELECT it is always set,
    // and `expr` may add a COLLATE.
    int result;
    bool descending;
    const char *nulls; // "first", "last" or NULL
};

struct sql_over {
    struct sql_expr **partition;
    int n_partition;
    struct sql_order_term *order;
    int n_order;
    const char *frame;   // the SQL from ROWS, RANGE or GROUPS on, or NULL
    bool counts_rows;    // the frame begins with ROWS
    bool excludes_peers; // the frame ends with EXCLUDE TIES or EXCLUDE GROUP
};

struct sql_expr {
    enum sql_expr_kind kind;
    const char *op;
    struct sql_expr **args;
    int n_args;
    bool negated; // NOT LIKE, NOT BETWEEN, NOT IN
    bool has_base, has_else;
    struct sql_from *from; // the item may belong to an enclosing SELECT
    int column;            // an index into from->columns; -1: the rowid
    struct sql_select *select;
    bool aggregate;     // a call of an aggregate function without OVER
    bool distinct, all; // the keyword before the arguments
    struct sql_expr *filter;
    struct sql_over *over;
};

enum sql_join {
    JOIN_INNER, // also the first item, a comma and CROSS JOIN
    JOIN_LEFT,
    JOIN_RIGHT,
    JOIN_FULL,
};

enum sql_from_kind {
    FROM_TABLE,
    FROM_SELECT,   // a derived table, a CTE or a plain view
    FROM_FUNCTION, // json_each or json_tree
};

struct sql_from {
    enum sql_from_kind kind;
    const char *name;  // the table, function, CTE or view; NULL for a derived table
    const char *label; // what the user calls the item, for messages
    const char *alias; // unique in the statement, and needs no quotes: t1, t2, ...
    // FROM_TABLE: NULL if the job does not declare the table, as with _leat_* and sqlite_*.
    const struct jobtable *table;
    struct sql_select *select;
    struct sql_expr **args;
    int n_args;
    const char **columns; // in the order of table->columns or of the select's results
    int n_columns;
    enum sql_join join;  // how the item is joined to all items before it
    bool cross;          // the join is written CROSS JOIN, which fixes SQLite's join order
    struct sql_expr *on; // NULL: no condition
};

struct sql_result {
    struct sql_expr *expr;
    const char *name; // unique within the SELECT
};

enum sql_set_op { SET_UNION_ALL, SET_UNION, SET_INTERSECT, SET_EXCEPT };

// One SELECT ... FROM ... WHERE ... GROUP BY ... HAVING.
struct sql_core {
    enum sql_set_op op; // how the part is combined with all parts before it
    bool distinct;
    struct sql_result *results;
    int n_results;
    struct sql_from **from;
    int n_from;
    struct sql_expr *where;
    struct sql_expr **group;
    int n_group;
    struct sql_expr *having;
    bool aggregated; // it has GROUP BY or calls an aggregate function
    bool windowed;   // it calls a window function
};

struct sql_select {
    struct sql_core **parts;
    int n_parts;
    struct sql_order_term *order;
    int n_order;
    struct sql_expr *limit, *offset;
    // Set on the result of sql_tree_parse if the printed SQL lacks what restricts SQLite's plan:
    // INDEXED BY, NOT INDEXED, or a CTE that is MATERIALIZED or used twice.
    bool loses_hints;
};

struct sql_tree {
    struct sql_select *select;
    // The rewritten SQL that the tree describes, and the logical types of its result columns.
    // Expressions in the tree work on stored values, so only the outermost results have types.
    struct sql_typed typed;
};

// Applies sql_types with `json` and `names` set, and parses the rewritten SQL. Returns
// LEAT_EINVAL for SQL that sql_types rejects. For SQL that has no tree, such as a recursive CTE,
// it returns 0 with out->select NULL, and out->typed.unparsed is a noun phrase that names it.
int sql_tree(const struct sql_request *q, struct arena *a, struct sql_tree *out,
             struct err *e) LEAT_CHECKED;

// Parses SQL that already works on stored values, such as the printer's, without rewriting it.
// `tables` are found by name before those of q->ddl, and need not exist in q->db. Returns
// LEAT_EINVAL if the SQL has no tree.
int sql_tree_parse(const struct sql_request *q, const struct jobtable *const *tables, int n_tables,
                   struct arena *a, struct sql_select **out, struct err *e) LEAT_CHECKED;

// Parses like sql_tree_parse, or returns NULL. A CTE's reference to itself is a derived table that
// shares only the CTE's first part, so the tree serves for analysis, and must not be printed.
struct sql_select *sql_tree_parse_recursive(const struct sql_request *q, struct arena *a);

// --- printing: sql_tree_print.c ---

// Each callback may be NULL. One that returns true has appended the node's SQL itself.
struct sql_printer {
    struct buf *out;
    // Is asked first for every expression. It must parenthesize what it appends, if necessary.
    bool (*expr)(struct sql_printer *p, const struct sql_expr *x);
    // Is asked for the source of every FROM item; the printer then appends " AS alias".
    bool (*source)(struct sql_printer *p, const struct sql_from *f);
    void *ctx;
};

// The result can be used as an operand without further parentheses.
void sql_print_expr(struct sql_printer *p, const struct sql_expr *x);
// Appends "source AS alias", without the join operator and ON.
void sql_print_from(struct sql_printer *p, const struct sql_from *f);
const char *sql_select_text(const struct sql_select *s, struct arena *a);
// Returns the expression for a message, with the user's names and few parentheses.
const char *sql_expr_label(const struct sql_expr *x, struct arena *a);

// --- walking and building: sql_tree_walk.c ---

// A pre-order traversal. Each callback may be NULL; one that returns false skips the children.
// A callback may overwrite the node, and the walk continues with the new children.
struct sql_visitor {
    bool (*expr)(struct sql_visitor *v, struct sql_expr *x);
    bool (*from)(struct sql_visitor *v, struct sql_from *f);
    bool (*select)(struct sql_visitor *v, struct sql_select *s);
    void *ctx;
};

void sql_walk_expr(struct sql_visitor *v, struct sql_expr *x); // `x` may be NULL
void sql_walk_core(struct sql_visitor *v, struct sql_core *c);
void sql_walk_select(struct sql_visitor *v, struct sql_select *s);

// Compares structure. Columns are equal if they have the same item; subqueries, if the same node.
bool sql_expr_equal(const struct sql_expr *a, const struct sql_expr *b);
// Splits `x` at the binary operator `op`, such as "and". Returns the count, 0 if `x` is NULL.
int sql_split(struct sql_expr *x, const char *op, struct arena *a, struct sql_expr ***out);
// Returns whether `s` refers to a FROM item outside it.
bool sql_is_correlated(struct sql_select *s);

// SQLite's rules for the affinity and the collation of an expression, through derived tables.
// A table that stores the expression must declare both to compare in the same way.
// Returns "INTEGER", "REAL", "NUMERIC", "TEXT", or "" if values are not converted.
const char *sql_expr_affinity(const struct sql_expr *x);
const char *sql_type_affinity(const char *type);
const char *sql_expr_collation(const struct sql_expr *x); // NULL: binary
// Returns the table column that `x` merely names, through derived tables, or NULL.
const struct column *sql_expr_origin(const struct sql_expr *x);

// Returns a node with `n` arguments copied from `args`.
struct sql_expr *sql_expr_new(struct arena *a, enum sql_expr_kind kind, const char *op,
                              struct sql_expr *const *args, int n);
struct sql_expr *sql_expr_column(struct arena *a, struct sql_from *f, int column);
// Returns "x op y", or the other operand if one is NULL.
struct sql_expr *sql_expr_binary(struct arena *a, const char *op, struct sql_expr *x,
                                 struct sql_expr *y);

#endif
