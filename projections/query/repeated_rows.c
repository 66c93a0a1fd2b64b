// SPDX-License-Identifier: Apache-2.0
#include "projections/query/repeated_rows.h"

#include <strings.h>
#include <sys/param.h>

#include "projections/query/query_tables.h"
#include "projections/query/routed_columns.h"
#include "projections/sql/sql_prepare.h"
#include "projections/sql/sql_tree.h"
#include "runtime/base/hashmap.h"

// What a row needs in order to exist. An inner join needs the greater of its sides.
enum origin { NO_TABLE, WHOLE_TABLES, SPLIT_TABLE };

struct search {
    struct reader *reader;
    const struct sql_select *rows; // the query's `sql`
    bool is_grouped, is_distinct;  // whether a SELECT of the merge is
    bool counts_rows;              // whether one has count(*) among its results
    bool adds_whole;               // whether one adds up a value that needs no split table
    // Maps the address of a SELECT or a result to its origin. Each column refers to them again, so
    // without this the work would be exponential in the depth of the subqueries.
    struct hashmap *known;
};

static enum origin origin_of_select(const struct search *s, const struct sql_select *select);

static const enum origin *recall(const struct search *s, const void *node)
{
    return hashmap_get(s->known, bytes_of(&node, sizeof node));
}

static enum origin remember(const struct search *s, const void *node, enum origin origin)
{
    static enum origin all[] = {NO_TABLE, WHOLE_TABLES, SPLIT_TABLE};

    hashmap_put(s->known, bytes_of(&node, sizeof node), &all[origin]);
    return origin;
}

static enum origin either(enum origin x, enum origin y)
{
    return x == WHOLE_TABLES || y == WHOLE_TABLES ? WHOLE_TABLES : MAX(x, y);
}

static enum origin origin_of_item(const struct search *s, const struct sql_from *f)
{
    if (f->kind != FROM_TABLE)
        return f->kind == FROM_SELECT ? origin_of_select(s, f->select) : NO_TABLE;
    return query_tables_is_partitioned(s->reader->ddl, s->reader->plan, f->name) ? SPLIT_TABLE
                                                                                 : WHOLE_TABLES;
}

// Tests whether the condition is true only with a row of a split table.
static bool needs_split_row(const struct search *s, const struct sql_expr *x)
{
    if (x == NULL)
        return false;
    if (x->kind == EXPR_COLUMN)
        return origin_of_item(s, x->from) == SPLIT_TABLE;
    if (x->kind == EXPR_EXISTS || x->kind == EXPR_IN_SELECT)
        return !x->negated && origin_of_select(s, x->select) == SPLIT_TABLE;
    if (x->kind == EXPR_BINARY && strcmp(x->op, "or") == 0)
        return needs_split_row(s, x->args[0]) && needs_split_row(s, x->args[1]);
    if (x->kind == EXPR_BINARY)
        return strcmp(x->op, "is") != 0 &&
               (needs_split_row(s, x->args[0]) || needs_split_row(s, x->args[1]));
    return (x->kind == EXPR_LIKE || x->kind == EXPR_BETWEEN || x->kind == EXPR_IN_LIST) &&
           needs_split_row(s, x->args[0]);
}

static enum origin origin_of_core(const struct search *s, const struct sql_core *c)
{
    enum origin all = NO_TABLE;

    for (int i = 0; i < c->n_from; i++) {
        const struct sql_from *f = c->from[i];
        enum origin item = origin_of_item(s, f);

        if (f->join == JOIN_INNER)
            all = needs_split_row(s, f->on) ? SPLIT_TABLE : MAX(all, item);
        else if (f->join != JOIN_LEFT)
            all = f->join == JOIN_RIGHT ? item : either(all, item);
    }
    // HAVING usually removes the groups without a match.
    return needs_split_row(s, c->where) || c->having != NULL ? SPLIT_TABLE : all;
}

static enum origin origin_of_select(const struct search *s, const struct sql_select *select)
{
    const enum origin *known = recall(s, select);

    if (known != NULL)
        return *known;
    enum origin all = origin_of_core(s, select->parts[0]);

    for (int i = 1; i < select->n_parts; i++) {
        const struct sql_core *c = select->parts[i];
        enum origin part = origin_of_core(s, c);

        if (c->op == SET_INTERSECT)
            all = MAX(all, part);
        else if (c->op != SET_EXCEPT) // DISTINCT in the merge undoes what a union repeats
            all = s->is_distinct ? MAX(all, part) : either(all, part);
    }
    return remember(s, select, all);
}

