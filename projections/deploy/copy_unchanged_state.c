// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/copy_unchanged_state.h"

#include "projections/dlq/pooled_format.h"
#include <sqlite3.h>

#include "projections/dlq/inherited_actions.h"
#include "projections/deploy/missing_state.h"
#include "projections/deploy/version_pair_databases.h"
#include "projections/deploy/view_upgrade.h"
#include "projections/search/search_index.h"
#include "projections/state/state_rows.h"
#include "projections/tables/file_layout.h"
#include "projections/views/view_changes.h"
#include "projections/views/view_handover.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/deploy/primary_version_position.h"
#include "runtime/engine/state_blocks.h"

enum { COPY_PAGES = 1024 };

#define OWN_UNREAD NUMBER_SQL("main", UNREAD, "o.topic, o.partition")
#define PUT_UNREAD NUMBER_PUT_SQL(UNREAD, "o.topic, o.partition")
#define PUT_SUPPRESSED NUMBER_PUT_SQL(HAS_SUPPRESSED, "NULL")
#define OLD_HANDOVER_ID VIEW_HANDOVER_ID("old")
#define PARKED_STATE                                                                               \
    "state, class, message, place, tries, next_at, parked_at, edited, reason, waits_for"

int copy_unchanged_copy_file(const char *path, const char *copy, const atomic_bool *cancelled,
                             struct err *e)
{
    struct db_options unsynced = {.mode = DB_WRITER, .create = true, .throwaway = true};
    struct db *from, *to;
    int rc = file_open_made(path, &from, e);

    if (rc != 0)
        return rc;
    unsynced.page_bytes = db_page_bytes(from);
    rc = db_open(&to, copy, &unsynced, e);
    if (rc == 0) {
        sqlite3_backup *b = sqlite3_backup_init(db_handle(to), "main", db_handle(from), "main");
        int step = b != NULL ? SQLITE_OK : SQLITE_ERROR;

        while (step == SQLITE_OK && !*cancelled)
            step = sqlite3_backup_step(b, COPY_PAGES);
        (void)sqlite3_backup_finish(b);
        if (step != SQLITE_DONE)
            rc =
                step == SQLITE_OK ? err_set(e, LEAT_ECANCELED, "cancelled") : db_error(to, step, e);
        db_close(to);
    }
    db_close(from);
    return rc;
}

int copy_unchanged_prepare(struct store *s, const char *old_path, int64_t now, struct err *e)
{
    struct db *old, *db = jobfile_of(s)->db;
    int64_t last = 0;
    int rc = file_open_made(old_path, &old, e);

    if (rc != 0)
        return rc;
    rc = db_query_number(old, "SELECT seq FROM sqlite_sequence WHERE name = '_leat_parked'", NULL,
                         &last, e);
    if (rc >= 0)
        rc = s->ops->begin(s, now, e);
    if (rc == 0)
        rc = db_query_run(db, "INSERT INTO sqlite_sequence VALUES ('_leat_parked', ?1)",
                          DB_ARGS(db_int(last)), e);
    if (rc == 0)
        rc = inherited_actions_copy(db, old, e);
    db_close(old);
    return rc < 0 ? rc : s->ops->commit(s, &(struct store_commit){.now = now}, NULL, e);
}

// An SQLite table, and the lineage index (`part`) of the operator or job table that owns it.
struct part_table {
    const char *table;
    int part;
    struct part_table *next;
    bool has_blocks; // the table has a join's blocks, which an old version in format 4 lacks
};

static struct part_table *add_table(const struct lineage *l, struct part_table *next,
                                    const char *table, int part)
{
    struct part_table *h = arena_alloc(l->arena, sizeof *h);

    ASSERT(part >= 0);
    *h = (struct part_table){.table = arena_strdup(l->arena, table), .part = part, .next = next};
    return h;
}

static struct part_table *tables_of(const struct jobfile *jf, const struct lineage *l)
{
    struct part_table *all = NULL;

    for (int i = 0; i < l->ddl.n_tables; i++) {
        const struct jobtable *t = &l->ddl.tables[i];

        if (t->view != NULL)
            continue;
        all = add_table(l, all, t->name, l->is.n_nodes + i);
        if (t->history != NULL)
            all = add_table(l, all, t->history->name, l->is.n_nodes + i);
    }
    for (const struct state *st = states_first(jf); st != NULL; st = st->next) {
        const char *suffix = strrchr(st->id, '/');

        if (st->fused != NULL)
            continue;
        all = add_table(l, all, st->table, lineage_owner(l, st->id));
        all->has_blocks = suffix != NULL && strcmp(suffix, BLOCKS_SUFFIX) == 0;
    }
    return all;
}

