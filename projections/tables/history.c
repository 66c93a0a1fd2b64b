// SPDX-License-Identifier: Apache-2.0
//
// The versions of a table's rows, in event time. A version is a row as a write left it, from the
// write's event time on (valid_from), until the next one's (valid_to, not included); the one that
// is still so has valid_to = 9999-12-31T23:59:59.999Z. Versions of one key never overlap, and the
// open one exists exactly while the table has the row. It is that row, unless the last record of a
// changelog was late (history_late_writes.c).
//
//   write at t    the version that t falls into ends at t, the row as it is now begins at t; a row
//                 that is gone begins nothing
//
// Late writes are in history_late_writes.c. A write that changes nothing makes no version.
//
// Whatever writes (verbs, changelogs, free SQL, foreign key actions, a ttl), the hook notes the
// keys, and after the statement their versions are written in the same transaction, from the table
// itself; a row's values never pass through here. Buffered writes are in history_batch.c.
//
// Asking for a time that is older than the watermark less the history's duration is an error, and
// not "there was no row", whether or not the versions of that time are still in the file.
#include "projections/tables/history.h"

#include <inttypes.h>
#include <sqlite3.h>
#include <string.h>

#include "projections/tables/expire.h"
#include "projections/tables/history_internal.h"
#include "projections/tables/hook.h"
#include "projections/tables/write_back.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/sql_text.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/editions/recompute_advice.h"

enum { WARN_EVERY_MS = 24 * 3600 * 1000 }; // of event time

// --- loading ---

static int count_stored(const struct jobtable *t)
{
    int n = 0;

    while (n < t->n_columns && !t->columns[n].generated)
        n++;
    return n;
}

static int read_since(struct jobfile *jf, struct history_table *h, struct err *e)
{
    int rc;

    rc = db_query_exists(jf->db, "SELECT 1 FROM _leat_history_writes WHERE \"table\" = ?1",
                         DB_ARGS(db_str(h->t->name)), NULL); // an old file lacks the table
    h->logged_until = h->written_until = rc == 0 ? INT64_MIN : INT64_MAX;
    h->since = h->warns_from = INT64_MIN;
    rc = number_get(&jf->store, NUMBER(HISTORY_SINCE, h->t->name), &h->since, e);
    return rc < 0 ? rc : 0;
}

static void history_note(struct jobfile *jf, struct preupdate_row *w, int table);

// Notes are taken only of tables that have a history.
static bool history_is_sound(const struct history *hs)
{
    return hs->n_changes <= hs->cap_changes &&
           (hs->n_changes == 0 || hs->tables[hs->changes[hs->n_changes - 1].table].t != NULL);
}

int history_load(struct jobfile *jf, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < jf->ddl.n_tables && rc == 0; i++) {
        struct history_table *h;

        if (jf->ddl.tables[i].history == NULL)
            continue;
        if (jf->history == NULL) {
            jf->history = heap_zalloc(sizeof *jf->history);
            jf->history->n = jf->ddl.n_tables;
            jf->history->tables = heap_zalloc((size_t)jf->history->n * sizeof *jf->history->tables);
            arena_init(&jf->history->arena);
        }
        h = &jf->history->tables[i];
        h->t = &jf->ddl.tables[i];
        h->n_stored = count_stored(h->t);
        arena_init(&h->swept_arena);
        hook_watch(jf, i, HOOK_HISTORY, history_note);
        rc = read_since(jf, h, e);
    }
    return rc;
}

void history_unload(struct jobfile *jf)
{
    struct history *hs = jf->history;

    if (hs == NULL)
        return;
    for (int i = 0; i < hs->n; i++) {
        db_stmt_free(hs->tables[i].drop);
        db_stmt_free(hs->tables[i].seek);
        db_stmt_free(hs->tables[i].open);
        db_stmt_free(hs->tables[i].at);
        db_stmt_free(hs->tables[i].later);
        bulk_insert_free(hs->tables[i].new_versions);
        bulk_insert_free(hs->tables[i].new_writes);
        for (int k = 0; k < 2; k++)
            db_stmt_free(hs->tables[i].sweeps[k]);
        arena_deinit(&hs->tables[i].swept_arena);
        for (int k = 0; k < LATE_STATEMENTS; k++)
            db_stmt_free(hs->tables[i].late[k]);
        for (int k = 0; k < WRITES_STATEMENTS; k++)
            db_stmt_free(hs->tables[i].writes[k]);
    }
    history_batch_free(hs->batch);
    arena_deinit(&hs->arena);
    heap_free(hs->tables);
    heap_free(hs->changes);
    heap_free(hs);
    jf->history = NULL;
}

// --- notes ---

