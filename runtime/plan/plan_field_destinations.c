// SPDX-License-Identifier: Apache-2.0
//
// The analysis starts with the names of the destinations, and then adds the fields that are read
// to compute any name in the set, until the set no longer grows. An expression that multiplies or
// divides converts the unit itself, and so adds nothing.
#include "runtime/plan/plan_field_destinations.h"

#include "runtime/base/sql_text.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/operator_setting.h"
#include "runtime/plan/plan_passes.h"

// A name, or the description of a Lua function (fn_ops.fingerprint).
struct item {
    struct bytes text;
    const struct item *next;
};

struct reach {
    struct plan *plan;
    enum destination destination;
    const struct item *names;
    const struct item *renaming; // the functions that may copy a field to a destination
    const struct item
        *converting; // the functions that have a conversion factor among their constants
};

static void push(struct reach *r, const struct item **list, struct bytes text)
{
    struct item *x = arena_alloc(&r->plan->arena, sizeof *x);

    *x = (struct item){arena_copy(&r->plan->arena, text), *list};
    *list = x;
}

static bool is_listed(const struct item *list, struct bytes name)
{
    while (list != NULL && !bytes_eq(list->text, name))
        list = list->next;
    return list != NULL;
}

static void add(struct reach *r, struct bytes name)
{
    if (name.n > 0 && !is_listed(r->names, name))
        push(r, &r->names, name);
}

// Finds a constant in a function's description, where its size precedes it.
static bool has_constant(struct bytes code, struct bytes constant)
{
    const uint8_t *at = code.p, *end = code.p + code.n;

    for (; at < end && (at = memmem(at, (size_t)(end - at), constant.p, constant.n)) != NULL; at++)
        if ((size_t)(at - code.p) >= sizeof constant.n &&
            memcmp(at - sizeof constant.n, &constant.n, sizeof constant.n) == 0)
            return true;
    return false;
}

static bool any_has_constant(const struct item *functions, struct bytes constant)
{
    while (functions != NULL && !has_constant(functions->text, constant))
        functions = functions->next;
    return functions != NULL;
}

static bool reaches(const void *arg, struct bytes name)
{
    const struct reach *r = arg;

    return (is_listed(r->names, name) || any_has_constant(r->renaming, name)) &&
           !any_has_constant(r->converting, name);
}

// --- destinations ---

static void add_typed(struct reach *r, const struct type *t, struct bytes name)
{
    if (t == NULL)
        return;
    if (t->kind == (r->destination == DESTINATION_TIME ? TYPE_TIME : TYPE_DECIMAL))
        add(r, name);
    add_typed(r, t->element, name);
    for (size_t i = 0; i < t->n_fields; i++)
        add_typed(r, t->fields[i].type, t->fields[i].name);
}

// A row's type does not tell a blob from text, so this reads the declaration.
static void add_blobs(struct reach *r, const struct plan_table *t)
{
    struct sql_token before = {0}, next;
    struct sql_lexer lexer;

    sql_lexer_init(&lexer, bytes_str(t->body));
    for (; (next = sql_next(&lexer)).kind != SQL_END && next.kind != SQL_BAD; before = next)
        if (sql_is(next, "blob") && (before.kind == SQL_WORD || before.kind == SQL_NAME))
            add(r, bytes_str(sql_name(before, &r->plan->arena)));
}

static struct bytes last_step(struct bytes path)
{
    const uint8_t *dot = memrchr(path.p, '.', path.n);

    return dot != NULL ? bytes_of(dot + 1, path.n - (size_t)(dot + 1 - path.p)) : path;
}

static int add_operands(void *arg, struct plan_expr *x)
{
    struct reach *r = arg;
    struct bytes name;

    if (x->compiled == NULL || strpbrk(x->text, "*/") != NULL)
        return 0;
    if (expr_is_path(x->compiled, &name))
        add(r, name);
    else
        for (int i = 0; i < expr_paths(x->compiled); i++)
            add(r, last_step(expr_path(x->compiled, i)));
    return 0;
}

// Adds the fields that are the first argument of a call to the function.
static void add_arguments(struct reach *r, const struct plan_expr *x, const char *function)
{
    for (int i = 0; i < expr_paths(x->compiled); i++) {
        struct bytes path = expr_path(x->compiled, i);
        struct buf call = BUF_EMPTY;

        buf_printf(&call, "%s(%.*s", function, BYTES_FMT(path));
        for (const char *at = x->text; (at = strstr(at, buf_cstr(&call))) != NULL; at++)
            if (at[call.n] == ')' || at[call.n] == ',')
                add(r, last_step(path));
        buf_deinit(&call);
    }
}

// The functions of times are those that take a time zone.
static int add_calls(void *arg, struct plan_expr *x)
{
    struct reach *r = arg;

    if (x->compiled == NULL || strchr(x->text, '(') == NULL)
        return 0;
    if (r->destination == DESTINATION_DECIMAL)
        add_arguments(r, x, "dec");
    for (int i = 0; r->destination == DESTINATION_TIME && expr_function(i) != NULL; i++)
        if (expr_function_zone(i) >= 0)
            add_arguments(r, x, expr_function(i));
    return 0;
}

