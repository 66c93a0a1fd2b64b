// SPDX-License-Identifier: Apache-2.0
//
// Finds the constant keys in a plan's actions, :into, :by, lookup joins and Lua functions.
#include "runtime/plan/editions/constant_keys.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_passes.h"

struct search {
    struct plan *plan;
    int node;
    int line;
    bool *writes; // for each table, whether the node stores a row of unknown origin
};

static bool constant_of(const struct plan *p, const struct plan_node *n, const struct plan_expr *x,
                        struct value *out);

// Returns whether an operator upstream gives a constant to this field of the node's input.
static bool constant_field(const struct plan *p, const struct plan_node *n, struct bytes name,
                           struct value *out)
{
    if (n->n_inputs != 1)
        return false;
    n = &p->nodes[n->inputs[0].node];

    const struct field_write *write = plan_node_write(n, name);
    bool computes = n->effects->n_writes > 0 && n->effects->writes[0].is_value;

    if (write != NULL && write->is_value)
        return constant_of(p, n, write->expr, out);
    return plan_node_has(n, computes ? TRAIT_KEEPS_FIELDS : TRAIT_SAME_VALUE) &&
           constant_field(p, n, name, out);
}

static bool constant_of(const struct plan *p, const struct plan_node *n, const struct plan_expr *x,
                        struct value *out)
{
    struct bytes name;

    if (x->compiled != NULL && expr_is_path(x->compiled, &name))
        return expr_paths(x->compiled) == 1 && bytes_eq(name, expr_path(x->compiled, 0)) &&
               constant_field(p, n, name, out);
    *out = x->constant;
    if (x->fn != NULL || (x->compiled != NULL && !expr_is_constant(x->compiled, out)))
        return false;
    return !value_is_nil(out);
}

// Marks the nodes from the key's :by, or from the changes of its table, up to the next :by.
static bool *find_reach(struct plan *p, const struct constant_key *k)
{
    bool *reaches = arena_zalloc(&p->arena, (size_t)p->n_nodes);

    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];

        reaches[i] =
            k->table < 0 ? i == k->node : n->kind == NODE_CHANGES && n->changes.table == k->table;
        for (int input = 0; input < n->n_inputs && n->kind != NODE_BY; input++)
            reaches[i] = reaches[i] || reaches[n->inputs[input].node];
    }
    return reaches;
}

static bool is_same(const struct constant_key *a, const struct constant_key *b, struct arena *arena)
{
    bool same = a->table == b->table && a->n_parts == b->n_parts;

    for (int i = 0; same && i < a->n_parts; i++)
        same = value_eq(&a->parts[i], &b->parts[i], arena);
    return same;
}

static void add(const struct search *s, struct constant_key found)
{
    struct plan *p = s->plan;
    struct constant_key **at = &p->constant_keys;

    found.node = s->node;
    found.line = s->line;
    while (*at != NULL && !((*at)->node == found.node && is_same(*at, &found, &p->arena)))
        at = &(*at)->next;
    if (*at == NULL) {
        *at = arena_alloc(&p->arena, sizeof **at);
        **at = found;
        (*at)->reaches = find_reach(p, &found);
    }
    (*at)->is_read |= found.is_read;
    (*at)->is_written |= found.is_written;
}

// Adds the row if the fields give a constant for each column of the table's primary key.
static void add_row(const struct search *s, int table, bool writes, const struct plan_field *fields,
                    int n)
{
    const struct type *row = s->plan->tables[table].row;
    struct arena *a = &s->plan->arena;
    struct constant_key k = {.table = table, .is_read = !writes, .is_written = writes};
    const struct plan_node *node = &s->plan->nodes[s->node];
    bool takes_input = node->kind == NODE_INTO && node->into.n == 0;
    struct value v;

    s->writes[table] |= writes && fields == NULL;
    if (row == NULL || s->plan->tables[table].select != NULL)
        return;
    k.parts = arena_alloc(a, row->n_fields * sizeof *k.parts);
    for (size_t column = 0; column < row->n_fields; column++) {
        struct bytes name = row->fields[column].name;
        int i = 0;

        if (!plan_is_key_column(s->plan, table, name))
            continue;
        while (i < n && !bytes_is_null(fields[i].name) && !bytes_eq(fields[i].name, name))
            i++;
        if (takes_input
                ? !constant_field(s->plan, node, name, &v)
                : i == n || k.n_parts == n || !constant_of(s->plan, node, &fields[i].expr, &v))
            return;
        k.parts[k.n_parts++] = value_copy(&v, a);
    }
    if (k.n_parts > 0)
        add(s, k);
}

