// SPDX-License-Identifier: Apache-2.0
#include "projections/tables/bulk_insert.h"

#include "projections/tables/cell.h"
#include "runtime/base/heap.h"
#include "runtime/base/sql_text.h"

enum { INSERT_ROWS = LEAT_TESTING ? 3 : 32, INSERT_BYTES = 256 * 1024 };

struct bulk_insert {
    struct db *db;
    char *head;
    struct db_stmt *one, *many;
    int n_columns, n_rows;
    struct arena strings;
    struct value values[];
};

struct bulk_insert *bulk_insert_new(struct db *db, const char *head, int n_columns)
{
    struct bulk_insert *b =
        heap_zalloc(sizeof *b + INSERT_ROWS * (size_t)n_columns * sizeof *b->values);

    b->db = db;
    b->head = heap_strdup(head);
    b->n_columns = n_columns;
    return b;
}

struct bulk_insert *bulk_insert_into(struct db *db, const struct jobtable *t)
{
    struct buf sql = BUF_EMPTY;

    buf_append_str(&sql, "INSERT OR FAIL INTO ");
    sql_append_name(&sql, t->name);
    for (int i = 0; i < t->n_columns; i++) {
        buf_append_str(&sql, i ? ", " : " (");
        sql_append_name(&sql, t->columns[i].name);
    }
    buf_append_str(&sql, ")");
    struct bulk_insert *b = bulk_insert_new(db, buf_cstr(&sql), t->n_columns);
    buf_deinit(&sql);
    return b;
}

void bulk_insert_free(struct bulk_insert *b)
{
    if (b == NULL)
        return;
    db_stmt_free(b->one);
    db_stmt_free(b->many);
    arena_deinit(&b->strings);
    heap_free(b->head);
    heap_free(b);
}

static int prepare(const struct bulk_insert *b, int n_rows, struct db_stmt **out, struct err *e)
{
    struct buf sql = BUF_EMPTY;

    buf_append_str(&sql, b->head);
    for (int row = 0; row < n_rows; row++) {
        buf_append_str(&sql, row ? ", (" : " VALUES (");
        for (int i = 0; i < b->n_columns; i++)
            buf_append_str(&sql, i < b->n_columns - 1 ? "?, " : "?)");
    }
    int rc = db_prepare(b->db, buf_cstr(&sql), out, e);
    buf_deinit(&sql);
    return rc;
}

int bulk_insert_drain(struct bulk_insert *b, int rc, struct err *e)
{
    if (b == NULL || b->n_rows == 0)
        return rc;
    int n_rows = b->n_rows == INSERT_ROWS ? INSERT_ROWS : 1;
    struct db_stmt **s = n_rows > 1 ? &b->many : &b->one;

    if (rc == 0 && *s == NULL)
        rc = prepare(b, n_rows, s, e);
    for (int row = 0; row < b->n_rows && rc == 0; row += n_rows) {
        for (int i = 0; i < n_rows * b->n_columns; i++)
            cell_bind_stored(*s, i + 1, &b->values[row * b->n_columns + i]);
        rc = db_run(*s, e);
    }
    b->n_rows = 0;
    arena_reset(&b->strings);
    return rc;
}

int bulk_insert_add(struct bulk_insert *b, const struct value *row, struct err *e)
{
    int first = b->n_rows++ * b->n_columns;

    for (int i = 0; i < b->n_columns; i++)
        b->values[first + i] = value_copy(&row[i], &b->strings);
    bool is_full = b->n_rows == INSERT_ROWS || b->strings.used > INSERT_BYTES;
    return is_full ? bulk_insert_drain(b, 0, e) : 0;
}
