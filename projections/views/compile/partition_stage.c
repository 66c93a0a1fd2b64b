// SPDX-License-Identifier: Apache-2.0
//
// Window functions by partial recomputation: the partitions that changed rows belong to, before
// and after the change, are computed again. For a top-N, only the first N rows of each are read
// from an index on (partition, order), and only those are stored. With rank or dense_rank,
// their peers are too.
//
// The stage's table has the input columns that the query above it needs, the input's primary key,
// which is its own too, and then the values of the window functions.
#include <inttypes.h>
#include <string.h>

#include "projections/views/compile/view_planner.h"
#include "runtime/db/db_query.h"

// The prefix of the columns of the batch, which share a scope with those of the input.
#define UNIT "_leat_partition_"
#define PEER "_leat_peer_" // the same for the values of a rank's ORDER BY

struct partitioning {
    struct planner *planner;
    struct sql_core *core;
    int64_t top;
    struct projection copied, calls; // the columns of the stage
    struct sql_expr **keys;          // the terms of PARTITION BY that all calls have
    int n_keys;
    struct planner_terms ties; // the order of rows that tie
    bool ties_open;            // a call's own ORDER BY cannot include `ties`, but needs them
    struct view_stage *stage;
};

// --- analysis ---

static bool contains(struct sql_expr *const *list, int n, const struct sql_expr *x)
{
    for (int i = 0; i < n; i++)
        if (sql_expr_equal(list[i], x))
            return true;
    return false;
}

struct partition_search {
    const struct sql_expr *term;
    bool found;
};

static bool note_partition(struct sql_visitor *v, struct sql_expr *x)
{
    struct partition_search *search = v->ctx;

    search->found |=
        x->over != NULL && contains(x->over->partition, x->over->n_partition, search->term);
    return x->select == NULL;
}

// Tests whether `x` is a result and a term of PARTITION BY. It is then stored, so that the view's
// key can be traced to the partition.
static bool is_selected_partition(struct sql_core *c, const struct sql_expr *x)
{
    struct partition_search search = {.term = x};
    struct sql_visitor v = {.expr = note_partition, .ctx = &search};
    bool selected = false;

    for (int i = 0; i < c->n_results; i++)
        selected |= c->results[i].expr == x;
    for (int i = 0; i < c->n_results && selected; i++)
        sql_walk_expr(&v, c->results[i].expr);
    return search.found && x->kind != EXPR_LITERAL;
}

static struct sql_expr *replace_windowed(struct planner_copier *k, struct sql_expr *x)
{
    struct partitioning *w = k->ctx;

    if (x->over != NULL && k->depth == 0)
        return projection_add(w->planner, &w->calls, x);
    if (x->kind == EXPR_COLUMN ? planner_reads(w->core, x->from)
                               : is_selected_partition(w->core, x))
        return projection_add(w->planner, &w->copied, x);
    return NULL;
}

static void find_keys(struct partitioning *w)
{
    const struct sql_over *first = w->calls.exprs[0]->over;

    w->n_keys = 0;
    for (int i = 0; i < first->n_partition; i++) {
        struct sql_expr *x = first->partition[i];
        bool common = x->kind != EXPR_LITERAL && !contains(w->keys, w->n_keys, x);

        for (int k = 1; k < w->calls.n; k++)
            common &= contains(w->calls.exprs[k]->over->partition,
                               w->calls.exprs[k]->over->n_partition, x);
        if (common)
            PLANNER_APPEND(w->planner, w->keys, w->n_keys, x);
    }
}

static bool can_read_directly(const struct partitioning *w)
{
    const struct sql_core *c = w->core;
    const struct sql_over *first = w->calls.exprs[0]->over;
    bool can = c->n_from == 1 && c->from[0]->kind == FROM_TABLE && planner_is_indexable(c->where);

    for (int i = 0; i < w->n_keys; i++)
        can &= w->keys[i]->kind == EXPR_COLUMN;
    for (int i = 0; i < w->copied.n; i++)
        can &= w->copied.exprs[i]->kind == EXPR_COLUMN;
    for (int i = 0; i < w->calls.n; i++)
        can &= planner_is_local(w->calls.exprs[i]);
    for (int i = 0; i < first->n_order && w->top != PLANNER_ALL_ROWS; i++)
        can &= planner_is_indexable(first->order[i].expr);
    return can;
}

