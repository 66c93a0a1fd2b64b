// SPDX-License-Identifier: Apache-2.0
//
// Constant propagation over Lua bytecode, to find the calls of ctx.db whose keys are constants.
//
// One forward pass runs each function on abstract values, which are kept on the Lua stack:
//
//   nil               stands for an unknown value
//   a light userdata  stands for ctx.db, one of its tables, or a method of such a table
//   a table           has those fields of the real table that are known
//   any other value   is the real one: a literal, or the value of an upvalue, which is frozen
//
// Where a jump lands, the registers that the skipped or repeated code assigns become unknown. A
// called function is analysed with its arguments, and its result is unknown. Recursive calls are
// skipped, and each function is read and each table searched only once.
#include "scripts/host/script_host.h"
#include "scripts/sandbox/bytecode_tree.h"
#include "scripts/sandbox/lua_bytecode_io.h"

enum { DEPTH_MAX = 8, STEPS_MAX = 200000, COLUMNS_MAX = 64, TEXT_MAX = 256, LOADI_ZERO = 65535 };

struct db_value {
    int table; // -1: ctx.db itself
    bool is_method, writes, is_put;
};

struct analysis {
    lua_State *L;
    struct fn_rows *rows;
    struct arena *arena;
    int seen; // the stack index of a table: function -> struct known_function, table -> true
    int depth;
    int64_t steps;
};

struct known_function {
    struct bytecode_tree tree;
    bool is_running;
};

struct frame {
    const struct bytecode_tree *f;
    int upvalues, registers; // the stack indexes of the first of each
};

// The instructions from `begin` to before `end`.
struct range {
    size_t begin, end;
};

struct instruction {
    int op, a, b, c, bx;
    bool k;
};

static void run_frame(struct analysis *x, const struct frame *frame);

static struct instruction decode(uint32_t word)
{
    return (struct instruction){(int)(word & 0x7fU),        (int)(word >> 7U & 0xffU),
                                (int)(word >> 16U & 0xffU), (int)(word >> 24U),
                                (int)(word >> 15U),         (word >> 15U & 1U) != 0};
}

// --- values ---

static void push_constant(lua_State *L, const struct bytecode_constant *c)
{
    lua_Integer n = 0;

    if ((c->type == CONST_SHORT || c->type == CONST_LONG) && c->content.n <= TEXT_MAX) {
        lua_pushlstring(L, (const char *)c->content.p, c->content.n);
    } else if (c->type == CONST_INT) {
        memcpy(&n, c->content.p, sizeof n);
        lua_pushinteger(L, n);
    } else if (c->type == CONST_TRUE) {
        lua_pushboolean(L, 1);
    } else {
        lua_pushnil(L);
    }
}

static void push_db_value(struct analysis *x, struct db_value v)
{
    lua_pushlightuserdata(x->L, memcpy(arena_alloc(x->arena, sizeof v), &v, sizeof v));
}

// Returns the abstract value at index i if it is one of ctx.db's, or else NULL.
static const struct db_value *db_value_at(lua_State *L, int i)
{
    return lua_islightuserdata(L, i) ? lua_touserdata(L, i) : NULL;
}

// Replaces a light userdata of the job, such as `null`, on top of the stack by "unknown".
static void hide_userdata(lua_State *L)
{
    if (lua_islightuserdata(L, -1)) {
        lua_pop(L, 1);
        lua_pushnil(L);
    }
}

static bool is_key_value(lua_State *L, int i)
{
    return lua_type(L, i) == LUA_TSTRING || lua_isinteger(L, i) || lua_isboolean(L, i);
}

static struct plan_field field_of(lua_State *L, struct bytes name, int i)
{
    struct value v = value_int(lua_isboolean(L, i) ? lua_toboolean(L, i) : lua_tointeger(L, i));

    if (lua_type(L, i) == LUA_TSTRING)
        v = value_text(lua_bytes(L, i));
    return (struct plan_field){.name = name, .expr.constant = v};
}

// --- calls ---

