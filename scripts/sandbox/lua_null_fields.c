// SPDX-License-Identifier: Apache-2.0
#include "scripts/sandbox/lua_null_fields.h"

#include "runtime/record/cleared_fields.h"
#include "runtime/record/json_null.h"
#include "scripts/sandbox/host.h"

static const char names_key; // its address is the metatable key for the set of null field names

bool nulls_push(lua_State *L, int i)
{
    if (!lua_getmetatable(L, i))
        return false;
    if (lua_rawgetp(L, -1, &names_key) != LUA_TTABLE) {
        lua_pop(L, 2);
        return false;
    }
    lua_remove(L, -2);
    return true;
}

static int meta_newindex(lua_State *L)
{
    if (lua_isnil(L, 2) || !lua_rawequal(L, 2, 2)) // lua_rawset's own error has no line number
        return luaL_error(L, "table index is %s", lua_isnil(L, 2) ? "nil" : "NaN");
    if (nulls_push(L, 1)) {
        lua_pushvalue(L, 2);
        lua_pushnil(L);
        lua_rawset(L, -3);
        lua_pop(L, 1);
    }
    lua_rawset(L, 1);
    return 0;
}

void nulls_add(lua_State *L, int i, struct bytes name, const struct value *v)
{
    i = lua_absindex(L, i);
    luaL_checkstack(L, 4, "a value is nested too deeply");
    if (!nulls_push(L, i)) {
        lua_newtable(L);
        lua_createtable(L, 0, 2);
        lua_pushvalue(L, -2);
        lua_rawsetp(L, -2, &names_key);
        lua_pushcfunction(L, meta_newindex);
        lua_setfield(L, -2, "__newindex");
        lua_setmetatable(L, i);
    }
    lua_pushlstring(L, name.n > 0 ? (const char *)name.p : "", name.n);
    if (value_is_hidden(v))
        lua_pushlstring(L, (const char *)v->s.p, v->s.n);
    else if (value_is_cleared(v))
        lua_pushinteger(L, 0);
    else
        lua_pushboolean(L, value_is_json_null(v));
    lua_rawset(L, -3);
    lua_pop(L, 1);
}

// Returns the value for the entry of a set of null fields that is on top of the stack.
static struct value tracked_value(lua_State *L)
{
    if (lua_type(L, -1) == LUA_TSTRING)
        return value_hidden(lua_bytes(L, -1));
    if (lua_type(L, -1) == LUA_TNUMBER)
        return VALUE_OF_CLEARED;
    return lua_toboolean(L, -1) ? VALUE_OF_JSON_NULL : VALUE_OF_NULL;
}

void nulls_copy(lua_State *L, int from, int to)
{
    if (!nulls_push(L, from))
        return;
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1)) {
        struct value v = tracked_value(L);

        nulls_add(L, to, lua_bytes(L, -2), &v);
    }
    lua_pop(L, 1);
}

static void append(struct value_object *o, struct bytes name, struct value v)
{
    o->names[o->n] = name;
    o->values[o->n++] = v;
}

void nulls_merge(lua_State *L, int i, struct arena *a, struct value *object)
{
    const struct value_object *own = object->object;
    struct value_object *o;
    size_t n, k = 0;

    if (object->type != VALUE_OBJECT || !nulls_push(L, i))
        return;
    lib_ordered_keys(L, -1); // pushes the null fields' names as a sorted list
    n = lua_rawlen(L, -1);
    o = arena_zalloc(a, sizeof *o);
    o->names = arena_alloc(a, (own->n + n + 1) * sizeof *o->names);
    o->values = arena_alloc(a, (own->n + n + 1) * sizeof *o->values);
    for (size_t at = 1; at <= n; at++) {
        struct bytes name;
        struct value v;

        (void)lua_rawgeti(L, -1, (lua_Integer)at);
        name = arena_copy(a, lua_bytes(L, -1));
        (void)lua_rawget(L, -3);
        v = tracked_value(L);
        v = value_copy(&v, a);
        lua_pop(L, 1);
        for (; k < own->n && bytes_cmp(own->names[k], name) < 0; k++)
            append(o, own->names[k], own->values[k]);
        if (k == own->n || !bytes_eq(own->names[k], name))
            append(o, name, v);
    }
    for (; k < own->n; k++)
        append(o, own->names[k], own->values[k]);
    lua_pop(L, 2);
    object->object = o;
}
