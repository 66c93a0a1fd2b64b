// SPDX-License-Identifier: Apache-2.0
//
// Column selection: a source reads the columns that the job names with `columns`, or else those of
// the publication's column list. Other columns are neither queried nor stored.
//
// From version 15 on, a column list also keeps them out of the replication stream. PostgreSQL
// rejects updates and deletes unless the list covers the replica identity, which no list does for
// REPLICA IDENTITY FULL. So for a table with `columns`:
//
//   the publication has    a list is possible             a list is not possible
//   no entry               add it with the list           wait; before version 15, add it whole
//   too few columns        replace the entry              wait
//   too many columns       replace it if allowed, or warn warn
//
// The note TABLE_COLUMNS has the columns that the spool may hold, after a letter for who chose
// them. It is empty if the spool may hold any column.
//
// If a job without `columns` has followed a list, and the table leaves the publication, the job
// waits, since adding the table again would publish every column.
#include "runtime/connect/postgres/pg_session.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/suggest.h"
#include "runtime/base/trace.h"
#include "runtime/connect/postgres/column_set.h"

enum { BY_JOB = 'j', BY_PUBLICATION = 'p', CHECKPOINT_RETRY_MS = 200 };

static int chosen_by(const struct pg_session_table *t)
{
    return t->notes[TABLE_COLUMNS].n > 0 ? t->notes[TABLE_COLUMNS].p[0] : 0;
}

static bool is_selected(const struct pg_session_table *t)
{
    return t->table.plan->postgres.selected.type != VALUE_MISSING;
}

// --- choosing the columns ---

const struct pg_member *selection_uncovered(const struct pg_session_table *t, int entry,
                                            const char *list)
{
    const struct pg_member *m = &t->table.members[entry];

    for (int n = t->partitioned ? t->table.n_members : 1; n > 0; n--, m++)
        if (m->has_rows && !column_set_covers(list, m->identity))
            return m;
    return NULL;
}

int selection_reject_list(const struct pg_session *v, const struct pg_member *m, const char *list,
                          struct err *e)
{
    if (m->identity == NULL)
        return err_set(e, LEAT_EINVAL,
                       "%s has REPLICA IDENTITY FULL, so a column list in publication %s makes its "
                       "updates and deletions fail. Run: ALTER TABLE %s REPLICA IDENTITY DEFAULT; "
                       "or publish the whole table, and let `columns` discard the rest on arrival",
                       m->name, v->plan->slot, m->name);
    return err_set(e, LEAT_EINVAL,
                   "the replica identity of %s has the column %.*s, so a column list without it in "
                   "publication %s makes its updates and deletions fail; add it to the list",
                   m->name, BYTES_FMT(column_set_lacks(list, m->identity)), v->plan->slot);
}

static int check_exists(const struct pg_table *t, struct bytes name, struct arena *a, struct err *e)
{
    struct suggestion like = {.name = arena_printf(a, "%.*s", BYTES_FMT(name))};

    for (int i = 0; i < t->n_columns; i++) {
        if (bytes_eq_str(name, t->columns[i].name))
            return 0;
        suggest(&like, t->columns[i].name);
    }
    return err_set(e, LEAT_EINVAL,
                   "`columns` has '%s', but %s has no such column, or it is generated%s", like.name,
                   t->name, suggest_text(&like));
}

