// SPDX-License-Identifier: Apache-2.0
#include "projections/query/keyset_pager.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "projections/query/page_cursor.h"
#include "projections/query/query_params.h"
#include "projections/query/query_part.h"
#include "projections/sql/sql_tree.h"
#include "projections/tables/rows.h"
#include "runtime/base/crc32c.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/base/sql_text.h"

#define PARAM ":_leat_page_"

// Limit KEY_BYTES_MAX (Queries, bytes): The values of one row in the `page` columns of a query,
// which the cursor contains.
enum { KEY_BYTES_MAX = 4096 };

// The condition on one term. All earlier terms equal the key.
enum range_kind { RANGE_ALL, RANGE_AFTER_KEY, RANGE_NULL, RANGE_NOT_NULL, RANGE_KINDS };

struct range {
    int term;
    enum range_kind kind;
};

// The state of one request.
struct page {
    const struct query_request *request;
    struct arena *arena;
    uint32_t scope;
    struct value key[PAGE_TERMS_MAX];
    struct range ranges[2 * PAGE_TERMS_MAX];
    int n_ranges, n_opened;
    struct db_stmt *open; // the statement of the current range, or NULL
    int64_t rows_left;    // negative if there is no limit
    const char *next;
};

struct pager {
    struct reader *reader;
    struct arena arena;
    struct page_order order;
    const char *select;                                  // the beginning of each range's statement
    struct db_stmt *ranges[PAGE_TERMS_MAX][RANGE_KINDS]; // each is prepared on first use
    struct db_stmt *tie;                                 // has a row if two keys are equal
    struct buf last_key;                                 // the cells of the last row's key
    // The query, with the terms of the order leading its `group by`; NULL if it has no such form.
    const struct sql_core *grouped;
    bool depends_on_scan; // its results may depend on the order of a group's rows
    bool is_part;         // its rows go to a merge, which is paged again
    struct page page;
};

static bool is_paged(const struct query_request *q)
{
    return q->named != NULL && q->named->page != NULL;
}

bool pager_takes_param(const struct query_request *q, struct bytes name)
{
    return is_paged(q) && (bytes_eq_str(name, "limit") || bytes_eq_str(name, "after"));
}

bool pager_binds_param(const struct query_request *q, const char *name)
{
    return is_paged(q) && strncmp(name, PARAM, strlen(PARAM)) == 0;
}

// --- groups ---

static bool is_grouped_by(const struct sql_expr *x, struct sql_expr *const *list, int n)
{
    for (int i = 0; i < n; i++)
        if (sql_expr_equal(list[i], x))
            return true;
    return false;
}

// Tests whether `x` is a column of a table of which each group has one row.
static bool is_of_grouped_key(struct pager *p, const struct sql_core *c, const struct sql_expr *x)
{
    const struct jobtable *t = x->kind == EXPR_COLUMN ? x->from->table : NULL;

    for (int i = 0; t != NULL && i < t->n_pk; i++) {
        if (t->pk[i] >= x->from->n_columns)
            return false;
        const struct sql_expr *key = sql_expr_column(&p->arena, x->from, t->pk[i]);
        if (!is_grouped_by(key, c->group, c->n_group) || sql_expr_collation(key) != NULL)
            return false;
    }
    return t != NULL && t->n_pk > 0;
}

// Tests whether equal values of `x` are identical, unlike 1 and 1.0, or 'a' and 'A' with `nocase`.
static bool has_one_spelling(const struct sql_expr *x)
{
    const char *affinity = sql_expr_affinity(x);

    return sql_expr_origin(x) != NULL && sql_expr_collation(x) == NULL &&
           (strcmp(affinity, "INTEGER") == 0 || strcmp(affinity, "TEXT") == 0);
}

static bool is_exact_aggregate(const struct sql_expr *x)
{
    if (strcmp(x->op, "min") == 0 || strcmp(x->op, "max") == 0)
        return has_one_spelling(x->args[0]);
    if (strcmp(x->op, "sum") == 0)
        return has_one_spelling(x->args[0]) && strcmp(sql_expr_affinity(x->args[0]), "TEXT") != 0;
    return strcmp(x->op, "count") == 0;
}

