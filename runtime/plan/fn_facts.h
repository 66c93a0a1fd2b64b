// SPDX-License-Identifier: Apache-2.0
//
// What the plan knows about a user function, including the functions and tables that it reaches.
// scripts/host/facts finds it by abstract interpretation of the bytecode, so comments, aliases and
// helper functions make no difference. Any fact can be unknown; callers then take the safe side.
//
// "The record" is the first argument of the function, and ctx the second or third.
#ifndef LEAT_PLAN_FN_FACTS_H
#define LEAT_PLAN_FN_FACTS_H

#include "runtime/base/bytes.h"

struct fn;
struct plan_field;
struct plan_node;

// FACT_YES means that some path through the code does it, not that every call does.
enum fact { FACT_NO, FACT_YES, FACT_UNKNOWN };

struct name_set {
    const struct bytes *names; // sorted by bytes_cmp, without duplicates
    size_t n;
    bool is_open; // there may be others
};

enum fn_move_kind {
    MOVE_FIELD,     // a field of the record, unchanged
    MOVE_ANY_FIELD, // a field of the record whose name is computed
    MOVE_COMPUTED,  // anything else, including a constant
};

// A value that the function assigns to a field of a table. `a or b` gives a move for each operand.
struct fn_move {
    struct bytes to; // BYTES_NULL: the name is computed
    enum fn_move_kind kind;
    struct bytes from;       // MOVE_FIELD: the last name of the path, such as c for v.a.b.c
    struct bytes within;     // the first name of a longer path, such as a; otherwise BYTES_NULL
    bool never_nil;          // the value is not nil, as for the left operand of `or`
    struct name_set sources; // MOVE_COMPUTED: the last names of the fields that it is computed from
    bool is_scaled;          // MOVE_COMPUTED: one of them is multiplied or divided
    bool may_be_key;         // MOVE_COMPUTED: it may be ctx.key
    bool is_stored; // MOVE_COMPUTED: it may be a field of a row or of ctx.state, and may be nil
};

// Where a table leaves a function.
enum fn_outlet {
    OUTLET_RESULT,
    OUTLET_ELEMENT, // in the list that it returns
    OUTLET_EMIT,
    OUTLET_INSERT, // these are the methods of a table of ctx.db
    OUTLET_PUT,
    OUTLET_PATCH,
    OUTLET_EVENT, // the data of ctx:event; such a move is never certain
    // These two list what may be a null, even if it is not lost. `to` is a name at any depth, and
    // is BYTES_NULL also for the whole origin. Only `to` is set for the constant `null`.
    OUTLET_STATE,    // ctx.state, or an entity's state
    OUTLET_IN_EVENT, // the data of ctx:event
    OUTLET_VALUE,    // the result itself, of a function in place of an expression; it has no `to`
    // A result or an emitted record, for a move that is not certain and whose field the function
    // tests somewhere. A column is then meant to keep its value, but a default may be unintended.
    OUTLET_TESTED,
};

// What a copied field belongs to.
enum fn_origin {
    ORIGIN_RECORD,
    ORIGIN_STATE,   // ctx.state
    ORIGIN_ROW,     // a row of a table or a view
    ORIGIN_SQL,     // the result of ctx.db:sql
    ORIGIN_ENTITY,  // the state that `decide` gets
    ORIGIN_EVENT,   // the data of the event that `evolve` gets
    ORIGIN_UNKNOWN, // the value has passed through a metatable
};

// A field that is copied into a table even if it is null, and is then lost. So is a result that is
// nil for a null field, as that of lower(v.mail).
struct fn_null_move {
    enum fn_outlet outlet;
    const char *table;        // the table of the outlet, or NULL
    struct bytes to;          // a name, or a path such as a.b; BYTES_NULL: the name is computed
    struct bytes from;        // the last name of the path; BYTES_NULL: it is computed
    const struct bytes *path; // NULL: it passes through a list or a computed name
    size_t n_path;
    size_t n_fields; // the most fields that a table at the outlet can have
    // Whenever a table at the outlet lacks `to`, that is because the path has led to nil. A move
    // that is not certain is listed for its outlet only if the function never tests the field.
    bool is_certain;
    bool is_whole; // `to`, or else the table itself, gets the whole origin, with all its fields
    enum fn_origin origin;
    const char *from_table; // for ORIGIN_ROW
    // For a nil, `with` leaves the field `to` of its first argument: the record, or another table.
    bool keeps_of_record, keeps_of_other;
    bool keeps_null;       // it always leaves the very field of the record that is null
    bool has_other_fields; // the null of a field that is not on the path is lost too
};

// What a function does when its record is nil.
enum fn_deletion {
    DELETION_RETURNS_NULL,
    DELETION_RETURNS_NIL,
    DELETION_RETURNS_VALUE, // neither nil nor `null`
    DELETION_FAILS,         // it raises an error, as `v.id` does
    DELETION_UNKNOWN,       // it may do several of these, or it emits
};

// A column to which a call always gives ctx.key, or always the same field of the record.
struct fn_copy {
    struct bytes column; // BYTES_NULL: the whole primary key
    struct bytes field;  // BYTES_NULL: ctx.key
};

