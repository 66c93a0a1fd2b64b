// SPDX-License-Identifier: Apache-2.0
#include "projections/inspect/shard_union.h"

#include <sqlite3.h>

#include "projections/jobfile_internal.h"
#include "projections/search/search_index.h"
#include "runtime/db/db_query.h"
#include "projections/tables/hook.h"
#include "projections/views/view_refresh.h"

struct merging {
    struct db *to, *from;
    const struct plan *plan;
    int shard;
    const char *is_split; // an SQL condition: the row's topic is split among the shards
    struct arena arena;
};

// The rows of one table to copy: an SQL condition, and an expression that replaces one column.
struct table_copy {
    const char *table, *where;
    const char *column, *value;
};

static void bind_column(struct db_stmt *insert, struct db_stmt *row, int i)
{
    switch (db_column_type(row, i)) {
    case DB_INT:
        db_bind_int(insert, i + 1, db_column_int(row, i));
        break;
    case DB_DOUBLE:
        db_bind_double(insert, i + 1, db_column_double(row, i));
        break;
    case DB_TEXT:
        db_bind_text(insert, i + 1, db_column_text(row, i));
        break;
    case DB_BLOB:
        db_bind_blob(insert, i + 1, db_column_blob(row, i));
        break;
    case DB_NULL:
        db_bind_null(insert, i + 1);
        break;
    }
}

// The lists of a copy's two statements.
struct column_lists {
    const struct table_copy *copy;
    struct arena *arena;
    struct buf names, values, marks;
};

static int add_column(void *arg, struct db_stmt *s)
{
    struct column_lists *l = arg;
    const char *name = arena_printf(l->arena, "%.*s", BYTES_FMT(db_column_text(s, 0)));
    const char *quoted = db_quoted(name, l->arena), *comma = l->names.n > 0 ? ", " : "";
    bool replaced = l->copy->column != NULL && strcmp(l->copy->column, name) == 0;

    buf_printf(&l->names, "%s%s", comma, quoted);
    buf_printf(&l->values, "%s%s", comma, replaced ? l->copy->value : quoted);
    buf_printf(&l->marks, "%s?", comma);
    return 0;
}

static int copy_rows(struct db_stmt *rows, struct db_stmt *insert, struct err *e)
{
    int rc;

    while ((rc = db_next(rows, e)) == 1) {
        for (int i = 0; i < db_column_count(rows); i++)
            bind_column(insert, rows, i);
        rc = db_run(insert, e);
        if (rc != 0)
            break;
    }
    return rc;
}

static int copy_table(struct merging *m, struct table_copy c, struct err *e)
{
    struct column_lists l = {.copy = &c, .arena = &m->arena};
    struct db_stmt *rows = NULL, *insert = NULL;
    const char *table = db_quoted(c.table, &m->arena);
    int rc = db_each(m->from, "SELECT name FROM pragma_table_info(?1)", DB_ARGS(db_str(c.table)),
                     add_column, &l, e);

    if (rc == 0)
        rc = db_prepare(m->from,
                        arena_printf(&m->arena, "SELECT %s FROM %s WHERE %s", buf_cstr(&l.values),
                                     table, c.where),
                        &rows, e);
    if (rc == 0)
        rc = db_prepare(m->to,
                        arena_printf(&m->arena, "INSERT OR ABORT INTO %s (%s) VALUES (%s)", table,
                                     buf_cstr(&l.names), buf_cstr(&l.marks)),
                        &insert, e);
    if (rc == 0)
        rc = copy_rows(rows, insert, e);
    db_stmt_free(rows);
    db_stmt_free(insert);
    buf_deinit(&l.names);
    buf_deinit(&l.values);
    buf_deinit(&l.marks);
    if (rc == LEAT_ECONSTRAINT)
        return err_wrap(e, rc,
                        "two shards have the same row of table %s, so records of different keys "
                        "touch it, although the job promises shards = \"by key\"",
                        c.table);
    return rc;
}

