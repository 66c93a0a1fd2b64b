// SPDX-License-Identifier: Apache-2.0
//
// Statement preparation for queries: authorization, type inference, and the cache of named queries.
#include <strings.h>

#include "projections/query/ad_hoc_limits.h"
#include "projections/query/query_internal.h"
#include "projections/query/query_tables.h"
#include "projections/jobfile_internal.h"
#include "projections/search/search_query.h"
#include "projections/sql/sql_fence.h"
#include "projections/sql/sql_prepare.h"
#include "projections/sql/stored_views.h"
#include "projections/views/compile/view_compile.h"
#include "runtime/base/err_tag.h"

uint64_t query_read_bit(const struct ddl *d, const char *table)
{
    for (int i = 0; i < d->n_materialized && i < 63; i++)
        if (strcasecmp(d->materialized[i].name, table) == 0)
            return (uint64_t)1 << i;
    return QUERY_READS_OTHER;
}

static struct db_policy policy_of(const struct reader *r)
{
    return (struct db_policy){.may = query_may, .ctx = (void *)(uintptr_t)r->ddl};
}

int reader_prepare(struct reader *r, struct bytes sql, struct db_stmt **out, struct err *e)
{
    struct db_policy policy = policy_of(r);
    int rc;
    struct arena a = {0};

    db_set_policy(r->db, &policy);
    rc = search_prepare(r->db, r->ddl, stored_views_supply(r->ddl, sql_fence(sql, false, &a), &a),
                        out, e);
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

static void note_reads(const struct reader *r, const struct sql_tables *t, struct question *out)
{
    for (const struct sql_table_use *use = t->uses; use < t->uses + t->n; use++) {
        if (use->is_shadowed)
            continue;
        out->partitioned |= query_tables_is_partitioned(r->ddl, r->plan, use->name);
        out->reads |= query_read_bit(r->ddl, use->name);
    }
    for (int i = 0; t->is_all && i < r->ddl->n_materialized; i++)
        out->reads |= query_read_bit(r->ddl, r->ddl->materialized[i].name);
    out->reads |= t->is_all ? QUERY_READS_OTHER : 0;
}

static int understand(struct reader *r, const struct plan_query *named, struct bytes sql,
                      struct arena *a, struct question *out, struct err *e)
{
    struct sql_request asked = {.db = r->db, .ddl = r->ddl, .named = named, .sql = sql};
    struct db_policy policy = policy_of(r);
    struct sql_prepared prepared;
    int rc = sql_prepare(&asked, &policy, a, &prepared, e);

    if (r->borrowed)
        db_set_policy(r->db, NULL);
    out->s = prepared.s;
    if (rc < 0)
        return rc;
    out->names = prepared.names;
    out->columns = prepared.typed.columns;
    out->as_table = prepared.typed.as_table;
    out->key = query_tables_key(r->ddl, out->s, a);
    out->partitioned = prepared.typed.unparsed != NULL;
    out->warning = prepared.typed.warning;
    struct sql_tables reads = ddl_tables_read(r->ddl, sql, a);
    note_reads(r, &reads, out);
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
