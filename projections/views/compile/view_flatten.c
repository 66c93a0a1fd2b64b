// SPDX-License-Identifier: Apache-2.0
//
// Query decomposition. Uncorrelated derived tables become stages, and the other operators are
// reduced to grouping and window functions:
//
//   SELECT DISTINCT x       GROUP BY x
//   a EXCEPT b              GROUP BY over a UNION ALL b, HAVING rows from a and none from b
//   ORDER BY x LIMIT n      row_number() OVER (ORDER BY x) <= n
//
// Correlated subqueries stay in the query, and the row stage reevaluates them.
#include <string.h>

#include "projections/views/compile/view_planner.h"
#include "runtime/base/number.h"

struct planner_use {
    const struct sql_select *select;
    int count;
    int64_t top; // its user needs only the rows up to this rank, or PLANNER_ALL_ROWS
    struct planner_use *next;
};

struct planner_stored {
    const struct sql_select *select;
    const struct jobtable *table;
    int *columns;               // the table's column for each result
    struct planner_terms order; // the ORDER BY; `result` is the term's index into `columns`
    struct planner_stored *next;
};

struct planner_order {
    const struct sql_from *from;
    struct planner_terms terms;
    struct planner_order *next;
};

static struct sql_expr *literal(struct planner *p, int value)
{
    return sql_expr_new(p->arena, EXPR_LITERAL, arena_printf(p->arena, "%d", value), NULL, 0);
}

static bool integer_of(const struct sql_expr *x, int64_t *out)
{
    return x->kind == EXPR_LITERAL && number_parse_int(bytes_str(x->op), out) == 0;
}

// --- top-N ---

static struct planner_use *use_of(struct planner *p, const struct sql_select *s)
{
    struct planner_use *use = p->uses;

    while (use != NULL && use->select != s)
        use = use->next;
    if (use == NULL) {
        use = arena_alloc(p->arena, sizeof *use);
        *use = (struct planner_use){.select = s, .top = PLANNER_ALL_ROWS, .next = p->uses};
        p->uses = use;
    }
    return use;
}

static bool count_use(struct sql_visitor *v, struct sql_select *s)
{
    return ++use_of(v->ctx, s)->count == 1;
}

void planner_count_uses(struct planner *p, struct sql_select *s)
{
    struct sql_visitor v = {.select = count_use, .ctx = p};

    sql_walk_select(&v, s);
}

struct window_census {
    const struct sql_expr *call;
    bool others;
};

static bool note_other_window(struct sql_visitor *v, struct sql_expr *x)
{
    struct window_census *census = v->ctx;

    census->others |= x->over != NULL && !sql_expr_equal(x, census->call);
    return true;
}

// Tests whether `x` names a ranking that is the only window function of the derived table.
static bool is_ranking_of(const struct sql_expr *x, const struct sql_from *f)
{
    struct window_census census = {0};
    struct sql_visitor v = {.expr = note_other_window, .ctx = &census};

    if (x->kind != EXPR_COLUMN || x->from != f)
        return false;
    census.call = f->select->parts[0]->results[x->column].expr;
    if (census.call->over == NULL || !planner_is_ranking(census.call))
        return false;
    sql_walk_select(&v, f->select);
    return !census.others;
}

// Returns the greatest rank of `f` for which the condition can hold, or PLANNER_ALL_ROWS.
static int64_t bound_of(const struct sql_expr *x, const struct sql_from *f)
{
    int64_t n, other;

    if (x->kind == EXPR_BETWEEN && !x->negated && is_ranking_of(x->args[0], f))
        return integer_of(x->args[2], &n) ? n : PLANNER_ALL_ROWS;
    if (x->kind != EXPR_BINARY)
        return PLANNER_ALL_ROWS;
    if (strcmp(x->op, "and") == 0) {
        n = bound_of(x->args[0], f);
        other = bound_of(x->args[1], f);
        return n < 0 || (other >= 0 && other < n) ? other : n;
    }
    for (int side = 0; side < 2; side++) {
        if (!is_ranking_of(x->args[side], f) || !integer_of(x->args[1 - side], &n))
            continue;
        if (strcmp(x->op, "=") == 0 || strcmp(x->op, side == 0 ? "<=" : ">=") == 0)
            return n;
        if (strcmp(x->op, side == 0 ? "<" : ">") == 0)
            return n > 0 ? n - 1 : 0;
    }
    return PLANNER_ALL_ROWS;
}