// A call of a table's method, with the columns that it gives as constants.
struct fn_row {
    const char *table;
    bool writes;
    bool stores;                // the method is put or insert
    bool patches;               // the method is patch
    bool deletes;               // the method is delete
    bool stores_record;         // its argument may be the record, or a copy of it
    bool puts_record;           // the method is put, and its argument is always the record itself
    struct name_set overwrites; // the columns that a put, a patch or a delete may replace
    struct name_set from_key; // the columns that may be computed from ctx.key; open: the whole key
    // A field without a name is the whole primary key. NULL if the function stores a whole row that
    // it has not built itself.
    const struct plan_field *constants;
    int n_constants;
    const struct fn_copy *copies;
    int n_copies;
};

// A read of a nested field, such as v.a.b.c, by the first name of its path and the last.
struct fn_nested_read {
    struct bytes within, name;
};

// A read of a field by a constant name.
struct fn_read {
    struct bytes within, name; // as in struct fn_nested_read; `within` is BYTES_NULL at the top
    bool is_conditional;       // some calls do not reach it
};

struct fn_facts {
    struct name_set constants;      // the strings in the code, its variables and its tables
    struct name_set code_constants; // those in the code alone
    struct name_set method_names;   // the names that the code calls as `anything:name()`
    const double *code_numbers;     // the numbers in the code's lists of constants
    size_t n_code_numbers;
    struct name_set unknown_globals; // the global names that it reads and that jobs do not have

    // The names read from the record or from values inside it. A value is not followed through
    // ctx.state or ctx.db. Returning or emitting the record reads nothing.
    struct name_set fields_read;
    const struct fn_nested_read *nested_reads;
    size_t n_nested_reads;
    const struct fn_read *reads; // a field may appear twice; empty if the analysis has given up
    size_t n_reads;
    // The names of the fields whose absence it tests for or that it may have assigned itself, and
    // of those that it returns.
    struct name_set fields_optional, fields_returned;
    const struct fn_flow *flows; // see effects/fn_flows.h
    size_t n_flows;
    enum fact forwards_record; // it returns or emits the record or a copy, or a table that has one
    const struct fn_move *moves;
    size_t n_moves;
    bool has_other_moves; // `moves` may be incomplete
    const struct fn_null_move *null_moves;
    size_t n_null_moves;
    bool has_other_null_moves; // the function could not be analysed
    // The top-level fields without which it is known never to return a true, or a false, value.
    struct name_set true_needs, false_needs;
    enum fn_deletion on_deletion;
    // For nil it gives out a table from the same constructor as for a record, and no field of the
    // table tells the two apart.
    bool builds_row_for_nil;
    struct name_set written_for_nil; // the tables that it may write when the record is nil
    enum fact may_drop;              // it returns nil for a record that is not nil

    // Stored plans have this fact, so it is never FACT_NO for code with the constant "db".
    enum fact uses_db;
    enum fact uses_sql;
    struct name_set statements;                  // the SQL that it gives to ctx.db:sql
    struct name_set tables_read, tables_written; // tables and views; SQL makes both sets open
    enum fact deletes_rows;
    const struct fn_row *rows;
    size_t n_rows;
    bool has_other_rows;       // `rows` lacks a call whose table or method is computed
    bool has_other_overwrites; // such a call may be a put, a patch or a delete

    struct name_set methods; // the methods of ctx that it uses
    enum fact sets_key;      // it calls ctx:emit with a key
    enum fact sets_state;    // it replaces ctx.state by something other than nil or {}
    bool keeps_state;        // it certainly changes neither ctx.state nor anything in it
    // It certainly uses ctx.state and the rows that it reads only by fields with constant names.
    bool names_stored_fields;
    // Like sets_state, for the field `state` of any parameter of any function, and without aliases.
    // The first state of a key in :process depends on exactly this rule.
    enum fact sets_state_of_parameter;
    // It decodes bytes, or takes a key or a header apart, in a job that RULE_BINARY_KEYS changes.
    bool uses_untyped_bytes;
};

extern const struct fn_facts fn_facts_unknown;

// Returns the function's facts, which live as long as it does. plan_finish computes them for all
// functions of a plan; after that, any thread may call this.
const struct fn_facts *fn_facts(struct fn *f);
// Calls `visit` with the facts of each function of the node, also one in place of an expression.
void fn_facts_of_node(struct plan_node *n, void (*visit)(void *arg, const struct fn_facts *facts),
                      void *arg);
// Returns whether the function uses this method of ctx. If ctx has escaped, any call of a method of
// that name counts, but a field of that name does not.
bool fn_calls_method(struct fn *f, const char *name);

static inline bool fact_may(enum fact f)
{
    return f != FACT_NO;
}

static inline bool fn_may_write(const struct fn_facts *facts)
{
    return facts->tables_written.n > 0 || facts->tables_written.is_open;
}

static inline bool fn_row_overwrites(const struct fn_row *r)
{
    return r->overwrites.n > 0 || r->overwrites.is_open;
}

bool name_set_has(const struct name_set *s, struct bytes name);

static inline bool name_set_may_have(const struct name_set *s, struct bytes name)
{
    return s->is_open || name_set_has(s, name);
}
// Tests whether the node's expressions or functions read the wall clock. It may err towards true.
bool fn_facts_may_read_clock(struct plan_node *n);

#endif
