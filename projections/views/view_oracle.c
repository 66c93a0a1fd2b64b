// SPDX-License-Identifier: Apache-2.0
//
// Compares two results row by row, after SQLite has sorted both by the view's key, or by all
// columns if the key is hidden. To find out whether the order of rows matters to the plain SQL,
// ties are broken by random() in several runs.
#include "projections/views/view_oracle.h"

#include <math.h>

#include "projections/jobfile_internal.h"
#include "projections/sql/sql_fence.h"
#include "projections/sql/stored_views.h"
#include "projections/sql/sql_tree.h"
#include "projections/sql/sql_types.h"
#include "projections/deploy/view_upgrade.h"
#include "projections/views/compile/view_compile.h"
#include "projections/views/view_exact_sum.h"
#include "projections/views/view_refresh.h"
#include "runtime/base/array.h"
#include "runtime/base/plural.h"
#include "runtime/base/formats.h"
#include "runtime/db/db_query.h"

enum { SHUFFLES = 40, ROW_TEXT_MAX = 150 };

#define FLOAT_TOLERANCE 1e-9

struct result {
    struct value *cells; // row by row, as they are stored
    size_t n_cells, cap;
};

struct oracle {
    struct jobfile *jf; // NULL if a file is checked
    struct db *db;
    const struct ddl *ddl;
    const struct jobtable *table; // the view as readers see it
    const char *reference;        // its plain SQL; depends_on_order makes the sums exact
    size_t width;
    struct arena arena;
    struct result stored, plain;
    bool joins_rows;  // an aggregate lists its rows, in an open order
    bool is_shuffled; // random() has been added to an order
    bool open_ties;   // there may be ties that random() cannot break
};

// --- results ---

static const char *sorted(struct oracle *o, const char *select)
{
    struct buf sql = BUF_EMPTY;

    select = (const char *)sql_fence(bytes_str(select), true, &o->arena).p;
    select = (const char *)stored_views_supply(o->ddl, bytes_str(select), &o->arena).p;
    buf_printf(&sql, "SELECT * FROM (%s\n)", select);
    for (int i = 0; i < o->table->n_pk; i++)
        buf_printf(&sql, "%s%d COLLATE BINARY", i > 0 ? ", " : " ORDER BY ", o->table->pk[i] + 1);
    for (size_t i = 0; i < o->width && o->table->view->key_kind == VIEW_KEY_HIDDEN; i++)
        buf_printf(&sql, "%s%zu COLLATE BINARY", i > 0 ? ", " : " ORDER BY ", i + 1);
    return arena_move_str(&o->arena, &sql);
}

static const char *stored_select(struct oracle *o)
{
    struct buf sql = BUF_EMPTY;

    for (size_t i = 0; i < o->width; i++)
        buf_printf(&sql, "%s%s", i > 0 ? ", " : "SELECT ",
                   db_quoted(o->table->columns[i].name, &o->arena));
    buf_printf(&sql, " FROM %s", db_quoted(o->table->name, &o->arena));
    return arena_move_str(&o->arena, &sql);
}

// Returns 0, or 1 if the statement fails on the data.
static int fetch(struct oracle *o, struct db *db, const char *select, struct result *out,
                 struct err *e)
{
    struct db_stmt *s;
    int rc = db_prepare(db, sorted(o, select), &s, e);

    out->n_cells = 0;
    if (rc != 0)
        return rc;
    while ((rc = db_next(s, e)) == 1)
        for (size_t i = 0; i < o->width; i++) {
            struct value v = cell_stored(s, (int)i);

            if (v.type == VALUE_TEXT || v.type == VALUE_BYTES)
                v.s = arena_copy(&o->arena, v.s);
            ARRAY_PUSH(out->cells, out->n_cells, out->cap, v);
        }
    db_stmt_free(s);
    return rc == LEAT_ESQL || rc == LEAT_ETOOBIG ? 1 : rc;
}

static bool is_permutation(struct bytes a, struct bytes b)
{
    int64_t counts[UINT8_MAX + 1] = {0};

    for (size_t i = 0; i < a.n; i++)
        counts[a.p[i]]++;
    for (size_t i = 0; i < b.n; i++)
        if (--counts[b.p[i]] < 0)
            return false;
    return a.n == b.n;
}

static bool cells_match(const struct value *a, const struct value *b, bool any_order)
{
    if (a->type == VALUE_INT && b->type == VALUE_INT)
        return a->i == b->i;
    if ((a->type == VALUE_INT || a->type == VALUE_FLOAT) &&
        (b->type == VALUE_INT || b->type == VALUE_FLOAT)) {
        double x = a->type == VALUE_INT ? (double)a->i : a->f;
        double y = b->type == VALUE_INT ? (double)b->i : b->f;

        return x == y || fabs(x - y) <= FLOAT_TOLERANCE * fmax(1, fmin(fabs(x), fabs(y)));
    }
    if (a->type != b->type || value_is_nil(a))
        return a->type == b->type;
    return bytes_eq(a->s, b->s) || (any_order && is_permutation(a->s, b->s));
}

