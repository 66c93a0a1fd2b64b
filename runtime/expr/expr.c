// SPDX-License-Identifier: Apache-2.0
//
// The public functions of expressions. Compiling parses the text, makes the code and keeps the
// canonical text. Everything that belongs to an expression lives in its own arena.
#include "runtime/expr/expr.h"

#include "runtime/base/decimal.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/expr/code.h"
#include "runtime/expr/compared_fields.h"
#include "runtime/expr/unclear_time.h"

static void list_paths(struct expr *x, const struct node *n)
{
    struct buf text = BUF_EMPTY;
    int i = 0;

    for (int k = 0; k < n->n_args; k++)
        list_paths(x, n->args[k]);
    if (n->kind != EXPR_PATH)
        return;
    node_print(n, &text);
    while (i < x->n_paths && !bytes_eq(x->paths[i], buf_bytes(&text)))
        i++;
    if (i == x->n_paths) {
        x->fields[i] = n->steps[0].name;
        x->paths[x->n_paths++] = arena_copy(&x->arena, buf_bytes(&text));
    }
    buf_deinit(&text);
}

static int count_paths(const struct node *n)
{
    int count = n->kind == EXPR_PATH;

    for (int i = 0; i < n->n_args; i++)
        count += count_paths(n->args[i]);
    return count;
}

static void describe(struct expr *x)
{
    struct buf text = BUF_EMPTY;

    node_print(x->tree, &text);
    x->normalised = arena_copy(&x->arena, buf_bytes(&text));
    buf_deinit(&text);
    x->paths = arena_alloc(&x->arena, (size_t)count_paths(x->tree) * sizeof *x->paths);
    x->fields = arena_alloc(&x->arena, (size_t)count_paths(x->tree) * sizeof *x->fields);
    list_paths(x, x->tree);
}

static const struct type *or_any(const struct type *t)
{
    return t != NULL ? t : &type_any;
}

static int compile(struct expr *x, const struct expr_binds *binds, const struct expr_scope *scope,
                   struct err *e)
{
    struct parser p = {
        .lexer = {.text = x->text, .arena = &x->arena, .e = e},
        .binds = binds,
        .scope = {scope->plan, or_any(scope->value), or_any(scope->old), or_any(scope->key)},
        .arena = &x->arena,
        .e = e,
    };
    struct node *tree;
    int rc;

    if (x->text.n > EXPR_BYTES_MAX)
        return err_set(e, LEAT_EINVAL, "longer than %d bytes", EXPR_BYTES_MAX);
    if (!bytes_is_utf8(x->text))
        return err_set(e, LEAT_EINVAL, "not UTF-8");
    rc = parser_run(&p, &tree);
    if (rc != 0)
        return rc;
    x->tree = tree;
    x->metas = p.metas;
    x->doubtful_time = p.doubtful_time;
    rc = code_make(x, scope->plan, e);
    if (rc == 0)
        describe(x);
    return rc;
}

int expr_compile(struct expr **out, struct bytes text, const struct expr_binds *binds,
                 struct fieldplan *plan, struct err *e)
{
    int rc = expr_compile_typed(out, text, binds, &(struct expr_scope){.plan = plan}, e);

    if (rc != 0 || (*out)->doubtful_time == NULL)
        return rc;
    rc = err_set(e, LEAT_EINVAL, "%s", (*out)->doubtful_time);
    expr_free(*out);
    *out = NULL;
    return rc;
}

const char *expr_doubtful_time(const struct expr *x)
{
    return x->doubtful_time;
}

int expr_compile_typed(struct expr **out, struct bytes text, const struct expr_binds *binds,
                       const struct expr_scope *scope, struct err *e)
{
    struct expr *x = heap_zalloc(sizeof *x);
    struct err local = {0};
    int rc;

    arena_init(&x->arena);
    x->text = arena_copy(&x->arena, text);
    rc = compile(x, binds, scope, &local);
    if (rc == 0) {
        *out = x;
        return 0;
    }
    if (e != NULL)
        *e = local;
    rc = err_wrap(e, rc, "expression \"%.*s%s\"", (int)(text.n < 200 ? text.n : 200),
                  text.n > 0 ? (const char *)text.p : "", text.n < 200 ? "" : "...");
    expr_free(x);
    *out = NULL;
    return rc;
}

