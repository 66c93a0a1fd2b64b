// SPDX-License-Identifier: Apache-2.0
//
// Speculative updates. SQLite rewrites each index that has a column in the SET list, whatever the
// values are. So an update omits the indexed columns that the previous row kept, under a guard:
//
//   UPDATE t SET n = ?3 WHERE id = ?1 AND _leat_unchanged(customer, ?2)
//
// The guard compares types and bytes, and finds out which columns this row keeps. If those are not
// the omitted ones, nothing is written, and the statement that omits the right ones runs next.
// While no row keeps an index, most updates use the full statement, which has no guard.
#include "projections/tables/row_update.h"

#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

#include "projections/tables/indexed_columns.h"
#include "projections/tables/rows.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/sql_text.h"

enum {
    STATEMENTS_MAX = 16,
    COMPARED_MAX = 60,  // a function has at most 127 arguments
    FUTILE_MAX = 8,     // after this many rows in sequence that keep no index,
    UNGUARDED_ROWS = 16 // this many are written without a guard
};

struct assignment {
    char *column, *value;
    bool is_constant;
    uint64_t bit; // the column, as in indexed_columns.h
};

struct update_statement {
    uint64_t omitted;
    struct db_stmt *s;
};

struct row_update {
    struct jobfile *jf;
    const char *name;
    const struct jobtable *table; // NULL unless the table is declared
    struct assignment *set;
    int n_set;
    char *where;
    struct db_stmt *full;
    struct update_statement guarded[STATEMENTS_MAX];
    int n_guarded;
    struct update_statement *current; // the statement that runs next; NULL: `full`
    int unguarded, futile;            // see UNGUARDED_ROWS and FUTILE_MAX

    int generation;                     // rows.index_generation when the next three fields were set
    uint64_t compared;                  // the columns that the guard compares
    uint64_t indexes[INDEXED_SETS_MAX]; // the assigned columns of each index that can be kept
    int n_indexes;

    bool is_retry;
    bool found;    // the guard has seen a row
    bool skipped;  // that row needs no write at all
    uint64_t kept; // the columns to omit for that row
};

struct row_update *row_update_new(struct jobfile *jf, const char *table)
{
    struct row_update *u = heap_zalloc(sizeof *u);

    u->jf = jf;
    u->name = table;
    u->table = fast_path("unchanged_indexes") ? rows_table_named(&jf->ddl, table) : NULL;
    u->generation = rows_of(jf)->index_generation - 1;
    u->unguarded = 1; // an update that is used once prepares one statement
    return u;
}

void row_update_set(struct row_update *u, const char *column, const char *value, bool is_constant)
{
    u->set = heap_realloc(u->set, (size_t)(u->n_set + 1) * sizeof *u->set);
    u->set[u->n_set++] =
        (struct assignment){heap_strdup(column), heap_strdup(value), is_constant, 0};
}

void row_update_set_parameter(struct row_update *u, const char *column, int parameter)
{
    char value[16];

    (void)snprintf(value, sizeof value, "?%d", parameter);
    row_update_set(u, column, value, true);
}

static int prepare(struct row_update *u, uint64_t omitted, struct db_stmt **out, struct err *e)
{
    struct buf sql = BUF_EMPTY;
    int n = 0;

    buf_append_str(&sql, "UPDATE OR ABORT ");
    sql_append_name(&sql, u->name);
    for (int i = 0; i < u->n_set; i++)
        if ((u->set[i].bit & omitted) == 0 || (n == 0 && i == u->n_set - 1)) {
            buf_append_str(&sql, n++ ? ", " : " SET ");
            sql_append_name(&sql, u->set[i].column);
            buf_printf(&sql, " = (%s)", u->set[i].value);
        }
    buf_append_str(&sql, u->where);
    n = 0;
    for (int i = 0; i < u->n_set; i++)
        if (u->set[i].bit & u->compared) {
            buf_append_str(&sql, n++ ? ", " : " AND _leat_unchanged(");
            sql_append_name(&sql, u->set[i].column);
            buf_printf(&sql, ", %s", u->set[i].value);
        }
    buf_append_str(&sql, n > 0 ? ")" : "");
    int rc = db_prepare(u->jf->db, buf_cstr(&sql), out, e);
    buf_deinit(&sql);
    return rc;
}

int row_update_prepare(struct row_update *u, const char *where, struct err *e)
{
    u->where = heap_strdup(where);
    return prepare(u, 0, &u->full, e);
}

static void forget_statements(struct row_update *u)
{
    while (u->n_guarded > 0)
        db_stmt_free(u->guarded[--u->n_guarded].s);
    u->current = NULL;
}

void row_update_free(struct row_update *u)
{
    if (u == NULL)
        return;
    forget_statements(u);
    db_stmt_free(u->full);
    for (int i = 0; i < u->n_set; i++) {
        heap_free(u->set[i].column);
        heap_free(u->set[i].value);
    }
    heap_free(u->set);
    heap_free(u->where);
    heap_free(u);
}

// --- the guard ---