static void push_bound(struct planner *p, const struct sql_core *c, const struct sql_from *f)
{
    const struct sql_select *s = f->select;
    struct planner_use *use = use_of(p, s);
    struct sql_expr *on = f->join == JOIN_INNER || f->join == JOIN_LEFT ? f->on : NULL;
    struct sql_expr *condition;

    for (int i = 0; i < c->n_from; i++)
        if (c->from[i] != f && c->from[i]->join == JOIN_INNER)
            on = sql_expr_binary(p->arena, "and", on, c->from[i]->on);
    condition = sql_expr_binary(p->arena, "and", c->where, on);
    if (use->count == 1 && s->n_parts == 1 && s->limit == NULL && !s->parts[0]->distinct &&
        condition != NULL)
        use->top = bound_of(condition, f);
}

// --- derived tables ---

// Tests whether a flat select only picks columns of a table, which can then be read in its place.
static bool only_picks_columns(const struct sql_select *s)
{
    const struct sql_core *c = s->parts[0];

    if (s->n_parts > 1 || c->n_from != 1 || c->from[0]->kind != FROM_TABLE || c->where != NULL)
        return false;
    for (int i = 0; i < c->n_results; i++)
        if (c->results[i].expr->kind != EXPR_COLUMN)
            return false;
    return true;
}

// Adds the terms of ORDER BY to the results, since a table has no order of its own.
static struct planner_terms select_order(struct planner *p, struct sql_select *s)
{
    struct planner_terms order = {s->order, s->n_order};
    struct sql_core *c = s->parts[0];

    for (int i = 0; i < order.n; i++) {
        struct sql_order_term *term = &order.items[i];
        int k = 0;

        while (k < c->n_results && !sql_expr_equal(c->results[k].expr, term->expr))
            k++;
        if (k == c->n_results)
            PLANNER_APPEND(p, c->results, c->n_results, ((struct sql_result){term->expr, "order"}));
        term->result = k;
    }
    return order;
}

static struct planner_stored *stored_of(struct planner *p, struct sql_select *s)
{
    struct planner_stored *stored = p->stored;
    const struct sql_core *c;
    bool picks;

    while (stored != NULL && stored->select != s)
        stored = stored->next;
    if (stored != NULL)
        return stored;
    planner_flatten(p, s);
    if (p->rc < 0)
        return NULL;
    stored = arena_alloc(p->arena, sizeof *stored);
    *stored = (struct planner_stored){.select = s, .order = select_order(p, s), .next = p->stored};
    c = s->parts[0];
    picks = only_picks_columns(s);
    stored->columns = arena_alloc(p->arena, (size_t)c->n_results * sizeof(int));
    for (int i = 0; i < c->n_results; i++)
        stored->columns[i] = picks ? c->results[i].expr->column : i;
    stored->table = picks ? c->from[0]->table : planner_add_row_stage(p, s, false);
    p->stored = stored;
    return stored;
}

const int *planner_store(struct planner *p, struct sql_from *f)
{
    const struct planner_stored *stored = p->rc == 0 ? stored_of(p, f->select) : NULL;
    struct planner_order *order;

    if (p->rc < 0 || stored == NULL)
        return NULL;
    planner_read_table(p, f, stored->table);
    order = arena_alloc(p->arena, sizeof *order);
    *order = (struct planner_order){.from = f, .next = p->orders};
    for (int i = 0; i < stored->order.n; i++) {
        struct sql_order_term term = stored->order.items[i];

        term.expr = sql_expr_column(p->arena, f, stored->columns[term.result]);
        term.result = -1;
        PLANNER_APPEND(p, order->terms.items, order->terms.n, term);
    }
    p->orders = order;
    return stored->columns;
}

struct planner_terms planner_input_order(const struct planner *p, const struct sql_core *c)
{
    for (const struct planner_order *o = p->orders; o != NULL && c->n_from == 1; o = o->next)
        if (o->from == c->from[0])
            return o->terms;
    return (struct planner_terms){0};
}

struct redirection {
    const struct sql_from *old;
    struct sql_from *stored;
    const int *columns;
};

static bool redirect(struct sql_visitor *v, struct sql_expr *x)
{
    const struct redirection *r = v->ctx;

    if (x->kind == EXPR_COLUMN && x->from == r->old) {
        x->from = r->stored;
        x->column = r->columns[x->column];
        x->op = r->stored->columns[x->column];
    }
    return true;
}

