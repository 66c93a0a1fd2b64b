// SPDX-License-Identifier: Apache-2.0
#include "projections/query/query_tables.h"

#include <string.h>
#include <strings.h>

#include "projections/tables/rows.h"
#include "projections/search/search_query.h"

static bool is_selected(const struct ddl *d, struct db_stmt *s, const struct column *c)
{
    for (int i = 0; i < db_column_count(s); i++)
        if (rows_origin(d, s, i) == c)
            return !rows_hidden(s, i);
    return false;
}

static bool is_of_whole_key(const struct ddl *d, struct db_stmt *s, int i)
{
    const struct column *c = rows_origin(d, s, i);
    const struct jobtable *t = c != NULL ? ddl_readable(d, db_column_table(s, i)) : NULL;
    bool is = false;

    for (int k = 0; t != NULL && k < t->n_pk; k++)
        is = is || c == &t->columns[t->pk[k]];
    for (int k = 0; is && k < t->n_pk; k++)
        is = is_selected(d, s, &t->columns[t->pk[k]]);
    return is;
}

const bool *query_tables_key(const struct ddl *d, struct db_stmt *s, struct arena *a)
{
    int n = db_column_count(s);
    bool *key = arena_zalloc(a, (size_t)(n + 1) * sizeof *key), any = false;

    for (int i = 0; i < n; i++) {
        key[i] = is_of_whole_key(d, s, i) || search_is_key(s, i);
        any = any || key[i];
    }
    return any ? key : NULL;
}

// Returns the table that a line of a query plan scans, or NULL.
static const struct jobtable *scanned_table(const struct ddl *d, const struct sql_tables *reads,
                                            const char *line, struct arena *a)
{
    if (strncmp(line, "SCAN ", 5) != 0)
        return NULL;
    const char *alias = arena_printf(a, "%.*s", (int)strcspn(line + 5, " "), line + 5);
    return ddl_readable(d, sql_tables_resolve(reads, alias));
}

const char *query_tables_scanned(const struct ddl *d, struct db_stmt *plan, struct bytes sql,
                                 struct arena *a)
{
    struct sql_tables reads = ddl_tables_read(d, sql, a);
    const struct jobtable *t = NULL;

    while (t == NULL && db_next(plan, NULL) == 1)
        t = scanned_table(d, &reads, (const char *)db_column_text(plan, 3).p, a);
    db_reset(plan);
    return t != NULL ? t->name : NULL;
}

bool query_tables_is_partitioned(const struct ddl *d, const struct plan *p, const char *name)
{
    const struct jobtable *t = ddl_readable(d, name);

    for (int i = 0; t != NULL && i < p->n_tables; i++)
        if (t == &d->tables[i] || t == d->tables[i].history)
            return !p->tables[i].broadcast;
    return strncasecmp(name, "_leat_", strlen("_leat_")) == 0;
}