static void report(struct analysis *x, const struct db_value *method, int argument)
{
    struct plan_field fields[COLUMNS_MAX];
    lua_State *L = x->L;
    int top = lua_gettop(L), n = 0;

    if (is_key_value(L, argument))
        fields[n++] = field_of(L, BYTES_NULL, argument);
    if (lua_istable(L, argument)) {
        lua_pushvalue(L, argument);
        freeze_see_through(L, top + 1);
        for (lua_pushnil(L); n < COLUMNS_MAX && lua_next(L, top + 1) != 0; lua_pop(L, 1))
            if (lua_type(L, -2) == LUA_TSTRING && is_key_value(L, -1))
                fields[n++] = field_of(L, lua_bytes(L, -2), -1);
    }
    x->rows->use(x->rows, method->table, method->writes,
                 method->is_put && lua_isnil(L, argument) ? NULL : fields, n);
    lua_settop(L, top);
}

// Runs a prototype whose upvalues are on top of the stack, and pops them. `arguments` is the stack
// index of the first of `n`.
static void enter(struct analysis *x, const struct bytecode_tree *f, int arguments, int n)
{
    int top = lua_gettop(x->L);
    struct frame frame = {f, top + 1 - (int)f->n_upvalues, top + 1};

    luaL_checkstack(x->L, f->n_registers + UINT8_MAX + LUA_MINSTACK, "too deep");
    lua_settop(x->L, top + f->n_registers);
    for (int i = 0; i < n && i < f->n_params; i++)
        lua_copy(x->L, arguments + i, frame.registers + i);
    if (++x->depth <= DEPTH_MAX)
        run_frame(x, &frame);
    x->depth--;
    lua_settop(x->L, frame.upvalues - 1);
}

// Returns the Lua function at index i, or NULL if it cannot be read.
static struct known_function *read_function(struct analysis *x, int i)
{
    (void)lua_rawgetp(x->L, x->seen, lua_topointer(x->L, i));
    struct known_function *f = lua_touserdata(x->L, -1);

    lua_pop(x->L, 1);
    if (f != NULL)
        return f;
    f = arena_zalloc(x->arena, sizeof *f);
    if (bytecode_read_tree(x->L, i, x->arena, &f->tree, NULL) != 0)
        return NULL;
    lua_pushlightuserdata(x->L, f);
    lua_rawsetp(x->L, x->seen, lua_topointer(x->L, i));
    return f;
}

// Analyses the value at index i if it is a function of the job, with the `n` values after it.
static void call_function(struct analysis *x, int i, int n)
{
    if (!lua_isfunction(x->L, i) || !function_is_of_job(x->L, i) || x->steps > STEPS_MAX)
        return;

    struct known_function *f = read_function(x, i);
    if (f == NULL || f->is_running)
        return;
    for (int k = 1; k <= (int)f->tree.n_upvalues; k++) {
        (void)lua_getupvalue(x->L, i, k);
        hide_userdata(x->L);
    }
    f->is_running = true;
    enter(x, &f->tree, i + 1, n);
    f->is_running = false;
}

// Analyses the functions in the table at index i, with unknown arguments.
static void call_members(struct analysis *x, int i)
{
    lua_State *L = x->L;

    lua_pushvalue(L, i);
    bool is_seen = lua_rawget(L, x->seen) != LUA_TNIL;
    lua_pop(L, 1);
    if (is_seen)
        return;
    lua_pushvalue(L, i);
    lua_pushboolean(L, 1);
    lua_rawset(L, x->seen);
    for (lua_pushnil(L); lua_next(L, i) != 0; lua_pop(L, 1))
        call_function(x, lua_gettop(L), 0);
}

static void call(struct analysis *x, const struct frame *frame, struct instruction in)
{
    int callee = frame->registers + in.a;
    // If the last argument is a call, the registers from its own on are unknown.
    int n = in.b > 0 ? in.b - 1 : frame->f->n_registers - in.a - 1;
    const struct db_value *method = db_value_at(x->L, callee);

    if (method != NULL && method->is_method && n >= 2)
        report(x, method, callee + 2);
    call_function(x, callee, n);
    if (n > 0) // as in pcall(f, ...)
        call_function(x, callee + 1, n - 1);
}

