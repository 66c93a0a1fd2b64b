// SPDX-License-Identifier: Apache-2.0
//
// The analysis starts with the names of the destinations, and then adds the fields that are read
// to compute any name in the set, until the set no longer grows. An expression that multiplies or
// divides converts the unit itself, and so adds nothing.
#include "runtime/plan/plan_field_destinations.h"

#include "runtime/expr/operand_fields.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/operator_setting.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/schemas/plan_name_list.h"

struct reach {
    struct plan *plan;
    enum destination destination;
    const struct name_list *names;
    const struct name_list *renamed;   // named by a function that may copy a field to a destination
    const struct name_list *converted; // named by one that also has a conversion factor
};

static void add(void *arg, struct bytes name)
{
    struct reach *r = arg;

    name_list_add(&r->names, name, &r->plan->arena);
}

static bool reaches(const void *arg, struct bytes name)
{
    const struct reach *r = arg;

    return (name_list_has(r->names, name) || name_list_has(r->renamed, name)) &&
           !name_list_has(r->converted, name);
}

// --- destinations ---

static void add_typed(struct reach *r, const struct type *t, struct bytes name)
{
    static const enum type_kind kinds[] = {[DESTINATION_TIME] = TYPE_TIME,
                                           [DESTINATION_DECIMAL] = TYPE_DECIMAL,
                                           [DESTINATION_BLOB] = TYPE_BYTES};

    if (t == NULL)
        return;
    if (t->kind == kinds[r->destination])
        add(r, name);
    add_typed(r, t->element, name);
    for (size_t i = 0; i < t->n_fields; i++)
        add_typed(r, t->fields[i].type, t->fields[i].name);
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

    if (x->compiled == NULL || expr_scales(x->compiled))
        return 0;
    if (expr_is_path(x->compiled, &name))
        add(r, name);
    else
        for (int i = 0; i < expr_paths(x->compiled); i++)
            add(r, last_step(expr_path(x->compiled, i)));
    return 0;
}

// The functions of times are those that take a time zone.
static int add_calls(void *arg, struct plan_expr *x)
{
    struct reach *r = arg;

    if (x->compiled == NULL)
        return 0;
    if (r->destination == DESTINATION_DECIMAL)
        expr_first_arguments(x->compiled, "dec", add, r);
    for (int i = 0; r->destination == DESTINATION_TIME && expr_function(i) != NULL; i++)
        if (expr_function_zone(i) >= 0)
            expr_first_arguments(x->compiled, expr_function(i), add, r);
    return 0;
}

static void add_destinations(struct reach *r)
{
    struct plan *p = r->plan;

    for (int t = 0; t < p->n_tables; t++) {
        if (p->tables[t].select != NULL || p->tables[t].generated)
            continue;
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
        if (r->destination == DESTINATION_TIME && plan_node_sets_time(n))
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
            else if (has_fields && name_list_has(r->names, fields[i].name))
                (void)add_operands(r, &fields[i].expr);
            else if (!has_fields && name_list_has(r->names, aggregates[i].name))
                (void)add_operands(r, aggregates[i].has_kept ? &aggregates[i].kept
                                                             : &aggregates[i].arg);
        }
    }
}

static struct reach *analyse(struct plan *p, enum destination d)
{
    struct reach *r = arena_alloc(&p->arena, sizeof *r);
    const struct name_list *known = NULL;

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

static bool has_factor(const struct fn_facts *facts)
{
    static const double factors[] = {1000, 1000000, 86400, 86400000};

    for (size_t i = 0; i < facts->n_code_numbers; i++)
        for (size_t k = 0; k < ARRAY_LEN(factors); k++)
            if (facts->code_numbers[i] == factors[k])
                return true;
    return false;
}

static void classify_fn(void *arg, struct fn *f)
{
    struct reach *r = arg;
    const struct name_set *constants = &fn_facts(f)->code_constants;
    const struct name_list **list = has_factor(fn_facts(f)) ? &r->converted : &r->renamed;
    const struct name_list *name = r->names;

    while (name != NULL && !name_set_has(constants, name->text))
        name = name->next;
    for (size_t i = 0; name != NULL && i < constants->n; i++)
        name_list_add(list, constants->names[i], &r->plan->arena);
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

static void search_facts(void *arg, const struct fn_facts *facts)
{
    struct search *x = arg;

    x->found = x->found || name_set_has(&facts->code_constants, x->name);
}

static int search_expr(void *arg, struct plan_expr *expr)
{
    struct search *x = arg;

    for (int i = 0; expr->compiled != NULL && i < expr_paths(expr->compiled); i++)
        x->found = x->found || bytes_eq(expr_field(expr->compiled, i), x->name);
    return 0;
}

bool plan_node_names_field(struct plan_node *n, const char *name)
{
    struct search x = {bytes_str(name), false};

    fn_facts_of_node(n, search_facts, &x);
    (void)plan_node_exprs(n, search_expr, &x);
    return x.found;
}
