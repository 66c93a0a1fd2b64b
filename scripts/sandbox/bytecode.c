// SPDX-License-Identifier: Apache-2.0
//
// Lua shows no prototypes to C, but lua_dump writes them down. This reads such a dump (Lua 5.4,
// this machine's sizes: it was written by the library we run with, so it is well-formed; it is
// checked all the same, and anything unknown is an error, never a guess).
//
//   header    "\x1bLua" 0x54 0x00, 6 check bytes, sizes of instruction, integer, number, two
//             sample values, number of upvalues
//   function  source, line, last line, parameters, vararg, stack
//             n code (4 bytes each)
//             n constants (type, value)
//             n upvalues (in_stack, index, kind)
//             n functions inside
//             n line deltas, n absolute lines (pc, line), n locals (name, from, to)
//             n upvalue names
//
// Counts are big-endian base 128, the last byte with the high bit set; a string is its length plus
// one, 0 for none.
//
// The dump answers three questions about a function.
//
// Does it write outside of itself? That is OP_SETUPVAL or OP_SETTABUP on an upvalue that,
// followed through the enclosing functions of the dump, is not a local of one of them.
//
// What does it do? Code and constants, for the plan's fingerprint; lines and names are skipped, so
// that comments and moved code do not count. What equality_bytecode_patch.c has put in counts for
// neither.
//
// Which fields does it only move? Each OP_SETFIELD is traced back to the instruction that wrote its
// register last, and to the left operands of `or`. Other branches are not followed.
#include "scripts/sandbox/bytecode.h"

#include <stdio.h>

#include "runtime/base/bytes.h"
#include "scripts/sandbox/bytecode_tree.h"
#include "scripts/sandbox/equality_bytecode_patch.h"
#include "scripts/sandbox/lua_bytecode_io.h"
#include "scripts/sandbox/token_origins.h"

#define NESTED_MAX 200

enum {
    TRACE_STEPS_MAX = 64,
    NAMES_MAX = 256, // OP_GETFIELD and OP_SETFIELD reach only this many constants
};

struct proto {
    const struct proto *outer;
    const uint8_t *upvalues; // 3 bytes each
    size_t n_upvalues;
};

struct reader {
    struct dump_reader in;
    struct buf *describe;         // receives the description; NULL when looking for writes
    struct bytecode_write *found; // receives the first write; NULL when describing
    struct buf *assignments;      // receives each struct assignment; NULL when they are not wanted
    uint64_t names[NAMES_MAX];    // the constants that were read last, by origins_name; nil is 0
    struct bytecode_tree *tree; // receives the function that is read next; may be NULL
    struct arena *arena;        // the memory of the tree
};

static void describe(struct reader *r, const void *p, size_t n)
{
    if (r->describe != NULL && !r->in.bad)
        buf_append(r->describe, p, n);
}

static void read_constants(struct reader *r)
{
    size_t n = dump_count(&r->in);

    if (r->tree != NULL) {
        r->tree->constants = arena_alloc(r->arena, (n + 1) * sizeof *r->tree->constants);
        r->tree->n_constants = n;
    }
    for (size_t i = 0; i < n && !r->in.bad; i++) {
        struct bytes s;
        uint8_t type = dump_constant(&r->in, &s);

        if (i < NAMES_MAX && r->assignments != NULL)
            r->names[i] = type == CONST_NIL ? 0 : origins_name(s.p != NULL ? s : BYTES_NULL);
        if (r->tree != NULL)
            r->tree->constants[i] = (struct bytecode_constant){type, arena_copy(r->arena, s)};
        describe(r, &type, 1);
        describe(r, &s.n, sizeof(s.n));
        describe(r, s.p, s.p != NULL ? s.n : 0);
    }
}

// Whether the upvalue is a variable from outside the dumped function.
static bool is_outside(const struct proto *f, size_t index)
{
    while (index < f->n_upvalues) {
        const uint8_t *u = f->upvalues + 3 * index;
        if (f->outer == NULL)
            return true; // an upvalue of the outermost function
        if (u[0] != 0)
            return false; // a local of the enclosing one
        index = u[1];
        f = f->outer;
    }
    return false;
}

