// SPDX-License-Identifier: Apache-2.0
//
// Trial writes under savepoints, with a bounded number of subtransactions.
//
// Once a transaction has more than 64 subtransactions that are not rolled back, the snapshots of
// all sessions have to consult pg_subtrans. So only the first few savepoints are released. Later
// trials are rolled back, and their good rows are written again without a savepoint.
#include "runtime/connect/postgres/sink/batch_writer.h"

#include <stdio.h>

#include "runtime/base/failpoint.h"

enum { KEPT_SAVEPOINTS_MAX = 20 };

static bool is_invalid(const struct pass *p, const struct feed_row *row)
{
    return row->invalid != NULL && (p->kind != PASS_LIST || row->invalid_key);
}

// Queues up to `most` rows, stopping before an invalid one. Returns their number.
static int queue_rows(struct writer *w, struct pass *p, int most, struct err *e)
{
    for (int n = 0; n < most; n++) {
        struct pass next = *p;
        struct feed_row row;
        int rc = writer_next_row(w, &next, &row, e);

        if (rc == 1 && is_invalid(p, &row))
            return n;
        *p = next;
        if (rc == 0)
            return n;
        rc = rc > 0 ? writer_queue_row(w, p, &row, e) : rc;
        if (rc < 0)
            return rc;
    }
    return most;
}

static bool may_keep(struct writer *w, int savepoints)
{
    bool may = w->kept_savepoints + savepoints <= KEPT_SAVEPOINTS_MAX ||
               fail_switch("postgres_keeps_savepoints");

    w->kept_savepoints += may ? savepoints : 0;
    return may;
}

static int queue_end(struct writer *w, bool keeps, struct err *e)
{
    int rc = keeps ? 0 : pg_conn_queue_sql(w->conn, "rollback to leat", e);

    return rc == 0 ? pg_conn_queue_sql(w->conn, "release leat", e) : rc;
}

// A row that fails after its trial has lost a race with another writer. The sink then starts over.
static int finish(struct writer *w, struct err *e)
{
    int rc = writer_finish_pipeline(w, e);

    w->gave_up = rc != 0;
    return rc;
}

int row_trials_write_prefix(struct writer *w, struct pass *p, int most, struct err *e)
{
    struct pass tried = *p;
    int succeeded, rc = pg_conn_queue_sql(w->conn, "savepoint leat", e);
    int n = rc == 0 ? queue_rows(w, &tried, most, e) : rc;

    if (n < 0)
        return n;
    rc = pg_conn_sync(w->conn, &succeeded, e);
    if (rc != 0 && (blame_of(w->conn, rc) < BLAME_UNKNOWN || succeeded == 0))
        return rc;
    bool keeps = rc == 0 && may_keep(w, n > 0);
    n = (succeeded - 1) / writer_statements_per_row(w, p);
    rc = queue_end(w, keeps, e);
    if (keeps)
        *p = tried;
    else if (rc == 0)
        rc = queue_rows(w, p, n, e);
    rc = rc < 0 ? rc : finish(w, e);
    return rc < 0 ? rc : n;
}

// A row that succeeds sets a new savepoint, so the next row's rollback undoes only a failure.
static int queue_trial(struct writer *w, struct row_trial *t, struct err *e)
{
    struct pass p = t->pass;
    struct feed_row row;
    int rc = writer_next_row(w, &p, &row, e);

    ASSERT(rc != 0);
    if (rc < 0)
        return rc;
    if (is_invalid(&p, &row)) {
        *t = (struct row_trial){.pass = t->pass, .blame = BLAME_ROW, .state = "22000"};
        (void)err_set(&t->error, LEAT_ETYPE, "%s", row.invalid);
        return 0;
    }
    rc = pg_conn_queue_sql(w->conn, "rollback to leat_row", e);
    if (rc == 0)
        rc = writer_queue_row(w, &p, &row, e);
    if (rc == 0)
        rc = pg_conn_queue_sql(w->conn, "savepoint leat_row", e);
    t->statements = rc == 0 ? pg_conn_end_segment(w->conn, e) : rc;
    return t->statements < 0 ? t->statements : 0;
}

static int await_trial(struct writer *w, struct row_trial *t, struct err *e)
{
    int succeeded, rc = pg_conn_await_segment(w->conn, t->statements, &succeeded, e);

    t->blame = blame_of(w->conn, rc);
    if (t->blame < BLAME_UNKNOWN)
        return rc;
    snprintf(t->state, sizeof t->state, "%s", pg_conn_sqlstate(w->conn));
    t->error = *e;
    t->failed_check = target_table_explain_check(&t->error);
    if (!t->failed_check)
        (void)err_wrap(&t->error, rc, "SQLSTATE %s", t->state);
    return 0;
}

int row_trials_run(struct writer *w, struct row_trial *rows, int n, bool keeps, struct err *e)
{
    int good = 0, rc = pg_conn_queue_sql(w->conn, "savepoint leat", e);

    ASSERT(n <= TRIAL_ROWS_MAX);
    if (rc == 0)
        rc = pg_conn_queue_sql(w->conn, "savepoint leat_row", e);
    for (int i = 0; i < n && rc == 0; i++)
        rc = queue_trial(w, &rows[i], e);
    for (int i = 0; i < n && rc == 0; i++) {
        rc = rows[i].statements > 0 ? await_trial(w, &rows[i], e) : 0;
        good += rows[i].blame == BLAME_NONE;
    }
    bool releases = keeps && good > 0 && may_keep(w, good + 1);
    if (rc == 0 && releases)
        rc = pg_conn_queue_sql(w->conn, "rollback to leat_row", e);
    if (rc == 0)
        rc = queue_end(w, releases, e);
    for (int i = 0; i < n && rc >= 0 && keeps && !releases; i++) {
        struct pass p = rows[i].pass;

        rc = rows[i].blame == BLAME_NONE ? queue_rows(w, &p, 1, e) : 0;
    }
    return rc < 0 ? rc : finish(w, e);
}
