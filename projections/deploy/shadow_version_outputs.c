// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/shadow_version_outputs.h"

#include "projections/jobfile_internal.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/deploy/primary_version_position.h"

enum { SHOWN_BYTES_MAX = 400 };

static struct bytes truncated(struct bytes b)
{
    return b.n > SHOWN_BYTES_MAX ? bytes_of(b.p, SHOWN_BYTES_MAX) : b;
}

int shadow_outputs_add(struct store *store, struct shadow_outputs_hashes h, int64_t n,
                       const struct outbox_row *r, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = jf_own(jf, JF_UNMATCHED_CANCEL, &s, e);

    if (rc < 0)
        return rc;
    db_bind_int(s, 1, h.content);
    db_bind_int(s, 2, -n);
    rc = jf_error(jf, db_run(s, e), e);
    if (rc < 0 || db_changes(jf->db) > 0)
        return rc < 0 ? rc : 1;
    rc = jf_own(jf, JF_UNMATCHED_ADD, &s, e);
    if (rc < 0)
        return rc;
    db_bind_int(s, 1, h.content);
    db_bind_int(s, 2, h.identity);
    db_bind_int(s, 3, n);
    db_bind_text(s, 4, r->topic);
    db_bind_int(s, 5, r->time);
    db_bind_blob(s, 6, truncated(r->key));
    db_bind_blob(s, 7, truncated(r->value));
    return jf_error(jf, db_run(s, e), e);
}

int shadow_outputs_downsample(struct store *store, int64_t mask, int64_t *left, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    int rc = db_query_run(jf->db, "DELETE FROM _leat_unmatched WHERE identity & ?1",
                          DB_ARGS(db_int(mask)), e);

    if (rc == 0)
        rc = db_query_int(jf->db, "SELECT count(*) FROM _leat_unmatched", left, e);
    return jf_error(jf, rc, e);
}

int shadow_outputs_differences(struct store *store,
                               void (*each)(void *arg, const struct shadow_outputs_difference *d),
                               void *arg, struct err *e)
{
    struct db_stmt *s = NULL;
    int rc = db_prepare(jobfile_of(store)->db,
                        "SELECT topic, key, time, sum(max(-n, 0)), sum(max(n, 0)),"
                        " min(iif(n < 0, value, NULL)), min(iif(n > 0, value, NULL))"
                        " FROM _leat_unmatched GROUP BY time, identity ORDER BY time, identity",
                        &s, e);

    while (rc >= 0 && (rc = db_next(s, e)) == 1)
        each(arg, &(struct shadow_outputs_difference){.topic = db_column_text(s, 0),
                                                      .key = db_column_blob(s, 1),
                                                      .time = db_column_int(s, 2),
                                                      .n_old = db_column_int(s, 3),
                                                      .n_new = db_column_int(s, 4),
                                                      .old_value = db_column_blob(s, 5),
                                                      .new_value = db_column_blob(s, 6)});
    db_stmt_free(s);
    return rc;
}

int shadow_outputs_is_only_old(struct store *store, int64_t content, struct err *e)
{
    return db_query_exists(jobfile_of(store)->db,
                           "SELECT 1 FROM _leat_unmatched WHERE content = ?1 AND n < 0",
                           DB_ARGS(db_int(content)), e);
}

// Removes "#FIRING " from the start of a stored cause, and returns that number or 0.
static int64_t take_firing(struct bytes *cause)
{
    int64_t firing = 0;
    size_t i = 1;

    if (cause->n == 0 || cause->p[0] != '#')
        return 0;
    for (; i < cause->n - 1 && cause->p[i] != ' '; i++)
        firing = firing * 10 + (cause->p[i] - '0');
    *cause = bytes_of(cause->p + i + 1, cause->n - i - 1);
    return firing;
}

int shadow_outputs_defer(struct store *store, const struct outbox_row *r, int64_t firing,
                         struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct buf cause = BUF_EMPTY;
    struct db_stmt *s;
    int rc = jf_own(jf, JF_UNPUBLISHED_ADD, &s, e);

    if (rc < 0)
        return rc;
    if (firing != 0)
        buf_printf(&cause, "#%lld %.*s", (long long)firing, BYTES_FMT(r->cause));
    db_bind_text(s, 1, r->topic);
    db_bind_blob(s, 2, r->key);
    db_bind_text(s, 3, firing != 0 ? buf_bytes(&cause) : r->cause);
    db_bind_int(s, 4, r->partition);
    db_bind_int(s, 5, r->time);
    db_bind_blob(s, 6, r->value);
    db_bind_blob(s, 7, r->headers);
    db_bind_int(s, 8, r->n_headers);
    rc = jf_error(jf, db_run(s, e), e);
    buf_deinit(&cause);
    return rc;
}

int shadow_outputs_supersede(struct store *store, const struct outbox_row *r, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = jf_own(jf, JF_UNPUBLISHED_OUTDATE, &s, e);

    if (rc < 0)
        return rc;
    db_bind_text(s, 1, r->topic);
    db_bind_blob(s, 2, r->key);
    return jf_error(jf, db_run(s, e), e);
}

static int remove_pending(struct jobfile *jf, int64_t id, struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jf, JF_UNPUBLISHED_REMOVE, &s, e);

    if (rc < 0)
        return rc;
    db_bind_int(s, 1, id);
    return jf_error(jf, db_run(s, e), e);
}

int shadow_outputs_each_pending(struct store *store,
                                int (*each)(void *arg, const struct outbox_row *r), void *arg,
                                struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s = NULL;
    int rc = db_prepare(jf->db, "SELECT * FROM _leat_owed ORDER BY id", &s, e);

    while (rc == 0 && (rc = db_next(s, e)) == 1) {
        struct outbox_row r = {.topic = db_column_text(s, 1),
                               .key = db_column_blob(s, 2),
                               .cause = db_column_text(s, 3),
                               .partition = (int32_t)db_column_int(s, 4),
                               .time = db_column_int(s, 5),
                               .value = db_column_blob(s, 6),
                               .headers = db_column_blob(s, 7),
                               .n_headers = (int32_t)db_column_int(s, 8)};

        r.id = take_firing(&r.cause);
        rc = each(arg, &r);
        if (rc == UNPUBLISHED_DELETE)
            rc = remove_pending(jf, db_column_int(s, 0), e);
    }
    db_stmt_free(s);
    return rc;
}

int shadow_outputs_end(struct store *store, int (*each)(void *arg, const struct outbox_row *r),
                       void *arg, struct err *e)
{
    static const char sql[] =
        "DELETE FROM _leat_owed; DELETE FROM _leat_unmatched; DELETE FROM _leat_pending";
    struct jobfile *jf = jobfile_of(store);
    int rc = shadow_outputs_each_pending(store, each, arg, e);

    if (rc == 0)
        rc = jf_error(jf, db_exec(jf->db, sql, e), e);
    return rc != 0 ? rc : jf_error(jf, numbers_delete_on(jf->db, DELETED_ON_SWITCH, e), e);
}
