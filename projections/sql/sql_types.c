// SPDX-License-Identifier: Apache-2.0
//
// Type inference and query rewriting, so that ordinary SQL over a job's tables gives correct
// results without knowledge of leat's storage formats.
//
// A time is stored as milliseconds, a decimal(10,2) as a number of hundredths, a bool as 0 or 1, so
// that sums are exact and indexes work. SQLite does not know this. It reports the origin of a bare
// result column, but nothing about an expression: sum(price) would be 3750 for 37.50, and a time
// column is never greater than '2026-01-02', because no integer is greater than a string.
//
// So the statement is also parsed here, with SQLite's SELECT grammar: names are resolved, each
// expression gets a type from its operands, and where two operands are stored differently, one is
// converted in the SQL passed to SQLite. The query as written, and as run:
//
//   sum(price)                  sum(price)                          a decimal(..,2) from there on
//   at >= '2026-01-02'          at >= 1767312000000
//   at >= :since                at >= _leat_time(:since)
//   price > 10                  price > (10 * 100)
//   price * qty                 price * qty                         a decimal
//   price / qty                 (price * 1.0) / (qty * 100)         a number
//   date(at)                    date(_leat_show(at, 't'))           a string
//   lower(town)                 _leat_lower(town)                   Unicode-aware
//   coalesce(price, 'none')     coalesce(_leat_show(price, 2), 'none')
//
// Conversions are deterministic functions, applied to the constant operand if there is one, so an
// index on the column is still used. A view that needs a conversion is inlined as a subquery;
// stored_views.h describes what other programs see of it.
// SQLite prepares the original SQL first, so its error messages refer to that. Nothing is
// converted unnecessarily.
//
// A meaningless expression (a time compared with a price) is rejected with a suggested fix. SQL
// that SQLite accepts but this parser does not is run unchanged, with a note that types may be
// lost: `unparsed`.
//
//   sql_prepare.c        the entry point, which also has SQLite check and authorize the SQL
//   sql_token_rewriter.c          the token stream and its edits
//   sql_select_parser.c         FROM, WITH, views, UNION: name resolution
//   sql_expr_parser.c           operators and their precedence
//   sql_function_types.c          argument and result types of functions
//   sql_type_rules.c     type coercion rules
//   inferred_types_rewrite.c       `any` columns with a type inferred from the plan
//   sql_wide_decimal.c   decimals of more than 18 digits
//   sql_window.c         ORDER BY terms, and the offsets of RANGE frames
//   sql_dates.c          arguments and results of SQLite's date functions
//   sql_tree*.c          the syntax tree, which the same parser records on request
//   sql_functions.c      the run-time conversion functions
//   sql_time_zones.c          the run-time time zone functions
#include "projections/sql/sql_types.h"

#include <string.h>

#include "projections/sql/sql_types_internal.h"
#include "runtime/plan/editions/editions.h"

// Returns whether an index calls lower() or upper(). Only SQLite's built-ins can use such an index,
// and all other calls must then agree with them, as in lower(name) = lower(:name).
static bool has_case_index(const struct ddl *d)
{
    for (int i = 0; i < d->n_indexes; i++)
        if (definition_uses(&d->indexes[i].definition, DEF_USES_FUNCTION, "lower") ||
            definition_uses(&d->indexes[i].definition, DEF_USES_FUNCTION, "upper"))
            return true;
    return false;
}

// Describes a computed value whose stored and displayed forms are the same. It has no type_text.
static const struct column *plain_column(const struct sql_item *x, struct arena *a)
{
    struct column *c = arena_zalloc(a, sizeof *c);

    c->holds = x->holds;
    c->type = x->kind == KIND_INTEGER ? LOGICAL_INTEGER
              : x->kind == KIND_REAL  ? LOGICAL_REAL
              : x->kind == KIND_TEXT  ? LOGICAL_TEXT
                                      : LOGICAL_ANY;
    return c;
}

static const struct column *table_column(const struct column *typed, const struct sql_item *x,
                                         struct arena *a)
{
    struct column *c = arena_alloc(a, sizeof *c);
    struct sql_item *inferred = arena_alloc(a, sizeof *inferred);

    *inferred = sql_field_of(*x);
    *c = *(typed != NULL ? typed : plain_column(x, a));
    c->inferred = inferred;
    return c;
}

// Returns whether RULE_RESULT_TYPES may decide how a result column is shown.
static bool has_result_type(const struct typer *t, const struct sql_item *x)
{
    return x->column == NULL &&
           (x->kind == KIND_BOOL || (t->stored ? x->kind == KIND_WIDE && x->scale == WIDE_AS_NUMBER
                                               : x->kind == KIND_JSON));
}

int sql_types(const struct sql_request *q, struct arena *a, struct sql_typed *out, struct err *e)
{
    struct typer t = {.arena = a,
                      .db = q->db,
                      .ddl = q->ddl,
                      .named = q->named,
                      .file = q->file,
                      .keeps_views = q->keeps_views,
                      .stored = q->json,
                      .json = q->json || edition_has(q->ddl->edition, RULE_RESULT_TYPES),
                      .declared_only = q->declared_only,
                      .ascii = q->file || has_case_index(q->ddl),
                      .e = e};
    struct sql_results r = {0};

    *out = (struct sql_typed){.sql = q->sql};
    if (typer_open(&t, q->sql) < 0)
        typer_give_up(&t, "unterminated quote or comment");
    if (typer_take(&t, "explain"))
        return 0;
    r = sql_select(&t, NULL);
    if (typer_peek(&t, 0).kind != SQL_END)
        typer_give_up(
            &t, arena_printf(a, "\"%.*s\" was not expected", BYTES_FMT(typer_peek(&t, 0).text)));
    out->features = t.features;
    if (t.rc < 0)
        return t.rc;
    const char *warning = sql_hidden_warning(&t, q->sql);
    out->unparsed = warning != NULL ? warning : t.unparsed;
    if (t.unparsed != NULL)
        return 0;
    if (q->names)
        sql_keep_names(&t, &r);
    if (t.edited || t.expanded)
        out->sql = typer_close(&t);
    out->needs_leat = t.needs_leat;
    out->converts = t.edited;
    out->warning = t.warning;
    out->n = r.n;
    out->columns = arena_zalloc(a, (size_t)(r.n + 1) * sizeof *out->columns);
    out->as_table = arena_zalloc(a, (size_t)(r.n + 1) * sizeof *out->as_table);
    for (int i = 0; i < r.n; i++) {
        out->columns[i] = sql_column_of(&t, &r.fields[i]);
        out->as_table[i] = table_column(out->columns[i], &r.fields[i], a);
        if (has_result_type(&t, &r.fields[i]))
            t.rules |= RULE_BIT(RULE_RESULT_TYPES);
    }
    out->rules = t.rules;
    return 0;
}

int sql_explain_rewrite_error(int rc, struct err *e)
{
    if (e == NULL || (rc != LEAT_ESQL && rc != LEAT_ETOOBIG))
        return rc;
    struct err cause = *e;
    return err_set(e, rc,
                   "SQLite rejects the SQL after leat has rewritten it for the columns' types "
                   "(%.160s): simplify it, for example by nesting fewer views or by grouping a "
                   "long sum as (a + b) + (c + d)",
                   cause.text);
}
