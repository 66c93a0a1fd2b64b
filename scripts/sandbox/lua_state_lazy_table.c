// SPDX-License-Identifier: Apache-2.0
//
// Access to lazy tables during a Lua call. KEY_LAZY maps each lazy table to its struct lazy. A
// value is in the stored state tree until its key is read or assigned, and then in the Lua table.
#include "scripts/sandbox/lua_state_lazy_table.h"

#include "runtime/plan/entities/fn_entity.h"
#include "runtime/plan/fn.h"
#include "scripts/sandbox/values.h"

enum {
    WORK_FREE = 6,    // key accesses allowed before a lazy table is loaded whole
    WORK_SHARE = 32,  // each WORK_SHARE entries in a table allow one more lazy access
    SHIFTS_MAX = 256, // a lazy list is loaded whole after this many inserts and removals
    SEARCHES_MAX = 8, // after this many searches for holes, a whole copy of the state is cheaper
};

struct lazy *lazy_of(lua_State *L, int i)
{
    struct lazy *z;

    if (!host_of(L)->lazy)
        return NULL;
    ASSERT(i > 0);
    luaL_checkstack(L, 12, "tables nested too deeply");
    host_push_key(L, KEY_LAZY);
    lua_pushvalue(L, i);
    (void)lua_rawget(L, -2);
    z = lua_touserdata(L, -1);
    lua_pop(L, 2);
    return z;
}

static struct lazy *unfilled(lua_State *L, int i)
{
    struct lazy *z;

    if (!host_of(L)->lazy || !lua_getmetatable(L, i))
        return NULL;
    lua_pop(L, 1);
    z = lazy_of(L, i);
    return z != NULL && !z->filled ? z : NULL;
}

// Pushes the contents of the table at i, and returns true, if it is frozen and they may be lazy.
static bool push_contents(lua_State *L, int i)
{
    if (!host_of(L)->lazy || host_of(L)->call->entity == NULL || !freeze_is_frozen(L, i))
        return false;
    luaL_checkstack(L, 4, "tables nested too deeply");
    lua_pushvalue(L, i);
    freeze_see_through(L, lua_gettop(L));
    return true;
}

void lazy_push_touched(lua_State *L, int i)
{
    host_push_key(L, KEY_LAZY);
    lua_pushvalue(L, i);
    (void)lua_rawget(L, -2);
    (void)lua_getiuservalue(L, -1, 1);
    lua_replace(L, -3);
    lua_pop(L, 1);
}

// Like freeze_table, `freezes` leaves lists and their elements writable.
static void push_lazy(lua_State *L, struct tree_node *node, bool freezes)
{
    lua_Integer n = (lua_Integer)node->n;
    struct lazy *z;

    lua_newtable(L);
    host_push_key(L, KEY_LAZY_META);
    lua_setmetatable(L, -2);
    host_push_key(L, KEY_LAZY);
    lua_pushvalue(L, -2);
    z = lua_newuserdatauv(L, sizeof *z, 1); // stack: table, KEY_LAZY map, table, struct lazy
    *z = (struct lazy){.node = node, .n = n, .length = n};
    lua_createtable(L, 0, 4);
    (void)lua_setiuservalue(L, -2, 1);
    lua_rawset(L, -3);
    lua_pop(L, 1);
    if (freezes && !node->list) {
        freeze_wrap(L);
        z->frozen = lua_topointer(L, -1);
    }
}

void lazy_push_root(lua_State *L)
{
    struct host *h = host_of(L);

    ASSERT(!h->lazy);
    lua_createtable(L, 0, 2);
    host_set_key(L, KEY_LAZY);
    h->lazy = true;
    push_lazy(L, h->call->keyed->tree->root.node,
              h->call->entity != NULL && h->call->entity->decides);
}

// --- loading children ---