static bool all_match(const struct value *a, const struct value *b, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (!cells_match(&a[i], &b[i], false))
            return false;
    return true;
}

static bool results_match(const struct result *a, const struct result *b)
{
    return a->n_cells == b->n_cells && all_match(a->cells, b->cells, a->n_cells);
}

enum comparison { RESULTS_EQUAL, RESULTS_DIFFER, RESULT_FAILS };

static int compare_rows(struct oracle *o, struct db_stmt *a, struct db_stmt *b, struct err *e)
{
    for (;;) {
        int in_a = db_next(a, e), in_b = in_a < 0 ? in_a : db_next(b, e);

        if (in_b < 0)
            return in_b == LEAT_ESQL || in_b == LEAT_ETOOBIG ? RESULT_FAILS : in_b;
        if (in_a == 0 || in_b == 0)
            return in_a == in_b ? RESULTS_EQUAL : RESULTS_DIFFER;
        for (int i = 0; i < (int)o->width; i++) {
            struct value x = cell_stored(a, i), y = cell_stored(b, i);

            if (!cells_match(&x, &y, o->joins_rows))
                return RESULTS_DIFFER;
        }
    }
}

// Compares a select with the plain SQL in constant memory. Returns an enum comparison, or an error.
static int compare_with_plain(struct oracle *o, const char *select, struct err *e)
{
    struct db_stmt *given = NULL, *plain = NULL;
    int rc = db_prepare(o->db, sorted(o, select), &given, e);

    if (rc == 0)
        rc = db_prepare(o->db, sorted(o, o->reference), &plain, e);
    if (rc == 0)
        rc = compare_rows(o, given, plain, e);
    db_stmt_free(given);
    db_stmt_free(plain);
    return rc;
}

// --- the message ---

static void append_row(struct oracle *o, const struct value *row, struct buf *out)
{
    struct buf text = BUF_EMPTY;

    for (size_t i = 0; i < o->width; i++) {
        struct value v = row[i];

        cell_decimal(&v, &o->table->columns[i]);
        buf_printf(&text, "%s%s=", i > 0 ? " " : "", o->table->columns[i].name);
        if (value_write_json(&v, &text, NULL) != 0)
            buf_append_str(&text, "?");
    }
    buf_append_cut(out, buf_bytes(&text), ROW_TEXT_MAX);
    buf_deinit(&text);
}

// Appends the first row of `a` that `b` lacks, if there is one.
static void append_unmatched(struct oracle *o, const char *label, const struct result *a,
                             const struct result *b, struct buf *out)
{
    for (size_t i = 0; i < a->n_cells; i += o->width) {
        bool found = i < b->n_cells && all_match(a->cells + i, b->cells + i, o->width);

        for (size_t k = 0; k < b->n_cells && !found; k += o->width)
            found = all_match(a->cells + i, b->cells + k, o->width);
        if (!found) {
            buf_printf(out, "\n  %s: ", label);
            append_row(o, a->cells + i, out);
            return;
        }
    }
}

static int report(struct oracle *o, const char *what, const struct result *expected, struct err *e)
{
    struct buf rows = BUF_EMPTY;

    append_unmatched(o, "missing", expected, &o->stored, &rows);
    append_unmatched(o, "unexpected", &o->stored, expected, &rows);
    return err_set(
        e, LEAT_ESTOPPED, "view %s differs from %s after commit %lld: %lld row%s, expected %zu%s",
        o->table->name, what, (long long)o->jf->commit_id, COUNTED(o->stored.n_cells / o->width),
        expected->n_cells / o->width, arena_move_str(&o->arena, &rows));
}

// --- open orders ---

static bool is_one_of(const char *name, const char *const *names, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return false;
}

static void add_random_term(struct oracle *o, struct sql_order_term **terms, int *n)
{
    struct sql_order_term *grown = arena_zalloc(&o->arena, ((size_t)*n + 1) * sizeof *grown);

    for (int i = 0; i < *n; i++)
        grown[i] = (*terms)[i];
    grown[(*n)++] = (struct sql_order_term){
        .expr = sql_expr_new(&o->arena, EXPR_CALL, "random", NULL, 0), .result = -1};
    *terms = grown;
    o->is_shuffled = true;
}

static void shuffle_rows(struct oracle *o, struct sql_select *s)
{
    if (s->n_parts > 1)
        o->open_ties = true;
    else
        add_random_term(o, &s->order, &s->n_order);
}