static int note_key(struct history *hs, int table, struct preupdate_row *w, enum row_side side)
{
    const struct jobtable *t = hs->tables[table].t;
    struct history_change note = {.table = table, .at = INT64_MIN};

    note.key = arena_alloc(&hs->arena, (size_t)t->n_pk * sizeof *note.key);
    for (int i = 0; i < t->n_pk; i++) {
        struct view_cell cell;
        int rc = preupdate_row_read(w, side, t->pk[i], &cell);

        if (rc != 0)
            return rc;
        note.key[i] = preupdate_row_value(cell, &hs->arena);
    }
    if (hs->n_changes == hs->cap_changes) {
        hs->cap_changes = hs->cap_changes ? hs->cap_changes * 2 : 16;
        hs->changes = heap_realloc(hs->changes, hs->cap_changes * sizeof *hs->changes);
    }
    hs->changes[hs->n_changes++] = note;
    return 0;
}

// Which of the columns an update gives another value; the key counts by itself.
static int compare_rows(struct jobfile *jf, int table, struct preupdate_row *w, bool *row,
                        bool *key)
{
    const struct history_table *x = &jf->history->tables[table];

    *row = *key = false;
    for (int i = 0; i < x->n_stored; i++) {
        struct view_cell was, is;
        int rc = preupdate_row_read(w, OLD_ROW, i, &was);

        if (rc == 0)
            rc = preupdate_row_read(w, NEW_ROW, i, &is);
        if (rc != 0)
            return rc;
        if (was.type == is.type && view_cell_compare(&was, &is) == 0)
            continue;
        *row = true;
        *key = *key || x->t->columns[i].pk > 0;
    }
    return 0;
}

static void history_note(struct jobfile *jf, struct preupdate_row *w, int table)
{
    struct history *hs = jf->history;
    bool changed = true, moved = false;
    int rc = 0;

    if (hs->is_muted)
        return;
    if (w->op == SQLITE_UPDATE)
        rc = compare_rows(jf, table, w, &changed, &moved);
    if (rc == 0 && changed && (w->op == SQLITE_DELETE || moved))
        rc = note_key(hs, table, w, OLD_ROW);
    if (rc == 0 && changed && w->op != SQLITE_DELETE)
        rc = note_key(hs, table, w, NEW_ROW);
    if (rc != 0)
        hs->failed = rc;
    DEBUG_ASSERT(history_is_sound(hs));
}

void history_forget(struct jobfile *jf)
{
    if (jf->history == NULL)
        return;
    jf->history->n_changes = 0;
    jf->history->failed = 0;
    arena_reset(&jf->history->arena);
}

// --- writing ---

void history_append_table(struct buf *sql, const char *text, const char *name)
{
    buf_append_str(sql, text);
    sql_append_name(sql, name);
}

// " WHERE key = ?1 AND ..."; what follows the key is parameter n_pk + 1.
void history_append_key(const struct jobtable *t, struct buf *sql)
{
    for (int i = 0; i < t->n_pk; i++) {
        history_append_table(sql, i ? " AND " : " WHERE ", t->pk_names[i]);
        buf_printf(sql, " = ?%d", i + 1);
    }
}

int history_prepare(struct jobfile *jf, struct buf *sql, struct db_stmt **out, struct err *e)
{
    int rc = db_prepare(jf->db, buf_cstr(sql), out, e);

    buf_clear(sql);
    return rc;
}

void history_append_columns(const struct jobtable *t, struct buf *sql)
{
    for (int i = 0; i < t->n_columns; i++)
        history_append_table(sql, i ? ", " : "", t->columns[i].name);
}

static int prepare_writes(struct jobfile *jf, struct history_table *x, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int at = x->t->n_pk + 1, rc;

    history_append_table(&sql, "SELECT valid_from, valid_to FROM ", x->t->history->name);
    history_append_key(x->t, &sql);
    buf_printf(&sql, " AND valid_from <= ?%d ORDER BY valid_from DESC LIMIT 1", at);
    rc = x->seek == NULL ? history_prepare(jf, &sql, &x->seek, e) : 0;
    buf_clear(&sql);
    history_append_table(&sql, "INSERT OR ABORT INTO ", x->t->history->name);
    buf_append_str(&sql, " (");
    history_append_columns(x->t, &sql);
    buf_append_str(&sql, ", valid_from, valid_to) SELECT ");
    history_append_columns(x->t, &sql);
    buf_printf(&sql, ", ?%d, %" PRId64, at, (int64_t)HISTORY_FOREVER);
    history_append_table(&sql, " FROM ", x->t->name);
    history_append_key(x->t, &sql);
    if (rc == 0 && x->open == NULL)
        rc = history_prepare(jf, &sql, &x->open, e);
    buf_clear(&sql);
    history_append_table(&sql, "DELETE FROM ", x->t->history->name);
    history_append_key(x->t, &sql);
    buf_printf(&sql, " AND valid_from >= ?%d", at);
    if (rc == 0)
        rc = history_prepare(jf, &sql, &x->drop, e); // last: says that all are there
    buf_deinit(&sql);
    return rc;
}

