// SPDX-License-Identifier: Apache-2.0
//
// Operator definitions. A `struct word` defines one operator of the job language (`where`, `join`,
// `dedupe`) completely, in the file that implements it. Copy operators/where.c to add one.
//
// An operator may have a Lua wrapper: a function in scripts/lua/streams.lua that converts the job's
// call to nodes and settings. Most operators need only their settings table.
//
// The loader uses the fields in this order:
//
//   settings            what the job may write (operator_setting.h)
//   effects, tables     declare keys, order, deletions and the tables used (effects.h)
//   refine              sets the traits that depend on the settings
//   check               validates the combination of settings
//   receives            returns the types that its expressions are compiled against
//   gives               returns the output types
//   check_types         rejects types that can never fit
//   id                  returns its part of the name under which state is stored
//   fields              declares the fields that it takes for a purpose, and those that it gives
//   shard               follows the partition key, in a job with shards
//   fingerprint, shape  append fingerprint input besides the settings
//   lint                warns about probable mistakes
//
// An operator does not build without `effects`, nor without `tables` if it has a table among its
// settings, nor without `fields` if it has fields there or adds some. Every other hook is optional.
// Omitting one or a trait is the safe choice: nothing is then assumed about the operator's output.
#ifndef LEAT_PLAN_OPERATOR_DEFINITION_H
#define LEAT_PLAN_OPERATOR_DEFINITION_H

#include "runtime/plan/effects/effects.h"
#include "runtime/plan/operator_setting.h"

struct operator_type;
struct agg_type;
struct key_flow_step;

// What an operator is called on, and what it returns.
enum word_place {
    PLACE_FILE = 1 << 0, // the top level of the job file; as a result: the call returns nothing
    PLACE_STREAM = 1 << 1,
    PLACE_WINDOW = 1 << 2,
    PLACE_AGGREGATE = 1 << 3,
    PLACE_TABLE = 1 << 4,
    PLACE_ENTITY = 1 << 5,
};

struct word {
    const char *name;
    const char *about; // a sentence or two for the reference and for editors
    // An example call, which the tests run. If it begins with a colon, it is applied to the
    // reference's sample stream.
    const char *example;
    unsigned after;          // what the operator is called on, as enum word_place bits; 0: a stream
    enum word_place returns; // what the call returns; 0: a stream
    int level;    // the feature level that introduced the operator (formats.h); 0: the first
    bool no_node; // the call adds no plan node; its Lua wrapper sets another node's settings

    const struct setting *settings;
    size_t size; // the size of the settings' struct, when `kind` is NODE_OTHER
    // The node kind. A new operator keeps NODE_OTHER and has its own settings struct. The other
    // kinds (plan.h) are for the few operators whose settings the engine or the plan passes read:
    // their `settings` describe fields of struct plan_node itself.
    enum node_kind kind;
    struct plan_traits traits;
    struct operator_effects effects;
    // The kind of sink that the operator writes to, "http" or "postgres"; otherwise NULL. Its
    // settings then begin with a struct plan_sink (plan_sinks.h).
    const char *sink;

    void (*refine)(const struct plan_node *n, struct plan_traits *traits);
    // Validates the settings; fails with plan_reject. The nodes are still in file order.
    int (*check)(struct plan *p, struct plan_node *n, struct err *e);
    // Returns the input types. NULL: the types of the first input.
    struct plan_types (*receives)(struct plan *p, const struct plan_node *n);
    // Returns the output types. NULL: the input types with TRAIT_SAME_VALUE, otherwise unknown.
    struct plan_types (*gives)(struct plan *p, const struct plan_node *n);
    int (*check_types)(struct plan *p, const struct plan_node *n, struct err *e);
    // Returns this operator's segment of the node's id (plan_node.id). NULL: the operator's name.
    const char *(*id)(struct plan *p, const struct plan_node *n);
    // Appends the settings flagged SETTING_OWN_HASH to the node's fingerprint, which is a hash that
    // is stored in users' databases.
    void (*fingerprint)(const struct plan *p, const struct plan_node *n, struct buf *out);
    // Appends whatever determines the layout of state rows. Required for stateful operators.
    void (*shape)(const struct plan *p, const struct plan_node *n, struct buf *out);
    bool state_has_own_hash; // state rows are valid only for one value of plan_node.own
    // Converts a state row that was written without the aggregates flagged in `is_new`.
    int (*widen)(const struct plan_node *n, const bool *is_new, struct bytes row, struct buf *out,
                 struct err *e);
    // Converts a state row of `n` to one without the aggregates flagged in `is_lost`.
    int (*narrow)(const struct plan_node *n, const bool *is_lost, struct bytes row, struct buf *out,
                  struct err *e);
    // Describes what the node does with the partition key (plan_key_flow.h). NULL: a new value has
    // no field that holds the key, and any state is kept for each key of the stream.
    void (*shard)(struct key_flow_step *s);
    // These declare the node's read and write sets, and may refine its effects.
    void (*tables)(struct declaring *d);
    void (*fields)(struct declaring *d);
    // Adds warnings about probable mistakes in the node, with plan_warn.
    void (*lint)(struct plan *p, const struct plan_node *n);

    // Appends a space and the text that `leat explain` shows after the operator's arguments.
    void (*explain)(const struct plan *p, const struct plan_node *n, struct buf *out);
    // Appends a line above the operator's in `leat explain`, such as an aggregate's window.
    void (*explain_above)(const struct plan_node *n, struct buf *out);
    // Appends details for `leat explain`, such as the node's state. Two spaces precede each detail.
    void (*details)(const struct plan *p, const struct plan_node *n, struct buf *out);

    // The implementation that runs the nodes, or a function that picks one by the settings.
    const struct operator_type *runs;
    const struct operator_type *(*picks)(const struct plan *p, const struct plan_node *n);
};

const struct operator_type *word_operator(const struct plan *p, const struct plan_node *n);

// The type required of an aggregate function's first expression.
enum agg_wants { AGG_WANTS_ANY, AGG_WANTS_NUMBERS, AGG_WANTS_ORDERED, AGG_WANTS_SCALARS };

// An aggregate function: `sum`, `top`. Its settings are the arguments of its call.
struct agg_function {
    const char *name;
    const char *about;              // a sentence or two for the reference and for editors
    const char *example;            // an example call, which the tests run on sample records
    const struct setting *settings; // the function's arguments, which fill a struct plan_aggregate
    enum agg_wants wants;
    // The result type, or a function that derives it from the arguments.
    const struct type *type;
    const struct type *(*gives)(struct plan *p, const struct plan_aggregate *a);
    // The SQL type of the result's column in a generated table. NULL: `any`, or the result's
    // decimal type.
    const char *column;
    // Validates the arguments. Returns an error message, or NULL if they are valid.
    const char *(*check)(struct plan *p, const struct plan_aggregate *a);
    const struct agg_type *code;
};

// The operators and aggregate functions of the job language. Both lists are NULL-terminated.
struct language {
    const struct word *const *words;
    const struct agg_function *const *aggregates;
};

// Look up an operator or an aggregate function by name; NULL if there is none.
const struct word *language_word(const struct language *l, const char *name);
const struct agg_function *language_aggregate(const struct language *l, const char *name);
// Checks at build time that every definition is complete: descriptions, examples, code, fields of
// the right size. Fails with LEAT_EINVAL, naming the first incomplete entry.
int language_check(const struct language *l, struct err *e) LEAT_CHECKED;

#endif
