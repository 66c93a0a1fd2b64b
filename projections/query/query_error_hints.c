// SPDX-License-Identifier: Apache-2.0
#include "projections/query/query_error_hints.h"

#include <string.h>
#include <strings.h>

#include "runtime/base/heap.h"
#include "runtime/base/sql_text.h"
#include "runtime/base/suggest.h"
#include "runtime/base/unicode_confusables.h"

static void suggest_columns(struct suggestion *s, const struct ddl *d)
{
    for (int i = 0; i < d->n_tables; i++)
        for (int k = 0; k < d->tables[i].n_columns; k++)
            suggest(s, d->tables[i].columns[k].name);
}

static void suggest_tables(struct suggestion *s, const struct ddl *d)
{
    for (int i = 0; i < d->n_tables; i++) {
        suggest(s, d->tables[i].name);
        if (d->tables[i].history != NULL)
            suggest(s, d->tables[i].history->name);
    }
    for (int i = 0; i < d->n_views; i++)
        suggest(s, d->views[i].name);
}

// Returns what to write instead of a construct that the authorizer has refused.
static const char *allowed(const char *refused)
{
    static const char function[] = "not authorized to use function: ";

    if (strncmp(refused, function, sizeof function - 1) != 0)
        return "queries are read-only: use select or with; `leat query JOB` lists tables and "
               "columns";
    return "queries may only use SQL functions whose cost is bounded by their input";
}

// Returns SQLite's way to write the first construct of PostgreSQL in `sql`, or NULL.
static const char *dialect_hint(struct bytes sql)
{
    static const struct {
        const char *token, *next, *hint;
    } all[] = {
        {"now", "(", "for now(), write datetime('now') or datetime('now', '-1 day')"},
        {"date_trunc", "(",
         "for date_trunc, write date(at), date(at, 'start of month'), or "
         "at / 3600000 * 3600000 for the hour"},
        {"ilike", NULL, "for ilike, write like, which ignores case"},
        {":", ":", "for x::type, write cast(x as type)"},
        {"distinct", "on",
         "for distinct on, select row_number() over (partition by ... order by ...) in "
         "a subquery, and keep the rows where it is 1"},
    };
    const char *hint = NULL;

    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        const uint8_t *end = sql_after(sql, all[i].token, all[i].next);

        if (end != NULL) {
            hint = all[i].hint;
            sql.n = (size_t)(end - sql.p); // only an earlier construct can replace this one
        }
    }
    return hint;
}

void query_error_explain(const struct ddl *d, struct bytes sql, struct err *e)
{
    static const char table[] = "no such table: ", column[] = "no such column: ";
    char strange[LOOKALIKE_TEXT_SIZE], *text;
    struct suggestion s = {0};
    struct lookalike l;
    const char *dot, *dialect = dialect_hint(sql);

    if (e == NULL)
        return;
    if (strncmp(e->text, table, sizeof table - 1) == 0) {
        s.name = e->text + sizeof table - 1;
        suggest_tables(&s, d);
    } else if (strncmp(e->text, column, sizeof column - 1) == 0) {
        s.name = e->text + sizeof column - 1;
        dot = strrchr(s.name, '.');
        s.name = dot != NULL ? dot + 1 : s.name;
        suggest_columns(&s, d);
    }
    if (strncmp(e->text, "not authorized", 14) == 0) {
        text = heap_printf("%s: %s", e->text, allowed(e->text));
    } else if (dialect != NULL && s.name == NULL) {
        text = heap_printf("%s; %s", e->text, dialect);
    } else if (lookalike_in_sql(sql, &l)) {
        lookalike_print(&l, strange, sizeof strange);
        text = heap_printf("%s; there is %s in the SQL: %s", e->text, strange, l.fix);
    } else {
        text = heap_printf("%s%s", e->text, suggest_text(&s));
    }
    err_set(e, e->code, "%s", text);
    heap_free(text);
}
