// SPDX-License-Identifier: Apache-2.0
//
// The machine: a loop over instructions. The common cases (integers and floats compared, added,
// subtracted) are decided in the loop; everything else is operators.c and functions.c. A failing
// instruction is quoted from the expression's text, so that the person sees which part of it met
// which types.
#include "runtime/expr/code.h"

#include <math.h>

#include "runtime/expr/compared_fields.h"
#include "runtime/record/binary_fields.h"
#include "runtime/record/cleared_fields.h"

enum { REGISTERS_ON_STACK = 16 };

struct machine {
    const struct expr *x;
    const struct expr_env *env;
    struct value *r; // the registers
    struct err *e;
};

static inline const struct value *operand(const struct machine *m, int32_t i)
{
    return i >= 0 ? &m->r[i] : &m->x->constants[~i];
}

static void header_value(const struct event *ev, struct bytes name, struct value *out)
{
    *out = VALUE_OF_MISSING;
    for (size_t i = ev->n_headers; i-- > 0;) { // the last of a name, as Kafka's lastHeader
        if (!bytes_eq(ev->headers[i].name, name))
            continue;
        *out = value_of_key(ev->headers[i].value);
        return;
    }
}

static int read_root(const struct machine *m, struct value *out)
{
    *out = m->env->event->view.root;
    return value_force(out, m->env->arena, m->e);
}

// Reads the name with which the hidden field of a Protobuf message begins. JSON has it in "@type".
static int read_message_name(const struct machine *m, struct value *out)
{
    const struct value *root = &m->env->event->view.root;
    struct value_iter it;
    struct bytes name;

    *out = VALUE_OF_MISSING;
    if (value_is_nil(root))
        return 0;
    if (value_is_object(root)) {
        value_iter_init(&it, root, m->env->arena);
        while (value_iter_token(&it, &name, out, NULL) == 1) {
            if (value_is_hidden(out))
                *out = value_text(bytes_of(out->s.p, strnlen((const char *)out->s.p, out->s.n)));
            else if (!bytes_eq_str(name, "@type"))
                continue;
            if (value_force(out, m->env->arena, NULL) == 0 && out->type == VALUE_TEXT)
                return 0;
        }
    }
    return err_set(m->e, LEAT_ETYPE,
                   "the record is not a Protobuf message: read $message before an operator builds "
                   "a new record. In a test or an edit, give the name in the field \"@type\"");
}

static int read_meta(const struct machine *m, const struct insn *i, struct value *out)
{
    const struct event *ev = m->env->event;

    switch ((enum meta)i->a) {
    case META_KEY:
        *out = ev->key;
        return value_force(out, m->env->arena, m->e);
    case META_TIME:
        *out = value_int(ev->time);
        return 0;
    case META_NOW:
        *out = value_int(m->env->now);
        return 0;
    case META_TOPIC:
        *out = ev->offset >= 0 ? value_text(ev->topic) : VALUE_OF_MISSING;
        return 0;
    case META_PARTITION:
        *out = ev->offset >= 0 ? value_int(ev->partition) : VALUE_OF_MISSING;
        return 0;
    case META_OFFSET:
        *out = ev->offset >= 0 ? value_int(ev->offset) : VALUE_OF_MISSING;
        return 0;
    case META_HEADER:
        header_value(ev, operand(m, i->b)->s, out);
        return 0;
    case META_OLD:
        *out = ev->old != NULL ? ev->old->root : VALUE_OF_MISSING;
        return value_force(out, m->env->arena, m->e);
    case META_VALUE:
        return read_root(m, out);
    case META_MESSAGE:
        return read_message_name(m, out);
    }
    UNREACHABLE("every meta is read");
}

void expr_compare_times(struct expr *x)
{
    x->compares_times = true;
}

static int call(const struct machine *m, const struct insn *i, struct value *out)
{
    const struct node *n = m->x->calls[i->a];
    struct call c = {&m->r[i->dst],
                     i->b,
                     m->env->arena,
                     m->e,
                     n->zone,
                     m->env->event != NULL ? m->env->event->time : 0,
                     n};
    struct value result;

    for (int k = 1; m->x->compares_times && k < c.n && strcmp(n->fn->term.name, "oneof") == 0; k++)
        m->r[i->dst + k] = captured_time_operand(c.args[k], &c.args[0]);

    int rc = builtin_call(n->fn, &c, &result);

    if (rc == 0)
        *out = result;
    return rc;
}

// Compares two plain numbers of one type, or two texts for equality. Returns false for all other
// operands.
static inline bool compare_fast(enum op op, const struct value *a, const struct value *b,
                                struct value *out)
{
    bool less, equal;