// Returns false if no order of a group's rows can change the value of `x`, which may be NULL.
static bool may_depend_on_scan(struct pager *p, const struct sql_core *c, const struct sql_expr *x)
{
    if (x == NULL || is_of_grouped_key(p, c, x))
        return false;
    if (x->aggregate)
        return !is_exact_aggregate(x);
    if (x->kind == EXPR_COLUMN)
        return !is_grouped_by(x, c->group, c->n_group) || !has_one_spelling(x);
    for (int i = 0; i < x->n_args; i++)
        if (may_depend_on_scan(p, c, x->args[i]))
            return true;
    return x->select != NULL;
}

// Sets p->grouped. `distinct` becomes a `group by` of all results.
static void find_groups(struct pager *p, const struct question *asked)
{
    const struct sql_select *s = p->order.select;

    if (s == NULL || asked->columns == NULL || s->n_parts > 1 || s->limit != NULL || s->loses_hints)
        return;
    struct sql_core *c = s->parts[0];
    if (c->windowed || (c->distinct ? c->aggregated : c->n_group == 0) ||
        c->n_results != db_column_count(asked->s) || fail_switch("page_reads_all_groups"))
        return;
    if (c->distinct)
        c->group = arena_alloc(&p->arena, (size_t)c->n_results * sizeof(struct sql_expr *));
    for (int i = 0; c->distinct && i < c->n_results; i++)
        c->group[c->n_group++] = c->results[i].expr;
    c->distinct = false;

    int n = 0;
    struct sql_expr **group =
        arena_alloc(&p->arena, (size_t)(p->order.n + c->n_group) * sizeof(struct sql_expr *));
    for (const struct page_term *t = p->order.terms; n < p->order.n; t++) {
        struct sql_expr *x = group[n++] = c->results[t->column].expr;

        if (t->group_collation == NULL || !is_grouped_by(x, c->group, c->n_group))
            return;
    }
    for (int i = 0; i < c->n_group; i++)
        if (!is_grouped_by(c->group[i], group, n))
            group[n++] = c->group[i];
    p->depends_on_scan = may_depend_on_scan(p, c, c->having);
    for (int i = 0; i < c->n_results; i++)
        p->depends_on_scan |= may_depend_on_scan(p, c, c->results[i].expr);
    c->group = group;
    c->n_group = n;
    p->grouped = c;
}

// Returns p->grouped with a range. SQLite stops at the limit only if ORDER BY repeats GROUP BY.
static const char *grouped_range(const struct pager *p, struct range r, struct arena *a)
{
    struct sql_core core = *p->grouped, *parts = &core;
    struct sql_order_term *order = arena_zalloc(a, (size_t)core.n_group * sizeof *order);
    struct sql_select s = {&parts, 1, order, core.n_group,
                           .limit = sql_expr_new(a, EXPR_LITERAL, PARAM "limit + 0", NULL, 0)};

    for (int i = 0; i < core.n_group; i++) {
        const struct page_term *t = &p->order.terms[i < p->order.n ? i : p->order.n - 1];

        order[i] = (struct sql_order_term){.expr = core.group[i], .descending = t->descending};
        if (i < p->order.n && (i > r.term || r.kind == RANGE_ALL))
            order[i].nulls = t->nulls_first ? "first" : "last";
        if (i > r.term || r.kind == RANGE_ALL)
            continue;
        const char *op = t->descending ? "<" : ">", *key = arena_printf(a, PARAM "%d", i);
        struct sql_expr *x = sql_expr_new(a, EXPR_COLLATE, t->group_collation, &core.group[i], 1);
        if (i < r.term || r.kind == RANGE_NULL) {
            op = "is";
        } else if (r.kind == RANGE_NOT_NULL) {
            op = "is not";
            key = "null";
        }
        x = sql_expr_binary(a, op, x, sql_expr_new(a, EXPR_LITERAL, key, NULL, 0));
        core.where = sql_expr_binary(a, "and", core.where, x);
    }
    return sql_select_text(&s, a);
}

