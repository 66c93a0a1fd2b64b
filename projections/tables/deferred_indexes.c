// SPDX-License-Identifier: Apache-2.0
#include "projections/tables/deferred_indexes.h"

#include <string.h>

#include "projections/jobfile_internal.h"
#include "projections/tables/indexed_columns.h"
#include "projections/views/compile/view_compile.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/sql_text.h"
#include "runtime/db/db_query.h"

// Tests whether a function may run SQL, whose speed and row order depend on the indexes.
static bool may_run_sql(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (plan_node_names_db(p, i))
            return true;
    return false;
}

// Tests whether SQLite may use the index to find the children of a parent row. If changes() shows
// the order of a cascade, even a scan must use the same index as it does later.
static bool serves_foreign_key(const struct plan *p, const struct jobtable *t,
                               const struct jobindex *x)
{
    for (int i = 0; i < p->n_nodes && t->n_fks > 0; i++)
        if (p->nodes[i].kind == NODE_CHANGES)
            return true;
    for (int i = 0; i < t->n_fks; i++)
        for (int k = 0; k < t->fks[i].n; k++)
            if (definition_uses(&x->definition, DEF_USES_COLUMN, t->fks[i].from[k]))
                return true;
    return false;
}

// A materialized view creates no index of its own where a declared one serves it.
static bool is_read_by_view(const struct ddl *d, const struct jobtable *t)
{
    for (int i = 0; i < d->n_materialized; i++)
        for (int k = 0; k < d->materialized[i].n_reads; k++)
            if (strcmp(d->materialized[i].reads[k], t->name) == 0)
                return true;
    return false;
}

static bool only_queries_use(const struct jobfile *jf, const struct jobindex *x)
{
    const struct jobtable *t = &jf->ddl.tables[x->table];

    return x->declared != NULL && !definition_may_fail(&x->definition) && t->ttl_column == NULL &&
           jf->plan->tables[x->table].aggregate < 0 && !is_read_by_view(&jf->ddl, t) &&
           !serves_foreign_key(jf->plan, t, x);
}

// Commits the open transaction, or rolls it back if `rc` is an error.
static int finish(struct jobfile *jf, int rc, struct err *e)
{
    indexed_columns_forget(jf);
    if (rc == 0)
        return db_commit(jf->db, e);
    db_rollback(jf->db);
    return rc;
}

// Returns 1 if the database lacks an index of the plan, or else 0.
static int lacks_index(struct jobfile *jf, struct err *e)
{
    int rc = 1;

    for (int i = 0; i < jf->ddl.n_indexes && rc == 1; i++)
        rc = db_query_exists(jf->db, "SELECT 1 FROM sqlite_schema WHERE name = ?1",
                             DB_ARGS(db_str(jf->ddl.indexes[i].name)), e);
    return rc < 0 ? rc : rc == 0;
}

int deferred_indexes_drop(struct store *store, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct buf sql = BUF_EMPTY;
    int n = 0, rc = 0;

    ASSERT(!jf->in_step);
    if (!fast_path("deferred_indexes") || may_run_sql(jf->plan))
        return 0;
    for (int i = 0; i < jf->ddl.n_indexes; i++) {
        if (!only_queries_use(jf, &jf->ddl.indexes[i]))
            continue;
        buf_append_str(&sql, "DROP INDEX IF EXISTS ");
        sql_append_name(&sql, jf->ddl.indexes[i].name);
        buf_append_str(&sql, ";");
        n++;
    }
    if (n > 0)
        rc = db_begin(jf->db, e);
    if (n > 0 && rc == 0)
        rc = finish(jf, db_exec(jf->db, buf_cstr(&sql), e), e);
    buf_deinit(&sql);
    return rc != 0 ? jf_error(jf, rc, e) : n;
}

static int create(struct jobfile *jf, const char *temp_store, struct err *e)
{
    int rc = db_exec(jf->db, temp_store, e);

    if (rc == 0)
        rc = db_begin(jf->db, e);
    if (rc != 0)
        return rc;
    rc = upgrade_make_views(jf, e);
    if (rc == 0 && failpoint("deferred_indexes") < 0)
        rc = err_set(e, LEAT_EIO, "failpoint deferred_indexes");
    return finish(jf, rc, e);
}

int deferred_indexes_create(struct store *store, struct err *e)
{
    static const char in_memory[] = "PRAGMA temp_store=MEMORY";
    struct jobfile *jf = jobfile_of(store);

    ASSERT(!jf->in_step);
    int rc = lacks_index(jf, e);
    if (rc != 1)
        return jf_error(jf, rc, e);
    // Only with temporary files is the sort's memory bounded. Their directory may be unusable.
    rc = create(jf, "PRAGMA temp_store=FILE", e);
    if (rc == LEAT_EIO || rc == LEAT_ENOSPC)
        rc = create(jf, in_memory, e);
    int restored = db_exec(jf->db, in_memory, rc == 0 ? e : NULL);
    return jf_error(jf, rc != 0 ? rc : restored, e);
}
