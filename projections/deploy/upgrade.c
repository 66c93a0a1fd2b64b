// SPDX-License-Identifier: Apache-2.0
//
// A plan that changed, taken up by the file that an older one made: everything in the transaction
// that opens the file, or nothing.
//
//   same        nothing to do
//   in place    columns added, views and indexes recreated (view_upgrade.h)
//   from now    nothing in the file but the floors of watermarks (watermark_floors.h)
//   removed     refused, or with `drop`: the rows go; the tables of operators go in the first step,
//               when it is known which of them are still opened
//   rebuild     refused, or with `from_now` where it can be: new tables begin empty, and what is
//               kept goes on under the new meaning; aggregates gain or lose results, and tables
//               lose columns (new_results.h)
//
// What was taken up stands in _leat_upgrades, with the commit after which it holds, and its time
// in _leat_meta as upgrade:ID. The rows of
// process with another shape of state stay as they are; a number in the file tells the operator
// which of them `upgrade` has not seen (operators/process.c).
#include <stdio.h>
#include <string.h>

#include "projections/search/search_index.h"
#include "projections/sql/inferred_types.h"
#include "projections/state/state_rows.h"
#include "projections/tables/file_layout.h"
#include "projections/tables/history.h"
#include "projections/jobfile_internal.h"
#include "projections/deploy/change_refusal.h"
#include "projections/deploy/debezium_backfill.h"
#include "projections/deploy/new_results.h"
#include "projections/deploy/view_upgrade.h"
#include "projections/deploy/watermark_floors.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/sql_text.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/plan/editions/recompute_advice.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/record/json_get.h"

// --- what the file was made for ---

static int put_statement(struct jobfile *jf, const struct jobtable *t, struct err *e)
{
    const struct db_arg *args = DB_ARGS(db_str(t->name), db_str(t->create));

    return db_query_run(jf->db,
                        "INSERT OR ABORT INTO _leat_parts VALUES ('table', ?1, ?2)"
                        " ON CONFLICT DO UPDATE SET content = excluded.content",
                        args, e);
}

static int put_columns(struct jobfile *jf, const struct jobtable *t, struct err *e)
{
    struct db_stmt *s;
    int rc = db_prepare(jf->db,
                        "INSERT OR ABORT INTO _leat_columns VALUES (?1, ?2, ?3)"
                        " ON CONFLICT DO UPDATE SET type = excluded.type",
                        &s, e);

    if (rc < 0)
        return rc;
    for (int i = 0; i < t->n_columns && rc == 0; i++) {
        db_bind_str(s, 1, t->name);
        db_bind_str(s, 2, t->columns[i].name);
        db_bind_str(s, 3, t->columns[i].type_text);
        rc = db_run(s, e);
    }
    db_stmt_free(s);
    return rc;
}

// As it is now, queries and settings included, for those who have the file and not the job.
static int put_plan(struct jobfile *jf, struct err *e)
{
    struct buf json = BUF_EMPTY;
    int rc;

    plan_write_json(jf->plan, &json);
    rc = jf_meta_put_text(jf, "plan", buf_bytes(&json), e);
    if (rc == 0)
        rc = jf_meta_put_int(jf, "fingerprint", (int64_t)jf->plan->fingerprint, e);
    if (rc == 0)
        rc = jf_meta_put_int(jf, "edition", jf->plan->edition, e);
    if (rc == 0 && jf->path == NULL) // a database in memory has no journal for its code
        rc = db_query_run(jf->db, "REPLACE INTO _leat_meta VALUES ('code', ?1)",
                          DB_ARGS(db_blob(jf->plan->code)), e);
    buf_deinit(&json);
    return rc;
}

int upgrade_record(struct jobfile *jf, struct err *e)
{
    int rc = put_plan(jf, e);

    for (int i = 0; i < jf->ddl.n_tables && rc == 0; i++) {
        rc = put_statement(jf, &jf->ddl.tables[i], e);
        if (rc == 0)
            rc = put_columns(jf, &jf->ddl.tables[i], e);
        if (rc == 0 && jf->ddl.tables[i].history != NULL)
            rc = put_columns(jf, jf->ddl.tables[i].history, e);
    }
    return rc == 0 ? inferred_types_write(jf->db, &jf->ddl, e) : rc;
}