static bool is_identical(sqlite3_value *x, sqlite3_value *y)
{
    int type = sqlite3_value_type(x);

    if (type != sqlite3_value_type(y))
        return fail_switch("update_ignores_types");
    if (type == SQLITE_NULL || type == SQLITE_INTEGER)
        return sqlite3_value_int64(x) == sqlite3_value_int64(y);
    if (type == SQLITE_FLOAT) // by bits, because of -0.0
        return value_float(sqlite3_value_double(x)).i == value_float(sqlite3_value_double(y)).i;
    const void *p = sqlite3_value_blob(x), *q = sqlite3_value_blob(y);
    int n = sqlite3_value_bytes(x);
    return n == sqlite3_value_bytes(y) && (n == 0 || (p && q && memcmp(p, q, (size_t)n) == 0));
}

static void guard(sqlite3_context *context, int n, sqlite3_value **values)
{
    struct row_update *u = rows_of(sqlite3_user_data(context))->updating;
    uint64_t same = 0;
    int n_same = 0;

    if (u == NULL)
        return;
    for (int i = 0, k = 0; k < n; i++) {
        if ((u->set[i].bit & u->compared) == 0)
            continue;
        if (is_identical(values[k], values[k + 1])) {
            same |= u->set[i].bit;
            n_same++;
        }
        k += 2;
    }
    u->found = true;
    u->skipped = n_same == u->n_set && u->jf->hooked == NULL;
    u->kept = 0;
    for (int i = 0; i < u->n_indexes; i++)
        if ((u->indexes[i] & ~same) == 0)
            u->kept |= u->indexes[i];
    sqlite3_result_int(context, u->kept == u->current->omitted && !u->skipped);
}

static int find_indexes(struct row_update *u, struct err *e)
{
    struct rows *rows = u->jf->rows;
    const struct indexed_columns *all;
    uint64_t assigned = 0, constant = 0;
    int rc = indexed_columns_get(u->jf, u->table, &all, e);

    if (rc != 0)
        return rc;
    if (!rows->has_guard)
        rc = sqlite3_create_function(db_handle(u->jf->db), "_leat_unchanged", -1,
                                     SQLITE_UTF8 | SQLITE_DIRECTONLY, u->jf, guard, NULL, NULL);
    if (rc != SQLITE_OK)
        return db_error(u->jf->db, rc, e);
    rows->has_guard = true;
    forget_statements(u);
    for (int i = 0; i < u->n_set; i++) {
        u->set[i].bit = indexed_columns_bit(u->table, u->set[i].column);
        constant |= i < COMPARED_MAX && u->set[i].is_constant ? u->set[i].bit : 0;
        constant &= ~(assigned & u->set[i].bit);
        assigned |= u->set[i].bit;
    }
    u->compared = 0;
    u->n_indexes = 0;
    for (int i = 0; i < all->n; i++) {
        uint64_t columns = all->sets[i] & assigned;

        if (columns != 0 && (columns & ~constant) == 0) {
            u->indexes[u->n_indexes++] = columns;
            u->compared |= columns;
        }
    }
    u->kept = u->compared;
    u->generation = rows->index_generation;
    return 0;
}

// --- running ---

// Selects the statement that omits u->kept, or the full one if there are too many.
static int choose(struct row_update *u, struct err *e)
{
    struct update_statement *s = u->guarded, *end = s + u->n_guarded;

    u->current = NULL;
    while (s < end && s->omitted != u->kept)
        s++;
    if (u->compared == 0 || s == u->guarded + STATEMENTS_MAX)
        return 0;
    if (s == end) {
        int rc = prepare(u, u->kept, &s->s, e);

        if (rc != 0)
            return rc;
        s->omitted = u->kept;
        u->n_guarded++;
    }
    u->current = s;
    return 0;
}

struct db_stmt *row_update_begin(struct row_update *u)
{
    u->jf->rows->updating = u;
    u->found = u->skipped = false;
    return u->current != NULL ? u->current->s : u->full;
}

// Chooses the statement for the next row, after a row was written.
static int adapt(struct row_update *u, struct err *e)
{
    if (u->current != NULL) {
        u->futile = u->kept != 0 ? 0 : u->futile + (u->futile < FUTILE_MAX);
        u->unguarded = u->futile == FUTILE_MAX ? UNGUARDED_ROWS : 0;
    } else if (u->n_guarded == STATEMENTS_MAX) {
        u->kept = u->guarded[0].omitted;
    }
    if (u->unguarded > 0) {
        u->unguarded--;
        u->current = NULL;
        return 0;
    }
    int rc = u->generation != u->jf->rows->index_generation ? find_indexes(u, e) : 0;
    return rc == 0 ? choose(u, e) : rc;
}

int row_update_end(struct row_update *u, int rc, struct err *e)
{
    bool was_retry = u->is_retry;

    u->jf->rows->updating = NULL;
    u->is_retry = false;
    if (rc != 0)
        return rc;
    if (u->skipped || db_changes(u->jf->db) > 0) {
        rc = u->table != NULL ? adapt(u, e) : 0;
        return rc == 0 ? 1 : rc;
    }
    if (!u->found)
        return 0;
    u->is_retry = true;
    u->current = NULL;
    rc = was_retry ? 0 : choose(u, e);
    return rc == 0 ? ROW_UPDATE_AGAIN : rc;
}
