// SPDX-License-Identifier: Apache-2.0
//
// Abstract interpretation of a Lua function's bytecode, which gives its struct fn_facts.
//
// An abstract value is a set of atoms, each of which stands for something that the value may be.
// Registers are followed along the control flow. Tables and captured variables only accumulate
// what is assigned to them. Each call site gets a frame of its own, except that recursive and deep
// calls share one. The function is run in rounds until no set grows, or the steps are used up.
//
// A value "escapes" when it goes where the analysis cannot follow it. The facts that depend on it
// become unknown, and a function that has escaped is run with unknown arguments.
//
//   reachable.c     copies the function, and all that it reaches, out of Lua
//   values.c        sets of atoms
//   instructions.c  runs one frame
//   indexing.c      reads and assigns fields
//   calls.c         calls the job's functions and the methods of ctx; escapes; rounds
//   library.c       calls the library's functions
//   deletions.c     finds what the function does when its record is nil
//   nulls.c         finds the nulls that are lost in tables
//   flows.c         finds where unchanged values go
//   summary.c       turns what was found into facts
#ifndef LEAT_SCRIPTS_HOST_FACTS_ANALYSIS_H
#define LEAT_SCRIPTS_HOST_FACTS_ANALYSIS_H

#include "runtime/base/buf.h"
#include "runtime/plan/fn_facts.h"
#include "scripts/sandbox/bytecode_tree.h"

enum atom_kind {
    ATOM_NIL = 1 << 0,
    ATOM_FALSE = 1 << 1, // all kinds after this one are true in a condition
    ATOM_TRUE = 1 << 2,
    ATOM_NULL = 1 << 3,
    ATOM_TEXT = 1 << 4,    // the string `name`
    ATOM_INTEGER = 1 << 5, // the integer `number`
    ATOM_NUMBER = 1 << 6,  // any number; `number` is 1 for the length of a list that has items
    ATOM_SCALAR = 1 << 7,  // any result of the library, or of a concatenation
    ATOM_OTHER = 1 << 8,   // anything stored or escaped; `number`: it is a field, and may be nil
    ATOM_RECORD = 1 << 9,
    ATOM_FIELD = 1 << 10, // as in struct fn_move; `number` is never_nil; no name: any field
    // Marks a value as computed from the field `name`, or from ctx.key if it has `within`.
    ATOM_SOURCE = 1 << 11, // `number`: scaled
    ATOM_CTX = 1 << 12,
    ATOM_CTX_METHOD = 1 << 13,
    ATOM_DB = 1 << 14,
    ATOM_DB_SQL = 1 << 15,
    ATOM_DB_TABLE = 1 << 16,  // no name: any table
    ATOM_DB_METHOD = 1 << 17, // the method `name` of the table `within`
    ATOM_LIBRARY = 1 << 18,   // a global, named as by function_begin_walk
    ATOM_FILE_TABLE = 1 << 19,
    ATOM_FILE_FUNCTION = 1 << 20,
    ATOM_BUILT = 1 << 21,
    ATOM_CLOSURE = 1 << 22,
    ATOM_KEY = 1 << 23,    // marks a value as ctx.key, which is the only ATOM_OTHER with `within`
    ATOM_STORED = 1 << 24, // in nulls.c, marks the enum fn_origin `number`; `name`: a row's table

    ATOMS_FALSY = ATOM_NIL | ATOM_FALSE,
    ATOMS_LITERAL = ATOM_TRUE | ATOM_TEXT | ATOM_INTEGER,
    ATOMS_FUNCTION = ATOM_FILE_FUNCTION | ATOM_CLOSURE,
    ATOMS_TABLE = ATOM_FILE_TABLE | ATOM_BUILT,
    ATOMS_UNKNOWN = ATOM_OTHER | ATOMS_FALSY,
};

struct atom {
    enum atom_kind kind;
    struct bytes name, within;
    int64_t number;
    const struct file_object *object; // ATOM_FILE_TABLE, ATOM_FILE_FUNCTION
    struct built *built;              // ATOM_BUILT
    const struct atom *parent;        // ATOM_FIELD, in nulls.c: what it is read from, if known
    // The rest is set only in the atoms of a value, of which equal ones exist only once.
    struct closure *closure; // ATOM_CLOSURE, and ATOM_FILE_FUNCTION once it has been called
    size_t id;
    struct atom *self, *next; // `next` is in the same bucket
    uint64_t walk;            // the last walk that has visited it
};

// Immutable. The empty set is the value of code that is not reached, or that raises an error.
struct values {
    struct atom *const *atoms; // sorted by id
    size_t n;
    unsigned kinds;
};

// A table or function that the job's file has made, and that is frozen.
struct file_object {
    struct bytecode_tree code;
    struct atom *items; // a function's upvalues, or a table's keys and values in turn
    size_t n_items;
    const struct file_object *metatable;
    bool is_data; // a table that reaches no function, and not itself
};

