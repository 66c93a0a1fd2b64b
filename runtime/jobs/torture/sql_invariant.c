// SPDX-License-Identifier: Apache-2.0
//
// A result of 1 is a violation for `select 1 from t where n < 0`, but a pass for `select count(*) =
// 0 from t where n < 0`. So the command-line option, not the result, decides how a query is read. A
// query given with the wrong option is rejected or fails:
//
//   the query returns       with --invariant                   with --holds
//   the violating rows      works                              rejected: no row on empty tables
//   one true or false       rejected: a row on empty tables    works
//   a count of violations   rejected: a row on empty tables    rejected: false on empty tables
//   true for each row       fails, with a hint                 rejected: no row on empty tables
#include "runtime/jobs/torture/sql_invariant.h"

#include <string.h>

#include "runtime/base/sql_text.h"

enum { ROWS_SHOWN = 5, DEADLINE_MS = 60000 };

const char *const invariant_options[] = {"--invariant", "--holds", "--finally"};

static int run_query(const struct invariant *v, struct query_reader *r, struct arena *a,
                     struct query_answer *out, struct err *e)
{
    struct query_request q = {
        .sql = bytes_str(v->sql), .rows_max = ROWS_SHOWN, .deadline_ms = DEADLINE_MS};

    return r->ops->run(r, &q, a, out, e);
}

static bool is_truth(const struct value *v, bool truth)
{
    return (v->type == VALUE_BOOL && v->b == truth) || (v->type == VALUE_INT && v->i == truth);
}

// Returns NULL if the query result is a single true, and otherwise a phrase such as "no row".
static const char *instead_of_true(const struct query_answer *a)
{
    if (a->n_rows != 1)
        return a->n_rows == 0 ? "no row" : "several rows";
    if (a->n_columns != 1)
        return "several columns";
    if (value_is_nil(a->cells))
        return "null, as sum, min and max of no rows are; coalesce(…, true) allows that";
    if (is_truth(a->cells, false))
        return "false";
    return is_truth(a->cells, true) ? NULL : "a value that is neither true nor false";
}

static int validate(const struct invariant *v, const struct query_answer *a, struct err *e)
{
    if (a->remark != NULL)
        return err_set(e, LEAT_EUSAGE, "its times and decimals would be compared as stored: %s",
                       a->remark);
    if (v->kind == INVARIANT_NO_ROWS && a->n_rows > 0)
        return err_set(e, LEAT_EUSAGE,
                       "each row is a violation, and it returns one on empty tables. Select the "
                       "violating rows, or use --holds for a single true or false");
    if (v->kind == INVARIANT_TRUE && instead_of_true(a) != NULL)
        return err_set(e, LEAT_EUSAGE,
                       "it must always return a single true, but on empty tables it returns %s. "
                       "For rows that are violations use --invariant",
                       instead_of_true(a));
    return 0;
}

int invariant_validate(const struct invariant *v, struct query_reader *empty, struct arena *a,
                       struct err *e)
{
    static const char *const examples[] = {
        ". Write a complete query for the violating rows: select * from TABLE where …",
        ". Write a complete query for a single true or false: select count(*) = 0 from TABLE where "
        "…"};
    struct query_answer answer;
    struct buf sql = BUF_EMPTY;
    struct err why = {0};

    if (run_query(v, empty, a, &answer, &why) == 0 && validate(v, &answer, &why) == 0)
        return 0;
    buf_append_cut(&sql, bytes_str(v->sql), 48);
    err_set(e, LEAT_EUSAGE, "%s \"%s\": %s%s", invariant_options[v->kind], buf_cstr(&sql), why.text,
            sql_after(bytes_str(v->sql), "select", NULL) == NULL
                ? examples[v->kind == INVARIANT_TRUE]
                : "");
    buf_deinit(&sql);
    return LEAT_EUSAGE;
}

static void show_rows(const struct query_answer *a, struct buf *out)
{
    buf_append_str(out, "gives ");
    if (query_answer_line(a, NULL, out, (size_t[ROWS_SHOWN]){0}, NULL) != 0)
        buf_append_str(out, "rows that JSON cannot show");
    buf_append_str(out, a->truncated ? " and more\n" : "\n");
    if (a->n_columns == 1 && (is_truth(a->cells, true) || is_truth(a->cells, false)))
        buf_append_str(out, "Each row is a violation, whatever its value. If this one means that "
                            "all is well, write `select … where not (…)`.\n");
}

int invariant_check(const struct invariant *v, struct query_reader *r, struct arena *a,
                    struct buf *why, struct err *e)
{
    struct query_answer answer;
    int rc = run_query(v, r, a, &answer, e);

    if (rc == LEAT_ETIMEDOUT)
        return err_wrap(e, rc, "%s", invariant_options[v->kind]);
    if (rc == 0 && (v->kind == INVARIANT_TRUE ? !instead_of_true(&answer) : answer.n_rows == 0))
        return 0;
    buf_printf(why, "%s\n", v->sql);
    if (rc != 0)
        buf_printf(why, "fails: %s\n", e->text);
    else if (v->kind == INVARIANT_TRUE)
        buf_printf(why, "gives %s\n", instead_of_true(&answer));
    else
        show_rows(&answer, why);
    return 1;
}
