// SPDX-License-Identifier: Apache-2.0
//
// Changes of the rows of watched tables, in the order in which they were made, whatever made them:
// verbs, free SQL, foreign key actions. The hook tells of each before it is done, with the row as
// it was and as it will be. The write-back buffer does so for the writes that it accepts.
//
// Each job file has one queue, which the engine empties before the record ends. Rolling back a
// savepoint empties it too. When a single statement fails (the job may catch that error), only what
// the statement added is removed. A write that leaves the row as it was is no change. A write that
// gives the row another primary key is two changes: the old row has gone, and a new one is there.
//
// The hook only sees stored columns. Computed ones are filled in when a change is taken from the
// queue (computed_columns.c).
#include "projections/tables/changes.h"

#include <sqlite3.h>
#include <string.h>

#include "projections/tables/computed_columns.h"
#include "projections/tables/hook.h"
#include "projections/views/view_changes.h"
#include "runtime/base/heap.h"
#include "runtime/record/json_null.h"

struct change {
    int table;
    struct value old, row;
    bool stamped; // tables.stamps when the change was made
    int64_t time; // the event time of the write
    // A value of the new row that can only be read after the write (preupdate_row.h).
    struct {
        struct preupdate_row *from; // NULL: there is none
        int64_t rowid;
        int column;
    } unread;
};

struct changes {
    struct change *queue;
    size_t first, n, cap;
    struct arena arena; // holds the rows in the queue
    struct change held; // the change for the tap that still lacks a value, if `unread` is set
    int failed;         // the error that kept the hook from noting a change, or 0
    bool is_muted;
    bool is_watched[]; // by table
};

// Only changes that were noted are taken, and a change has an old row, a new row, or both.
static bool changes_are_sound(const struct changes *ch)
{
    if (ch == NULL)
        return true;
    return ch->first <= ch->n && ch->n <= ch->cap &&
           (ch->n == 0 || ch->queue[ch->n - 1].old.type == VALUE_OBJECT ||
            ch->queue[ch->n - 1].row.type == VALUE_OBJECT);
}

// A materialized view may store a column of reals as ANY.
struct value changes_cell_value(struct value stored, const struct column *c, struct arena *a)
{
    struct value decoded;

    if (c->type == LOGICAL_REAL && stored.type == VALUE_INT)
        return value_float((double)stored.i);
    if (c->type == LOGICAL_BOOL && stored.type == VALUE_INT)
        return value_bool(stored.i != 0);
    if (column_has_micros(c) && stored.type == VALUE_INT)
        return cell_of_micros(stored.i, a);
    cell_decimal(&stored, c);
    if (c->type == LOGICAL_JSON && stored.type == VALUE_TEXT &&
        value_decode(FORMAT_JSON, stored.s, a, &decoded, NULL) == 0)
        return decoded.type == VALUE_NULL ? VALUE_OF_JSON_NULL : decoded;
    return stored;
}

struct value changes_row_value(const struct jobtable *t, const struct value *stored,
                               struct arena *a)
{
    if (stored == NULL)
        return VALUE_OF_MISSING;
    struct value_object *o = arena_alloc(a, sizeof *o);
    size_t n = (size_t)t->n_columns;

    *o = (struct value_object){.n = n,
                               .names = arena_alloc(a, n * sizeof *o->names),
                               .values = arena_alloc(a, n * sizeof *o->values)};
    for (size_t i = 0; i < n; i++) {
        struct value v = stored[i];

        if (v.type == VALUE_TEXT || v.type == VALUE_BYTES)
            v = value_of_words(v.type, (uintptr_t)arena_copy(a, v.s).p, v.s.n);
        o->names[i] = bytes_str(t->columns[i].name);
        o->values[i] = changes_cell_value(v, &t->columns[i], a);
    }
    return (struct value){.type = VALUE_OBJECT, .object = o};
}

static struct value column_value(struct changes *ch, const struct column *c, struct view_cell cell)
{
    return changes_cell_value(preupdate_row_value(cell, &ch->arena), c, &ch->arena);
}