static int check_privileges(struct pg_session *v, const struct pg_table *t, struct err *e)
{
    const char *c[2], *read = "";

    for (int i = 0; i < t->n_columns; i++)
        read = arena_printf(&v->arena, "%s%s" COLUMN_SET_END, read, t->columns[i].name);
    const char *sql = arena_printf(&v->arena,
                                   "select " COLUMN_SET_SQL ", quote_ident(current_user)"
                                   " from pg_attribute where attrelid = %u and attnum > 0"
                                   " and has_column_privilege(attrelid, attnum, 'select')",
                                   t->oid);
    int rc = pg_conn_row(v->conn, sql, &v->arena, c, ARRAY_LEN(c), e);
    if (rc < 0 || column_set_covers(c[0], read))
        return rc < 0 ? rc : 0;
    if (t->selected != NULL)
        return err_set(e, LEAT_EINVAL, "a permission is missing: grant select (%s) on %s to %s",
                       column_set_sql(read, &v->arena), t->name, c[1]);
    return err_set(e, LEAT_EINVAL, "a permission is missing: grant select on %s to %s%s", t->name,
                   c[1], *c[0] != 0 ? "; or name the permitted columns with `columns`" : "");
}

int selection_apply(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    struct pg_table *table = &t->table;
    const struct pg_member *own = &table->members[0];
    const char *named = column_set_of(&table->plan->postgres.selected, &v->arena);
    struct bytes name;
    int rc = 0, n = 0;

    // A list that leat made for `columns` goes when the job no longer has that setting.
    table->selected = named != NULL                              ? named
                      : chosen_by(t) == BY_JOB && own->alterable ? NULL
                                                                 : own->list;
    if (named == NULL && !own->published && chosen_by(t) == BY_PUBLICATION)
        return err_set(e, LEAT_EINVAL,
                       "publication %s had only some columns of %s, and no longer has the table; "
                       "add it again with the columns that the job may read, or set `columns`",
                       v->plan->slot, table->name);
    while (rc == 0 && named != NULL && column_set_next(&named, &name))
        rc = check_exists(table, name, &v->arena, e);
    for (int i = 0; i < table->n_columns; i++)
        if (column_set_has(table->selected, bytes_str(table->columns[i].name)))
            table->columns[n++] = table->columns[i];
    table->n_columns = n;
    return rc == 0 && !t->readable ? check_privileges(v, table, e) : rc;
}

// --- the publication's column lists ---

static int plan_entry(struct pg_session *v, struct pg_session_table *t, int entry, struct err *e)
{
    struct pg_member *m = &t->table.members[entry];
    const char *selected = t->table.selected;
    const struct pg_member *uncovered = selection_uncovered(t, entry, selected);
    bool has_lists = pg_conn_version(v->conn) >= 150000;
    bool suffices = m->published && column_set_covers(m->list, selected);
    bool narrows = suffices && m->alterable && has_lists && uncovered == NULL;

    if (!suffices && has_lists && uncovered != NULL)
        return selection_reject_list(v, uncovered, selected, e);
    m->wanted = (suffices && !narrows) || !has_lists ? m->list : selected;
    m->outdated = !m->published || !column_set_eq(m->list, m->wanted);
    if (!column_set_eq(m->wanted, selected))
        t->oversends = m->name;
    return 0;
}

int selection_plan_entries(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    int rc = 0;

    t->oversends = NULL;
    for (int i = 0; i < t->n_entries && rc == 0; i++)
        rc = plan_entry(v, t, i, e);
    return rc;
}

// --- erasing stored values ---

static int keep_columns(void *arg, struct bytes *record, struct arena *a, struct err *e)
{
    const char *const *set = arg;
    struct value row;
    struct value_iter it;
    struct buf json = BUF_EMPTY;
    int rc = value_decode(FORMAT_JSON, *record, a, &row, e);

    if (rc != 0)
        return rc;
    size_t room = value_count(&row) + 1;
    struct value_object o = {.names = arena_alloc(a, room * sizeof *o.names),
                             .values = arena_alloc(a, room * sizeof *o.values)};
    value_iter_init(&it, &row, a);
    while ((rc = value_iter_token(&it, &o.names[o.n], &o.values[o.n], e)) == 1)
        o.n += column_set_has(*set, o.names[o.n]);
    if (rc == 0)
        rc = value_write_json(&(struct value){.type = VALUE_OBJECT, .object = &o}, &json, e);
    *record = arena_move(a, &json);
    return rc;
}

