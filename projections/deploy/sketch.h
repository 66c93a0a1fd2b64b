// SPDX-License-Identifier: Apache-2.0
//
// A plan summary ("sketch"), one side of a plan comparison: either the plan stored in a job
// database, or the job's current plan. Both are read from the plan's JSON, so that neither side has
// more information than the other. The CREATE TABLE statements are added to that.
#ifndef LEAT_PROJECTIONS_DEPLOY_SKETCH_H
#define LEAT_PROJECTIONS_DEPLOY_SKETCH_H

#include "runtime/base/arena.h"
#include "runtime/record/value.h"
#include "runtime/plan/operator_definition.h"

struct db;
struct lost_results;

struct sketch_input {
    int node;
    const char *port;
    // The input is a function that runs before a table's changes(), but cannot write the table.
    bool only_orders;
};

struct sketch_node {
    const char *id, *kind;
    int line;
    uint64_t own, fingerprint, shape; // these three hashes are copied from struct plan_node
    // Hashes of what reaches the node, and of that with `own`. Unlike `fingerprint`, they ignore
    // inputs that only order, and the order of the inputs of a merge or of a table's changes().
    uint64_t input, meaning;
    struct sketch_input *inputs;
    int n_inputs;
    bool stateful;       // the node stores results of earlier records, in its state or in a table
    struct value config; // the node's object in the plan's JSON
    const struct setting *settings; // the operator's setting definitions; NULL for a stored plan
    // In a stored plan: the results that the current aggregate lacks (new_results.h), or NULL.
    const struct lost_results *lost;
};

struct sketch_column {
    const char *name;
    const char *type;                         // the declared type; NULL: unknown
    const struct definition_part *definition; // as in the CREATE TABLE statement
};

struct sketch_table {
    const char *name;
    const char *create;               // the CREATE TABLE statement; NULL: unknown
    const char *select;               // the SQL of a materialized view; NULL for a table
    struct sql_definition definition; // `create`, parsed; empty for a materialized view
    struct sketch_column *columns;
    int n_columns;
    struct value config; // the table's object in the plan's JSON
};

struct sketch {
    const char *job;
    int version;
    int edition;
    const struct plan *plan;   // NULL for a stored plan
    int format;                // the FINGERPRINT_FORMAT that the plan was hashed with
    struct sketch_node *nodes; // in topological order
    int n_nodes;
    struct sketch_table *tables;
    int n_tables;
    struct value whole;
};

// Parses a copy of the plan's JSON into the arena. LEAT_ECORRUPT if the JSON is not a plan.
int sketch_read(struct sketch *o, struct bytes json, struct arena *a, struct err *e) LEAT_CHECKED;

// Computes `input` and `meaning` of all nodes from their `own`.
void sketch_hash_meanings(struct sketch *o, struct arena *a);

// Describes a table by its CREATE TABLE statement.
void sketch_statement(struct sketch_table *t, const char *create, struct arena *a);

// Returns whether the operator remembers what each changelog row contributed, to retract it later.
bool sketch_retracts(const struct sketch_node *n);

// Tests whether a function may run SQL, which can address columns by their position, as in
// `insert into t values (…)`. It is false for a stored plan.
bool sketch_runs_sql(const struct sketch *o);

// Returns whether the operator writes to a topic or a sink.
bool sketch_is_output(const struct sketch_node *n, struct arena *a);

// Returns whether a node is the changes() or changelog() of a table or a materialized view.
bool sketch_is_table_changes(const struct sketch_node *n, struct arena *a);
// Returns whether the operator writes the table by :into or an action.
bool sketch_writes(const struct sketch_node *n, const char *table, struct arena *a);
// Tests whether a node keeps nothing, and `other` has one that computes the same records. It then
// does not matter how many such nodes each plan has, or which branches share them.
bool sketch_has_equivalent(const struct sketch *own, int node, const struct sketch *other);

int sketch_find_node(const struct sketch *o, const char *id); // -1 if there is no such node
struct sketch_table *sketch_find_table(const struct sketch *o, const char *name);
struct sketch_column *sketch_find_column(const struct sketch_table *t, const char *name);
// Returns whether the table has a column or a constraint with exactly this definition.
bool sketch_has_part(const struct sketch_table *t, struct bytes text);
// Tests whether two tables have the same columns, constraints and storage, in any order.
bool sketch_tables_alike(const struct sketch_table *x, const struct sketch_table *y);
// Flags node `from` and all nodes downstream of it.
bool *sketch_downstream(const struct sketch *o, int from, struct arena *a);
// Flags node `from` and those of the nodes downstream whose records depend on it.
bool *sketch_dependents(const struct sketch *o, int from, struct arena *a);
// Tests whether anything reads the closed windows of an aggregate.
bool sketch_has_final_reader(const struct sketch *o, int node);
// Hashes the outputs downstream of a node that `other` has too. Returns 0 if there are none.
uint64_t sketch_shared_outputs(const struct sketch *own, int node, const struct sketch *other,
                               struct arena *a);

// --- compare.c ---

// Loads the plan of `stored` from the code in its database, for the shard of `p`. Returns NULL if
// that code is missing, is that of `p`, or no longer gives the stored plan.
struct plan *sketch_load_plan(struct db *db, const struct sketch *stored, const struct plan *p);

// --- sketch_views.c ---

// Finds the table with the name of `t`, or the materialized view if `t` is one. May return NULL.
struct sketch_table *sketch_find_like(const struct sketch *o, const struct sketch_table *t);
// Flags those of o->tables that a materialized view may read, also through other views.
bool *sketch_view_reads(const struct sketch *o, const struct sketch_table *view, struct arena *a);
// Tests whether two materialized views have the same SQL and key.
bool sketch_views_alike(const struct sketch_table *x, const struct sketch_table *y,
                        struct arena *a);
// Tests whether a materialized view of `own`, or a view that it reads, is different in `other`.
bool sketch_view_changed(const struct sketch *other, const struct sketch *own,
                         const struct sketch_table *view, struct arena *a);

#endif