static struct db_stmt *bind_key(struct db_stmt *s, const struct jobtable *t,
                                const struct value *key, int64_t at)
{
    for (int i = 0; i < t->n_pk; i++)
        cell_bind_stored(s, i + 1, &key[i]);
    db_bind_int(s, t->n_pk + 1, at);
    return s;
}

int history_seek(struct jobfile *jf, struct history_table *x, const struct value *key, int64_t at,
                 struct history_period *out, struct err *e)
{
    int rc = x->drop == NULL ? prepare_writes(jf, x, e) : 0;

    *out = (struct history_period){INT64_MIN, INT64_MIN};
    if (rc == 0)
        rc = db_next(bind_key(x->seek, x->t, key, at), e);
    if (rc != 1)
        return rc;
    *out = (struct history_period){db_column_int(x->seek, 0), db_column_int(x->seek, 1)};
    db_reset(x->seek);
    return 0;
}

// A row that is changed from what it is, by a write with an older time than its last change: the
// newest version takes it. If the row was not there yet at that time (an event that had to wait for
// it, say), it is as it is now from then on.
static int find_begin(struct jobfile *jf, struct history_table *x, const struct value *key,
                      struct history_period newest, int64_t *at, struct err *e)
{
    int64_t changed = newest.to == HISTORY_FOREVER ? newest.from : newest.to;
    struct history_period then;

    if (changed <= *at)
        return 0;
    int rc = history_seek(jf, x, key, *at, &then, e);
    if (then.to <= *at && *at < history_reach(jf, x))
        history_warn(jf, x, *at);
    if (then.to > *at || *at < history_reach(jf, x))
        *at = changed;
    return rc;
}

static int write_one(struct jobfile *jf, const struct history_change *note, int64_t at,
                     struct err *e)
{
    struct history_table *x = &jf->history->tables[note->table];
    struct history_period newest;
    int rc = history_seek(jf, x, note->key, HISTORY_FOREVER, &newest, e);

    if (note->at != INT64_MIN)
        at = note->at;
    else if (rc == 0)
        rc = find_begin(jf, x, note->key, newest, &at, e);
    if (rc == 0 && newest.from >= at) {
        rc = db_run(bind_key(x->drop, x->t, note->key, at), e);
        if (rc == 0)
            rc = history_seek(jf, x, note->key, at, &newest, e);
    }
    if (rc == 0 && newest.to > at) {
        struct history_place p = {.table = note->table, .key = note->key, .from = newest.from};

        rc = history_cut(jf, &p, at, e);
        expire_version(jf, note->table, at);
    }
    if (rc == 0)
        rc = db_run(bind_key(x->open, x->t, note->key, at), e);
    if (rc == 0 && newest.to < at && db_changes(jf->db) == 0) {
        struct history_place logged = {
            .table = note->table, .key = note->key, .at = newest.to, .next = HISTORY_FOREVER};

        rc = history_next_write(jf, &logged, e);
        if (rc == 0 && logged.next < HISTORY_FOREVER)
            rc = history_keep_deletion(jf, note->table, note->key, at, e);
    }
    return rc < 0 ? err_wrap(e, rc, "table %s", x->t->history->name) : 0;
}

// The end of time is not a time that something can begin at.
int64_t history_time(const struct jobfile *jf)
{
    if (jf->history->replay.is_active)
        return jf->history->replay.at;
    return jf->tables.time < HISTORY_FOREVER ? jf->tables.time : HISTORY_FOREVER - 1;
}

int history_write(struct jobfile *jf, struct err *e)
{
    struct history *hs = jf->history;
    int rc = 0;

    if (hs == NULL)
        return 0;
    if (hs->failed != 0)
        rc = err_set(e, hs->failed, "a row change could not be recorded");
    for (size_t i = 0; i < hs->n_changes && rc == 0; i++)
        rc = write_one(jf, &hs->changes[i], history_time(jf), e);
    history_forget(jf);
    return rc;
}

// --- asking ---

int64_t history_reach(const struct jobfile *jf, const struct history_table *x)
{
    const struct tables *t = &jf->tables;
    int64_t w = t->watermark, from;

    if (jf->history->replay.is_active)
        return jf->history->replay.reach;
    if (t->joined && t->joined_watermark < w)
        w = t->joined_watermark;
    if (__builtin_sub_overflow(w, x->t->history_ms, &from) || from < x->since)
        from = x->since;
    return from;
}

