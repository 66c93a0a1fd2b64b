// SPDX-License-Identifier: Apache-2.0
//
// Statement preparation for queries: authorization, type inference, and the cache of named queries.
#include <strings.h>

#include "projections/query/ad_hoc_limits.h"
#include "projections/query/query_internal.h"
#include "projections/query/query_tables.h"
#include "projections/jobfile_internal.h"
#include "projections/sql/sql_fence.h"
#include "projections/sql/sql_prepare.h"
#include "projections/views/compile/view_compile.h"
#include "runtime/base/err_tag.h"

uint64_t query_read_bit(const struct ddl *d, const char *table)
{
    for (int i = 0; i < d->n_materialized && i < 63; i++)
        if (strcasecmp(d->materialized[i].name, table) == 0)
            return (uint64_t)1 << i;
    return QUERY_READS_OTHER;
}

static bool may_read(void *ctx, const struct db_access *a)
{
    struct reader *r = ctx;

    if (a->may_be_cte) {
        r->may_read |= query_read_bit(r->ddl, a->table);
        return true;
    }
    r->read_partitioned |= query_tables_is_partitioned(r->ddl, r->plan, a->table);
    r->reads |= query_read_bit(r->ddl, a->table);
    return query_may((void *)(uintptr_t)r->ddl, a);
}

int reader_prepare(struct reader *r, struct bytes sql, struct db_stmt **out, struct err *e)
{
    struct db_policy policy = {.may = may_read, .ctx = r};
    int rc;
    struct arena a = {0};

    db_set_policy(r->db, &policy);
    rc = db_prepare_bytes(r->db, sql_fence(sql, false, &a), out, e);
    arena_deinit(&a);
    // On a hardened connection a policy always stands: ours is lifted for our own statements only.
    if (r->borrowed)
        db_set_policy(r->db, NULL);
    if (rc == 0 && !db_stmt_readonly(*out)) {
        db_stmt_free(*out);
        *out = NULL;
        rc = err_set(e, LEAT_EINVAL, "only read-only statements are allowed here: select or with");
    }
    return rc;
}

static int understand(struct reader *r, const struct plan_query *named, struct bytes sql,
                      struct arena *a, struct question *out, struct err *e)
{
    struct sql_request asked = {.db = r->db, .ddl = r->ddl, .named = named, .sql = sql};
    struct sql_prepared prepared;

    r->read_partitioned = false;
    r->reads = r->may_read = 0;
    int rc = sql_prepare(&asked, &(struct db_policy){.may = may_read, .ctx = r}, a, &prepared, e);
    if (r->borrowed)
        db_set_policy(r->db, NULL);
    out->s = prepared.s;
    if (rc < 0)
        return rc;
    out->names = prepared.names;
    out->columns = prepared.typed.columns;
    out->as_table = prepared.typed.as_table;
    out->key = query_tables_key(r->ddl, out->s, a);
    out->partitioned = r->read_partitioned || prepared.typed.unparsed != NULL;
    out->warning = prepared.typed.warning;
    out->reads = r->reads | (prepared.typed.unparsed != NULL ? r->may_read : 0);
    out->sql = prepared.typed.sql;
    out->remark = prepared.remark;
    return 0;
}

// *kept: the question is the reader's. A query that is not in the reader's plan is prepared each
// time.
int reader_find_question(struct reader *r, const struct query_request *q, struct arena *a,
                         struct question *out, bool *kept, struct err *e)
{
    struct bytes sql = q->named != NULL ? bytes_str(q->named->sql) : q->sql;

    *kept = false;
    for (int i = 0; q->named != NULL && r->plan != NULL && i < r->plan->n_queries; i++) {
        int rc = 0;
        if (&r->plan->queries[i] != q->named)
            continue;
        if (r->named[i].s == NULL)
            rc = understand(r, q->named, sql, &r->arena, &r->named[i], e);
        if (rc < 0) {
            db_stmt_free(r->named[i].s);
            r->named[i] = (struct question){0};
        }
        *out = r->named[i];
        *kept = true;
        return rc;
    }
    int rc = r->borrowed ? 0 : ad_hoc_limits_begin(r->db, r->ddl, q, e);
    return rc == 0 ? understand(r, q->named, sql, a, out, e) : rc;
}
