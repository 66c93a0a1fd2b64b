// SPDX-License-Identifier: Apache-2.0
//
// Describes what can affect the results of a function. Two functions with equal descriptions give
// equal results. Unlike the description of describe.c, this one is never stored, and omits:
//
//   - where an upvalue lies among the locals of the file;
//   - the entries of a table that the code cannot read.
//
// Each instruction that loads an upvalue is described with the value that it loads. If the code at
// once replaces that value by a field with a constant name, as in `text.slug` or `limits.eu.max`,
// only the field counts. The table is frozen and nothing else has seen it, so its other entries
// cannot matter. Any other use counts the whole table: a computed index, a method call, an argument
// or a local alias. So does a table with a metatable.
//
// Code that never runs still affects a call in two ways, which are therefore described too: through
// its assignments to fields (token_origins.h), and through fn_facts.sets_state_of_parameter.
#include "scripts/host/behavior.h"

#include "runtime/base/heap.h"
#include "scripts/host/script_host.h"
#include "scripts/sandbox/bytecode.h"
#include "scripts/sandbox/bytecode_tree.h"
#include "scripts/sandbox/lua_bytecode_io.h"
#include "scripts/sandbox/token_origins.h"

#include <stdlib.h>

enum { DEPTH_MAX = 150 }; // as deep as freezing goes

struct walk {
    lua_State *L;
    int index; // the function's place in KEY_FUNCTIONS
    struct buf *out;
    struct buf names; // origins_name of each string that the function can reach
    struct arena arena;
    lua_Integer n_objects;
};

// A function's code, inside the code of `outer`. The outermost one is at `slot` of the Lua stack.
struct scope {
    const struct bytecode_tree *code;
    const struct scope *outer;
    int slot;
};

static void add_value(struct walk *w, int depth);

static void add_bytes(struct walk *w, const void *p, size_t n)
{
    buf_append_be64(w->out, n);
    if (n > 0)
        buf_append(w->out, p, n);
}

static void add_string(struct walk *w, struct bytes s)
{
    uint64_t name = origins_name(s);

    add_bytes(w, s.p, s.n);
    buf_append(&w->names, &name, sizeof name);
}

static bool is_word(lua_State *L)
{
    lua_pushvalue(L, -1);
    bool found = lua_rawget(L, SLOT_NAMES) != LUA_TNIL;
    lua_pop(L, 1);
    return found;
}

// --- code ---

// Pushes the value of an upvalue, unless it is a local of one of the scopes.
static bool push_upvalue(lua_State *L, const struct scope *s, size_t index)
{
    for (; s->outer != NULL; s = s->outer) {
        const uint8_t *place = s->code->upvalues + 3 * index;

        if (place[0] != 0)
            return false;
        index = place[1];
    }
    return lua_getupvalue(L, s->slot, (int)index + 1) != NULL;
}

// Replaces the value on top of the stack by its field, if it is a frozen table without a metatable.
static bool enter_field(struct walk *w, const struct bytecode_constant *name)
{
    lua_State *L = w->L;
    int top = lua_gettop(L);

    if (!lua_istable(L, top) || !freeze_is_frozen(L, top) || is_word(L))
        return false;
    lua_pushvalue(L, top);
    freeze_see_through(L, top + 1);
    bool is_plain = !lua_getmetatable(L, top + 1);
    if (is_plain) {
        lua_pushlstring(L, (const char *)name->content.p, name->content.n);
        (void)lua_rawget(L, top + 1);
        lua_replace(L, top);
        buf_append_byte(w->out, '.');
    }
    lua_settop(L, top);
    return is_plain;
}

// Describes what the instruction at pc takes from outside the function, if anything.
static void add_upvalue_use(struct walk *w, const struct scope *s, size_t pc, int depth)
{
    const struct bytecode_tree *t = s->code;
    uint32_t word = t->code[pc], op = word & 0x7fU, a = word >> 7U & 0xffU, b = word >> 16U & 0xffU;
    uint32_t replaces = OP_GETFIELD | a << 7U | a << 16U; // R[a] = R[a].name, without the name

    if (op != OP_GETUPVAL && op != OP_GETTABUP && op != OP_SETUPVAL && op != OP_SETTABUP)
        return;
    if (!push_upvalue(w->L, s, op == OP_SETTABUP ? a : b))
        return;
    bool follows =
        op == OP_GETUPVAL || (op == OP_GETTABUP && enter_field(w, &t->constants[word >> 24U]));
    while (follows && ++pc < t->n_code && (t->code[pc] & 0xffffffU) == replaces)
        follows = enter_field(w, &t->constants[t->code[pc] >> 24U]);
    add_value(w, depth);
}