struct writes { // first offending instruction of one function
    long pc;
    size_t upvalue;
};

static struct writes find_writes(const struct proto *f, const uint8_t *code, size_t n)
{
    for (size_t pc = 0; pc < n; pc++) {
        uint32_t word;
        size_t upvalue;

        memcpy(&word, code + 4 * pc, 4);
        if ((word & 0x7f) == OP_SETUPVAL)
            upvalue = word >> 16 & 0xff; // B
        else if ((word & 0x7f) == OP_SETTABUP)
            upvalue = word >> 7 & 0xff; // A
        else
            continue;
        if (is_outside(f, upvalue))
            return (struct writes){(long)pc, upvalue};
    }
    return (struct writes){-1, 0};
}

// Of the registers that OP_LOADNIL and OP_SELF assign, only the first counts.
static bool writes_register(uint32_t word, uint32_t reg)
{
    uint32_t op = word & 0x7f, a = word >> 7 & 0xff;

    if (op == OP_CALL || op == OP_VARARG || op == OP_FORPREP || op == OP_TFORPREP)
        return a <= reg;
    if (op == OP_SETUPVAL || (op >= OP_SETTABUP && op <= OP_SETFIELD) ||
        (op >= OP_MMBIN && op <= OP_MMBINK) || (op >= OP_CLOSE && op <= OP_TEST) ||
        (op >= OP_TAILCALL && op != OP_CLOSURE))
        return false;
    return a == reg;
}

static uint32_t word_at(const uint8_t *code, size_t pc)
{
    uint32_t word;

    memcpy(&word, code + 4 * pc, 4);
    return word;
}

// Moves *pc back to the instruction that wrote the register last. False: there is none.
static bool find_writer(const uint8_t *code, size_t *pc, uint32_t reg)
{
    while ((*pc)-- > 0)
        if (writes_register(word_at(code, *pc), reg))
            return true;
    return false;
}

struct trace {
    struct reader *r;
    const uint8_t *code;
    int steps_left;
};

static void trace(struct trace *t, size_t pc, uint32_t reg, struct assignment a);

// Traces the left operands of `or`: the jumps that keep a true value in the register, skip the
// instruction `writer`, and land at `use` or before it.
static void trace_alternatives(struct trace *t, size_t writer, size_t use, uint32_t reg,
                               struct assignment a)
{
    a.never_nil = true;
    for (size_t pc = 1; pc < writer; pc++) {
        uint32_t test = word_at(t->code, pc - 1), jump = word_at(t->code, pc), op = test & 0x7f;
        int64_t target = (int64_t)pc + 1 + (int64_t)(jump >> 7) - ZERO_J;

        if ((jump & 0x7f) == OP_JMP && (op == OP_TEST || op == OP_TESTSET) &&
            (test >> 7 & 0xff) == reg && (test >> 15 & 1) && target > (int64_t)writer &&
            target <= (int64_t)use)
            trace(t, pc - 1, op == OP_TEST ? reg : test >> 16 & 0xff, a);
    }
}

// Lists an assignment for each thing that the register may hold at pc, except for constants, `null`
// and new tables.
static void trace(struct trace *t, size_t pc, uint32_t reg, struct assignment a)
{
    size_t writer = pc;

    a.from = ASSIGNED_COMPUTED;
    if (t->steps_left-- > 0 && find_writer(t->code, &writer, reg)) {
        uint32_t word = word_at(t->code, writer), op = word & 0x7f;
        uint64_t name = t->r->names[word >> 24]; // C

        trace_alternatives(t, writer, pc, reg, a);
        if (op == OP_MOVE || op == OP_TESTSET) {
            trace(t, writer, word >> 16 & 0xff, a); // B
            return;
        }
        if (op <= OP_LOADNIL || op == OP_NEWTABLE ||
            (op == OP_GETTABUP && name == origins_name(BYTES_LIT("null"))))
            return;
        if (op == OP_GETFIELD)
            a.from = name;
        else if (op == OP_GETTABLE || op == OP_GETI)
            a.from = ASSIGNED_ANY_FIELD;
    }
    buf_append(t->r->assignments, &a, sizeof a);
}

