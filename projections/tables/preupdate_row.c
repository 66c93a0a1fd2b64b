// SPDX-License-Identifier: Apache-2.0
//
// A compatibility layer over sqlite3_preupdate_old and sqlite3_preupdate_new.
//
// A column has an index in its table and a position in the stored record. The two differ after a
// virtual column, and in a WITHOUT ROWID table, whose records begin with the key. Older versions of
// SQLite confuse them, and treat a value as if it belonged to the column whose index is its
// position:
//
//   if that column is         then                                     remedy
//   REAL                      an old integer becomes a float           convert back, or select it
//   the INTEGER PRIMARY KEY   the value is replaced with the rowid     select it
//   one with a default        an added column may get that default     select it
//
// The oldest also report NULL for a column that was added after the row was written. The old row is
// still in the table while the hook runs, so any doubtful value is selected by key.
//
// That leaves the key itself, since a float above 2^53 stands for several rows. The affected
// versions decode the record into an array, and convert an element only when it is requested. So
// such a key column is never requested, but addressed from a neighboring element. A probe finds out
// whether the library has these faults, and checks the addressing before it is used.
#define SQLITE_ENABLE_PREUPDATE_HOOK
#include "projections/tables/preupdate_row.h"

#include <math.h>
#include <pthread.h>
#include <string.h>
#include <strings.h>

#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/base/sql_text.h"

// A column as the file has it. The file may have columns that the job has not declared.
struct stored_column {
    int storage;  // SQLITE_INTEGER, SQLITE_FLOAT, SQLITE_TEXT or SQLITE_BLOB; 0 for ANY
    int ordinal;  // the number of earlier columns that are not virtual
    int position; // the position in the record
    bool is_virtual, has_default;
    bool in_key;    // the column is the rowid, or in the key of a WITHOUT ROWID table
    bool realified; // SQLite converts its old integers to floats
    const char *name;
    sqlite3_stmt *select;    // selects the column by key; NULL until it is needed
    sqlite3_value *selected; // the last result of `select`
};

struct row_layout {
    struct stored_column *columns;
    size_t n, cap;
    int *declared;   // for each column of the jobtable, its index in `columns`
    int neighbor;    // the column from which realified key columns are addressed, or -1
    int last_key;    // the highest index of a key column in a WITHOUT ROWID table
    struct buf from; // the rest of a SELECT of one row; column i of the key is parameter i + 1
    struct arena arena;
};

// --- probing the library ---

static struct {
    int rc;               // the SQLite code of the probe
    bool counts_virtual;  // the hook's column numbers include virtual columns
    bool realifies;       // old values get the affinity of the column at their position
    ptrdiff_t value_size; // the distance between the values of an old row; 0: not verified
} library;

static sqlite3_value *value_at(sqlite3_value *v, ptrdiff_t offset)
{
    return (sqlite3_value *)((char *)v + offset);
}

static void on_probe_write(void *arg, sqlite3 *h, int op, const char *db, const char *table,
                           sqlite3_int64 from, sqlite3_int64 to)
{
    sqlite3_value *v[3];

    (void)arg, (void)db, (void)from, (void)to;
    if (strcmp(table, "numbered") == 0)
        library.counts_virtual =
            sqlite3_preupdate_new(h, 2, v) == SQLITE_OK && sqlite3_value_int(v[0]) == 7;
    if (op != SQLITE_DELETE)
        return;
    if (!library.realifies) { // the first of two rows
        library.realifies =
            sqlite3_preupdate_old(h, 3, v) != SQLITE_OK || sqlite3_value_type(v[0]) == SQLITE_FLOAT;
        return;
    }
    for (int i = 0; i < 3; i++)
        if (sqlite3_preupdate_old(h, i, &v[i]) != SQLITE_OK)
            return;
    ptrdiff_t size = (intptr_t)v[1] - (intptr_t)v[0];
    if (value_at(v[1], size) == v[2] && sqlite3_value_int64(value_at(v[0], -size)) == INT64_MAX - 1)
        library.value_size = size;
}

