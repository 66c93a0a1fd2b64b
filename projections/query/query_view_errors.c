// SPDX-License-Identifier: Apache-2.0
//
// A skip scan over the stages that have errors, so that the cost does not grow with their number.
#include "projections/query/query_view_errors.h"

#include "projections/upgrade/sqlite_repair.h"
#include "projections/views/compile/view_compile.h"
#include "runtime/plan/lint/plan_lint_totals.h"

enum { VIEWS_WITH_A_BIT = 63 };

static bool depends_on(const struct ddl *d, const struct view_compiled *v, struct bytes view)
{
    for (int i = 0; i < v->n_reads; i++) {
        const struct jobtable *input = ddl_readable(d, v->reads[i]);

        if (input != NULL && input->view != NULL && depends_on(d, input->view, view))
            return true;
    }
    return bytes_eq_str(view, v->name);
}

static bool question_reads(const struct ddl *d, const struct question *asked, struct bytes view)
{
    for (int i = 0; i < d->n_materialized; i++) {
        uint64_t bit = i < VIEWS_WITH_A_BIT ? (uint64_t)1 << i : QUERY_READS_OTHER;

        if ((asked->reads & bit) != 0 && depends_on(d, &d->materialized[i], view))
            return true;
    }
    return false;
}

// The remark has no error message, since that may quote data, which does not belong in a header.
static int warn_of_errors(struct reader *r, const struct question *asked, struct collector *c,
                          struct err *e)
{
    static const char sql[] =
        "SELECT stage, view FROM _leat_view_errors WHERE stage > ?1 ORDER BY stage LIMIT 1";
    struct bytes after = BYTES_LIT("");

    if (r->ddl->n_materialized == 0 ||
        (asked->reads == QUERY_READS_OTHER && r->ddl->n_materialized <= VIEWS_WITH_A_BIT))
        return 0;

    int rc = r->view_errors == NULL ? reader_prepare(r, bytes_str(sql), &r->view_errors, e) : 0;
    while (rc >= 0 && c->out->warning == NULL) {
        db_bind_text(r->view_errors, 1, after);
        rc = db_next(r->view_errors, e);
        if (rc != 1)
            return rc;
        struct bytes view = db_column_text(r->view_errors, 1);
        after = arena_copy(c->arena, db_column_text(r->view_errors, 0));
        if (question_reads(r->ddl, asked, view))
            c->out->warning = arena_printf(
                c->arena, "view %.*s lacks rows that fail to compute: see _leat_view_errors",
                BYTES_FMT(view));
        db_reset(r->view_errors);
    }
    return rc < 0 ? rc : 0;
}

static uint64_t filled_by_views(struct reader *r)
{
    if (r->stored != NULL) // such a plan has no operators
        return UINT64_MAX;
    for (int i = 0; !r->knows_filled && i < r->plan->n_tables; i++)
        if (plan_filling_view(r->plan, i) != NULL)
            r->filled |= query_read_bit(r->ddl, r->plan->tables[i].name);
    r->knows_filled = true;
    return r->filled;
}

// The position includes a record as soon as the changes that it causes in views are stored.
static int warn_of_backlog(struct reader *r, const struct question *asked, struct collector *c,
                           struct err *e)
{
    static const char sql[] = "SELECT view FROM _leat_view_changes LIMIT 1";

    if (r->ddl->n_materialized == 0 || (asked->reads & filled_by_views(r)) == 0)
        return 0;

    int rc = r->view_backlog == NULL ? reader_prepare(r, bytes_str(sql), &r->view_backlog, e) : 0;
    if (rc == 0)
        rc = db_next(r->view_backlog, e);
    if (rc != 1)
        return rc;
    struct bytes view = db_column_text(r->view_backlog, 0);
    c->out->warning = arena_printf(c->arena,
                                   "the changes of view %.*s are still being emitted, so any table "
                                   "that they fill is only partly updated",
                                   BYTES_FMT(view));
    db_reset(r->view_backlog);
    return 0;
}

int query_view_errors_remark(struct reader *r, const struct question *asked, struct collector *c,
                             struct err *e)
{
    int rc = warn_of_errors(r, asked, c, e);

    return rc == 0 && c->out->warning == NULL ? warn_of_backlog(r, asked, c, e) : rc;
}

void query_warn_of_repair(struct reader *r, struct collector *c)
{
    if (r->awaits_repair) {
        db_set_policy(r->db, NULL); // reader_prepare sets it again
        r->awaits_repair = sqlite_repair_is_due(r->db, NULL) != 0;
    }
    if (r->awaits_repair)
        c->out->warning = "rows may be wrong until this version of the job runs, and recomputes "
                          "its views and indexes with this SQLite";
}
