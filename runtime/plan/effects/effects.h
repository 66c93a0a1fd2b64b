// SPDX-License-Identifier: Apache-2.0
//
// The read and write sets of a node, and its effect on keys, order and deletions.
//
// Each operator declares these in its definition (operator_definition.h). The plan adds what the
// node's Lua functions do (fn_facts.h), and the tables behind each view. Analyses and warnings ask
// here, so that they also cover an operator that is added later.
#ifndef LEAT_PLAN_EFFECTS_EFFECTS_H
#define LEAT_PLAN_EFFECTS_EFFECTS_H

#include "runtime/plan/plan.h"

// The key of the records that a node emits.
enum key_effect {
    KEY_UNDECLARED,
    KEY_KEPT,
    KEY_REPLACED,
    KEY_BY_FUNCTION, // kept, unless the node's function sets one
};

// How a node's result depends on the order of its input, and in which order it emits.
enum order_effect {
    ORDER_UNDECLARED,
    ORDER_IGNORED, // any order of one key's records gives the same result, or event time decides
    ORDER_OF_KEY,  // the result depends on the order of each key's records
    ORDER_OF_ALL,  // it also depends on the order between keys
    ORDER_SORTED,  // any input is emitted in the order of event time
};

// What becomes of a record without a value, which deletes a row.
enum deletion_effect {
    DELETIONS_UNDECLARED,
    DELETIONS_KEPT,        // it is passed on, as is every other record
    DELETIONS_FILTERED,    // it, or an update of the row, may be dropped
    DELETIONS_BY_FUNCTION, // the node's function decides
    DELETIONS_ENDED,       // the output is no longer about the rows of the input
    DELETIONS_APPLIED,     // the node keeps a copy of the rows, and deletes the row there
    DELETIONS_SENT,        // it is sent under its key, to a receiver that may keep such a copy
    DELETIONS_OMITTED,     // the node writes all other records, and leaves it out
};

// What a retried record must respect, where the records of its key have an effect in order.
enum key_order {
    KEY_ORDER_FREE,
    KEY_ORDER_NEEDED,
    KEY_ORDER_UPDATES,  // a record also reads and overwrites what the earlier ones have stored
    KEY_ORDER_REPLACES, // it overwrites that without reading it
};

// Which records of different keys have an effect in the order of their arrival.
enum key_ties {
    TIES_FREE,
    TIES_OF_TIME, // those of one event time
    TIES_OF_ALL,  // any, because they get another event time first
};

struct operator_effects {
    enum key_effect key;
    enum order_effect order;
    enum deletion_effect deletions;
    enum key_order state;  // of the node's own state or queue; `order` implies KEY_ORDER_NEEDED
    bool sets_time;        // the node gives its records another event time
    bool drops_duplicates; // the node remembers ids for a limited time
    bool has_ttl;          // the node forgets the state of a key that is not used for a time
};

enum table_mode {
    TABLE_LOOKUP = 1 << 0,  // the operator reads the current version of a row
    TABLE_AS_OF = 1 << 1,   // the operator reads a row as of an event time
    TABLE_WATCH = 1 << 2,   // the operator emits the table's changes
    TABLE_STORE = 1 << 3,   // the operator writes rows; its field_use entries name the columns
    TABLE_REPLACE = 1 << 4, // it also overwrites the columns that it does not name
    TABLE_DELETE = 1 << 5,  // the operator or a function may delete rows
    TABLE_FN_READ = 1 << 6, // a function of the node may read rows
    TABLE_FN_WRITE = 1 << 7,
    TABLE_FN_UNKNOWN = 1 << 8,  // a function may write tables that it does not name, as with SQL
    TABLE_BEHIND_VIEW = 1 << 9, // the node reads a materialized view of the table
    TABLE_ON_TIMER = 1 << 10,   // the function that its timers call may overwrite rows
    TABLE_READS = TABLE_LOOKUP | TABLE_AS_OF | TABLE_FN_READ | TABLE_BEHIND_VIEW,
    TABLE_WRITES = TABLE_STORE | TABLE_FN_WRITE,
};

enum field_role {
    ROLE_COLUMN,       // the value is stored in a column, which gets NULL without it
    ROLE_OUTPUT_FIELD, // it is published as a field of a schema
    ROLE_EVENT_TIME,
    ROLE_KEY,        // it becomes the record's key, or a part of it
    ROLE_LOOKUP_KEY, // it is a part of the primary key that is looked up
    ROLE_ADDRESS,    // it chooses where the record is sent, such as its topic
};

