// SPDX-License-Identifier: Apache-2.0
//
// Splits an aggregate query in three: a row stage for its joins and for expressions that an index
// cannot hold, a group stage for its keys and aggregates, and the query that remains above them,
// with HAVING as its WHERE. The first is omitted if the query can group its table directly.
#include <string.h>

#include "projections/sql/wide_sum.h"
#include "projections/views/compile/group_stage.h"
#include "projections/views/compile/view_planner.h"

struct grouping {
    struct planner *planner;
    struct sql_core *core;
    struct projection keys, calls; // the columns of the group stage
    struct planner_terms order;    // the order of the elements of listing aggregates
    struct row_key unique[2];      // the keys that GROUP BY names; those that determine the others
    bool stores_distinct;          // distinct totals have stages of their own
    bool *mixed_keys;              // as in group_spec
    const char *rereads;           // as in view_stage
};

static enum group_function function_of(const struct sql_expr *call)
{
    static const char *const names[] = {[GROUP_COUNT] = "count",       [GROUP_SUM] = "sum",
                                        [GROUP_TOTAL] = "total",       [GROUP_AVG] = "avg",
                                        [GROUP_MIN] = "min",           [GROUP_MAX] = "max",
                                        [GROUP_WIDE_SUM] = WIDE_FN_SUM};

    if (call->n_args > 0 && planner_has_own_collation(call->args[0])) // no index may have it
        return GROUP_OTHER;
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcmp(call->op, names[i]) == 0 &&
            (!call->distinct || i == GROUP_MIN || i == GROUP_MAX))
            return (enum group_function)i;
    return GROUP_OTHER;
}

static bool is_extreme(const struct sql_expr *call)
{
    return function_of(call) == GROUP_MIN || function_of(call) == GROUP_MAX;
}

// --- the query above the stage ---

// A column whose table's key is grouped has one value per group, so it can be one more key. It is
// compared in binary, or a change of spelling would go unnoticed.
static struct sql_expr *dependent_key(struct grouping *g, struct sql_expr *x)
{
    struct arena *a = g->planner->arena;
    const char *collation = sql_expr_collation(x);

    if (collation == NULL)
        return projection_add(g->planner, &g->keys, x);
    x = projection_add(g->planner, &g->keys, sql_expr_new(a, EXPR_COLLATE, "binary", &x, 1));
    return sql_expr_new(a, EXPR_COLLATE, collation, &x, 1);
}

// Computes the average of wide decimals from two running totals.
static struct sql_expr *wide_average(struct grouping *g, const struct sql_expr *avg)
{
    struct arena *a = g->planner->arena;
    struct sql_expr *args[] = {sql_expr_new(a, EXPR_CALL, WIDE_FN_SUM, avg->args, 1),
                               sql_expr_new(a, EXPR_CALL, "count", avg->args, 1), avg->args[1]};

    for (int i = 0; i < 2; i++) {
        args[i]->aggregate = true;
        args[i]->filter = avg->filter;
        args[i] = projection_add(g->planner, &g->calls, args[i]);
    }
    return sql_expr_new(a, EXPR_CALL, WIDE_FN_MEAN, args, ARRAY_LEN(args));
}

static struct sql_expr *replace_grouped(struct planner_copier *k, struct sql_expr *x)
{
    struct grouping *g = k->ctx;
    int key = x->kind != EXPR_LITERAL ? projection_find(&g->keys, x) : -1;

    if (key >= 0)
        return g->keys.refs[key];
    if (planner_tests_grouped_element(g->core, x)) {
        struct sql_expr *any = sql_expr_new(g->planner->arena, EXPR_CALL, "max", &x, 1);

        any->aggregate = true;
        return projection_add(g->planner, &g->calls, any);
    }
    if (x->aggregate && k->depth == 0)
        return strcmp(x->op, WIDE_FN_AVG) == 0 ? wide_average(g, x)
                                               : projection_add(g->planner, &g->calls, x);
    return x->kind == EXPR_COLUMN && planner_reads(g->core, x->from) ? dependent_key(g, x) : NULL;
}