static int prepare_at(struct jobfile *jf, struct history_table *x, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int rc;

    buf_append_str(&sql, "SELECT ");
    history_append_columns(x->t, &sql);
    history_append_table(&sql, ", valid_to FROM ", x->t->history->name);
    history_append_key(x->t, &sql);
    buf_printf(&sql, " AND valid_from <= ?%d ORDER BY valid_from DESC LIMIT 1", x->t->n_pk + 1);
    rc = history_prepare(jf, &sql, &x->at, e);
    buf_deinit(&sql);
    return rc;
}

static void time_text(int64_t ms, char *out)
{
    if (ms >= DATETIME_MIN && ms <= DATETIME_MAX)
        datetime_format(ms, out);
    else
        memcpy(out, "?", 2);
}

void history_warn(struct jobfile *jf, struct history_table *x, int64_t at)
{
    char when[DATETIME_TEXT_SIZE];

    if (jf->tables.watermark < x->warns_from || jf->tables.tap != NULL)
        return;
    if (__builtin_add_overflow(jf->tables.watermark, (int64_t)WARN_EVERY_MS, &x->warns_from))
        x->warns_from = INT64_MAX;
    time_text(at, when);
    bool is_old = at < history_reach(jf, x);
    warn_job(CODE("history-too-short"), jf->plan->job,
             "table %s: a write at event time %s may undo a later write or deletion, because %s%s",
             x->t->name, when,
             is_old ? "it is older than the table's history: make `history` longer than the "
                      "greatest delay of a record"
                    : "its key has a zero byte, at which leat 0.2.0 cut off logged keys: if that "
                      "release has written the table, ",
             is_old ? "" : recompute_advice(jf->plan));
}

static int check_reach(const struct jobfile *jf, const struct history_table *x, int64_t at,
                       struct err *e)
{
    char want[DATETIME_TEXT_SIZE], has[DATETIME_TEXT_SIZE];
    int64_t from = history_reach(jf, x);

    if (at >= from)
        return 0;
    time_text(at, want);
    time_text(from, has);
    return err_set(e, LEAT_EHISTORY, "its history reaches back to %s, not to %s", has, want);
}

// A row that is still there although its ttl is over by then will be gone by then.
static bool outlives(const struct jobtable *t, const struct value *row, int64_t at)
{
    const struct value *v;
    int64_t end;

    if (t->ttl_column == NULL)
        return true;
    v = &row->object->values[t->ttl_column - t->columns];
    return v->type != VALUE_INT || __builtin_add_overflow(v->i, t->ttl_ms, &end) || at <= end;
}

static int read_version(struct history_table *x, const struct table_moment *m, struct arena *a,
                        struct value *row, struct err *e)
{
    int64_t to = db_column_int(x->at, x->t->n_columns);
    int rc;

    if (m->at >= to)
        return 0;
    rc = jobtable_read_row(x->at, x->t, a, row, e);
    if (rc == 0 && to == HISTORY_FOREVER && !outlives(x->t, row, m->at))
        *row = VALUE_OF_MISSING;
    return rc;
}

static int look(struct jobfile *jf, struct history_table *x, const struct table_moment *m,
                struct arena *a, struct value *row, struct err *e)
{
    const struct jobtable *t = x->t;
    int rc = x->at == NULL ? prepare_at(jf, x, e) : 0;

    for (int i = 0; i < m->n_key && rc == 0; i++)
        rc = cell_bind(x->at, i + 1, &t->columns[t->pk[i]], &m->key[i], &jf->scratch, e);
    if (rc < 0)
        return rc;
    db_bind_int(x->at, t->n_pk + 1, m->at);
    rc = db_next(x->at, e);
    if (rc == 1)
        rc = read_version(x, m, a, row, e);
    db_reset(x->at);
    return rc;
}

int history_get_at(struct tables *tables, const struct table_moment *m, struct arena *a,
                   struct value *row, struct err *e)
{
    struct jobfile *jf = container_of(tables, struct jobfile, tables);
    const struct jobtable *t = &jf->ddl.tables[m->table];
    int rc;

    *row = VALUE_OF_MISSING;
    if (t->history == NULL)
        return err_set(e, LEAT_EINVAL, "table %s has no history", t->name);
    if (m->n_key != t->n_pk)
        return err_set(e, LEAT_EINVAL, "table %s: the primary key has %d column%s, not %d", t->name,
                       t->n_pk, plural(t->n_pk), m->n_key);
    rc = write_back_get(jf, m, a, row, e);
    if (rc < 0)
        return rc;
    ASSERT(rc == 0); // a buffered row with a history is flushed, not merged
    arena_reset(&jf->scratch);
    rc = check_reach(jf, &jf->history->tables[m->table], m->at, e);
    for (int i = 0; i < m->n_key && rc == 0; i++)
        if (value_is_nil(&m->key[i]))
            return 0;
    if (rc == 0)
        rc = look(jf, &jf->history->tables[m->table], m, a, row, e);
    return rc < 0 ? err_wrap(e, jf_error(jf, rc, e), "table %s", t->name) : 0;
}
