// SPDX-License-Identifier: Apache-2.0
#include "scripts/host/direct_builtins.h"

#include "runtime/base/unicase.h"
#include "scripts/host/direct_operators.h"
#include "scripts/sandbox/lua_opcodes.h"

enum builtin {
    NO_BUILTIN,
    MATH_ABS,
    MATH_CEIL,
    MATH_FLOOR,
    MATH_MAX,
    MATH_MIN,
    STRING_LOWER,
    STRING_UPPER,
    BUILTINS
};

// Its address is also the registry's key of a table from functions to their enum builtin.
static const char *const names[BUILTINS] = {NULL,  "abs", "ceil",  "floor",
                                            "max", "min", "lower", "upper"};

// Replaces the value on top of the stack by its field, without metamethods or allocations.
static void take_field(lua_State *L, struct bytes name)
{
    int t = lua_gettop(L);

    freeze_see_through(L, t);
    lua_pushnil(L);
    while (lua_istable(L, t) && lua_next(L, t) != 0) { // [table, key, value]
        if (lua_type(L, -2) == LUA_TSTRING && bytes_eq(lua_bytes(L, -2), name))
            break;
        lua_pop(L, 1);
    }
    lua_settop(L, t + 2);
    lua_replace(L, t);
    lua_pop(L, 1);
}

static void push_function(lua_State *L, struct bytes library, struct bytes name)
{
    host_push_key(L, KEY_WORDS);
    take_field(L, library);
    take_field(L, name);
}

void direct_builtins_open(lua_State *L)
{
    lua_newtable(L);
    for (int i = MATH_ABS; i < BUILTINS; i++) {
        push_function(L, bytes_str(i < STRING_LOWER ? "math" : "string"), bytes_str(names[i]));
        lua_pushinteger(L, i);
        lua_rawset(L, -3);
    }
    lua_rawsetp(L, LUA_REGISTRYINDEX, (const void *)names);
}

// Tests whether the instruction reads a global of the sandbox, and the next one a field of that.
static bool reads_library(lua_State *L, const struct direct_code *d, const struct instruction *x)
{
    uint32_t a = x->word >> 7 & 0xff;

    if ((x->word & 0x7f) != OP_GETTABUP ||
        (x[1].word & 0xffffff) != (OP_GETFIELD | a << 7 | a << 16))
        return false;
    (void)lua_getupvalue(L, -1, (int)(x->word >> 16 & 0xff) + 1);
    host_push_key(L, KEY_ENV);
    bool is_global = lua_rawequal(L, -1, -2);
    take_field(L, d->constants[x->word >> 24].s);
    is_global = is_global && lua_isnil(L, -1);
    lua_pop(L, 2);
    return is_global;
}

void direct_builtins_find(struct direct_code *d, lua_State *L)
{
    for (struct instruction *x = d->code; x + 1 < d->code + d->n_code; x++) {
        uint32_t op = x->word & 0x7f, c = x->word >> 24;

        if (op == OP_GETUPVAL)
            (void)lua_getupvalue(L, -1, (int)(x->word >> 16 & 0xff) + 1);
        else if (op == OP_SELF && (x->word >> 15 & 1))
            push_function(L, BYTES_LIT("string"), d->constants[c].s);
        else if (reads_library(L, d, x))
            push_function(L, d->constants[c].s, d->constants[x[1].word >> 24].s);
        else
            continue;
        (void)lua_rawgetp(L, LUA_REGISTRYINDEX, (const void *)names);
        lua_insert(L, -2);
        (void)lua_rawget(L, -2); // [function, builtins, number or nil]
        x->builtin = (uint8_t)lua_tointeger(L, -1);
        lua_pop(L, 2);
    }
}

static bool change_case(enum builtin f, struct value *v, struct arena *a)
{
    if (v->type != VALUE_TEXT || !bytes_is_utf8(v->s))
        return false;
    uint8_t *to = arena_alloc(a, UNICASE_ROOM(v->s.n) + 1);

    *v = value_text(bytes_of(to, (f == STRING_LOWER ? unicase_lower : unicase_upper)(v->s, to)));
    return v->s.n <= STRING_BYTES_MAX;
}

static struct value of_number(enum builtin f, struct value v)
{
    lua_Integer i;

    if (v.type == VALUE_INT)
        return value_int(f == MATH_ABS && v.i < 0 ? (int64_t)(0 - (uint64_t)v.i) : v.i);
    if (f == MATH_ABS)
        return value_float(fabs(v.f));
    double whole = f == MATH_CEIL ? ceil(v.f) : floor(v.f);
    return lua_numbertointeger(whole, &i) ? value_int(i) : value_float(whole);
}

bool direct_builtin_call(struct value *r, uint32_t n, struct arena *a)
{
    enum builtin f = (enum builtin)r[0].i;
    bool is_variadic = f == MATH_MAX || f == MATH_MIN;
    int order = 0;

    if (n < 2 || (n > 2 && !is_variadic))
        return false;
    r[0] = r[1];
    if (f >= STRING_LOWER)
        return change_case(f, r, a);
    if (!direct_is_number(r))
        return false;
    if (!is_variadic)
        r[0] = of_number(f, r[0]);
    for (uint32_t i = 2; i < n; i++) {
        if (!direct_order(&r[i], r, &order))
            return false;
        if (f == MATH_MAX ? order > 0 : order < 0)
            r[0] = r[i];
    }
    return true;
}