void expr_free(struct expr *x)
{
    if (x == NULL)
        return;
    arena_deinit(&x->arena);
    heap_free(x);
}

const struct type *expr_type(const struct expr *x)
{
    return x->tree->type;
}

struct bytes expr_text(const struct expr *x)
{
    return x->text;
}

bool expr_is_path(const struct expr *x, struct bytes *last_name)
{
    if (x->tree->kind != EXPR_PATH)
        return false;
    for (size_t i = x->tree->n_steps; last_name != NULL && i-- > 0;) {
        *last_name = x->tree->steps[i].name;
        if (!bytes_is_null(*last_name))
            break;
    }
    return true;
}

bool expr_is_field(const struct expr *x)
{
    return x->tree->kind == EXPR_PATH || x->tree->kind == EXPR_INDEX;
}

static bool may_be_null(const struct type *t)
{
    return t == NULL || t->optional || !type_is_known(t);
}

// Returns whether the path `n` is `field`, such as a.b, or leads into it.
static bool is_within(const struct node *n, struct bytes field)
{
    for (size_t i = 0; i < n->n_steps; i++) {
        struct bytes name = n->steps[i].name;

        if (bytes_is_null(name) || !bytes_starts(field, name))
            return false;
        if (field.n == name.n || field.p[name.n] != '.')
            return field.n == name.n;
        field = bytes_of(field.p + name.n + 1, field.n - name.n - 1);
    }
    return false;
}

static bool is_nil_constant(const struct node *n)
{
    return n->kind == EXPR_CONST && value_is_nil(&n->value);
}

static bool is_coalesce(const struct node *n)
{
    return n->kind == EXPR_CALL && n->fn->call == NULL;
}

static bool is_op(const struct node *n, enum op a, enum op b)
{
    return n->kind == EXPR_BINARY && (n->op == a || n->op == b);
}

// What is known of a value. "True" is any value but nil and false.
enum outcome { OUTCOME_NIL = 1, OUTCOME_FALSE = 2, OUTCOME_TRUE = 4, OUTCOME_ANY = 7 };

// Returns the possible outcomes of == or ~=, given those of the operands.
static unsigned equality_outcomes(enum op op, unsigned a, unsigned b)
{
    if ((a & b) != 0 && (a | b) != OUTCOME_NIL)
        return OUTCOME_FALSE | OUTCOME_TRUE;
    return (a == b) == (op == OP_EQ) ? OUTCOME_TRUE : OUTCOME_FALSE;
}

// Returns the possible outcomes for a record in which `field` is nil.
static unsigned outcomes(const struct node *n, struct bytes field)
{
    if (is_nil_constant(n) || (n->kind == EXPR_PATH && is_within(n, field)))
        return OUTCOME_NIL;
    if (n->kind == EXPR_CONST)
        return value_truthy(&n->value) ? OUTCOME_TRUE : OUTCOME_FALSE;

    unsigned first = n->n_args > 0 ? outcomes(n->args[0], field) : OUTCOME_ANY;
    if (is_op(n, OP_EQ, OP_NE))
        return equality_outcomes(n->op, first, outcomes(n->args[1], field));
    if (is_coalesce(n) || is_op(n, OP_AND, OP_OR)) {
        unsigned skipped = is_coalesce(n)    ? OUTCOME_NIL
                           : n->op == OP_AND ? OUTCOME_TRUE
                                             : OUTCOME_NIL | OUTCOME_FALSE;

        for (int i = 1; i < n->n_args && (first & skipped) != 0; i++)
            first = (first & ~skipped) | outcomes(n->args[i], field);
        return first;
    }
    if (n->kind == EXPR_UNARY && n->op == OP_NOT)
        return (first & OUTCOME_NIL) | (first & OUTCOME_TRUE ? OUTCOME_FALSE : 0U) |
               (first & OUTCOME_FALSE ? OUTCOME_TRUE : 0U);
    for (int i = 1; i < n->n_args && !(n->kind == EXPR_CALL && n->fn->nil_first_only); i++)
        if (outcomes(n->args[i], field) == OUTCOME_NIL)
            return OUTCOME_NIL;
    return first == OUTCOME_NIL ? OUTCOME_NIL : OUTCOME_ANY;
}

