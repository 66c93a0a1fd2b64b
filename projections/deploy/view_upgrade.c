// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/view_upgrade.h"

#include <string.h>
#include <strings.h>

#include "projections/search/search_index.h"
#include "projections/sql/sql_types.h"
#include "projections/deploy/view_diff.h"
#include "projections/deploy/view_outputs.h"
#include "projections/tables/file_layout.h"
#include "projections/views/compile/view_compile.h"
#include "projections/views/view_refresh.h"
#include "projections/views/view_zones.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/sql_text.h"
#include "runtime/base/trace.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/json_get.h"

// In place of the hash, between the creation of a view and its build.
#define VIEW_EMPTY "empty"
// The kind of a part that marks a view with a new topic, until the end of the same transaction.
#define UNPUBLISHED "unpublished"

// --- definitions ---

static uint64_t mix(uint64_t hash, const char *text)
{
    return bytes_hash(bytes_str(text != NULL ? text : ""), hash + 1);
}

// Adds the rules of the time zones that `sql` names, so that an update of the tz database rebuilds
// the view. A zone is the last word of a string literal that ends a list of arguments.
static uint64_t mix_zones(uint64_t hash, const char *sql)
{
    struct sql_token t, before = {0};
    struct sql_lexer l;
    struct arena a;

    if (strstr(sql, "_leat_local") == NULL && strstr(sql, "_leat_time") == NULL)
        return hash;
    arena_init(&a);
    sql_lexer_init(&l, bytes_str(sql));
    for (; (t = sql_next(&l)).kind != SQL_END && t.kind != SQL_BAD; before = t) {
        if (before.kind != SQL_STRING || !sql_is_punct(t, ')'))
            continue;
        const char *text = sql_name(before, &a), *blank = strrchr(text, ' ');
        const struct zone *z = sql_zone(bytes_str(blank != NULL ? blank + 1 : text), NULL);
        if (z != NULL)
            hash = view_zones_mix(hash, z);
    }
    arena_deinit(&a);
    return hash;
}

static uint64_t hash_stage(uint64_t hash, const struct view_stage *s)
{
    struct buf create = BUF_EMPTY;

    view_stage_append_create(s, &create);
    hash = mix(hash, buf_cstr(&create));
    buf_deinit(&create);
    for (int i = 0; i < s->n_passes; i++) // they include the plain views that the view reads
        hash = mix_zones(mix(mix(hash, s->passes[i].select), s->passes[i].find_all),
                         s->passes[i].select);
    return hash;
}

uint64_t view_definition_hash(const struct ddl *d, const struct view_compiled *v)
{
    const struct jobtable *shown = ddl_readable(d, v->name);
    uint64_t hash = 0;

    for (int i = 0; i < v->n_stages; i++)
        hash = hash_stage(hash, v->stages[i]);
    for (int i = 0; i < shown->n_columns; i++)
        hash = mix(hash + (uint64_t)shown->columns[i].pk, shown->columns[i].type_text);
    for (int i = 0; i < v->n_reads; i++) {
        const struct jobtable *input = ddl_readable(d, v->reads[i]);

        if (input != NULL && input->view != NULL)
            hash = hash * 31 + view_definition_hash(d, input->view);
    }
    return hash;
}

static const char *definition(struct jobfile *jf, const struct view_compiled *v)
{
    return arena_printf(&jf->arena, "%016llx",
                        (unsigned long long)view_definition_hash(&jf->ddl, v));
}

int view_upgrade_is_current(struct db *db, const struct ddl *d, const struct view_compiled *v,
                            struct err *e)
{
    return db_query_exists(db,
                           "SELECT 1 FROM _leat_parts WHERE kind = 'view' AND name = ?1"
                           " AND content = printf('%016llx', ?2)",
                           DB_ARGS(db_str(v->name), db_int((int64_t)view_definition_hash(d, v))),
                           e);
}