static bool follows_from_key(const struct grouping *g, const struct sql_expr *x)
{
    struct sql_core others = *g->core;

    if (x->kind != EXPR_COLUMN)
        return false;
    others.n_group = 0;
    for (int i = 0; i < g->keys.n; i++) {
        struct sql_expr *key = g->keys.exprs[i];
        bool is_pk = key->kind == EXPR_COLUMN && key->from->kind == FROM_TABLE &&
                     key->from->table->columns[key->column].pk > 0;

        if (key != x && is_pk)
            PLANNER_APPEND(g->planner, others.group, others.n_group, key);
    }
    return planner_key_is_grouped(g->planner, &others, x->from) &&
           x->from->table->columns[x->column].pk == 0;
}

static void find_keys(struct grouping *g)
{
    int *named = NULL, *determining = NULL;

    for (int i = 0; i < g->core->n_group; i++)
        (void)projection_add(g->planner, &g->keys, g->core->group[i]);
    for (int i = 0; i < g->keys.n; i++) {
        if (g->keys.exprs[i]->kind == EXPR_LITERAL)
            continue;
        PLANNER_APPEND(g->planner, named, g->unique[0].n, i);
        if (!follows_from_key(g, g->keys.exprs[i]))
            PLANNER_APPEND(g->planner, determining, g->unique[1].n, i);
    }
    g->unique[0].columns = named;
    g->unique[1].columns = determining;
}

// Tests whether `x` can be an integer in one row and the equal float in another.
static bool can_mix_numbers(const struct sql_expr *x)
{
    static const char *const of_one_type[] = {"date",     "datetime", "length", "lower", "round",
                                              "strftime", "substr",   "trim",   "upper"};
    const char *affinity = sql_expr_affinity(x);
    bool can = x->kind != EXPR_LITERAL && (x->kind != EXPR_BINARY || strcmp(x->op, "->>") == 0);

    if (affinity[0] != '\0' && x->kind != EXPR_SUBQUERY)
        return strcmp(affinity, "NUMERIC") == 0;
    for (size_t i = 0; x->kind == EXPR_CALL && i < ARRAY_LEN(of_one_type); i++)
        if (strcmp(x->op, of_one_type[i]) == 0)
            return false;
    for (int i = 0; i < x->n_args; i++) // arithmetic reads a string as either type
        can |= can_mix_numbers(x->args[i]) || !row_has_no_strings(NULL, x->args[i]);
    return can;
}

// --- the input of the stage ---

// The aggregates that sort know only ascending binary order. For any other, the rows are numbered.
static void find_order(struct grouping *g)
{
    struct planner *p = g->planner;
    struct sql_expr *number;
    bool lists = false, ascending = true;

    for (int i = 0; i < g->calls.n; i++)
        lists |= planner_is_listing(g->calls.exprs[i]);
    if (lists)
        g->order = planner_input_order(p, g->core);
    for (int i = 0; i < g->order.n; i++)
        ascending &= !g->order.items[i].descending && g->order.items[i].nulls == NULL &&
                     sql_expr_collation(g->order.items[i].expr) == NULL;
    g->order = (struct planner_terms){0};
    if (lists && ascending)
        planner_add_row_order(p, &g->order, g->core);
    if (ascending)
        return;
    number = sql_expr_new(p->arena, EXPR_CALL, "row_number", NULL, 0);
    number->over = arena_zalloc(p->arena, sizeof *number->over);
    number->over->partition = planner_grow(p, g->keys.exprs, g->keys.n, sizeof(struct sql_expr *));
    number->over->n_partition = g->keys.n;
    planner_add_term(p, &g->order, number);
}