// How a statement reads its rows.
struct range_scan {
    uint32_t checksum; // of the b-trees that it opens, in their order, and of backward steps
    bool sorts;
};

static int explain_scan(struct pager *p, const char *sql, struct arena *a, struct range_scan *out,
                        struct err *e)
{
    enum { OPCODE = 1, ROOT_PAGE = 3 };
    struct db_stmt *s = NULL;
    int rc = reader_prepare(p->reader, bytes_str(arena_printf(a, "EXPLAIN %s", sql)), &s, e);

    while (rc >= 0 && (rc = db_next(s, e)) == 1) {
        struct bytes op = db_column_text(s, OPCODE);
        bool opens = bytes_eq_str(op, "OpenRead") || bytes_eq_str(op, "ReopenIdx");

        out->sorts |= bytes_eq_str(op, "SorterOpen");
        if (opens || bytes_eq_str(op, "OpenAutoindex") || bytes_eq_str(op, "Prev"))
            out->checksum = crc32c_more(out->checksum, op);
        if (opens)
            out->checksum = crc32c_more(out->checksum, db_column_text(s, ROOT_PAGE));
    }
    db_stmt_free(s);
    return rc;
}

// Prepares a range as part of p->grouped if that is cheaper and equivalent, and else as `wrapped`.
static int prepare_best(struct pager *p, struct range r, const char *wrapped, struct err *e)
{
    struct arena a = {0};
    struct range_scan inside = {0}, around = {0};
    const char *sql = p->grouped != NULL ? grouped_range(p, r, &a) : NULL;
    int rc = sql != NULL ? explain_scan(p, sql, &a, &inside, e) : 0;
    bool compares = p->depends_on_scan && !fail_switch("page_ignores_scan_order");

    if (rc == 0 && compares)
        rc = explain_scan(p, wrapped, &a, &around, e);
    if (rc != 0 || sql == NULL || inside.sorts || (compares && inside.checksum != around.checksum))
        sql = wrapped;
    if (rc != LEAT_ETIMEDOUT) // the choice is kept, so it must not depend on one request's deadline
        rc = reader_prepare(p->reader, bytes_str(sql), &p->ranges[r.term][r.kind], e);
    arena_deinit(&a);
    return rc;
}

// --- statements ---

// Returns a select over the query, in which the columns are named c0, c1 and so on.
static const char *wrap(const struct question *asked, const struct page_order *order,
                        struct arena *a)
{
    struct bytes select = sql_without_end(asked->sql);
    struct buf sql = BUF_EMPTY;
    bool is_mixed = false;

    for (int i = 0; i < db_column_count(asked->s); i++)
        buf_printf(&sql, "%sc%d", i == 0 ? "WITH _leat_page (" : ", ", i);
    for (int i = 0; i < order->n; i++)
        is_mixed = is_mixed || order->terms[i].is_mixed;
    // OFFSET keeps the conditions outside, where they see the values that the cursor was made from.
    buf_printf(&sql, ") AS (%s%.*s%s) SELECT * FROM _leat_page", is_mixed ? "SELECT * FROM (" : "",
               BYTES_FMT(select), is_mixed ? ") LIMIT -1 OFFSET 0" : "");
    return arena_move_str(a, &sql);
}