// The stored table gets a new item, so that a shared node is not redirected twice.
static void store_item(struct planner *p, struct sql_select *s, struct sql_core *c, int i)
{
    struct redirection r = {c->from[i], planner_grow(p, c->from[i], 1, sizeof *r.stored), NULL};
    struct sql_visitor v = {.expr = redirect, .ctx = &r};

    push_bound(p, c, r.old);
    r.columns = planner_store(p, r.stored);
    if (r.columns == NULL)
        return;
    c->from[i] = r.stored;
    sql_walk_select(&v, s);
}

// --- subqueries ---

static void cut_inputs(struct planner *p, struct sql_select *s, struct sql_core *c, bool flat);

static struct sql_expr *replace_sorted(struct planner_copier *k, struct sql_expr *x)
{
    struct projection *sorted = k->ctx;

    if (x->kind != EXPR_COLUMN || x->from != sorted->from->select->parts[0]->from[0])
        return NULL;
    return projection_add(k->planner, sorted, x);
}

// Makes a part read its stored derived table in the order that this had, for listing aggregates:
// FROM (SELECT ... FROM stored WHERE ... ORDER BY ...).
static void restore_order(struct planner *p, struct sql_select *s, struct sql_core *c)
{
    struct sql_core *rows = arena_zalloc(p->arena, sizeof *rows);
    struct projection sorted = {.from = planner_new_from(p, c->from[0]->label)};
    struct planner_copier k = {.planner = p, .replace = replace_sorted, .ctx = &sorted};
    struct sql_from *f = sorted.from;

    *rows = (struct sql_core){.from = c->from, .n_from = 1, .where = c->where};
    f->select = planner_new_select(p, rows);
    planner_order_totally(p, f->select);
    planner_copy_outputs(&k, s, c);
    for (int i = 0; i < c->n_group; i++)
        c->group[i] = planner_copy(&k, c->group[i]);
    (void)projection_add(p, &sorted, f->select->order[0].expr); // a select needs a column
    for (int i = 0; i < sorted.n; i++) {
        PLANNER_APPEND(p, f->columns, f->n_columns, sorted.exprs[i]->op);
        PLANNER_APPEND(p, rows->results, rows->n_results,
                       ((struct sql_result){sorted.exprs[i], f->columns[i]}));
    }
    projection_bind(&sorted, 0);
    c->where = NULL;
    c->n_from = 0;
    PLANNER_APPEND(p, c->from, c->n_from, f);
}

static void keep_subquery(struct planner *p, struct sql_select *s)
{
    for (int i = 0; i < s->n_parts; i++) {
        struct sql_core *c = s->parts[i];

        cut_inputs(p, s, c, false);
        if (p->rc == 0 && planner_input_order(p, c).n > 0 && planner_has_listing(c))
            restore_order(p, s, c);
    }
    if (p->rc == 0)
        planner_fix_subquery(p, s);
}

static bool cut_subquery(struct sql_visitor *v, struct sql_expr *x)
{
    struct planner *p = v->ctx;
    struct sql_select *s = x->select;

    if (s == NULL || p->rc < 0)
        return p->rc == 0;
    for (int i = 0; i < x->n_args; i++)
        sql_walk_expr(v, x->args[i]);
    if (x->kind != EXPR_SUBQUERY && s->limit == NULL) { // only membership matters
        s->n_order = 0;
        s->parts[0]->distinct = false;
    }
    if (sql_is_correlated(s)) {
        keep_subquery(p, s);
    } else {
        // Of a scalar subquery with an order, only the first row is needed.
        if (x->kind == EXPR_SUBQUERY && s->n_order > 0 && use_of(p, s)->count == 1 &&
            s->limit == NULL)
            s->limit = literal(p, 1);
        use_of(p, s)->count++;
        planner_flatten(p, s);
        s->n_order = x->kind == EXPR_SUBQUERY ? s->n_order : 0;
    }
    if (x->kind == EXPR_SUBQUERY && p->rc == 0)
        planner_order_totally(p, s);
    return false;
}