static void shuffle_window(struct oracle *o, struct sql_expr *x)
{
    static const char *const ranks[] = {"rank", "dense_rank", "percent_rank", "cume_dist"};
    static const char *const frameless[] = {"row_number", "ntile", "lag", "lead"};
    static const char *const picks[] = {"first_value", "last_value", "nth_value"};

    if (is_one_of(x->op, ranks, ARRAY_LEN(ranks)))
        return;
    if (x->over->counts_rows || is_one_of(x->op, frameless, ARRAY_LEN(frameless))) {
        struct sql_over *own = arena_alloc(&o->arena, sizeof *own); // calls may share a window

        *own = *x->over;
        own->frame = is_one_of(x->op, frameless, ARRAY_LEN(frameless)) ? NULL : own->frame;
        add_random_term(o, &own->order, &own->n_order);
        x->over = own;
    } else if (is_one_of(x->op, picks, ARRAY_LEN(picks))) {
        o->open_ties = true; // another term would change which rows are peers
    }
}

static bool shuffle_expr(struct sql_visitor *v, struct sql_expr *x)
{
    static const char *const lists[] = {"group_concat", "json_group_array", "json_group_object"};
    static const char *const extremes[] = {"min", "max"};
    struct oracle *o = v->ctx;

    if (x->aggregate && is_one_of(x->op, extremes, ARRAY_LEN(extremes)) &&
        sql_expr_collation(x->args[0]) != NULL)
        o->open_ties = true; // equal texts can be spelled differently
    if (x->kind == EXPR_SUBQUERY && !x->select->parts[0]->aggregated)
        shuffle_rows(o, x->select); // its first row is the value
    if (x->kind == EXPR_CALL && is_one_of(x->op, lists, ARRAY_LEN(lists)))
        o->joins_rows = true;
    if (x->kind == EXPR_CALL && x->over != NULL)
        shuffle_window(o, x);
    return true;
}

static bool shuffle_select(struct sql_visitor *v, struct sql_select *s)
{
    if (s->limit != NULL)
        shuffle_rows(v->ctx, s);
    return true;
}

// Replaces sum, total and avg by the exact functions that views use.
static bool make_exact(struct sql_visitor *v, struct sql_expr *x)
{
    static const char *const exact[][2] = {
        {"sum", VIEW_FN_SUM}, {"total", VIEW_FN_TOTAL}, {"avg", VIEW_FN_AVG}};

    (void)v;
    for (size_t i = 0; i < ARRAY_LEN(exact) && x->aggregate; i++)
        if (strcmp(x->op, exact[i][0]) == 0)
            x->op = exact[i][1];
    return true;
}

// Returns 1 if an open order can explain the difference between the view and its plain SQL, or 0.
static int depends_on_order(struct oracle *o, struct err *e)
{
    struct sql_request q = {
        .db = o->db, .ddl = o->ddl, .sql = bytes_str(o->table->view->plain_sql)};
    struct sql_visitor v = {.expr = shuffle_expr, .select = shuffle_select, .ctx = o};
    struct sql_select *select;
    int rc = sql_tree_parse(&q, NULL, 0, &o->arena, &select, e);

    if (rc != 0)
        return rc;
    sql_walk_select(&(struct sql_visitor){.expr = make_exact}, select);
    // The rounding errors of SQLite's own sums depend on the order too.
    o->reference = sql_select_text(select, &o->arena);
    sql_walk_select(&v, select);
    // Rows that are sorted by a list whose own order is open cannot be paired.
    o->open_ties |= o->joins_rows && o->table->view->key_kind == VIEW_KEY_HIDDEN;
    if (o->open_ties || compare_with_plain(o, stored_select(o), e) == RESULTS_EQUAL)
        return 1;

    const char *shuffled = sql_select_text(select, &o->arena);
    for (int i = 0; i < SHUFFLES && o->is_shuffled && rc == RESULTS_EQUAL; i++)
        rc = compare_with_plain(o, shuffled, e);
    return rc < 0 ? rc : rc != RESULTS_EQUAL;
}

static int compare_with_build(struct oracle *o, struct err *e)
{
    const struct view_compiled *view = o->table->view;
    struct result built = {0};
    struct store *copy = NULL;
    int rc = jobfile_copy(&copy, &o->jf->store, e);

    if (rc != 0)
        return rc;
    struct jobfile *jf = jobfile_of(copy);
    rc = copy->ops->begin(copy, o->jf->now, e);
    if (rc == 0)
        rc = view_refresh_build(jf->refresh, view->name, e);
    if (rc == 0)
        rc = fetch(o, jf->db, stored_select(o), &built, e);
    if (rc == 0 && !results_match(&o->stored, &built))
        rc = report(o, "a fresh build", &built, e);
    jobfile_close(copy);
    heap_free(built.cells);
    return rc;
}