// *out is NULL if the database has no such view.
static int stored_definition(struct jobfile *jf, const char *view, const char **out, struct err *e)
{
    int rc =
        db_query_text(jf->db, "SELECT content FROM _leat_parts WHERE kind = 'view' AND name = ?1",
                      DB_ARGS(db_str(view)), &jf->arena, out, e);

    return rc < 0 ? rc : 0;
}

static int put_part(struct jobfile *jf, const char *kind, const char *name, const char *content,
                    struct err *e)
{
    return db_query_run(jf->db, "REPLACE INTO _leat_parts VALUES (?1, ?2, ?3)",
                        DB_ARGS(db_str(kind), db_str(name), db_str(content)), e);
}

// --- dropping ---

int view_upgrade_invalidate(struct jobfile *jf, const char *view, struct err *e)
{
    return db_query_run(jf->db,
                        "UPDATE _leat_parts SET content = 'invalid' WHERE kind = 'view'"
                        " AND name = ?1 AND content <> '" VIEW_MIGRATED "'",
                        DB_ARGS(db_str(view)), e);
}

static int append_drop_table(void *sql, struct db_stmt *s)
{
    buf_append_str(sql, "DROP TABLE ");
    sql_append_name(sql, (const char *)db_column_text(s, 0).p);
    buf_append_byte(sql, ';');
    return 0;
}

static int drop_view(struct jobfile *jf, const char *view, struct err *e)
{
    static const char *const deletions[] = {
        "DELETE FROM _leat_parts WHERE kind = 'stage' AND content = ?1",
        "DELETE FROM _leat_parts WHERE kind = 'table' AND name = ?1",
        "DELETE FROM _leat_parts WHERE kind = 'view' AND name = ?1 AND content <> ?2",
        "DELETE FROM _leat_columns WHERE \"table\" = ?1",
        "DELETE FROM _leat_view_errors WHERE view = ?1",
        (SEARCH_INVALIDATE_SQL "?1")};
    const struct db_arg *args = DB_ARGS(db_str(view), db_str(VIEW_MIGRATED));
    struct buf drops = BUF_EMPTY;
    int rc = db_each(jf->db, "SELECT name FROM _leat_parts WHERE kind = 'stage' AND content = ?1",
                     args, append_drop_table, &drops, e);

    if (rc == 0)
        rc = db_exec(jf->db, buf_cstr(&drops), e);
    buf_deinit(&drops);
    for (size_t i = 0; i < ARRAY_LEN(deletions) && rc == 0; i++)
        rc = db_query_run(jf->db, deletions[i], args, e);
    return rc;
}

// Tests whether the old rows can be matched by their declared key. An empty one stands for a single
// row only if the changes were read; otherwise the key may have been derived or hidden.
static bool had_key(const struct sketch *was, const struct sketch_table *old, struct arena *a)
{
    struct value key = json_get(&old->config, "key", a);

    return value_count(&key) > 0 || view_outputs_exist(was, old->name, a);
}

static int drop_if_changed(struct jobfile *jf, const struct sketch *was,
                           const struct sketch_table *old, struct err *e)
{
    int table = plan_table_find(jf->plan, old->name);
    const struct view_compiled *v = table >= 0 ? jf->ddl.tables[table].view : NULL;
    const char *stored;
    int rc = stored_definition(jf, old->name, &stored, e);

    if (rc != 0 || stored == NULL || (v != NULL && strcmp(stored, definition(jf, v)) == 0))
        return rc;
    if (v == NULL) // the mark of a migration is kept only for the build
        rc = put_part(jf, "view", old->name, VIEW_EMPTY, e);
    else if (strcmp(stored, VIEW_MIGRATED) != 0 && had_key(was, old, &jf->arena))
        rc = view_diff_keep(jf, table, old, e);
    return rc == 0 ? drop_view(jf, old->name, e) : rc;
}

static bool needs_index(const struct ddl *d, struct bytes name)
{
    for (const struct view_compiled *v = d->materialized; v != d->materialized + d->n_materialized;
         v++)
        for (int i = 0; i < v->n_stages; i++)
            for (int k = 0; k < v->stages[i]->n_indexes; k++)
                if (bytes_eq_str(name, v->stages[i]->indexes[k].name))
                    return true;
    return false;
}

