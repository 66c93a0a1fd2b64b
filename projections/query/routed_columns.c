// SPDX-License-Identifier: Apache-2.0
#include "projections/query/routed_columns.h"

#include "projections/sql/sql_tree.h"
#include "runtime/plan/lint/plan_lint_shard_rows.h"
#include "runtime/plan/plan_key_flow.h"
#include "runtime/plan/plan_shard.h"

struct search {
    const struct plan *plan;
    const struct plan_query *query;
    struct arena arena;
    const char *warning;
};

// Examines the writers of `x` if it is a column, and `y` is the query's key parameter.
static void check_equality(struct search *s, const struct sql_expr *x, const struct sql_expr *y)
{
    const struct plan *p = s->plan;

    if (x->kind != EXPR_COLUMN || x->from->kind != FROM_TABLE || x->from->table == NULL ||
        y->kind != EXPR_PARAMETER || strcmp(y->op + 1, s->query->shard) != 0)
        return;
    int table = plan_table_find(p, x->from->table->name);

    if (table < 0 || !p->tables[table].by_key || p->tables[table].aggregate >= 0)
        return;
    bool is_whole_key = x->from->table->n_pk == 1 && x->from->table->pk[0] == x->column;
    struct column_sources c = plan_column_writes(p, table, bytes_str(x->op), is_whole_key);

    if (c.node == NULL || bytes_is_null(c.field))
        return;
    s->warning = arena_printf(
        &s->arena,
        "it asks only the shard of :%s, but line %d fills %s.%s from the field %.*s, and the "
        "records are split by %s. Fill the column from that key, or replace `shard` by `merge`",
        s->query->shard, c.line, p->tables[table].name, x->op, BYTES_FMT(c.field),
        c.node->key_flow->fields[0]);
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

void routed_columns_warn(const struct sql_request *q, const struct plan *p,
                         struct diagnostics *warnings)
{
    struct search s = {.plan = p, .query = q->named};
    struct sql_select *select;

    if (plan_is_sharded(p) && p->rows_by_key && s.query->shard != NULL &&
        sql_tree_parse(q, NULL, 0, &s.arena, &select, NULL) == 0)
        sql_walk_select(&(struct sql_visitor){.select = visit_select, .ctx = &s}, select);
    if (s.warning != NULL)
        warn_at(CODE("query-wrong-shard"), warnings, p->file, s.query->line,
                "query %s may miss rows: %s", s.query->name, s.warning);
    arena_deinit(&s.arena);
}