static bool may_be_without(const struct node *n, bool truth, struct bytes field)
{
    return (outcomes(n, field) & (truth ? OUTCOME_TRUE : OUTCOME_NIL | OUTCOME_FALSE)) != 0;
}

// An `and` or `or` whose second operand is being examined.
struct guard {
    const struct node *node;
    const struct guard *outer;
};

// Returns whether the path is not evaluated if it is nil, as the second n of `n ~= nil and n > 3`.
static bool is_guarded(const struct node *path, const struct guard *g)
{
    struct buf text = BUF_EMPTY;

    node_print(path, &text);
    while (g != NULL && may_be_without(g->node->args[0], g->node->op == OP_AND, buf_bytes(&text)))
        g = g->outer;
    buf_deinit(&text);
    return g != NULL;
}

// Only the path `field` can be nil, or any path that `value` allows if that is BYTES_NULL.
static bool propagates_null(const struct node *n, const struct type *value, struct bytes field,
                            const struct guard *g)
{
    int n_nil = 0, n_written = 0;

    if (n->kind == EXPR_PATH && !bytes_is_null(field))
        return is_within(n, field) && !is_guarded(n, g);
    if (n->kind == EXPR_PATH) {
        for (size_t i = 0; i < n->n_steps && !may_be_null(value); i++)
            value = value->kind == TYPE_OBJECT ? type_member(value, n->steps[i].name) : NULL;
        return may_be_null(value) && !is_guarded(n, g);
    }
    if (n->kind == EXPR_INDEX && bytes_is_null(field))
        return true;
    if (is_op(n, OP_EQ, OP_NE))
        return false;
    if (is_op(n, OP_AND, OP_OR))
        return (n->op == OP_AND && propagates_null(n->args[0], value, field, g)) ||
               propagates_null(n->args[1], value, field, &(struct guard){n, g});
    if (n->kind == EXPR_CALL && n->fn->nil_first_only)
        return propagates_null(n->args[0], value, field, g);
    for (int i = 0; i < n->n_args; i++) {
        n_nil += propagates_null(n->args[i], value, field, g);
        n_written += is_nil_constant(n->args[i]);
    }
    return n_nil > 0 && (!is_coalesce(n) || n_nil + n_written == n->n_args);
}

bool expr_propagates_null(const struct expr *x, const struct type *value)
{
    return propagates_null(x->tree, value, BYTES_NULL, NULL);
}

bool expr_needs_field(const struct expr *x, struct bytes field)
{
    return propagates_null(x->tree, NULL, field, NULL);
}

bool expr_may_be_without(const struct expr *x, bool truth, struct bytes field)
{
    return may_be_without(x->tree, truth, field);
}

bool expr_is_constant(const struct expr *x, struct value *v)
{
    if (x->tree->kind != EXPR_CONST)
        return false;
    if (v != NULL)
        *v = x->tree->value;
    return true;
}

void expr_normalised(const struct expr *x, struct buf *out)
{
    buf_append_bytes(out, x->normalised);
}

static bool orders(const struct node *n)
{
    if (n->kind == EXPR_CALL)
        return strcmp(n->fn->term.name, "least") == 0 || strcmp(n->fn->term.name, "greatest") == 0;
    return n->kind == EXPR_BINARY && n->op >= OP_LT && n->op <= OP_GE;
}

