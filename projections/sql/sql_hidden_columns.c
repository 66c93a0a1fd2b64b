// SPDX-License-Identifier: Apache-2.0
#include "projections/sql/sql_hidden_columns.h"

#include <string.h>
#include <strings.h>

#include "projections/sql/sql_types_internal.h"
#include "projections/views/compile/view_compile.h"
#include "runtime/db/db_query.h"

bool sql_is_hidden(const struct sql_relation *r, int k)
{
    return r->hides && strncmp(r->fields[k].name, "_leat_", 6) == 0;
}

static bool has_field(const struct sql_item *fields, int n, const char *name)
{
    for (int i = 0; i < n; i++)
        if (strcasecmp(fields[i].name, name) == 0)
            return true;
    return false;
}

void sql_number_repeated_name(struct typer *t, struct sql_item *fields, int i)
{
    const char *name = fields[i].name;

    for (int n = 1; has_field(fields, i, fields[i].name); n++)
        fields[i].name = fields[i].numbered = arena_printf(t->arena, "%s:%d", name, n);
}

// Lists the visible columns that the relations from `first` on share with those before. Returns
// whether they share a hidden one too.
static bool find_common(struct typer *t, const struct sql_scope *s, int first, const char **list)
{
    bool shares_hidden = false;

    for (const struct sql_relation *r = &s->relations[first]; r < &s->relations[s->n]; r++)
        for (int k = 0; k < r->n; k++) {
            bool is_common = false;

            for (int i = 0; i < first; i++)
                is_common |=
                    has_field(s->relations[i].fields, s->relations[i].n, r->fields[k].name);
            if (is_common && sql_is_hidden(r, k))
                shares_hidden = true;
            else if (is_common)
                *list = arena_printf(t->arena, "%s%s%s", *list, **list != '\0' ? ", " : "",
                                     db_quoted(r->fields[k].name, t->arena));
        }
    return shares_hidden;
}

void sql_natural_as_using(struct typer *t, const struct sql_scope *s, int first, size_t keyword)
{
    const char *list = "";

    if (t->rc < 0 || t->unparsed != NULL || t->at > t->n || !find_common(t, s, first, &list))
        return;
    t->expanded = true;
    t->tokens[keyword].replacement = "";
    t->tokens[keyword].star = 1;
    if (list[0] == '\0')
        return;

    struct sql_edit_token *last = &t->tokens[t->at - 1];
    last->replacement = arena_printf(t->arena, "%.*s using (%s)", BYTES_FMT(last->t.text), list);
    last->star = 1;
}

bool sql_scan_write(struct typer *t, void (*from_list)(struct typer *t, struct sql_scope *s))
{
    if (!t->untyped || t->depth > 1 || sql_starts_select(t))
        return false;
    while (typer_peek(t, 0).kind != SQL_END) {
        if (sql_starts_select(t))
            (void)sql_select(t, NULL);
        else if (typer_take(t, "from"))
            from_list(t, t->scope);
        else if (typer_is(t, "natural"))
            typer_give_up(t, "NATURAL was not expected");
        else
            t->at += typer_is(t, "distinct") ? 2 : 1; // as in IS DISTINCT FROM
    }
    return true;
}

// Tests whether token `i` is NATURAL, or a `*` that stands for columns.
static bool uses_all_columns(const struct typer *t, size_t i)
{
    struct sql_token x = t->tokens[i].t, before = t->tokens[i - 1].t;

    return sql_is(x, "natural") ||
           (sql_is_punct(x, '*') &&
            (sql_is(before, "select") || sql_is(before, "distinct") || sql_is(before, "all") ||
             sql_is_punct(before, ',') || sql_is_punct(before, '.')));
}

const char *sql_hidden_warning(const struct typer *t, struct bytes sql)
{
    bool reads_view = false, is_exposed = false;

    if (t->unparsed == NULL || t->stored)
        return NULL;
    struct sql_tables reads = sql_tables_read(sql, NULL, NULL, t->arena);
    for (int i = 0; i < reads.n; i++) {
        const struct jobtable *table = ddl_readable(t->ddl, reads.uses[i].name);

        reads_view |= table != NULL && table->view != NULL &&
                      table->view->table->n_columns > table->n_columns;
    }
    // Only sql_hide_columns keeps the edits that were made before the parser gave up.
    for (size_t i = 1; i < t->n; i++)
        is_exposed |= uses_all_columns(t, i) && !(t->untyped && t->tokens[i].star > 0);
    return reads_view && is_exposed ? arena_printf(t->arena, "%s; " SQL_HIDDEN_WARNING, t->unparsed)
                                    : NULL;
}

bool sql_hide_columns(struct sql_request *q, struct arena *a, const char **warning)
{
    struct typer t = {.arena = a, .db = q->db, .ddl = q->ddl, .untyped = true};
    const uint8_t *copied = q->sql.p;
    struct buf sql = BUF_EMPTY;

    if (warning != NULL)
        *warning = NULL;
    if (q->ddl->n_materialized == 0 || typer_open(&t, q->sql) < 0)
        return false;
    (void)sql_select(&t, NULL);
    if (t.rc < 0 && t.unparsed == NULL)
        t.unparsed = "it has a type error";
    if (typer_peek(&t, 0).kind != SQL_END)
        typer_give_up(&t, "unexpected text after the SELECT");
    if (warning != NULL)
        *warning = sql_hidden_warning(&t, q->sql);
    for (size_t i = 0; i < t.n; i++) {
        if (t.tokens[i].star == 0)
            continue;
        buf_append(&sql, copied, (size_t)(t.tokens[i + 1 - t.tokens[i].star].t.text.p - copied));
        buf_printf(&sql, " %s ", t.tokens[i].replacement);
        copied = t.tokens[i].t.text.p + t.tokens[i].t.text.n;
    }
    if (copied == q->sql.p)
        return false;
    buf_append(&sql, copied, (size_t)(q->sql.p + q->sql.n - copied));
    q->sql = bytes_str(arena_move_str(a, &sql));
    return true;
}