static int put_difference(struct jobfile *jf, const struct difference *d, struct err *e)
{
    char sign[] = {d->sign, 0};
    const char *class =
        d->class == UPGRADE_REBUILD ? "rebuild, taken from now on" : upgrade_class_name(d->class);
    const struct db_arg *args = DB_ARGS(db_str(class), db_str(d->what), db_str(d->name),
                                        db_str(sign), db_str(d->text), db_str(d->why));

    int rc = db_query_run(
        jf->db,
        "INSERT OR ABORT INTO _leat_upgrades (commit_id, class, what, name, sign, text,"
        " why) SELECT coalesce(max(id), 0), ?1, ?2, ?3, ?4, ?5, ?6 FROM _leat_commits",
        args, e);
    if (rc != 0 || jf->path == NULL)
        return rc;
    const char *name = arena_printf(&jf->arena, "upgrade:%lld", (long long)db_last_rowid(jf->db));
    return jf_meta_put_int(jf, name, clock_wall_ms(clock_system()), e);
}

// --- tables ---

// Recreates a table that has gained columns in the middle, or lost any.
static int recreate_table(struct jobfile *jf, const struct jobtable *t,
                          const struct sketch_table *was, struct sketch_table is, struct err *e)
{
    int rc = file_layout_has_misfit(jf->db, "main", t, &jf->arena, e);

    is.name = t->name;
    is.create = file_layout_for_rows(&jf->ddl, t, rc == 0, &jf->arena);
    return rc < 0 ? rc : new_results_recreate_table(jf->db, was, &is, &jf->arena, e);
}

// Gives a table the columns of `is`, in their order, which the preupdate hook relies on.
static int change_columns(struct jobfile *jf, const struct jobtable *t,
                          const struct sketch_table *was, const struct sketch_table *is,
                          struct err *e)
{
    const char *added = "";
    bool appends = was->n_columns <= is->n_columns;
    int rc = 0;

    for (int i = 0; i < was->n_columns && i < is->n_columns; i++)
        appends = appends && strcmp(was->columns[i].name, is->columns[i].name) == 0;
    for (const struct sketch_column *c = is->columns; c < is->columns + is->n_columns; c++) {
        if (rc != 0 || sketch_find_column(was, c->name) != NULL)
            continue;
        added = arena_printf(&jf->arena, "%s%s%.*s", appends ? "" : added,
                             !appends && added[0] ? " or " : "", BYTES_FMT(c->definition->text));
        rc = appends ? file_layout_add_column(jf->db, t, added, &jf->arena, e) : 0;
    }
    if (!appends)
        rc = recreate_table(jf, t, was, *is, e);
    if (rc < 0 && added[0] && e != NULL && strstr(e->text, "CHECK constraint failed") != NULL)
        rc = err_set_tagged(e, rc, ERR_TAG_CHANGE_REFUSED,
                            "%s: in table %s, existing rows fail the check of the new column "
                            "%s: give it a default that passes, or %s",
                            jf->plan->file, is->name, added, recompute_advice(jf->plan));
    return err_wrap(e, rc, "table %s", is->name);
}

// Removes the columns that a table has lost from its history, and forgets their types.
static int forget_columns(struct jobfile *jf, const struct jobtable *t,
                          const struct sketch_table *was, const struct sketch_table *is,
                          struct err *e)
{
    int rc = db_query_run(jf->db,
                          "DELETE FROM _leat_columns WHERE \"table\" IN (?1, ?1 || '__history')",
                          DB_ARGS(db_str(t->name)), e); // upgrade_record adds the others again

    if (rc != 0 || t->history == NULL ||
        json_get_text(&was->config, "history", NULL, &jf->arena) == NULL)
        return rc;
    return err_wrap(e, recreate_table(jf, t->history, was, *is, e), "table %s", t->history->name);
}

static int drop_table(struct jobfile *jf, const char *name, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int rc;

    buf_append_str(&sql, "DROP TABLE ");
    sql_append_name(&sql, name);
    rc = db_exec(jf->db, buf_cstr(&sql), e);
    buf_deinit(&sql);
    return rc;
}

