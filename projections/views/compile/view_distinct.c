// SPDX-License-Identifier: Apache-2.0
//
// Distinct aggregates by two-level aggregation. For count(DISTINCT x) FILTER (WHERE f) by k:
//
//   values   SELECT k, x, count(*) FILTER (WHERE f) AS n FROM input GROUP BY k, x
//   totals   SELECT k, count(*) FILTER (WHERE n > 0) FROM values GROUP BY k
//
// Aggregates with the same argument share both stages. The query's own group stage follows them,
// and looks up the totals of each group that changes. It needs no images of them, because they
// change only when its own input does.
//
// That stage also evaluates the arguments and filters, so an error in the data fails its group.
// The stages here report none.
#include <string.h>

#include "projections/views/compile/group_stage.h"
#include "projections/views/compile/view_planner.h"
#include "projections/views/view_group.h"
#include "runtime/db/db_query.h"

// The aggregates that have one argument.
struct distinct_set {
    struct planner *planner;
    struct sql_core input;
    struct sql_expr **keys; // those of the query, then the argument
    int n_keys;             // without the argument
    struct distinct_call {
        struct sql_expr *filter;
        struct group_aggregate *aggregate;
    } *calls;
    int n_calls;
};

static bool is_direct(struct sql_expr *call)
{
    return planner_is_indexable(call->args[0]) && planner_is_indexable(call->filter);
}

// Returns the value to group by. If anything can fail, it includes the filter, which may guard it.
static struct sql_expr *value_of(struct planner *p, struct sql_expr *call)
{
    struct sql_expr *x = call->args[0];
    const char *collation = sql_expr_collation(x);

    if (call->filter == NULL || is_direct(call))
        return x;
    x = sql_expr_new(p->arena, EXPR_CASE, "case", (struct sql_expr *[]){call->filter, x}, 2);
    return sql_expr_new(p->arena, EXPR_COLLATE, collation != NULL ? collation : "binary", &x, 1);
}

static void store_input(struct distinct_set *d)
{
    struct planner *p = d->planner;
    struct projection input = {.from = planner_new_from(p, d->input.from[0]->label)};
    int first = p->out->n_stages;

    for (int i = 0; i <= d->n_keys; i++)
        d->keys[i] = projection_add(p, &input, d->keys[i]);
    projection_store(p, &input, &d->input);
    for (int i = first; i < p->out->n_stages; i++)
        p->out->stages[i]->omits_errors = true;
}

static const struct view_stage *add_stage(struct planner *p, struct group_spec *spec)
{
    struct view_stage *stage = arena_zalloc(p->arena, sizeof *stage);

    spec->view = p->view->name;
    spec->table = planner_stage_name(p);
    group_stage_compile(spec, p->arena, stage);
    (void)planner_add_stage(p, stage, arena_zalloc(p->arena, sizeof(struct row_facts)));
    return stage;
}

static struct group_aggregate count_of(struct planner *p, int i, const char *filter)
{
    return (struct group_aggregate){
        .function = GROUP_COUNT,
        .filter = filter,
        .column = {.name = arena_printf(p->arena, "n%d", i), .storage = "INTEGER"}};
}

static const struct view_stage *add_values(struct distinct_set *d)
{
    struct planner *p = d->planner;
    struct group_key *keys = arena_zalloc(p->arena, (size_t)(d->n_keys + 1) * sizeof *keys);
    struct group_aggregate *counts = NULL;
    struct group_spec spec = {.keys = keys, .n_keys = d->n_keys + 1};
    struct sql_expr *has_value =
        sql_expr_binary(p->arena, "is not", d->keys[d->n_keys],
                        sql_expr_new(p->arena, EXPR_LITERAL, "null", NULL, 0));
    struct view_stage uses = {0};

    for (int i = 0; i <= d->n_keys; i++) {
        keys[i].sql = planner_sql(p, d->keys[i], &uses);
        keys[i].column = planner_column(p, d->keys[i], NULL, 0);
        keys[i].column.name = i < d->n_keys ? arena_printf(p->arena, "key%d", i) : "value";
    }
    keys[d->n_keys].column.not_null = true;
    for (int i = 0; i < d->n_calls; i++)
        if (d->calls[i].filter != NULL)
            PLANNER_APPEND(p, counts, spec.n_aggregates,
                           count_of(p, i, planner_sql(p, d->calls[i].filter, &uses)));
    spec.aggregates = counts;
    spec.where = planner_sql(p, sql_expr_binary(p->arena, "and", d->input.where, has_value), &uses);
    spec.input = uses.inputs[0];
    return add_stage(p, &spec);
}