static int read_row(const struct jobfile *jf, struct preupdate_row *w, enum row_side side,
                    struct change *c)
{
    const struct jobtable *t = &jf->ddl.tables[c->table];
    struct changes *ch = jf->changes;
    struct value_object *o = arena_alloc(&ch->arena, sizeof *o);
    size_t n = (size_t)t->n_columns;

    *o = (struct value_object){.n = n,
                               .names = arena_alloc(&ch->arena, n * sizeof *o->names),
                               .values = arena_alloc(&ch->arena, n * sizeof *o->values)};
    for (int i = 0; i < t->n_columns; i++) {
        struct view_cell cell;
        int rc;

        o->names[i] = bytes_str(t->columns[i].name);
        o->values[i] = VALUE_OF_NULL;
        if (t->columns[i].generated)
            continue;
        rc = preupdate_row_read(w, side, i, &cell);
        if (rc < 0 && rc != LEAT_EAGAIN)
            return rc;
        o->values[i] = rc == 0 ? column_value(ch, &t->columns[i], cell) : VALUE_OF_MISSING;
        if (rc == LEAT_EAGAIN) {
            c->unread.from = w;
            c->unread.rowid = w->rowids[NEW_ROW];
            c->unread.column = i;
        }
    }
    *(side == OLD_ROW ? &c->old : &c->row) = (struct value){.type = VALUE_OBJECT, .object = o};
    return 0;
}

// Reads the value that a change still lacks, if any.
static void complete(struct changes *ch, struct change *c)
{
    struct view_cell cell;

    if (c->unread.from == NULL)
        return;
    int i = c->unread.column;
    int rc = preupdate_row_read_written(c->unread.from, c->unread.rowid, i, &cell);
    if (rc < 0)
        ch->failed = rc;
    else
        c->row.object->values[i] = column_value(ch, &c->unread.from->table->columns[i], cell);
    c->unread.from = NULL;
}

static void complete_last(struct changes *ch)
{
    if (ch->n > 0)
        complete(ch, &ch->queue[ch->n - 1]);
}

static bool same_column(struct changes *ch, const struct change *c, int i)
{
    const struct value *x = &c->old.object->values[i], *y = &c->row.object->values[i];

    return x->type == y->type && value_same(x, y, &ch->arena);
}

static bool same_row(struct changes *ch, const struct jobtable *t, const struct change *c)
{
    if (c->old.type != VALUE_OBJECT || c->row.type != VALUE_OBJECT)
        return false;
    for (int i = 0; i < t->n_columns; i++)
        if (!same_column(ch, c, i))
            return false;
    return true;
}

static bool same_key(struct changes *ch, const struct jobtable *t, const struct change *c)
{
    for (int i = 0; i < t->n_pk; i++)
        if (!same_column(ch, c, t->pk[i]))
            return false;
    return true;
}

static struct change *queue_push(struct changes *ch)
{
    if (ch->n == ch->cap) {
        ch->cap = ch->cap ? ch->cap * 2 : 32;
        ch->queue = heap_realloc(ch->queue, ch->cap * sizeof *ch->queue);
    }
    return &ch->queue[ch->n++];
}

static void note_update(struct changes *ch, const struct jobtable *t, const struct change *c)
{
    if (same_row(ch, t, c))
        return;
    if (same_key(ch, t, c)) {
        *queue_push(ch) = *c;
    } else {
        struct change gone = *c, made = *c;

        gone.row = made.old = VALUE_OF_MISSING;
        gone.unread.from = NULL;
        *queue_push(ch) = gone;
        *queue_push(ch) = made;
    }
}

static int read_change(const struct jobfile *jf, struct preupdate_row *w, struct change *c)
{
    int rc = w->op != SQLITE_INSERT ? read_row(jf, w, OLD_ROW, c) : 0;

    if (rc == 0 && w->op != SQLITE_DELETE)
        rc = read_row(jf, w, NEW_ROW, c);
    return rc;
}

static struct change new_change(const struct jobfile *jf, int table)
{
    const int64_t *time = jf->tables.change_time;

    return (struct change){.table = table,
                           .stamped = jf->tables.stamps,
                           .time = time != NULL && !jf->tables.stamps ? *time : jf->tables.time};
}

