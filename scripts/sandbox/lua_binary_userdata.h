// SPDX-License-Identifier: Apache-2.0
//
// A Lua userdata type for binary data. Lua has one string type for text and bytes and interns equal
// strings, so a string cannot be tagged as binary. A value's type must depend neither on its
// content nor on other values with the same content. So binary fields are a userdata that behaves
// like a string: it has the string methods, length, order, concatenation and comparison, and the
// results are binary too.
//
//   v.tag:sub(1, 4)  #v.tag  v.tag .. "x"  string.unpack(">I4", v.tag)  v.tag == "abc"  t[v.tag]
//
// Comparing binary data with strings and using it as a table key work by bytecode rewriting
// (equality_bytecode_patch.h).
//
// Without RULE_BINARY_KEYS, some jobs get bytes that have no declared type as plain strings.
// A value does not record its origin, so the plan decides that for each function and field.
#ifndef LEAT_SCRIPTS_SANDBOX_LUA_BINARY_USERDATA_H
#define LEAT_SCRIPTS_SANDBOX_LUA_BINARY_USERDATA_H

#include "runtime/record/value.h"
#include "scripts/sandbox/host.h"

struct plan_node;

// Returns whether the value at index i is binary data; if so, *out points into it.
bool binary_get(lua_State *L, int i, struct bytes *out);
void binary_wrap(lua_State *L);
// Converts binary arguments to strings. Returns whether there were any.
bool binary_arguments(lua_State *L);

// Converts a Lua string to a value: text, with U+FFFD for truncated UTF-8 characters, or bytes if
// it does not resemble text.
void binary_take_string(struct bytes s, struct arena *a, struct value *out);

// Returns whether a job with this source gets all bytes as binary data in every edition.
bool binary_legacy_has_words(struct bytes source);
// Returns whether a table or a source of the finished plan can have a binary type.
bool binary_is_declared(const struct plan *p);
// Pushes the bytes of a key, a header or a function's result, in the form that the job expects.
void binary_push_untyped(lua_State *L, struct bytes s);
// Returns the fields whose bytes have no declared type when a function of the node reads them. The
// set is open if that holds for all fields, and lives in the plan's arena.
const struct name_set *binary_untyped_fields(struct plan *p, const struct plan_node *n);
// Pushes the bytes of a field, or of an element if `name` is BYTES_NULL.
void binary_push_field(lua_State *L, struct bytes name, struct bytes s);
// Returns whether the running call got the string at index i as bytes, so that it needs no repair.
bool binary_is_raw_string(lua_State *L, int i);

// Creates the metatable of binary data, and adds `bytes` to the globals table on top of the stack.
void binary_open(lua_State *L);

#endif
