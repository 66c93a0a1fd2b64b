// SPDX-License-Identifier: Apache-2.0
//
// Runs the instructions of one frame on abstract values, once, from the first to the last. A jump
// adds the registers to those kept at its target; a backward jump takes effect in the next round.
#include "scripts/host/facts/analysis.h"

#include "runtime/base/heap.h"

enum { TEXT_MAX = 256 }; // a longer concatenation is not computed

struct variable {
    struct values value;
    bool is_captured; // by a closure
};

struct instruction {
    enum opcode op;
    int a, b, c, bx;
    bool k;
};

struct run {
    struct analysis *x;
    struct frame *frame;
    const struct bytecode_tree *code;
    struct variable *r; // the registers
    size_t pc;
    bool is_reached;
    // After any number of results: the register after the first, and the other results.
    int top;
    struct values rest;
};

static struct instruction decode(uint32_t word)
{
    return (struct instruction){(enum opcode)(word & 0x7fU), (int)(word >> 7U & 0xffU),
                                (int)(word >> 16U & 0xffU),  (int)(word >> 24U),
                                (int)(word >> 15U),          (word >> 15U & 1U) != 0};
}

static struct values constant(const struct run *s, int i)
{
    return values_of(s->x, reachable_constant(&s->code->constants[i]));
}

static struct values integer(const struct run *s, int64_t n)
{
    return values_of(s->x, (struct atom){.kind = ATOM_INTEGER, .number = n});
}

static struct values operand_c(const struct run *s, struct instruction in)
{
    return in.k ? constant(s, in.c) : s->r[in.c].value;
}

static struct cell *upvalue(const struct run *s, int i)
{
    return s->frame->closure->upvalues[i];
}

// An instruction without a value has raised an error.
static void assign(struct run *s, int r, struct values v)
{
    s->r[r].value = v;
    s->is_reached = s->is_reached && v.n > 0;
}

// --- jumps and conditions ---

static void flow_to(struct run *s, size_t pc)
{
    struct site *target = &s->frame->sites[pc];

    ASSERT(pc < s->code->n_code);
    if (target->registers == NULL)
        target->registers = arena_zalloc(s->x->arena, (size_t)s->code->n_registers * sizeof *s->r);
    s->x->steps += (size_t)s->code->n_registers;
    for (int i = 0; i < s->code->n_registers; i++) {
        struct values *kept = &target->registers[i].value;

        values_add(s->x, kept, nulls_assigned(s->x, s->r[i].value, *kept, BYTES_NULL));
        s->x->has_grown |= s->r[i].is_captured && !target->registers[i].is_captured;
        target->registers[i].is_captured |= s->r[i].is_captured;
    }
}

static void jump(struct run *s, size_t pc)
{
    flow_to(s, pc);
    s->is_reached = false;
}

// A test either skips the jump after it or goes on to it. Register r has a value for each case,
// which is empty if that case cannot occur.
static void branch(struct run *s, int r, struct values skipping, struct values jumping)
{
    s->r[r].value = skipping;
    if (skipping.n > 0)
        flow_to(s, s->pc + 2);
    assign(s, r, jumping);
}

static struct values mark_never_nil(struct analysis *x, struct values v)
{
    struct values fields = values_only(x, v, ATOM_FIELD | ATOM_OTHER);

    v = values_without(x, v, ATOM_FIELD | ATOM_OTHER);
    for (size_t i = 0; i < fields.n; i++) {
        struct atom field = *fields.atoms[i];

        field.number = field.kind == ATOM_FIELD;
        v = values_join(x, v, values_of(x, field));
    }
    return v;
}

static void test_truth(struct run *s, struct instruction in)
{
    int r = in.op == OP_TEST ? in.a : in.b;
    struct values falsy = values_only(s->x, s->r[r].value, ATOMS_FALSY);
    struct values truthy = values_without(s->x, s->r[r].value, ATOMS_FALSY);

    values_note_optional(s->x, truthy);
    falsy = values_join(s->x, falsy, nulls_falsy(s->x, truthy));
    branch(s, r, in.k ? falsy : truthy, in.k ? mark_never_nil(s->x, truthy) : falsy);
    s->r[in.a].value = s->r[r].value;
}