void changes_add(struct jobfile *jf, int table, const struct value *old, const struct value *row)
{
    struct changes *ch = jf->changes;
    struct change c = new_change(jf, table);

    complete_last(ch);
    c.old = changes_row_value(&jf->ddl.tables[table], old, &ch->arena);
    c.row = changes_row_value(&jf->ddl.tables[table], row, &ch->arena);
    if (old != NULL || row != NULL) // changes_next drops it if the two are the same
        *queue_push(ch) = c;
}

void changes_mute(struct jobfile *jf, bool muted)
{
    if (jf->changes != NULL)
        jf->changes->is_muted = muted;
}

bool changes_is_watched(const struct jobfile *jf, int table)
{
    return jf->changes != NULL && jf->changes->is_watched[table];
}

static void changes_note(struct jobfile *jf, struct preupdate_row *w, int table)
{
    struct changes *ch = jf->changes;
    const struct jobtable *t = &jf->ddl.tables[table];
    struct change c = new_change(jf, table);

    if (ch->is_muted)
        return;
    complete_last(ch);
    int rc = read_change(jf, w, &c);
    if (rc < 0)
        ch->failed = rc;
    else if (w->op == SQLITE_UPDATE)
        note_update(ch, t, &c);
    else
        *queue_push(ch) = c;
    DEBUG_ASSERT(changes_are_sound(jf->changes));
}

static int watch_as(struct jobfile *jf, int table, enum hook_reader reader, hook_note_cb note,
                    struct err *e)
{
    int rc = computed_open(jf, table, e);

    if (rc < 0)
        return rc;
    if (jf->changes == NULL) {
        jf->changes = heap_zalloc(sizeof *jf->changes + (size_t)jf->ddl.n_tables);
        arena_init(&jf->changes->arena);
    }
    jf->changes->is_watched[table] |= reader == HOOK_CHANGES;
    hook_watch(jf, table, reader, note);
    return 0;
}

int changes_watch(struct tables *tables, int table, struct err *e)
{
    struct jobfile *jf = container_of(tables, struct jobfile, tables);

    if (jf->ddl.tables[table].view == NULL)
        return watch_as(jf, table, HOOK_CHANGES, changes_note, e);
    view_changes_watch(jf, table);
    return 0;
}

static struct value key_of(const struct jobtable *t, const struct value *row, struct arena *a)
{
    struct value_array *array = arena_alloc(a, sizeof *array);
    struct value *parts = arena_alloc(a, (size_t)t->n_pk * sizeof *parts);

    for (int i = 0; i < t->n_pk; i++)
        parts[i] = value_copy(&row->object->values[t->pk[i]], a);
    if (t->n_pk == 1)
        return parts[0];
    *array = (struct value_array){.n = (size_t)t->n_pk, .items = parts};
    return (struct value){.type = VALUE_ARRAY, .array = array};
}

int changes_next(struct tables *tables, struct arena *a, struct table_change *out, struct err *e)
{
    struct jobfile *jf = container_of(tables, struct jobfile, tables);
    struct changes *ch = jf->changes;
    struct change *c;

    if (ch == NULL)
        return 0;
    complete_last(ch);
    if (ch->failed == LEAT_EUNSUPPORTED)
        return err_set(e, ch->failed,
                       "SQLite %s cannot report the exact key of a changed row: declare the "
                       "columns of the primary key first, in its order",
                       sqlite3_libversion());
    if (ch->failed != 0)
        return err_set(e, ch->failed, "a row change could not be recorded");
    // An update that was completed later may have changed nothing.
    while (ch->first < ch->n &&
           same_row(ch, &jf->ddl.tables[ch->queue[ch->first].table], &ch->queue[ch->first]))
        ch->first++;
    if (ch->first == ch->n) {
        changes_forget(jf);
        return 0;
    }
    c = &ch->queue[ch->first++];
    *out = (struct table_change){
        .table = c->table, .old = c->old, .row = c->row, .stamped = c->stamped, .time = c->time};
    if (c->old.type == VALUE_OBJECT)
        out->old = value_copy_row(&c->old, a);
    if (c->row.type == VALUE_OBJECT)
        out->row = value_copy_row(&c->row, a);
    if (computed_fill(jf, c->table, &out->old, a, e) < 0 ||
        computed_fill(jf, c->table, &out->row, a, e) < 0)
        return err_wrap(e, LEAT_EIO, "computed columns of table %s", jf->ddl.tables[c->table].name);
    out->key =
        key_of(&jf->ddl.tables[c->table], value_is_nil(&out->row) ? &out->old : &out->row, a);
    DEBUG_ASSERT(changes_are_sound(jf->changes));
    return 1;
}

