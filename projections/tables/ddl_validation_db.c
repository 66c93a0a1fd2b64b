// SPDX-License-Identifier: Apache-2.0
//
// The scratch database: an empty in-memory database in which the plan's tables are created, so that
// SQLite validates them before any file is touched.
#include <string.h>
#include <strings.h>

#include "projections/jobfile_internal.h"
#include "projections/system_tables.h"
#include "projections/tables/ddl_internal.h"
#include "projections/tables/file_layout.h"
#include "runtime/plan/plan_errors.h"

static int check_names(const struct plan *p, const struct jobtable *t, int line,
                       const struct plan_field *f, int n, struct err *e)
{
    for (int i = 0; i < n; i++)
        if (!bytes_is_null(f[i].name) && jobtable_column(t, f[i].name) == NULL)
            return plan_reject(p, line, e, "table %s has no column %.*s", t->name,
                               BYTES_FMT(f[i].name));
    return 0;
}

static int check_match(const struct plan *p, const struct ddl *d, const struct plan_node *n,
                       struct err *e)
{
    int rc = 0;

    for (int i = 0; i < n->match.n; i++)
        for (int k = 0; k < n->match.cases[i].n_actions && rc == 0; k++) {
            const struct plan_action *a = &n->match.cases[i].actions[k];
            const struct jobtable *t = &d->tables[a->table];
            rc = check_names(p, t, a->line, a->key, a->n_key, e);
            if (rc == 0)
                rc = check_names(p, t, a->line, a->cells, a->n_cells, e);
        }
    return rc;
}

// Rejects a plan that writes a column which its table does not have.
static int check_columns(const struct plan *p, const struct ddl *d, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < p->n_nodes && rc == 0; i++) {
        const struct plan_node *n = &p->nodes[i];
        if (n->kind == NODE_MATCH)
            rc = check_match(p, d, n, e);
        else if (n->kind == NODE_INTO && p->tables[n->into.table].aggregate < 0)
            rc = check_names(p, &d->tables[n->into.table], n->line, n->into.columns, n->into.n, e);
    }
    return rc;
}

static bool is_reserved_by_leat(const char *name)
{
    return strncasecmp(name, "_leat", strlen("_leat")) == 0;
}

static bool reads_system_table(const char *sql, struct arena *a)
{
    struct sql_tables reads = sql_tables_read(bytes_str(sql), NULL, NULL, a);

    for (int i = 0; i < reads.n; i++)
        if (is_reserved_by_leat(reads.uses[i].name))
            return true;
    return reads.is_all;
}

// Views and queries may read the system tables. Few do, and creating those tables takes longer than
// everything else here.
static bool needs_system_tables(const struct plan *p)
{
    struct arena a = {0};
    bool needs = false;

    for (int i = 0; i < p->n_views; i++)
        needs |= is_reserved_by_leat(p->views[i].name) || reads_system_table(p->views[i].sql, &a);
    for (int i = 0; i < p->n_queries; i++)
        needs |= reads_system_table(p->queries[i].sql, &a);
    arena_deinit(&a);
    return needs;
}

int ddl_build(struct db *scratch, const struct plan *p, struct arena *a, struct ddl *out,
              struct err *e)
{
    return ddl_build_from(scratch, NULL, p, a, out, e);
}

static int build_scratch(struct db *file, const struct plan *p, struct arena *a, struct ddl *out,
                         struct db **scratch, struct err *e)
{
    struct db_options o = {.mode = DB_MEMORY};
    struct db *db;
    int rc = db_open(&db, NULL, &o, e);

    if (rc < 0)
        return rc;
    if (needs_system_tables(p))
        rc = system_tables_create(db, false, e);
    if (rc == 0)
        rc = ddl_build_from(db, file, p, a, out, e);
    if (rc == 0)
        rc = check_columns(p, out, e);
    if (rc == 0)
        file_layout_choose(db, file, p, out, a);
    if (rc < 0 || scratch == NULL)
        db_close(db);
    else
        *scratch = db;
    return rc;
}

int jf_scratch(const struct plan *p, struct arena *a, struct ddl *out, struct db **scratch,
               struct err *e)
{
    return build_scratch(NULL, p, a, out, scratch, e);
}

int ddl_build_stored(struct db *file, const struct plan *p, struct arena *a, struct ddl *out,
                     struct err *e)
{
    return build_scratch(file, p, a, out, NULL, e);
}