static bool can_group_directly(const struct grouping *g)
{
    const struct sql_core *c = g->core;
    bool can = c->n_from == 1 && c->from[0]->kind == FROM_TABLE && planner_is_indexable(c->where);

    for (int i = 0; i < g->keys.n; i++)
        can &= planner_is_indexable(g->keys.exprs[i]);
    for (int i = 0; i < g->order.n; i++)
        can &= g->order.items[i].expr->over == NULL;
    for (int i = 0; i < g->calls.n; i++) {
        struct sql_expr *call = g->calls.exprs[i];

        can &= planner_is_local(call);
        if (is_extreme(call))
            can &= planner_is_indexable(call->args[0]) && planner_is_indexable(call->filter);
    }
    return can;
}

static struct sql_expr *push_call(struct planner *p, struct projection *input,
                                  struct sql_expr *original)
{
    struct sql_expr *call, *argument;

    if (function_of(original) == GROUP_OTHER)
        return projection_add_leaves(p, input, original);
    call = sql_expr_new(p->arena, EXPR_CALL, original->op, original->args, original->n_args);
    call->aggregate = true;
    if (original->filter != NULL)
        call->filter = projection_add(p, input, original->filter);
    if (call->n_args == 0)
        return call;
    argument = call->args[0];
    if (call->filter != NULL && !planner_is_indexable(argument)) // the filter may guard it
        argument = sql_expr_new(p->arena, EXPR_CASE, "case",
                                (struct sql_expr *[]){original->filter, argument}, 2);
    call->args[0] = projection_add(p, input, argument);
    return call;
}

static void store_input(struct grouping *g)
{
    struct planner *p = g->planner;
    struct projection input = {.from = planner_new_from(p, g->keys.from->label)};

    for (int i = 0; i < g->keys.n; i++)
        g->keys.exprs[i] = projection_add(p, &input, g->keys.exprs[i]);
    for (int i = 0; i < g->calls.n; i++)
        g->calls.exprs[i] = push_call(p, &input, g->calls.exprs[i]);
    for (int i = 0; i < g->order.n; i++)
        g->order.items[i].expr = projection_add(p, &input, g->order.items[i].expr);
    projection_store(p, &input, g->core);
}

// --- the stage ---

// An aggregate has no affinity, but a numeric column can be joined to others through its index.
static struct view_column column_of_call(struct planner *p, const struct sql_expr *call,
                                         const struct view_column *others, int n)
{
    struct view_column c = planner_column(p, call, others, n);
    const char *affinity = is_extreme(call) ? sql_expr_affinity(call->args[0]) : "";

    if (planner_has_own_collation(call))
        c.collation = NULL;
    if (strcmp(call->op, "count") == 0) {
        c.storage = "INTEGER";
        c.not_null = true;
    } else if (strcmp(affinity, "INTEGER") == 0 || strcmp(affinity, "REAL") == 0) {
        c.storage = affinity;
    }
    return c;
}

// Tests whether the stage has just the view's columns and key, so that it can be the view's table.
static bool is_whole_view(const struct grouping *g, const struct view_column *columns)
{
    const struct planner *p = g->planner;
    const struct sql_core *c = g->core;
    struct row_key key =
        p->view->n_key > 0 ? (struct row_key){p->out->key, p->out->n_key} : g->unique[1];

    if (c != p->outermost || c->having != NULL || c->windowed || c->distinct || g->keys.n == 0 ||
        c->n_results != g->keys.n + g->calls.n || key.n != g->keys.n)
        return false;
    for (int i = 0; i < g->keys.n; i++)
        if (c->results[i].expr != g->keys.refs[i] || key.columns[i] != i)
            return false;
    for (int i = 0; i < g->calls.n; i++)
        if (c->results[g->keys.n + i].expr != g->calls.refs[i])
            return false;
    for (int i = 0; i < g->keys.n; i++)
        if (!columns[i].not_null)
            return planner_has_level_2();
    return true;
}

static void declare_as_view(const struct planner *p, struct view_column *columns, int n)
{
    for (int i = 0; i < n; i++) {
        const struct column *c = &p->columns[i];

        columns[i].name = c->name;
        columns[i].declared = c->type != LOGICAL_ANY ? c->type_text : NULL;
        columns[i].storage = c->type != LOGICAL_ANY ? logical_storage(c->type) : NULL;
    }
}