static int copy_shard(struct merging *m, struct err *e)
{
    const char *slot = arena_printf(&m->arena, "slot + (%d << 32)", m->shard);
    int64_t skipped = 0;
    int rc = 0;

    for (int i = 0; i < m->plan->n_tables && rc == 0; i++) {
        const struct plan_table *t = &m->plan->tables[i];
        const char *history = arena_printf(&m->arena, "%s__history", t->name);

        if (!t->broadcast && t->select == NULL)
            rc = copy_table(m, (struct table_copy){.table = t->name, .where = "1"}, e);
        if (rc == 0 && !t->broadcast && t->history != NULL)
            rc = copy_table(m, (struct table_copy){.table = history, .where = "1"}, e);
    }
    if (rc == 0)
        rc = copy_table(m, (struct table_copy){"_leat_parked", "1", "id", "NULL"}, e);
    if (rc == 0)
        rc = copy_table(m, (struct table_copy){"_leat_deliveries", "1", "seq", "NULL"}, e);
    if (rc == 0)
        rc = copy_table(m, (struct table_copy){"_leat_late", m->is_split, "slot", slot}, e);
    if (rc == 0)
        rc = numbers_read(m->from, NUMBER(SKIPPED), &skipped, e);
    return rc <= 0 ? rc : numbers_add(m->to, NUMBER(SKIPPED), skipped, e);
}

// A topic's name has no quotes, so it can be written into SQL.
static const char *split_condition(const struct plan *p, struct arena *a)
{
    const char *sql = "1";

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_SOURCE && n->source.broadcast)
            sql = arena_printf(a, "%s AND topic IS NOT '%s'", sql, n->source.topic);
    return sql;
}

static int fill(struct merging *m, struct jobfile *all, struct store *const *shards, int n,
                struct err *e)
{
    static const char *const positioned[] = {"_leat_parked", "_leat_late"};
    int rc = db_begin(m->to, e);

    // The rows are copied as they are, in any order, and are changes only for the materialized
    // views and the search indexes. So a view is computed from all rows, as a plain one is.
    for (enum hook_reader reader = 0; reader < HOOK_READERS; reader++)
        if (reader != HOOK_VIEWS && reader != HOOK_SEARCH)
            hook_unwatch(all, reader);
    (void)sqlite3_db_config(db_handle(m->to), SQLITE_DBCONFIG_ENABLE_FKEY, 0, NULL);
    m->is_split = split_condition(m->plan, &m->arena);
    for (m->shard = 1; m->shard < n && rc == 0; m->shard++) {
        m->from = jobfile_of(shards[m->shard])->db;
        rc = copy_shard(m, e);
    }
    if (rc == 0) // a record that every shard reads may have failed in any number of them
        rc = db_exec(m->to,
                     arena_printf(&m->arena,
                                  "DELETE FROM _leat_parked WHERE NOT (%s) AND id NOT IN (SELECT"
                                  " min(id) FROM _leat_parked GROUP BY topic, partition, offset)",
                                  m->is_split),
                     e);
    for (size_t i = 0; i < ARRAY_LEN(positioned) && rc == 0; i++)
        rc = db_exec(m->to,
                     arena_printf(&m->arena, "UPDATE %s SET partition = partition / %d WHERE %s",
                                  positioned[i], n, m->is_split),
                     e);
    if (rc == 0)
        rc = view_refresh_run(all->refresh, e);
    view_refresh_end_step(all->refresh);
    if (rc == 0)
        rc = search_index_flush(all, e);
    return rc == 0 ? db_commit(m->to, e) : rc;
}

int shard_union_open(struct store **out, struct store *const *shards, int n, struct err *e)
{
    int rc = jobfile_copy(out, shards[0], e);

    if (rc != 0)
        return rc;

    struct merging m = {.to = jobfile_of(*out)->db, .plan = jobfile_of(*out)->plan};
    rc = fill(&m, jobfile_of(*out), shards, n, e);
    arena_deinit(&m.arena);
    if (rc != 0) {
        jobfile_close(*out);
        *out = NULL;
    }
    return rc;
}