// Nulls are found with IS and a parameter, because IS NULL scans a column that cannot be null.
static int prepare_range(struct pager *p, struct range r, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int first_varying = r.kind == RANGE_NULL ? r.term + 1 : r.term;

    buf_append_str(&sql, p->select);
    for (int i = 0; i <= r.term && r.kind != RANGE_ALL; i++) {
        const struct page_term *t = &p->order.terms[i];
        const char *beyond = t->descending ? "<" : ">";

        buf_append_str(&sql, i == 0 ? " WHERE " : " AND ");
        if (i == r.term && r.kind == RANGE_NOT_NULL)
            buf_printf(&sql, "c%d IS NOT NULL", t->column);
        else
            buf_printf(&sql, "%sc%d%s %s %s" PARAM "%d%s", t->before, t->column, t->after,
                       i < first_varying ? "IS" : beyond, t->before, i, t->after);
    }
    for (int i = first_varying; i < p->order.n; i++) {
        const struct page_term *t = &p->order.terms[i];

        buf_printf(&sql, "%s%sc%d%s%s", i == first_varying ? " ORDER BY " : ", ", t->before,
                   t->column, t->after, t->descending ? " DESC" : "");
        if (i > r.term || r.kind == RANGE_ALL)
            buf_append_str(&sql, t->nulls_first ? " NULLS FIRST" : " NULLS LAST");
    }
    buf_append_str(&sql, " LIMIT " PARAM "limit + 0"); // a bare parameter may be recompiled
    int rc = prepare_best(p, r, buf_cstr(&sql), e);
    buf_deinit(&sql);
    return rc;
}

static int prepare_tie(struct pager *p, struct err *e)
{
    struct buf sql = BUF_EMPTY;

    for (int i = 0; i < p->order.n; i++) {
        const struct page_term *t = &p->order.terms[i];

        buf_printf(&sql, "%s %s?%s IS %s?%s", i == 0 ? "SELECT 1 WHERE" : " AND", t->before,
                   t->after, t->before, t->after);
    }
    int rc = reader_prepare(p->reader, buf_bytes(&sql), &p->tie, e);
    buf_deinit(&sql);
    return rc;
}

int pager_new(struct reader *r, const struct plan_query *q, const struct question *asked,
              struct pager **out, struct err *e)
{
    struct pager *p = heap_zalloc(sizeof *p);

    p->reader = r;
    int rc = page_order_parse(r, q, asked, &p->arena, &p->order, e);
    p->select = wrap(asked, &p->order, &p->arena);
    if (rc == 0)
        find_groups(p, asked);
    if (rc == 0)
        rc = prepare_tie(p, e);
    if (rc == 0)
        rc = prepare_range(p, (struct range){0, RANGE_ALL}, e);
    *out = rc == 0 ? p : NULL;
    if (rc != 0)
        pager_free(p);
    return rc;
}

void pager_free(struct pager *p)
{
    if (p == NULL)
        return;
    for (int i = 0; i < p->order.n; i++)
        for (int k = 0; k < RANGE_KINDS; k++)
            db_stmt_free(p->ranges[i][k]);
    db_stmt_free(p->tie);
    buf_deinit(&p->last_key);
    arena_deinit(&p->arena);
    heap_free(p);
}

const struct page_order *pager_order(const struct pager *p)
{
    return &p->order;
}

// --- parts of a merge ---

static bool find_subquery(struct sql_visitor *v, struct sql_select *s)
{
    (void)s;
    *(bool *)v->ctx = true;
    return false;
}

// Tests whether the merge has one row for each row of `rows`, computed from that row alone, in
// which the columns of the order are unchanged.
static bool passes_rows(struct pager *p, const struct plan_query *q, const struct question *asked)
{
    struct arena *a = &p->arena;
    int n = db_column_count(asked->s), n_kept = 0;
    struct jobtable rows = {.name = "rows",
                            .columns = arena_zalloc(a, (size_t)n * sizeof *rows.columns)};
    struct sql_request merge = {
        .db = p->reader->db, .ddl = p->reader->ddl, .sql = bytes_str(q->merge)};
    struct sql_select *s;
    bool has_subquery = false;

    for (int i = 0; i < n; i++)
        if (!rows_hidden(asked->s, i))
            rows.columns[rows.n_columns++].name = asked->names[i];
    db_set_policy(merge.db, NULL);
    if (sql_tree_parse(&merge, &(const struct jobtable *){&rows}, 1, a, &s, NULL) != 0)
        return false;
    struct sql_core *c = s->parts[0];
    if (s->n_parts > 1 || s->limit != NULL || c->n_from != 1 || c->from[0]->table != &rows ||
        c->where != NULL || c->distinct || c->aggregated || c->windowed)
        return false;
    for (const struct page_term *t = p->order.terms; t < p->order.terms + p->order.n; t++) {
        const char *name = asked->names[t->column];

        for (const struct sql_result *x = c->results; x < c->results + c->n_results; x++)
            n_kept += strcasecmp(x->name, name) == 0 && x->expr->kind == EXPR_COLUMN &&
                      strcasecmp(x->expr->op, name) == 0;
    }
    sql_walk_core(&(struct sql_visitor){.select = find_subquery, .ctx = &has_subquery}, c);
    return n_kept == p->order.n && !has_subquery;
}

