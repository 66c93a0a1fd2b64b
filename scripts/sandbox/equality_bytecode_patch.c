// SPDX-License-Identifier: Apache-2.0
//
// Rewrites Lua bytecode function by function, inserting instructions. All references to code
// positions are relocated: jumps, loops, line numbers and variable scopes. Every function gets two
// more upvalues from its enclosing function, which hold the C function `same` or false.
#include "scripts/sandbox/equality_bytecode_patch.h"

#include "scripts/sandbox/lua_binary_userdata.h"
#include "scripts/sandbox/lua_bytecode_io.h"
#include "scripts/sandbox/lua_opcodes.h"
#include "scripts/sandbox/values.h"

#define JUMP_ZERO 16777215
#define LOADI_ZERO 65535
#define EQI_ZERO 127
#define LOOP_MAX 131071 // the longest jump of a loop instruction (17 bits)
#define MARK 0x1ea7000u // marks a rewritten function, in its last instruction
#define TRAILER 2       // the number of marker instructions that end a rewritten function
#define STACK_MORE 3
#define STACK_MAX 255
#define UPVALUES_MAX (255 - EQUALITY_PATCH_UPVALUES)
#define LINE_DELTA_MAX 127
#define LINE_ABSOLUTE 0x80
#define LINES_BETWEEN_ABSOLUTE 128

// The added upvalues, by the userdata whose first appearance enables them. Only binary data can
// equal a string, so decimals do not slow down comparisons with string constants.
enum userdata_kind { USERDATA_ANY, USERDATA_BINARY };
static const char *const upvalue_names[EQUALITY_PATCH_UPVALUES] = {"(same)", "(same bytes)"};

struct function {
    struct dump_reader *r;
    struct buf *out;
    const uint8_t *code;
    size_t n_code;
    struct buf constants; // the type tag of each constant, one byte each
    struct buf to;        // each instruction's position in the new code, as uint32_t
    struct buf rewritten; // the new code
    uint32_t stack;       // number of registers that the original code uses
    uint32_t same;        // the index of the first added upvalue
    bool is_too_large;    // the code stays as it is
    bool lacks_upvalues;  // it, or a function around it, has no room for the added upvalues
    int *unpatched_line;  // gets the line of the first function that needs more than it can take
};

// Converts a table key: binary data becomes a string, and a decimal is an error.
static int key_of(lua_State *L)
{
    struct value decimal;
    struct bytes s;

    if (lua_type(L, 1) != LUA_TUSERDATA)
        return 1;
    if (binary_get(L, 1, &s)) {
        lua_pushlstring(L, (const char *)s.p, s.n);
        return 1;
    }
    if (decimal_take(L, 1, &decimal))
        host_raise_class(L, LEAT_ETYPE,
                         "a decimal cannot be a table key, because an equal decimal would not "
                         "match it: use tostring(x)");
    return 1;
}

// Returns whether one argument is binary data and the other a string of the same bytes.
static bool same_bytes(lua_State *L)
{
    struct bytes s;

    if (lua_type(L, 2) == LUA_TSTRING && binary_get(L, 1, &s))
        return bytes_eq(s, lua_bytes(L, 2));
    return lua_type(L, 1) == LUA_TSTRING && binary_get(L, 2, &s) && bytes_eq(s, lua_bytes(L, 1));
}

