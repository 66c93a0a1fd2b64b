// SPDX-License-Identifier: Apache-2.0
//
// Lua values and engine values, both ways.
//
//   Lua                          engine
//   nil                          missing
//   null                         null
//   integer, float, boolean      the same; NaN and infinity are refused
//   string                       text; bytes where it is nothing like a text
//                                (lua_binary_userdata.h)
//   binary data                  bytes
//   table with keys 1..n         array
//   table with text keys, or {}  object, members sorted by name (a Lua table has no order)
//   array {…}                    array, also when empty
//   opaque value                 the token that it holds (lua_opaque_numbers.c)
//   view                         what it views, as its original bytes where untouched
//
// A table may hold another several times, so its size as a value has no relation to its size in
// Lua: items and bytes are counted against a budget, depth against VALUE_DEPTH_MAX (which also ends
// cycles).
#include "scripts/sandbox/values.h"

#include <math.h>
#include <stdlib.h>

#include "runtime/base/datetime.h"
#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/entities/fn_entity.h"
#include "runtime/record/cleared_fields.h"
#include "scripts/sandbox/lua_binary_userdata.h"
#include "scripts/sandbox/host.h"
#include "scripts/sandbox/lua_state_lazy_table.h"
#include "scripts/sandbox/lua_null_fields.h"

#define TAKE_ITEMS_MAX 1000000
#define SMALL_OBJECT_MAX 16

static const char null_tag;

struct take {
    lua_State *L;
    struct arena *arena;
    size_t items, bytes;
    int depth;
    bool moved; // the value is passed on, so it may hold tokens
    bool state; // it goes into state: keys are text or integers
};

void *value_null(void)
{
    return (void *)&null_tag;
}

static void take_any(struct take *t, int i, struct value *out);

static void check_budget(const struct take *t)
{
    if (t->items > TAKE_ITEMS_MAX)
        host_raise_class(t->L, LEAT_ETYPE, "a value has more than %d parts", TAKE_ITEMS_MAX);
    if (t->bytes > TEXT_BYTES_MAX)
        host_raise_class(t->L, LEAT_ETYPE, "a value is larger than %d bytes", TEXT_BYTES_MAX);
}

static void take_text(struct take *t, int i, struct value *out)
{
    struct bytes s = lua_bytes(t->L, i);

    t->bytes += s.n;
    check_budget(t);
    if (binary_is_raw_string(t->L, i))
        *out = (struct value){.type = VALUE_BYTES, .s = arena_copy(t->arena, s)};
    else
        binary_take_string(s, t->arena, out);
    // A repaired string would have stayed raw if an equal one had been loaded from the state.
    if (host_of(t->L)->lazy && host_of(t->L)->call->entity != NULL && !bytes_eq(out->s, s))
        host_of(t->L)->call->entity->has_conflict = true;
}

static void take_array(struct take *t, int i, size_t n, struct value *out)
{
    struct value_array *a = arena_alloc(t->arena, sizeof(*a));

    a->n = n;
    a->items = arena_alloc(t->arena, (n > 0 ? n : 1) * sizeof(*a->items));
    for (size_t k = 0; k < n; k++) {
        (void)lua_rawgeti(t->L, i, (lua_Integer)k + 1);
        take_any(t, lua_gettop(t->L), &a->items[k]);
        if (a->items[k].type == VALUE_MISSING)
            host_raise_class(t->L, LEAT_ETYPE,
                             "a list has a hole at %zu; write null for a missing element", k + 1);
        lua_pop(t->L, 1);
    }
    *out = (struct value){.type = VALUE_ARRAY, .array = a};
}

// [.., keys] with n text keys in order.
static void take_object(struct take *t, int i, int keys, size_t n, struct value *out)
{
    struct value_object *o = arena_alloc(t->arena, sizeof(*o));

    o->n = n;
    o->names = arena_alloc(t->arena, (n > 0 ? n : 1) * sizeof(*o->names));
    o->values = arena_alloc(t->arena, (n > 0 ? n : 1) * sizeof(*o->values));
    for (size_t k = 0; k < n; k++) {
        struct value name;
        if (lua_rawgeti(t->L, keys, (lua_Integer)k + 1) != LUA_TSTRING)
            host_raise_class(
                t->L, LEAT_ETYPE,
                "a table must be a list or an object, not both: it has string keys and the key %s",
                luaL_tolstring(t->L, -1, NULL));
        take_text(t, lua_gettop(t->L), &name);
        if (t->state && name.type != VALUE_TEXT)
            host_raise_class(
                t->L, LEAT_ETYPE,
                "a table in ctx.state has a binary key: only UTF-8 strings can be stored as keys");
        o->names[k] = name.s;
        (void)lua_rawget(t->L, i); // [.., value]
        take_any(t, lua_gettop(t->L), &o->values[k]);
        lua_pop(t->L, 1);
    }
    *out = (struct value){.type = VALUE_OBJECT, .object = o};
}