static void add_destinations(struct reach *r)
{
    struct plan *p = r->plan;

    for (int t = 0; t < p->n_tables; t++) {
        if (p->tables[t].select != NULL || p->tables[t].generated)
            continue;
        if (r->destination == DESTINATION_BLOB)
            add_blobs(r, &p->tables[t]);
        else
            add_typed(r, plan_row_type(p, t), BYTES_NULL);
    }
    for (struct plan_node *n = p->nodes;
         n < p->nodes + p->n_nodes && r->destination != DESTINATION_BLOB; n++) {
        if (n->kind == NODE_TO)
            add_typed(r, n->to.schema.type, BYTES_NULL);
        if (n->kind == NODE_SOURCE && n->source.schema.subject == NULL)
            add_typed(r, n->source.schema.type, BYTES_NULL);
        (void)plan_node_exprs(n, add_calls, r);
        if (r->destination == DESTINATION_TIME && n->kind == NODE_SOURCE && n->source.has_time)
            (void)add_operands(r, &n->source.time);
        if (r->destination == DESTINATION_TIME && strcmp(plan_node_word(n), "time") == 0)
            (void)plan_node_exprs(n, add_operands, r);
    }
}

// --- propagation ---

static void follow_settings(struct reach *r, const struct setting *table, void *settings)
{
    for (const struct setting *s = table; s != NULL && s->name != NULL; s++) {
        bool has_fields = s->kind == SETTING_FIELDS || s->kind == SETTING_COLUMNS;

        if (s->kind == SETTING_PART)
            follow_settings(r, s->rows, setting_at(s, settings));
        if (!has_fields && s->kind != SETTING_LIST && s->kind != SETTING_AGGREGATES)
            continue;
        for (int i = 0; i < setting_count(s, settings); i++) {
            struct plan_field *fields = setting_items(s, settings);
            struct plan_aggregate *aggregates = setting_items(s, settings);

            if (s->kind == SETTING_LIST)
                follow_settings(r, s->rows, setting_element(s, settings, i));
            else if (has_fields && is_listed(r->names, fields[i].name))
                (void)add_operands(r, &fields[i].expr);
            else if (!has_fields && is_listed(r->names, aggregates[i].name))
                (void)add_operands(r, aggregates[i].has_kept ? &aggregates[i].kept
                                                             : &aggregates[i].arg);
        }
    }
}

static struct reach *analyse(struct plan *p, enum destination d)
{
    struct reach *r = arena_alloc(&p->arena, sizeof *r);
    const struct item *known = NULL;

    *r = (struct reach){.plan = p, .destination = d};
    add_destinations(r);
    while (r->names != known) {
        known = r->names;
        for (int i = 0; i < p->n_nodes; i++)
            follow_settings(r, p->nodes[i].word->settings, plan_node_settings(&p->nodes[i]));
    }
    return r;
}

struct schema_names plan_fields_reaching(struct plan *p, enum destination d)
{
    return (struct schema_names){reaches, analyse(p, d)};
}

// --- Lua ---

static bool has_factor(struct bytes code)
{
    static const int64_t factors[] = {1000, 1000000, 86400, 86400000};

    for (size_t i = 0; i < ARRAY_LEN(factors); i++) {
        double real = (double)factors[i];

        if (has_constant(code, bytes_of(&factors[i], sizeof factors[i])) ||
            has_constant(code, bytes_of(&real, sizeof real)))
            return true;
    }
    return false;
}

static void classify_fn(void *arg, struct fn *f)
{
    struct reach *r = arg;
    struct buf code = BUF_EMPTY;
    const struct item *name = r->names;

    f->ops->fingerprint(f, &code);
    while (name != NULL && !has_constant(buf_bytes(&code), name->text))
        name = name->next;
    if (name != NULL)
        push(r, has_factor(buf_bytes(&code)) ? &r->converting : &r->renaming, buf_bytes(&code));
    buf_deinit(&code);
}

struct schema_names plan_fields_reaching_times_through_lua(struct plan *p)
{
    struct reach *r = analyse(p, DESTINATION_TIME);

    for (int i = 0; i < p->n_nodes && r->names != NULL; i++)
        plan_node_fns(&p->nodes[i], classify_fn, r);
    return (struct schema_names){reaches, r};
}

struct search {
    struct bytes name;
    bool found;
};

static void search_fn(void *arg, struct fn *f)
{
    struct search *x = arg;
    struct buf code = BUF_EMPTY;

    f->ops->fingerprint(f, &code);
    x->found = x->found || has_constant(buf_bytes(&code), x->name);
    buf_deinit(&code);
}

static int search_expr(void *arg, struct plan_expr *expr)
{
    struct search *x = arg;

    if (expr->fn != NULL)
        search_fn(x, expr->fn);
    for (int i = 0; expr->compiled != NULL && i < expr_paths(expr->compiled); i++)
        x->found = x->found || bytes_eq(expr_field(expr->compiled, i), x->name);
    return 0;
}

bool plan_node_names_field(struct plan_node *n, const char *name)
{
    struct search x = {bytes_str(name), false};

    plan_node_fns(n, search_fn, &x);
    (void)plan_node_exprs(n, search_expr, &x);
    return x.found;
}
