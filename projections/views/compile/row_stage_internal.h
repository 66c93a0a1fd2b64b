// SPDX-License-Identifier: Apache-2.0
//
// Internals of the compiler of select-project-join stages (row_stage.h). Its files, in the order
// in which they work:
//
//   row_stage_rewrite.c  normalizes the tree, and splits outer joins into branches
//   row_stage_keys.c     reads the tables' keys, and proves uniqueness
//   row_stage_links.c    chooses anchors, links, join orders and indexes
//   row_stage_sql.c      generates the statements
//   row_stage.c          lays out the stage's table
//   row_stage_rereads.c  finds subqueries whose cost grows with the data
//   row_stage_exprs.c    copies expressions, and answers questions about them
#ifndef LEAT_PROJECTIONS_VIEWS_COMPILE_ROW_STAGE_INTERNAL_H
#define LEAT_PROJECTIONS_VIEWS_COMPILE_ROW_STAGE_INTERNAL_H

#include "projections/views/compile/row_stage.h"
#include "projections/views/view_stage.h"

#define ROW_BRANCH_COLUMN "_leat_branch"

// Appends `item` to an array in the arena that has only ever grown by this macro.
#define ROW_PUSH(a, array, n, item)                                                                \
    do {                                                                                           \
        (array) = row_grow((a), (void *)(array), (n), sizeof(typeof(*(array))));                   \
        (array)[(n)] = (item);                                                                     \
        (n)++;                                                                                     \
    } while (0)

// A normalized query, kept so that the key proofs of later stages can see through its table.
struct row_query {
    struct sql_select *select;
};

// An index of a stored table. Partial indexes are left out.
struct row_index {
    struct view_column *columns; // with the index's collations; no name for an expression
    int n;
    bool unique;
};

struct row_table {
    const char *name;
    struct view_column *columns; // as stored, including hidden ones
    int n_columns;
    struct view_column *pk;
    int n_pk;
    struct row_index *indexes; // including the primary key
    int n_indexes;
    const struct row_facts *facts; // NULL for a table of the job
    struct row_table *next;
};

struct row_compiler {
    const struct row_request *q;
    struct arena *arena;
    struct view_stage *stage;
    const struct row_key *key; // as in row_result
    struct row_table *tables;  // those read so far
    int rc;                    // the first error; the work continues, and its result is discarded
    struct err *e;
};

// A reference to a stored table, at any depth of a branch.
struct row_ref {
    struct sql_from *from;
    struct sql_expr **conditions; // what holds for each row that affects the result
    int n_conditions;
    bool paddable;          // its columns can be NULL because there is no row
    bool is_anchor;         // it is the root of a tree
    bool is_empty;          // no row can satisfy the conditions
    bool is_placed;         // it has been added to a tree
    bool scans;             // no equality links it to its parent, which is an anchor
    struct row_ref *parent; // NULL for an anchor, and in a branch without anchors
};

// One SELECT with inner and to-one left joins only. A stage is the disjoint union of its branches.
struct row_branch {
    struct sql_core *core;
    int part; // the part of the UNION ALL that it comes from
    struct row_ref *refs;
    int n_refs;
    struct row_ref **anchors;
    int n_anchors;
};

// A column of the stage that identifies a source row: part of an anchor's primary key, or the id
// of an element of json_each.
struct row_slot {
    const char *alias, *name;
    int part;
    int column; // an index into the stage's columns
};

struct row_layout {
    struct row_branch *branches;
    int n_branches;
    struct row_slot *slots;
    int n_slots;
    int n_shown;       // the number of result columns
    int branch_column; // -1 if there is one branch
    int *copied;       // for each column of the stage, the result column that it copies, or -1
};

// "own = other" or "own IS other", where `own` reads one FROM item and `other` does not read it.
struct row_equality {
    struct sql_expr *own, *other;
    const char *collation; // of the comparison; NULL: binary
    bool strict;           // it is false for NULLs
    bool converts;         // the comparison converts `own`, so different values can match
};

// --- row_stage_exprs.c ---