// The helper that rewritten code calls. It converts one argument to a table key, or compares two
// arguments by value after Lua has found them unequal.
static int same(lua_State *L)
{
    struct value a, b;
    bool ours;

    if (lua_gettop(L) == 1)
        return key_of(L);
    if (lua_type(L, 1) != LUA_TUSERDATA && lua_type(L, 2) != LUA_TUSERDATA) {
        lua_pushboolean(L, false);
        return 1;
    }
    ours = decimal_take(L, 1, &a);
    if (ours && lua_type(L, 2) == LUA_TNUMBER)
        b = lua_isinteger(L, 2) ? value_int(lua_tointeger(L, 2)) : value_float(lua_tonumber(L, 2));
    else if (!ours && lua_type(L, 1) == LUA_TNUMBER && decimal_take(L, 2, &b))
        a = lua_isinteger(L, 1) ? value_int(lua_tointeger(L, 1)) : value_float(lua_tonumber(L, 1));
    else
        b.type = VALUE_MISSING;
    if ((a.type == VALUE_FLOAT && a.f != a.f) || (b.type == VALUE_FLOAT && b.f != b.f))
        b.type = VALUE_MISSING; // a NaN equals nothing
    lua_pushboolean(L, b.type != VALUE_MISSING ? value_eq(&a, &b, NULL) : same_bytes(L));
    return 1;
}

// --- the added upvalues ---

// Pushes the function whose only upvalue all rewritten code shares for this kind of userdata. It
// is nil until the first chunk is rewritten.
static int push_holder(lua_State *L, enum userdata_kind kind)
{
    return lua_rawgetp(L, LUA_REGISTRYINDEX, &upvalue_names[kind]);
}

static void update_holder(lua_State *L, enum userdata_kind kind)
{
    const struct host *h = host_of(L);

    if (push_holder(L, kind) == LUA_TFUNCTION) {
        if (h->binary || (h->decimals && kind == USERDATA_ANY))
            lua_pushcfunction(L, same);
        else
            lua_pushboolean(L, false);
        (void)lua_setupvalue(L, -2, 1);
    }
    lua_pop(L, 1);
}

// Connects the added upvalues of the chunk on top of the stack.
static void share_upvalues(lua_State *L)
{
    for (enum userdata_kind kind = 0; kind <= USERDATA_BINARY; kind++) {
        if (push_holder(L, kind) != LUA_TFUNCTION) {
            lua_pop(L, 1);
            if (luaL_loadstring(L, "") != LUA_OK)
                lua_error(L);
            lua_pushvalue(L, -1);
            lua_rawsetp(L, LUA_REGISTRYINDEX, &upvalue_names[kind]);
        }
        lua_upvaluejoin(L, -2, 2 + (int)kind, -1, 1);
        lua_pop(L, 1);
        update_holder(L, kind);
    }
}

void equality_patch_enable(lua_State *L)
{
    update_holder(L, USERDATA_ANY);
    update_holder(L, USERDATA_BINARY);
}

bool equality_patch_is_helper(const char *upvalue_name)
{
    return strcmp(upvalue_name, upvalue_names[USERDATA_ANY]) == 0 ||
           strcmp(upvalue_name, upvalue_names[USERDATA_BINARY]) == 0;
}

// --- instructions ---

static uint32_t word_at(const uint8_t *code, size_t pc)
{
    uint32_t word;

    memcpy(&word, code + 4 * pc, 4);
    return word;
}

static uint32_t a_of(uint32_t word)
{
    return word >> 7 & 0xff;
}

static uint32_t b_of(uint32_t word)
{
    return word >> 16 & 0xff;
}

static void put(struct function *f, uint32_t word)
{
    buf_append(&f->rewritten, &word, 4);
}

static void put_abc(struct function *f, enum opcode o, uint32_t a, uint32_t b, uint32_t c)
{
    put(f, (uint32_t)o | a << 7 | b << 16 | c << 24);
}

static void put_jump(struct function *f, uint32_t skip)
{
    put(f, (uint32_t)OP_JMP | (JUMP_ZERO + skip) << 7);
}

static uint8_t constant_type(const struct function *f, uint32_t word)
{
    return b_of(word) < f->constants.n ? f->constants.p[b_of(word)] : (uint8_t)CONST_NIL;
}

static bool compares_with_string(const struct function *f, uint32_t word)
{
    return (word & 0x7f) == OP_EQK &&
           (constant_type(f, word) == CONST_SHORT || constant_type(f, word) == CONST_LONG);
}