static struct sql_expr *push_call(struct planner *p, struct projection *input,
                                  const struct sql_expr *original)
{
    struct sql_over *over = planner_grow(p, original->over, 1, sizeof *over);
    struct sql_expr bare = *original, *call;

    bare.over = NULL;
    call = projection_add_leaves(p, input, &bare);
    call->over = over;
    over->partition =
        planner_grow(p, over->partition, over->n_partition, sizeof(struct sql_expr *));
    over->order = planner_grow(p, over->order, over->n_order, sizeof *over->order);
    for (int i = 0; i < over->n_partition; i++)
        if (over->partition[i]->kind != EXPR_LITERAL)
            over->partition[i] = projection_add(p, input, over->partition[i]);
    for (int i = 0; i < over->n_order; i++)
        over->order[i].expr = projection_add(p, input, over->order[i].expr);
    return call;
}

static void store_input(struct partitioning *w)
{
    struct planner *p = w->planner;
    struct projection input = {.from = planner_new_from(p, w->copied.from->label)};

    for (int i = 0; i < w->copied.n; i++)
        w->copied.exprs[i] = projection_add(p, &input, w->copied.exprs[i]);
    for (int i = 0; i < w->calls.n; i++)
        w->calls.exprs[i] = push_call(p, &input, w->calls.exprs[i]);
    projection_store(p, &input, w->core);
    find_keys(w);
}

bool planner_is_ranking(const struct sql_expr *call)
{
    return strcmp(call->op, "row_number") == 0 || strcmp(call->op, "rank") == 0 ||
           strcmp(call->op, "dense_rank") == 0;
}

static void break_ties(struct partitioning *w)
{
    planner_add_row_order(w->planner, &w->ties, w->core);
    for (int i = 0; i < w->calls.n; i++) {
        struct sql_expr *call = planner_grow(w->planner, w->calls.exprs[i], 1, sizeof *call);

        if (!planner_order_window(w->planner, call, w->ties) && !planner_is_ranking(call))
            w->ties_open = true;
        w->calls.exprs[i] = call;
    }
}

// --- the table ---

// Returns the stage's column for a column of the input, and adds it if necessary.
static int copy_of(struct partitioning *w, struct sql_expr *x)
{
    (void)projection_add(w->planner, &w->copied, x);
    return projection_find(&w->copied, x);
}

static void define_table(struct partitioning *w)
{
    struct planner *p = w->planner;
    struct view_stage *s = w->stage;
    struct sql_from *input = w->core->from[0];

    for (int i = 0; i < w->n_keys; i++)
        (void)copy_of(w, w->keys[i]);
    for (int i = 0; i < input->table->n_pk; i++) {
        int column = copy_of(w, sql_expr_column(p->arena, input, input->table->pk[i]));
        PLANNER_APPEND(p, s->pk, s->n_pk, column);
    }
    s->n_columns = w->copied.n + w->calls.n;
    s->columns = arena_zalloc(p->arena, (size_t)s->n_columns * sizeof *s->columns);
    for (int i = 0; i < s->n_columns; i++) {
        const struct sql_expr *x =
            i < w->copied.n ? w->copied.exprs[i] : w->calls.exprs[i - w->copied.n];

        s->columns[i] = planner_column(p, x, s->columns, i);
        if (i >= w->copied.n && planner_is_ranking(x)) {
            s->columns[i].storage = "INTEGER";
            s->columns[i].not_null = true;
        }
    }
}

// A row_number is unique within its partition, if the stage has the partition's columns.
static struct row_facts *facts_of(struct partitioning *w)
{
    struct planner *p = w->planner;
    struct row_facts *facts = arena_zalloc(p->arena, sizeof *facts);
    int *base = arena_alloc(p->arena, (size_t)w->stage->n_columns * sizeof *base);
    struct row_key *keys = NULL;