static void add_code(struct walk *w, const struct scope *s, int depth)
{
    const struct bytecode_tree *t = s->code;

    buf_printf(w->out, "(%d %d %zu %zu %zu:", t->n_params, t->n_registers, t->n_constants,
               t->n_upvalues, t->n_inner);
    add_bytes(w, t->code, t->n_code * sizeof *t->code);
    if (s->outer != NULL)
        add_bytes(w, t->upvalues, 3 * t->n_upvalues);
    for (size_t i = 0; i < t->n_constants; i++) {
        buf_append_byte(w->out, t->constants[i].type);
        add_string(w, t->constants[i].content);
    }
    for (size_t pc = 0; pc < t->n_code; pc++)
        add_upvalue_use(w, s, pc, depth);
    for (size_t i = 0; i < t->n_inner; i++)
        add_code(w, &(struct scope){.code = &t->inner[i], .outer = s}, depth);
    buf_append_byte(w->out, ')');
}

// --- values, each of which is on top of the stack ---

static void add_function(struct walk *w, int depth)
{
    struct bytecode_tree code = {0};
    struct err e = {0};
    int slot = lua_gettop(w->L);

    if (bytecode_read_tree(w->L, slot, &w->arena, &code, &e) != 0)
        luaL_error(w->L, "%s", e.text);
    add_code(w, &(struct scope){.code = &code, .slot = slot}, depth);
}

// Pushes a table that maps a string or an integer, which can be ordered, to each key of the table.
static void push_labeled_keys(lua_State *L, int table)
{
    lua_newtable(L);
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_settop(L, table + 2)) {
        int key = table + 2, type = lua_type(L, key);
        lua_Number x = type == LUA_TNUMBER ? lua_tonumber(L, key) : lua_toboolean(L, key);

        if (type == LUA_TSTRING || lua_isinteger(L, key))
            lua_pushvalue(L, key);
        else if (type == LUA_TNUMBER || type == LUA_TBOOLEAN)
            lua_pushlstring(L, (const char *)&x, sizeof x); // a float key is never 0 or 1
        else
            luaL_error(L, "a key cannot be ordered");
        lua_pushvalue(L, -1);
        if (lua_rawget(L, table + 1) != LUA_TNIL)
            luaL_error(L, "a key cannot be ordered");
        lua_copy(L, key, -1);
        lua_rawset(L, table + 1);
    }
}

static void add_table(struct walk *w, int depth)
{
    lua_State *L = w->L;
    int table = lua_gettop(L);

    freeze_see_through(L, table);
    push_labeled_keys(L, table);
    lib_ordered_keys(L, table + 1); // [table, keys, labels]
    buf_append_byte(w->out, '{');
    for (lua_Integer k = 1; lua_rawgeti(L, table + 2, k) != LUA_TNIL; k++) {
        (void)lua_rawget(L, table + 1);
        lua_pushvalue(L, -1);
        add_value(w, depth);
        (void)lua_rawget(L, table);
        add_value(w, depth);
    }
    buf_append_byte(w->out, '}');
    if (!lua_getmetatable(L, table))
        lua_pushnil(L);
    add_value(w, depth);
}

// An object is described once and then by its number, which also tells which objects are the same.
static void add_object(struct walk *w, int depth)
{
    lua_State *L = w->L;
    int i = lua_gettop(L);

    lua_pushvalue(L, i);
    if (lua_rawget(L, SLOT_NAMES) != LUA_TNIL) {
        buf_append_byte(w->out, 'w');
        add_string(w, lua_bytes(L, -1));
        return;
    }
    lua_pushvalue(L, i);
    if (lua_rawget(L, SLOT_SEEN) != LUA_TNIL) {
        buf_printf(w->out, "#%lld,", (long long)lua_tointeger(L, -1));
        return;
    }
    lua_settop(L, i);
    if (!function_is_of_job(L, i) || (lua_istable(L, i) && function_is_handle(L, i)))
        luaL_error(L, "an object of the library has no name");
    lua_pushvalue(L, i);
    lua_pushinteger(L, ++w->n_objects);
    lua_rawset(L, SLOT_SEEN);
    (lua_istable(L, i) ? add_table : add_function)(w, depth + 1);
}