static bool counts_rows(const struct sql_core *c)
{
    for (int i = 0; i < c->n_results; i++) {
        const struct sql_expr *x = c->results[i].expr;

        if (x->aggregate && x->n_args == 0 && x->filter == NULL)
            return true;
    }
    return false;
}

// Returns the greatest origin of the columns that a value is computed from. What is not followed,
// such as a subquery, counts as split.
static enum origin origin_of_value(const struct search *s, const struct sql_expr *x, bool in_merge)
{
    if (x == NULL)
        return NO_TABLE;
    if (x->select != NULL)
        return SPLIT_TABLE;
    enum origin all = origin_of_value(s, x->filter, in_merge);

    for (int i = 0; i < x->n_args; i++) {
        enum origin arg = origin_of_value(s, x->args[i], in_merge);

        all = MAX(all, arg);
    }
    if (x->kind != EXPR_COLUMN)
        return all;
    if (in_merge && x->from->select != s->rows)
        return SPLIT_TABLE;
    if (x->from->kind != FROM_SELECT)
        return origin_of_item(s, x->from);
    if (x->column < 0 || x->from->select->n_parts > 1)
        return SPLIT_TABLE;
    const struct sql_expr *result = x->from->select->parts[0]->results[x->column].expr;
    const enum origin *known = recall(s, result);

    return known != NULL ? *known : remember(s, result, origin_of_value(s, result, false));
}

// Tests whether an expression of the merge has an aggregate that a repeated row changes.
static bool adds_whole(const struct search *s, const struct sql_expr *x)
{
    if (x->aggregate)
        return !x->distinct &&
               (strcmp(x->op, "sum") == 0 || strcmp(x->op, "total") == 0 ||
                strcmp(x->op, "count") == 0) &&
               origin_of_value(s, x, true) == WHOLE_TABLES;
    for (int i = 0; i < x->n_args; i++)
        if (adds_whole(s, x->args[i]))
            return true;
    return false;
}

static bool visit_sums(struct sql_visitor *v, struct sql_select *select)
{
    struct search *s = v->ctx;

    for (int i = 0; i < select->n_parts; i++) {
        const struct sql_core *c = select->parts[i];

        // A condition on a split table usually removes the rows without a match.
        for (int k = 0; k < c->n_results && origin_of_value(s, c->where, true) != SPLIT_TABLE; k++)
            s->adds_whole |= adds_whole(s, c->results[k].expr);
    }
    return true;
}

static bool visit_item(struct sql_visitor *v, struct sql_from *f)
{
    if (f->kind != FROM_SELECT || f->name == NULL || strcasecmp(f->name, "rows") != 0)
        return true;
    ((struct search *)v->ctx)->rows = f->select;
    return false;
}

static bool visit_merge(struct sql_visitor *v, struct sql_select *select)
{
    struct search *s = v->ctx;

    for (int i = 0; i < select->n_parts; i++) {
        s->is_grouped |= select->parts[i]->aggregated;
        s->is_distinct |= select->parts[i]->distinct;
        s->counts_rows |= counts_rows(select->parts[i]);
    }
    return true;
}

static bool has_repeated_rows(struct search *s, struct sql_select *both)
{
    sql_walk_select(&(struct sql_visitor){.from = visit_item, .select = visit_merge, .ctx = s},
                    both);
    if (s->rows == NULL || origin_of_select(s, s->rows) != WHOLE_TABLES)
        return false;
    sql_walk_select(&(struct sql_visitor){.from = visit_item, .select = visit_sums, .ctx = s},
                    both);
    // A merge that groups can add up what the shards have found for each such row.
    return !s->is_grouped || s->counts_rows || s->adds_whole || counts_rows(s->rows->parts[0]);
}

const char *repeated_rows_warning(struct reader *r, const struct query_request *q, struct arena *a)
{
    struct plan_query ad_hoc = {.sql = arena_printf(a, "%.*s", BYTES_FMT(q->sql)),
                                .merge = arena_printf(a, "%.*s", BYTES_FMT(q->merge))};
    struct sql_request request = {
        .db = r->db, .ddl = r->ddl, .sql = sql_of_merge(q->named != NULL ? q->named : &ad_hoc, a)};
    struct hashmap known;

    db_set_policy(r->db, NULL);
    struct sql_select *both = routed_columns_parse(&request, a);
    if (both == NULL)
        return NULL;
    hashmap_init(&known, 0);
    bool is_repeated = has_repeated_rows(&(struct search){.reader = r, .known = &known}, both);
    hashmap_deinit(&known);
    if (!is_repeated)
        return NULL;
    return "a row of a table that every shard holds whole comes from each shard, even without a "
           "match in its split tables: start from the split table, or group by that row in merge "
           "and count a column of the split table";
}