static void test_equality(struct run *s, struct instruction in)
{
    struct values v = s->r[in.a].value, equal = v, different = v, none = {0};
    struct values other = in.op == OP_EQK ? constant(s, in.b) : s->r[in.b].value;

    if (other.kinds == ATOM_NIL || other.kinds == ATOM_NULL)
        values_note_optional(s->x, v);
    if (v.kinds == ATOM_NIL || v.kinds == ATOM_NULL)
        values_note_optional(s->x, other);
    if (other.kinds == ATOM_NIL) {
        equal = values_join(s->x, values_only(s->x, v, ATOM_NIL), nulls_test(s->x, v));
        different = values_without(s->x, v, ATOM_NIL);
    } else if (v.kinds == ATOM_NIL) {
        equal = nulls_test(s->x, other).n > 0 || (other.kinds & ATOM_NIL) ? v : none;
    } else if (v.n == 1 && other.n == 1 && (v.kinds | other.kinds) == ATOM_TEXT) {
        *(v.atoms[0] == other.atoms[0] ? &different : &equal) = none;
    }
    branch(s, in.a, in.k ? different : equal, in.k ? equal : different);
}

// --- operators ---

// Hands the operands to a metamethod, if they may have one. Returns whether they may.
static bool use_metamethod(struct analysis *x, struct values operands)
{
    bool may = (operands.kinds & (ATOM_BUILT | ATOM_OTHER)) && (x->escaped.kinds & ATOMS_FUNCTION);

    for (size_t i = 0; i < operands.n; i++)
        if (operands.atoms[i]->kind == ATOM_FILE_TABLE &&
            operands.atoms[i]->object->metatable != NULL)
            may = x->uses_metatable = true;
    if (may)
        call_escape(x, operands);
    return may;
}

static struct values compute(struct analysis *x, struct values operands, unsigned kind, bool scales)
{
    return values_with(x, values_sources(x, operands, scales),
                       use_metamethod(x, operands) ? ATOMS_UNKNOWN : kind);
}

static struct values arithmetic(const struct run *s, struct instruction in)
{
    struct values operands = s->r[in.b].value;
    bool scales = in.op == OP_MULK || in.op == OP_DIVK || in.op == OP_IDIVK || in.op == OP_MUL ||
                  in.op == OP_DIV || in.op == OP_IDIV;

    if (in.op == OP_LEN && deletions_has_items(s->x, operands) && !use_metamethod(s->x, operands))
        return values_of(s->x, (struct atom){.kind = ATOM_NUMBER, .number = 1});
    if (in.op >= OP_ADD && in.op <= OP_SHR)
        operands = values_join(s->x, operands, s->r[in.c].value);
    return compute(s->x, operands, ATOM_NUMBER, scales);
}

static struct values concatenation(const struct run *s, struct instruction in)
{
    struct values operands = {0};
    const char *text = "";

    for (int i = in.a; i < in.a + in.b; i++) {
        const struct atom *part = values_literal(s->r[i].value);

        operands = values_join(s->x, operands, s->r[i].value);
        if (text == NULL || part == NULL || strlen(text) + part->name.n > TEXT_MAX)
            text = NULL;
        else if (part->kind == ATOM_INTEGER)
            text = arena_printf(s->x->arena, "%s%lld", text, (long long)part->number);
        else if (part->kind == ATOM_TEXT && memchr(part->name.p, 0, part->name.n) == NULL)
            text = arena_printf(s->x->arena, "%s%.*s", text, BYTES_FMT(part->name));
        else
            text = NULL;
    }
    return text != NULL ? values_named(s->x, ATOM_TEXT, bytes_str(text))
                        : compute(s->x, operands, ATOM_SCALAR, false);
}

static struct values negation(struct analysis *x, struct values v)
{
    return values_of_kinds(x, (v.kinds & ATOMS_FALSY ? ATOM_TRUE : 0U) |
                                  (v.kinds & ~(unsigned)ATOMS_FALSY ? ATOM_FALSE : 0U));
}

// --- functions ---

// Returns `n` registers from `first` on, or with a negative `n` all up to the last result.
static struct list take_list(const struct run *s, int first, int n)
{
    struct list l = {.n = n, .rest = values_of_kinds(s->x, ATOM_NIL)};