struct built_field {
    struct built_field *next;
    struct bytes name; // BYTES_NULL: the fields with computed names
    struct values value;
};

// An instruction, and that of the analysed function itself which has led to it.
struct place {
    const uint32_t *instruction, *outermost;
};

// All tables that one instruction of one frame creates.
struct built {
    struct built *next;
    struct built_field *fields;
    struct values elements;  // the values at numeric keys
    struct values originals; // what it is a copy of
    struct values changes;   // the originals that were the second argument of `with`
    struct place place;
    bool is_being_read;
};

// A variable that a closure has captured.
struct cell {
    struct values value;
    struct values assigned; // the part that closures have assigned
};

struct closure {
    const struct bytecode_tree *code;
    struct cell **upvalues;
    struct frame *shared;
};

// Arguments or results. `rest` stands for each of those after the first `n`.
struct list {
    const struct values *items;
    int n;
    struct values rest;
};

struct results {
    struct values first, rest;
};

// What the analysis keeps for one instruction of a frame.
struct site {
    struct variable *registers; // at the target of a jump
    struct values made;         // the table or closure that it creates
    struct frame *callees;
    struct table_call *table_call;
};

struct frame {
    struct closure *closure;
    struct frame *caller, *next; // `next` is called by the same instruction
    struct site *sites;
    struct cell *cells; // for each register
    struct values *parameters, varargs;
    struct results results;
    int round; // the last round in which it has run
    bool is_running;
};

struct call {
    struct frame *frame;
    struct site *site;
    struct list arguments;
};

struct table_call {
    struct table_call *next;
    struct values methods, key, columns; // `key` and `columns` are the two arguments
};

enum { ATOM_BUCKETS = 256, ANALYSIS_STEPS_MAX = 2000000, ITEMS_PER_STEP = 64 };
enum { NESTED_MAX = 100 }; // the analysis gives up on deeper calls, and on longer chains of copies

struct analysis {
    struct arena *arena;
    struct atom *buckets[ATOM_BUCKETS];
    size_t n_atoms, steps;
    uint64_t walk;
    int round, depth, n_frames;
    struct place place;
    bool is_in_doubt;          // the instruction is in a loop that may have no rounds
    bool is_conditional;       // some calls of the analysed function do not reach the instruction
    bool has_grown;            // in this round
    bool follows_nulls;        // see nulls.c
    bool follows_flows;        // see flows.c
    struct bytes absent_field; // a field that the record lacks in this run, if not empty

    // What was found. Names are sets of ATOM_TEXT, with ATOM_SCALAR for a computed one.
    struct values fields_read, fields_tested, tables_read, tables_written, methods;
    struct values globals; // the globals that are read, and their fields, as in math.abs
    struct values ordered_with_text, ordered_with_time_bound, ordered, sql_arguments; // for flows.c
    struct values returned, emitted, emit_options, events, states, escaped;
    struct values nested_read;          // the ATOM_FIELD that have both names
    struct values reads;                // ATOM_FIELD for each fn_read; `number`: is_conditional
    struct values optional;             // the ATOM_FIELD and ATOM_SOURCE that are tested for nil
    struct values doubtful;             // what is emitted or put into a list while `is_in_doubt`
    struct values written_emit_options; // those that are not passed on from `...` or a call
    struct built *built;
    struct built foreign; // takes the assignments to tables that the function has not built
    struct table_call *table_calls;
    struct values statements; // the first arguments of ctx.db:sql, as names
    bool uses_db, uses_sql, deletes_rows;
    bool reads_headers, decodes_bytes, uses_metatable, reads_event;
    bool uses_stored_whole;   // an ATOM_STORED escapes, is stored, or is read by a computed name
    unsigned string_operands; // the kinds of the values that are given to string functions
    bool indexes_nil;         // in this round
};

// What a function reaches. The lists hold struct bytes and double, with duplicates.
struct reachable {
    struct arena *arena;
    struct atom function;
    struct buf *constants, *code_constants, *code_numbers, *assignments, *method_names;
    struct buf *defined_globals;  // all global names of a job, whether it reaches them or not
    struct buf *global_functions; // those of them that are functions
    bool has_unordered_keys;      // a table has a key that is neither a string nor an integer
    bool has_code_in_keys; // such a key reaches a function, which the analysis would not follow
};

// --- reachable.c ---

// Fills `r` from the function at index i. Overwrites the stack, and may raise.
void reachable_read(lua_State *L, int i, struct reachable *r);
struct atom reachable_constant(const struct bytecode_constant *c);

// --- values.c ---

