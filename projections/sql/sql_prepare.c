// SPDX-License-Identifier: Apache-2.0
//
// Statement preparation in three steps: SQLite checks the text as it was written, so that its
// messages refer to that; sql_types rewrites it; SQLite prepares the result.
#include "projections/sql/sql_prepare.h"

#include <string.h>

#include "projections/query/query_error_hints.h"
#include "projections/search/search_query.h"
#include "projections/sql/sql_fence.h"
#include "projections/sql/sql_hidden_columns.h"
#include "projections/sql/stored_views.h"
#include "projections/tables/rows.h"
#include "runtime/base/err_tag.h"
#include "runtime/plan/editions/editions.h"

// A materialized view is compiled in a scratch database, which has all plain views.
static struct bytes with_views(const struct sql_request *q, struct bytes sql, struct arena *a)
{
    return q->json ? sql : stored_views_supply(q->ddl, sql, a);
}

static int prepare_written(struct sql_request *q, struct arena *a, struct sql_prepared *out,
                           struct err *e)
{
    struct err why = {0};
    int rc = search_prepare(q->db, q->ddl, with_views(q, q->sql, a), &out->s, &why);

    // SQLite counts the hidden columns of a materialized view in `*`.
    if (rc < 0 && strstr(why.text, " columns") != NULL && sql_hide_columns(q, a, NULL))
        rc = search_prepare(q->db, q->ddl, with_views(q, q->sql, a), &out->s, &why);
    // A view that is supplied as a CTE has its conversions already.
    if (rc < 0 && strstr(why.text, "stack overflow") != NULL &&
        with_views(q, q->sql, a).p != q->sql.p)
        return sql_explain_rewrite_error(err_forward(e, rc, &why), e);
    if (rc < 0) {
        query_error_explain(q->ddl, q->sql, &why);
        return err_forward(e, rc, &why);
    }
    int n = db_column_count(out->s);
    if (!db_stmt_readonly(out->s) || n == 0)
        return err_set(e, LEAT_EINVAL, "%s",
                       q->json ? "a view must be a select"
                               : "only read-only statements are allowed here: select or with");
    out->written = q->sql;
    out->names = (const char **)arena_alloc(a, ((size_t)n + 1) * sizeof *out->names);
    for (int i = 0; i < n; i++)
        out->names[i] = arena_strdup(a, db_column_name(out->s, i));
    return 0;
}

static const struct column **new_columns(int n, struct arena *a)
{
    return (const struct column **)arena_zalloc(a, ((size_t)n + 1) * sizeof(struct column *));
}

// Assigns the types to the columns of the written statement, whose `*` includes hidden columns.
// Returns false if they do not correspond.
static bool align_types(struct sql_typed *typed, struct db_stmt *s, struct arena *a)
{
    const struct sql_typed shown = *typed;
    int k = 0;

    typed->n = db_column_count(s);
    if (typed->n == shown.n)
        return true;
    typed->columns = new_columns(typed->n, a);
    typed->as_table = new_columns(typed->n, a);
    for (int i = 0; i < typed->n; i++) {
        if (rows_hidden(s, i))
            continue;
        if (k == shown.n)
            return false;
        typed->columns[i] = shown.columns[k];
        typed->as_table[i] = shown.as_table[k++];
    }
    return k == shown.n;
}

// Removes the names of the hidden columns of materialized views, which `converted` lacks.
static void drop_hidden(const char **names, int n, struct db_stmt *converted)
{
    int kept = 0, wanted = db_column_count(converted);

    for (int i = 0; i < n; i++)
        if (n == wanted || strncmp(names[i], "_leat", strlen("_leat")) != 0 ||
            (kept < wanted && strcmp(names[i], db_column_name(converted, kept)) == 0))
            names[kept++] = names[i];
}

static int prepare_converted(const struct sql_request *q, struct arena *a, struct sql_prepared *out,
                             struct err *e)
{
    struct db_stmt *converted = NULL;
    struct err why = {0};

    if (search_prepare(q->db, q->ddl, out->typed.sql, &converted, &why) < 0) {
        if (q->json) // a materialized view runs its stages, which SQLite may still accept
            return 0;
        if (out->typed.converts || !align_types(&out->typed, out->s, a))
            return sql_explain_rewrite_error(err_forward(e, why.code, &why), e);
        struct sql_request written = *q;

        out->shows_hidden = sql_hide_columns(&written, a, NULL);
        out->remark =
            arena_printf(a, "%s%s", why.text, out->shows_hidden ? "; " SQL_HIDDEN_WARNING : "");
        out->typed.sql = with_views(q, out->written, a);
        return 0;
    }
    drop_hidden(out->names, db_column_count(out->s), converted);
    db_stmt_free(out->s);
    out->s = converted;
    return 0;
}

// Gives types only to the results that are bare columns.
static void type_by_origin(const struct ddl *d, struct arena *a, struct sql_prepared *out)
{
    out->typed.n = db_column_count(out->s);
    out->typed.columns = NULL;
    out->typed.as_table = new_columns(out->typed.n, a);
    for (int i = 0; i < out->typed.n; i++)
        out->typed.as_table[i] = rows_origin(d, out->s, i);
}

int sql_prepare(const struct sql_request *q, const struct db_policy *policy, struct arena *a,
                struct sql_prepared *out, struct err *e)
{
    struct sql_request asked = *q;

    *out = (struct sql_prepared){0};
    if (policy != NULL)
        db_set_policy(q->db, policy);
    int rc = q->json ? search_refuse(q->sql, SEARCH_IN_VIEW, e) : 0;
    if (rc == 0)
        rc = prepare_written(&asked, a, out, e);
    if (rc < 0)
        return rc;
    // SQLite does not report a table that is only joined with USING. sql_types prepares a statement
    // for each table, so the policy sees them all.
    rc = sql_types(&asked, a, &out->typed, e);
    out->is_mistyped = rc < 0;
    out->remark = out->typed.unparsed;
    if (rc == 0 && !q->json) {
        struct bytes fenced = sql_fence(out->typed.sql, false, a);

        out->typed.converts |= fenced.p != out->typed.sql.p;
        out->typed.sql = with_views(q, fenced, a);
    }
    if (rc == 0 && out->typed.sql.p != asked.sql.p)
        rc = prepare_converted(q, a, out, e);
    if (rc == 0 && out->typed.n != db_column_count(out->s))
        type_by_origin(q->ddl, a, out);
    return rc;
}

void sql_keep_any_columns(const struct sql_request *q, struct sql_typed *typed, struct arena *a)
{
    struct sql_request again = *q;
    struct sql_typed declared = {0};
    struct arena scratch = {0};

    again.declared_only = true;
    bool applies = !edition_has(q->ddl->edition, RULE_RESULT_TYPES) && typed->columns != NULL &&
                   sql_types(&again, &scratch, &declared, NULL) == 0 && declared.n == typed->n;
    for (int i = 0; applies && i < typed->n; i++) {
        if (typed->columns[i] != NULL || declared.as_table[i]->type != LOGICAL_ANY)
            continue;
        struct column *c = arena_alloc(a, sizeof *c);
        *c = *typed->as_table[i];
        c->type = LOGICAL_ANY;
        typed->as_table[i] = c;
    }
    arena_deinit(&scratch);
}

struct bytes sql_of_merge(const struct plan_query *q, struct arena *a)
{
    return bytes_str(arena_printf(a, "with rows as (%s\n) select * from (%s\n)", q->sql, q->merge));
}