static void probe_library(void)
{
    sqlite3 *h = NULL;

    library.rc = sqlite3_open(":memory:", &h);
    if (library.rc == SQLITE_OK) {
        (void)sqlite3_preupdate_hook(h, on_probe_write, NULL);
        library.rc = sqlite3_exec(h,
                                  "CREATE TABLE numbered (a, v AS (a), b);"
                                  "INSERT INTO numbered VALUES (1, 7);"
                                  "CREATE TABLE keyed (r REAL, a, b, k PRIMARY KEY) WITHOUT ROWID;"
                                  "INSERT INTO keyed (k) VALUES (1), (9223372036854775806);"
                                  "DELETE FROM keyed WHERE k = 1; DELETE FROM keyed WHERE k > 1",
                                  NULL, NULL, NULL);
    }
    (void)sqlite3_close(h);
}

// --- the layout of a table ---

static const char *text_of(sqlite3_stmt *s, int i)
{
    const char *text = (const char *)sqlite3_column_text(s, i);

    return text != NULL ? text : "";
}

static const char columns_sql[] =
    "SELECT name, CASE upper(type) WHEN 'ANY' THEN 0 WHEN '' THEN 0 WHEN 'REAL' THEN 2"
    " WHEN 'TEXT' THEN 3 WHEN 'BLOB' THEN 4 ELSE 1 END, hidden = 2, dflt_value NOTNULL,"
    " pk AND NOT EXISTS (SELECT 1 FROM pragma_index_list(?1, 'main') WHERE origin = 'pk')"
    " FROM pragma_table_xinfo(?1, 'main')";

static void add_column(struct row_layout *l, sqlite3_stmt *s)
{
    struct stored_column c = {.name = arena_strdup(&l->arena, text_of(s, 0)),
                              .storage = sqlite3_column_int(s, 1),
                              .is_virtual = sqlite3_column_int(s, 2),
                              .has_default = sqlite3_column_int(s, 3),
                              .in_key = sqlite3_column_int(s, 4)};

    if (l->n > 0)
        c.ordinal = l->columns[l->n - 1].ordinal + !l->columns[l->n - 1].is_virtual;
    ARRAY_PUSH(l->columns, l->n, l->cap, c);
}

static const char record_sql[] =
    "SELECT x.cid, x.seqno, x.key, x.coll, i.name FROM pragma_index_list(?1, 'main') i,"
    " pragma_index_xinfo(i.name, 'main') x WHERE i.origin = 'pk'";

// Adds a field of a WITHOUT ROWID table's record. The SELECT names the primary key's index, because
// the other indexes may have lost the old row already.
static void add_field(struct row_layout *l, sqlite3_stmt *s)
{
    int i = sqlite3_column_int(s, 0), position = sqlite3_column_int(s, 1);
    struct stored_column *c = &l->columns[i];

    if (!c->in_key) { // a key may repeat a column with another collation
        c->position = position;
        c->in_key = sqlite3_column_int(s, 2);
        c->realified = library.realifies && l->columns[position].storage == SQLITE_FLOAT &&
                       (c->storage == SQLITE_INTEGER || c->storage == 0);
    }
    // A column after the key may have been added later. If a record lacks it, SQLite returns NULL,
    // or the default or expression of the column at its position, and neither is in the array.
    bool is_recognizable = !l->columns[position].has_default && !l->columns[position].is_virtual;
    if (l->neighbor < 0 && (c->in_key ? !c->realified : i < l->last_key || is_recognizable))
        l->neighbor = i;
    if (!c->in_key)
        return;
    l->last_key = i > l->last_key ? i : l->last_key;
    if (position == 0) {
        buf_append_str(&l->from, " INDEXED BY ");
        sql_append_name(&l->from, text_of(s, 4));
    }
    buf_append_str(&l->from, position == 0 ? " WHERE " : " AND ");
    sql_append_name(&l->from, c->name);
    buf_printf(&l->from, " = ?%d COLLATE ", i + 1);
    sql_append_name(&l->from, text_of(s, 3));
}

static int read_schema(struct preupdate_row *w, const char *sql,
                       void (*add)(struct row_layout *, sqlite3_stmt *))
{
    sqlite3_stmt *s = NULL;
    int rc = sqlite3_prepare_v2(w->h, sql, -1, &s, NULL);

    if (rc == SQLITE_OK)
        rc = sqlite3_bind_text(s, 1, w->table->name, -1, SQLITE_STATIC);
    if (rc == SQLITE_OK)
        while ((rc = sqlite3_step(s)) == SQLITE_ROW)
            add(w->layout, s);
    (void)sqlite3_finalize(s);
    return db_code(rc);
}