struct values values_of(struct analysis *x, struct atom atom);
struct values values_named(struct analysis *x, enum atom_kind kind, struct bytes name);
struct values values_of_kinds(struct analysis *x, unsigned kinds); // of kinds without details
struct values values_join(struct analysis *x, struct values a, struct values b);
struct values values_with(struct analysis *x, struct values v, unsigned kinds);
struct values values_only(struct analysis *x, struct values v, unsigned kinds);
struct values values_without(struct analysis *x, struct values v, unsigned kinds);
// Replaces strings and integers by "any".
struct values values_widen(struct analysis *x, struct values v);
// Adds to a set that outlives the round. Returns whether it has grown.
bool values_add(struct analysis *x, struct values *set, struct values v);
// Adds the name, or "any" for BYTES_NULL.
void values_add_name(struct analysis *x, struct values *set, struct bytes name);
// Returns the literal that the value is unless it is nil, or else NULL.
const struct atom *values_literal(struct values v);
// Returns the marks for a value that is computed from `v`.
struct values values_sources(struct analysis *x, struct values v, bool scales);
// Notes the values read in `v` as ordered against `other`. `is_half_open`: the test is
// v < other or v >= other.
void values_note_order(struct analysis *x, struct values v, struct values other, bool is_half_open);
// Notes that the function expects the fields in `v` to be absent at times.
void values_note_optional(struct analysis *x, struct values v);
// Returns the value with all that its built tables hold, at any depth.
struct values values_deep(struct analysis *x, struct values v);

static inline struct values list_at(const struct list *l, int i)
{
    return i < l->n ? l->items[i] : l->rest;
}

static inline bool analysis_gave_up(const struct analysis *x)
{
    return x->steps > ANALYSIS_STEPS_MAX;
}

// --- instructions.c ---

void frame_run(struct analysis *x, struct frame *f);

// --- indexing.c ---

struct values index_get(struct analysis *x, struct values table, struct values key);
// Like index_get, for `table:key(...)`.
struct values index_method(struct analysis *x, struct values table, struct values key);
void index_set(struct analysis *x, struct values table, struct values key, struct values v);
bool index_has_escaped(const struct analysis *x, const struct atom *table);
// Returns the table that the site creates.
struct values index_new_table(struct analysis *x, struct site *site);

// --- calls.c ---

struct results call_value(struct analysis *x, const struct call *c, struct values callee);
void call_escape(struct analysis *x, struct values v);
// Returns whether an unknown value may be code of the job, or a table with a metatable.
bool call_may_be_hidden(const struct analysis *x);
// Fills a zeroed analysis that has an arena. `record` gives the kinds of the first argument.
void analysis_run(struct analysis *x, struct atom function, unsigned record);

// --- deletions.c ---

// Sets on_deletion, builds_row_for_nil and may_drop. Returns the names of written_for_nil.
struct values deletions_find(struct arena *scratch, struct atom function, struct fn_facts *facts);

// Returns whether a generic `for` over `v` is known to have a round.
bool deletions_has_items(struct analysis *x, struct values v);

// --- nulls.c ---

// Appends the function's struct fn_null_move to `moves`. What they point to is in `a`. Returns
// false, and appends nothing, if the analysis gives up.
bool nulls_find(struct arena *scratch, struct atom function, struct buf *moves, struct arena *a);
// Finds only the moves to OUTLET_VALUE, for a function that assigns no field of the record.
void nulls_find_value(struct arena *scratch, struct atom function, struct buf *moves,
                      struct arena *a);
// Returns fn_facts.names_stored_fields, which needs the origins that only this run marks.
bool nulls_names_stored_fields(struct arena *scratch, struct atom function);
// Returns `v`, marked as that origin if this run follows nulls.
struct values nulls_origin(struct analysis *x, struct values v, enum fn_origin origin,
                           struct bytes table);
struct values nulls_field(struct analysis *x, const struct atom *of, struct bytes name);
// Returns `v` with its fields marked as found by `pairs`, which skips a null.
struct values nulls_skipped(struct analysis *x, struct values v);
// Notes that `v` is tested for nil. Returns its fields that stand for their own nil, if any.
struct values nulls_test(struct analysis *x, struct values v);
// Like nulls_test, for a test of truth. The fields are marked as known to be nil or false.
struct values nulls_falsy(struct analysis *x, struct values v);
// Returns the result of the library's function `name`, given what a model has found.
struct values nulls_result(struct analysis *x, const struct call *c, struct bytes name,
                           struct values result);
// Returns the string library's function for a method that never returns nil, or else nothing.
struct values nulls_method(struct analysis *x, struct values key);
// Returns `v` after its paths have met those of `other`, and its field `name`, if any, is assigned.
struct values nulls_assigned(struct analysis *x, struct values v, struct values other,
                             struct bytes name);

// --- flows.c ---

// Like nulls_find, for the function's struct fn_flow.
bool flows_find(struct arena *scratch, struct atom function, struct buf *flows, struct arena *a);
// Notes that `v` may come back as an unknown value, as if it were assigned to ctx.state.
void flows_hide(struct analysis *x, struct values v);

// --- library.c ---

struct results library_call(struct analysis *x, const struct call *c, struct bytes name);

#endif