    for (int i = 0; i < w->stage->n_columns; i++)
        base[i] = i < w->copied.n ? w->copied.exprs[i]->column : -1;
    for (int i = 0; i < w->calls.n; i++) {
        const struct sql_over *over = w->calls.exprs[i]->over;
        bool unique = strcmp(w->calls.exprs[i]->op, "row_number") == 0;
        int *columns = NULL, n = 0;

        for (int k = 0; k < over->n_partition; k++) {
            int column = projection_find(&w->copied, over->partition[k]);

            if (column >= 0)
                PLANNER_APPEND(p, columns, n, column);
            unique &= column >= 0 || over->partition[k]->kind == EXPR_LITERAL;
        }
        if (w->top != 1) // otherwise each partition has one row
            PLANNER_APPEND(p, columns, n, w->copied.n + i);
        if (unique)
            PLANNER_APPEND(p, keys, facts->n_keys, ((struct row_key){columns, n}));
    }
    facts->keys = keys;
    facts->base = w->core->from[0]->table;
    facts->base_columns = base;
    return facts;
}

// --- SQL ---

static const char *joined(struct partitioning *w, const char *list, const char *separator,
                          const char *item)
{
    return list[0] == '\0' ? item
                           : arena_printf(w->planner->arena, "%s%s%s", list, separator, item);
}

static const char *sql_of(struct partitioning *w, const struct sql_expr *x)
{
    return planner_sql(w->planner, x, w->stage);
}

static const char *stage_column(struct partitioning *w, int i)
{
    return db_quoted(w->stage->columns[i].name, w->planner->arena);
}

// Returns the partition's columns in the input, or in the stage's table.
static const char *key_list(struct partitioning *w, bool stored)
{
    const char *list = "";

    for (int i = 0; i < w->n_keys; i++)
        list = joined(w, list, ", ",
                      stored ? stage_column(w, copy_of(w, w->keys[i])) : sql_of(w, w->keys[i]));
    return list;
}

// Returns the condition that a row of the input, or of the stage's table, is in the batch's unit.
// The plus sign removes the unit's affinity, which could rule the index out.
static const char *in_unit(struct partitioning *w, bool stored)
{
    const char *condition = stored || w->core->where == NULL ? "" : sql_of(w, w->core->where);

    for (int i = 0; i < w->n_keys; i++) {
        const char *key = stored ? stage_column(w, copy_of(w, w->keys[i])) : sql_of(w, w->keys[i]);

        condition = joined(w, condition, " AND ",
                           arena_printf(w->planner->arena, "%s IS +" UNIT "%d", key, i));
    }
    return condition[0] != '\0' ? condition : "1";
}

// An index cannot have NULLS FIRST or NULLS LAST, so they become a term of their own.
static bool moves_nulls(const struct sql_order_term *term)
{
    return term->nulls != NULL && (term->nulls[0] == 'f') == term->descending;
}

static const char *order_list(struct partitioning *w, const struct sql_order_term *terms, int n)
{
    struct arena *a = w->planner->arena;
    const char *list = "";

    for (int i = 0; i < n; i++) {
        const char *x = sql_of(w, terms[i].expr), *way = terms[i].descending ? " DESC" : "";

        if (moves_nulls(&terms[i]))
            list = joined(w, list, ", ", arena_printf(a, "(%s IS NULL)%s", x, way));
        list = joined(w, list, ", ", arena_printf(a, "%s%s", x, way));
    }
    return list;
}

// Returns the order within a partition, without repeated terms. SQLite 3.40 finds no rows for
// (a, b) IN (SELECT ...) through an index that has a column twice.
static struct planner_terms top_terms(struct partitioning *w)
{
    const struct sql_over *over = w->calls.exprs[0]->over;
    struct planner_terms terms = {0};