static int forget_table(struct jobfile *jf, const char *name, struct err *e)
{
    const struct db_arg *args = DB_ARGS(db_str(name));
    int rc =
        db_query_run(jf->db, "DELETE FROM _leat_parts WHERE kind = 'table' AND name = ?1", args, e);

    if (rc == 0) // a materialized view may take the table's name
        rc = db_query_run(jf->db, SEARCH_INVALIDATE_SQL "?1", args, e);
    return rc == 0 ? db_query_run(jf->db, "DELETE FROM _leat_columns WHERE \"table\" = ?1", args, e)
                   : rc;
}

// Tables that refer to each other go in the order that their foreign keys allow: whoever cannot go
// yet is tried again after the others.
static int drop_tables(struct jobfile *jf, const struct sketch *was, const struct sketch *is,
                       struct err *e)
{
    bool *gone = arena_zalloc(&jf->arena, ((size_t)was->n_tables + 1) * sizeof *gone);
    int rc = 0;

    for (bool moved = true; moved;) {
        moved = false;
        rc = 0;
        for (int i = 0; i < was->n_tables; i++) {
            const char *name = was->tables[i].name;
            int one;
            if (gone[i] || was->tables[i].select != NULL ||
                sketch_find_like(is, &was->tables[i]) != NULL)
                continue;
            one = drop_table(jf, name, e);
            if (one == 0)
                one = forget_table(jf, name, e);
            gone[i] = one == 0;
            moved = moved || gone[i];
            rc = one < 0 ? one : rc;
        }
    }
    return rc;
}

static int make_tables(struct jobfile *jf, const struct sketch *was, const struct sketch *is,
                       struct err *e)
{
    int rc = 0;

    for (int i = 0; i < jf->ddl.n_tables && rc == 0; i++) {
        const struct jobtable *t = &jf->ddl.tables[i];
        const struct sketch_table *old = sketch_find_like(was, &is->tables[i]);
        const struct sketch_table *now = sketch_find_table(is, t->name);
        if (t->view != NULL)
            continue;
        if (old == NULL)
            rc = db_exec(jf->db, file_layout_statement(&jf->ddl, t, &jf->arena), e);
        else
            rc = change_columns(jf, t, old, now, e);
        if (rc == 0 && old != NULL && old->n_columns > now->n_columns)
            rc = forget_columns(jf, t, old, now, e);
    }
    return rc;
}

// Views and indexes follow the plan: what it does not have goes, what the file does not have is
// made.
static int drop_old(struct jobfile *jf, const char *type, struct err *e)
{
    struct db_stmt *s;
    struct buf drops = BUF_EMPTY;
    bool views = strcmp(type, "view") == 0;
    int rc =
        db_query_first(jf->db,
                       "SELECT name, sql FROM sqlite_schema WHERE type = ?1 AND sql IS NOT NULL"
                       " AND (type = 'view' OR name GLOB '_leat_index_*')"
                       " AND name <> '_leat_outbox'",
                       DB_ARGS(db_str(type)), &s, e);

    for (; rc == 1; rc = db_next(s, e)) {
        bool kept = false;
        for (int i = 0; i < (views ? jf->ddl.n_views : jf->ddl.n_indexes) && !kept; i++) {
            const char *create = views ? jf->ddl.views[i].create : jf->ddl.indexes[i].create;
            kept = create != NULL && bytes_eq_str(db_column_text(s, 1), create);
        }
        if (kept)
            continue;
        buf_printf(&drops, "DROP %s ", type);
        sql_append_name(&drops, (const char *)db_column_text(s, 0).p);
        buf_append_str(&drops, ";");
    }
    db_stmt_free(s);
    if (rc == 0)
        rc = db_exec(jf->db, buf_cstr(&drops), e);
    buf_deinit(&drops);
    return rc;
}

static int make_new(struct jobfile *jf, const char *name, const char *sql, struct err *e)
{
    int rc = db_query_exists(jf->db, "SELECT 1 FROM sqlite_schema WHERE name = ?1",
                             DB_ARGS(db_str(name)), e);

    return rc == 0 ? db_exec(jf->db, sql, e) : rc < 0 ? rc : 0;
}

static int make_views(struct jobfile *jf, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < jf->ddl.n_views && rc == 0; i++)
        if (jf->ddl.views[i].create != NULL)
            rc = make_new(jf, jf->ddl.views[i].name, jf->ddl.views[i].create, e);
    return rc;
}

int upgrade_make_views(struct jobfile *jf, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < jf->ddl.n_indexes && rc == 0; i++)
        rc = make_new(jf, jf->ddl.indexes[i].name, jf->ddl.indexes[i].create, e);
    return rc == 0 ? make_views(jf, e) : rc;
}