struct tree_slot *lazy_element(const struct lazy *z, lua_Integer at)
{
    if (at < 1 || at > z->n)
        return NULL;
    for (const struct lazy_shift *s = z->shifts; s != NULL; s = s->before) {
        if (at == s->at && s->by > 0)
            return NULL;
        if (at >= s->at)
            at -= s->by;
    }
    ASSERT(at >= 1 && (size_t)at <= z->node->n);
    return &z->node->slots[at - 1];
}

// Pushes the stored entry s of the lazy table at stack index i; `at` is its position in a list.
static void push_member(lua_State *L, const struct lazy *z, int i, lua_Integer at,
                        struct tree_slot *s)
{
    struct fn_call *c = host_of(L)->call;
    struct tree_node *node = tree_open(c->keyed->tree, z->node, s);
    struct value v;

    if (node != NULL) {
        push_lazy(L, node, z->frozen != NULL);
        return;
    }
    v = tree_value(s, c->arena);
    if (value_is_nil(&v))
        lua_pushlightuserdata(L, value_null());
    else if (value_is_object(&v) || value_is_array(&v))
        value_push_copy(L, &v, c->arena);
    else
        value_push_from(L,
                        &(struct origin_site){z->frozen != NULL ? z->frozen : lua_topointer(L, i),
                                              z->node->list ? BYTES_NULL : tree_name(s), at},
                        &v, c->arena);
    if (z->frozen != NULL && value_is_object(&v))
        freeze_table(L, -1);
}

// Pushes the key of the table's entry number `at`, from 1, and returns its slot in the state tree.
static struct tree_slot *push_key(lua_State *L, const struct lazy *z, lua_Integer at)
{
    struct tree_slot *s = lazy_element(z, at);

    if (z->node->list)
        lua_pushinteger(L, at);
    else
        state_push_key(L, tree_name(s));
    return s;
}

// Loads the list's remaining elements. The set of keys already accessed is on top of the stack.
static void fill_list(lua_State *L, const struct lazy *z, int i)
{
    for (lua_Integer at = 1; at <= z->n; at++) {
        if (lua_rawgeti(L, -1, at) == LUA_TNIL) {
            push_member(L, z, i, at, lazy_element(z, at));
            lua_rawseti(L, i, at);
        }
        lua_pop(L, 1);
    }
}

// Loads the object's remaining fields. The set of keys already accessed is on top of the stack.
static void fill_object(lua_State *L, const struct lazy *z, int i)
{
    for (lua_Integer at = 1; at <= z->n; at++) {
        struct tree_slot *s = push_key(L, z, at);

        lua_pushvalue(L, -1);
        if (lua_rawget(L, -3) != LUA_TNIL) { // the key has been accessed already
            lua_pop(L, 2);
            continue;
        }
        lua_pop(L, 1);
        push_member(L, z, i, at, s);
        lua_rawset(L, i);
    }
}

// The __len of all lists, from when an entity's list is loaded until a call without lazy tables.
static int watched_length(lua_State *L)
{
    if (!host_of(L)->lazy) {
        host_push_key(L, KEY_ARRAY_META);
        lua_pushnil(L);
        lua_setfield(L, -2, "__len");
    }
    lua_pushinteger(L, lazy_length(L, 1));
    return 1;
}

static bool may_have_integer_keys(const struct lazy *z);

void lazy_fill(lua_State *L, int i)
{
    struct lazy *z = unfilled(L, i);

    if (z == NULL && push_contents(L, i)) {
        lazy_fill(L, lua_gettop(L));
        lua_pop(L, 1);
    }
    if (z == NULL)
        return;
    struct fn_entity *entity = host_of(L)->call->entity;
    if (entity != NULL && may_have_integer_keys(z))
        entity->has_holes = true;
    lazy_push_touched(L, i);
    if (z->node->list) {
        fill_list(L, z, i);
        host_push_key(L, KEY_ARRAY_META);
        if (entity != NULL) {
            lua_pushcfunction(L, watched_length);
            lua_setfield(L, -2, "__len");
        }
    } else {
        fill_object(L, z, i);
        lua_pushnil(L);
    }
    lua_setmetatable(L, i);
    lua_pop(L, 1);
    z->filled = true;
}

