// SPDX-License-Identifier: Apache-2.0
#include "projections/query/query_by_keys.h"

#include <strings.h>

#include "projections/views/live/view_key_list.h"
#include "runtime/base/number.h"
#include "runtime/base/sql_text.h"

enum clause { CLAUSE_SELECT, CLAUSE_FROM, CLAUSE_WHERE, CLAUSE_ORDER, CLAUSE_LIMIT, N_CLAUSES };

// Tests whether the token makes a result row depend on other rows than its own.
static bool combines_rows(struct sql_token before, struct sql_token t)
{
    static const char *const words[] = {"select", "values", "distinct", "group",
                                        "having", "over",   "window",   "offset"};

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (sql_is(t, words[i]))
            return true;
    return sql_is(before, "in") && !sql_is_punct(t, '('); // x IN table
}

// Finds the text of each clause, from its keyword to its last token.
static bool split_clauses(struct bytes sql, struct bytes *clauses)
{
    static const char *const keywords[] = {"select", "from", "where", "order", "limit"};
    int clause = CLAUSE_SELECT, depth = 0;
    struct sql_lexer l;

    sql_lexer_init(&l, sql);
    struct sql_token before = sql_next(&l), t;
    if (!sql_is(before, "select"))
        return false;
    clauses[clause] = before.text;
    for (; (t = sql_next(&l)).kind != SQL_END && !sql_is_punct(t, ';'); before = t) {
        bool is_parameter =
            sql_is_punct(before, ':') || sql_is_punct(before, '@') || sql_is_punct(before, '$');

        if (t.kind == SQL_BAD || (!is_parameter && combines_rows(before, t)))
            return false;
        depth += sql_is_punct(t, '(') - sql_is_punct(t, ')');
        if (depth == 0 && clause == CLAUSE_LIMIT && sql_is_punct(t, ','))
            return false;
        for (int k = clause + 1; depth == 0 && !is_parameter && k < N_CLAUSES; k++)
            if (sql_is(t, keywords[k])) {
                clause = k;
                clauses[k] = t.text;
            }
        clauses[clause].n = (size_t)(t.text.p + t.text.n - clauses[clause].p);
    }
    return clauses[CLAUSE_FROM].n > 0;
}

static bool is_name(struct sql_token t)
{
    return t.kind == SQL_WORD || t.kind == SQL_NAME;
}

static bool parse_from(struct bytes from, struct arena *a, struct selection *out)
{
    struct sql_lexer l;

    sql_lexer_init(&l, from);
    (void)sql_next(&l);
    struct sql_token t = sql_next(&l);
    if (!is_name(t) || strcasecmp(sql_name(t, a), out->table->name) != 0)
        return false;
    out->alias = t.text;
    t = sql_next(&l);
    if (sql_is(t, "as"))
        t = sql_next(&l);
    if (is_name(t)) {
        out->alias = t.text;
        t = sql_next(&l);
    }
    return t.kind == SQL_END;
}

static int64_t literal_limit(struct bytes limit)
{
    struct sql_lexer l;
    int64_t n;

    sql_lexer_init(&l, limit);
    (void)sql_next(&l);
    struct sql_token t = sql_next(&l);
    bool is_literal = t.kind == SQL_NUMBER && sql_next(&l).kind == SQL_END;
    return is_literal && number_parse_int(t.text, &n) == 0 ? n : 0;
}

bool selection_parse(struct bytes sql, const struct jobtable *table, struct arena *a,
                     struct selection *out)
{
    struct bytes clauses[N_CLAUSES];

    for (int k = 0; k < N_CLAUSES; k++)
        clauses[k] = BYTES_LIT("");
    if (!split_clauses(sql, clauses))
        return false;
    *out = (struct selection){.table = table,
                              .head = clauses[CLAUSE_SELECT],
                              .where = clauses[CLAUSE_WHERE],
                              .order = clauses[CLAUSE_ORDER],
                              .limit = clauses[CLAUSE_LIMIT],
                              .rows_max = literal_limit(clauses[CLAUSE_LIMIT])};
    return parse_from(clauses[CLAUSE_FROM], a, out);
}

static void append_key(const struct selection *s, struct buf *out)
{
    for (int i = 0; i < s->table->n_pk; i++) {
        buf_printf(out, "%s%.*s.", i > 0 ? ", " : "", BYTES_FMT(s->alias));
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

    buf_printf(&sql, "%.*s, ", BYTES_FMT(s->head));
    append_key(s, &sql);
    buf_append_str(&sql, " FROM ");
    if (by_keys)
        append_lookup(s->table, &sql);
    else
        sql_append_name(&sql, s->table->name);
    buf_printf(&sql, " AS %.*s %.*s %.*s", BYTES_FMT(s->alias), BYTES_FMT(s->where),
               BYTES_FMT(s->order));
    if (by_keys) {
        buf_append_str(&sql, s->order.n > 0 ? ", " : "ORDER BY ");
        append_key(s, &sql);
    }
    buf_printf(&sql, " %.*s", BYTES_FMT(s->limit));
    return arena_move(a, &sql);
}