static struct group_aggregate aggregate_of(struct grouping *g, const struct sql_expr *original,
                                           struct view_stage *uses)
{
    struct planner *p = g->planner;
    struct sql_expr call = *original;

    call.distinct &= !g->stores_distinct;
    struct group_aggregate out = {.function = function_of(&call)};
    if (out.function == GROUP_OTHER) {
        planner_fix_aggregate(p, &call, g->order);
        out.argument = planner_sql(p, &call, uses);
    } else {
        out.argument = call.n_args > 0 ? planner_sql(p, call.args[0], uses) : NULL;
        out.filter = planner_sql(p, call.filter, uses);
    }
    return out;
}

static bool has_fallible_call(const struct grouping *g)
{
    for (int i = 0; i < g->calls.n; i++) {
        struct sql_expr *call = g->calls.exprs[i];

        if (!planner_is_indexable(call->filter) ||
            (call->n_args > 0 && !planner_is_indexable(call->args[0])))
            return true;
    }
    return false;
}

static const struct jobtable *add_stage(struct grouping *g)
{
    struct planner *p = g->planner;
    const struct jobtable *input = g->core->from[0]->table;
    int n_keys = g->keys.n, n = n_keys + g->calls.n;
    struct view_column *columns = arena_zalloc(p->arena, (size_t)(n + 1) * sizeof *columns);
    struct group_key *keys = arena_zalloc(p->arena, (size_t)(n + 1) * sizeof *keys);
    struct group_aggregate *calls = arena_zalloc(p->arena, (size_t)(n + 1) * sizeof *calls);
    struct group_spec *spec = arena_zalloc(p->arena, sizeof *spec);
    struct view_stage uses = {0}, *stage = arena_zalloc(p->arena, sizeof *stage);
    struct row_facts *facts = arena_zalloc(p->arena, sizeof *facts);
    bool last;

    for (int i = 0; i < n; i++)
        columns[i] = i < n_keys ? planner_column(p, g->keys.exprs[i], columns, i)
                                : column_of_call(p, g->calls.exprs[i - n_keys], columns, i);
    last = is_whole_view(g, columns);
    if (last) {
        declare_as_view(p, columns, n);
        planner_set_key(p, &g->unique[1]);
    }
    view_stage_use(&uses, p->arena, input->name, NULL);
    for (int i = 0; i < n_keys; i++) {
        keys[i] = (struct group_key){planner_sql(p, g->keys.exprs[i], &uses), columns[i]};
        g->mixed_keys[i] &= columns[i].storage == NULL;
    }
    for (int i = 0; i < g->calls.n; i++) {
        calls[i] = aggregate_of(g, g->calls.exprs[i], &uses);
        calls[i].column = columns[n_keys + i];
    }
    if (g->stores_distinct)
        planner_add_distinct(p, g->core, &g->keys, &g->calls, calls);
    *spec = (struct group_spec){.view = p->view->name,
                                .table = last ? p->view->name : planner_stage_name(p),
                                .is_last = last,
                                .indexes_groups = g->stores_distinct && has_fallible_call(g),
                                .mixed_keys = g->mixed_keys,
                                .input_pk = input->pk_names,
                                .n_input_pk = input->n_pk,
                                .where = planner_sql(p, g->core->where, &uses),
                                .keys = keys,
                                .n_keys = n_keys,
                                .aggregates = calls,
                                .n_aggregates = g->calls.n};
    spec->input = uses.inputs[0];
    group_stage_compile(spec, p->arena, stage);
    stage->rereads = g->rereads;
    facts->keys = planner_grow(p, g->unique, 2, sizeof *g->unique);
    facts->n_keys = g->unique[1].n < g->unique[0].n ? 2 : 1;
    facts->one_row = n_keys == 0;
    return planner_add_stage(p, stage, facts);
}