    if (a->type == VALUE_TEXT && b->type == VALUE_TEXT && op >= OP_NE) {
        *out = value_bool(bytes_eq(a->s, b->s) == (op == OP_EQ));
        return true;
    }
    if (a->type == VALUE_FLOAT && b->type == VALUE_FLOAT) {
        less = a->f < b->f;
        equal = a->f == b->f;
    } else if (a->type == VALUE_INT && b->type == VALUE_INT) {
        less = a->i < b->i;
        equal = a->i == b->i;
    } else {
        return false;
    }
    *out = value_bool(op == OP_LT   ? less
                      : op == OP_GT ? !less && !equal
                      : op == OP_LE ? less || equal
                      : op == OP_GE ? !less
                                    : equal == (op == OP_EQ));
    return true;
}

static inline bool float_fast(enum op op, double x, double y, struct value *out)
{
    double r = op == OP_ADD ? x + y : op == OP_SUB ? x - y : op == OP_MUL ? x * y : x / y;

    if (!isfinite(r))
        return false;
    out->type = VALUE_FLOAT;
    out->f = r;
    return true;
}

static inline bool int_fast(enum op op, int64_t x, int64_t y, struct value *out)
{
    int64_t r;
    bool over = op == OP_ADD   ? __builtin_add_overflow(x, y, &r)
                : op == OP_SUB ? __builtin_sub_overflow(x, y, &r)
                : op == OP_MUL ? __builtin_mul_overflow(x, y, &r)
                               : true;

    if (over)
        return false;
    out->type = VALUE_INT;
    out->i = r;
    return true;
}

// Computes + - * / of plain numbers. Returns false for other operands, and when the result is an
// error.
static inline bool arithmetic_fast(enum op op, const struct value *a, const struct value *b,
                                   struct value *out)
{
    if (a->type == VALUE_FLOAT && b->type == VALUE_FLOAT)
        return float_fast(op, a->f, b->f, out);
    if (a->type == VALUE_FLOAT && b->type == VALUE_INT)
        return float_fast(op, a->f, (double)b->i, out);
    if (a->type == VALUE_INT && b->type == VALUE_FLOAT)
        return float_fast(op, (double)a->i, b->f, out);
    return a->type == VALUE_INT && b->type == VALUE_INT && int_fast(op, a->i, b->i, out);
}

static int binary(const struct machine *m, const struct insn *i, struct value *out)
{
    const struct value *a = operand(m, i->a), *b = operand(m, i->b);
    struct value result, times[2];
    int rc;

    if (i->code >= OP_LT && i->code <= OP_EQ && compare_fast((enum op)i->code, a, b, &result)) {
        *out = result;
        return 0;
    }
    if (i->code >= OP_ADD && i->code <= OP_DIV && arithmetic_fast((enum op)i->code, a, b, out))
        return 0;
    if (m->x->compares_times && i->code >= OP_LT && i->code <= OP_EQ) {
        times[0] = captured_time_operand(*a, b);
        times[1] = captured_time_operand(*b, a);
        a = &times[0];
        b = &times[1];
    }
    rc = op_binary((enum op)i->code, a, b, m->env->arena, &result, m->e);
    if (rc == 0)
        *out = result;
    return rc;
}

static int unary(const struct machine *m, const struct insn *i, struct value *out)
{
    struct value result;
    int rc = op_unary((enum op)i->code, operand(m, i->a), &result, m->e);

    if (rc == 0)
        *out = result;
    return rc;
}

// Finishes reading a number by its digits, which gives a fault if there are too many.
static int written(const struct machine *m, struct value *v)
{
    return v->type == VALUE_LAZY ? value_force(v, m->env->arena, m->e) : 0;
}

// A fault is reported where it is read, and not where the result is written.
static int token_read(const struct machine *m, int rc, struct value *v)
{
    return rc == 0 && value_is_fault(v) ? value_force(v, m->env->arena, m->e) : rc;
}

static int index_token(const struct machine *m, struct value of, struct value index,
                       struct value *out)
{
    struct arena *a = m->env->arena;

    return token_read(m,
                      index.type == VALUE_TEXT ? value_member_token(&of, index.s, a, out, m->e)
                                               : value_element_token(&of, index.i, a, out, m->e),
                      out);
}