// A value that a node takes from its input for a purpose that has a type. The fields that the
// node's expressions and functions read otherwise are known from its settings.
struct field_use {
    enum field_role role;
    struct bytes name;            // the column or field; BYTES_NULL for a time or a whole key
    const struct plan_expr *expr; // NULL: the input field `name`
    const struct type *type;
    int table;       // the job's table that has the column, or -1
    bool overwrites; // the column's previous value is lost
};

// A field that a node gives to its output.
struct field_write {
    struct bytes name;
    const struct plan_expr *expr; // what it is computed from; NULL: not from the input record
    bool is_value;                // the field is the value of `expr` for this very record
};

struct node_effects {
    struct operator_effects of; // the operator's, refined for this node
    enum key_order downstream;  // of the next nodes with the same key, from a temporal join on
    enum key_ties ties;         // at the next nodes, from a temporal join on
    uint16_t *tables;           // the enum table_mode bits of each of plan.tables
    int n_tables;
    bool timers_only_emit;  // the function that its timers call uses no state, tables or timers
    bool depends_on_timing; // a live job and a backlog may give different results here
    bool depends_on_order;  // so may two orders of the records of one key or row
    // For which records the node gives none of the fields in `writes`, and for which it gives only
    // those, such as "for the first record of a key". NULL: for none.
    const char *lacks_writes, *lacks_others;
    struct field_use *uses;
    struct field_write *writes;
    size_t n_uses, n_writes;
};

// --- for operators ---

// What an operator's hooks fill. The `tables` hook runs before types are known, and again later.
struct declaring {
    struct plan *plan;
    const struct plan_node *node;
    struct node_effects *effects;
};

// Does nothing if `table` is -1.
void declare_table(struct declaring *d, int table, unsigned modes);
void declare_use(struct declaring *d, struct field_use use);
// Declares a use of each of `cells` like `use`, with the type that its name has in `row`.
void declare_cells(struct declaring *d, struct field_use use, const struct type *row,
                   const struct plan_field *cells, int n_cells);
// Declares a use like `use` for each field of `row`, which the input field of its name fills.
void declare_by_name(struct declaring *d, struct field_use use, const struct type *row);
void declare_event_time(struct declaring *d, const struct plan_expr *time);
void declare_write(struct declaring *d, struct field_write write);

// --- for the plan ---

// Fills the table sets. It runs first, and again after the passes that change what they depend on.
void plan_pass_table_sets(struct plan *p);
// Fills the uses and writes of fields, once expressions are compiled and tables are complete.
void plan_pass_field_sets(struct plan *p);
// Fills node_effects.downstream and depends_on_order, after both.
void plan_pass_key_order(struct plan *p);

// Returns whether the job has tables, or operators with state.
bool plan_has_state(const struct plan *p);
// Returns whether the expression is `$key`.
bool plan_expr_is_key(const struct plan_expr *x);
// Returns whether the node uses the table in one of the modes.
bool plan_node_uses(const struct plan_node *n, int table, unsigned modes);
// Returns whether the node writes the table, or a table that the view reads. A function whose
// tables are unknown counts only for those that have no other writer.
bool plan_node_feeds(const struct plan *p, const struct plan_node *n, int table);
// Returns a source that feeds the table while another one reaches the reader, or NULL.
const struct plan_node *plan_racing_source(const struct plan *p, int reader, int table);
// Returns the write of the output field `name`, or NULL.
const struct field_write *plan_node_write(const struct plan_node *n, struct bytes name);
// Returns whether the node's operator or one of its functions may overwrite or delete the column.
bool plan_node_overwrites(const struct plan *p, const struct plan_node *n, int table,
                          struct bytes column);

// Returns whether a case or a function of the node adds to a row of the table.
bool plan_node_adds(const struct plan *p, struct plan_node *n, int table);

// Returns whether the node may overwrite a column of the table, or delete one of its rows.
bool plan_node_replaces(struct plan *p, const struct plan_node *n, int table);

static inline bool plan_node_sorts(const struct plan_node *n)
{
    return n->effects->of.order == ORDER_SORTED;
}

// Returns whether the node is an aggregate over a sliding window, which passes each record on.
static inline bool plan_node_slides(const struct plan_node *n)
{
    return n->kind == NODE_AGGREGATE && n->aggregate.window.kind == WINDOW_LAST;
}

static inline bool plan_node_sets_time(const struct plan_node *n)
{
    return n->effects->of.sets_time;
}

#endif
