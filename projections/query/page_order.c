// SPDX-License-Identifier: Apache-2.0
#include "projections/query/page_order.h"

#include <strings.h>

#include "projections/query/query_part.h"
#include "projections/query/result_bounds.h"
#include "projections/tables/rows.h"
#include "runtime/base/crc32c.h"
#include "runtime/base/sql_text.h"
#include "runtime/base/suggest.h"
#include "runtime/db/db_query.h"

struct parser {
    struct db *db;
    struct sql_lexer lexer;
    struct sql_token token;
    const struct question *asked;
    const struct sql_select *select; // NULL if the statement has no tree
    struct arena *arena;
};

static bool take_if(struct parser *p, bool matches)
{
    if (matches)
        p->token = sql_next(&p->lexer);
    return matches;
}

static bool take(struct parser *p, const char *word)
{
    return take_if(p, sql_is(p->token, word));
}

static const char *take_name(struct parser *p)
{
    struct sql_token t = p->token;

    return take_if(p, t.kind == SQL_WORD || t.kind == SQL_NAME) ? sql_name(t, p->arena) : NULL;
}

static int syntax_error(struct err *e)
{
    return err_set(
        e, LEAT_ELOAD,
        "page must list 1 to %d result columns, as in \"at desc nulls last, id\": select "
        "an expression with `as`, and write only its name here",
        PAGE_TERMS_MAX);
}

// Returns the index of a result column, or an error.
static int find_column(const struct question *q, const char *name, struct err *e)
{
    struct suggestion near = {.name = name};
    int found = -1;

    for (int i = 0; i < db_column_count(q->s); i++) {
        if (rows_hidden(q->s, i))
            continue;
        suggest(&near, q->names[i]);
        if (strcasecmp(q->names[i], name) != 0)
            continue;
        if (found >= 0)
            return err_set(e, LEAT_ELOAD,
                           "page names the column \"%s\", which the result has twice: rename one "
                           "with `as`",
                           name);
        found = i;
    }
    if (found < 0)
        return err_set(e, LEAT_ELOAD,
                       "page names the column \"%s\", which the result does not have%s", name,
                       suggest_text(&near));
    return found;
}

// Tests whether a result column has this affinity in all parts of all compound selects.
static bool has_affinity(const struct sql_select *s, int column, const char *affinity)
{
    for (int i = 0; i < s->n_parts; i++) {
        const struct sql_expr *x = s->parts[i]->results[column].expr;

        while (x->kind == EXPR_COLLATE)
            x = x->args[0];
        if (strcmp(sql_expr_affinity(x), affinity) != 0 ||
            (x->kind == EXPR_COLUMN && x->from->kind == FROM_SELECT &&
             !has_affinity(x->from->select, x->column, affinity)))
            return false;
    }
    return true;
}

// Makes conditions agree with the order. SQLite copies a condition into each part of a compound
// select, where it would get that part's collation and affinity.
static void choose_comparison(const struct parser *p, const char *collation, struct page_term *t)
{
    const struct column *type = p->asked->as_table[t->column];
    int index = result_index(p->asked, t->column);
    const struct sql_expr *x = p->select != NULL ? p->select->parts[0]->results[index].expr : NULL;

    if (type != NULL && type->type == LOGICAL_ANY &&
        (type->holds == HELD_DECIMAL || type->holds == HELD_NUMBER)) {
        t->before = "CAST(";
        t->after = type->holds == HELD_DECIMAL ? " AS TEXT) COLLATE _leat_decimal" : " AS NUMERIC)";
        return;
    }
    const char *own =
        x != NULL ? sql_expr_collation(x) : query_declared_collation(p->db, p->asked->s, t->column);

    own = own != NULL ? own : "binary";
    collation = collation != NULL ? collation : own;
    t->is_mixed = x == NULL || !has_affinity(p->select, index, sql_expr_affinity(x));
    // A condition that is copied below `distinct` could let a second spelling of a value pass.
    t->is_mixed |= x != NULL && p->select->parts[0]->distinct && strcmp(own, "binary") != 0 &&
                   strcasecmp(collation, own) != 0;
    t->before = t->is_mixed ? "+" : "";
    t->after = arena_printf(p->arena, " COLLATE %s", db_quoted(collation, p->arena));
    t->group_collation = !t->is_mixed && strcasecmp(collation, own) == 0 ? collation : NULL;
}

static int parse_term(struct parser *p, struct page_term *t, struct err *e)
{
    const char *name = take_name(p), *collation = NULL;

    if (name == NULL || (take(p, "collate") && (collation = take_name(p)) == NULL))
        return syntax_error(e);
    t->descending = !take(p, "asc") && take(p, "desc");
    t->nulls_first = !t->descending;
    if (take(p, "nulls")) {
        t->nulls_first = take(p, "first");
        if (!t->nulls_first && !take(p, "last"))
            return syntax_error(e);
    }
    if (p->token.kind != SQL_END && !sql_is_punct(p->token, ','))
        return syntax_error(e);
    t->column = find_column(p->asked, name, e);
    if (t->column < 0)
        return t->column;
    choose_comparison(p, collation, t);
    return 0;
}

static uint32_t add_to_checksum(uint32_t crc, const struct parser *p, const struct page_term *t)
{
    const struct column *c = p->asked->as_table[t->column];
    bool is_scaled = c != NULL && (c->type == LOGICAL_DECIMAL || c->type == LOGICAL_TIME);
    const char *meaning =
        arena_printf(p->arena, "%s%s %d %d %s %d,", p->asked->names[t->column], t->after,
                     t->descending, t->nulls_first,
                     logical_storage(c != NULL ? c->type : LOGICAL_ANY), is_scaled ? c->scale : 0);

    return crc32c_more(crc, bytes_str(meaning));
}

static int check_settings(const struct plan_query *q, struct err *e)
{
    if (q->one || q->all_rows)
        return err_set(e, LEAT_ELOAD, "page cannot be combined with %s: remove one of them",
                       q->one ? "one = true" : "rows = \"all\"");
    for (const struct plan_param *p = q->params; p < q->params + q->n_params; p++)
        if (strcmp(p->name, "limit") == 0 || strcmp(p->name, "after") == 0)
            return err_set(e, LEAT_ELOAD,
                           "?%s= has its own meaning in a query with page: rename that parameter",
                           p->name);
    return 0;
}

int page_order_parse(struct reader *r, const struct plan_query *q, const struct question *asked,
                     struct arena *a, struct page_order *out, struct err *e)
{
    *out = (struct page_order){.select = result_tree(r, asked, a)};
    struct parser p = {.db = r->db, .asked = asked, .select = out->select, .arena = a};

    sql_lexer_init(&p.lexer, bytes_str(q->page));
    do {
        p.token = sql_next(&p.lexer);
        int rc = out->n < PAGE_TERMS_MAX ? parse_term(&p, &out->terms[out->n], e) : syntax_error(e);
        if (rc != 0)
            return rc;
        out->checksum = add_to_checksum(out->checksum, &p, &out->terms[out->n++]);
    } while (p.token.kind != SQL_END);
    return check_settings(q, e);
}