// Returns whether stored state can have this key: an integer for a list, or also a string.
static bool key_fits(lua_State *L, const struct lazy *z, int key)
{
    if (z->node->list)
        return lua_type(L, key) == LUA_TNUMBER && lua_tointeger(L, key) > 0;
    return lua_type(L, key) == LUA_TSTRING || lua_isinteger(L, key) ||
           (lua_type(L, key) == LUA_TNUMBER &&
            (lua_Number)lua_tointeger(L, key) == lua_tonumber(L, key));
}

// Integer keys are stored with a leading zero byte, so they are among an object's first names.
static bool may_have_integer_keys(const struct lazy *z)
{
    for (size_t i = 0; !z->node->list && i < z->node->n && i < 2; i++)
        if (z->node->slots[i].n_name > 0 && z->node->slots[i].p[0] == 0)
            return true;
    return false;
}

// Marks the key at stack index `key` as accessed. With `load`, a first access loads its value.
static void touch(lua_State *L, struct lazy *z, int i, int key, bool load)
{
    struct tree_slot *s = NULL;

    lazy_push_touched(L, i);
    lua_pushvalue(L, key);
    if (lua_rawget(L, -2) == LUA_TNIL) { // the key's first access
        if (load && z->node->list)
            s = lazy_element(z, lua_tointeger(L, key));
        else if (load)
            s = tree_find(z->node, state_name(L, key, host_of(L)->call->arena));
        if (s != NULL) {
            lua_pushvalue(L, key);
            push_member(L, z, i, z->node->list ? lua_tointeger(L, key) : 0, s);
            lua_rawset(L, i);
        }
        lua_pushvalue(L, key);
        lua_pushboolean(L, true);
        lua_rawset(L, -4);
        z->work++;
    }
    lua_pop(L, 2);
}

static bool is_worth_filling(const struct lazy *z)
{
    return z->work > WORK_FREE + z->node->n / WORK_SHARE || z->n_shifts == SHIFTS_MAX;
}

static void touch_to_read(lua_State *L, struct lazy *z, int i, int key)
{
    if (is_worth_filling(z))
        lazy_fill(L, i);
    else if (key_fits(L, z, key))
        touch(L, z, i, key, true);
}

void lazy_touch(lua_State *L, int i, int key)
{
    struct lazy *z = unfilled(L, i);

    if (z != NULL) {
        touch_to_read(L, z, i, key);
    } else if (push_contents(L, i)) {
        lazy_touch(L, lua_gettop(L), key);
        lua_pop(L, 1);
    }
}

void lazy_touch_first(lua_State *L, int i)
{
    struct lazy *z = unfilled(L, i);
    bool found = false;

    if (z == NULL && push_contents(L, i)) {
        lazy_touch_first(L, lua_gettop(L));
        lua_pop(L, 1);
    }
    if (z != NULL && may_have_integer_keys(z)) // integer keys are not stored in iteration order
        lazy_fill(L, i);
    for (lua_Integer at = 1; z != NULL && !z->filled && !found && at <= z->n; at++) {
        (void)push_key(L, z, at);
        touch_to_read(L, z, i, lua_gettop(L));
        found = lua_rawget(L, i) != LUA_TNIL;
        lua_pop(L, 1);
    }
}

// --- lists ---

// Returns whether list element `at` exists. The set of accessed keys is on top of the stack.
static bool has_element(lua_State *L, const struct lazy *z, int i, lua_Integer at)
{
    bool touched = lua_rawgeti(L, -1, at) != LUA_TNIL;
    bool there = lua_rawgeti(L, i, at) != LUA_TNIL;

    lua_pop(L, 2);
    return touched ? there : at <= z->n;
}

