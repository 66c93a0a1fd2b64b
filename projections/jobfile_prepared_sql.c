// SPDX-License-Identifier: Apache-2.0
//
// Lazily prepared statements on the system tables, and accessors for _leat_meta.
#include "projections/jobfile_internal.h"
#include "runtime/db/db_query.h"

int jf_own(struct jobfile *jf, enum jf_statement which, struct db_stmt **out, struct err *e)
{
    static const char *const texts[JF_N] = {
#define X(name, sql) [JF_##name] = sql,
        JF_STATEMENTS(X)
#undef X
    };
    int rc = 0;

    if (jf->own[which] == NULL)
        rc = db_prepare(jf->db, texts[which], &jf->own[which], e);
    *out = jf->own[which];
    return rc;
}

int jf_meta_int(struct jobfile *jf, const char *name, int64_t fallback, int64_t *out, struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jf, JF_META_GET, &s, e);

    if (rc < 0)
        return rc;
    db_bind_str(s, 1, name);
    rc = db_next(s, e);
    *out = rc == 1 ? db_column_int(s, 0) : fallback;
    db_reset(s);
    return rc < 0 ? rc : 0;
}

int jf_run(struct jobfile *jf, enum jf_statement which, const struct db_arg *args, struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jf, which, &s, e);

    if (rc < 0)
        return rc;
    db_bind_args(s, args);
    return db_run(s, e);
}

int jf_meta_put_int(struct jobfile *jf, const char *name, int64_t v, struct err *e)
{
    return jf_run(jf, JF_META_PUT, DB_ARGS(db_str(name), db_int(v)), e);
}

int jf_meta_put_text(struct jobfile *jf, const char *name, struct bytes v, struct err *e)
{
    return jf_run(jf, JF_META_PUT, DB_ARGS(db_str(name), db_text(v)), e);
}
