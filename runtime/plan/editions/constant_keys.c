// SPDX-License-Identifier: Apache-2.0
//
// Finds the constant keys in a plan's actions, :into, :by, lookup joins and Lua functions.
#include "runtime/plan/editions/constant_keys.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/plan_passes.h"

struct search {
    struct fn_rows rows;
    struct plan *plan;
    int node;
    int line;
};

static bool constant_of(const struct plan_expr *x, struct value *out)
{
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
static void add_row(struct fn_rows *rows, int table, bool writes, const struct plan_field *fields,
                    int n)
{
    const struct search *s = container_of(rows, struct search, rows);
    const struct type *row = s->plan->tables[table].row;
    struct arena *a = &s->plan->arena;
    struct constant_key k = {.table = table, .is_read = !writes, .is_written = writes};
    struct value v;

    if (n == 0 || row == NULL || s->plan->tables[table].select != NULL)
        return;
    k.parts = arena_alloc(a, (size_t)n * sizeof *k.parts);
    for (size_t column = 0; column < row->n_fields; column++) {
        struct bytes name = row->fields[column].name;
        int i = 0;

        if (!plan_is_key_column(s->plan, table, name))
            continue;
        while (i < n && !bytes_is_null(fields[i].name) && !bytes_eq(fields[i].name, name))
            i++;
        if (i == n || k.n_parts == n || !constant_of(&fields[i].expr, &v))
            return;
        k.parts[k.n_parts++] = value_copy(&v, a);
    }
    if (k.n_parts > 0)
        add(s, k);
}

static void search_by(const struct search *s, const struct plan_node *n)
{
    struct constant_key k = {.table = -1, .n_parts = n->by.n};

    k.parts = arena_alloc(&s->plan->arena, (size_t)n->by.n * sizeof *k.parts);
    for (int i = 0; i < n->by.n; i++)
        if (!constant_of(&n->by.parts[i].expr, &k.parts[i]))
            return;
    add(s, k);
}

static void search_case(struct search *s, const struct plan_case *c)
{
    for (int i = 0; i < c->n_actions; i++) {
        const struct plan_action *a = &c->actions[i];

        s->line = a->line;
        add_row(&s->rows, a->table, true, a->n_key > 0 ? a->key : a->cells,
                a->n_key > 0 ? a->n_key : a->n_cells);
    }
}

static void search_function(void *arg, struct fn *f)
{
    struct search *s = arg;

    s->line = f->line;
    if (f->ops->constant_rows != NULL && s->plan->n_tables > 0)
        f->ops->constant_rows(f, &s->rows);
}

static int search_expr(void *arg, struct plan_expr *x)
{
    if (x->fn != NULL)
        search_function(arg, x->fn);
    return 0;
}

// An :into without columns takes them from the fields that the operator before it has computed.
static void search_into(struct search *s, const struct plan_node *n)
{
    const struct plan_node *before = &s->plan->nodes[n->inputs[0].node];
    const struct plan_field *fields = n->into.columns;
    int n_fields = n->into.n;

    if (n_fields == 0 && before->word->fields != NULL && !plan_node_has(before, TRAIT_LOOKS_UP))
        n_fields = before->word->fields(before, &fields);
    add_row(&s->rows, n->into.table, true, fields, n_fields);
}

static void find_counters(struct plan *p)
{
    for (struct constant_key *k = p->constant_keys; k != NULL; k = k->next)
        for (const struct constant_key *w = p->constant_keys; w != NULL && k->is_read; w = w->next)
            k->is_counter |=
                w->is_written && is_same(k, w, &p->arena) &&
                plan_origin(p, &p->nodes[k->node]) == plan_origin(p, &p->nodes[w->node]);
}

void plan_pass_constant_keys(struct plan *p)
{
    for (int i = 0; i < p->n_tables; i++) // plan_rule_line needs these types too
        if (p->tables[i].select == NULL)
            (void)plan_row_type(p, i);
    for (int i = 0; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];
        struct search s = {{add_row}, p, i, n->line};

        if (n->kind == NODE_BY)
            search_by(&s, n);
        if (n->kind == NODE_INTO)
            search_into(&s, n);
        if (plan_node_has(n, TRAIT_LOOKS_UP) && n->word->fields != NULL) {
            const struct plan_field *on = NULL;
            int n_on = n->word->fields(n, &on);

            add_row(&s.rows, n->traits.table, false, on, n_on);
        }
        for (int k = 0; n->kind == NODE_MATCH && k < n->match.n; k++)
            search_case(&s, &n->match.cases[k]);
        plan_node_fns(n, search_function, &s);
        (void)plan_node_exprs(n, search_expr, &s);
    }
    find_counters(p);
}