struct bytes state_name(lua_State *L, int i, struct arena *a)
{
    char name[2 + NUMBER_TEXT_SIZE];
    lua_Integer key;
    int whole;

    if (lua_type(L, i) == LUA_TSTRING)
        return lua_bytes(L, i);
    key = lua_tointegerx(L, i, &whole);
    if (!whole)
        return BYTES_NULL;
    memcpy(name, STATE_INTEGER.p, STATE_INTEGER.n);
    return arena_copy(
        a, bytes_of(name, STATE_INTEGER.n + number_format_int(key, name + STATE_INTEGER.n)));
}

void state_push_key(lua_State *L, struct bytes name)
{
    int64_t key;

    if (name.n > STATE_INTEGER.n && name.p[0] == 0 && bytes_starts(name, STATE_INTEGER) &&
        number_parse_int(bytes_of(name.p + STATE_INTEGER.n, name.n - STATE_INTEGER.n), &key) == 0)
        lua_pushinteger(L, key);
    else
        lua_pushlstring(L, name.n > 0 ? (const char *)name.p : "", name.n);
}

// Takes a table of state that has integer keys and is no list. [.., keys] with its n keys.
static void take_keyed(struct take *t, int i, int keys, size_t n, struct value *out)
{
    lua_State *L = t->L;
    int named = lua_gettop(L) + 1;

    lua_createtable(L, 0, (int)n);
    for (size_t k = 1; k <= n; k++) {
        struct bytes name;

        (void)lua_rawgeti(L, keys, (lua_Integer)k);
        name = state_name(L, -1, t->arena);
        ASSERT(!bytes_is_null(name)); // lib_ordered_keys refuses other keys
        lua_pushlstring(L, (const char *)name.p, name.n);
        lua_insert(L, -2);
        (void)lua_rawget(L, i); // [named, name, value]
        lua_rawset(L, named);
    }
    lib_ordered_keys(L, named);
    take_object(t, named, named + 1, lua_rawlen(L, named + 1), out);
}

struct member {
    struct bytes name; // the bytes belong to Lua until they are copied
    struct value value;
};

// Lua's order is no order: by name, as they come.
static void member_place(struct member *m, size_t n, const struct member *x)
{
    size_t k;

    for (k = n; k > 0 && bytes_cmp(x->name, m[k - 1].name) < 0; k--)
        m[k] = m[k - 1];
    m[k] = *x;
}

// What needs no look at a metatable and raises nothing; a text stays Lua's.
static inline bool take_scalar(lua_State *L, int i, struct value *out)
{
    switch (lua_type(L, i)) {
    case LUA_TBOOLEAN:
        *out = value_bool(lua_toboolean(L, i));
        return true;
    case LUA_TNUMBER:
        *out =
            lua_isinteger(L, i) ? value_int(lua_tointeger(L, i)) : value_float(lua_tonumber(L, i));
        return out->type == VALUE_INT || isfinite(out->f);
    case LUA_TSTRING:
        out->s = lua_bytes(L, i);
        out->type = VALUE_TEXT;
        return bytes_is_utf8(out->s);
    default:
        return false;
    }
}

// Copies as arena_copy does, with a NUL at the end, which some readers rely on.
static struct bytes put_bytes(uint8_t **at, struct bytes s)
{
    uint8_t *p = *at;

    if (s.n > 0)
        memcpy(p, s.p, s.n);
    p[s.n] = 0;
    *at += s.n + 1;
    return bytes_of(p, s.n);
}

// The members, object, names and texts in one piece of memory.
static void flat_object(struct take *t, const struct member *m, size_t n, size_t bytes,
                        struct value *out)
{
    struct value_object *o;
    uint8_t *at;

