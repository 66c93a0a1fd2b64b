// SPDX-License-Identifier: Apache-2.0
//
// Follows a null that a function copies (struct fn_null_move) downstream, to the columns that it is
// written to. Lua drops the null, so such a column would keep its old value.
//
// A null is restored if it is copied from a path with constant names, in every table that the
// function returns, emits or passes to that method. It may pass through tonumber, or be the first
// argument of a function of expressions other than coalesce, dec and dur. These get the warning
// null-dropped instead, unless the function tests the field and leaves it out: a null that is
// copied under a computed name, on some paths only, from a list, into a nested table or through a
// metatable; that pairs skips; that replaces a field in `with`; that is one of several causes of a
// nil, or a later argument; that is read from ctx.state, a row, a view or ctx.db:sql; or that goes
// from a command or an entity's state into an event.
//
// `row.phone = v.phone` on every path and `v.phone and v.phone:lower()` count as copies. In a
// published record, a null is not restored for a single field or by a loop over pairs, and a
// computed nil is omitted even in a copy. `coalesce` never returns null. An imported event can have
// a null that no command could produce, and the running job warns if a later event would drop it.
#ifndef LEAT_PLAN_EFFECTS_MOVED_NULLS_H
#define LEAT_PLAN_EFFECTS_MOVED_NULLS_H

#include "runtime/plan/fn_facts.h"

struct field_tree;
struct plan;

struct null_fate {
    bool is_restored; // the null is put back after each call
    // A column that keeps its old value without the null. `table` is NULL if there is none.
    const char *table;
    struct bytes column;
};

// `m` belongs to a function of the node, or to the `decide` of one of that entity's commands. A
// null is restored only if it changes a column or an output logs it, and no column refuses it.
struct null_fate plan_null_fate(struct plan *p, struct plan_node *n, const struct fn_null_move *m);

// A field of an output's schema that is published with its default in place of a dropped null.
struct null_default {
    const struct plan_node *output; // NULL: there is none
    const struct field_tree *field;
};

// Returns whether the field of a schema is nullable and has a default other than null.
bool field_default_replaces_null(const struct field_tree *field);
// Returns whether the values that leave `from` may reach `to`, directly or through a table.
bool plan_values_reach(const struct plan *p, const struct plan_node *from,
                       const struct plan_node *to);
// Follows the field with this path from the node's output. BYTES_NULL stands for any field.
struct null_default plan_null_default(struct plan *p, struct plan_node *n, struct bytes path);
// Does so for a field that the node leaves out, which also a field that is not nullable replaces.
// It follows what is computed from the field, and stops where the job filters it out. With
// `is_nested`, the path is a name inside one of the node's fields.
struct null_default plan_absent_default(struct plan *p, struct plan_node *n, struct bytes path,
                                        bool is_nested);
// Returns whether the filters right before the node give it no record in which the field is nil.
bool plan_filters_absence(struct plan *p, const struct plan_node *n, struct bytes path);

#endif