// Refuses an aggregate without GROUP BY that would read all rows again.
static void check_ungrouped(struct planner *p, const struct sql_core *c, struct sql_expr call)
{
    if (strcmp(call.op, WIDE_FN_SUM) == 0) {
        p->out->needs_level_2 = true;
        call.op = "sum"; // as the user wrote it
    }
    if (function_of(&call) == GROUP_OTHER)
        planner_refuse(p,
                       "a change to %s would scan it: %s rereads its group, and there is no "
                       "group by. Add one, or set full_scan = true",
                       c->from[0]->label, sql_expr_label(&call, p->arena));
}

// Tests whether there are distinct totals, and nothing else that would read the group again.
static bool can_store_distinct(const struct grouping *g)
{
    bool any = false;

    for (int i = 0; i < g->calls.n; i++) {
        struct sql_expr *call = g->calls.exprs[i];
        bool is_total = planner_is_distinct_total(call);

        if (is_total ? planner_has_own_collation(call->args[0]) : function_of(call) == GROUP_OTHER)
            return false;
        if (is_extreme(call) && // it would get an index
            (planner_uses_own_collation(call) || planner_uses_own_collation(g->core->where)))
            return false;
        any |= is_total;
    }
    return any;
}

static const char *describe_rereads(const struct grouping *g)
{
    const struct sql_expr *cause = NULL;

    for (int i = 0; i < g->calls.n; i++)
        if (function_of(g->calls.exprs[i]) == GROUP_OTHER &&
            (cause == NULL || planner_is_distinct_total(cause)))
            cause = g->calls.exprs[i];
    if (cause == NULL)
        return NULL;
    return arena_printf(
        g->planner->arena, "%s() reads its whole group again for each change. %s", cause->op,
        planner_is_listing(cause) ? "Build the list in the query"
                                  : "Cast its argument to one type, or compute it in the query");
}

// Refuses, or notes for a warning, the aggregates that read an unbounded group again.
static void check_work(struct grouping *g)
{
    struct planner *p = g->planner;

    if (can_store_distinct(g)) {
        p->out->needs_level_2 |= g->keys.n == 0;
        return;
    }
    for (int i = 0; i < g->calls.n && g->keys.n == 0; i++)
        if (!planner_is_distinct_total(g->calls.exprs[i]))
            check_ungrouped(p, g->core, *g->calls.exprs[i]);
    for (int i = 0; i < g->calls.n && g->keys.n == 0 && p->rc == 0; i++)
        check_ungrouped(p, g->core, *g->calls.exprs[i]);
    for (int i = 0; i < g->core->n_from && g->rereads == NULL; i++)
        if (g->core->from[i]->kind == FROM_TABLE &&
            !planner_key_is_grouped(p, g->core, g->core->from[i]))
            g->rereads = describe_rereads(g);
}

void planner_group(struct planner *p, struct sql_select *s, struct sql_core *c)
{
    struct sql_from *groups = planner_new_from(
        p,
        c->n_from > 0 ? arena_printf(p->arena, "the groups of %s", c->from[0]->label) : "groups");
    struct grouping g = {.planner = p, .core = c, .keys.from = groups, .calls.from = groups};
    struct planner_copier k = {.planner = p, .replace = replace_grouped, .ctx = &g};

    planner_check_grouped(p, s, c);
    if (p->rc < 0)
        return;
    find_keys(&g);
    planner_copy_outputs(&k, s, c);
    if (!planner_may_scan(p, c))
        check_work(&g);
    g.mixed_keys = arena_zalloc(p->arena, (size_t)g.keys.n + 1);
    for (int i = 0; i < g.keys.n; i++)
        g.mixed_keys[i] = can_mix_numbers(g.keys.exprs[i]);
    find_order(&g);
    if (p->rc == 0 && !can_group_directly(&g))
        store_input(&g);
    if (p->rc < 0)
        return;
    g.stores_distinct = can_store_distinct(&g) && planner_has_level_2();
    planner_read_table(p, groups, add_stage(&g));
    projection_bind(&g.keys, 0);
    projection_bind(&g.calls, g.keys.n);
    c->where = c->having;
    c->having = NULL;
    c->aggregated = false;
    c->n_group = c->n_from = 0;
    PLANNER_APPEND(p, c->from, c->n_from, groups);
}