    t->items += n;
    t->bytes += bytes;
    check_budget(t);
    o = arena_alloc(t->arena,
                    sizeof(*o) + n * (sizeof(*o->values) + sizeof(*o->names) + 2) + bytes);
    o->n = n;
    o->values = (struct value *)(o + 1);
    o->names = (struct bytes *)(o->values + n);
    at = (uint8_t *)(o->names + n);
    for (size_t k = 0; k < n; k++) {
        o->names[k] = put_bytes(&at, m[k].name);
        o->values[k] = m[k].value;
        if (m[k].value.type == VALUE_TEXT || m[k].value.type == VALUE_BYTES)
            o->values[k].s = put_bytes(&at, m[k].value.s);
    }
    out->type = VALUE_OBJECT;
    out->object = o;
}

// What most functions return, a few scalars by name, in one walk over the table. False when it is
// anything else, with nothing done.
static bool take_flat(struct take *t, int i, struct value *out)
{
    struct member m[SMALL_OBJECT_MAX];
    lua_State *L = t->L;
    size_t n = 0, bytes = 0;

    lua_pushnil(L);
    for (; lua_next(L, i) != 0; n++) { // [.., key, value]
        struct member x = {.value = VALUE_OF_MISSING};

        if (lua_type(L, -2) == LUA_TSTRING)
            x.name = lua_bytes(L, -2);
        if (n == SMALL_OBJECT_MAX || bytes_is_null(x.name) || !bytes_is_utf8(x.name) ||
            !take_scalar(L, -1, &x.value)) {
            lua_pop(L, 2);
            return false;
        }
        bytes += x.name.n;
        if (x.value.type == VALUE_TEXT || x.value.type == VALUE_BYTES)
            bytes += x.value.s.n;
        member_place(m, n, &x);
        lua_pop(L, 1);
    }
    if (n > 0)
        flat_object(t, m, n, bytes, out);
    return n > 0;
}

// Decided before a member is looked at: taking members twice, level by level, would double the work
// with each level of nesting.
static bool is_small_object(lua_State *L, int i)
{
    size_t n = 0;

    lua_pushnil(L);
    for (; lua_next(L, i) != 0; n++) {
        lua_pop(L, 1);
        if (n == SMALL_OBJECT_MAX || lua_type(L, -1) != LUA_TSTRING ||
            !bytes_is_utf8(lua_bytes(L, -1))) {
            lua_pop(L, 1);
            return false;
        }
    }
    return n > 0;
}

// Converts an object without a table of its keys, and leaves its values on the stack. They are
// converted by name, since Lua's order would make it random which of two errors is raised.
static void take_small_object(struct take *t, int i, struct value *out)
{
    struct member m[SMALL_OBJECT_MAX];
    struct value_object *o;
    size_t n = 0;

    luaL_checkstack(t->L, SMALL_OBJECT_MAX + 16, "tables nested too deeply");
    lua_pushnil(t->L);
    for (; lua_next(t->L, i) != 0; n++) { // [.., key, value]
        struct member x = {lua_bytes(t->L, -2), value_int(lua_gettop(t->L) - 1)};

        lua_insert(t->L, -2); // x.value is now the value's stack index
        member_place(m, n, &x);
    }
    o = arena_alloc(t->arena, sizeof(*o));
    o->n = n;
    o->names = arena_alloc(t->arena, n * sizeof(*o->names));
    o->values = arena_alloc(t->arena, n * sizeof(*o->values));
    for (size_t k = 0; k < n; k++) {
        o->names[k] = arena_copy(t->arena, m[k].name);
        take_any(t, (int)m[k].value.i, &o->values[k]);
    }
    for (size_t k = 0; k < n; k++)
        t->bytes += m[k].name.n;
    t->items += n;
    *out = (struct value){.type = VALUE_OBJECT, .object = o};
}

static bool is_marked_array(lua_State *L, int i)
{
    bool marked;

    if (!lua_getmetatable(L, i))
        return false;
    host_push_key(L, KEY_ARRAY_META);
    marked = lua_rawequal(L, -1, -2);
    lua_pop(L, 2);
    return marked;
}

// n if Lua itself gives the keys as 1 to n, as it does for most lists; else 0.
static size_t length_in_order(lua_State *L, int i)
{
    lua_Integer n = 0;

    for (lua_pushnil(L); lua_next(L, i) != 0; lua_pop(L, 1)) { // [.., key, value]
        if (!lua_isinteger(L, -2) || lua_tointeger(L, -2) != ++n) {
            lua_pop(L, 2);
            return 0;
        }
    }
    return (size_t)n;
}

// What the n keys of a table are. They are in order, with the numbers first and the texts next.
enum keys { KEYS_LIST, KEYS_TEXT, KEYS_OTHER };

static enum keys keys_kind(lua_State *L, int keys, size_t n)
{
    enum keys kind = KEYS_LIST;

