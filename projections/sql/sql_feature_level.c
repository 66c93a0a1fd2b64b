// SPDX-License-Identifier: Apache-2.0
#include "projections/sql/sql_feature_level.h"

#include "projections/jobfile_internal.h"
#include "projections/sql/sql_prepare.h"
#include "projections/views/compile/view_compile.h"
#include "runtime/base/formats.h"

// Returns the features of `sql`, and also `if_unknown` if it cannot be analyzed to its end.
static unsigned features_of(struct sql_request q, const char *sql, unsigned if_unknown)
{
    struct sql_typed typed = {0};
    struct arena a = {0};

    q.sql = bytes_str(sql);
    q.declared_only = true;
    if (sql != NULL && (sql_types(&q, &a, &typed, NULL) < 0 || typed.unparsed != NULL))
        typed.features |= if_unknown;
    arena_deinit(&a);
    return typed.features;
}

// At level 1, a query can use json_each or json_tree only if a view does too.
static bool queries_need_level_2(const struct plan *p, struct sql_request r, struct arena *a)
{
    const unsigned tables = SQL_USES_JSON_EACH | SQL_USES_JSON_TREE;
    unsigned of_views = 0, used = 0;

    for (int i = 0; i < p->n_views; i++)
        of_views |= features_of(r, p->views[i].sql, tables);
    for (int i = 0; i < p->n_tables; i++)
        of_views |= features_of(r, p->tables[i].select, tables);
    for (int i = 0; i < p->n_queries; i++) {
        r.named = &p->queries[i];
        used |= features_of(r, r.named->sql, 0);
        if (r.named->merge != NULL)
            used |= features_of(r, (const char *)sql_of_merge(r.named, a).p, 0) & ~tables;
    }
    return (used & (SQL_USES_LEVEL_2_FUNCTION | (tables & ~of_views))) != 0;
}

int sql_feature_level(const struct plan *p)
{
    struct arena a = {0};
    struct ddl d;
    struct sql_request r = {.ddl = &d};
    bool needs_level_2 = false;

    if (jf_scratch(p, &a, &d, &r.db, &(struct err){0}) == 0) {
        needs_level_2 = queries_need_level_2(p, r, &a);
        for (int i = 0; i < d.n_materialized; i++)
            needs_level_2 |= d.materialized[i].needs_level_2;
        db_close(r.db);
    }
    arena_deinit(&a);
    return needs_level_2 ? LEVEL_OF(JOB_LANGUAGE) : FEATURE_LEVEL_FIRST;
}
