// SPDX-License-Identifier: Apache-2.0
//
// Named integers that the engine and operators store in _leat_numbers.
#include "projections/jobfile_internal.h"
#include "projections/deploy/differences.h"
#include "projections/deploy/version_pair_databases.h"
#include "runtime/engine/restore/divergence.h"
#include "runtime/engine/deploy/pending_items.h"

// Changes before the first record, and those of indexes and of commands, alter no stored result.
static int find_divergence(struct db *db, int64_t *bits, struct err *e)
{
    static const struct {
        enum divergence bit;
        const char *sql;
    } tests[] = {
        {DIVERGED_CODE,
         "SELECT count(*) FROM _leat_upgrades WHERE class <> 'in place' OR"
         " (what LIKE '%operator' OR what LIKE '%table') AND text NOT LIKE 'index %' AND"
         " why NOT IN ('" WHY_UNUSED "', '" WHY_COMMANDS "')"},
        {DIVERGED_CARRY, "SELECT count(*) FROM _leat_meta WHERE name = '" PAIR_MIGRATED "'"},
        {DIVERGED_RESUMED, "SELECT count(*) FROM _leat_rulings WHERE what = 'resume' AND"
                           " result <> '" RULING_NO_EFFECT "'"},
        {DIVERGED_REPLACED, "SELECT count(*) FROM _leat_numbers WHERE name GLOB 'gone *' OR"
                            " name GLOB '" INPUT_REPLACED_NUMBER "*'"},
        {DIVERGED_PAUSED, "SELECT count(paused) FROM _leat_sinks"},
        {DIVERGED_MUTED, "SELECT count(*) FROM _leat_numbers WHERE value > 0 AND"
                         " name GLOB '" MUTED_COUNT_NUMBER "*'"}};

    *bits = 0;
    for (size_t i = 0; i < ARRAY_LEN(tests); i++) {
        int64_t n = 0;
        int rc = db_query_int(db, tests[i].sql, &n, e);

        if (rc < 0)
            return rc;
        *bits |= n > 0 ? tests[i].bit : 0;
    }
    return 1;
}

int number_get(struct store *store, const char *name, int64_t *v, struct err *e)
{
    if (strcmp(name, DIVERGENCE_OF_VERSION_NUMBER) == 0)
        return find_divergence(jobfile_of(store)->db, v, e);

    struct db_stmt *s;
    int rc = jf_own(jobfile_of(store), JF_NUMBER_GET, &s, e);

    if (rc < 0)
        return rc;
    db_bind_str(s, 1, name);
    rc = db_next(s, e);
    if (rc == 1)
        *v = db_column_int(s, 0);
    db_reset(s);
    return rc;
}

int number_put(struct store *store, const char *name, int64_t v, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = jf_own(jf, JF_NUMBER_PUT, &s, e);
    if (rc < 0)
        return rc;
    db_bind_str(s, 1, name);
    db_bind_int(s, 2, v);
    return jf_error(jf, db_run(s, e), e);
}

int number_drop(struct store *store, const char *name, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = jf_own(jf, JF_NUMBER_DROP, &s, e);
    if (rc < 0)
        return jf_error(jf, rc, e);
    db_bind_str(s, 1, name);
    return jf_error(jf, db_run(s, e), e);
}