    for (size_t k = 1; k <= n && kind != KEYS_OTHER; k++) {
        if (lua_rawgeti(L, keys, (lua_Integer)k) == LUA_TSTRING)
            kind = k == 1 || kind == KEYS_TEXT ? KEYS_TEXT : KEYS_OTHER;
        else if (kind == KEYS_TEXT || lua_tointeger(L, -1) != (lua_Integer)k)
            kind = KEYS_OTHER;
        lua_pop(L, 1);
    }
    return kind;
}

// Takes a table whose keys have to be sorted.
static void take_by_keys(struct take *t, int i, bool marked, struct value *out)
{
    lua_State *L = t->L;
    int keys = lua_gettop(L) + 1;
    enum keys kind;
    size_t n;

    lib_ordered_keys(L, i);
    n = lua_rawlen(L, keys);
    t->items += n;
    check_budget(t);
    kind = keys_kind(L, keys, n);
    if (kind == KEYS_LIST && (n > 0 || marked))
        take_array(t, i, n, out);
    else if (kind == KEYS_OTHER && t->state)
        take_keyed(t, i, keys, n, out);
    else if (kind == KEYS_OTHER && lua_rawgeti(L, keys, (lua_Integer)n) == LUA_TNUMBER)
        host_raise_class(L, LEAT_ETYPE,
                         "a list has holes: its keys are not 1 to %zu. For an object, convert the "
                         "keys to strings with tostring(key)",
                         n);
    else
        take_object(t, i, keys, n, out);
}

// Gives the scalars that were taken from the table at i their tokens back.
static void restore_tokens(struct take *t, int i, const struct value *taken)
{
    struct origins *o = &host_of(t->L)->origins;
    const void *table = lua_topointer(t->L, i);

    for (size_t k = 0; taken->type == VALUE_OBJECT && k < taken->object->n; k++)
        origins_restore(o, &(struct origin_site){table, taken->object->names[k], 0},
                        &taken->object->values[k]);
    for (size_t k = 0; taken->type == VALUE_ARRAY && k < taken->array->n; k++)
        origins_restore(o, &(struct origin_site){table, BYTES_NULL, (int64_t)k + 1},
                        &taken->array->items[k]);
}

static void take_table(struct take *t, int i, struct value *out)
{
    lua_State *L = t->L;
    bool marked;
    size_t n;

    luaL_checkstack(L, 16, "tables nested too deeply");
    if (!lua_getmetatable(L, i)) {
        if (take_flat(t, i, out))
            return;
    } else {
        lua_pop(L, 1);
        lazy_fill(L, i);
    }
    lua_pushvalue(L, i);
    i = lua_gettop(L);
    freeze_see_through(L, i);
    check_budget(t);
    marked = is_marked_array(L, i);
    if (!marked && is_small_object(L, i)) {
        take_small_object(t, i, out);
    } else if ((n = length_in_order(L, i)) > 0) {
        t->items += n;
        check_budget(t);
        take_array(t, i, n, out);
    } else {
        take_by_keys(t, i, marked, out);
    }
    nulls_merge(L, i, t->arena, out);
    lua_settop(L, i - 1);
}

static void take_number(struct take *t, int i, struct value *out)
{
    lua_Number f;

    if (lua_isinteger(t->L, i)) {
        *out = value_int(lua_tointeger(t->L, i));
        return;
    }
    f = lua_tonumber(t->L, i);
    if (!isfinite(f))
        host_raise_class(t->L, LEAT_ENUMBER, "a number is not finite");
    *out = value_float(f);
}

static bool take_userdata(lua_State *L, int i, struct value *out)
{
    if (lua_type(L, i) == LUA_TLIGHTUSERDATA) {
        *out = VALUE_OF_NULL;
        return lua_touserdata(L, i) == value_null();
    }
    return view_value(L, i, out) || decimal_take(L, i, out);
}

// The bytes stay Lua's until they are copied.
static void take_binary(struct take *t, struct bytes s, struct value *out)
{
    t->bytes += s.n;
    check_budget(t);
    *out = (struct value){.type = VALUE_BYTES, .s = arena_copy(t->arena, s)};
}

static bool take_opaque(struct take *t, int i, struct value *out)
{
    if (!opaque_get(t->L, i, out))
        return false;
    if (!t->moved)
        opaque_refuse(t->L, i);
    t->bytes += out->s.n;
    check_budget(t);
    *out = value_copy(out, t->arena);
    return true;
}

