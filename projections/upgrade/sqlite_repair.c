// SPDX-License-Identifier: Apache-2.0
//
// The repair of a job database that another version of SQLite has computed.
#include "projections/upgrade/sqlite_repair.h"

#include "projections/dlq/pooled_format.h"
#include "projections/search/search_index.h"
#include "projections/deploy/view_upgrade.h"
#include "projections/views/compile/view_compile.h"
#include "projections/views/view_stage.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/trace.h"
#include "runtime/db/db_inspect.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/editions/recompute_advice.h"

// The views of a smaller file are rebuilt in one transaction.
enum { RESUMABLE_FROM_BYTES = LEAT_TESTING ? 0 : 64 * 1024 * 1024 };

// In all statements, ?1 is SQLite's version and ?2 the name of an index or a view.
#define EPOCH "(SELECT value FROM _leat_meta WHERE name = 'owner_epoch')"
#define STAMP "?1 || ' in epoch ' || " EPOCH
#define IS_STAMPED(row)                                                                            \
    "EXISTS (SELECT 1 FROM _leat_meta WHERE name = " row " AND value = " STAMP ")"
// The indexes with a WHERE, an expression or a virtual column.
#define COMPUTED_INDEXES                                                                           \
    "SELECT i.name FROM sqlite_schema t, pragma_index_list(t.name) i"                              \
    " WHERE t.type = 'table' AND (i.partial OR EXISTS (SELECT 1 FROM pragma_index_xinfo(i.name) x" \
    " WHERE x.cid = -2 OR x.cid IN (SELECT cid FROM pragma_table_xinfo(t.name) WHERE hidden = "    \
    "2)))"                                                                                         \
    " AND NOT (i.name GLOB '_leat_*' AND i.name NOT GLOB '_leat_index_*'"                          \
    " AND i.name NOT GLOB '" VIEW_INDEX_PREFIX "*')"

#define ARGS(name) DB_ARGS(db_str(db_library_version()), db_str(name))

static int is_unstamped(struct db *db, struct err *e)
{
    return db_query_exists(db, "SELECT 1 WHERE NOT " IS_STAMPED("'sqlite'"), ARGS(""), e);
}

int sqlite_repair_is_due(struct db *db, struct err *e)
{
    int rc = is_unstamped(db, e);

    if (rc <= 0)
        return rc;
    return db_query_exists(
        db, "SELECT name FROM _leat_parts WHERE kind = 'view' UNION ALL " COMPUTED_INDEXES, NULL,
        e);
}

static int begin_object(struct jobfile *jf, const char *kind, const char *name, struct err *e)
{
    if (failpoint("sqlite_repair") < 0)
        return err_set(e, LEAT_EIO, "failpoint sqlite_repair");
    trace_job(TRACE_INFO, plan_instance(jf->plan), "recomputing %s %s with SQLite %s", kind, name,
              db_library_version());
    return db_query_run(jf->db, "REPLACE INTO _leat_meta VALUES ('sqlite:' || ?2, " STAMP ")",
                        ARGS(name), e);
}

// --- indexes ---

static int rebuild_index(struct jobfile *jf, const char *name, struct err *e)
{
    int rc = db_begin(jf->db, e);

    if (rc != 0)
        return rc;
    rc = begin_object(jf, "index", name, e);
    if (rc == 0)
        rc = db_exec(jf->db,
                     arena_printf(&jf->arena, "REINDEX main.%s", db_quoted(name, &jf->arena)), e);
    if (rc == 0)
        return db_commit(jf->db, e);
    db_rollback(jf->db);
    if (rc == LEAT_ECONSTRAINT)
        return err_wrap(e, rc,
                        "the rows violate index %s with SQLite %s; %s, or go back to the "
                        "earlier SQLite",
                        name, db_library_version(), recompute_advice(jf->plan));
    return err_wrap(e, rc, "recomputing index %s with SQLite %s", name, db_library_version());
}

