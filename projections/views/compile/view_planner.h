// SPDX-License-Identifier: Apache-2.0
//
// Internals of the view compiler, which decomposes a query by rewriting its syntax tree bottom-up.
//
// Each operator that a row stage cannot maintain moves into a stage of its own, and the query then
// reads that stage's table. What remains is a flat select: joins, filters and expressions over
// stored tables, combined by UNION ALL.
//
//   view_compile.c      the entry point, the view's columns and its last stage
//   view_order.c        the dependency order of views
//   view_refusals.c     SQL that cannot be maintained
//   view_flatten.c      derived tables, subqueries, DISTINCT, set operations and LIMIT
//   view_grouping.c     GROUP BY and aggregates, as a group stage
//   view_distinct.c     count, sum and avg with DISTINCT, as two more group stages
//   partition_stage.c   window functions and top-N, as a partition stage
//   view_tie_breaks.c   a fixed order where SQL leaves it open
//   view_join_keys.c    joins on expressions that cannot be indexed
//   view_projection.c   moving expressions from a query into a stage
//   stage_catalog.c     the tables of stages
#ifndef LEAT_PROJECTIONS_VIEWS_COMPILE_VIEW_PLANNER_H
#define LEAT_PROJECTIONS_VIEWS_COMPILE_VIEW_PLANNER_H

#include "projections/views/compile/row_stage.h"
#include "projections/views/compile/view_compile.h"
#include "projections/views/view_stage.h"

#define PLANNER_ALL_ROWS INT64_C(-1) // in place of the N of a top-N

struct group_aggregate;
struct planner_stored;
struct planner_use;
struct planner_order;

// After the first error, `rc` is set and the functions here leave the tree unfinished.
struct planner {
    struct arena *arena;
    struct db *scratch;
    struct ddl ddl; // the job's tables, then those of the stages so far
    const struct view_source *view;
    struct view_compiled *out;
    struct column *columns; // the view's columns
    // The part whose group stage may serve as the view's table, or NULL.
    const struct sql_core *outermost;
    const struct row_facts *facts;
    struct planner_stored *stored;   // the derived tables that have been stored
    struct planner_use *uses;        // how often each derived table is used
    struct planner_order *orders;    // the ORDER BY of the stored ones
    const struct jobtable **bounded; // the stages whose number of rows follows from a LIMIT
    int n_bounded;
    int n_aliases;
    int rc;
    struct err *e;
};

struct planner_terms {
    struct sql_order_term *items;
    int n;
};

// Returns an array with the `n` items and room for one more. The items may move.
void *planner_grow(struct planner *p, void *items, int n, size_t size);
#define PLANNER_APPEND(p, items, n, item)                                                          \
    ((items) = planner_grow(p, items, n, sizeof((items)[0])), (items)[n] = (item), (n)++)

// --- view_refusals.c ---

void planner_refuse(struct planner *p, const char *fmt, ...) LEAT_PRINTF(2, 3);
void planner_unsupported(struct planner *p, const char *what);
void planner_check(struct planner *p, struct sql_select *s);
// Returns the OFFSET or 0, and refuses one that is not an integer literal.
int64_t planner_offset(struct planner *p, const struct sql_select *s);
// Tests whether a part may read all of its FROM clause for one change.
bool planner_may_scan(const struct planner *p, const struct sql_core *c);
// Refuses a collated expression. `clause` is what would merge its spellings, such as "group by".
void planner_check_spelling(struct planner *p, const struct sql_expr *x, const char *clause);
// Refuses the columns of an aggregated part that can differ within a group. `s` has its ORDER BY.
void planner_check_grouped(struct planner *p, struct sql_select *s, struct sql_core *c);
// Returns whether `x` tests if a grouped `value` of json_each is an object or an array, which the
// rows of a group agree on. sql_json_subtype.c adds that test.
bool planner_tests_grouped_element(const struct sql_core *c, const struct sql_expr *x);
// Tests whether the grouping columns include a unique key of `f`.
bool planner_key_is_grouped(const struct planner *p, const struct sql_core *c,
                            const struct sql_from *f);

// --- view_flatten.c ---

void planner_count_uses(struct planner *p, struct sql_select *s);
// Makes an uncorrelated select flat. Its ORDER BY stays, and then names the new tables.
void planner_flatten(struct planner *p, struct sql_select *s);
// Turns a derived table into a stored one. Returns the new index of each column, or NULL.
const int *planner_store(struct planner *p, struct sql_from *f);
// Returns the ORDER BY of the derived table that was the part's only FROM item, if any.
struct planner_terms planner_input_order(const struct planner *p, const struct sql_core *c);

// --- view_grouping.c, partition_stage.c ---

// These make a part over stored tables read a new stage instead. `s` has the part's ORDER BY.
void planner_group(struct planner *p, struct sql_select *s, struct sql_core *c);
// Unless `top` is PLANNER_ALL_ROWS, the only window function is a ranking, and rows with a
// greater number are not needed.
void planner_partition(struct planner *p, struct sql_select *s, struct sql_core *c, int64_t top);
// Tests for row_number, rank and dense_rank.
bool planner_is_ranking(const struct sql_expr *call);

// --- view_tie_breaks.c ---

// Appends an ascending term, unless the expression is among the terms.
void planner_add_term(struct planner *p, struct planner_terms *terms, struct sql_expr *x);
// Appends the terms that give the rows of the part's FROM clause a total order.
void planner_add_row_order(struct planner *p, struct planner_terms *terms,
                           const struct sql_core *c);