static void take_any(struct take *t, int i, struct value *out)
{
    lua_State *L = t->L;
    struct bytes s;

    *out = VALUE_OF_MISSING;
    switch (lua_type(L, i)) {
    case LUA_TNIL:
        return;
    case LUA_TBOOLEAN:
        *out = value_bool(lua_toboolean(L, i));
        return;
    case LUA_TNUMBER:
        take_number(t, i, out);
        return;
    case LUA_TSTRING:
        take_text(t, i, out);
        return;
    case LUA_TTABLE:
        if (++t->depth > VALUE_DEPTH_MAX)
            host_raise_class(L, LEAT_ETYPE, "a value is nested deeper than %d (or holds itself)",
                             VALUE_DEPTH_MAX);
        take_table(t, i, out);
        if (t->moved && host_of(L)->origins.any)
            restore_tokens(t, i, out);
        t->depth--;
        return;
    default:
        if (binary_get(L, i, &s)) {
            take_binary(t, s, out);
            return;
        }
        if (lua_type(L, i) == LUA_TFUNCTION ||
            !(take_userdata(L, i, out) || take_opaque(t, i, out)))
            host_raise_class(L, LEAT_ETYPE, "a %s cannot be part of a value", luaL_typename(L, i));
    }
}

void value_take(lua_State *L, int i, struct arena *a, struct value *out)
{
    struct take t = {.L = L, .arena = a};

    host_check_results(L);
    take_any(&t, lua_absindex(L, i), out);
}

void value_take_moved(lua_State *L, int i, struct arena *a, struct value *out)
{
    struct take t = {.L = L, .arena = a, .moved = true};

    host_check_results(L);
    take_any(&t, lua_absindex(L, i), out);
    if (host_of(L)->origins.any)
        origins_restore(&host_of(L)->origins, &(struct origin_site){0}, out);
    lazy_note_spelling(L, out);
}

void value_take_state(lua_State *L, int i, struct arena *a, struct value *out)
{
    struct take t = {.L = L, .arena = a, .moved = true, .state = true};

    host_check_results(L);
    take_any(&t, lua_absindex(L, i), out);
}

// Everything but objects and arrays; false for those.
static bool push_scalar(lua_State *L, struct bytes name, const struct value *v)
{
    switch ((enum value_type)v->type) {
    case VALUE_MISSING:
    case VALUE_NULL:
        lua_pushnil(L);
        return true;
    case VALUE_BOOL:
        lua_pushboolean(L, v->b);
        return true;
    case VALUE_INT:
        lua_pushinteger(L, v->i);
        return true;
    case VALUE_FLOAT:
        lua_pushnumber(L, v->f);
        return true;
    case VALUE_DECIMAL:
        decimal_push(L, v);
        return true;
    case VALUE_TEXT:
        lua_pushlstring(L, v->s.n > 0 ? (const char *)v->s.p : "", v->s.n);
        return true;
    case VALUE_BYTES:
        binary_push_field(L, name, v->s);
        return true;
    default:
        return false;
    }
}

void view_push(lua_State *L, const struct value *v, struct arena *a); // views.c

void value_push_from(lua_State *L, const struct origin_site *at, const struct value *v,
                     struct arena *a)
{
    struct value forced;
    struct err e;

    if (host_of(L)->lazy && !value_is_object(v) && !value_is_array(v))
        lazy_note_spelling(L, v);
    if (v->type != VALUE_LAZY) {
        if (origins_wanted(v, v))
            origins_record(&host_of(L)->origins, at, v, v);
        if (!push_scalar(L, at->name, v))
            view_push(L, v, a);
        return;
    }
    forced = *v;
    err_clear(&e);
    if (value_force(&forced, a, &e) != 0) {
        if (value_is_fault(v) || host_of(L)->call == NULL ||
            (v->format == FORMAT_JSON && v->s.p[0] == '"'))
            host_raise_err(L, &e);
        opaque_push(L, v);
        return;
    }
    if (origins_wanted(v, &forced))
        origins_record(&host_of(L)->origins, at, v, &forced);
    if (!push_scalar(L, at->name, &forced))
        UNREACHABLE("a token is a scalar");
}

void value_push(lua_State *L, const struct value *v, struct arena *a)
{
    value_push_from(L, &(struct origin_site){0}, v, a);
}

void value_push_untyped(lua_State *L, const struct value *v, struct arena *a)
{
    if (v->type == VALUE_BYTES)
        binary_push_untyped(L, v->s);
    else
        value_push(L, v, a);
}