// The operation that wrote the register last before pc; OP_MOVE if there is none.
static uint32_t written_by(const uint8_t *code, size_t pc, uint32_t reg)
{
    return find_writer(code, &pc, reg) ? word_at(code, pc) & 0x7f : OP_MOVE;
}

// Whether the instruction at pc copies a field in a loop, as `t[k] = x` or `t[k] = v[k]` do after
// `for k, x in`.
static bool copies_in_loop(const uint8_t *code, size_t pc)
{
    uint32_t word = word_at(code, pc), value;

    if ((word & 0x7f) != OP_SETTABLE || (word >> 15 & 1) ||
        written_by(code, pc, word >> 16 & 0xff) != OP_TFORPREP)
        return false;
    value = written_by(code, pc, word >> 24);
    return value == OP_TFORPREP || value == OP_GETTABLE;
}

// Whether the OP_SETFIELD at pc assigns nil or an empty table.
static bool assigns_nothing(const struct reader *r, const uint8_t *code, size_t pc)
{
    uint32_t word, before;

    memcpy(&word, code + 4 * pc, 4);
    if (word >> 15 & 1)
        return r->names[word >> 24] == 0;
    if (pc < 2)
        return false;
    memcpy(&before, code + 4 * (pc - 2), 4); // OP_NEWTABLE takes two words
    return before == (OP_NEWTABLE | (word >> 24) << 7);
}

static void list_assignments(struct reader *r, const uint8_t *code, size_t n, uint32_t n_params)
{
    for (size_t pc = 0; pc < n && r->assignments != NULL && !r->in.bad; pc++) {
        struct assignment a = {.to = ASSIGNED_ANY_NAME, .from = ASSIGNED_ANY_FIELD};
        uint32_t word = word_at(code, pc);

        if (copies_in_loop(code, pc))
            buf_append(r->assignments, &a, sizeof a);
        if ((word & 0x7f) != OP_SETFIELD)
            continue;
        a.to = r->names[word >> 16 & 0xff];
        if (a.to == origins_name(BYTES_LIT("state")) && (word >> 7 & 0xff) < n_params &&
            !assigns_nothing(r, code, pc))
            buf_append(r->assignments, &(struct assignment){.to = ASSIGNED_STATE}, sizeof a);
        if (!(word >> 15 & 1)) // k: the value is a constant
            trace(&(struct trace){r, code, TRACE_STEPS_MAX}, pc, word >> 24, a);
    }
}

// Lines of instructions are deltas to the one before; -128 says that the absolute list has it.
static int line_of(struct reader *r, long pc, size_t line)
{
    size_t n = dump_count(&r->in);
    const uint8_t *deltas = dump_take(&r->in, n);
    size_t n_absolute = dump_count(&r->in);
    size_t at = (size_t)-1, base_line = line;

    for (size_t i = 0; i < n_absolute && !r->in.bad; i++) {
        size_t abs_pc = dump_count(&r->in), abs_line = dump_count(&r->in);
        if (pc >= 0 && abs_pc <= (size_t)pc) {
            at = abs_pc;
            base_line = abs_line;
        }
    }
    if (pc < 0 || r->in.bad || (size_t)pc >= n)
        return 0;
    for (at++; at <= (size_t)pc; at++)
        base_line += (size_t)(int8_t)deltas[at];
    return (int)base_line;
}

static void read_debug(struct reader *r, struct writes w, size_t line)
{
    int at = line_of(r, w.pc, line);
    size_t n = dump_count(&r->in);

    for (size_t i = 0; i < n && !r->in.bad; i++) {
        (void)dump_text(&r->in);
        (void)dump_count(&r->in);
        (void)dump_count(&r->in);
    }
    n = dump_count(&r->in);
    for (size_t i = 0; i < n && !r->in.bad; i++) {
        struct bytes name = dump_text(&r->in);
        if (w.pc >= 0 && i == w.upvalue && r->found != NULL && r->found->line == 0) {
            r->found->line = at;
            r->found->global = bytes_eq_str(name, "_ENV");
            (void)snprintf(r->found->name, sizeof(r->found->name), "%.*s", BYTES_FMT(name));
        }
    }
}