struct pager *pager_new_for_part(struct reader *r, const struct plan_query *q,
                                 const struct question *asked)
{
    struct pager *p;

    if (pager_new(r, q, asked, &p, &(struct err){0}) != 0) // the order may name the merge's columns
        return NULL;
    p->is_part = passes_rows(p, q, asked) || fail_switch("page_ignores_merge");
    // Values of several affinities would be converted in `rows`, and then have another order.
    for (int i = 0; i < p->order.n; i++)
        p->is_part = p->is_part && !p->order.terms[i].is_mixed;
    if (p->is_part)
        return p;
    pager_free(p);
    return NULL;
}

// --- one page ---

static uint32_t add_string(uint32_t crc, struct bytes s)
{
    return crc32c_more(crc32c_more(crc, s), BYTES_LIT("\xff"));
}

static uint32_t scope_of(const struct pager *p, const struct query_request *q)
{
    uint32_t crc = add_string(p->order.checksum, bytes_str(p->reader->plan->job));

    crc = add_string(crc, bytes_str(q->named->name));
    for (int i = 0; i < q->named->n_params; i++) {
        const char *name = q->named->params[i].name;
        const struct bytes *text = query_request_param(q, name);

        if (text != NULL)
            crc = add_string(add_string(crc, bytes_str(name)), *text);
    }
    return crc;
}

static void list_ranges_after_key(struct page *page, const struct page_order *order)
{
    for (int i = order->n; i-- > 0;) {
        bool is_null = value_is_nil(&page->key[i]);

        if (!is_null)
            page->ranges[page->n_ranges++] = (struct range){i, RANGE_AFTER_KEY};
        if (is_null == order->terms[i].nulls_first && !fail_switch("page_ignores_nulls"))
            page->ranges[page->n_ranges++] =
                (struct range){i, is_null ? RANGE_NOT_NULL : RANGE_NULL};
    }
}

// Lists the ranges of a first page. An index yields groups only with the nulls as its lowest keys.
static void list_first_ranges(struct pager *p)
{
    const struct page_term *t = p->order.terms;
    struct page *page = &p->page;

    if (p->grouped == NULL || t->nulls_first != t->descending) {
        page->ranges[page->n_ranges++] = (struct range){0, RANGE_ALL};
        return;
    }
    page->ranges[!t->nulls_first] = (struct range){0, RANGE_NULL};
    page->ranges[t->nulls_first] = (struct range){0, RANGE_NOT_NULL};
    page->n_ranges = 2;
}

int pager_begin(struct pager *p, const struct query_request *q, struct arena *a, struct err *e)
{
    const struct bytes *limit = query_request_param(q, "limit");
    const struct bytes *after = query_request_param(q, "after");
    struct page *page = &p->page;

    *page = (struct page){.request = q,
                          .arena = a,
                          .scope = scope_of(p, q),
                          .rows_left = q->all_rows ? -1 : QUERY_PAGE_ROWS};
    if (limit != NULL && (number_parse_int(*limit, &page->rows_left) != 0 || page->rows_left < 1 ||
                          page->rows_left > QUERY_ROWS_MAX))
        return err_set(e, LEAT_EINVAL, "parameter limit must be between 1 and %d", QUERY_ROWS_MAX);
    page->rows_left += p->is_part && page->rows_left > 0; // shows the merge that a page follows
    if (after == NULL || after->n == 0)
        list_first_ranges(p);
    else if (p->is_part ? page_cursor_peek(*after, a, page->key, p->order.n)
                        : page_cursor_decode(*after, page->scope, a, page->key, p->order.n))
        list_ranges_after_key(page, &p->order);
    else
        return err_set(e, LEAT_EINVAL,
                       "parameter after is not a cursor of query %s with these parameters and its "
                       "current order: pass Leat-Next unchanged, or omit it for the first page",
                       q->named->name);
    return 0;
}