// Stores the part's uncorrelated derived tables, and cuts its subqueries. `flat` is false for a
// part of a correlated subquery.
static void cut_inputs(struct planner *p, struct sql_select *s, struct sql_core *c, bool flat)
{
    struct sql_visitor v = {.expr = cut_subquery, .ctx = p};

    for (int i = 0; i < c->n_from && p->rc == 0; i++) {
        struct sql_from *f = c->from[i];

        if (f->kind != FROM_SELECT)
            continue;
        if (flat || !sql_is_correlated(f->select))
            store_item(p, s, c, i);
        else
            keep_subquery(p, f->select);
    }
    for (int i = 0; i < c->n_from; i++) {
        sql_walk_expr(&v, c->from[i]->on);
        for (int k = 0; k < c->from[i]->n_args; k++)
            sql_walk_expr(&v, c->from[i]->args[k]);
    }
    for (int i = 0; i < c->n_results; i++)
        sql_walk_expr(&v, c->results[i].expr);
    sql_walk_expr(&v, c->where);
    for (int i = 0; i < c->n_group; i++)
        sql_walk_expr(&v, c->group[i]);
    sql_walk_expr(&v, c->having);
    for (int i = 0; i < s->n_order && s->n_parts == 1; i++)
        sql_walk_expr(&v, s->order[i].expr);
}

// --- set operations ---

// Returns a part that selects the first `n` columns of the compound of `parts`.
static struct sql_core *select_from_parts(struct planner *p, struct sql_core **parts, int n_parts,
                                          int n)
{
    struct sql_core *c = arena_zalloc(p->arena, sizeof *c);
    struct sql_from *f = planner_new_from(p, "the compound select");

    f->select = arena_zalloc(p->arena, sizeof *f->select);
    *f->select = (struct sql_select){.parts = parts, .n_parts = n_parts};
    for (int i = 0; i < parts[0]->n_results; i++)
        PLANNER_APPEND(p, f->columns, f->n_columns, parts[0]->results[i].name);
    PLANNER_APPEND(p, c->from, c->n_from, f);
    for (int i = 0; i < n; i++)
        PLANNER_APPEND(p, c->results, c->n_results,
                       ((struct sql_result){sql_expr_column(p->arena, f, i), f->columns[i]}));
    return c;
}

// Returns the condition that a group has rows, or none, from one part of a compound.
static struct sql_expr *has_rows_of(struct planner *p, struct sql_from *f, int part, bool any)
{
    struct sql_expr *count = sql_expr_new(p->arena, EXPR_CALL, "count", NULL, 0);

    count->aggregate = true;
    count->filter = sql_expr_binary(p->arena, "=", sql_expr_column(p->arena, f, f->n_columns - 1),
                                    literal(p, part));
    return sql_expr_binary(p->arena, any ? ">" : "=", count, literal(p, 0));
}

// Replaces the first `n` parts, of which the last removes duplicates, by one that groups them.
static void group_parts(struct planner *p, struct sql_select *s, int n)
{
    static const char *const names[] = {
        [SET_UNION] = "union", [SET_INTERSECT] = "intersect", [SET_EXCEPT] = "except"};
    struct sql_core **parts = planner_grow(p, s->parts, n, sizeof(struct sql_core *)), *c;
    int width = parts[0]->n_results;
    bool counted = false;

    for (int i = 1; i < n; i++)
        counted |= parts[i]->op == SET_INTERSECT || parts[i]->op == SET_EXCEPT;
    for (int i = 0; i < n; i++) {
        for (int k = 0; k < width; k++)
            planner_check_spelling(p, parts[i]->results[k].expr, names[parts[n - 1]->op]);
        if (counted)
            PLANNER_APPEND(p, parts[i]->results, parts[i]->n_results,
                           ((struct sql_result){literal(p, i), "part"}));
    }
    c = select_from_parts(p, parts, n, width);
    c->aggregated = true;
    for (int k = 0; k < width; k++)
        PLANNER_APPEND(p, c->group, c->n_group, c->results[k].expr);
    for (int i = 0; i < n; i++) {
        enum sql_set_op op = i > 0 ? parts[i]->op : SET_UNION;

        if (counted)
            c->having =
                sql_expr_binary(p->arena, op == SET_INTERSECT || op == SET_EXCEPT ? "and" : "or",
                                c->having, has_rows_of(p, c->from[0], i, op != SET_EXCEPT));
        parts[i]->op = SET_UNION_ALL;
        parts[i]->distinct = false;
    }
    s->parts += n - 1;
    s->n_parts -= n - 1;
    s->parts[0] = c;
}