// Extends the ORDER BY to a total order.
void planner_order_totally(struct planner *p, struct sql_select *s);
// Extends the window's ORDER BY by `ties`, unless the function treats tied rows as peers.
bool planner_order_window(struct planner *p, struct sql_expr *call, struct planner_terms ties);
// Tests for an aggregate whose result lists its arguments in the order of the rows.
bool planner_is_listing(const struct sql_expr *x);
// Replaces an aggregate by one whose result does not depend on the order in which rows are read.
// A listing aggregate sorts by `order`, whose terms must be ascending.
void planner_fix_aggregate(struct planner *p, struct sql_expr *call, struct planner_terms order);
bool planner_has_listing(struct sql_core *c);
// Applies these rules to a subquery that SQLite evaluates for each row.
void planner_fix_subquery(struct planner *p, struct sql_select *s);

// --- view_join_keys.c ---

// Returns a copy of a flat select that reads such expressions from new stages.
struct sql_select *planner_store_join_keys(struct planner *p, const struct sql_select *given);

// --- view_projection.c ---

// Copies expressions, with their subqueries.
struct planner_copier {
    struct planner *planner;
    // Returns the replacement of `x`, or NULL to copy it.
    struct sql_expr *(*replace)(struct planner_copier *k, struct sql_expr *x);
    void *ctx;
    int depth;                  // the number of subqueries around `x`
    struct copied_from *copied; // their FROM items
};

struct sql_expr *planner_copy(struct planner_copier *k, struct sql_expr *x); // `x` may be NULL
// Replaces the results and HAVING of a part by copies, and the ORDER BY if it is the only part.
void planner_copy_outputs(struct planner_copier *k, struct sql_select *s, struct sql_core *c);

// Distinct expressions that become columns of a table, and the references to those columns.
struct projection {
    struct sql_from *from; // the item that reads the table
    struct sql_expr **exprs, **refs;
    int n;
};

struct sql_from *planner_new_from(struct planner *p, const char *label);
struct sql_select *planner_new_select(struct planner *p, struct sql_core *c);
// Returns the index of `x`, or -1.
int projection_find(const struct projection *j, const struct sql_expr *x);
// Returns the reference to the column for `x`, which is usable after projection_bind.
struct sql_expr *projection_add(struct planner *p, struct projection *j, struct sql_expr *x);
// Returns a copy of `x` in which columns, subqueries and time zone conversions are such references.
// The rest is evaluated later, so JSON functions still see which of their arguments are JSON.
struct sql_expr *projection_add_leaves(struct planner *p, struct projection *j, struct sql_expr *x);
// Points the references at the columns from `first` on of j->from, which must have its table.
void projection_bind(struct projection *j, int first);
// Stores the expressions over the FROM and WHERE of `c`, binds them, and makes `c` read the table.
void projection_store(struct planner *p, struct projection *j, struct sql_core *c);

bool planner_reads(const struct sql_core *c, const struct sql_from *f);
// Tests whether `x`, or NULL, depends on one row alone: it has no subquery and no time zone.
bool planner_is_local(struct sql_expr *x);
// Tests whether `x` compares by a collation that only leat's connections have.
bool planner_has_own_collation(const struct sql_expr *x);
// Tests the same of every part of `x`.
bool planner_uses_own_collation(struct sql_expr *x);
// Tests whether `x`, or NULL, may be in an index: it names a column and cannot fail.
bool planner_is_indexable(struct sql_expr *x);
// Returns the SQL of an expression over one table, with unqualified names, or NULL if `x` is NULL.
// Records its columns as inputs of `stage`.
const char *planner_sql(struct planner *p, const struct sql_expr *x, struct view_stage *stage);

// --- view_distinct.c ---

bool planner_is_distinct_total(const struct sql_expr *call);
// Adds the stages for such calls, and sets `distinct` in their aggregates. `c` reads one table.
void planner_add_distinct(struct planner *p, const struct sql_core *c,
                          const struct projection *keys, const struct projection *calls,
                          struct group_aggregate *aggregates);

// --- stage_catalog.c ---

// Tests whether the format VIEW_STAGES may be written. Opening a job database converts its views.
bool planner_has_level_2(void);
const char *planner_stage_name(struct planner *p);
// Returns a name for the column that stores `x`, which none of the `n` other columns has.
const char *planner_column_name(struct planner *p, const struct sql_expr *x,
                                const struct view_column *others, int n);
// Describes a column that stores `x`, an expression over one table, and compares like it.
struct view_column planner_column(struct planner *p, const struct sql_expr *x,
                                  const struct view_column *others, int n);
// Creates the table and indexes of a group or partition stage, and completes and records `facts`.
const struct jobtable *planner_add_stage(struct planner *p, struct view_stage *stage,
                                         struct row_facts *facts);
// Records the key of the view's table, or NULL for a hidden one.
void planner_set_key(struct planner *p, const struct row_key *key);
// Compiles a flat select as a row stage: an inner one, or the view's table if `last` is set.
const struct jobtable *planner_add_row_stage(struct planner *p, struct sql_select *s, bool last);
void planner_read_table(struct planner *p, struct sql_from *f, const struct jobtable *t);
// Returns what is known about the table of a stage, or NULL for a table of the job.
const struct row_facts *planner_facts_of(const struct planner *p, const struct jobtable *t);

#endif