// Tests whether the table at i has, of the positive integer keys of the table at `keys`, just those
// up to `length`. Gives the number of those.
static bool ends_at(lua_State *L, int i, int keys, lua_Integer length, lua_Integer *n)
{
    int top = lua_gettop(L);
    bool ends = true;

    *n = 0;
    for (lua_pushnil(L); ends && lua_next(L, keys) != 0; lua_settop(L, top + 1)) {
        lua_Integer at = lua_isinteger(L, -2) ? lua_tointeger(L, -2) : 0;

        ends = at < 1 || (lua_rawgeti(L, i, at) != LUA_TNIL) == (at <= length);
        *n += at >= 1 && at <= length;
    }
    lua_settop(L, top);
    return ends;
}

static bool has_holes(lua_State *L, int i)
{
    lua_Integer length = (lua_Integer)lua_rawlen(L, i), n;

    return !ends_at(L, i, i, length, &n) || n != length;
}

void lazy_note_holes(lua_State *L)
{
    if (!host_of(L)->lazy)
        return;
    host_push_key(L, KEY_LAZY);
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1))
        if (((struct lazy *)lua_touserdata(L, -1))->filled && has_holes(L, lua_gettop(L) - 1))
            host_of(L)->call->entity->has_holes = true;
    lua_pop(L, 1);
}

void lazy_note_spelling(lua_State *L, const struct value *v)
{
    struct fn_entity *x = host_of(L)->lazy ? host_of(L)->call->entity : NULL;

    if (x != NULL && !x->has_conflict)
        x->has_conflict = x->conflicts(x->spellings, v);
}

lua_Integer lazy_length(lua_State *L, int i)
{
    struct lazy *z = unfilled(L, i);
    struct fn_entity *entity = host_of(L)->lazy ? host_of(L)->call->entity : NULL;
    struct lazy *watched = entity != NULL && !entity->has_holes ? lazy_of(L, i) : NULL;
    lua_Integer n;

    if (z != NULL && may_have_integer_keys(z))
        lazy_fill(L, i);
    if (watched != NULL && (watched->filled || !watched->node->list) &&
        (++watched->n_searches > SEARCHES_MAX || has_holes(L, i)))
        entity->has_holes = true;
    if (z == NULL || !z->node->list)
        return (lua_Integer)lua_rawlen(L, i);
    lazy_push_touched(L, i);
    while (has_element(L, z, i, z->length + 1))
        z->length++;
    while (z->length > 0 && !has_element(L, z, i, z->length))
        z->length--;
    if (entity != NULL && !ends_at(L, i, lua_gettop(L), z->length, &n))
        entity->has_holes = true;
    lua_pop(L, 1);
    return z->length;
}

// Adds `by` to each key >= `from` in the Lua table at stack index i. Returns the number of keys.
static size_t move_keys(lua_State *L, int i, lua_Integer from, int by)
{
    size_t n = 0;

    lua_newtable(L);
    for (lua_pushnil(L); lua_next(L, i) != 0; n++) { // stack: table of moved entries, key, value
        lua_Integer at = lua_tointeger(L, -2);
        if (at < from) {
            lua_pop(L, 1);
            continue;
        }
        lua_rawseti(L, -3, at + by);
        lua_pushnil(L);
        lua_rawseti(L, i, at);
    }
    for (lua_pushnil(L); lua_next(L, -2) != 0;)
        lua_rawseti(L, i, lua_tointeger(L, -2));
    lua_pop(L, 1);
    return n;
}

// Checks that a list's length differs from its stored length by at most one per insert or removal.
static bool lazy_is_sound(const struct lazy *z)
{
    return z->n >= 0 && z->length >= 0 && z->n_shifts <= SHIFTS_MAX &&
           (size_t)z->n <= z->node->n + z->n_shifts && z->node->n <= (size_t)z->n + z->n_shifts;
}

// Opens (by = 1) or closes (by = -1) a gap in a lazy list at `at`. Only loaded elements move.
static void shift(lua_State *L, struct lazy *z, int i, lua_Integer at, int by)
{
    struct lazy_shift *s;

    lazy_push_touched(L, i);
    if (by < 0) {
        lua_pushnil(L);
        lua_rawseti(L, -2, at);
    }
    z->work += move_keys(L, lua_gettop(L), at, by) / 4; // four moves count as one access
    (void)move_keys(L, i, at, by);
    lua_pop(L, 1);
    z->length += by;
    if (at > z->n)
        return;
    s = arena_alloc(host_of(L)->call->arena, sizeof *s);
    *s = (struct lazy_shift){z->shifts, at, by};
    z->shifts = s;
    z->n_shifts++;
    z->n += by;
    DEBUG_ASSERT(lazy_is_sound(z));
}