static int column_named(const struct row_layout *l, const char *name)
{
    for (size_t i = 0; i < l->n; i++)
        if (strcasecmp(l->columns[i].name, name) == 0)
            return (int)i;
    return -1;
}

// Returns a name for the rowid. An INTEGER PRIMARY KEY DESC is not one.
static const char *rowid_name(const struct row_layout *l)
{
    for (size_t i = 0; i < l->n; i++)
        if (l->columns[i].in_key)
            return l->columns[i].name;
    return column_named(l, "rowid") < 0 ? "rowid" : column_named(l, "oid") < 0 ? "oid" : "_rowid_";
}

static int load_layout(struct preupdate_row *w)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct row_layout *l = w->layout = heap_zalloc(sizeof *l);

    (void)pthread_once(&once, probe_library);
    l->neighbor = -1;
    l->declared = arena_alloc(&l->arena, (size_t)w->table->n_columns * sizeof *l->declared);
    buf_append_str(&l->from, "FROM main.");
    sql_append_name(&l->from, w->table->name);
    int rc = db_code(library.rc);
    if (rc == 0)
        rc = read_schema(w, columns_sql, add_column);
    if (rc == 0 && w->table->bare) {
        rc = read_schema(w, record_sql, add_field);
    } else if (rc == 0) {
        buf_append_str(&l->from, " NOT INDEXED WHERE ");
        sql_append_name(&l->from, rowid_name(l));
        buf_append_str(&l->from, " = ?1");
    }
    for (int i = 0; i < w->table->n_columns && rc == 0; i++) {
        l->declared[i] = column_named(l, w->table->columns[i].name);
        rc = l->declared[i] < 0 ? LEAT_ECORRUPT : 0;
    }
    if (rc < 0)
        preupdate_row_deinit(w);
    return rc;
}

void preupdate_row_deinit(struct preupdate_row *w)
{
    struct row_layout *l = w->layout;

    if (l == NULL)
        return;
    for (size_t i = 0; i < l->n; i++) {
        (void)sqlite3_finalize(l->columns[i].select);
        sqlite3_value_free(l->columns[i].selected);
    }
    buf_deinit(&l->from);
    arena_deinit(&l->arena);
    heap_free(l->columns);
    heap_free(l);
    w->layout = NULL;
}

// --- reading ---

// Reads an old value as the hook reports it. Returns false unless it is known to be exact.
static bool read_reported(const struct preupdate_row *w, int i, struct view_cell *out)
{
    const struct stored_column *c = &w->layout->columns[i];
    sqlite3_value *v;

    if (sqlite3_preupdate_old(w->h, i, &v) != SQLITE_OK)
        return false;
    *out = view_cell_of(v);
    if (out->type == SQLITE_NULL)
        return !c->has_default;
    if (!c->realified || out->type != SQLITE_FLOAT || out->f != trunc(out->f))
        return true;
    if (c->storage != SQLITE_INTEGER || fabs(out->f) >= 0x1p53)
        return false;
    *out = VIEW_CELL_INT((int64_t)out->f);
    return true;
}

// Reads a key column of a WITHOUT ROWID table's old row. Returns 1 for a whole float that may be
// stored as the equal integer, which is enough to select the row.
static int read_old_key(const struct preupdate_row *w, int i, struct view_cell *out)
{
    const struct row_layout *l = w->layout;
    const struct stored_column *c = &l->columns[i];
    sqlite3_value *v;

    if (c->realified && l->neighbor >= 0 && library.value_size != 0 &&
        sqlite3_preupdate_old(w->h, l->neighbor, &v) == SQLITE_OK &&
        (l->neighbor <= l->last_key || sqlite3_value_type(v) != SQLITE_NULL)) {
        int distance = c->position - l->columns[l->neighbor].position;

        *out = view_cell_of(value_at(v, distance * library.value_size));
        return 0;
    }
    out->type = SQLITE_NULL;
    if (read_reported(w, i, out))
        return 0;
    bool is_equal = out->type == SQLITE_FLOAT && (fabs(out->f) < 0x1p53 || fabs(out->f) > 0x1p63);
    return is_equal ? 1 : LEAT_EUNSUPPORTED;
}

