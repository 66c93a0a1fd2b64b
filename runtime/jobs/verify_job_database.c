// SPDX-License-Identifier: Apache-2.0
//
// Checks a job database in one snapshot. Indexes and views that another SQLite has computed may
// differ without any damage, and are then reported as outdated.
#include "runtime/jobs/verify_job_database.h"

#include "projections/search/search_check.h"
#include "projections/upgrade/file_provenance.h"
#include "projections/views/view_oracle.h"
#include "runtime/db/db_inspect.h"
#include "runtime/db/db_query.h"
#include "runtime/jobs/deploy/deploy_preview.h"

struct tally {
    struct job_verdict *verdict;
    struct buf differing; // the names of views
};

static void count(void *arg, const char *view, enum view_verdict verdict)
{
    struct tally *t = arg;

    t->verdict->views += verdict != VIEW_UNDECIDED;
    t->verdict->undecided_views += verdict == VIEW_UNDECIDED;
    if (verdict == VIEW_DIFFERS)
        buf_printf(&t->differing, "%s%s", t->differing.n > 0 ? ", " : "", view);
}

static int check_views(struct db *db, int edition, struct job_verdict *out, struct err *e)
{
    struct tally t = {.verdict = out};
    struct buf code = BUF_EMPTY;
    int rc = db_query_exists(db, "SELECT 1 FROM _leat_parts WHERE kind = 'view'", NULL, e);

    if (rc == 1)
        rc = db_query_append(
            db, "SELECT content FROM _leat_journal WHERE kind = 'code' ORDER BY id DESC LIMIT 1",
            NULL, &code, e);
    if (rc == 1) {
        struct script_options stored = {.code = buf_bytes(&code), .editions.fallback = edition};
        struct plan *p = preview_load("the stored job", &stored, e);

        rc = p != NULL ? view_oracle_check_file(db, p, count, &t, e) : LEAT_ELOAD;
        plan_free(p);
    }
    if (rc != 0) { // the file is intact, so this is no sign of damage
        rc = err_wrap(e, e->code = LEAT_ELOAD, "its views cannot be compared");
    } else if (t.differing.n > 0) {
        out->subject = VERIFY_DATADIR_VIEW;
        rc = err_set(e, LEAT_ECORRUPT, "the stored rows differ from the select of view %s",
                     buf_cstr(&t.differing));
    }
    buf_deinit(&t.differing);
    buf_deinit(&code);
    return rc;
}

int verify_job_database(struct db *db, struct job_verdict *out, struct err *e)
{
    struct provenance was = {0};
    int rc = db_exec(db, "BEGIN", e);
    bool is_initialized = rc == 0 && provenance_read(db, &was, &(struct err){0}) == 0;

    *out = (struct job_verdict){.subject = VERIFY_DATADIR_JOB};
    out->has_mirrors = // an older format lacks the table
        db_query_exists(db, "SELECT 1 FROM _leat_mirrors", NULL, &(struct err){0}) == 1;
    if (rc == 0)
        rc = db_inspect_integrity(db, e);
    if (rc == 0 && is_initialized)
        rc = check_views(db, was.edition, out, e);
    if (rc == LEAT_ECORRUPT && was.needs_repair && db_inspect_structure(db, &(struct err){0}) == 0)
        out->subject = VERIFY_DATADIR_OUTDATED;
    if (rc == 0 && is_initialized && (rc = search_check_file(db, e)) == LEAT_ECORRUPT)
        out->subject = VERIFY_DATADIR_SEARCH;
    return rc;
}
