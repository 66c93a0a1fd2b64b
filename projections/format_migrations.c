// SPDX-License-Identifier: Apache-2.0
//
// Schema migrations between the formats of a job database.
//
// A new database has the newest format, defined in system_tables.c. An older one is migrated one
// format at a time, in the transaction that opens it for writing. A newer format is rejected.
// Tables and columns are public, so a new format only adds to what can be read.
#include "projections/jobfile_internal.h"

#include "projections/dlq/pooled_format.h"
#include "projections/search/search_index.h"
#include "projections/system_tables.h"
#include "projections/upgrade/file_provenance.h"
#include "runtime/base/diagnostic.h"
#include "runtime/expr/operand_fields.h"
#include "runtime/plan/editions/recompute_advice.h"

// steps[n] migrates format n to n + 1.
static const char *const steps[] = {
    [0] = "",
    // Format 2 adds _leat_rulings and the columns below (system_tables.c describes them).
    // Format 1 did not store `read_at`, and its watermarks followed the wall clock. So a migrated
    // job resumes event time from its value at the last commit. If that commit is no longer
    // stored, event time resumes when the job starts.
    [1] = "ALTER TABLE _leat_offsets ADD COLUMN read_at INTEGER;"
          "ALTER TABLE _leat_late ADD COLUMN clock_at INTEGER;"
          "ALTER TABLE _leat_offsets ADD COLUMN mark_offset INTEGER;"
          "ALTER TABLE _leat_offsets ADD COLUMN mark INTEGER;"
          "CREATE TABLE _leat_rulings (id INTEGER PRIMARY KEY, at INTEGER NOT NULL,"
          " what TEXT NOT NULL, topic TEXT NOT NULL, from_offset INTEGER, reason TEXT NOT NULL,"
          " who TEXT, done_at INTEGER, result TEXT) STRICT;"
          "UPDATE _leat_offsets SET last_time = max(last_time, coalesce(watermark, last_time)),"
          " read_at = (SELECT wall FROM _leat_commits ORDER BY id DESC LIMIT 1)"
          " WHERE last_time IS NOT NULL;",
    // Format 3 replaces the table _leat_outbox with a view of _leat_batches. batch_outbox has moved
    // the rows there, and system_tables_complete creates the view.
    [2] = "DROP TABLE _leat_outbox",
    // Format 4 stores state and failed (parked) records in a form that older releases would
    // misread. The new columns stay null for older parked records, which then block only their own
    // key.
    [3] = "ALTER TABLE _leat_parked ADD COLUMN waits_for INTEGER;"
          "ALTER TABLE _leat_parked ADD COLUMN holds BLOB;"
          "CREATE INDEX _leat_parked_holds ON _leat_parked (id, entry, key, state, class,"
          " waits_for, holds) WHERE state <> 'skipped' OR holds NOT NULL;",
    // Format 5 stores operator state in packed blocks, which older releases would not read. The
    // state rows of earlier formats stay valid.
    [4] = "",
    // Format 6 adds the queues of sinks and the results of commands, which system_tables_complete
    // creates. Older releases would run a parked delivery as a record, and never send the rest.
    [5] = "",
    // Format 7 adds the errors and the unpublished changes of materialized views, which
    // system_tables_complete creates. Older releases would leave the views' tables stale.
    [6] = "",
};

static int batch_outbox(struct jobfile *jf, struct err *e)
{
    int rc = system_tables_complete(jf->db, e);

    return rc == 0 ? outbox_pack(jf, "_leat_outbox", e) : rc;
}

// Stores the edition that the old format implies, also for the code in the journal.
static int keep_edition(struct jobfile *jf, struct err *e)
{
    int rc = system_tables_complete(jf->db, e);

    if (rc != 0)
        return rc;
    return db_exec(jf->db,
                   "REPLACE INTO _leat_meta VALUES ('edition', " EDITION_OF_FORMAT_SQL ");"
                   "UPDATE _leat_journal SET number = " EDITION_OF_FORMAT_SQL
                   " WHERE kind = 'code'",
                   e);
}

static int changes_case(void *arg, struct plan_expr *x)
{
    (void)arg;
    return x->compiled != NULL &&
           (expr_calls(x->compiled, "lower") || expr_calls(x->compiled, "upper"));
}

// Warns that format 1 releases converted case only for a to z: data stored under the key ÆrØ is not
// found under ærø. Rejecting such jobs would also stop those with only ASCII strings.
static void warn_case_mapping(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++) {
        if (plan_node_exprs(&p->nodes[i], changes_case, NULL) == 0)
            continue;
        warn_job(CODE("older-release-data"), p->job,
                 "lower and upper now convert all letters, not only a to z: rows and groups stored "
                 "under keys such as \xc3\x86r\xc3\x98 start over; to rebuild them, %s",
                 recompute_advice(p));
        return;
    }
}

int formats_take_up(struct jobfile *jf, struct err *e)
{
    int64_t format = 0;
    int rc = jf_meta_int(jf, "format", 0, &format, e);

    if (rc < 0)
        return rc;
    if (format == JF_FORMAT_POOLED || format == JF_FORMAT_SEARCH)
        return 0;
    if (format > JF_FORMAT)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "the job database has format %d, but this leat supports only up to %d: use "
                       "a newer leat",
                       (int)format, JF_FORMAT);
    if (format == JF_FORMAT)
        return 0;
    ASSERT(ARRAY_LEN(steps) == JF_FORMAT);
    if (format == 1 && jf->plan != NULL)
        warn_case_mapping(jf->plan);
    for (int64_t at = format < 0 ? 0 : format; at < JF_FORMAT && rc == 0; at++) {
        if (at == 2)
            rc = batch_outbox(jf, e);
        if (rc == 0)
            rc = db_exec(jf->db, steps[at], e);
    }
    if (rc == 0 && format <= JOB_FORMAT_BEFORE_LAWS)
        rc = keep_edition(jf, e);
    return rc == 0 ? jf_meta_put_int(jf, "format", JF_FORMAT, e) : rc;
}