    if (n < 0)
        l = (struct list){.n = s->top - first, .rest = values_with(s->x, s->rest, ATOM_NIL)};
    ASSERT(l.n >= 0);

    struct values *items = arena_alloc(s->x->arena, (size_t)(l.n + 1) * sizeof *items);
    for (int i = 0; i < l.n; i++)
        items[i] = s->r[first + i].value;
    s->x->steps += (size_t)l.n;
    l.items = items;
    return l;
}

static void put_results(struct run *s, int first, int n, struct results results)
{
    s->is_reached = results.first.n > 0;
    s->top = first + 1;
    s->rest = results.rest;
    for (int i = 0; i < (n < 0 ? 1 : n); i++)
        s->r[first + i].value = i == 0 ? results.first : results.rest;
}

static struct results call(const struct run *s, int callee, int n_arguments)
{
    struct call c = {s->frame, &s->frame->sites[s->pc], take_list(s, callee + 1, n_arguments)};

    return call_value(s->x, &c, s->r[callee].value);
}

static void return_list(struct run *s, struct list l)
{
    values_add(s->x, &s->frame->results.first, list_at(&l, 0));
    values_add(s->x, &s->frame->results.rest, l.rest);
    for (int i = 1; i < l.n; i++)
        values_add(s->x, &s->frame->results.rest, l.items[i]);
    s->is_reached = false;
}

static struct values make_closure(struct run *s, const struct bytecode_tree *code)
{
    struct site *site = &s->frame->sites[s->pc];

    if (site->made.n == 0) {
        struct closure *c = arena_zalloc(s->x->arena, sizeof *c);

        c->code = code;
        c->upvalues = arena_alloc(s->x->arena, (code->n_upvalues + 1) * sizeof(struct cell *));
        site->made = values_of(s->x, (struct atom){.kind = ATOM_CLOSURE, .closure = c});
    }
    for (size_t i = 0; i < code->n_upvalues; i++) {
        const uint8_t *u = code->upvalues + 3 * i;

        site->made.atoms[0]->closure->upvalues[i] =
            u[0] != 0 ? &s->frame->cells[u[1]] : upvalue(s, u[1]);
        if (u[0] != 0)
            s->r[u[1]].is_captured = true;
    }
    return site->made;
}

// Keeps captured registers and their cells in step.
static void share_captured(struct run *s)
{
    for (int i = 0; i < s->code->n_registers; i++) {
        if (!s->r[i].is_captured)
            continue;
        values_add(s->x, &s->frame->cells[i].value, s->r[i].value);
        s->r[i].value = values_join(s->x, s->r[i].value, s->frame->cells[i].assigned);
    }
}

// --- instructions ---

// Returns the value that the instruction gives to register A.
static struct values evaluate(struct run *s, struct instruction in)
{
    struct analysis *x = s->x;

    switch (in.op) {
    case OP_MOVE:
        return s->r[in.b].value;
    case OP_LOADI:
        return integer(s, in.bx - ZERO_BX);
    case OP_LOADF:
        return values_of_kinds(x, ATOM_NUMBER);
    case OP_LOADK:
        return constant(s, in.bx);
    case OP_LOADKX:
        return constant(s, (int)(s->code->code[s->pc + 1] >> 7U));
    case OP_LOADFALSE:
        return values_of_kinds(x, ATOM_FALSE);
    case OP_LOADTRUE:
        return values_of_kinds(x, ATOM_TRUE);
    case OP_GETUPVAL:
        return upvalue(s, in.b)->value;
    case OP_GETTABUP:
        return index_get(x, upvalue(s, in.b)->value, constant(s, in.c));
    case OP_GETTABLE:
        return index_get(x, s->r[in.b].value, s->r[in.c].value);
    case OP_GETI:
        return index_get(x, s->r[in.b].value, integer(s, in.c));
    case OP_GETFIELD:
        return index_get(x, s->r[in.b].value, constant(s, in.c));
    case OP_NEWTABLE:
        return index_new_table(x, &s->frame->sites[s->pc]);
    case OP_NOT:
        values_note_optional(x, s->r[in.b].value);
        return negation(x, s->r[in.b].value);
    case OP_CONCAT:
        return concatenation(s, in);
    case OP_CLOSURE:
        return make_closure(s, &s->code->inner[in.bx]);
    default:
        ASSERT(in.op >= OP_ADDI && in.op <= OP_LEN);
        return arithmetic(s, in);
    }
}

