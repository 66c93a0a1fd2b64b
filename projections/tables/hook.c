// SPDX-License-Identifier: Apache-2.0
//
// The hook is installed when the first table is watched, and costs each written row a comparison of
// table names. Nothing may be written inside the hook, and indexes may be half updated. So the
// readers only take notes.
#define SQLITE_ENABLE_PREUPDATE_HOOK
#include "projections/tables/hook.h"

#include <sqlite3.h>
#include <string.h>

#include "projections/views/compile/view_compile.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"

struct hook_table {
    hook_note_cb notes[HOOK_READERS]; // NULL for a reader that does not watch the table
    struct preupdate_row write;       // its table is NULL until somebody watches it
};

// Tests for an update of a view that readers cannot see, such as that of a group's row count.
static bool is_hidden_update(const struct jobtable *shown, struct preupdate_row *w)
{
    if (shown->view == NULL || w->op != SQLITE_UPDATE)
        return false;
    for (int i = 0; i < w->table->n_columns; i++) {
        struct view_cell was, is;

        if (i >= shown->n_columns && w->table->columns[i].pk == 0)
            continue;
        if (preupdate_row_read(w, OLD_ROW, i, &was) < 0 ||
            preupdate_row_read(w, NEW_ROW, i, &is) < 0 || !view_cell_same(&was, &is))
            return false;
    }
    return true;
}

static void before_update(void *arg, sqlite3 *h, int op, const char *db, const char *name,
                          sqlite3_int64 from, sqlite3_int64 to)
{
    struct jobfile *jf = arg;

    if (strcmp(db, "main") != 0)
        return;
    for (int i = 0; i < jf->ddl.n_tables; i++) {
        struct hook_table *t = &jf->hooked[i];
        if (t->write.table == NULL || strcmp(jf->ddl.tables[i].name, name) != 0)
            continue;
        t->write.h = h;
        t->write.op = op;
        t->write.rowids[OLD_ROW] = from;
        t->write.rowids[NEW_ROW] = to;
        bool is_hidden = is_hidden_update(&jf->ddl.tables[i], &t->write);
        for (int k = 0; k < HOOK_READERS; k++) // other views read the table as it is stored
            if (t->notes[k] != NULL && (!is_hidden || k == HOOK_VIEWS))
                t->notes[k](jf, &t->write, i);
        return;
    }
}

// A DELETE without WHERE that was prepared without a hook truncates its table and reports no row.
// Changing a flag of the connection makes SQLite prepare all statements again.
static void expire_statements(sqlite3 *h)
{
    int was = 0;

    (void)sqlite3_db_config(h, SQLITE_DBCONFIG_TRIGGER_EQP, -1, &was);
    (void)sqlite3_db_config(h, SQLITE_DBCONFIG_TRIGGER_EQP, !was, NULL);
    (void)sqlite3_db_config(h, SQLITE_DBCONFIG_TRIGGER_EQP, was, NULL);
}

void hook_watch(struct jobfile *jf, int table, enum hook_reader reader, hook_note_cb note)
{
    const struct jobtable *t = &jf->ddl.tables[table];

    if (jf->hooked == NULL) {
        jf->hooked = heap_zalloc((size_t)jf->ddl.n_tables * sizeof *jf->hooked);
        (void)sqlite3_preupdate_hook(db_handle(jf->db), before_update, jf);
        if (!fail_switch("hook_keeps_statements"))
            expire_statements(db_handle(jf->db));
    }
    jf->hooked[table].write.table = t->view != NULL ? t->view->table : t;
    jf->hooked[table].notes[reader] = note;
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
    for (int t = 0; jf->hooked != NULL && t < jf->ddl.n_tables; t++)
        preupdate_row_deinit(&jf->hooked[t].write);
    heap_free(jf->hooked);
    jf->hooked = NULL;
}