// --- views ---

static int has_errors(struct oracle *o, struct err *e)
{
    return db_query_exists(o->db, "SELECT 1 FROM _leat_view_errors WHERE view = ?1",
                           DB_ARGS(db_str(o->table->name)), e);
}

static int check_view(struct oracle *o, struct err *e)
{
    struct db *db = o->db;
    int rc = has_errors(o, e);

    if (rc == 0)
        rc = fetch(o, db, stored_select(o), &o->stored, e);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    // The plain SQL can fail where the view does not, as when a sum overflows only on its way.
    rc = fetch(o, db, o->table->view->plain_sql, &o->plain, e);
    if (rc == 0 && results_match(&o->stored, &o->plain))
        return 0;
    if (rc == 0)
        rc = depends_on_order(o, e);
    if (rc == 0)
        return report(o, "its plain SQL", &o->plain, e);
    return rc < 0 ? rc : compare_with_build(o, e);
}

int view_oracle_check(struct store *s, struct err *e)
{
    struct jobfile *jf = jobfile_of(s);
    int rc = 0;

    for (int i = 0; i < jf->ddl.n_materialized && rc == 0; i++) {
        const struct view_compiled *view = &jf->ddl.materialized[i];
        struct oracle o = {.jf = jf,
                           .db = jf->db,
                           .ddl = &jf->ddl,
                           .table = &jf->ddl.tables[plan_table_find(jf->plan, view->name)],
                           .width = (size_t)view->n_shown};

        rc = check_view(&o, e);
        if (rc != 0 && rc != LEAT_ESTOPPED)
            rc = err_wrap(e, rc, "view %s cannot be compared with its plain SQL", view->name);
        heap_free(o.stored.cells);
        heap_free(o.plain.cells);
        arena_deinit(&o.arena);
    }
    return rc;
}

// --- a file ---

// Returns an enum view_verdict, or an error.
static int judge(struct oracle *o, struct err *e)
{
    int rc = has_errors(o, e);

    if (rc != 0)
        return rc < 0 ? rc : VIEW_UNDECIDED;
    rc = compare_with_plain(o, stored_select(o), e);
    if (rc != RESULTS_DIFFER)
        return rc < 0 ? rc : rc == RESULTS_EQUAL ? VIEW_EQUAL : VIEW_UNDECIDED;
    rc = depends_on_order(o, e);
    return rc < 0 ? rc : rc == 1 ? VIEW_UNDECIDED : VIEW_DIFFERS;
}

// Compiles the views for the feature level at which the file has more of them.
static int compile_as_stored(struct db *db, const struct plan *p, struct arena *a, struct ddl *out,
                             struct err *e)
{
    int own = feature_level(), most = -1, rc = 0;

    for (int level = own; level >= FEATURE_LEVEL_FIRST && rc >= 0 && most < out->n_materialized;
         level--) {
        struct ddl ddl = {0};
        int n = 0;

        feature_level_set(level);
        rc = jf_scratch(p, a, &ddl, NULL, e);
        for (int i = 0; i < ddl.n_materialized && rc >= 0; i++) {
            rc = view_upgrade_is_current(db, &ddl, &ddl.materialized[i], e);
            n += rc == 1;
        }
        if (n > most) {
            most = n;
            *out = ddl;
        }
    }
    feature_level_set(own);
    return rc < 0 ? rc : 0;
}

int view_oracle_check_file(struct db *db, const struct plan *p, view_verdict_cb *each, void *arg,
                           struct err *e)
{
    struct arena arena = {0};
    struct ddl ddl = {0};
    int rc = compile_as_stored(db, p, &arena, &ddl, e);

    if (rc == 0)
        rc = sql_functions_install(db, e);
    if (rc == 0)
        rc = view_sum_functions_install(db, e);
    for (int i = 0; i < ddl.n_materialized && rc >= 0; i++) {
        const struct view_compiled *view = &ddl.materialized[i];
        struct oracle o = {.db = db,
                           .reference = view->plain_sql,
                           .ddl = &ddl,
                           .table = &ddl.tables[plan_table_find(p, view->name)],
                           .width = (size_t)view->n_shown};

        rc = view_upgrade_is_current(db, &ddl, view, e);
        if (rc >= 0)
            rc = rc == 1 ? judge(&o, e) : VIEW_UNDECIDED;
        if (rc >= 0)
            each(arg, view->name, (enum view_verdict)rc);
        else
            rc = err_wrap(e, rc, "view %s", view->name);
        arena_deinit(&o.arena);
    }
    arena_deinit(&arena);
    return rc < 0 ? rc : 0;
}
