// SPDX-License-Identifier: Apache-2.0
//
// The hook is installed when the first table is watched, and costs each written row a comparison of
// table names. Nothing may be written inside the hook, and indexes may be half updated. So the
// readers only take notes, and the defaults of columns are computed beforehand.
#include "projections/tables/hook.h"

#define SQLITE_ENABLE_PREUPDATE_HOOK
#include <sqlite3.h>
#include <string.h>

#include "runtime/base/heap.h"

struct hook_table {
    hook_note_cb notes[HOOK_READERS]; // NULL for a reader that does not watch the table
    sqlite3_value **defaults; // each column's default or NULL; NULL while nobody watches the table
    int64_t rowids[2];        // the old and the new rowid of the write that is being reported
};

struct value hook_value(sqlite3_value *v, struct arena *a)
{
    struct bytes s;

    switch (sqlite3_value_type(v)) {
    case SQLITE_INTEGER:
        return value_int(sqlite3_value_int64(v));
    case SQLITE_FLOAT:
        return value_float(sqlite3_value_double(v));
    case SQLITE_TEXT:
        s.p = (const uint8_t *)sqlite3_value_text(v);
        s.n = (size_t)sqlite3_value_bytes(v);
        return value_text(arena_copy(a, s));
    case SQLITE_BLOB:
        s.p = sqlite3_value_blob(v);
        s.n = (size_t)sqlite3_value_bytes(v);
        return (struct value){.type = VALUE_BYTES, .s = arena_copy(a, s)};
    default:
        return VALUE_OF_NULL;
    }
}

static void before_update(void *arg, sqlite3 *h, int op, const char *db, const char *name,
                          sqlite3_int64 from, sqlite3_int64 to)
{
    struct jobfile *jf = arg;

    if (strcmp(db, "main") != 0)
        return;
    for (int i = 0; i < jf->ddl.n_tables; i++) {
        struct hook_table *t = &jf->hooked[i];
        if (t->defaults == NULL || strcmp(jf->ddl.tables[i].name, name) != 0)
            continue;
        t->rowids[0] = from;
        t->rowids[1] = to;
        for (int k = 0; k < HOOK_READERS; k++)
            if (t->notes[k] != NULL)
                t->notes[k](jf, h, op, i);
        return;
    }
}

int64_t hook_rowid(const struct jobfile *jf, int table, bool is_new)
{
    return jf->hooked[table].rowids[is_new];
}

// --- columns that old rows do not have ---

// What SQLite hands out for a column that is not there: one value for all. Any statement has it
// after its last column.
static const sqlite3_value *not_there(const struct jobfile *jf)
{
    struct sqlite3_stmt *s = NULL;
    const sqlite3_value *v = NULL;

    if (sqlite3_prepare_v2(db_handle(jf->db), "SELECT 1", -1, &s, NULL) == SQLITE_OK &&
        sqlite3_step(s) == SQLITE_ROW)
        v = sqlite3_column_value(s, 1);
    sqlite3_finalize(s);
    return v;
}

static sqlite3_value *default_of(const struct jobfile *jf, const struct column *c)
{
    struct buf sql = BUF_EMPTY;
    struct sqlite3_stmt *s = NULL;
    sqlite3_value *v = NULL;

    if (c->fallback == NULL)
        return NULL;
    buf_printf(&sql, "SELECT %s", c->fallback);
    if (sqlite3_prepare_v2(db_handle(jf->db), buf_cstr(&sql), -1, &s, NULL) == SQLITE_OK &&
        sqlite3_step(s) == SQLITE_ROW)
        v = sqlite3_value_dup(sqlite3_column_value(s, 0));
    sqlite3_finalize(s);
    buf_deinit(&sql);
    return v;
}

static void find_defaults(struct jobfile *jf, int table)
{
    const struct jobtable *t = &jf->ddl.tables[table];
    struct hook_table *d = &jf->hooked[table];

    if (d->defaults != NULL)
        return;
    d->defaults = heap_zalloc((size_t)t->n_columns * sizeof *d->defaults);
    for (int i = 0; i < t->n_columns; i++)
        d->defaults[i] = default_of(jf, &t->columns[i]);
}

int hook_old(const struct jobfile *jf, sqlite3 *h, int table, int i, int place, sqlite3_value **out)
{
    int rc = sqlite3_preupdate_old(h, place, out);

    if (rc == SQLITE_OK && *out == jf->not_there && jf->hooked[table].defaults[i] != NULL)
        *out = jf->hooked[table].defaults[i];
    return rc;
}

// --- on and off ---

void hook_watch(struct jobfile *jf, int table, enum hook_reader reader, hook_note_cb note)
{
    if (jf->hooked == NULL) {
        jf->hooked = heap_zalloc((size_t)jf->ddl.n_tables * sizeof *jf->hooked);
        jf->not_there = not_there(jf);
        (void)sqlite3_preupdate_hook(db_handle(jf->db), before_update, jf);
    }
    find_defaults(jf, table);
    jf->hooked[table].notes[reader] = note;
}

bool hook_is_watched(const struct jobfile *jf, int table)
{
    for (int k = 0; jf->hooked != NULL && k < HOOK_READERS; k++)
        if (k != HOOK_MIRROR && k != HOOK_VIEWS && jf->hooked[table].notes[k] != NULL)
            return true;
    return false;
}

void hook_unwatch(struct jobfile *jf, enum hook_reader reader)
{
    bool watched = false;

    for (int t = 0; jf->hooked != NULL && t < jf->ddl.n_tables; t++) {
        jf->hooked[t].notes[reader] = NULL;
        for (int k = 0; k < HOOK_READERS; k++)
            watched = watched || jf->hooked[t].notes[k] != NULL;
    }
    if (!watched)
        hook_unload(jf);
}

void hook_unload(struct jobfile *jf)
{
    if (jf->hooked != NULL)
        (void)sqlite3_preupdate_hook(db_handle(jf->db), NULL, NULL);
    for (int t = 0; jf->hooked != NULL && t < jf->ddl.n_tables; t++) {
        for (int i = 0; jf->hooked[t].defaults != NULL && i < jf->ddl.tables[t].n_columns; i++)
            sqlite3_value_free(jf->hooked[t].defaults[i]);
        heap_free(jf->hooked[t].defaults);
    }
    heap_free(jf->hooked);
    jf->hooked = NULL;
}