// Analyses an inner function where it is defined, with unknown arguments.
static void define(struct analysis *x, const struct frame *frame, const struct bytecode_tree *f)
{
    for (const uint8_t *u = f->upvalues; u < f->upvalues + 3 * f->n_upvalues; u += 3)
        lua_pushvalue(x->L, (u[0] != 0 ? frame->registers : frame->upvalues) + u[1]);
    enter(x, f, 0, 0);
}

// --- instructions ---

// Replaces the key on top of the stack by that field of the table at index i. If the key is
// unknown, any function in the table may be called.
static void index_table(struct analysis *x, int i)
{
    lua_State *L = x->L;
    int key = lua_gettop(L);

    lua_pushvalue(L, i); // [key, table]
    freeze_see_through(L, key + 1);
    if (lua_isnil(L, key)) {
        call_members(x, key + 1);
    } else {
        lua_pushvalue(L, key);
        (void)lua_rawget(L, key + 1); // [key, table, value]
        hide_userdata(L);
        lua_replace(L, key);
    }
    lua_settop(L, key);
}

// Replaces the key on top of the stack by that field of the value at index i.
static void index_value(struct analysis *x, int i)
{
    lua_State *L = x->L;
    const struct db_value *of = db_value_at(L, i);
    const char *name = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
    int table = of != NULL && of->table < 0 ? plan_table_find(host_of(L)->plan, name) : -1;

    if (lua_istable(L, i)) {
        index_table(x, i);
        return;
    }
    if (of != NULL && of->table >= 0)
        push_db_value(x, (struct db_value){of->table, true, strcmp(name, "get") != 0,
                                           strcmp(name, "put") == 0});
    else if (table >= 0 || (lua_isnil(L, i) && strcmp(name, "db") == 0))
        push_db_value(x, (struct db_value){.table = table});
    else
        lua_pushnil(L);
    lua_remove(L, -2);
}

static void push_operand(lua_State *L, const struct frame *frame, int operand, bool is_constant)
{
    if (is_constant)
        push_constant(L, &frame->f->constants[operand]);
    else
        lua_pushvalue(L, frame->registers + operand);
}

// Pushes a copy of the table at index i with one more field. The job's own tables stay unchanged.
static void push_with_field(lua_State *L, const struct frame *frame, int i, struct instruction in)
{
    int copy = lua_gettop(L) + 1;

    lua_newtable(L);
    lua_pushnil(L);
    for (int n = 0; n < COLUMNS_MAX && lua_next(L, i) != 0; n++) { // [copy, key, value]
        lua_pushvalue(L, -2);
        lua_insert(L, -2);
        lua_rawset(L, -4);
    }
    lua_settop(L, copy);
    push_operand(L, frame, in.b, true);
    push_operand(L, frame, in.c, in.k);
    lua_rawset(L, -3);
}

// Pushes the concatenation of the `n` values from index `first` on, if it is known.
static bool concatenate(lua_State *L, int first, int n)
{
    for (int i = first; i < first + n; i++)
        if (!lua_isstring(L, i) || lua_rawlen(L, i) > TEXT_MAX)
            return false;
    for (int i = first; i < first + n; i++)
        lua_pushvalue(L, i);
    lua_concat(L, n);
    return true;
}