// Returns whether the instruction is an equality test that may involve a decimal or binary data.
static bool is_comparison(const struct function *f, uint32_t word)
{
    uint32_t operation = word & 0x7f;

    if (operation != OP_EQK)
        return operation == OP_EQ || operation == OP_EQI;
    return constant_type(f, word) == CONST_INT || constant_type(f, word) == CONST_FLOAT ||
           compares_with_string(f, word);
}

// Loads an added upvalue into register f->stack.
static void put_helper(struct function *f, enum userdata_kind kind)
{
    put_abc(f, OP_GETUPVAL, f->stack, f->same + kind, 0);
}

static void put_skip_if_disabled(struct function *f, uint32_t skip)
{
    put_abc(f, OP_TEST, f->stack, 0, 0);
    put_jump(f, skip);
}

static void put_comparison(struct function *f, uint32_t word)
{
    uint32_t k = word >> 15 & 1, top = f->stack;

    put(f, word | 1u << 15);
    put_jump(f, k != 0 ? 7 : 8);
    put_helper(f, compares_with_string(f, word) ? USERDATA_BINARY : USERDATA_ANY);
    put_skip_if_disabled(f, k != 0 ? 5 : 4);
    put_abc(f, OP_MOVE, top + 1, a_of(word), 0);
    if ((word & 0x7f) == OP_EQ)
        put_abc(f, OP_MOVE, top + 2, b_of(word), 0);
    else if ((word & 0x7f) == OP_EQK)
        put(f, (uint32_t)OP_LOADK | (top + 2) << 7 | b_of(word) << 15);
    else
        put(f, (uint32_t)OP_LOADI | (top + 2) << 7 | (b_of(word) + LOADI_ZERO - EQI_ZERO) << 15);
    put_abc(f, OP_CALL, top, 3, 2);
    put(f, (uint32_t)OP_TEST | top << 7 | k << 15);
}

// Emits code that converts the table key in register `key` with same(). Returns its new register.
static uint32_t put_key(struct function *f, uint32_t key)
{
    put_helper(f, USERDATA_ANY);
    put_abc(f, OP_MOVE, f->stack + 1, key, 0);
    put_skip_if_disabled(f, 2);
    put_abc(f, OP_CALL, f->stack, 2, 2);
    put_abc(f, OP_MOVE, f->stack + 1, f->stack, 0);
    return f->stack + 1;
}

static bool needs_rewriting(const struct function *f)
{
    for (size_t pc = 0; pc < f->n_code; pc++) {
        uint32_t word = word_at(f->code, pc);

        if (is_comparison(f, word) || (word & 0x7f) == OP_GETTABLE || (word & 0x7f) == OP_SETTABLE)
            return true;
    }
    return false;
}

static void put_code(struct function *f)
{
    f->to.n = f->rewritten.n = 0;
    for (size_t pc = 0; pc <= f->n_code; pc++) {
        uint32_t place = (uint32_t)(f->rewritten.n / 4), word;

        buf_append(&f->to, &place, 4);
        if (pc == f->n_code)
            break;
        word = word_at(f->code, pc);
        if (f->is_too_large) {
            put(f, word);
            continue;
        }
        if (is_comparison(f, word)) {
            put_comparison(f, word);
            continue;
        }
        if ((word & 0x7f) == OP_GETTABLE)
            word = (word & 0x00ffffff) | put_key(f, word >> 24) << 24;
        else if ((word & 0x7f) == OP_SETTABLE)
            word = (word & 0xff00ffff) | put_key(f, b_of(word)) << 16;
        put(f, word);
    }
}

// --- relocation ---

static uint32_t new_start(const struct function *f, size_t pc)
{
    return word_at(f->to.p, pc < f->n_code ? pc : f->n_code);
}

// Returns the new position of the original instruction `pc`, after any code inserted before it.
static uint32_t new_pc(const struct function *f, size_t pc)
{
    return new_start(f, pc + 1) - 1;
}