void *row_grow(struct arena *a, void *array, int n, size_t size);
// Records an error unless there is one already.
void row_refuse(struct row_compiler *c, const char *fmt, ...) LEAT_PRINTF(2, 3);
// Returns the name of the item's table for a message.
const char *row_label(const struct sql_from *f);
struct sql_expr *row_literal(struct arena *a, const char *sql);
bool row_is_op(const struct sql_expr *x, const char *op);
bool row_is_null(const struct sql_expr *x);
bool row_same_collation(const char *x, const char *y);
// Copies a core with all of its subqueries. The copy shares no nodes, and keeps the aliases.
struct sql_core *row_copy_core(struct arena *a, const struct sql_core *core);
// Tests whether `x` reads `f`, also in a subquery.
bool row_reads(struct sql_expr *x, const struct sql_from *f);
// Tests whether `x` has no subquery, and no columns but those of `f` and `g`, which may be NULL.
bool row_reads_only(const struct sql_expr *x, const struct sql_from *f, const struct sql_from *g);
// Tests whether `x` uses only built-in operations that succeed for all data.
bool row_cannot_fail(const struct sql_expr *x);
// Tests whether `x` is NULL if the columns of `f` are.
bool row_propagates_null(const struct sql_expr *x, const struct sql_from *f);
// Tests whether the condition is never true if the columns of `f`, which may be NULL, are NULL.
bool row_rejects_nulls(const struct sql_expr *x, const struct sql_from *f);
bool row_is_numeric(const struct sql_expr *x);
// Reads the conjunct `x` as an equality for `f`. Returns false if it is none.
bool row_equality_of(struct sql_expr *x, const struct sql_from *f, struct row_equality *out);
// Returns the conjuncts that restrict the rows of `f`: its ON if it is left-joined, or the WHERE.
int row_conditions(struct arena *a, const struct sql_core *core, const struct sql_from *f,
                   struct sql_expr ***out);

// --- row_stage_rewrite.c ---

// Returns a copy of the request's select in which inner joins have no ON, right joins are left
// joins, and implied conditions are explicit.
struct sql_select *row_normalize(struct row_compiler *c);
// Sets the layout's branches, with only `core` and `part` filled.
void row_split(struct row_compiler *c, const struct sql_select *s, struct row_layout *l);

// --- row_stage_keys.c ---

const struct row_table *row_table_of(struct row_compiler *c, const struct jobtable *t);
// Tests whether `x` is a constant or a column that is never NULL.
bool row_never_null(struct row_compiler *c, const struct sql_expr *x);
// Tests whether at most one row of `f` satisfies its conditions, given one row of each item i of
// the core for which given[i] is set, and of the enclosing SELECTs.
bool row_is_to_one(struct row_compiler *c, const struct sql_core *core, const struct sql_from *f,
                   const bool *given);
bool row_has_at_most_one(struct row_compiler *c, const struct sql_from *f);
// Returns a minimal set of result columns that is unique in the normalized select, or NULL.
const struct row_key *row_derive_key(struct row_compiler *c, const struct sql_select *s);
// Refuses the request unless its key is unique in the normalized select.
void row_prove_key(struct row_compiler *c, const struct sql_select *s);

// --- row_stage_links.c ---

// Fills the branch's references and anchors, orders the joins of its subqueries, and adds the
// inputs and indexes to the stage.
void row_link(struct row_compiler *c, struct row_branch *b);
// Returns the branch's FROM items in the order in which to join them, beginning with `anchor`
// unless that is NULL.
struct sql_from **row_join_order(struct row_compiler *c, const struct row_branch *b,
                                 const struct row_ref *anchor);
// Returns the position of `f` in the core's FROM, or -1.
int row_position(const struct sql_core *core, const struct sql_from *f);

// --- row_stage_rereads.c ---

// Returns view_stage.rereads for the normalized select.
const char *row_find_rereads(struct row_compiler *c, struct sql_select *s);

// --- row_stage_sql.c ---

// Adds a pass to the stage for each anchor of the branch with that index.
void row_add_passes(struct row_compiler *c, const struct row_layout *l, int branch);

#endif