// --- operators ---

// Drops a sink's retraction state from an earlier period, such as that before a downgrade.
static int forget_rows(struct jobfile *jf, const char *id, struct err *e)
{
    struct arena *a = &jf->arena;
    struct state_spec rows = {.id = arena_printf(a, "%s/rows", id)};
    struct state_spec keys = {.id = arena_printf(a, "%s/keys", id)};

    return db_exec(jf->db,
                   arena_printf(a, "DROP TABLE IF EXISTS %s; DROP TABLE IF EXISTS %s",
                                state_table_name(a, &rows), state_table_name(a, &keys)),
                   e);
}

// Tests whether the receiver of a new sink operator may get the existing rows in another way: from
// the operator that it replaces, or from their table.
static bool may_have_rows(struct jobfile *jf, const struct sketch *was, const struct plan_node *n)
{
    for (int i = 0; i < was->n_nodes; i++)
        if (strcmp(json_get_text(&was->nodes[i].config, "sink", "", &jf->arena),
                   plan_node_sink(n)->name) == 0)
            return true;
    return plan_table_changelog_of(jf->plan, n) != NULL;
}

static int apply_rows(struct jobfile *jf, const struct sketch *was, const struct sketch *is,
                      struct err *e)
{
    int rc = 0;

    for (int i = 0; i < is->n_nodes && rc == 0; i++) {
        int old = sketch_find_node(was, is->nodes[i].id);
        const struct plan_node *n = &jf->plan->nodes[i];
        bool is_sink = plan_node_sink(n) != NULL;
        bool retracts = sketch_retracts(&is->nodes[i]);

        if (retracts == (old >= 0 && sketch_retracts(&was->nodes[old])))
            continue;
        if (is_sink)
            rc = forget_rows(jf, n->id, e);
        if (rc == 0 && retracts && (old >= 0 || (is_sink && may_have_rows(jf, was, n))))
            rc = numbers_write(jf->db, NUMBER(RETRACTS_LATE, n->id), 1, e);
    }
    return rc;
}

static int apply_shapes(struct jobfile *jf, const struct sketch *was, const struct sketch *is,
                        struct err *e)
{
    int rc = 0;

    for (int i = 0; i < is->n_nodes && rc == 0; i++) {
        int old = sketch_find_node(was, is->nodes[i].id);
        if (old >= 0 && strcmp(is->nodes[i].kind, "process") == 0 &&
            was->nodes[old].shape != is->nodes[i].shape)
            rc = numbers_add(jf->db, NUMBER(GENERATION, is->nodes[i].id), 1, e);
    }
    return rc;
}

// --- all ---

static const struct difference *first_of(const struct differences *d, enum upgrade_class class)
{
    for (int i = 0; i < d->n; i++)
        if (d->items[i].class == class)
            return &d->items[i];
    return NULL;
}

// Tests whether a difference is in a column or the key of a table that an aggregate has declared.
static bool is_in_derived_table(const struct plan *p, const struct difference *d)
{
    for (int i = 0; d->scope == SCOPE_PART && i < p->n_tables; i++)
        if (strcmp(p->tables[i].name, d->name) == 0)
            return p->tables[i].aggregate >= 0;
    return false;
}

// Returns the rebuild that a refusal names: one that --from-now cannot avoid, if there is any, and
// preferably one that the author has written.
static const struct difference *rebuild_to_name(const struct plan *p, const struct differences *all)
{
    const struct difference *derived = NULL;

    for (const struct difference *d = all->items; d < all->items + all->n; d++) {
        if (d->class != UPGRADE_REBUILD || d->from_now != all->from_now)
            continue;
        if (!is_in_derived_table(p, d))
            return d;
        derived = derived != NULL ? derived : d;
    }
    return derived;
}

int upgrade_allowed(const struct plan *p, const struct differences *d,
                    const struct jobfile_options *o, struct err *e)
{
    const struct difference *removed = first_of(d, UPGRADE_REMOVED);

    if (d->class == UPGRADE_REBUILD && !(o->from_now && d->from_now))
        return change_refuse_rebuild(p, o, rebuild_to_name(p, d), d->from_now, e);
    return removed != NULL && !o->drop ? change_refuse_removal(p, o, removed, e) : 0;
}