int sqlite_repair_indexes(struct jobfile *jf, struct err *e)
{
    static const char next[] = COMPUTED_INDEXES " AND NOT " IS_STAMPED("'sqlite:' || i.name");
    const char *name = NULL;
    int64_t format = 0;

    if (jf->path == NULL || jf->plan == NULL)
        return 0;

    int rc = jf_meta_int(jf, "format", 0, &format, e);
    if (rc == 0 &&
        (format <= JF_FORMAT || format == JF_FORMAT_POOLED || format == JF_FORMAT_SEARCH))
        rc = is_unstamped(jf->db, e);
    if (rc <= 0 || fail_switch("no_sqlite_repair"))
        return rc < 0 ? rc : 0;
    jf->repair = REPAIR_ENDS;
    rc = 0;
    while (rc == 0 && (rc = db_query_text(jf->db, next, ARGS(""), &jf->arena, &name, e)) == 1)
        rc = rebuild_index(jf, name, e);
    return rc;
}

// --- views ---

static bool reads(const struct ddl *d, int reader, int view)
{
    for (int i = 0; i < d->materialized[reader].n_reads; i++) {
        const struct jobtable *input = ddl_readable(d, d->materialized[reader].reads[i]);

        if (input != NULL && input->view == &d->materialized[view])
            return true;
    }
    return false;
}

static int mark_connected(struct jobfile *jf, int view, bool *is_marked, struct err *e)
{
    const struct ddl *d = &jf->ddl;
    int rc = begin_object(jf, "view", d->materialized[view].name, e);

    is_marked[view] = true;
    if (rc == 0)
        rc = view_upgrade_invalidate(jf, d->materialized[view].name, e);
    for (int i = 0; i < d->n_materialized && rc == 0; i++)
        if (!is_marked[i] && (reads(d, i, view) || reads(d, view, i)))
            rc = mark_connected(jf, i, is_marked, e);
    return rc;
}

int sqlite_repair_mark_views(struct jobfile *jf, struct err *e)
{
    if (jf->repair == REPAIR_NONE)
        return 0;

    bool *is_marked = arena_zalloc(&jf->arena, (size_t)jf->ddl.n_materialized + 1);
    bool is_full = false;
    int64_t bytes = 0;
    int rc = db_query_int(jf->db,
                          "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size",
                          &bytes, e);

    for (int i = 0; i < jf->ddl.n_materialized && rc == 0; i++) {
        rc = db_query_exists(jf->db, "SELECT 1 WHERE NOT " IS_STAMPED("'sqlite:' || ?2"),
                             ARGS(jf->ddl.materialized[i].name), e);
        if (rc == 1 && is_full) {
            jf->repair = REPAIR_CONTINUES;
            return 0;
        }
        if (rc == 1) {
            rc = mark_connected(jf, i, is_marked, e);
            is_full = bytes >= RESUMABLE_FROM_BYTES;
        }
    }
    return rc;
}

// --- stamps ---

// Moves the current stamps to the new epoch. A file without one gets a stamp of no version.
static int keep_stamps(struct db *db, struct err *e)
{
    int rc = db_query_run(db,
                          "UPDATE _leat_meta SET value = " STAMP " WHERE name GLOB 'sqlite*'"
                          " AND value = ?1 || ' in epoch ' || (" EPOCH " - 1)",
                          ARGS(""), e);

    if (rc != 0)
        return rc;
    return db_query_run(db,
                        "REPLACE INTO _leat_meta SELECT 'sqlite', 'unknown in epoch ' || " EPOCH
                        " WHERE NOT " IS_STAMPED("'sqlite'"),
                        ARGS(""), e);
}

int sqlite_repair_stamp(struct jobfile *jf, struct err *e)
{
    if (jf->path == NULL)
        return 0;
    if (jf->plan == NULL || jf->repair == REPAIR_CONTINUES)
        return keep_stamps(jf->db, e);

    int rc = db_exec(jf->db, "DELETE FROM _leat_meta WHERE name GLOB 'sqlite*'", e);
    if (rc != 0)
        return rc;
    return db_query_run(jf->db, "INSERT OR ABORT INTO _leat_meta VALUES ('sqlite', " STAMP ")",
                        ARGS(""), e);
}
