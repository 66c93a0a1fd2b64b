// SPDX-License-Identifier: Apache-2.0
#include "projections/query/query_by_keys.h"

#include <strings.h>

#include "projections/views/live/view_key_list.h"
#include "runtime/base/number.h"
#include "runtime/base/sql_text.h"
#include "runtime/db/db_query.h"

bool selection_parse(struct bytes sql, const struct jobtable *table, struct arena *a,
                     struct selection *out)
{
    struct sql_outline o = sql_outline(sql, a);
    const struct sql_table_use *from = o.tables.uses;

    if (o.combines_rows || o.tables.is_all || o.tables.n != 1 || from->has_schema ||
        from->is_search || strcasecmp(from->name, table->name) != 0 ||
        !bytes_eq(from->text, o.clauses[CLAUSE_FROM]))
        return false;
    *out = (struct selection){.table = table,
                              .results = o.clauses[CLAUSE_SELECT],
                              .alias = db_quoted(from->alias != NULL ? from->alias : from->name, a),
                              .where = o.clauses[CLAUSE_WHERE],
                              .order = o.clauses[CLAUSE_ORDER],
                              .limit = o.clauses[CLAUSE_LIMIT]};
    if (number_parse_int(out->limit, &out->rows_max) != 0)
        out->rows_max = 0;
    return true;
}

static void append_clause(const char *keyword, struct bytes text, struct buf *out)
{
    if (text.n > 0)
        buf_printf(out, " %s %.*s", keyword, BYTES_FMT(text));
}

static void append_key(const struct selection *s, struct buf *out)
{
    for (int i = 0; i < s->table->n_pk; i++) {
        buf_printf(out, "%s%s.", i > 0 ? ", " : "", s->alias);
        sql_append_name(out, s->table->columns[s->table->pk[i]].name);
    }
}

// Appends a subquery that looks up each key. The second comparison keeps two spellings of a key
// with a collation from finding the same row twice.
static void append_lookup(const struct jobtable *t, struct buf *out)
{
    buf_append_str(out, "(WITH RECURSIVE _leat_keys (i) AS (SELECT 0 UNION ALL SELECT i + 1"
                        " FROM _leat_keys WHERE " VIEW_KEY_FUNCTION "(i + 1, 0) NOT NULL)"
                        " SELECT v.* FROM _leat_keys AS k CROSS JOIN ");
    sql_append_name(out, t->name);
    for (int i = 0; i < 2 * t->n_pk; i++) {
        buf_append_str(out, i == 0 ? " AS v ON v." : " AND v.");
        sql_append_name(out, t->columns[t->pk[i / 2]].name);
        buf_printf(out, " = " VIEW_KEY_FUNCTION "(k.i, %d)%s", i / 2,
                   i % 2 == 1 ? " COLLATE BINARY" : "");
    }
    buf_append_byte(out, ')');
}

struct bytes selection_sql(const struct selection *s, bool by_keys, struct arena *a)
{
    struct buf sql = BUF_EMPTY;

    buf_printf(&sql, "SELECT %.*s, ", BYTES_FMT(s->results));
    append_key(s, &sql);
    buf_append_str(&sql, " FROM ");
    if (by_keys)
        append_lookup(s->table, &sql);
    else
        sql_append_name(&sql, s->table->name);
    buf_printf(&sql, " AS %s", s->alias);
    append_clause("WHERE", s->where, &sql);
    append_clause("ORDER BY", s->order, &sql);
    if (by_keys) {
        buf_append_str(&sql, s->order.n > 0 ? ", " : " ORDER BY ");
        append_key(s, &sql);
    }
    append_clause("LIMIT", s->limit, &sql);
    return arena_move(a, &sql);
}