// Pushes the value that the instruction gives to its register A. Returns false if that is unknown.
static bool evaluate(struct analysis *x, const struct frame *frame, struct instruction in)
{
    lua_State *L = x->L;

    switch (in.op) {
    case OPCODE_MOVE:
    case OPCODE_GETUPVAL:
        lua_pushvalue(L, (in.op == OPCODE_MOVE ? frame->registers : frame->upvalues) + in.b);
        return true;
    case OPCODE_LOADI:
        lua_pushinteger(L, in.bx - LOADI_ZERO);
        return true;
    case OPCODE_LOADK:
        push_operand(L, frame, in.bx, true);
        return true;
    case OPCODE_LOADTRUE:
        lua_pushboolean(L, 1);
        return true;
    case OPCODE_CONCAT:
        return concatenate(L, frame->registers + in.a, in.b);
    case OPCODE_NEWTABLE:
        lua_newtable(L);
        return true;
    case OPCODE_GETTABUP:
        push_operand(L, frame, in.c, true);
        index_value(x, frame->upvalues + in.b);
        return true;
    case OPCODE_GETTABLE:
    case OPCODE_GETFIELD:
    case OPCODE_SELF:
        push_operand(L, frame, in.c, in.op == OPCODE_GETFIELD || (in.op == OPCODE_SELF && in.k));
        index_value(x, frame->registers + in.b);
        if (in.op == OPCODE_SELF)
            lua_copy(L, frame->registers + in.b, frame->registers + in.a + 1);
        return true;
    case OPCODE_SETFIELD:
        if (!lua_istable(L, frame->registers + in.a))
            return false;
        push_with_field(L, frame, frame->registers + in.a, in);
        return true;
    case OPCODE_CALL:
    case OPCODE_TAILCALL:
        call(x, frame, in);
        return false;
    case OPCODE_CLOSURE:
        define(x, frame, &frame->f->inner[in.bx]);
        return false;
    default:
        return false;
    }
}

// Makes the registers unknown that the instruction assigns, or whose table it changes.
static void forget(struct analysis *x, const struct frame *frame, uint32_t word)
{
    struct instruction in = decode(word);
    bool changes_table = in.op == OPCODE_SETFIELD || in.op == OPCODE_SETTABLE;
    int n = in.op == OPCODE_LOADNIL ? in.b + 1 : changes_table;

    x->steps++;
    for (int r = in.a;
         r < frame->f->n_registers && (r < in.a + n || bytecode_writes_register(word, (uint32_t)r));
         r++) {
        lua_pushnil(x->L);
        lua_replace(x->L, frame->registers + r);
    }
}

// Returns, for each instruction, the code that the jumps to it skip or repeat.
static const struct range *find_jumps(const struct bytecode_tree *f, struct arena *a)
{
    struct range *ranges = arena_alloc(a, (f->n_code + 1) * sizeof *ranges);

    for (size_t pc = 0; pc <= f->n_code; pc++)
        ranges[pc] = (struct range){pc, pc};
    for (size_t pc = 0; pc < f->n_code; pc++) {
        struct instruction in = decode(f->code[pc]);
        size_t to = pc + 1;

        if (in.op == OPCODE_JMP)
            to = to + (f->code[pc] >> 7U) - JUMP_ZERO;
        else if (in.op == OPCODE_FORLOOP || in.op == OPCODE_TFORLOOP)
            to -= (size_t)in.bx;
        else if (in.op == OPCODE_FORPREP || in.op == OPCODE_TFORPREP)
            to += (size_t)in.bx;
        else if (in.op == OPCODE_LFALSESKIP)
            to++;
        else
            continue;
        ASSERT(to <= f->n_code);
        ranges[to].begin = pc < ranges[to].begin ? pc : ranges[to].begin;
        ranges[to].end = pc > ranges[to].end ? pc : ranges[to].end;
    }
    return ranges;
}

static void run_frame(struct analysis *x, const struct frame *frame)
{
    const struct bytecode_tree *f = frame->f;
    const struct range *jumps = find_jumps(f, x->arena);

    for (size_t pc = 0; pc < f->n_code && x->steps++ < STEPS_MAX; pc++) {
        struct instruction in = decode(f->code[pc]);

        for (size_t other = jumps[pc].begin; other < jumps[pc].end; other++)
            forget(x, frame, f->code[other]);
        if (evaluate(x, frame, in))
            lua_replace(x->L, frame->registers + in.a);
        else
            forget(x, frame, f->code[pc]);
    }
}

void function_constant_rows(lua_State *L, int i, struct arena *a, struct fn_rows *rows)
{
    luaL_checkstack(L, UINT8_MAX + LUA_MINSTACK, "too deep");
    lua_newtable(L);
    call_function(&(struct analysis){.L = L, .rows = rows, .arena = a, .seen = lua_gettop(L)}, i,
                  0);
    lua_pop(L, 1);
}