// Lets the jumps of the comparison `pc` that lead to the jump after it go to its target at once.
static void shorten_jumps(struct function *f, size_t pc)
{
    uint32_t last = new_start(f, pc + 1), onward = (word_at(f->rewritten.p, last) >> 7) - JUMP_ZERO;

    for (uint32_t at = new_start(f, pc); at < last; at++) {
        uint32_t word = word_at(f->rewritten.p, at), skip = (word >> 7) - JUMP_ZERO;

        if ((word & 0x7f) != OP_JMP || at + 1 + skip != last)
            continue;
        word = OP_JMP | (JUMP_ZERO + skip + 1 + onward) << 7;
        memcpy(f->rewritten.p + 4 * (size_t)at, &word, 4);
    }
}

static void move_jumps(struct function *f)
{
    for (size_t pc = 0; pc < f->n_code; pc++) {
        uint32_t word = word_at(f->code, pc), operation = word & 0x7f, at = new_pc(f, pc), distance;
        uint32_t back = word >> 15, ahead = back + (operation == OP_FORPREP);

        if (operation == OP_JMP) {
            int64_t target = (int64_t)pc + 1 + (int64_t)(word >> 7) - JUMP_ZERO;
            distance = (uint32_t)((int64_t)new_start(f, (size_t)target) - at - 1 + JUMP_ZERO);
            word = operation | distance << 7;
        } else if (operation == OP_FORLOOP || operation == OP_TFORLOOP) {
            distance = at + 1 - new_start(f, pc + 1 - back);
            f->is_too_large = f->is_too_large || distance > LOOP_MAX;
            word = (word & 0x7fff) | distance << 15;
        } else if (operation == OP_FORPREP || operation == OP_TFORPREP) {
            distance = new_start(f, pc + 1 + ahead) - at - 1 - (ahead - back);
            f->is_too_large = f->is_too_large || distance > LOOP_MAX;
            word = (word & 0x7fff) | distance << 15;
        } else {
            continue;
        }
        memcpy(f->rewritten.p + 4 * (size_t)at, &word, 4);
    }
}

// --- lines ---

struct lines {
    struct buf deltas, absolute;
    size_t n_absolute, since, line;
};

// Encodes a line number as Lua does: a delta from the previous line, periodically absolute.
static void put_line(struct lines *l, size_t pc, size_t line)
{
    int64_t delta = (int64_t)line - (int64_t)l->line;

    if (delta > LINE_DELTA_MAX || delta < -LINE_DELTA_MAX || l->since++ >= LINES_BETWEEN_ABSOLUTE) {
        dump_put_count(&l->absolute, pc);
        dump_put_count(&l->absolute, line);
        l->n_absolute++;
        l->since = 1;
        delta = -LINE_ABSOLUTE;
    }
    buf_append_byte(&l->deltas, (uint8_t)(int8_t)delta);
    l->line = line;
}

static void copy_lines(struct function *f, size_t first_line)
{
    struct lines l = {.line = first_line};
    size_t n = dump_count(f->r), line = first_line, done = 0;
    const uint8_t *steps = dump_take(f->r, n);
    size_t n_absolute = dump_count(f->r);

    f->r->bad = f->r->bad || n != f->n_code;
    for (size_t pc = 0; pc < n && !f->r->bad; pc++) {
        if (steps[pc] == LINE_ABSOLUTE) {
            f->r->bad = n_absolute-- == 0 || dump_count(f->r) != pc;
            line = dump_count(f->r);
        } else {
            line = (size_t)((int64_t)line + (int8_t)steps[pc]);
        }
        while (done < new_start(f, pc + 1))
            put_line(&l, done++, line);
    }
    while (done < f->rewritten.n / 4) // the appended original code needs line numbers too
        put_line(&l, done++, line);
    dump_put_count(f->out, l.deltas.n);
    buf_append_bytes(f->out, buf_bytes(&l.deltas));
    dump_put_count(f->out, l.n_absolute);
    buf_append_bytes(f->out, buf_bytes(&l.absolute));
    buf_deinit(&l.deltas);
    buf_deinit(&l.absolute);
}