// Returns false if the old version has no such table.
static bool copy_table(struct pair *p, const char *table)
{
    const char *columns = pair_columns(p, table, false);

    if (columns == NULL)
        return false;
    pair_run(p, "DELETE FROM main.\"%w\"", table);
    pair_run(p, "INSERT INTO main.\"%w\" (%s) SELECT %s FROM old.\"%w\"", table, columns, columns,
             table);
    pair_run(p, SEARCH_INVALIDATE_SQL "%Q", table);
    pair_run(p, "DELETE FROM main._leat_history_writes WHERE \"table\" = %Q", table);
    if (pair_columns(p, "_leat_history_writes", false) != NULL)
        pair_run(p,
                 "INSERT INTO main._leat_history_writes SELECT * FROM old._leat_history_writes"
                 " WHERE \"table\" = %Q",
                 table);
    return true;
}

// Takes the affinities from a table if they would convert values of the old version.
static void keep_old_values(struct pair *p, const struct lineage *l, const char *table)
{
    const struct jobtable *t = ddl_readable(&l->ddl, table);

    if (t == NULL || pair_columns(p, table, false) == NULL)
        return;
    int rc = file_layout_has_misfit(p->db, "old", t, l->arena, &p->err);
    if (rc == 1)
        rc = file_layout_recreate(p->db, table, file_layout_for_rows(&l->ddl, t, false, l->arena),
                                  l->arena, &p->err);
    p->err.code = rc;
    // Recreating a table enables foreign keys.
    (void)sqlite3_db_config(db_handle(p->db), SQLITE_DBCONFIG_ENABLE_FKEY, 0, NULL);
}

static void copy_offsets(struct pair *p, const char *topic, bool with_time)
{
    static const char same[] = "FROM old._leat_offsets o WHERE o.topic = n.topic"
                               " AND o.partition = n.partition AND o.topic =";

    // The backfill may have passed offsets without records beyond the old version's position.
    pair_run(p,
             PUT_UNREAD OWN_UNREAD
             " - (n.next - o.next) AS v"
             " FROM old._leat_offsets o JOIN main._leat_offsets n USING (topic, partition)"
             " WHERE v NOT NULL AND n.next > o.next AND o.topic = %Q",
             topic);
    pair_run(p,
             "UPDATE main._leat_offsets AS n SET next = o.next, epoch = o.epoch,"
             " topic_id = o.topic_id, mark_offset = o.mark_offset, mark = o.mark %s %Q",
             same, topic);
    if (with_time)
        pair_run(p,
                 "UPDATE main._leat_offsets AS n SET last_time = o.last_time, idle = o.idle,"
                 " read_at = o.read_at, watermark = coalesce(max(o.watermark, n.watermark),"
                 " o.watermark, n.watermark) %s %Q",
                 same, topic);
}

static const char *entry_after(struct pair *p, const char *file, const char *entry)
{
    return pair_text(p, "SELECT min(entry) FROM %s._leat_parked WHERE entry > %Q", file, entry);
}

// Copies the old version's failed (parked) records. The backfill has kept many of them under their
// ids, and those keep its locks, which include the old ones. A record that a changed operator had
// emitted stays only in that way. All that have failed are then tried with the new code.
static void copy_parked(struct pair *p, const struct lineage *l)
{
    const char *columns = pair_columns(p, "_leat_parked", false);
    long long last = pair_int(p, "SELECT seq FROM old.sqlite_sequence WHERE name = '_leat_parked'");

    for (const char *entry = ""; (entry = entry_after(p, "main", entry)) != NULL;) {
        int node = lineage_owner(l, entry);

        if (node >= 0 && !l->changed[node])
            pair_run(p,
                     "UPDATE main._leat_parked SET state = 'skipped', reason = %Q WHERE entry = %Q"
                     " AND id > %lld AND tries > 0",
                     PAIR_COUNTED, entry, last);
    }
    pair_run(p, "UPDATE main._leat_parked AS n SET (" PARKED_STATE ") = (SELECT " PARKED_STATE
                " FROM old._leat_parked o WHERE o.id = n.id) WHERE id IN"
                " (SELECT id FROM old._leat_parked)");
    pair_run(p,
             "UPDATE main._leat_meta SET value = max(value, %d) WHERE name = 'format'"
             " AND (SELECT value FROM old._leat_meta WHERE name = 'format') >= %d"
             " AND EXISTS (SELECT 1 FROM old._leat_writes)",
             JF_FORMAT_POOLED, JF_FORMAT_POOLED);
    pair_run(p, "INSERT INTO main._leat_writes SELECT * FROM old._leat_writes WHERE true"
                " ON CONFLICT DO UPDATE SET entity = iif(entity = excluded.entity, entity, NULL),"
                " rank = max(rank, excluded.rank)");
    for (const char *entry = ""; (entry = entry_after(p, "old", entry)) != NULL;) {
        int node = lineage_owner(l, entry);

        if (node >= 0 && (!l->changed[node] || l->plan->nodes[node].kind == NODE_SOURCE))
            pair_run(p,
                     "INSERT OR IGNORE INTO main._leat_parked (%s) SELECT %s FROM old._leat_parked"
                     " WHERE entry = %Q AND reason IS NOT %Q",
                     columns, columns, entry, PAIR_COUNTED);
    }
    pair_run(p,
             "UPDATE main._leat_parked SET state = 'retry', next_at = (SELECT max(wall) FROM"
             " old._leat_commits) WHERE state = 'final' AND id <= %lld AND " JF_IS_RECORD,
             last);
}