// Moves a compound into a derived table, so that its ORDER BY and LIMIT apply to a single part.
static void wrap_compound(struct planner *p, struct sql_select *s)
{
    const struct sql_core *first = s->parts[0];
    struct sql_core *c = select_from_parts(p, s->parts, s->n_parts, first->n_results);

    for (int i = 0; i < s->n_order; i++) {
        struct sql_order_term *term = &s->order[i];
        struct sql_expr *x;

        if (term->result < 0) {
            planner_unsupported(p, "an expression in the order by of a compound select");
            return;
        }
        x = c->results[term->result].expr;
        if (term->expr->kind == EXPR_COLLATE)
            x = sql_expr_new(p->arena, EXPR_COLLATE, term->expr->op, &x, 1);
        term->expr = x;
    }
    s->n_parts = 0;
    PLANNER_APPEND(p, s->parts, s->n_parts, c);
}

// --- DISTINCT and LIMIT ---

static void group_distinct(struct planner *p, struct sql_select *s, struct sql_core *c)
{
    for (int i = 0; i < c->n_results; i++) {
        planner_check_spelling(p, c->results[i].expr, "distinct");
        PLANNER_APPEND(p, c->group, c->n_group, c->results[i].expr);
    }
    c->distinct = false;
    if (p->rc == 0)
        planner_group(p, s, c);
}

static void keep_first_rows(struct planner *p, struct sql_select *s)
{
    struct sql_core *c = s->parts[0];
    struct sql_expr *number = sql_expr_new(p->arena, EXPR_CALL, "row_number", NULL, 0);
    const struct sql_expr *limit = s->limit;
    bool negative = limit->kind == EXPR_UNARY && strcmp(limit->op, "-") == 0;
    struct sql_expr *offset = s->offset;
    int64_t n, skipped = planner_offset(p, s);

    s->limit = s->offset = NULL;
    if (!integer_of(negative ? limit->args[0] : limit, &n)) {
        planner_refuse(p, "the limit of a materialized view must be an integer, as in limit 10");
        return;
    }
    if ((negative && n > 0) || __builtin_add_overflow(n, skipped, &n))
        n = PLANNER_ALL_ROWS;
    if (n == PLANNER_ALL_ROWS && skipped == 0)
        return;
    if (n == PLANNER_ALL_ROWS && !planner_may_scan(p, c))
        planner_refuse(p, "a change would scan all rows: the offset has no limit. Add one, or set "
                          "full_scan = true");
    number->over = arena_zalloc(p->arena, sizeof *number->over);
    *number->over = (struct sql_over){.order = s->order, .n_order = s->n_order};
    s->n_order = 0;
    PLANNER_APPEND(p, s->order, s->n_order, ((struct sql_order_term){number, .result = -1}));
    planner_partition(p, s, c, n);
    if (p->rc == 0 && skipped > 0)
        c->where = sql_expr_binary(p->arena, ">", s->order[0].expr, offset);
}

// Makes the terms independent of the result columns, which may change. Constants order nothing.
static void detach_order(struct sql_select *s)
{
    int n = 0;

    for (int i = 0; i < s->n_order; i++) {
        s->order[i].result = -1;
        if (s->order[i].expr->kind != EXPR_LITERAL)
            s->order[n++] = s->order[i];
    }
    s->n_order = n;
}

static void flatten_part(struct planner *p, struct sql_select *s, struct sql_core *c)
{
    cut_inputs(p, s, c, true);
    if (p->rc == 0 && c->aggregated)
        planner_group(p, s, c);
    if (p->rc == 0 && c->windowed)
        planner_partition(p, s, c, use_of(p, s)->top);
    if (p->rc == 0 && c->distinct)
        group_distinct(p, s, c);
}

void planner_flatten(struct planner *p, struct sql_select *s)
{
    int n = s->n_parts;

    if (n > 1 && (s->n_order > 0 || s->limit != NULL))
        wrap_compound(p, s);
    for (n = s->n_parts; n > 1 && s->parts[n - 1]->op == SET_UNION_ALL;)
        n--;
    if (n > 1)
        group_parts(p, s, n);
    detach_order(s);
    for (int i = 0; i < s->n_parts && p->rc == 0; i++)
        flatten_part(p, s, s->parts[i]);
    if (p->rc == 0 && s->n_parts == 1 && s->n_order == 0) {
        struct planner_terms given = planner_input_order(p, s->parts[0]);

        s->order = planner_grow(p, given.items, given.n, sizeof *given.items);
        s->n_order = given.n;
    }
    if (p->rc == 0 && s->limit != NULL)
        keep_first_rows(p, s);
}