// --- functions ---

static void copy_text(struct function *f)
{
    struct bytes s = dump_text(f->r);

    dump_put_count(f->out, bytes_is_null(s) ? 0 : s.n + 1);
    buf_append_bytes(f->out, s);
}

static size_t copy_count(struct function *f)
{
    size_t n = dump_count(f->r);

    dump_put_count(f->out, n);
    return n;
}

static uint32_t added_upvalues(const struct function *f)
{
    return f->lacks_upvalues ? 0 : EQUALITY_PATCH_UPVALUES;
}

static void copy_names(struct function *f)
{
    size_t n = copy_count(f);

    for (size_t i = 0; i < n && !f->r->bad; i++) {
        copy_text(f);
        dump_put_count(f->out, new_start(f, dump_count(f->r)));
        dump_put_count(f->out, new_start(f, dump_count(f->r)));
    }
    // From 5.4.5 on, Lua reads a name for each upvalue, whatever this count is.
    n = dump_count(f->r);
    dump_put_count(f->out, n + added_upvalues(f));
    for (size_t i = 0; i < n && !f->r->bad; i++)
        copy_text(f);
    for (size_t i = 0; i < added_upvalues(f); i++) {
        dump_put_count(f->out, strlen(upvalue_names[i]) + 1);
        buf_append_str(f->out, upvalue_names[i]);
    }
}

// Reads a function's instructions and the types of its constants. Returns the constants' address.
static const uint8_t *read_code(struct function *f)
{
    struct bytes ignored;

    f->n_code = dump_count(f->r);
    f->code = dump_take(f->r, f->n_code <= SIZE_MAX / 4 ? f->n_code * 4 : SIZE_MAX);
    const uint8_t *constants = f->r->p;
    for (size_t i = 0, n = dump_count(f->r); i < n && !f->r->bad; i++)
        buf_append_byte(&f->constants, dump_constant(f->r, &ignored));
    return constants;
}

// Writes the number of registers and the code.
static void write_code(struct function *f)
{
    if (!f->is_too_large) {
        put_code(f);
        move_jumps(f); // may find a loop too long
    }
    if (f->is_too_large)
        put_code(f);
    for (size_t pc = 0; pc + 1 < f->n_code && !f->is_too_large; pc++)
        if (is_comparison(f, word_at(f->code, pc)))
            shorten_jumps(f, pc);
    if (!f->lacks_upvalues) {
        buf_append(&f->rewritten, f->code, f->n_code * 4);
        put(f, (uint32_t)OP_EXTRAARG | (uint32_t)f->n_code << 7);
        put(f, (uint32_t)OP_EXTRAARG | (MARK | f->stack) << 7);
    }
    buf_append_byte(f->out, (uint8_t)(f->stack + (f->is_too_large ? 0 : STACK_MORE)));
    dump_put_count(f->out, f->rewritten.n / 4);
    buf_append_bytes(f->out, buf_bytes(&f->rewritten));
}

static void copy_function(const struct function *outer, struct dump_reader *r, struct buf *out);

static void copy_upvalues(struct function *f, uint32_t outer_same)
{
    size_t n = dump_count(f->r);
    const uint8_t *upvalues = dump_take(f->r, n <= UINT8_MAX ? n * 3 : SIZE_MAX);

    dump_put_count(f->out, n + added_upvalues(f));
    buf_append(f->out, upvalues, f->r->bad ? 0 : n * 3);
    for (uint32_t i = 0; i < added_upvalues(f); i++) {
        buf_append_byte(f->out, 0); // Lua's `instack`: 0 is an upvalue of the enclosing function
        buf_append_byte(f->out, (uint8_t)(outer_same + i));
        buf_append_byte(f->out, 0); // Lua's upvalue `kind`: 0 is neither <const> nor <close>
    }
    n = copy_count(f);
    for (size_t i = 0; i < n && !f->r->bad; i++)
        copy_function(f, f->r, f->out);
}

