// SPDX-License-Identifier: Apache-2.0
//
// Deferred view maintenance: decides when the refresh runs, and implements the engine's view_store.
#include "projections/views/view_maintenance.h"

#include <strings.h>

#include "projections/tables/write_back.h"
#include "projections/views/live/view_deltas.h"
#include "projections/views/view_changes.h"
#include "projections/views/view_refresh.h"
#include "projections/views/view_tables.h"
#include "runtime/base/failpoint.h"
#include "runtime/engine/class.h"
#include "runtime/engine/view_store.h"

// Refreshes all views. A failure may leave them half updated, so it ends the transaction, which a
// Lua function could otherwise continue with pcall. No record is ever parked for it.
static int refresh(struct store *s, struct err *e)
{
    struct jobfile *jf = jobfile_of(s);
    int rc = write_back_flush(jf, e);

    if (rc < 0 || !view_refresh_is_due(jf->refresh))
        return rc;
    rc = jf_inside(jf, e);
    if (rc < 0)
        return rc;
    rc = failpoint("before_refresh");
    rc = rc < 0 ? err_set(e, rc, "failpoint before_refresh") : view_refresh_run(jf->refresh, e);
    if (rc == 0)
        return 0;
    if (class_of(rc) != 0)
        rc = LEAT_ESTOPPED;
    if (e != NULL)
        e->code = rc;
    rc = jf_error(jf, err_wrap(e, rc, "refreshing the materialized views"), e);
    db_rollback(jf->db);
    return rc;
}

static void spilled(struct store *s)
{
    ASSERT(jobfile_of(s)->n_saves == 0 && !view_refresh_is_due(jobfile_of(s)->refresh));
    view_refresh_end_step(jobfile_of(s)->refresh);
}

static size_t held(const struct store *s)
{
    const struct jobfile *jf = container_of((uintptr_t)s, struct jobfile, store);

    return view_refresh_log_bytes(jf->refresh) + view_changes_held(jf);
}

static const struct view_store view_store = {
    .refresh = refresh,
    .take = view_changes_take,
    .next = view_changes_next,
    .is_correction = view_changes_is_correction,
    .store_rest = view_changes_store_rest,
    .backlog = view_changes_backlog,
    .spilled = spilled,
    .held = held,
};

int view_maintenance_open(struct jobfile *jf, struct err *e)
{
    int rc = jf->plan != NULL ? view_changes_open(jf, e) : 0;

    if (rc == 0)
        rc = view_deltas_open(jf, e);
    if (rc < 0 || jf->ddl.n_materialized == 0)
        return rc;
    jf->store.views = &view_store;
    return view_refresh_open(jf, view_tables_stages(&jf->ddl, &jf->arena), &jf->refresh, e);
}

void view_maintenance_unload(struct jobfile *jf)
{
    view_refresh_close(jf->refresh);
    view_changes_unload(jf);
    view_deltas_close(jf);
}

// --- reads ---

int view_maintenance_before_get(struct jobfile *jf, int table, struct err *e)
{
    const struct plan_table *v = &jf->plan->tables[table];

    if (v->over_aggregate)
        return err_set(e, LEAT_EINVAL,
                       "view %s reads the table of an aggregate, which is written only at a "
                       "commit, so a function cannot read it: use group by in the view instead of "
                       ":aggregate",
                       v->name);
    int rc = write_back_flush(jf, e);
    if (rc < 0 || !view_refresh_is_due_for(jf->refresh, v->name) ||
        fail_switch("view_stale_reads")) // negative control
        return rc;
    return refresh(&jf->store, e);
}

int view_maintenance_before_sql(struct jobfile *jf, struct bytes sql, struct err *e)
{
    if (!view_refresh_is_due(jf->refresh))
        return 0;
    struct sql_tables reads = ddl_tables_read(&jf->ddl, sql, &jf->scratch);
    bool reads_view = reads.is_all;

    for (int i = 0; i < reads.n; i++) {
        const struct jobtable *table = ddl_readable(&jf->ddl, reads.uses[i].name);

        reads_view |= (table != NULL && table->view != NULL) ||
                      strncasecmp(reads.uses[i].name, "_leat_view", strlen("_leat_view")) == 0;
    }
    return reads_view ? refresh(&jf->store, e) : 0;
}

// --- transactions ---

void view_maintenance_savepoint(const struct jobfile *jf, struct jf_savepoint *save)
{
    save->view_mark = (int64_t)view_refresh_savepoint(jf->refresh);
    save->view_changes = view_changes_mark(jf);
}

void view_maintenance_rollback_to(struct jobfile *jf, const struct jf_savepoint *save)
{
    view_refresh_rollback_to(jf->refresh, (size_t)save->view_mark);
    view_changes_rollback_to(jf, save->view_changes);
}

int view_maintenance_before_commit(struct jobfile *jf, struct err *e)
{
    int rc = jf->refresh != NULL ? refresh(&jf->store, e) : 0;

    view_deltas_publish(jf);
    return rc == 0 ? view_changes_flush(jf, e) : rc;
}

void view_maintenance_end_step(struct jobfile *jf, bool committed)
{
    view_refresh_end_step(jf->refresh);
    view_changes_end_step(jf, committed);
}