static int open_range(struct pager *p, struct range r, struct err *e)
{
    struct page *page = &p->page;
    int rc = p->ranges[r.term][r.kind] == NULL ? prepare_range(p, r, e) : 0;

    if (rc != 0)
        return rc;
    struct db_stmt *s = page->open = p->ranges[r.term][r.kind];
    for (int i = 0; i <= r.term; i++) {
        char name[sizeof PARAM + NUMBER_TEXT_SIZE];

        snprintf(name, sizeof name, PARAM "%d", i);
        int index = db_bind_index(s, name);
        if (i == r.term && r.kind == RANGE_NULL)
            db_bind_null(s, index);
        else if (index != 0)
            cell_bind_stored(s, index, &page->key[i]);
    }
    db_bind_int(s, db_bind_index(s, PARAM "limit"), page->rows_left < 0 ? -1 : page->rows_left + 1);
    return query_bind(page->request, s, page->arena, e);
}

static int step(struct pager *p, struct err *e)
{
    struct page *page = &p->page;
    int rc = page->open != NULL ? db_next(page->open, e) : 0;

    while (rc == 0 && page->n_opened < page->n_ranges) {
        rc = open_range(p, page->ranges[page->n_opened++], e);
        if (rc == 0)
            rc = db_next(page->open, e);
    }
    return rc;
}

// Returns 1 if the current row has the key of the last one, else 0 or an error.
static int is_tie(struct pager *p, struct err *e)
{
    struct bytes cells = buf_bytes(&p->last_key);
    struct value last;

    for (int i = 0; query_part_take_cell(&cells, &last); i++) {
        struct value current = cell_stored(p->page.open, p->order.terms[i].column);

        cell_bind_stored(p->tie, 2 * i + 1, &last);
        cell_bind_stored(p->tie, 2 * i + 2, &current);
    }
    int rc = db_next(p->tie, e);
    db_reset(p->tie);
    return rc;
}

// Ends the page before the current row.
static int set_cursor(struct pager *p, struct err *e)
{
    const struct plan_query *q = p->page.request->named;
    int rc = fail_switch("page_ignores_ties") ? 0 : is_tie(p, e);

    if (rc == 1)
        return err_set(e, LEAT_EKEY,
                       "two rows of query %s are equal in page = \"%s\", so the next page would "
                       "skip one: add a column that is unique, such as the primary key%s",
                       q->name, q->page,
                       q->merge != NULL ? ". If they are parts of one group from several shards, "
                                          "add them up in `merge` instead"
                                        : "");
    if (p->last_key.n > KEY_BYTES_MAX)
        return err_set(e, LEAT_EKEY,
                       "a row of query %s has %zu bytes in page = \"%s\", and a cursor holds %d: "
                       "order by a shorter column, such as a substr()",
                       q->name, p->last_key.n, q->page, KEY_BYTES_MAX);
    p->page.next = page_cursor_encode(buf_bytes(&p->last_key), p->page.scope, p->page.arena);
    return rc;
}

int pager_next(struct pager *p, bool is_full, struct db_stmt **row, struct err *e)
{
    struct page *page = &p->page;
    int rc = step(p, e);

    *row = page->open;
    if (rc != 1 || page->rows_left < 0)
        return rc;
    if (page->rows_left == 0 || is_full)
        return p->is_part ? 0 : set_cursor(p, e);
    page->rows_left--;
    buf_clear(&p->last_key);
    for (int i = 0; i < p->order.n; i++)
        query_part_put_cell(&p->last_key, cell_stored(*row, p->order.terms[i].column));
    return 1;
}

const char *pager_end(struct pager *p)
{
    if (p->page.open != NULL)
        db_reset(p->page.open);
    return p->page.next;
}
