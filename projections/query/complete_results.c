// SPDX-License-Identifier: Apache-2.0
#include "projections/query/complete_results.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/sql/sql_outline.h"

// Tests whether the outermost select ends with LIMIT N, LIMIT N OFFSET x or LIMIT x, N.
static bool has_literal_limit(struct bytes sql)
{
    struct arena a = {0};
    bool has = sql_outline(sql, &a).has_literal_limit;

    arena_deinit(&a);
    return has;
}

// Tests whether the query itself says which rows a response has.
static bool declares_extent(const struct plan_query *q)
{
    return q->all_rows || q->page != NULL ||
           has_literal_limit(bytes_str(q->merge != NULL ? q->merge : q->sql));
}

bool complete_results_required(const struct plan *p, const struct query_request *q)
{
    if (fail_switch("results_are_cut"))
        return false;
    if (q->all_rows || q->rows_max != 0)
        return q->all_rows;
    if (q->named == NULL)
        return has_literal_limit(q->sql);
    return !q->named->one && (plan_follows(p, RULE_COMPLETE_RESULTS) || declares_extent(q->named));
}

// Prepares the query. Only out->analysis stays valid.
static int analyze(const struct query_scratch *s, const struct plan_query *q,
                   struct query_answer *out, struct err *e)
{
    struct query_request request = {.named = q, .only_columns = true, .analyzes = true};
    struct arena a = {0};
    int rc = query_run_scratch(s, &request, &a, out, e);

    arena_deinit(&a);
    return rc;
}

int complete_results_check(const struct query_scratch *s, const struct plan_query *q,
                           struct diagnostics *warnings, struct err *e)
{
    struct query_answer result;

    if (q->one && q->all_rows)
        return err_set(e, LEAT_ELOAD,
                       "rows = \"all\" cannot be combined with one = true: remove one of them");
    if (q->page == NULL)
        return 0;
    int rc = analyze(s, q, &result, e);
    // No declaration makes a key unique across shards, so a merge could never be without a warning.
    if (rc == 0 && warnings != NULL && q->merge == NULL && !result.analysis.has_unique_order)
        warn_at(CODE("page-not-unique"), warnings, s->plan->file, q->line,
                "query %s: the keys of its tables do not prove that page = \"%s\" is unique, and a "
                "page that ends between two equal rows fails: add each table's primary key, or the "
                "columns of `group by`. If it is unique already, as may be in a union, end this "
                "line with `-- leat: allow page-not-unique`",
                q->name, q->page);
    return rc;
}

static bool may_exceed(const struct query_scratch *s, const struct plan_query *q, int64_t rows)
{
    struct query_answer result;
    struct err e = {0};

    return analyze(s, q, &result, &e) == 0 && result.analysis.rows_max > rows;
}

void complete_results_mark(const struct query_scratch *s)
{
    const struct plan *p = s->plan;
    int n_shards = p->shard.count > 1 ? p->shard.count : 1;

    for (struct plan_query *q = p->queries; q < p->queries + p->n_queries; q++) {
        struct plan_query part = {
            .name = q->name, .sql = q->sql, .params = q->params, .n_params = q->n_params};

        q->is_unbounded = !q->one && !declares_extent(q) && may_exceed(s, q, QUERY_ROWS_MAX) &&
                          (q->merge == NULL || may_exceed(s, &part, QUERY_ROWS_MAX / n_shards));
    }
}
