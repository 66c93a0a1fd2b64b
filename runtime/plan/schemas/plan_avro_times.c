// SPDX-License-Identifier: Apache-2.0
//
// The guess starts with the names of the job's times, and then adds the fields that are read to
// compute any name in the set, until the set no longer grows. An expression that multiplies or
// divides converts the unit itself, and so adds nothing.
#include "runtime/plan/schemas/plan_avro_times.h"

#include "runtime/expr/operand_fields.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/operator_setting.h"
#include "runtime/plan/plan_field_destinations.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/plan/schemas/plan_name_list.h"
#include "runtime/schema/avro/avro.h"

struct reach {
    struct plan *plan;
    enum type_kind kind;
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
    if (t == NULL)
        return;
    if (t->kind == r->kind)
        add(r, name);
    if (t->kind == TYPE_ARRAY)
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
    if (r->kind == TYPE_DECIMAL)
        expr_first_arguments(x->compiled, "dec", add, r);
    for (int i = 0; r->kind == TYPE_TIME && expr_function(i) != NULL; i++)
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
    for (struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes && r->kind != TYPE_BYTES; n++) {
        if (n->kind != NODE_SOURCE && plan_node_schema(n, 0) != NULL)
            add_typed(r, plan_node_schema(n, 0)->type, BYTES_NULL);
        if (n->kind == NODE_SOURCE && n->source.schema.subject == NULL)
            add_typed(r, n->source.schema.type, BYTES_NULL);
        (void)plan_node_exprs(n, add_calls, r);
        if (r->kind == TYPE_TIME && n->kind == NODE_SOURCE && n->source.has_time)
            (void)add_operands(r, &n->source.time);
        if (r->kind == TYPE_TIME && plan_node_sets_time(n))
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

static struct reach *analyse(struct plan *p, enum type_kind kind)
{
    struct reach *r = arena_alloc(&p->arena, sizeof *r);
    const struct name_list *known = NULL;

    *r = (struct reach){.plan = p, .kind = kind};
    add_destinations(r);
    while (r->names != known) {
        known = r->names;
        for (int i = 0; i < p->n_nodes; i++)
            follow_settings(r, p->nodes[i].word->settings, plan_node_settings(&p->nodes[i]));
    }
    return r;
}

const struct name_list *plan_fields_named_as(struct plan *p, enum type_kind kind)
{
    return analyse(p, kind)->names;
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

// --- the warning ---

struct review {
    const struct reach *guess;
    const struct plan_node *source;
    const struct name_list *used; // the last names of the fields that reach a time unscaled
    bool *seen;                   // for each type of the schema
};

static void review_field(struct review *x, struct bytes name)
{
    const struct reach *r = x->guess;
    bool is_used = name_list_has(x->used, name);

    if (reaches(r, name) || !(is_used || name_list_has(r->converted, name)))
        return;
    plan_warn(r->plan, CODE("debezium-format-missing"), x->source->line,
              "in from: the schema gives %.*s a unit of time, but the job gets the connector's "
              "number, %s. Declare what is meant: use format = \"debezium\", or compute with it "
              "only in expressions, where time(%.*s) converts it and a product takes the number",
              BYTES_FMT(name),
              is_used ? "and uses it as milliseconds"
                      : "only because a function that names it has a constant such as 1000",
              BYTES_FMT(name))
        ->is_extension = true;
}

static void review_type(struct review *x, const struct avro *t, struct bytes name)
{
    const struct avro_logical *unit = avro_connect_unit(t);

    if (unit != NULL && (unit->ms_per_unit != 1 || unit->units_per_ms != 1))
        review_field(x, name);
    if (t->kind == AVRO_RECORD && x->seen[t->number])
        return;
    x->seen[t->number] = true;
    for (size_t i = 0; t->kind == AVRO_RECORD && i < t->n; i++)
        review_type(x, t->fields[i].type, t->names[i]);
    for (size_t i = 0; t->kind == AVRO_UNION && i < t->n; i++)
        review_type(x, t->branches[i], name);
}

struct schema_names plan_avro_times(struct plan *p, const struct plan_node *source,
                                    struct avro_times *shared)
{
    const struct plan_subject *subject = source->source.schema.subject;

    if (shared->guess == NULL) {
        shared->guess = analyse(p, TYPE_TIME);
        shared->used = plan_fields_used_as(p, TYPE_TIME, true);
        for (int i = 0; i < p->n_nodes && shared->guess->names != NULL; i++)
            plan_node_fns(&p->nodes[i], classify_fn, shared->guess);
    }
    if (subject != NULL && subject->schema->source.kind == SCHEMA_AVRO) {
        const struct avro_schema *s = avro_of(subject->schema);
        struct review x = {shared->guess, source, shared->used[source - p->nodes],
                           arena_zalloc(&p->arena, (s->n_types + 1) * sizeof *x.seen)};

        review_type(&x, s->root, BYTES_NULL);
    }
    return (struct schema_names){reaches, shared->guess};
}