// The state that the stages of an upgrade share.
struct upgrading {
    struct jobfile *jf;
    struct sketch was, is;
    struct differences differences;
    bool unused; // the job has not read or made anything yet
};

static int stage_old_views(struct upgrading *u, struct err *e)
{
    int rc = drop_old(u->jf, "view", e);

    if (rc == 0)
        rc = view_upgrade_drop(u->jf, &u->was, e);
    if (rc == 0)
        rc = view_upgrade_mark(u->jf, &u->was, &u->is, e);
    return rc == 0 ? drop_old(u->jf, "index", e) : rc;
}

static int stage_drop_tables(struct upgrading *u, struct err *e)
{
    return drop_tables(u->jf, &u->was, &u->is, e);
}

static int stage_tables(struct upgrading *u, struct err *e)
{
    return make_tables(u->jf, &u->was, &u->is, e);
}

static int stage_history(struct upgrading *u, struct err *e)
{
    int rc = history_upgrade(u->jf, &u->was, e);

    if (rc == 0)
        rc = file_layout_update(u->jf->db, &u->jf->ddl, &u->jf->arena, e);
    return rc == 0 ? debezium_backfill(u->jf, &u->differences, e) : rc;
}

// The indexes that an unchanged plan lacks were deferred, and open_file creates them afterwards.
static int stage_views(struct upgrading *u, struct err *e)
{
    int rc = view_upgrade_create(u->jf, e);

    if (rc != 0)
        return rc;
    return u->differences.n > 0 ? upgrade_make_views(u->jf, e) : make_views(u->jf, e);
}

// Tests whether a watermark may come out differently under the new plan.
static bool moves_watermarks(const struct differences *d)
{
    for (int i = 0; i < d->n; i++)
        if (strcmp(d->items[i].what, "operator") == 0 || strcmp(d->items[i].what, "table") == 0 ||
            strcmp(d->items[i].what, "materialized view") == 0)
            return true;
    return false;
}

static int stage_operators(struct upgrading *u, struct err *e)
{
    int rc = apply_shapes(u->jf, &u->was, &u->is, e);

    if (rc == 0)
        rc = new_results_convert_states(u->jf->db, &u->was, &u->is, &u->jf->arena, e);
    if (rc == 0 && !u->unused)
        rc = apply_rows(u->jf, &u->was, &u->is, e);
    if (rc == 0 && moves_watermarks(&u->differences))
        rc = watermark_floors_write(u->jf->db, &u->was, &u->is, &u->jf->arena, e);
    if (rc == 0 && first_of(&u->differences, UPGRADE_REMOVED) != NULL)
        rc = jf_meta_put_int(u->jf, "unused_state", 1, e);
    return rc;
}

static int stage_record(struct upgrading *u, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < u->differences.n && rc == 0; i++)
        rc = put_difference(u->jf, &u->differences.items[i], e);
    return rc == 0 ? upgrade_record(u->jf, e) : rc;
}

static int take_up(struct upgrading *u, struct err *e)
{
    static int (*const stages[])(struct upgrading *u, struct err *e) = {
        stage_old_views, stage_drop_tables, stage_tables, stage_history,
        stage_views,     stage_operators,   stage_record};
    int rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(stages) && rc == 0; i++) {
        rc = stages[i](u, e);
        if (rc == 0 && failpoint("upgrade_stage") < 0)
            rc = err_set(e, LEAT_EIO, "failpoint upgrade_stage");
    }
    return rc;
}

int upgrade_apply(struct jobfile *jf, const struct jobfile_options *o, struct err *e)
{
    struct upgrading u = {.jf = jf};
    int rc = sketch_of_file(jf->db, jf->plan, &jf->arena, &u.was, e);

    if (rc == 0)
        rc = sketch_of_plan(jf->plan, &jf->ddl, &jf->arena, &u.is, e);
    if (rc == 0)
        rc = file_is_unused(jf->db, &u.unused, e);
    if (rc < 0)
        return rc;
    differences_find(&u.was, &u.is, &jf->arena, &u.differences);
    if (u.unused && u.differences.class > UPGRADE_FROM_NOW)
        return UPGRADE_ANEW;
    rc = upgrade_allowed(jf->plan, &u.differences, o, e);
    return rc == 0 ? take_up(&u, e) : rc;
}