// Removes all other columns from the table's stored rows, and their bytes from the spool's files.
// A snapshot follows, so the rows are whole again even if the job goes back to more columns. It
// publishes every row, since the job's tables and topics still have the erased values.
static int erase(struct pg_session *v, struct pg_session_table *t, const char *set, struct err *e)
{
    pg_receiver_report(v->receiver, PG_RECEIVER_WORKING, "erasing columns that are no longer read");
    int rc = spool_rewrite(&t->table.stream, keep_columns, &set, e);
    if (rc == 0 && t->table.baseline != NULL)
        rc = spool_rewrite(t->table.baseline, keep_columns, &set, e);
    if (rc == 0 && !fail_switch("pg_keep_free_pages"))
        rc = spool_scrub(v->spool, e);
    buf_clear(&t->notes[TABLE_READ]);
    pg_session_set_note(&t->notes[TABLE_REPEATS], "yes");
    return rc;
}

// Erases the columns outside of `set` if the spool may hold any. Returns 1 if it did.
static int narrow(struct pg_session *v, struct pg_session_table *t, const char *set, struct err *e)
{
    const char *stored = chosen_by(t) != 0 ? buf_cstr(&t->notes[TABLE_COLUMNS]) + 1 : NULL;

    if (t->notes[TABLE_MEMBERSHIP].n == 0 || column_set_covers(set, stored))
        return 0;
    int rc = erase(v, t, set, e);
    return rc == 0 ? 1 : rc;
}

// Commits the erasure and empties the WAL, which has earlier versions of the pages. The notes are
// changed only afterwards, so an interrupted erasure is repeated.
static int finish_erasure(struct pg_session *v, struct err *e)
{
    int rc = pg_session_commit(v, e);

    while (rc == 0 && (rc = db_empty_wal(spool_db(v->spool), e)) == LEAT_EBUSY)
        rc = pg_receiver_pause(v->receiver, CHECKPOINT_RETRY_MS);
    if (rc == 0)
        trace_job(TRACE_INFO, v->receiver->plan->job,
                  "PostgreSQL: columns that the job no longer reads were erased from " SPOOL_FILE);
    return rc;
}

static void note_columns(struct pg_session_table *t, const char *set)
{
    buf_clear(&t->notes[TABLE_COLUMNS]);
    if (set != NULL)
        buf_printf(&t->notes[TABLE_COLUMNS], "%c%s", is_selected(t) ? BY_JOB : BY_PUBLICATION, set);
}

int selection_store(struct pg_session *v, bool connected, struct err *e)
{
    bool erased = false;
    int rc = 0;

    for (struct pg_session_table *t = v->tables; t < v->tables + v->n_tables && rc >= 0; t++) {
        if (!connected)
            t->table.selected = column_set_of(&t->table.plan->postgres.selected, &v->arena);
        rc = narrow(v, t, t->table.selected, e);
        erased = erased || rc == 1;
    }
    if (rc >= 0 && erased)
        rc = finish_erasure(v, e);
    for (struct pg_session_table *t = v->tables; t < v->tables + v->n_tables && rc >= 0; t++)
        if (connected || is_selected(t))
            note_columns(t, t->table.selected);
    return rc < 0 ? rc : 0;
}

void selection_report(struct pg_session *v, const struct pg_session_table *t)
{
    const char *job = v->receiver->plan->job;

    if (t->oversends != NULL)
        warn_job(CODE("publication-too-wide"), job,
                 "PostgreSQL sends columns of %s that the job does not read, and they are "
                 "discarded on arrival. Publication %s needs a column list to prevent that, which "
                 "takes PostgreSQL 15 and a replica identity other than FULL",
                 t->oversends, v->plan->slot);
    if (t->table.selected != NULL && !is_selected(t))
        trace_job(TRACE_INFO, job, "PostgreSQL: publication %s has only these columns of %s: %s",
                  v->plan->slot, t->table.name, column_set_sql(t->table.selected, &v->scratch));
}