static int index_value(const struct machine *m, const struct insn *i, struct value *out)
{
    const struct value *of = operand(m, i->a), *index = operand(m, i->b);
    struct value result;
    int rc;

    if (i->result && m->env->tokens && (index->type == VALUE_TEXT || index->type == VALUE_INT))
        return index_token(m, *of, *index, out);
    if (i->code != CODE_INDEX && index->type == VALUE_TEXT &&
        value_member_written(of, index->s, i->code == CODE_INDEX_DECIMAL, m->env->arena, out))
        return written(m, out);
    if (i->code != CODE_INDEX && index->type == VALUE_INT &&
        value_element_written(of, index->i, i->code == CODE_INDEX_DECIMAL, m->env->arena, out))
        return written(m, out);
    rc = op_index(of, index, m->env->arena, &result, m->e);

    if (rc == 0)
        *out = result;
    return rc;
}

// Runs one instruction that is not a jump.
static inline int step(const struct machine *m, const struct insn *i)
{
    struct value *dst = &m->r[i->dst];

    switch (i->code) {
    case CODE_MOVE:
        *dst = *operand(m, i->a);
        return 0;
    case CODE_SLOT:
        if (i->result && m->env->tokens)
            return token_read(m, view_slot_token(&m->env->event->view, i->a, dst, m->e), dst);
        if (i->b != DIGITS_NO &&
            view_written(&m->env->event->view, i->a, i->b == DIGITS_DECIMAL, dst))
            return written(m, dst);
        return view_slot(&m->env->event->view, i->a, dst, m->e);
    case CODE_ROOT:
        return read_root(m, dst);
    case CODE_META:
        return read_meta(m, i, dst);
    case CODE_INDEX:
    case CODE_INDEX_TEXT:
    case CODE_INDEX_DECIMAL:
        return index_value(m, i, dst);
    case CODE_CALL:
        return call(m, i, dst);
    case OP_NOT:
    case OP_NEG:
    case OP_LEN:
        return unary(m, i, dst);
    default:
        return binary(m, i, dst);
    }
}

static int failed(const struct machine *m, const struct insn *i, int rc)
{
    uint32_t length = i->end - i->start;

    return err_wrap(m->e, rc, "%.*s%s", (int)(length < 100 ? length : 100),
                    (const char *)m->x->text.p + i->start, length < 100 ? "" : "...");
}

static int run(const struct machine *m, struct value *out)
{
    const struct insn *code = m->x->code, *i = code;

    for (;;) {
        const struct insn *at = i++;
        int rc;

        switch (at->code) {
        case CODE_JUMP_FALSY:
            i = value_truthy(&m->r[at->a]) ? i : code + at->b;
            break;
        case CODE_JUMP_TRUTHY:
            i = value_truthy(&m->r[at->a]) ? code + at->b : i;
            break;
        case CODE_JUMP_SET:
            i = value_is_nil(&m->r[at->a]) ? i : code + at->b;
            break;
        case CODE_JUMP_FOUND:
            if (m->r[at->a].type != VALUE_MISSING || value_is_cleared(&m->r[at->a]))
                i = code + at->b;
            break;
        case CODE_RETURN:
            *out = m->r[at->a];
            return 0;
        default:
            rc = step(m, at);
            if (rc != 0)
                return failed(m, at, rc);
        }
    }
}

static __attribute__((noinline)) int interpret(const struct expr *x, const struct expr_env *env,
                                               struct value *out, struct err *e)
{
    struct value few[REGISTERS_ON_STACK];
    struct machine m = {x, env, few, e};

    if (x->n_registers > REGISTERS_ON_STACK) {
        m.r = arena_try_alloc(env->arena, (size_t)x->n_registers * sizeof *m.r);
        if (m.r == NULL)
            return err_set(e, LEAT_ENOMEM, "out of memory for an expression");
    }
    return run(&m, out);
}

static inline bool is_one_slot(const struct insn *i)
{
    return i->code == CODE_SLOT && i[1].code == CODE_RETURN && i[1].a == i->dst;
}

int expr_token_slot(const struct expr *x)
{
    return is_one_slot(x->code) && x->code->result ? x->code->a : -1;
}

// Most expressions are one field, which needs no machine unless there is an error to report.
int expr_eval(const struct expr *x, const struct expr_env *env, struct value *out, struct err *e)
{
    const struct insn *i = x->code;

    if (is_one_slot(i)) {
        struct view *v = &env->event->view;

        if (i->result && env->tokens
                ? view_slot_token(v, i->a, out, NULL) == 0 && !value_is_fault(out)
                : i->b == DIGITS_NO && view_slot(v, i->a, out, NULL) == 0)
            return 0;
    }
    return interpret(x, env, out, e);
}