    for (int i = 0; i < over->n_order; i++) {
        bool repeats = contains(w->keys, w->n_keys, over->order[i].expr);

        for (int k = 0; k < i; k++)
            repeats = repeats || sql_expr_equal(over->order[k].expr, over->order[i].expr);
        if (!repeats)
            PLANNER_APPEND(w->planner, terms.items, terms.n, over->order[i]);
    }
    return terms;
}

static const char *top_order(struct partitioning *w)
{
    struct planner_terms terms = top_terms(w);

    return order_list(w, terms.items, terms.n);
}

static bool has_peers(const struct partitioning *w)
{
    return strcmp(w->calls.exprs[0]->op, "row_number") != 0;
}

// Returns a FROM and WHERE for the rows of one partition that have one of its first N values.
static const char *first_peers(struct partitioning *w, const char *input)
{
    struct arena *a = w->planner->arena;
    struct planner_terms terms = top_terms(w);
    const char *values = "", *unit = in_unit(w, false), *is_peer = unit;
    bool is_dense = strcmp(w->calls.exprs[0]->op, "dense_rank") == 0;

    for (int i = 0; i < terms.n; i++) {
        const char *x = sql_of(w, terms.items[i].expr);

        values = joined(w, values, ", ", arena_printf(a, "%s AS " PEER "%d", x, i));
        if (moves_nulls(&terms.items[i]))
            is_peer = arena_printf(a, "%s AND (%s IS NULL) = (" PEER "%d IS NULL)", is_peer, x, i);
        is_peer = arena_printf(a, "%s AND %s IS +" PEER "%d", is_peer, x, i);
    }
    return arena_printf(
        a,
        "(SELECT DISTINCT * FROM (SELECT %s%s FROM %s WHERE %s ORDER BY %s LIMIT %" PRId64
        ")) CROSS JOIN %s WHERE %s",
        is_dense ? "DISTINCT " : "", values, input, unit, top_order(w), w->top, input, is_peer);
}

// Returns a FROM and WHERE for the input rows of the batch's partitions.
static const char *rows_of_units(struct partitioning *w, const char *units)
{
    struct arena *a = w->planner->arena;
    const struct jobtable *t = w->core->from[0]->table;
    const char *input = db_quoted(t->name, a), *condition = in_unit(w, false), *pk = "", *order;

    if (w->top == PLANNER_ALL_ROWS)
        return arena_printf(a, "%s CROSS JOIN %s WHERE %s", units, input, condition);
    for (int i = 0; i < t->n_pk; i++)
        pk = joined(w, pk, ", ", db_quoted(t->pk_names[i], a));
    if (has_peers(w))
        return arena_printf(a, "%s CROSS JOIN %s WHERE (%s) IN (SELECT %s FROM %s)", units, input,
                            pk, pk, first_peers(w, input));
    order = top_order(w);
    return arena_printf(
        a, "%s CROSS JOIN %s WHERE (%s) IN (SELECT %s FROM %s WHERE %s%s%s LIMIT %" PRId64 ")",
        units, input, pk, pk, input, condition, order[0] != '\0' ? " ORDER BY " : "", order,
        w->top);
}

static const char *select_sql(struct partitioning *w, const char *units)
{
    struct arena *a = w->planner->arena;
    const char *results = "", *rows = rows_of_units(w, units), *used = "", *ties;

    for (int i = 0; i < w->copied.n; i++)
        results = joined(w, results, ", ", sql_of(w, w->copied.exprs[i]));
    for (int i = 0; i < w->calls.n; i++)
        results = joined(w, results, ", ", sql_of(w, w->calls.exprs[i]));
    if (!w->ties_open)
        return arena_printf(a, "SELECT %s FROM %s", results, rows);
    // Peers keep the order in which they are read. The LIMIT stops SQLite from dropping that order.
    ties = order_list(w, w->ties.items, w->ties.n);
    for (int i = 0; i < w->stage->inputs[0].n_columns; i++)
        used = joined(w, used, ", ", db_quoted(w->stage->inputs[0].columns[i], a));
    return arena_printf(a, "SELECT %s FROM (SELECT %s FROM %s ORDER BY %s LIMIT -1)", results, used,
                        rows, ties);
}

