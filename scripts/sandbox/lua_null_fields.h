// SPDX-License-Identifier: Apache-2.0
//
// Tracks the null fields of a Lua table that was created from an object, by copy(v) or for
// ctx.state.
//
// A null reads as nil, so the table cannot hold it. The table's metatable records the field name
// until the field is assigned, even to nil. Tables without nulls have no such metatable. A cleared
// or hidden field (record/cleared_fields.h) is tracked in the same way, with any content.
#ifndef LEAT_SCRIPTS_SANDBOX_LUA_NULL_FIELDS_H
#define LEAT_SCRIPTS_SANDBOX_LUA_NULL_FIELDS_H

#include <lua.h>

#include "runtime/record/value.h"

// Records that the table at i has the field `name`, whose value `v` is null, cleared or hidden.
void nulls_add(lua_State *L, int i, struct bytes name, const struct value *v);
// If the table at i has null fields, pushes the set of their names and returns true.
bool nulls_push(lua_State *L, int i);
void nulls_copy(lua_State *L, int from, int to);
// Adds the null fields of the table at i to the object converted from it, whose names are sorted.
void nulls_merge(lua_State *L, int i, struct arena *a, struct value *object);

#endif