static bool orders_untyped(const struct node *n)
{
    bool untyped = false, number = false;

    for (int i = 0; i < n->n_args; i++) {
        if (orders_untyped(n->args[i]))
            return true;
        untyped = untyped || (orders(n) && !type_is_known(n->args[i]->type));
        number = number || (orders(n) && type_is_number(n->args[i]->type));
    }
    return untyped && !number;
}

bool expr_orders_untyped(const struct expr *x)
{
    return orders_untyped(x->tree);
}

bool expr_begins_iso_time(struct bytes s)
{
    static const char form[] = "0000-00-00T00:00:00";

    if (s.n > strlen(form))
        return false;
    for (size_t k = 0; k < s.n; k++)
        if (form[k] == '0' ? s.p[k] < '0' || s.p[k] > '9' : s.p[k] != form[k])
            return false;
    return true;
}

// Tests whether the constant argument i is the start of an ISO time, and bounds a half-open range.
static bool is_time_bound(const struct node *n, int i)
{
    return n->kind == EXPR_BINARY && expr_begins_iso_time(n->args[i]->value.s) &&
           (i == 1 ? n->op == OP_GE || n->op == OP_LT : n->op == OP_LE || n->op == OP_GT);
}

static enum comparison comparison_of(const struct node *n)
{
    bool is_equality = n->kind == EXPR_BINARY && (n->op == OP_EQ || n->op == OP_NE);
    enum comparison how = orders(n) ? COMPARISON_ORDER : COMPARISON_NONE;

    for (int i = 0; i < n->n_args; i++) {
        bool is_text = n->args[i]->kind == EXPR_CONST && n->args[i]->value.type == VALUE_TEXT;
        struct decimal d;

        if (is_text && is_equality && decimal_parse(n->args[i]->value.s, &d) == 0)
            return COMPARISON_WITH_DIGITS;
        if (is_text)
            return !orders(n)            ? COMPARISON_NONE
                   : is_time_bound(n, i) ? COMPARISON_WITH_TIME_BOUND
                                         : COMPARISON_WITH_TEXT;
        if (is_equality && type_is_number(n->args[i]->type))
            how = COMPARISON_WITH_NUMBER;
    }
    return how;
}

// Tests whether the node's value can be that of its argument i.
static bool forwards(const struct node *n, int i)
{
    if (n->kind == EXPR_CALL)
        return n->fn->gives == GIVES_EITHER;
    return n->kind == EXPR_BINARY && (n->op == OP_OR || (n->op == OP_AND && i == 1));
}

static void find_compared(const struct node *n, enum comparison how, compared_field_cb *each,
                          void *arg)
{
    enum comparison own = comparison_of(n);

    if (how != COMPARISON_NONE && n->kind == EXPR_PATH && n->n_steps == 1 &&
        !type_is_known(n->type) && !bytes_is_null(n->steps[0].name))
        each(arg, (struct value_ref){PLACE_FIELD, n->steps[0].name}, how);
    for (int i = 0; i < n->n_args; i++)
        find_compared(n->args[i], own == COMPARISON_NONE && forwards(n, i) ? how : own, each, arg);
}

void expr_compared_fields(const struct expr *x, bool is_ordered, compared_field_cb *each, void *arg)
{
    find_compared(x->tree, is_ordered ? COMPARISON_ORDER : COMPARISON_NONE, each, arg);
}

static struct value_ref ref_inside(struct value_ref of, struct bytes name)
{
    if (bytes_is_null(name))
        return of;
    if (of.place != PLACE_KEY)
        of.place = of.place == PLACE_RECORD ? PLACE_FIELD : PLACE_NESTED;
    return (struct value_ref){of.place, name};
}