// Peeks at the number of upvalues, which follows the constants but is needed to emit the code.
static uint32_t count_upvalues(const struct function *f)
{
    struct dump_reader r = *f->r;

    return (uint32_t)dump_count(&r);
}

static void copy_function(const struct function *outer, struct dump_reader *r, struct buf *out)
{
    struct function f = {.r = r, .out = out, .unpatched_line = outer->unpatched_line};
    const uint8_t *shape, *constants;
    size_t line;

    copy_text(&f);
    line = copy_count(&f);
    (void)copy_count(&f);
    shape = dump_take(r, 3);
    constants = read_code(&f);
    f.same = count_upvalues(&f);
    f.lacks_upvalues = outer->lacks_upvalues || f.same > UPVALUES_MAX;
    if (!r->bad) {
        f.stack = shape[2];
        f.is_too_large = f.lacks_upvalues || f.stack > STACK_MAX - STACK_MORE;
        buf_append(out, shape, 2);
        write_code(&f);
        if (f.is_too_large && *f.unpatched_line == 0 && needs_rewriting(&f))
            *f.unpatched_line = line > 0 ? (int)line : 1;
        buf_append(out, constants, (size_t)(r->p - constants));
        copy_upvalues(&f, outer->same);
        copy_lines(&f, line);
        copy_names(&f);
    }
    buf_deinit(&f.constants);
    buf_deinit(&f.to);
    buf_deinit(&f.rewritten);
}

bool equality_patch_original(const uint8_t *code, size_t n_code, struct original_code *out)
{
    uint32_t last = n_code > TRAILER ? word_at(code, n_code - 1) : 0;

    if ((last & 0x7f) != OP_EXTRAARG || (last >> 7 & ~0xffu) != MARK)
        return false;
    out->n_code = word_at(code, n_code - 2) >> 7;
    if (out->n_code > n_code - TRAILER)
        return false;
    out->code = code + 4 * (n_code - TRAILER - out->n_code);
    out->stack = last >> 7 & 0xff;
    return true;
}

// The chunk is on top of the stack.
static void note_unpatched(lua_State *L, int line)
{
    struct host *h = host_of(L);
    lua_Debug chunk;

    lua_pushvalue(L, -1);
    (void)lua_getinfo(L, ">S", &chunk);
    memcpy(h->unpatched.file, chunk.short_src, sizeof h->unpatched.file);
    h->unpatched.line = line;
}

void equality_patch_apply(lua_State *L)
{
    struct buf before = BUF_EMPTY, after = BUF_EMPTY;
    struct dump_reader r;
    int status = LUA_OK, unpatched_line = 0;

    dump_function(L, -1, false, &before);
    r = (struct dump_reader){before.p, before.p + before.n, false};
    dump_header(&r);
    buf_append(&after, before.p, r.bad ? 0 : (size_t)(r.p - before.p));
    if (!r.bad) {
        after.p[after.n - 1] += EQUALITY_PATCH_UPVALUES; // the header's last byte counts upvalues
        copy_function(&(struct function){.unpatched_line = &unpatched_line}, &r, &after);
    }
    if (!r.bad)
        status = luaL_loadbufferx(L, (const char *)after.p, after.n, "=job", "b");
    buf_deinit(&before);
    buf_deinit(&after);
    if (r.bad)
        luaL_error(L, "this Lua library writes bytecode that leat cannot read");
    if (status != LUA_OK)
        lua_error(L);
    lua_remove(L, -2);
    if (unpatched_line != 0 && host_of(L)->unpatched.line == 0)
        note_unpatched(L, unpatched_line);
    share_upvalues(L);
}