// Selects a column of the row with that rowid or, in a WITHOUT ROWID table, with the old key.
static int select_column(struct preupdate_row *w, int64_t rowid, struct stored_column *c,
                         struct view_cell *out)
{
    struct row_layout *l = w->layout;
    int rc = 0;

    if (c->select == NULL) {
        char *sql = sqlite3_mprintf("SELECT \"%w\" %s", c->name, buf_cstr(&l->from));

        rc = sql ? db_code(sqlite3_prepare_v2(w->h, sql, -1, &c->select, NULL)) : LEAT_ENOMEM;
        sqlite3_free(sql);
    }
    if (rc == 0 && !w->table->bare)
        view_cell_bind(c->select, 1, &VIEW_CELL_INT(rowid));
    for (int i = 0; rc >= 0 && w->table->bare && i < (int)l->n; i++)
        if (l->columns[i].in_key && (rc = read_old_key(w, i, out)) >= 0)
            view_cell_bind(c->select, i + 1, out);
    if (rc < 0)
        return rc;
    rc = sqlite3_step(c->select);
    sqlite3_value_free(c->selected);
    c->selected = rc == SQLITE_ROW ? sqlite3_value_dup(sqlite3_column_value(c->select, 0)) : NULL;
    (void)sqlite3_reset(c->select);
    if (c->selected == NULL)
        return rc == SQLITE_ROW ? LEAT_ENOMEM : rc == SQLITE_DONE ? LEAT_EIO : db_code(rc);
    *out = view_cell_of(c->selected);
    return 0;
}

static int read_old(struct preupdate_row *w, int i, struct view_cell *out)
{
    struct stored_column *c = &w->layout->columns[i];
    bool misplaced = c->ordinal != i && (library.realifies || !library.counts_virtual);

    if (c->in_key) {
        int rc = read_old_key(w, i, out);

        if (rc <= 0)
            return rc;
    } else if (!c->is_virtual && !misplaced && read_reported(w, i, out)) {
        return 0;
    }
    return select_column(w, w->rowids[OLD_ROW], c, out);
}

static int read_new(const struct preupdate_row *w, int i, struct view_cell *out)
{
    const struct stored_column *columns = w->layout->columns;
    bool by_index = library.counts_virtual || (w->table->bare && w->op == SQLITE_INSERT);
    int number = by_index ? i : columns[i].ordinal;
    sqlite3_value *v;

    if (columns[i].is_virtual || (!w->table->bare && columns[number].in_key))
        return LEAT_EAGAIN;
    int rc = sqlite3_preupdate_new(w->h, number, &v);
    if (rc != SQLITE_OK)
        return rc == SQLITE_NOMEM ? LEAT_ENOMEM : LEAT_EIO;
    *out = view_cell_of(v);
    return 0;
}

int preupdate_row_read(struct preupdate_row *w, enum row_side side, int column,
                       struct view_cell *out)
{
    ASSERT(w->op != (side == OLD_ROW ? SQLITE_INSERT : SQLITE_DELETE));
    int rc = w->layout == NULL ? load_layout(w) : 0;
    if (rc < 0)
        return rc;
    int i = w->layout->declared[column];
    const struct stored_column *c = &w->layout->columns[i];
    if (c->in_key && !w->table->bare)
        *out = VIEW_CELL_INT(w->rowids[side]);
    else
        rc = side == OLD_ROW ? read_old(w, i, out) : read_new(w, i, out);
    if (rc == 0 && c->storage == SQLITE_FLOAT && out->type == SQLITE_INTEGER)
        *out = VIEW_CELL_FLOAT((double)out->i); // records hold whole floats as integers
    return rc;
}

int preupdate_row_read_written(struct preupdate_row *w, int64_t rowid, int column,
                               struct view_cell *out)
{
    ASSERT(w->layout != NULL && !w->table->bare);
    return select_column(w, rowid, &w->layout->columns[w->layout->declared[column]], out);
}

struct value preupdate_row_value(struct view_cell cell, struct arena *a)
{
    if (cell.type == SQLITE_NULL)
        return VALUE_OF_NULL;
    if (cell.type == SQLITE_INTEGER)
        return value_int(cell.i);
    if (cell.type == SQLITE_FLOAT)
        return value_float(cell.f);
    return (struct value){.type = cell.type == SQLITE_TEXT ? VALUE_TEXT : VALUE_BYTES,
                          .s = arena_copy(a, bytes_of(cell.p, cell.n))};
}
