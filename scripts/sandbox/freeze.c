// SPDX-License-Identifier: Apache-2.0
//
// Jobs have no memory of their own. Once a job file has run, every table that one of its functions
// can reach is made read-only:
//
//   table  { a = 1, {…} }        becomes      table {}  with metatable
//                                               __index     the contents (a plain table)
//                                               __newindex  an error that says what to do
//                                               __len       the contents' length
//
// Variables are not tables: a function that assigns to a local of the file, or to a global, is
// refused by looking at its code (bytecode.c).
//
// Lua finds no metamethods in a frozen table, which is empty. So those of a table's own metatable
// are copied, and setmetatable uses a copy of a frozen metatable. What belongs to us (handles, the
// environment) has a protected metatable or an origin outside of the job's file, and is left alone.
#include "scripts/sandbox/host.h"

#include "runtime/plan/entities/fn_entity.h"
#include "scripts/sandbox/bytecode.h"
#include "scripts/sandbox/lua_state_lazy_table.h"

enum { META_FIELDS = 5 }; // how many fields fill_metatable sets

static const char contents_key; // metatable[&contents_key] = the contents
static const char copy_key;     // metatable[&copy_key] = the copy that serves as a metatable
static const char original_key; // copy[&original_key] = the frozen table

bool freeze_is_frozen(lua_State *L, int i)
{
    bool frozen;

    if (!lua_getmetatable(L, i))
        return false;
    frozen = lua_rawgetp(L, -1, &contents_key) != LUA_TNIL;
    lua_pop(L, 2);
    return frozen;
}

void freeze_see_through(lua_State *L, int i)
{
    if (!lua_getmetatable(L, i))
        return;
    if (lua_rawgetp(L, -1, &contents_key) != LUA_TNIL)
        lua_replace(L, i);
    else
        lua_pop(L, 1);
    lua_pop(L, 1);
}

// Pops a table, and copies its entries to the table at the absolute index `to`.
static void copy_entries(lua_State *L, int to)
{
    freeze_see_through(L, lua_gettop(L));
    lua_pushnil(L);
    while (lua_next(L, -2) != 0) { // [from, key, value]
        lua_pushvalue(L, -2);
        lua_insert(L, -2); // [from, key, key, value]
        lua_rawset(L, to);
    }
    lua_pop(L, 1);
}

void freeze_as_metatable(lua_State *L, int i)
{
    if (!freeze_is_frozen(L, i))
        return;
    (void)lua_getmetatable(L, i);
    if (lua_rawgetp(L, -1, &copy_key) == LUA_TNIL) {
        lua_pop(L, 1);
        lua_newtable(L); // [meta, copy]
        lua_pushvalue(L, i);
        copy_entries(L, lua_gettop(L) - 1);
        lua_pushvalue(L, i);
        lua_rawsetp(L, -2, &original_key);
        lua_pushvalue(L, -1);
        lua_rawsetp(L, -3, &copy_key);
    }
    lua_replace(L, i);
    lua_pop(L, 1);
}

void freeze_original_metatable(lua_State *L)
{
    if (lua_rawgetp(L, -1, &original_key) != LUA_TNIL)
        lua_insert(L, -2);
    lua_pop(L, 1);
}

// The __index of a frozen table that has one of its own, which is the upvalue.
static int inherited_field(lua_State *L)
{
    lua_pushvalue(L, 1);
    freeze_see_through(L, 3);
    lua_pushvalue(L, 2);
    if (lua_rawget(L, 3) != LUA_TNIL)
        return 1;
    lua_settop(L, 2);
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_insert(L, 1); // [__index, table, key]
    if (lua_isfunction(L, 1))
        lua_call(L, 2, 1);
    else
        (void)lua_gettable(L, 1);
    return 1;
}

static int refuse_write(lua_State *L)
{
    const char *name = lua_type(L, 2) == LUA_TSTRING ? lua_tostring(L, 2) : NULL;
    const struct fn_call *c = host_of(L)->call;

    if (c != NULL && c->entity != NULL && c->entity->decides)
        return luaL_error(L, "'%s' is read-only in decide: create an event, and apply it in evolve",
                          name != NULL ? name : "this table");
    return luaL_error(L,
                      "%s%s%s belongs to the job file and is read-only, since changes would be "
                      "lost on restart: keep the data in a table of the job",
                      name != NULL ? "'" : "this table", name != NULL ? name : "",
                      name != NULL ? "'" : "");
}

static int contents_length(lua_State *L)
{
    lua_settop(L, 1);
    freeze_see_through(L, 1);
    lua_pushinteger(L, lazy_length(L, 1));
    return 1;
}

static void freeze_value(lua_State *L, int i, int depth);

// [.., t] with contents moved out of it: fills `meta` at index m.
static void fill_metatable(lua_State *L, int m, int contents, bool has_meta)
{
    if (has_meta) { // the job's own metamethods but for what we define
        (void)lua_getmetatable(L, contents);
        copy_entries(L, m);
    }
    if (lua_getfield(L, m, "__len") == LUA_TNIL) {
        lua_pushcfunction(L, contents_length);
        lua_setfield(L, m, "__len");
    }
    lua_pop(L, 1);
    if (lua_getfield(L, m, "__index") != LUA_TNIL)
        lua_pushcclosure(L, inherited_field, 1);
    else
        lua_copy(L, contents, -1);
    lua_setfield(L, m, "__index");
    lua_pushcfunction(L, refuse_write);
    lua_setfield(L, m, "__newindex");
    lua_pushboolean(L, false);
    lua_setfield(L, m, "__metatable");
    lua_pushvalue(L, contents);
    lua_rawsetp(L, m, &contents_key);
}