static void set_field(struct run *s, struct instruction in, struct values key)
{
    struct values *table = &s->r[in.a].value;

    index_set(s->x, *table, key, operand_c(s, in));
    if (key.n == 1 && key.kinds == ATOM_TEXT)
        *table = nulls_assigned(s->x, *table, *table, key.atoms[0]->name);
}

// Runs the instruction if it changes a table, an upvalue or several registers.
static bool store(struct run *s, struct instruction in)
{
    struct analysis *x = s->x;
    struct values v;
    struct list l;

    switch (in.op) {
    case OP_LOADNIL:
        for (int i = in.a; i <= in.a + in.b; i++)
            s->r[i].value = values_of_kinds(x, ATOM_NIL);
        return true;
    case OP_SETUPVAL:
        values_add(x, &upvalue(s, in.b)->value, s->r[in.a].value);
        values_add(x, &upvalue(s, in.b)->assigned, s->r[in.a].value);
        return true;
    case OP_SETTABUP:
        index_set(x, upvalue(s, in.a)->value, constant(s, in.b), operand_c(s, in));
        return true;
    case OP_SETTABLE:
        set_field(s, in, s->r[in.b].value);
        return true;
    case OP_SETI:
        index_set(x, s->r[in.a].value, integer(s, in.b), operand_c(s, in));
        return true;
    case OP_SETFIELD:
        set_field(s, in, constant(s, in.b));
        return true;
    case OP_SETLIST:
        l = take_list(s, in.a + 1, in.b > 0 ? in.b : -1);
        for (int i = 0; i <= l.n; i++)
            index_set(x, s->r[in.a].value, integer(s, 1), values_widen(x, list_at(&l, i)));
        return true;
    case OP_SELF:
        v = index_method(x, s->r[in.b].value, operand_c(s, in));
        s->r[in.a + 1].value = s->r[in.b].value;
        assign(s, in.a, v);
        return true;
    case OP_CLOSE:
        for (int i = in.a; i < s->code->n_registers; i++)
            s->r[i].is_captured = false;
        return true;
    case OP_TBC:
        call_escape(x, s->r[in.a].value);
        return true;
    case OP_VARARG:
        v = values_with(x, s->frame->varargs, ATOM_NIL);
        put_results(s, in.a, in.c - 1, (struct results){v, v});
        return true;
    default: // these have no effect of their own
        return (in.op >= OP_MMBIN && in.op <= OP_MMBINK) || in.op >= OP_VARARGPREP;
    }
}

// Runs the instruction if it jumps, tests, calls or returns.
static bool control(struct run *s, struct instruction in)
{
    struct results r;

    switch (in.op) {
    case OP_JMP:
        jump(s, s->pc + 1 + (s->code->code[s->pc] >> 7U) - ZERO_J);
        return true;
    case OP_LFALSESKIP:
        s->r[in.a].value = values_of_kinds(s->x, ATOM_FALSE);
        jump(s, s->pc + 2);
        return true;
    case OP_TEST:
    case OP_TESTSET:
        test_truth(s, in);
        return true;
    case OP_EQ:
    case OP_EQK:
        test_equality(s, in);
        return true;
    case OP_CALL:
        put_results(s, in.a, in.c - 1, call(s, in.a, in.b - 1));
        return true;
    case OP_TAILCALL:
        r = call(s, in.a, in.b - 1);
        return_list(s, (struct list){&r.first, 1, r.rest});
        return true;
    case OP_RETURN:
        return_list(s, take_list(s, in.a, in.b - 1));
        return true;
    case OP_RETURN0:
    case OP_RETURN1:
        return_list(s, take_list(s, in.a, in.op == OP_RETURN1));
        return true;
    case OP_FORPREP:
        s->r[in.a + 3].value = values_of_kinds(s->x, ATOM_NUMBER);
        flow_to(s, s->pc + (size_t)in.bx + 2);
        return true;
    case OP_FORLOOP:
    case OP_TFORLOOP:
        flow_to(s, s->pc + 1 - (size_t)in.bx);
        return true;
    case OP_TFORPREP:
        jump(s, s->pc + 1 + (size_t)in.bx);
        return true;
    case OP_TFORCALL:
        r = call(s, in.a, 2);
        put_results(s, in.a + 4, in.c, r);
        s->r[in.a + 2].value = values_join(s->x, s->r[in.a + 2].value, r.first);
        return true;
    default:
        if (in.op < OP_LT || in.op > OP_GEI)
            return false;
        if (in.op <= OP_LE) {
            values_note_order(s->x, s->r[in.a].value, s->r[in.b].value, in.op == OP_LT);
            values_note_order(s->x, s->r[in.b].value, s->r[in.a].value, in.op == OP_LE);
        }
        flow_to(s, s->pc + 2); // a comparison, which may hold or not
        return true;
    }
}