static void define_unit(struct partitioning *w, struct view_pass *pass)
{
    struct arena *a = w->planner->arena;

    pass->n_unit = w->n_keys > 0 ? w->n_keys : 1;
    pass->unit = arena_zalloc(a, (size_t)pass->n_unit * sizeof *pass->unit);
    pass->label = w->n_keys > 0 ? "" : "all rows";
    for (int i = 0; i < w->n_keys; i++) {
        pass->unit[i] = w->stage->columns[copy_of(w, w->keys[i])];
        pass->label = joined(w, pass->label, ", ", pass->unit[i].name);
    }
    for (int i = 0; i < pass->n_unit; i++)
        pass->unit[i].name = arena_printf(a, UNIT "%d", i);
    if (w->n_keys > 0)
        pass->label = arena_printf(a, "partition (%s)", pass->label);
}

static void define_pass(struct partitioning *w)
{
    struct arena *a = w->planner->arena;
    struct view_stage *s = w->stage;
    struct view_pass *pass = arena_zalloc(a, sizeof *pass);
    const char *input = w->core->from[0]->table->name, *table = db_quoted(s->table, a);
    const char *keys = w->n_keys > 0 ? key_list(w, false) : "0", *pk = "", *units;
    const char *filter = w->core->where != NULL ? sql_of(w, w->core->where) : "1";

    define_unit(w, pass);
    pass->batch = arena_printf(a, "_leat_batch_%s", s->table);
    // Different units, such as 'a' and 'A', can name one partition.
    units = arena_printf(a, "(SELECT DISTINCT * FROM %s)", db_quoted(pass->batch, a));
    pass->finds = arena_zalloc(a, sizeof *pass->finds);
    pass->n_finds = 1;
    pass->finds->input = input;
    pass->finds->sql =
        arena_printf(a, "SELECT %s FROM %s WHERE %s", keys,
                     db_quoted(arena_printf(a, VIEW_IMAGES_PREFIX "%s", input), a), filter);
    pass->find_all =
        arena_printf(a, "SELECT DISTINCT %s FROM %s WHERE %s", keys, db_quoted(input, a), filter);
    pass->stored_units = arena_printf(a, "SELECT DISTINCT %s FROM %s",
                                      w->n_keys > 0 ? key_list(w, true) : "0", table);
    pass->select = select_sql(w, units);
    for (int i = 0; i < s->n_pk; i++)
        pk = joined(w, pk, ", ", stage_column(w, s->pk[i]));
    pass->stored = arena_printf(a, "SELECT %s FROM %s CROSS JOIN %s WHERE %s", pk, units, table,
                                in_unit(w, true));
    s->passes = pass;
    s->n_passes = 1;
}

// Tests whether the partition's columns are the first ones of the primary key.
static bool pk_has_partitions(const struct partitioning *w)
{
    for (int i = 0; i < w->n_keys; i++) {
        int position = w->keys[i]->from->table->columns[w->keys[i]->column].pk;

        if (position == 0 || position > w->n_keys)
            return false;
    }
    return true;
}

static void define_indexes(struct partitioning *w)
{
    struct arena *a = w->planner->arena;
    const char *input = w->core->from[0]->table->name, *filter = sql_of(w, w->core->where);
    const char *order = w->top != PLANNER_ALL_ROWS ? top_order(w) : "";

    if (order[0] != '\0')
        view_stage_add_index(w->stage, a, input, joined(w, key_list(w, false), ", ", order),
                             filter);
    else if (!pk_has_partitions(w))
        view_stage_add_index(w->stage, a, input, key_list(w, false), filter);
    if (!pk_has_partitions(w))
        view_stage_add_index(w->stage, a, w->stage->table, key_list(w, true), NULL);
}