static int drop_unused_indexes(struct jobfile *jf, struct err *e)
{
    struct buf drops = BUF_EMPTY;
    struct db_stmt *s;
    int rc = db_query_first(jf->db,
                            "SELECT name FROM sqlite_schema WHERE type = 'index'"
                            " AND name GLOB '" VIEW_INDEX_PREFIX "*'",
                            NULL, &s, e);

    for (; rc == 1; rc = db_next(s, e))
        if (jf->ddl.n_materialized == 0 || !needs_index(&jf->ddl, db_column_text(s, 0)))
            buf_printf(&drops, "DROP INDEX %s;",
                       db_quoted((const char *)db_column_text(s, 0).p, &jf->arena));
    db_stmt_free(s);
    if (rc == 0)
        rc = db_exec(jf->db, buf_cstr(&drops), e);
    buf_deinit(&drops);
    return rc;
}

int view_upgrade_drop(struct jobfile *jf, const struct sketch *was, struct err *e)
{
    bool had_views = false;
    int rc = view_zones_check(jf->db, &jf->zones_changed, e);

    if (rc != 0)
        return rc;
    if (jf->zones_changed)
        trace_job(TRACE_INFO, plan_instance(jf->plan),
                  "building the materialized views again: a time zone in their data has new rules");
    for (int i = 0; i < was->n_tables; i++) {
        if (was->tables[i].select == NULL)
            continue;
        had_views = true;
        rc = jf->zones_changed ? view_upgrade_invalidate(jf, was->tables[i].name, e) : 0;
        if (rc == 0)
            rc = drop_if_changed(jf, was, &was->tables[i], e);
        if (rc != 0)
            return err_wrap(e, rc, "view %s", was->tables[i].name);
    }
    return had_views ? drop_unused_indexes(jf, e) : 0;
}

// --- creating ---

int view_upgrade_mark(struct jobfile *jf, const struct sketch *was, const struct sketch *is,
                      struct err *e)
{
    int rc = 0;

    for (const struct sketch_table *t = is->tables; t < is->tables + is->n_tables && rc == 0; t++)
        if (t->select != NULL && view_outputs_need_rows(was, is, t->name, &jf->arena))
            rc = put_part(jf, UNPUBLISHED, t->name, "", e);
    return rc;
}

static int create_stage(struct jobfile *jf, const struct view_stage *s, struct err *e)
{
    struct buf sql = BUF_EMPTY;

    view_stage_append_create(s, &sql);
    struct jobtable inner = {.name = s->table, .create = arena_move_str(&jf->arena, &sql)};
    const struct jobtable *t = s->is_last ? ddl_readable(&jf->ddl, s->table) : &inner;
    int rc = db_exec(jf->db, file_layout_statement(&jf->ddl, t, &jf->arena), e);
    return rc == 0 ? put_part(jf, "stage", s->table, s->view, e) : rc;
}

static int create_view(struct jobfile *jf, const struct view_compiled *v, struct err *e)
{
    const char *stored;
    int rc = stored_definition(jf, v->name, &stored, e);
    bool missing = rc == 0 && (stored == NULL || strcmp(stored, VIEW_MIGRATED) == 0);

    if (missing && stored == NULL)
        rc = put_part(jf, "view", v->name, VIEW_EMPTY, e);
    for (int i = 0; i < v->n_stages && rc == 0; i++) {
        rc = missing ? create_stage(jf, v->stages[i], e) : 0;
        for (int k = 0; k < v->stages[i]->n_indexes && rc == 0; k++)
            rc = db_exec(jf->db, v->stages[i]->indexes[k].create, e);
    }
    return err_wrap(e, rc, "view %s", v->name);
}

int view_upgrade_create(struct jobfile *jf, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < jf->ddl.n_materialized && rc == 0; i++)
        rc = create_view(jf, &jf->ddl.materialized[i], e);
    return rc;
}

// --- building ---