// Returns whether the instruction begins a loop that may have no rounds.
static bool may_skip_loop(const struct run *s, struct instruction in)
{
    if (in.op != OP_FORPREP)
        return in.op == OP_TFORPREP && !deletions_has_items(s->x, s->r[in.a + 1].value);

    const struct atom *first = values_literal(s->r[in.a].value);
    const struct atom *step = values_literal(s->r[in.a + 2].value);
    struct values limit = s->r[in.a + 1].value;

    if (first == NULL || step == NULL || limit.n != 1)
        return true;
    if (limit.kinds == ATOM_INTEGER && step->number < 0)
        return first->number < limit.atoms[0]->number;
    return step->number < 0 || limit.atoms[0]->number < first->number ||
           (limit.kinds != ATOM_INTEGER && limit.atoms[0]->number == 0);
}

// Returns the end of the code that some calls skip, given that it was `end` before the instruction.
static size_t conditional_end(const struct run *s, struct instruction in, size_t end)
{
    size_t target = 0;

    if (in.op == OP_JMP)
        target = s->pc + 1 + (s->code->code[s->pc] >> 7U) - ZERO_J;
    else if (in.op == OP_FORPREP || in.op == OP_TFORPREP)
        target = s->pc + 1 + (size_t)in.bx;
    else if (in.op >= OP_TAILCALL && in.op <= OP_RETURN1)
        target = s->code->n_code;
    return target > end ? target : end;
}

void frame_run(struct analysis *x, struct frame *f)
{
    const struct bytecode_tree *code = f->closure->code;
    size_t size = (size_t)code->n_registers * sizeof(struct variable);
    struct run s = {.x = x, .frame = f, .code = code, .r = heap_zalloc(size), .is_reached = true};
    bool was_in_doubt = x->is_in_doubt, was_conditional = x->is_conditional;
    size_t doubt_end = 0, skipped_end = 0;

    for (int i = 0; i < code->n_params; i++)
        s.r[i].value = f->parameters[i];
    for (; s.pc < code->n_code && !analysis_gave_up(x); s.pc++, x->steps++) {
        struct instruction in = decode(code->code[s.pc]);

        if (f->sites[s.pc].registers != NULL) {
            if (s.is_reached)
                flow_to(&s, s.pc);
            memcpy(s.r, f->sites[s.pc].registers, size);
            s.is_reached = true;
        }
        if (!s.is_reached)
            continue;
        x->place.instruction = &code->code[s.pc];
        if (x->depth == 0)
            x->place.outermost = x->place.instruction;
        if (s.pc >= doubt_end && may_skip_loop(&s, in))
            doubt_end = s.pc + 1 + (size_t)in.bx;
        x->is_in_doubt = was_in_doubt || s.pc < doubt_end;
        x->is_conditional = was_conditional || s.pc < skipped_end;
        skipped_end = conditional_end(&s, in, skipped_end);
        if (in.op >= OP_EQ && in.op <= OP_LE)
            (void)use_metamethod(x, values_join(x, s.r[in.a].value, s.r[in.b].value));
        if (!control(&s, in) && !store(&s, in))
            assign(&s, in.a, evaluate(&s, in));
        if (code->n_inner > 0)
            share_captured(&s);
    }
    x->is_in_doubt = was_in_doubt;
    x->is_conditional = was_conditional;
    heap_free(s.r);
}
