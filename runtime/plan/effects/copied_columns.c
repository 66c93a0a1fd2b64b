// SPDX-License-Identifier: Apache-2.0
//
// A worklist of the values that are wanted from the output of a node, or from a table.
#include "runtime/plan/effects/copied_columns.h"

#include "runtime/plan/effects/effects.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/effects/fn_flows.h"
#include "runtime/plan/operator_definition.h"

struct copy_step {
    struct copy_search *search;
    struct plan_node *node; // NULL: the step is for `table`
    int table;
    struct value_ref wanted; // in a field, nested or in the key
    enum flow_target target; // where follow_flows looks for it
    struct copy_step *next;
};

static bool may_match(struct bytes a, struct bytes b)
{
    return bytes_eq(a, b) || bytes_eq(a, REF_ANY) || bytes_eq(b, REF_ANY);
}

static void want(struct copy_search *s, struct plan_node *n, int table, struct value_ref wanted)
{
    struct copy_step **at = &s->steps;

    for (; *at != NULL; at = &(*at)->next)
        if ((*at)->node == n && (*at)->table == table && (*at)->wanted.place == wanted.place &&
            bytes_eq((*at)->wanted.name, wanted.name))
            return;
    *at = arena_alloc(s->arena, sizeof **at);
    **at = (struct copy_step){.search = s, .node = n, .table = table, .wanted = wanted};
}

static void want_port(struct copy_search *s, struct plan_input in, struct value_ref wanted)
{
    while (in.port == OUT_LATE)
        in = s->plan->nodes[in.node].inputs[0];
    want(s, &s->plan->nodes[in.node], -1, wanted);
}

// Follows a value that the step's node reads. Its state counts as nested in its output.
static void want_read(const struct copy_step *at, enum value_place place, struct bytes name)
{
    struct plan_node *n = at->node;

    if (place == PLACE_STORED || (place == PLACE_RECORD && plan_node_has(n, TRAIT_TIMERS)))
        want(at->search, n, -1, (struct value_ref){PLACE_NESTED, name}); // or a timer's name
    for (int i = 0; i < n->n_inputs && place != PLACE_STORED; i++)
        if (i == 0 || place == PLACE_NESTED || plan_node_has(n, TRAIT_MERGES))
            want_port(at->search, n->inputs[i],
                      (struct value_ref){place == PLACE_RECORD ? PLACE_FIELD : place, name});
}

// Follows the wanted field of `from`, or for REF_ITSELF that value.
static void want_part(void *arg, struct value_ref from, enum comparison how)
{
    const struct copy_step *at = arg;

    (void)how;
    if (bytes_eq(at->wanted.name, REF_ITSELF))
        want_read(at, from.place, from.name);
    else if (from.place == PLACE_RECORD)
        want_read(at, PLACE_FIELD, at->wanted.name);
    else
        want_read(at, from.place == PLACE_FIELD ? PLACE_NESTED : from.place, at->wanted.name);
}

static void follow_flows(void *arg, const struct fn_facts *facts)
{
    const struct copy_step *at = arg;

    for (const struct fn_flow *f = facts->flows; f < facts->flows + facts->n_flows; f++) {
        // A loop that copies fields under computed names keeps their names.
        bool is_loop = bytes_eq(f->to, REF_ANY) && bytes_eq(f->from.name, REF_ANY) &&
                       f->from.place != PLACE_KEY;

        if (f->target != at->target ||
            (f->target == FLOW_ROW &&
             !may_match(f->table, bytes_str(at->search->plan->tables[at->table].name))))
            continue;
        if (bytes_eq(f->to, REF_ITSELF))
            want_part(arg, f->from, COMPARISON_NONE);
        else if (may_match(f->to, at->wanted.name))
            want_read(at, f->from.place, is_loop ? at->wanted.name : f->from.name);
    }
}

static void follow_functions(struct copy_step at, enum flow_target target, struct bytes name)
{
    at.target = target;
    at.wanted.name = name;
    fn_facts_of_node(at.node, follow_flows, &at);
}