// Pops the value.
static void add_value(struct walk *w, int depth)
{
    lua_State *L = w->L;
    int i = lua_gettop(L), type = lua_type(L, i);

    luaL_checkstack(L, LUA_MINSTACK, "too deep");
    if (depth > DEPTH_MAX)
        luaL_error(L, "the values that the function uses are nested too deeply");
    buf_printf(w->out, "\n%d ", lua_isinteger(L, i) ? LUA_NUMTYPES : type);
    if (type == LUA_TTABLE || type == LUA_TFUNCTION) {
        add_object(w, depth);
    } else if (type == LUA_TNUMBER && !lua_isinteger(L, i)) {
        lua_Number x = lua_tonumber(L, i);

        add_bytes(w, &x, sizeof x);
    } else {
        if (type == LUA_TUSERDATA && luaL_getmetafield(L, i, "__name") == LUA_TSTRING)
            add_string(w, lua_bytes(L, -1));
        lib_tostring(L, i);
        add_string(w, lua_bytes(L, -1));
    }
    lua_settop(L, i - 1);
}

static int walk_function(lua_State *L)
{
    struct walk *w = lua_touserdata(L, 1);

    w->L = L;
    host_push_key(L, KEY_FUNCTIONS);
    (void)lua_rawgeti(L, -1, w->index);
    function_begin_walk(L, lua_gettop(L));
    lua_pushvalue(L, 1);
    add_value(w, 0);
    return 0;
}

// --- assignments ---

// Tests whether the function may produce a field whose name is none of its strings.
static bool may_copy_names(const struct fn_facts *facts)
{
    for (size_t i = 0; i < facts->n_moves; i++)
        if (bytes_is_null(facts->moves[i].to))
            return true;
    return facts->has_other_moves || facts->fields_read.is_open ||
           fact_may(facts->forwards_record) || fact_may(facts->uses_db) ||
           name_set_may_have(&facts->constants, BYTES_LIT("state"));
}

static int by_name(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint64_t));
}

static int by_names(const void *a, const void *b)
{
    return memcmp(a, b, 2 * sizeof(uint64_t));
}

// Adds the set of assignments to the fields that the function may produce.
static void add_assignments(struct walk *w, struct bytes assignments, bool all)
{
    size_t n_names = w->names.n / sizeof(uint64_t), n = 0;
    uint64_t (*pairs)[2] = heap_alloc(assignments.n + 1);
    struct assignment a;

    if (n_names > 0)
        qsort(w->names.p, n_names, sizeof(uint64_t), by_name);
    for (size_t at = 0; at < assignments.n; at += sizeof a) {
        memcpy(&a, assignments.p + at, sizeof a);
        if (a.to == ASSIGNED_STATE || a.to == ASSIGNED_ANY_NAME)
            continue;
        if (all || (n_names > 0 && bsearch(&a.to, w->names.p, n_names, sizeof a.to, by_name))) {
            pairs[n][0] = a.to;
            pairs[n++][1] = a.from;
        }
    }
    qsort(pairs, n, sizeof *pairs, by_names);
    for (size_t i = 0; i < n; i++)
        if (i == 0 || by_names(pairs[i - 1], pairs[i]) != 0)
            buf_append(w->out, pairs[i], sizeof *pairs);
    heap_free(pairs);
}

bool behavior_describe(struct host *h, int index, const struct fn_facts *facts,
                       struct bytes assignments, struct buf *out)
{
    struct walk w = {.index = index, .out = out};
    struct err e;
    bool is_known = h->L != NULL && !h->spent && host_run(h, walk_function, &w, 0, &e) == 0;

    if (is_known) {
        buf_append_byte(out, (uint8_t)facts->sets_state_of_parameter);
        add_assignments(&w, assignments, may_copy_names(facts));
    }
    buf_deinit(&w.names);
    arena_deinit(&w.arena);
    return is_known;
}