static const struct jobtable *add_stage(struct partitioning *w)
{
    struct planner *p = w->planner;

    w->stage = arena_zalloc(p->arena, sizeof *w->stage);
    w->stage->kind = VIEW_STAGE_PARTITION;
    w->stage->table = planner_stage_name(p);
    w->stage->work = w->top != PLANNER_ALL_ROWS
                         ? arena_printf(p->arena, "the first %" PRId64 " %s%s", w->top,
                                        has_peers(w) ? "rank" : "row", w->top == 1 ? "" : "s")
                     : w->n_keys > 0 ? "the partition"
                                     : "the whole table";
    break_ties(w);
    define_table(w);
    define_pass(w);
    define_indexes(w);
    return planner_add_stage(p, w->stage, facts_of(w));
}

// Tests whether an index can have the order of a rank. A row stage is not added for that alone,
// since an error in the data would then leave out a row, where level 1 leaves out its partition.
static bool can_index_ranks(struct partitioning *w)
{
    struct partitioning whole = *w;

    whole.top = PLANNER_ALL_ROWS;
    return top_terms(w).n > 0 && !planner_uses_own_collation(w->calls.exprs[0]) &&
           !planner_uses_own_collation(w->core->where) &&
           can_read_directly(w) == can_read_directly(&whole);
}

static const char *describe_rereads(const struct partitioning *w)
{
    const struct sql_expr *cause = w->calls.exprs[0];

    for (int i = 1; i < w->calls.n && planner_is_ranking(cause); i++)
        cause = w->calls.exprs[i];
    return arena_printf(
        w->planner->arena, "%s() reads its whole partition again for each change. %s", cause->op,
        planner_is_ranking(cause)
            ? "Use one ranking, ordered by columns, and limit it with <= N in an outer select"
            : "Compute it in the query");
}

void planner_partition(struct planner *p, struct sql_select *s, struct sql_core *c, int64_t top)
{
    const char *label = c->n_from > 0 ? c->from[0]->label : "the rows";
    struct sql_from *rows = planner_new_from(p, label);
    struct partitioning w = {
        .planner = p, .core = c, .top = top, .copied.from = rows, .calls.from = rows};
    struct planner_copier k = {.planner = p, .replace = replace_windowed, .ctx = &w};
    struct sql_core outputs = *c;

    c->windowed = false;
    planner_copy_outputs(&k, s, &outputs);
    if (w.calls.n == 0) { // the only call was in an ORDER BY that has been dropped
        s->n_order = 0;
        return;
    }
    c->results = outputs.results;
    find_keys(&w);
    if (top != PLANNER_ALL_ROWS && has_peers(&w)) {
        top = can_index_ranks(&w) ? top : PLANNER_ALL_ROWS;
        w.top = top != PLANNER_ALL_ROWS && planner_has_level_2() ? top : PLANNER_ALL_ROWS;
        p->out->needs_level_2 |= w.n_keys == 0 && !planner_may_scan(p, c);
    }
    if (w.n_keys == 0 && top == PLANNER_ALL_ROWS && !planner_may_scan(p, c))
        planner_refuse(p, "a change to %s would scan it: %s. Add one, or set full_scan = true",
                       label,
                       w.calls.n > 1 ? "the window functions have no common partition by"
                                     : "the window function has no partition by");
    if (p->rc == 0 && !can_read_directly(&w))
        store_input(&w);
    if (p->rc < 0)
        return;
    planner_read_table(p, rows, add_stage(&w));
    if (top == PLANNER_ALL_ROWS && !planner_may_scan(p, c))
        w.stage->rereads = describe_rereads(&w);
    if (planner_may_scan(p, c) || (w.n_keys == 0 && top != PLANNER_ALL_ROWS && !has_peers(&w)))
        PLANNER_APPEND(p, p->bounded, p->n_bounded, rows->table);
    projection_bind(&w.copied, 0);
    projection_bind(&w.calls, w.copied.n);
    c->where = NULL;
    c->n_from = 0;
    PLANNER_APPEND(p, c->from, c->n_from, rows);
}