// Sums are kept by total(), which has the same state as sum() and cannot overflow.
static const struct view_stage *add_totals(struct distinct_set *d, const struct view_stage *values)
{
    struct planner *p = d->planner;
    struct group_key *keys = arena_zalloc(p->arena, (size_t)(d->n_keys + 1) * sizeof *keys);
    struct group_aggregate *totals = arena_zalloc(p->arena, (size_t)d->n_calls * sizeof *totals);
    struct group_spec spec = {.input.table = values->table,
                              .keys = keys,
                              .n_keys = d->n_keys,
                              .aggregates = totals,
                              .n_aggregates = d->n_calls};

    for (int i = 0; i < values->group->n_keys + values->group->n_totals; i++)
        PLANNER_APPEND(p, spec.input.columns, spec.input.n_columns, values->columns[i].name);
    for (int i = 0; i < d->n_keys; i++)
        keys[i] = (struct group_key){values->columns[i].name, values->columns[i]};
    for (int i = 0; i < d->n_calls; i++) {
        totals[i] = count_of(
            p, i, d->calls[i].filter != NULL ? arena_printf(p->arena, "n%d > 0", i) : NULL);
        if (d->calls[i].aggregate->function != GROUP_COUNT) {
            totals[i].function = GROUP_TOTAL;
            totals[i].argument = "value";
            totals[i].column.storage = NULL;
        }
    }
    return add_stage(p, &spec);
}

static void set_lookups(struct distinct_set *d, const struct view_stage *totals)
{
    struct arena *a = d->planner->arena;
    const char *where = "1";

    for (int i = 0; i < d->n_keys; i++)
        where = arena_printf(a, "%s AND %s = ifnull(?%d, " VIEW_NULL_KEY ")", where,
                             totals->columns[totals->pk[i]].name, i + 1);
    for (int i = 0; i < d->n_calls; i++) {
        int state = totals->group->totals[i].state;

        d->calls[i].aggregate->distinct =
            arena_printf(a, "SELECT %s FROM %s WHERE %s",
                         totals->columns[state >= 0 ? state : d->n_keys + i].name,
                         db_quoted(totals->table, a), where);
    }
}

void planner_add_distinct(struct planner *p, const struct sql_core *c,
                          const struct projection *keys, const struct projection *calls,
                          struct group_aggregate *aggregates)
{
    struct projection values = {0};

    for (int i = 0; i < calls->n; i++)
        if (planner_is_distinct_total(calls->exprs[i]))
            (void)projection_add(p, &values, value_of(p, calls->exprs[i]));
    for (int k = 0; k < values.n && p->rc == 0; k++) {
        struct distinct_set d = {.planner = p, .input = *c, .n_keys = keys->n};

        d.keys = planner_grow(p, keys->exprs, keys->n, sizeof(struct sql_expr *));
        d.keys[keys->n] = values.exprs[k];
        for (int i = 0; i < calls->n; i++) {
            struct sql_expr *x = calls->exprs[i];

            if (planner_is_distinct_total(x) && projection_find(&values, value_of(p, x)) == k)
                PLANNER_APPEND(
                    p, d.calls, d.n_calls,
                    ((struct distinct_call){is_direct(x) ? x->filter : NULL, &aggregates[i]}));
        }
        if (!planner_is_indexable(values.exprs[k]))
            store_input(&d);
        if (p->rc == 0)
            set_lookups(&d, add_totals(&d, add_values(&d)));
    }
}

// A sum needs an argument of one type: of 1 and 1.0, the one that is read first decides its type.
bool planner_is_distinct_total(const struct sql_expr *call)
{
    if (!call->distinct || call->n_args != 1)
        return false;
    const char *affinity = sql_expr_affinity(call->args[0]);
    if (strcmp(call->op, "sum") == 0 || strcmp(call->op, "avg") == 0 ||
        strcmp(call->op, "total") == 0)
        return strcmp(affinity, "INTEGER") == 0 || strcmp(affinity, "REAL") == 0;
    return strcmp(call->op, "count") == 0;
}