static void follow_result(void *arg, struct fn *f)
{
    follow_flows(arg, fn_facts(f));
}

// Follows a field of the expression's result, or for REF_ITSELF the result.
static void follow_expr(struct copy_step at, const struct plan_expr *x, struct bytes name)
{
    at.wanted.name = name;
    if (x->fn != NULL)
        follow_result(&at, x->fn);
    if (x->compiled != NULL)
        expr_result_refs(x->compiled, want_part, &at);
}

// --- nodes ---

// Tests whether the result is one of the aggregated values, or a list of them.
static bool keeps_values(const struct plan_aggregate *g)
{
    return g->function->gives != NULL && g->function->wants != AGG_WANTS_NUMBERS &&
           g->n_fields == 0;
}

// Follows the part of the key that fills a field.
static void follow_key_field(struct copy_step at)
{
    const struct plan_node *n = at.node;

    if (n->kind == NODE_AGGREGATE && n->n_key_names == 0 && bytes_eq_str(at.wanted.name, "key"))
        want_read(&at, PLACE_KEY, REF_ANY);
    for (int i = 0; i < n->n_key_names; i++)
        if (may_match(bytes_str(n->key_names[i]), at.wanted.name))
            want_read(&at, PLACE_KEY, at.wanted.name);
}

static void follow_field(struct copy_step at)
{
    struct plan_node *n = at.node;
    bool aggregates = n->kind == NODE_AGGREGATE;

    for (size_t i = 0; i < n->effects->n_writes; i++) {
        const struct field_write *f = &n->effects->writes[i];

        if (f->expr != NULL && may_match(f->name, at.wanted.name) &&
            (!aggregates || keeps_values(&n->aggregate.aggs[i])))
            follow_expr(at, f->expr, REF_ITSELF);
    }
    if (plan_node_write(n, at.wanted.name) != NULL)
        return;
    if (aggregates)
        follow_key_field(at);
    if (plan_node_has(n, TRAIT_SAME_VALUE | TRAIT_KEEPS_FIELDS) || plan_node_slides(n))
        want_read(&at, PLACE_FIELD, at.wanted.name);
    else
        plan_node_fns(n, follow_result, &at);
}

static void follow_nested(struct copy_step at)
{
    struct plan_node *n = at.node;
    struct value_ref field = {PLACE_FIELD, at.wanted.name};

    follow_functions(at, FLOW_INNER, field.name);
    if (bytes_eq(field.name, REF_ITSELF))
        return;
    want_read(&at, PLACE_NESTED, field.name);
    for (size_t i = 0; i < n->effects->n_writes; i++)
        if (n->effects->writes[i].expr != NULL)
            follow_expr(at, n->effects->writes[i].expr, field.name);
    for (int i = 0; n->kind == NODE_AGGREGATE && i < n->aggregate.n; i++)
        for (int k = 0; k < n->aggregate.aggs[i].n_fields; k++) {
            const struct plan_field *f = &n->aggregate.aggs[i].fields[k];

            follow_expr(at, &f->expr, may_match(f->name, field.name) ? REF_ITSELF : field.name);
        }
    for (int t = 0; t < at.search->plan->n_tables; t++)
        if (plan_node_uses(n, t, TABLE_READS | TABLE_FN_UNKNOWN)) {
            want(at.search, NULL, t, field);
            want(at.search, NULL, t, at.wanted);
        }
    if (n->n_inputs == 2 && !plan_node_has(n, TRAIT_MERGES))
        want_port(at.search, n->inputs[1], field);
}

static void follow_key(struct copy_step at)
{
    const struct node_effects *x = at.node->effects;

    for (size_t i = 0; i < x->n_uses; i++)
        if (x->uses[i].role == ROLE_KEY && x->uses[i].expr != NULL &&
            (bytes_is_null(x->uses[i].name) || may_match(x->uses[i].name, at.wanted.name)))
            follow_expr(at, x->uses[i].expr, REF_ITSELF);
    follow_functions(at, FLOW_OPTIONS, BYTES_LIT("key"));
    if (x->of.key != KEY_REPLACED)
        want_read(&at, PLACE_KEY, at.wanted.name);
}