// Returns whether the list has an integer key beyond its end, which a shift would disturb.
static bool has_stray_key(lua_State *L, const struct lazy *z, int i)
{
    int top = lua_gettop(L);
    bool stray = false;

    lazy_push_touched(L, i);
    for (lua_pushnil(L); !stray && lua_next(L, top + 1) != 0; lua_settop(L, top + 2)) {
        lua_Integer at = lua_tointeger(L, -2);
        stray = at > z->length && (at == LUA_MAXINTEGER || lua_rawgeti(L, i, at) != LUA_TNIL);
    }
    lua_settop(L, top);
    return stray;
}

// Returns the lazy list at i if its elements from `from` on can be shifted without loading them.
// Otherwise it loads the whole table and returns NULL.
static struct lazy *shiftable(lua_State *L, int i, lua_Integer from)
{
    struct lazy *z = unfilled(L, i);

    if (z == NULL)
        return NULL;
    if (z->node->list && !is_worth_filling(z) && lazy_length(L, i) > 0 &&
        (from > z->length || !has_stray_key(L, z, i)))
        return z;
    lazy_fill(L, i);
    return NULL;
}

bool lazy_insert(lua_State *L, int i, lua_Integer at)
{
    struct lazy *z = shiftable(L, i, at);

    if (z == NULL)
        return false;
    if (at <= z->length)
        shift(L, z, i, at, 1);
    lua_pushinteger(L, at);
    touch(L, z, i, lua_gettop(L), false);
    lua_pop(L, 1);
    lua_rawseti(L, i, at);
    return true;
}

bool lazy_remove(lua_State *L, int i, lua_Integer at)
{
    struct lazy *z = shiftable(L, i, at + 1);

    if (z == NULL)
        return false;
    lua_pushinteger(L, at);
    touch(L, z, i, lua_gettop(L), true);
    (void)lua_rawget(L, i); // leaves the removed element on the stack
    lua_pushnil(L);
    lua_rawseti(L, i, at);
    if (at < z->length)
        shift(L, z, i, at, -1);
    return true;
}

// --- metamethods ---

static struct lazy *self(lua_State *L)
{
    struct lazy *z = lazy_of(L, 1);

    if (z == NULL)
        luaL_error(L, "a table of ctx.state was used after its call ended");
    return z;
}

static int meta_index(lua_State *L)
{
    touch_to_read(L, self(L), 1, 2);
    (void)lua_rawget(L, 1);
    return 1;
}

static int meta_newindex(lua_State *L)
{
    struct lazy *z = self(L);

    if (lua_isnil(L, 2) || !lua_rawequal(L, 2, 2)) // lua_rawset's own error has no line number
        return luaL_error(L, "table index is %s", lua_isnil(L, 2) ? "nil" : "NaN");
    if (key_fits(L, z, 2) && !is_worth_filling(z))
        touch(L, z, 1, 2, false);
    else
        lazy_fill(L, 1);
    lua_rawset(L, 1);
    return 0;
}

static int meta_len(lua_State *L)
{
    (void)self(L);
    lua_pushinteger(L, lazy_length(L, 1));
    return 1;
}

void lazy_open(lua_State *L)
{
    static const luaL_Reg meta[] = {
        {"__index", meta_index}, {"__newindex", meta_newindex}, {"__len", meta_len}, {NULL, NULL}};

    lua_newtable(L);
    luaL_setfuncs(L, meta, 0);
    lua_pushboolean(L, false);
    lua_setfield(L, -2, "__metatable");
    host_set_key(L, KEY_LAZY_META);
}
