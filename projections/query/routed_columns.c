// SPDX-License-Identifier: Apache-2.0
#include "projections/query/routed_columns.h"

#include "projections/sql/sql_tree.h"
#include "runtime/plan/plan_key_flow.h"
#include "runtime/plan/plan_shard.h"

struct search {
    const struct plan *plan;
    const struct plan_query *query;
    struct arena arena;
    const char *warning;
    // The column that is being examined.
    int table;
    const char *column;
    bool is_whole_key; // whether it is the table's whole primary key
};

static void check_field(struct search *s, const struct plan_node *n, const char *field, int line)
{
    const struct key_flow *keys = n->key_flow;

    if (field == NULL || !key_flow_is_identifier(bytes_str(field)))
        return;
    for (int i = 0; i < keys->n_fields; i++)
        if (strcmp(keys->fields[i], field) == 0)
            return;
    s->warning = arena_printf(
        &s->arena,
        "it asks only the shard of :%s, but line %d fills %s.%s from the field %s, and the records "
        "are split by %s. Fill the column from that key, or replace `shard` by `merge`",
        s->query->shard, line, s->plan->tables[s->table].name, s->column, field, keys->fields[0]);
}

static void check_cells(struct search *s, const struct plan_node *n, const struct plan_field *cells,
                        int n_cells, int line)
{
    for (const struct plan_field *f = cells; n_cells-- > 0; f++)
        if (f->name.n == 0 ? s->is_whole_key : bytes_eq_str(f->name, s->column))
            check_field(s, n, f->expr.text, line);
}

static void check_writer(struct search *s, const struct plan_node *n)
{
    if (n->kind == NODE_INTO && n->into.table == s->table && n->into.n == 0)
        check_field(s, n, s->column, n->line);
    else if (n->kind == NODE_INTO && n->into.table == s->table)
        check_cells(s, n, n->into.columns, n->into.n, n->line);
    for (int i = 0; n->kind == NODE_MATCH && i < n->match.n; i++) {
        for (int k = 0; k < n->match.cases[i].n_actions; k++) {
            const struct plan_action *a = &n->match.cases[i].actions[k];

            if (a->table != s->table)
                continue;
            check_cells(s, n, a->key, a->n_key, a->line);
            check_cells(s, n, a->cells, a->n_cells, a->line);
        }
    }
}

// Examines the writers of `x` if it is a column, and `y` is the query's key parameter.
static void check_equality(struct search *s, const struct sql_expr *x, const struct sql_expr *y)
{
    const struct plan *p = s->plan;

    if (x->kind != EXPR_COLUMN || x->from->kind != FROM_TABLE || x->from->table == NULL ||
        y->kind != EXPR_PARAMETER || strcmp(y->op + 1, s->query->shard) != 0)
        return;
    s->table = plan_table_find(p, x->from->table->name);
    if (s->table < 0 || !p->tables[s->table].by_key || p->tables[s->table].aggregate >= 0)
        return;
    s->column = x->op;
    s->is_whole_key = x->from->table->n_pk == 1 && x->from->table->pk[0] == x->column;
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->key_flow != NULL && n->key_flow->n_fields > 0)
            check_writer(s, n);
}

static bool visit_select(struct sql_visitor *v, struct sql_select *select)
{
    struct search *s = v->ctx;

    for (int i = 0; i < select->n_parts; i++) {
        struct sql_expr **terms;
        int n = sql_split(select->parts[i]->where, "and", &s->arena, &terms);

        for (int k = 0; k < n; k++) {
            if (terms[k]->kind != EXPR_BINARY || strcmp(terms[k]->op, "=") != 0)
                continue;
            check_equality(s, terms[k]->args[0], terms[k]->args[1]);
            check_equality(s, terms[k]->args[1], terms[k]->args[0]);
        }
    }
    return true;
}

void routed_columns_warn(const struct sql_request *q, const struct plan *p, struct buf *warnings)
{
    struct search s = {.plan = p, .query = q->named};
    struct sql_select *select;

    if (plan_is_sharded(p) && p->rows_by_key && s.query->shard != NULL &&
        sql_tree_parse(q, NULL, 0, &s.arena, &select, NULL) == 0)
        sql_walk_select(&(struct sql_visitor){.select = visit_select, .ctx = &s}, select);
    if (s.warning != NULL)
        buf_printf(warnings, "%s:%d: query %s may miss rows: %s\n", p->file, s.query->line,
                   s.query->name, s.warning);
    arena_deinit(&s.arena);
}