static void show_row(const struct jobtable *t, const struct value *row, struct arena *a)
{
    for (int i = 0; row->type == VALUE_OBJECT && i < t->n_columns; i++) {
        struct value *v = &row->object->values[i];
        if (t->columns[i].generated || cell_show(v, &t->columns[i], a, NULL) != 0)
            *v = VALUE_OF_MISSING;
    }
}

static void report_to_tap(struct jobfile *jf, const struct change *c)
{
    const struct jobtable *t = &jf->ddl.tables[c->table];
    struct arena *a = &jf->changes->arena;
    bool deleted = c->row.type != VALUE_OBJECT;
    int64_t due = INT64_MAX;

    if (t->ttl_column != NULL && !deleted) {
        const struct value *at = &c->row.object->values[t->ttl_column - t->columns];
        if (at->type != VALUE_INT || __builtin_add_overflow(at->i, t->ttl_ms, &due))
            due = INT64_MAX;
    }
    show_row(t, &c->old, a);
    show_row(t, &c->row, a);
    struct table_change told = {.table = c->table,
                                .old = c->old,
                                .row = c->row,
                                .key = key_of(t, deleted ? &c->old : &c->row, a)};
    jf->tables.tap->row(jf->tables.tap, &told, due);
}

void changes_flush_tap(struct jobfile *jf)
{
    struct changes *ch = jf->changes;

    if (ch == NULL || ch->held.unread.from == NULL)
        return;
    complete(ch, &ch->held);
    report_to_tap(jf, &ch->held);
}

static void tap_note(struct jobfile *jf, struct preupdate_row *w, int table)
{
    struct change c = {.table = table};

    changes_flush_tap(jf);
    if (read_change(jf, w, &c) != 0)
        return;
    if (c.unread.from != NULL)
        jf->changes->held = c;
    else
        report_to_tap(jf, &c);
}

int changes_tap(struct tables *tables, struct table_tap *tap, struct err *e)
{
    struct jobfile *jf = container_of(tables, struct jobfile, tables);
    int rc = 0;

    tables->tap = tap;
    if (jf->changes != NULL)
        jf->changes->held.unread.from = NULL;
    if (tap == NULL)
        hook_unwatch(jf, HOOK_TAP);
    for (int i = 0; tap != NULL && i < jf->ddl.n_tables && rc == 0; i++)
        rc = watch_as(jf, i, HOOK_TAP, tap_note, e);
    return rc;
}

size_t changes_mark(const struct jobfile *jf)
{
    return jf->changes != NULL ? jf->changes->n : 0;
}

void changes_undo(struct jobfile *jf, size_t mark)
{
    if (jf->changes == NULL)
        return;
    if (jf->changes->n > mark)
        jf->changes->n = mark;
    jf->changes->held.unread.from = NULL;
    DEBUG_ASSERT(changes_are_sound(jf->changes));
}

void changes_forget(struct jobfile *jf)
{
    if (jf->changes == NULL)
        return;
    jf->changes->first = jf->changes->n = 0;
    jf->changes->held.unread.from = NULL;
    jf->changes->failed = 0;
    arena_reset(&jf->changes->arena);
}

void changes_unload(struct jobfile *jf)
{
    computed_unload(jf);
    if (jf->changes == NULL)
        return;
    arena_deinit(&jf->changes->arena);
    heap_free(jf->changes->queue);
    heap_free(jf->changes);
    jf->changes = NULL;
}