enum need { NEEDS_NOTHING, NEEDS_ROWS, NEEDS_ROWS_AND_CHANGES };

static int find_needs(struct jobfile *jf, enum need *needs, struct err *e)
{
    for (int i = 0; i < jf->ddl.n_materialized; i++) {
        const char *stored;
        int rc = stored_definition(jf, jf->ddl.materialized[i].name, &stored, e);

        if (rc != 0)
            return rc;
        if (stored != NULL && strcmp(stored, VIEW_MIGRATED) == 0)
            needs[i] = NEEDS_ROWS;
        else if (stored != NULL && strcmp(stored, VIEW_EMPTY) == 0)
            needs[i] = NEEDS_ROWS_AND_CHANGES;
    }
    return 0;
}

// Tests whether one empty view reads another. Building them one by one would then refresh the
// second from the changes of the first, before it is built itself.
static bool are_chained(const struct ddl *d, const enum need *needs)
{
    for (int i = 0; i < d->n_materialized; i++)
        for (int k = 0; needs[i] != NEEDS_NOTHING && k < d->materialized[i].n_reads; k++) {
            const struct jobtable *input = ddl_readable(d, d->materialized[i].reads[k]);

            if (input != NULL && input->view != NULL &&
                needs[input->view - d->materialized] != NEEDS_NOTHING)
                return true;
        }
    return false;
}

// Leaves the other views alone, since what a build changes in them would not be published.
static int build_together(struct jobfile *jf, const enum need *needs, struct err *e)
{
    const char *last = NULL;

    for (int i = 0; i < jf->ddl.n_materialized; i++) {
        if (needs[i] == NEEDS_NOTHING)
            continue;
        last = jf->ddl.materialized[i].name;
        view_refresh_add_to_build(jf->refresh, last);
    }
    return view_refresh_build(jf->refresh, last, e);
}

// Queues the rows or the differences that the readers of the view's changes lack.
static int queue_changes(struct jobfile *jf, const struct view_compiled *v, enum need need,
                         struct err *e)
{
    int rc =
        db_query_run(jf->db, "DELETE FROM _leat_parts WHERE kind = '" UNPUBLISHED "' AND name = ?1",
                     DB_ARGS(db_str(v->name)), e);
    bool all = rc == 0 && db_changes(jf->db) > 0;

    if (rc != 0 || (!all && need != NEEDS_ROWS_AND_CHANGES))
        return rc;
    return view_diff_queue(jf, plan_table_find(jf->plan, v->name), all, e);
}

static int finish_view(struct jobfile *jf, const struct view_compiled *v, enum need need,
                       struct err *e)
{
    int rc = queue_changes(jf, v, need, e);

    if (rc == 0)
        rc = put_part(jf, "view", v->name, definition(jf, v), e);
    if (rc == 0 && failpoint("view_built") < 0)
        rc = err_set(e, LEAT_EIO, "failpoint view_built");
    return rc;
}

int view_upgrade_build(struct jobfile *jf, struct err *e)
{
    const struct ddl *d = &jf->ddl;

    if (d->n_materialized == 0)
        return 0;

    enum need *needs = arena_zalloc(&jf->arena, (size_t)d->n_materialized * sizeof *needs);
    int rc = find_needs(jf, needs, e);
    bool together = are_chained(d, needs);
    if (rc == 0 && together)
        rc = err_wrap(e, build_together(jf, needs, e), "building the views");
    for (int i = 0; i < d->n_materialized && rc == 0; i++) {
        const struct view_compiled *v = &d->materialized[i];

        if (needs[i] == NEEDS_NOTHING) {
            rc = err_wrap(e, queue_changes(jf, v, needs[i], e), "publishing view %s", v->name);
            continue;
        }
        rc = together ? 0 : view_refresh_build(jf->refresh, v->name, e);
        if (rc == 0)
            rc = finish_view(jf, v, needs[i], e);
        rc = err_wrap(e, rc, "building view %s", v->name);
    }
    view_refresh_end_step(jf->refresh);
    return rc;
}
