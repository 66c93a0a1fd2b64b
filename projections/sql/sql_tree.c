// SPDX-License-Identifier: Apache-2.0
//
// Builds a syntax tree in two passes of one parser. The first rewrites the SQL for the stored forms
// of its types. The second reads the result with every column untyped, and only records.
#include "projections/sql/sql_tree.h"

#include "projections/sql/sql_tree_record.h"

// Returns NULL, or why the SQL has no tree.
static const char *parse(const struct sql_request *q, struct sql_recorder *r, struct arena *a)
{
    struct typer t = {.arena = a, .db = q->db, .ddl = q->ddl, .tree = r};

    if (typer_open(&t, q->sql) < 0)
        return "an unterminated quote or comment";
    (void)sql_select(&t, NULL);
    if (typer_peek(&t, 0).kind != SQL_END)
        return arena_printf(a, "\"%.*s\" at this place", BYTES_FMT(typer_peek(&t, 0).text));
    return t.unparsed;
}

int sql_tree(const struct sql_request *q, struct arena *a, struct sql_tree *out, struct err *e)
{
    struct sql_request asked = *q;
    struct sql_recorder r = {0};

    *out = (struct sql_tree){0};
    asked.json = asked.names = true;
    int rc = sql_types(&asked, a, &out->typed, e);
    if (rc < 0)
        return rc;
    if (out->typed.unparsed != NULL) {
        out->typed.unparsed =
            arena_printf(a, "SQL whose types cannot be inferred (%s)", out->typed.unparsed);
        return 0;
    }
    asked.sql = out->typed.sql;
    out->typed.unparsed = parse(&asked, &r, a);
    if (out->typed.unparsed == NULL)
        out->select = r.last;
    return 0;
}

int sql_tree_parse(const struct sql_request *q, const struct jobtable *const *tables, int n_tables,
                   struct arena *a, struct sql_select **out, struct err *e)
{
    struct sql_recorder r = {.tables = tables, .n_tables = n_tables};
    const char *why = parse(q, &r, a);

    *out = why == NULL ? r.last : NULL;
    if (*out != NULL)
        (*out)->loses_hints = r.loses_hints;
    return why == NULL ? 0 : err_set(e, LEAT_EINVAL, "the SQL cannot be analyzed: %s", why);
}

struct sql_select *sql_tree_parse_recursive(const struct sql_request *q, struct arena *a)
{
    struct sql_recorder r = {.allows_recursion = true};

    return parse(q, &r, a) == NULL ? r.last : NULL;
}
