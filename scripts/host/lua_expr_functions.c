// SPDX-License-Identifier: Apache-2.0
//
// Lua bindings for the functions of the expression language, so that an expression can be moved
// into a Lua function almost unchanged:
//
//   :where "hour($time, 'Europe/Oslo') < 6"
//   :where(function(v, ctx) return hour(ctx.time, 'Europe/Oslo') < 6 end)
//
// As in expressions, nil yields nil and a wrong type fails with class `type`. A name that Lua or
// the job language already defines is not replaced.
#include "scripts/sandbox/host.h"

#include "runtime/base/zone.h"
#include "runtime/plan/fn.h"
#include "runtime/expr/expr.h"
#include "scripts/sandbox/values.h"

enum { ARGUMENTS_MAX = 32 };

static int free_arena(lua_State *L)
{
    arena_deinit(lua_touserdata(L, 1));
    return 0;
}

// Pushes a userdata that holds a new arena, and returns the arena, which is freed with it.
static struct arena *push_arena(lua_State *L)
{
    struct arena *a = lua_newuserdatauv(L, sizeof *a, 0);

    arena_init(a);
    lua_newtable(L);
    lua_pushcfunction(L, free_arena);
    lua_setfield(L, -2, "__gc");
    lua_setmetatable(L, -2);
    return a;
}

// Returns the time zone named at stack index i. Zones are loaded once and cached in the Lua state.
static const struct zone *find_zone(lua_State *L, int i)
{
    const struct zone *z;
    struct err e = {0};

    (void)luaL_checkstring(L, i);
    host_push_key(L, KEY_ZONES);
    if (lua_isnil(L, -1)) {
        lua_pop(L, 1);
        lua_newtable(L);
        lua_pushvalue(L, -1);
        host_set_key(L, KEY_ZONES);
    }
    lua_pushvalue(L, i);
    if (lua_rawget(L, -2) == LUA_TNIL) {
        lua_pop(L, 1);
        if (zone_load(lua_tostring(L, i), push_arena(L), &z, &e) != 0)
            host_raise_class(L, LEAT_ETYPE, "%s", e.text);
        lua_pushlightuserdata(L, (void *)(uintptr_t)z); // stack: zone cache, arena, zone
        lua_pushvalue(L, i);
        lua_pushvalue(L, -2);
        lua_rawset(L, -5);
        lua_pushvalue(L, -2);
        lua_rawseti(L, -4, (lua_Integer)lua_rawlen(L, -4) + 1); // keeps the zone's arena alive
    }
    return lua_touserdata(L, -1);
}

// Pushes a function's result. An object or array is first copied into the record's arena, unless it
// is a new list of strings, which becomes an ordinary table.
static void push_result(lua_State *L, const struct value *out, bool is_new_list)
{
    const struct fn_call *call = host_of(L)->call;
    struct value kept = *out;

    if (is_new_list) {
        lua_createtable(L, (int)out->array->n, 0);
        for (size_t i = 0; i < out->array->n; i++) {
            value_push(L, &out->array->items[i], NULL);
            lua_rawseti(L, -2, (lua_Integer)i + 1);
        }
        return;
    }
    if (value_is_object(out) || value_is_array(out)) {
        if (call == NULL)
            luaL_error(L, "a JSON document can only be read while a function handles a record");
        kept = value_copy(out, call->arena);
    }
    value_push_untyped(L, &kept, call != NULL ? call->arena : NULL);
}

// Tests whether the function reads a string as its bytes, which need not be UTF-8.
static bool reads_bytes(int function)
{
    const char *name = expr_function(function);

    return strcmp(name, "sha256") == 0 || strcmp(name, "base64") == 0 || strcmp(name, "hex") == 0;
}

// Converts the Lua argument at index i to a value. Only text() accepts an integer beyond 64 bits.
static void take_argument(lua_State *L, int i, int function, struct arena *a, struct value *out)
{
    struct value token;

    if (lua_type(L, i) == LUA_TSTRING && reads_bytes(function))
        *out = (struct value){.type = VALUE_BYTES, .s = lua_bytes(L, i)};
    else if (!opaque_get(L, i, &token) || strcmp(expr_function(function), "text") != 0 ||
             !value_digits(&token, a, out))
        value_take(L, i, a, out);
}

// Calls an expression function. Upvalues: its index, and an arena for arguments, reset per call.
static int call_function(lua_State *L)
{
    int i = (int)lua_tointeger(L, lua_upvalueindex(1)), n = lua_gettop(L);
    int at = expr_function_zone(i);
    struct arena *arena = lua_touserdata(L, lua_upvalueindex(2));
    struct expr_arguments args = {.n = n};
    struct value values[ARGUMENTS_MAX], out;
    struct err e = {0};

    luaL_argcheck(L, n <= ARGUMENTS_MAX, ARGUMENTS_MAX, "too many arguments");
    arena_reset(arena);
    if (at >= 0 && at < n && !lua_isnil(L, at + 1))
        args.zone = find_zone(L, at + 1);
    else if (at >= 0 && at < n)
        args.n = at; // a nil time zone counts as an omitted argument
    for (int k = 0; k < args.n; k++)
        take_argument(L, k + 1, i, arena, &values[k]);
    args.values = values;
    if (expr_function_call(i, &args, arena, &out, &e) != 0) {
        if (e.code == LEAT_EINVAL)
            return luaL_error(L, "%s", e.text);
        host_raise_class(L, e.code, "%s: %s", expr_function(i), e.text);
    }
    push_result(L, &out, out.type == VALUE_ARRAY && strcmp(expr_function(i), "split") == 0);
    return 1;
}

void expr_words_open(lua_State *L)
{
    (void)push_arena(L); // stack: globals, arena
    for (int i = 0; expr_function(i) != NULL; i++) {
        lua_pushstring(L, expr_function(i));
        if (lua_rawget(L, -3) == LUA_TNIL) {
            lua_pushinteger(L, i);
            lua_pushvalue(L, -3);
            lua_pushcclosure(L, call_function, 2);
            lua_setfield(L, -4, expr_function(i));
        }
        lua_pop(L, 1);
    }
    lua_pop(L, 1);
}
