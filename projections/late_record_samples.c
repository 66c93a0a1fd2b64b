// SPDX-License-Identifier: Apache-2.0
//
// Samples of late records, in _leat_late. Each operator has a ring buffer of rows: sample n goes to
// slot n modulo the ring size, so the table never grows. The ring size is added to the slot of a
// record that was processed, since a new column would keep earlier releases from writing samples.
#include "projections/jobfile_internal.h"
#include "runtime/base/limits.h"
#include "runtime/db/db_query.h"

static int last_n(struct jobfile *jf, struct bytes op, int64_t *n, struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jf, JF_LATE_LAST, &s, e);

    if (rc < 0)
        return rc;
    db_bind_text(s, 1, op);
    rc = db_next(s, e);
    *n = rc == 1 ? db_column_int(s, 0) : -1;
    db_reset(s);
    return rc < 0 ? rc : 0;
}

static int drop_slot(struct jobfile *jf, struct bytes op, int64_t slot, struct err *e)
{
    return jf_run(jf, JF_LATE_DROP, DB_ARGS(db_text(op), db_int(slot)), e);
}

int late_add(struct store *store, const struct late_row *r, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int64_t n = 0;
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = last_n(jf, r->op, &n, e);
    int64_t slot = (n + 1) % LATE_SAMPLE_ROWS;

    if (rc == 0)
        rc = drop_slot(jf, r->op, r->is_processed ? slot : slot + LATE_SAMPLE_ROWS, e);
    if (rc == 0)
        rc = jf_own(jf, JF_LATE_PUT, &s, e);
    if (rc < 0)
        return jf_error(jf, rc, e);
    db_bind_text(s, 1, r->op);
    db_bind_int(s, 2, r->is_processed ? slot + LATE_SAMPLE_ROWS : slot);
    db_bind_int(s, 3, n + 1);
    db_bind_text(s, 4, r->topic);
    db_bind_int(s, 5, r->partition);
    db_bind_int(s, 6, r->offset);
    db_bind_int(s, 7, r->time);
    db_bind_int(s, 8, r->watermark);
    db_bind_blob(s, 9, r->key);
    db_bind_blob(s, 10, r->value);
    if (r->clock_at == INT64_MIN)
        db_bind_null(s, 11);
    else
        db_bind_int(s, 11, r->clock_at);
    return jf_error(jf, db_run(s, e), e);
}