// Returns whether the node only reads a value, and if so sets *ref.
static bool is_ref(const struct node *n, struct value_ref *ref)
{
    *ref = (struct value_ref){PLACE_RECORD, REF_ITSELF};
    if (n->kind == EXPR_INDEX) {
        const struct node *key = n->args[1];
        bool is_name = key->kind == EXPR_CONST && key->value.type == VALUE_TEXT;

        if (!is_ref(n->args[0], ref))
            *ref = (struct value_ref){PLACE_NESTED, REF_ANY};
        if (!type_is_number(key->type))
            *ref = ref_inside(*ref, is_name ? key->value.s : REF_ANY);
        return n->args[0]->kind != EXPR_CALL || forwards(n->args[0], 0);
    }
    if (n->kind == EXPR_META && n->meta == META_KEY)
        *ref = (struct value_ref){PLACE_KEY, REF_ANY};
    for (size_t i = 0; n->kind == EXPR_PATH && i < n->n_steps; i++)
        *ref = ref_inside(*ref, n->steps[i].name);
    return n->kind == EXPR_PATH ||
           (n->kind == EXPR_META &&
            (n->meta == META_KEY || n->meta == META_VALUE || n->meta == META_OLD));
}

static void find_results(const struct node *n, enum comparison how, compared_field_cb *each,
                         void *arg)
{
    struct value_ref ref;

    if (is_ref(n, &ref))
        each(arg, ref, how);
    for (int i = 0; i < n->n_args; i++)
        if (forwards(n, i))
            find_results(n->args[i], how, each, arg);
}

static void find_operands(const struct node *n, compared_field_cb *each, void *arg)
{
    enum comparison how = comparison_of(n);

    for (int i = 0; i < n->n_args; i++) {
        if (how != COMPARISON_NONE)
            find_results(n->args[i], how, each, arg);
        find_operands(n->args[i], each, arg);
    }
}

void expr_compared_refs(const struct expr *x, bool is_ordered, compared_field_cb *each, void *arg)
{
    if (is_ordered)
        find_results(x->tree, COMPARISON_ORDER, each, arg);
    find_operands(x->tree, each, arg);
}

void expr_result_refs(const struct expr *x, compared_field_cb *each, void *arg)
{
    find_results(x->tree, COMPARISON_NONE, each, arg);
}

static bool reads(const struct expr *x, enum meta meta)
{
    for (int i = 0; i < x->n_code; i++)
        if (x->code[i].code == CODE_META && x->code[i].a == (int32_t)meta)
            return true;
    return false;
}

bool expr_reads_old(const struct expr *x)
{
    return reads(x, META_OLD);
}

bool expr_reads_clock(const struct expr *x)
{
    return reads(x, META_NOW);
}

bool expr_reads_meta(const struct expr *x)
{
    for (int i = 0; i < x->n_code; i++)
        if (x->code[i].code == CODE_META)
            return true;
    return false;
}

bool expr_reads_beyond_key(const struct expr *x)
{
    for (int i = 0; i < x->n_code; i++)
        if (x->code[i].code == CODE_META && x->code[i].a != (int32_t)META_KEY)
            return true;
    return false;
}

int expr_paths(const struct expr *x)
{
    return x->n_paths;
}

struct bytes expr_path(const struct expr *x, int i)
{
    ASSERT(i >= 0 && i < x->n_paths);
    return x->paths[i];
}

struct bytes expr_field(const struct expr *x, int i)
{
    ASSERT(i >= 0 && i < x->n_paths);
    return x->fields[i];
}

const struct reference_entry *expr_function_term(int i)
{
    const struct builtin *fn = builtin_at(i);

    return fn != NULL ? &fn->term : NULL;
}

const char *expr_function(int i)
{
    const struct builtin *fn = builtin_at(i);

    return fn != NULL ? fn->term.name : NULL;
}

int expr_function_zone(int i)
{
    const struct builtin *fn = builtin_at(i);

    for (int k = 0; k < fn->n_max; k++)
        if (builtin_letter(fn, k) == 'z')
            return k;
    return -1;
}

int expr_function_call(int i, const struct expr_arguments *args, struct arena *arena,
                       struct value *out, struct err *e)
{
    struct call c = {args->values, args->n, arena, e, args->zone, 0, NULL};
    int rc = builtin_check_count(builtin_at(i), args->n, e);

    return rc == 0 ? builtin_call(builtin_at(i), &c, out) : rc;
}