void value_note_copied(lua_State *L, int from, int to)
{
    struct origins *o = &host_of(L)->origins;
    struct origin_site at = {.table = lua_topointer(L, from)};
    struct value token, decoded;

    if (!o->any || lua_type(L, -1) != LUA_TNUMBER || !take_scalar(L, -1, &decoded))
        return;
    if (lua_type(L, -2) == LUA_TSTRING)
        at.name = lua_bytes(L, -2);
    else
        at.index = lua_tointeger(L, -2);
    token = decoded;
    origins_restore(o, &at, &token);
    at.table = lua_topointer(L, to);
    origins_record(o, &at, &token, &decoded);
}

// Tests whether the value is a null or a cleared field that a copy keeps in the job's edition.
static bool is_copied_null(lua_State *L, const struct value *v)
{
    const struct host *h = host_of(L);
    bool is_null = v->type == VALUE_NULL;

    if (!is_null && (!value_is_cleared(v) || value_clears_others(v)))
        return false;
    return h->call == NULL || h->plan == NULL ||
           plan_follows(h->plan, is_null ? RULE_NULLS : RULE_COPIED_NULLS);
}

// Puts a copy of a member or element into the table on top of the stack.
static void copy_member(lua_State *L, const struct origin_site *at, const struct value *x,
                        bool of_state, struct arena *a)
{
    bool element = bytes_is_null(at->name);

    if (element)
        lua_pushinteger(L, at->index);
    else if (of_state)
        state_push_key(L, at->name);
    else
        lua_pushlstring(L, (const char *)at->name.p, at->name.n);
    if (value_is_nil(x) && (element || lua_type(L, -1) != LUA_TSTRING))
        lua_pushlightuserdata(L, value_null());
    else if (value_is_object(x) || value_is_array(x))
        value_push_copy(L, x, a);
    else
        value_push_from(L, at, x, a);
    if (lua_isnil(L, -1) && (value_is_hidden(x) || is_copied_null(L, x)))
        nulls_add(L, -3, at->name, x);
    lua_rawset(L, -3);
}

void value_push_copy(lua_State *L, const struct value *v, struct arena *a)
{
    struct value_iter it;
    struct origin_site at = {0};
    struct value x;
    struct err e; // not zeroed: this function runs for each member
    bool array = value_is_array(v);
    bool of_state = v->type == VALUE_DOC_OBJECT && v->format == FORMAT_STATE;
    int rc;

    luaL_checkstack(L, 6, "a value is nested too deeply");
    if (!array && !value_is_object(v)) {
        value_push(L, v, a);
        return;
    }
    // An object of a state says its size in its head, which spares the table its growing.
    lua_createtable(L, 0, of_state ? (int)value_count(v) : 0);
    at.table = lua_topointer(L, -1);
    if (array) {
        host_push_key(L, KEY_ARRAY_META);
        lua_setmetatable(L, -2);
    }
    err_clear(&e);
    value_iter_init(&it, v, a);
    for (at.index = 1; (rc = value_iter_token(&it, &at.name, &x, &e)) == 1; at.index++) {
        if (!array && bytes_is_null(at.name))
            at.name = BYTES_LIT("");
        copy_member(L, &at, &x, of_state, a);
    }
    if (rc < 0)
        host_raise_err(L, &e);
}

static int word_array(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_settop(L, 1);
    lazy_fill(L, 1);
    host_push_key(L, KEY_ARRAY_META);
    lua_setmetatable(L, 1);
    return 1;
}

static int word_dur(lua_State *L)
{
    int64_t ms;

    (void)luaL_checkstring(L, 1);
    if (duration_parse(lua_bytes(L, 1), &ms) != 0)
        return luaL_error(L, "\"%s\" is not a duration; write \"1h30m\", \"500ms\", \"7d\"",
                          lua_tostring(L, 1));
    lua_pushinteger(L, ms);
    return 1;
}

void views_open(lua_State *L); // views.c

void values_open(lua_State *L)
{
    lua_newtable(L);
    lua_pushboolean(L, false);
    lua_setfield(L, -2, "__metatable");
    host_set_key(L, KEY_ARRAY_META);

    lua_pushlightuserdata(L, value_null());
    lua_setfield(L, -2, "null");
    lua_pushcfunction(L, word_array);
    lua_setfield(L, -2, "array");
    lua_pushcfunction(L, word_dur);
    lua_setfield(L, -2, "dur");
    views_open(L);
    opaque_open(L);
    decimals_open(L);
    binary_open(L);
}
