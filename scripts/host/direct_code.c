// SPDX-License-Identifier: Apache-2.0
#include "scripts/host/direct_code.h"

#include "runtime/base/heap.h"
#include "runtime/record/view.h"
#include "scripts/host/direct_builtins.h"
#include "scripts/sandbox/lua_opcodes.h"
#include "scripts/sandbox/equality_bytecode_patch.h"
#include "scripts/sandbox/lua_bytecode_io.h"

static bool read_constant(struct dump_reader *r, struct arena *a, struct value *out)
{
    struct bytes s;
    uint8_t type = dump_constant(r, &s);

    *out = VALUE_OF_MISSING;
    if (r->bad)
        return false;
    if (type == CONST_FALSE || type == CONST_TRUE) {
        *out = value_bool(type == CONST_TRUE);
    } else if (type == CONST_INT || type == CONST_FLOAT) {
        out->type = type == CONST_INT ? VALUE_INT : VALUE_FLOAT;
        memcpy(&out->i, s.p, sizeof out->i);
    } else if (type != CONST_NIL) {
        *out = value_text(arena_copy(a, s));
        return s.n <= STRING_BYTES_MAX && bytes_is_utf8(s);
    }
    return true;
}

// Reads the outermost function of a dump, whose format bytecode.c describes.
static bool read_function(struct direct_code *d, struct dump_reader *r)
{
    struct original_code original;

    dump_header(r);
    (void)dump_text(r);
    (void)dump_count(r);
    (void)dump_count(r);
    const uint8_t *shape = dump_take(r, 3); // parameters, vararg, registers
    size_t n = dump_count(r);
    const uint8_t *code = dump_take(r, n <= SIZE_MAX / 4 ? n * 4 : SIZE_MAX);

    if (r->bad)
        return false;
    if (!equality_patch_original(code, n, &original))
        original = (struct original_code){code, n, shape[2]};
    if (shape[1] != 0 || original.stack > REGISTERS_MAX || original.n_code > CODE_MAX)
        return false;
    d->n_params = shape[0];
    d->n_code = original.n_code;
    d->code = arena_zalloc(&d->arena, original.n_code * sizeof *d->code);
    for (size_t pc = 0; pc < original.n_code; pc++)
        memcpy(&d->code[pc].word, original.code + 4 * pc, 4);
    n = dump_count(r);
    if (r->bad || n > CODE_MAX)
        return false;
    d->constants = arena_alloc(&d->arena, (n + 1) * sizeof *d->constants);
    for (size_t i = 0; i < n; i++)
        if (!read_constant(r, &d->arena, &d->constants[i]))
            return false;
    return true;
}

// Converts the value on top of the stack, as direct_code.upvalues keeps it.
static struct value take_upvalue(lua_State *L, struct arena *a)
{
    int type = lua_type(L, -1);

    if (type == LUA_TBOOLEAN)
        return value_bool(lua_toboolean(L, -1));
    if (type == LUA_TNUMBER)
        return lua_isinteger(L, -1) ? value_int(lua_tointeger(L, -1))
                                    : value_float(lua_tonumber(L, -1));
    if (type == LUA_TSTRING && lua_rawlen(L, -1) <= STRING_BYTES_MAX)
        return value_text(arena_copy(a, lua_bytes(L, -1)));
    return type == LUA_TNIL ? VALUE_OF_MISSING : (struct value){.type = VALUE_OBJECT};
}

// Copies the upvalues of the function on top of the stack. Does not raise.
static void read_upvalues(struct direct_code *d, lua_State *L)
{
    int n = 0;

    for (; lua_getupvalue(L, -1, n + 1) != NULL; n++)
        lua_pop(L, 1);
    d->upvalues = arena_alloc(&d->arena, (size_t)(n + 1) * sizeof *d->upvalues);
    for (int i = 0; lua_getupvalue(L, -1, i + 1) != NULL; i++) {
        d->upvalues[i] = take_upvalue(L, &d->arena);
        lua_pop(L, 1);
    }
}

struct direct_code *direct_code_new(struct host *h, int index)
{
    struct direct_code *d = heap_zalloc(sizeof *d);
    struct buf dump = BUF_EMPTY;

    d->host = h;
    arena_init(&d->arena);
    ASSERT(lua_checkstack(h->L, 8));
    host_push_key(h->L, KEY_FUNCTIONS);
    if (lua_rawgeti(h->L, -1, index) == LUA_TFUNCTION && !lua_iscfunction(h->L, -1)) {
        dump_function(h->L, -1, true, &dump);
        read_upvalues(d, h->L);
    }
    if (dump.n == 0 || !read_function(d, &(struct dump_reader){dump.p, dump.p + dump.n, false})) {
        direct_code_free(d);
        d = NULL;
    } else {
        direct_builtins_find(d, h->L);
    }
    lua_pop(h->L, 2);
    buf_deinit(&dump);
    return d;
}

void direct_code_free(struct direct_code *code)
{
    if (code == NULL)
        return;
    arena_deinit(&code->arena);
    heap_free(code);
}

// Tests whether an instruction passes the record, which is in register 0, to other code, or reads
// it with a computed name.
static bool lets_record_escape(uint32_t word)
{
    uint32_t op = word & 0x7f, b = word >> 16 & 0xff;

    return op == OP_CLOSURE || (b == 0 && (op == OP_MOVE || op == OP_GETTABLE));
}

bool direct_code_plan_fields(const struct direct_code *code, struct fieldplan *fields)
{
    if (code->n_params == 0)
        return true;
    for (size_t pc = 0; pc < code->n_code; pc++)
        if (lets_record_escape(code->code[pc].word))
            return false;
    for (size_t pc = 0; pc < code->n_code; pc++) {
        uint32_t word = code->code[pc].word;

        if ((word & 0x7f) == OP_GETFIELD && (word >> 16 & 0xff) == 0)
            (void)fieldplan_add(fields, &(struct path_step){code->constants[word >> 24].s, 0}, 1);
    }
    return true;
}
