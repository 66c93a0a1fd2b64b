// SPDX-License-Identifier: Apache-2.0
//
// Values between Lua and the engine. See values.c and views.c. All of these may raise; they own
// nothing but arena memory, so nothing is lost when they do.
#ifndef LEAT_SCRIPTS_SANDBOX_VALUES_H
#define LEAT_SCRIPTS_SANDBOX_VALUES_H

#include <lua.h>

#include "runtime/record/view.h"
#include "scripts/sandbox/token_origins.h"

// The address that `null` is.
void *value_null(void);

// Pushes a scalar as itself, nil for missing and null, and a view of an object or array.
void value_push(lua_State *L, const struct value *v, struct arena *a);
// Like value_push, for a key, a header or a function's result (binary_push_untyped).
void value_push_untyped(lua_State *L, const struct value *v, struct arena *a);
// Like value_push for a member or element, which is noted as coming from `at` (token_origins.h).
void value_push_from(lua_State *L, const struct origin_site *at, const struct value *v,
                     struct arena *a);
// Like value_push, with tables in place of views. Null members of objects are remembered
// (lua_null_fields.h); null elements of arrays are `null`.
void value_push_copy(lua_State *L, const struct value *v, struct arena *a);
// [.., key, value] is about to go from the table at `from` into the one at `to`: notes the value's
// origin for its new place.
void value_note_copied(lua_State *L, int from, int to);
// The value at index i, copied into the arena (views are taken as they are). nil gives MISSING.
void value_take(lua_State *L, int i, struct arena *a, struct value *out);
// value_take for what is passed on: scalars that the call has only moved are tokens again.
void value_take_moved(lua_State *L, int i, struct arena *a, struct value *out);
// value_take_moved for ctx.state or a part of it. Refuses binary names, which could not be read
// back. A table with integer keys that is no list becomes an object with names of state_name.
void value_take_state(lua_State *L, int i, struct arena *a, struct value *out);

// The name under which state keeps the key at i: a string itself, and an integer as STATE_INTEGER
// and its digits. BYTES_NULL for any other key.
#define STATE_INTEGER BYTES_LIT("\0#")
struct bytes state_name(lua_State *L, int i, struct arena *a);
// Pushes the key that has this name in state.
void state_push_key(lua_State *L, struct bytes name);

// Opaque values (lua_opaque_numbers.c). opaque_get gives the token at i, whose bytes stay Lua's.
// opaque_refuse raises the error of decoding it, and does nothing for other values.
void opaque_push(lua_State *L, const struct value *token);
bool opaque_get(lua_State *L, int i, struct value *out);
void opaque_refuse(lua_State *L, int i);
void opaque_open(lua_State *L);

// The view of a call's own record, made once per state (it is at index `kept`) and pointed at each
// record in turn.
void view_push_root(lua_State *L, int kept, struct view *v);
// Whether the value at i is a view; then *out is its value.
bool view_value(lua_State *L, int i, struct value *out);
// If the value at i is a view: pushes a table of what it holds and returns true.
bool view_push_contents(lua_State *L, int i);

// Pushes a decimal as a userdata.
void decimal_push(lua_State *L, const struct value *v);
// Whether the value at i is a decimal; then *out is its value.
bool decimal_take(lua_State *L, int i, struct value *out);
// Adds dec, and a tonumber that takes decimals, to the table of words on top of the stack.
void decimals_open(lua_State *L);

// Adds the functions of expressions to the table of words on top of the stack, unless it has them.
void expr_words_open(lua_State *L);
// Adds the words for values (null, array, with, ...) to the table of words on top of the stack.
void values_open(lua_State *L);

#endif
