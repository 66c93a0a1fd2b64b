// SPDX-License-Identifier: Apache-2.0
//
// Length-prefixed encoding. A list is a sequence of frames, one for each key. A key is a sequence
// of columns, each a byte with SQLite's type and then a frame with the value.
#include "projections/views/live/view_key_list.h"

#include <sqlite3.h>
#include <string.h>

#include "projections/views/view_rows.h"
#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_stmt_handle.h"

size_t view_key_begin(struct buf *list)
{
    uint32_t length = 0;

    buf_append(list, &length, sizeof length);
    return list->n;
}

void view_key_end(struct buf *list, size_t start)
{
    uint32_t length = (uint32_t)(list->n - start);

    memcpy(list->p + start - sizeof length, &length, sizeof length);
}

bool view_key_next(struct bytes *list, struct bytes *key)
{
    uint32_t length;

    if (list->n == 0)
        return false;
    memcpy(&length, list->p, sizeof length);
    *key = bytes_of(list->p + sizeof length, length);
    *list = bytes_of(key->p + length, list->n - sizeof length - length);
    return true;
}

static void put_column(struct buf *list, int type, const void *value, size_t n)
{
    buf_append_byte(list, (uint8_t)type);
    size_t start = view_key_begin(list);
    if (n > 0)
        buf_append(list, value, n);
    view_key_end(list, start);
}

static void put_integer(struct buf *list, int64_t i)
{
    put_column(list, SQLITE_INTEGER, &i, sizeof i);
}

void view_key_put(struct buf *list, const struct view_cell *column)
{
    int type = (int)column->type;
    int64_t whole;

    if (type == SQLITE_INTEGER)
        put_integer(list, column->i);
    else if (type == SQLITE_FLOAT && view_float_to_int(column->f, &whole))
        put_integer(list, whole);
    else if (type == SQLITE_FLOAT)
        put_column(list, type, &column->f, sizeof column->f);
    else
        put_column(list, type, column->p, column->n);
}

void view_key_put_row(struct buf *list, struct db_stmt *s, int first)
{
    size_t start = view_key_begin(list);

    for (int i = first; i < db_column_count(s); i++) {
        struct view_cell cell = view_cell_of(sqlite3_column_value(db_stmt_handle(s), i));

        view_key_put(list, &cell);
    }
    view_key_end(list, start);
}

// --- sets ---

void view_key_set_init(struct view_key_set *set)
{
    *set = (struct view_key_set){0};
    hashmap_init(&set->members, (uintptr_t)set);
}

void view_key_set_deinit(struct view_key_set *set)
{
    hashmap_deinit(&set->members);
    heap_free(set->keys);
}

size_t view_key_set_add(struct view_key_set *set, struct bytes list)
{
    size_t known = 0;
    struct bytes key;

    while (view_key_next(&list, &key)) {
        if (hashmap_put(&set->members, key, set) != NULL)
            known++;
        else
            ARRAY_PUSH(set->keys, set->n, set->cap, key);
    }
    return known;
}

static void return_column(sqlite3_context *c, int type, struct bytes value)
{
    int64_t i;
    double f;

    if (type == SQLITE_INTEGER) {
        memcpy(&i, value.p, sizeof i);
        sqlite3_result_int64(c, i);
    } else if (type == SQLITE_FLOAT) {
        memcpy(&f, value.p, sizeof f);
        sqlite3_result_double(c, f);
    } else if (type == SQLITE_TEXT) {
        sqlite3_result_text(c, (const char *)value.p, (int)value.n, SQLITE_STATIC);
    } else if (type == SQLITE_BLOB) {
        sqlite3_result_blob(c, value.p, (int)value.n, SQLITE_STATIC);
    }
}

static void key_function(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    const struct view_key_set *set = *(const struct view_key_set **)sqlite3_user_data(c);
    uint64_t i = (uint64_t)sqlite3_value_int64(argv[0]);
    int wanted = sqlite3_value_int(argv[1]);

    (void)argc;
    if (set == NULL || i >= set->n)
        return;
    struct bytes rest = set->keys[i], value;
    for (int k = 0; rest.n > 0; k++) {
        int type = rest.p[0];

        rest = bytes_of(rest.p + 1, rest.n - 1);
        if (view_key_next(&rest, &value) && k == wanted)
            return_column(c, type, value);
    }
}

int view_key_function_install(struct db *db, const struct view_key_set **current, struct err *e)
{
    int rc = sqlite3_create_function(db_handle(db), VIEW_KEY_FUNCTION, 2, SQLITE_UTF8, current,
                                     key_function, NULL, NULL);

    return rc == SQLITE_OK ? 0 : err_set(e, LEAT_ESQL, "%s", sqlite3_errstr(rc));
}