void freeze_wrap(lua_State *L)
{
    int contents = lua_gettop(L);

    lua_newtable(L);
    lua_createtable(L, 0, META_FIELDS);
    fill_metatable(L, contents + 2, contents, false);
    lua_setmetatable(L, -2);
    lua_replace(L, contents);
}

static void freeze_contents(lua_State *L, int t, int depth)
{
    int contents, m;
    bool has_meta = lua_getmetatable(L, t) != 0;

    if (has_meta)
        lua_pop(L, 1);
    if (has_meta && luaL_getmetafield(L, t, "__metatable") != LUA_TNIL) {
        lua_pop(L, 1); // ours, or frozen already
        return;
    }
    lua_newtable(L);
    contents = lua_gettop(L);
    lua_createtable(L, 0, META_FIELDS);
    m = lua_gettop(L); // [contents, meta]
    lua_pushnil(L);
    while (lua_next(L, t) != 0) { // [.., key, value]
        lua_pushvalue(L, -2);
        lua_insert(L, -2);
        lua_rawset(L, contents);
    }
    if (has_meta) {
        (void)lua_getmetatable(L, t);
        lua_setmetatable(L, contents);
    }
    lua_pushnil(L);
    while (lua_next(L, contents) != 0) { // clear t; the keys come from the copy
        lua_pop(L, 1);
        lua_pushvalue(L, -1);
        lua_pushnil(L);
        lua_rawset(L, t);
    }
    fill_metatable(L, m, contents, has_meta);
    lua_pushvalue(L, m);
    lua_setmetatable(L, t); // from here on t counts as frozen, so cycles end
    lua_pushnil(L);
    while (lua_next(L, contents) != 0) {
        freeze_value(L, lua_gettop(L), depth + 1);
        lua_pop(L, 1);
    }
    if (has_meta) {
        (void)lua_getmetatable(L, contents);
        freeze_value(L, lua_gettop(L), depth + 1);
        lua_pop(L, 1);
    }
    lua_pop(L, 2);
}

// Functions have no metatable to mark them with: a set in the registry does.
static bool seen_before(lua_State *L, int i)
{
    bool seen;

    host_push_key(L, KEY_FROZEN);
    lua_pushvalue(L, i);
    seen = lua_rawget(L, -2) != LUA_TNIL;
    lua_pop(L, 1);
    lua_pushvalue(L, i);
    lua_pushboolean(L, true);
    lua_rawset(L, -3);
    lua_pop(L, 1);
    return seen;
}

static bool is_job_function(lua_State *L, int i)
{
    lua_Debug ar;

    if (lua_iscfunction(L, i))
        return false;
    lua_pushvalue(L, i);
    lua_getinfo(L, ">S", &ar);
    return ar.source[0] == '@';
}

static void check_function(lua_State *L, int i)
{
    struct bytecode_write w;
    struct err e = {0};
    const char *file;
    lua_Debug ar;

    lua_pushvalue(L, i);
    lua_getinfo(L, ">S", &ar);
    file = ar.source + 1; // a job's file or a module's
    if (bytecode_find_write(L, i, &w, &e) != 0)
        luaL_error(L, "%s", e.text);
    if (w.line == 0)
        return;
    if (w.global)
        luaL_error(
            L, "%s:%d: a global is assigned here, but jobs have no global variables: use a local",
            file, w.line);
    luaL_error(L,
               "%s:%d: '%s' is changed here but is lost on restart: keep it in a table of the "
               "job",
               file, w.line, w.name);
}

static void freeze_value(lua_State *L, int i, int depth)
{
    luaL_checkstack(L, 12, "tables nested too deeply");
    if (depth > 150)
        luaL_error(L, "tables that functions use are nested too deeply");
    if (lua_type(L, i) == LUA_TTABLE) {
        host_push_key(L, KEY_ENV);
        if (!lua_rawequal(L, i, -1))
            freeze_contents(L, i, depth);
        lua_pop(L, 1);
        return;
    }
    if (lua_type(L, i) != LUA_TFUNCTION || !is_job_function(L, i) || seen_before(L, i))
        return;
    check_function(L, i);
    for (int n = 1; lua_getupvalue(L, i, n) != NULL; n++) {
        freeze_value(L, lua_gettop(L), depth + 1);
        lua_pop(L, 1);
    }
}

static void open_set(lua_State *L)
{
    host_push_key(L, KEY_FROZEN);
    if (lua_isnil(L, -1)) {
        lua_newtable(L);
        host_set_key(L, KEY_FROZEN);
    }
    lua_pop(L, 1);
}

void freeze_function(lua_State *L, int i)
{
    open_set(L);
    freeze_value(L, lua_absindex(L, i), 0);
}

void freeze_table(lua_State *L, int i)
{
    open_set(L);
    freeze_contents(L, lua_absindex(L, i), 0);
}
