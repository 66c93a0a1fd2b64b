// SPDX-License-Identifier: Apache-2.0
//
// The expression language: Lua's expression grammar over the fields of a record, without functions
// and tables.
//
//   temperature > ? and $header.site ~= nil   ? is the next bound constant, $x the record's own
//   items[1].sku .. '-' .. upper(kind)        paths, elements from 1, native pure functions
//   $time - dur'5m' > time'2026-01-01'        integers, in milliseconds
//
// A text is compiled once (at load) and evaluated per record. nil propagates through comparison,
// arithmetic, .. and functions; == and ~= are two-valued; `not nil` is nil; integers trap on
// overflow instead of wrapping. An expression is immutable after compiling: threads may share it,
// each with its own env.
#ifndef LEAT_EXPR_EXPR_H
#define LEAT_EXPR_EXPR_H

#include "runtime/record/event.h"
#include "runtime/record/type.h"

struct expr;
struct reference_entry;
struct zone;

struct expr_env {
    struct event *event; // the current record; its views memoise what is read
    int64_t now;         // $now: the step's clock, ms
    struct arena *arena; // results and temporaries live here
    bool tokens; // a result that is a field as it came is not decoded (record/passthrough_token.h)
};

// The constants for each ?, in order: integers, floats, decimals, texts, bytes, booleans or nil.
// expr_compile copies them.
struct expr_binds {
    const struct value *values;
    int n;
};

// Compiles `text`. The paths over the value are added to `plan`, which must be the plan of the
// views that the expression will see; with NULL they are resolved by walking, record by record
// (slower, same results). binds may be NULL for none. LEAT_EINVAL with a sentence such as
//   expression "temperature >": unexpected 'end of expression' near column 14
int expr_compile(struct expr **out, struct bytes text, const struct expr_binds *binds,
                 struct fieldplan *plan, struct err *e) LEAT_CHECKED;
// What is known of the records that an expression will see. A type that is NULL is not known. The
// types must outlive the expression.
struct expr_scope {
    struct fieldplan *plan; // the field plan, as for expr_compile
    const struct type *value, *old, *key;
};
// Compiles as expr_compile does, but with types. It refuses a path that the record does not have,
// and whatever can be right for no record:
//   expression "temprature > 90": schema reading has no field 'temprature' near column 1 (did ...)
int expr_compile_typed(struct expr **out, struct bytes text, const struct expr_binds *binds,
                       const struct expr_scope *scope, struct err *e) LEAT_CHECKED;
// What is known of the result.
const struct type *expr_type(const struct expr *x);
void expr_free(struct expr *x); // NULL is fine

// Evaluates the expression. It fails with LEAT_ETYPE (wrong types, overflow, integer division by
// zero), LEAT_ENUMBER (an input that does not fit, a result that is not finite), LEAT_ETIME or
// LEAT_ENOMEM. The message quotes the failing part: "temperature > 90: cannot ...".
int expr_eval(const struct expr *x, const struct expr_env *env, struct value *out,
              struct err *e) LEAT_CHECKED;
// Returns the slot whose token is the result with `tokens`, unless that is a fault, or else -1.
int expr_token_slot(const struct expr *x);

// The expression as it was written. Borrowed from x.
struct bytes expr_text(const struct expr *x);
// Whether the expression is only a path over the value. If so, `last_name` (may be NULL) gets the
// path's last name, borrowed from x: "a.b" gives b, and "items[1]" gives items.
bool expr_is_path(const struct expr *x, struct bytes *last_name);
// Whether the expression only names a field: a path, or one such as $old.price or items[n].
bool expr_is_field(const struct expr *x);
// Whether the expression is a constant, such as "'placed'" or "?". If so, `v` (may be NULL) gets
// it.
bool expr_is_constant(const struct expr *x, struct value *v);
// Whether a field that is null may make the result nil. `value` is the record's type, or NULL. A
// nil that is written out, as in `a or nil`, does not count.
bool expr_propagates_null(const struct expr *x, const struct type *value);
// Whether the result may be nil because the field with this path, such as a.b, is nil.
bool expr_needs_field(const struct expr *x, struct bytes field);
// Whether the expression, as a condition, may have this truth value for a record that lacks the
// field. Nil counts as false.
bool expr_may_be_without(const struct expr *x, bool truth, struct bytes field);
// Whether the expression orders values of unknown type, with no number among them.
bool expr_orders_untyped(const struct expr *x);
// Whether the expression reads $old.
bool expr_reads_old(const struct expr *x);
// Whether the expression reads $now.
bool expr_reads_clock(const struct expr *x);
// Whether the expression reads anything besides the value, such as $key or $time.
bool expr_reads_meta(const struct expr *x);
// Whether it reads anything besides the value and $key.
bool expr_reads_beyond_key(const struct expr *x);
// Appends the canonical text, with the bound constants in place. Fingerprints hash it, because it
// does not depend on blanks or on needless parentheses.
void expr_normalised(const struct expr *x, struct buf *out);
// The number of paths that the expression reads, and the text of path i, such as "items[1].sku". A
// path with a computed index is listed up to that index.
int expr_paths(const struct expr *x);
struct bytes expr_path(const struct expr *x, int i);
// The field that path i begins with; BYTES_NULL when it begins with an index.
struct bytes expr_field(const struct expr *x, int i);

// The description of function i, counted from 0; NULL after the last.
const struct reference_entry *expr_function_term(int i);
// The description of name i among those that begin with $; NULL after the last.
const struct reference_entry *expr_meta_term(int i);
// The name of function i, counted from 0; NULL after the last.
const char *expr_function(int i);
// Which argument of function i names a time zone; -1 when none does.
int expr_function_zone(int i);
// The forced arguments of a call, and the zone that one of them names.
struct expr_arguments {
    const struct value *values;
    int n;
    const struct zone *zone;
};
// Calls function i as an expression would, with the same errors.
int expr_function_call(int i, const struct expr_arguments *args, struct arena *arena,
                       struct value *out, struct err *e) LEAT_CHECKED;

#endif