static void follow_node(struct copy_step at)
{
    const struct plan_node *n = at.node;
    enum value_place place = at.wanted.place;

    if (n->kind == NODE_SOURCE) {
        bool is_key = place == PLACE_KEY && bytes_eq(at.wanted.name, REF_ANY);

        if (place != PLACE_NESTED)
            at.search->found(at.search->arg, n, is_key ? COPIED_KEY : at.wanted.name);
    } else if (n->kind == NODE_CHANGES && n->changes.table >= 0) {
        at.wanted.place = place == PLACE_KEY ? PLACE_FIELD : place;
        want(at.search, NULL, n->changes.table, at.wanted);
    } else if (n->kind == NODE_CHANGES) {
        want_read(&at, place, at.wanted.name);
    } else if (place == PLACE_FIELD) {
        follow_field(at);
    } else if (place == PLACE_NESTED) {
        follow_nested(at);
    } else {
        follow_key(at);
    }
}

// --- tables ---

static void follow_writer(struct copy_step at, struct bytes column)
{
    const struct node_effects *x = at.node->effects;
    bool is_nested = at.wanted.place == PLACE_NESTED;

    for (size_t i = 0; i < x->n_uses; i++) {
        const struct field_use *use = &x->uses[i];

        if (use->role != ROLE_COLUMN || use->table != at.table || !bytes_eq(use->name, column))
            continue;
        if (use->expr != NULL) {
            follow_expr(at, use->expr, is_nested ? at.wanted.name : REF_ITSELF);
        } else {
            want_read(&at, at.wanted.place, at.wanted.name);
            follow_key_field(at);
        }
    }
    if (plan_node_uses(at.node, at.table, TABLE_FN_WRITE | TABLE_FN_UNKNOWN) && is_nested)
        want_read(&at, PLACE_STORED, at.wanted.name);
    else if (!is_nested)
        follow_functions(at, FLOW_ROW, column);
}

static void follow_table(struct copy_step at)
{
    const struct plan *p = at.search->plan;
    const struct plan_table *t = &p->tables[at.table];
    struct value_ref wanted = at.wanted;

    for (int i = 0; i < t->n_sources; i++) { // a view's SQL is not analysed
        int source = plan_table_find(p, t->sources[i]);

        if (source >= 0)
            want(at.search, NULL, source, wanted);
    }
    for (size_t i = 0; t->select == NULL && t->row != NULL && i < t->row->n_fields; i++) {
        const struct type *type = t->row->fields[i].type;
        struct bytes column = t->row->fields[i].name;
        bool is_nested = wanted.place == PLACE_NESTED;

        if ((type_is_known(type) && (is_nested || type->kind != TYPE_TEXT)) ||
            (!is_nested && !may_match(column, wanted.name)))
            continue;
        at.wanted.name = is_nested ? wanted.name : column;
        if (t->aggregate >= 0)
            want(at.search, &p->nodes[t->aggregate], -1, at.wanted);
        for (at.node = p->nodes; at.node < p->nodes + p->n_nodes; at.node++)
            follow_writer(at, column);
    }
}

// --- questions ---

static void run(const struct copy_search *s)
{
    for (const struct copy_step *at = s->steps; at != NULL; at = at->next)
        (at->node != NULL ? follow_node : follow_table)(*at);
}

void copied_columns_of_value(struct copy_search s, struct plan_node *n, struct value_ref ref)
{
    want_read(&(struct copy_step){.search = &s, .node = n}, ref.place, ref.name);
    run(&s);
}

void copied_columns_of_table(struct copy_search s, int table, struct bytes column)
{
    want(&s, NULL, table, (struct value_ref){PLACE_FIELD, column});
    run(&s);
}