// Has the materialized views built from the copied tables when the database is next opened. The
// changes that the old version has yet to emit are missing from the copied state, so they move too.
static void migrate_views(struct pair *p, const struct lineage *l)
{
    pair_run(p, "UPDATE main._leat_parts SET content = %Q WHERE kind = 'view'", VIEW_MIGRATED);
    for (int i = 0; i < l->ddl.n_tables; i++) {
        const char *name = l->ddl.tables[i].name;

        if (l->ddl.tables[i].view == NULL || l->changed[l->is.n_nodes + i])
            continue;
        pair_run(p, "DELETE FROM main._leat_view_changes WHERE view = %Q", name);
        pair_run(p,
                 "INSERT INTO main._leat_view_changes SELECT NULL, view, time, key, old, new"
                 " FROM old._leat_view_changes WHERE view = %Q AND id > " OLD_HANDOVER_ID
                 " ORDER BY id",
                 name);
    }
}

static void copy_metadata(struct pair *p, const struct lineage *l)
{
    pair_run(p, "REPLACE INTO main._leat_meta SELECT * FROM old._leat_meta"
                " WHERE name IN ('cluster', 'prefix') OR name GLOB 'erasure_findings*'");
    pair_run(p, "INSERT INTO main._leat_meta VALUES (%Q, %d)", PAIR_MIGRATED, l->was.version);
    pair_run(p, PUT_SUPPRESSED "1 FROM old._leat_relay WHERE next_seq > 0 LIMIT 1");
}

// Checkpoints the WAL. Closing the database would do that too, but would not report a failure.
static int checkpoint(const char *path, struct err *e)
{
    struct db *db;
    int rc = db_open(&db, path, &(struct db_options){.mode = DB_WRITER}, e);

    if (rc != 0)
        return rc;
    rc = db_empty_wal(db, e);
    db_close(db);
    return rc;
}

int copy_unchanged_into(struct store *s, const struct lineage *l, const char *old_path,
                        struct err *e)
{
    const char *path = arena_strdup(l->arena, jobfile_of(s)->path);
    const struct part_table *tables = tables_of(jobfile_of(s), l);
    struct hashmap unchanged = {0}; // the operators and tables whose numbers are copied
    struct pair p;

    jobfile_close(s);
    pair_open(&p, path, old_path, DB_WRITER, l->arena);
    for (const struct part_table *h = tables; h != NULL; h = h->next) {
        if (l->changed[h->part])
            continue;
        if (h->has_blocks)
            pair_run(&p, "DELETE FROM main.\"%w\"", h->table);
        keep_old_values(&p, l, h->table);
        if (copy_table(&p, h->table))
            (void)hashmap_put(&unchanged, bytes_str(h->table), &p);
    }
    for (int i = 0; i < l->plan->n_nodes; i++) {
        const struct plan_node *n = &l->plan->nodes[i];

        if (!l->changed[i])
            (void)hashmap_put(&unchanged, bytes_str(n->id), &p);
        if (!l->changed[i] && l->edited != NULL && l->edited[i]) // its state still has that past
            pair_run(
                &p,
                "INSERT INTO main._leat_upgrades SELECT NULL, 0, class, what, name, sign, text,"
                " why FROM old._leat_upgrades WHERE what = 'operator' AND name = %Q",
                n->id);
        if (n->kind == NODE_SOURCE)
            copy_offsets(&p, n->source.topic, !l->changed[i]);
    }
    if (p.err.code == 0)
        p.err.code = numbers_migrate(p.db, &unchanged, &p.err);
    hashmap_deinit(&unchanged);
    missing_state_mark(&p, l);
    copy_parked(&p, l);
    migrate_views(&p, l);
    copy_metadata(&p, l);
    int rc = pair_close(&p, e);
    return rc == 0 ? checkpoint(path, e) : rc;
}