static void search_by(const struct search *s, const struct plan_node *n)
{
    struct constant_key k = {.table = -1, .n_parts = n->by.n, .is_written = true};

    k.parts = arena_alloc(&s->plan->arena, (size_t)n->by.n * sizeof *k.parts);
    for (int i = 0; i < n->by.n; i++)
        if (!constant_of(s->plan, n, &n->by.parts[i].expr, &k.parts[i]))
            return;
    add(s, k);
}

static void search_lookup(struct search *s, const struct plan_node *n)
{
    const struct node_effects *x = n->effects;
    struct plan_field *key = arena_alloc(&s->plan->arena, (x->n_uses + 1) * sizeof *key);
    int n_parts = 0;

    for (size_t i = 0; i < x->n_uses; i++)
        if (x->uses[i].role == ROLE_LOOKUP_KEY)
            key[n_parts++] = (struct plan_field){x->uses[i].name, *x->uses[i].expr};
    add_row(s, n->traits.table, false, key, n_parts);
}

static void search_case(struct search *s, const struct plan_case *c)
{
    for (int i = 0; i < c->n_actions; i++) {
        const struct plan_action *a = &c->actions[i];

        s->line = a->line;
        add_row(s, a->table, true, a->n_key > 0 ? a->key : a->cells,
                a->n_key > 0 ? a->n_key : a->n_cells);
    }
}

static void search_function(void *arg, struct fn *f)
{
    struct search *s = arg;
    const struct fn_facts *facts = fn_facts(f);

    s->line = f->line;
    for (size_t i = 0; i < facts->n_rows; i++) {
        const struct fn_row *row = &facts->rows[i];
        int table = plan_table_find(s->plan, row->table);

        if (table >= 0)
            add_row(s, table, row->writes, row->constants, row->n_constants);
    }
}

static int search_expr(void *arg, struct plan_expr *x)
{
    if (x->fn != NULL)
        search_function(arg, x->fn);
    return 0;
}

static bool share_a_source(const struct plan *p, int one, int other)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (plan_reaches(p, i, one) && plan_reaches(p, i, other))
            return true;
    return false;
}

static void find_counters(struct plan *p)
{
    for (struct constant_key *k = p->constant_keys; k != NULL; k = k->next)
        for (const struct constant_key *w = p->constant_keys; w != NULL && k->is_read; w = w->next)
            k->is_counter |=
                w->is_written && is_same(k, w, &p->arena) && share_a_source(p, k->node, w->node);
}

void plan_pass_constant_keys(struct plan *p)
{
    for (int i = 0; i < p->n_tables; i++) // plan_rule_line needs these types too
        if (p->tables[i].select == NULL)
            (void)plan_row_type(p, i);
    for (int i = 0; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];
        struct search s = {p, i, n->line, arena_zalloc(&p->arena, (size_t)p->n_tables + 1)};

        if (n->kind == NODE_BY)
            search_by(&s, n);
        if (n->kind == NODE_INTO)
            add_row(&s, n->into.table, true, n->into.columns, n->into.n);
        if (plan_node_has(n, TRAIT_LOOKS_UP))
            search_lookup(&s, n);
        for (int k = 0; n->kind == NODE_MATCH && k < n->match.n; k++)
            search_case(&s, &n->match.cases[k]);
        plan_node_fns(n, search_function, &s);
        (void)plan_node_exprs(n, search_expr, &s);
        for (struct constant_key *k = p->constant_keys; k != NULL; k = k->next)
            if (k->node == i && k->table >= 0) // it may write back the row that it has read
                k->is_written |= s.writes[k->table];
    }
    find_counters(p);
}