static void fill_tree(struct reader *r, const struct proto *f, const struct original_code *code,
                      int n_params, size_t n_inner)
{
    struct bytecode_tree *t = r->tree;

    t->code = memcpy(arena_alloc(r->arena, 4 * code->n_code), code->code, 4 * code->n_code);
    t->n_code = code->n_code;
    t->n_params = n_params;
    t->n_registers = code->stack;
    t->upvalues = arena_copy(r->arena, bytes_of(f->upvalues, 3 * f->n_upvalues)).p;
    t->n_upvalues = f->n_upvalues;
    t->n_inner = n_inner;
    t->inner = arena_zalloc(r->arena, (n_inner + 1) * sizeof *t->inner);
}

static void read_function(struct reader *r, const struct proto *outer, int depth)
{
    struct proto f = {.outer = outer};
    struct bytecode_tree *tree = r->tree;
    struct original_code before = {0};
    const uint8_t *code, *shape;
    size_t line, n_code, n;
    bool changed;
    struct writes w;

    if (depth > NESTED_MAX)
        r->in.bad = true;
    (void)dump_text(&r->in);
    line = dump_count(&r->in);
    (void)dump_count(&r->in); // last line
    shape = dump_take(&r->in, 3);
    n_code = dump_count(&r->in);
    code = dump_take(&r->in, n_code <= SIZE_MAX / 4 ? n_code * 4 : SIZE_MAX);
    if (r->in.bad)
        return;
    changed = equality_patch_original(code, n_code, &before);
    if (!changed)
        before = (struct original_code){code, n_code, shape[2]};
    describe(r, shape, 2);
    describe(r, &before.stack, 1);
    describe(r, &before.n_code, sizeof(before.n_code));
    describe(r, before.code, before.n_code * 4);
    read_constants(r);
    list_assignments(r, before.code, before.n_code, shape[0]);
    f.n_upvalues = dump_count(&r->in);
    f.upvalues = dump_take(&r->in, f.n_upvalues <= 255 ? f.n_upvalues * 3 : SIZE_MAX);
    describe(r, f.upvalues, (f.n_upvalues - (changed ? EQUALITY_PATCH_UPVALUES : 0)) * 3);
    if (r->in.bad)
        return;
    w = find_writes(&f, code, n_code);
    n = dump_count(&r->in);
    describe(r, &n, sizeof(n));
    if (tree != NULL)
        fill_tree(r, &f, &before, shape[0], n);
    for (size_t i = 0; i < n && !r->in.bad; i++) {
        r->tree = tree != NULL ? &tree->inner[i] : NULL;
        read_function(r, &f, depth + 1);
    }
    read_debug(r, w, line);
}

static int read_dump(lua_State *L, int i, bool strip, struct reader *r, struct err *e)
{
    struct buf dump = BUF_EMPTY;
    int rc = 0;

    dump_function(L, i, strip, &dump);
    r->in = (struct dump_reader){dump.p, dump.p + dump.n, false};
    dump_header(&r->in);
    if (!r->in.bad)
        read_function(r, NULL, 0);
    if (r->in.bad)
        rc =
            err_set(e, LEAT_EUNSUPPORTED, "this Lua library writes bytecode that leat cannot read");
    buf_deinit(&dump);
    return rc;
}

int bytecode_find_write(lua_State *L, int i, struct bytecode_write *out, struct err *e)
{
    struct reader r = {.found = out};

    *out = (struct bytecode_write){0};
    return read_dump(L, i, false, &r, e);
}

int bytecode_assignments(lua_State *L, int i, struct buf *out, struct err *e)
{
    return read_dump(L, i, true, &(struct reader){.assignments = out}, e);
}

int bytecode_read_tree(lua_State *L, int i, struct arena *a, struct bytecode_tree *out,
                       struct err *e)
{
    return read_dump(L, i, true, &(struct reader){.tree = out, .arena = a}, e);
}

int bytecode_describe(lua_State *L, int i, struct buf *out, struct err *e)
{
    return read_dump(L, i, true, &(struct reader){.describe = out}, e);
}
