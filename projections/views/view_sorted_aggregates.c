// SPDX-License-Identifier: Apache-2.0
#include "projections/views/view_sorted_aggregates.h"

#include <math.h>
#include <stdlib.h>

#include "projections/views/view_stage.h"
#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_library_probe.h"

enum sorted_kind { SORTED_ARRAY, SORTED_OBJECT, SORTED_CONCAT };

struct sorted_function {
    const char *name;
    enum sorted_kind kind;
    bool distinct;
};

struct element {
    struct view_cell *cells; // the sort keys; then, for DISTINCT, the value
    int n_keys;
    struct bytes separator, text;
};

struct sorted_state {
    struct arena arena;
    struct element *elements;
    size_t n, cap;
    size_t bytes; // the length of all texts
    struct buf text;
};

void view_append_json_string(struct buf *out, struct bytes text)
{
    static const char escapes[0x20] = {
        ['\b'] = 'b', ['\t'] = 't', ['\n'] = 'n', ['\f'] = 'f', ['\r'] = 'r'};

    buf_append_byte(out, '"');
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];

        if (c == '"' || c == '\\')
            buf_printf(out, "\\%c", c);
        else if (c >= 0x20)
            buf_append_byte(out, c);
        else if (escapes[c] != 0)
            buf_printf(out, "\\%c", escapes[c]);
        else
            buf_printf(out, "\\u%04x", c);
    }
    buf_append_byte(out, '"');
}

static struct bytes text_of(sqlite3_value *v)
{
    const uint8_t *p = sqlite3_value_text(v);

    return p != NULL ? bytes_of(p, (size_t)sqlite3_value_bytes(v)) : BYTES_LIT("");
}

// Appends a value as JSON. Returns false for a blob.
static bool append_json(struct buf *out, sqlite3_value *v)
{
    int type = sqlite3_value_type(v);

    if (type == SQLITE_NULL)
        buf_append_str(out, "null");
    else if (type == SQLITE_TEXT && sqlite3_value_subtype(v) != DB_JSON_SUBTYPE)
        view_append_json_string(out, text_of(v));
    else if (type == SQLITE_FLOAT && isinf(sqlite3_value_double(v)))
        buf_printf(out, "%s%s", sqlite3_value_double(v) < 0 ? "-" : "", db_library_json_infinity());
    else if (type != SQLITE_BLOB)
        buf_append_bytes(out, text_of(v));
    return type != SQLITE_BLOB;
}

static struct sorted_state *state_of(sqlite3_context *c)
{
    struct sorted_state **slot = sqlite3_aggregate_context(c, sizeof *slot);

    if (slot != NULL && *slot == NULL) {
        *slot = heap_zalloc(sizeof **slot);
        arena_init(&(*slot)->arena);
    }
    return slot != NULL ? *slot : NULL;
}

static bool render(enum sorted_kind kind, sqlite3_value **v, struct buf *out)
{
    buf_clear(out);
    if (kind == SORTED_CONCAT) {
        buf_append_bytes(out, text_of(v[0]));
        return true;
    }
    if (kind == SORTED_OBJECT) {
        view_append_json_string(out, text_of(v[0]));
        buf_append_byte(out, ':');
    }
    return append_json(out, v[kind == SORTED_OBJECT]);
}

static void sorted_step(sqlite3_context *c, int n, sqlite3_value **v)
{
    const struct sorted_function *f = sqlite3_user_data(c);
    int first_key = f->kind == SORTED_ARRAY ? 1 : 2;
    struct sorted_state *s = state_of(c);

    if (s == NULL || n < first_key) {
        sqlite3_result_error(c, s == NULL ? "out of memory" : "too few arguments", -1);
        return;
    }
    if (f->kind != SORTED_ARRAY && sqlite3_value_type(v[0]) == SQLITE_NULL)
        return;
    struct element x = {.n_keys = n - first_key, .separator = BYTES_LIT(",")};
    x.cells = arena_alloc(&s->arena, (size_t)(x.n_keys + 1) * sizeof *x.cells);
    for (int i = 0; i < x.n_keys; i++)
        x.cells[i] = view_cell_copy(view_cell_of(v[first_key + i]), &s->arena);
    if (f->distinct)
        x.cells[x.n_keys] = view_cell_copy(view_cell_of(v[0]), &s->arena);
    if (!render(f->kind, v, &s->text)) {
        sqlite3_result_error(c, "JSON cannot hold BLOB values", -1);
        return;
    }
    x.text = arena_copy(&s->arena, buf_bytes(&s->text));
    if (f->kind == SORTED_CONCAT)
        x.separator = arena_copy(&s->arena, text_of(v[1]));
    ARRAY_PUSH(s->elements, s->n, s->cap, x);
    s->bytes += x.text.n;
    if (!f->distinct &&
        s->bytes > (size_t)sqlite3_limit(sqlite3_context_db_handle(c), SQLITE_LIMIT_LENGTH, -1))
        sqlite3_result_error_toobig(c);
}

static int compare_elements(const void *p, const void *q)
{
    const struct element *a = p, *b = q;

    for (int i = 0; i < a->n_keys; i++) {
        int order = view_cell_compare(&a->cells[i], &b->cells[i]);

        if (order != 0)
            return order;
    }
    int order = bytes_cmp(a->text, b->text);
    return order != 0 ? order : bytes_cmp(a->separator, b->separator);
}

static void append_elements(struct sorted_state *s, bool distinct, struct buf *out)
{
    struct view_key_part value = {0};
    struct view_row_set seen = {.key = {.parts = &value, .n = 1}};

    if (s->n > 1)
        qsort(s->elements, s->n, sizeof *s->elements, compare_elements);
    for (size_t i = 0; i < s->n; i++) {
        const struct element *x = &s->elements[i];

        if (distinct && view_row_set_find(&seen, &x->cells[x->n_keys]) != VIEW_NOT_FOUND)
            continue;
        if (distinct)
            view_row_set_add(&seen, &x->cells[x->n_keys]);
        if (i > 0)
            buf_append_bytes(out, x->separator);
        buf_append_bytes(out, x->text);
    }
    view_row_set_deinit(&seen);
}

static void sorted_final(sqlite3_context *c)
{
    const struct sorted_function *f = sqlite3_user_data(c);
    struct sorted_state *s = state_of(c);

    if (s == NULL) {
        sqlite3_result_error_nomem(c);
        return;
    }
    buf_clear(&s->text);
    if (f->kind != SORTED_CONCAT)
        buf_append_byte(&s->text, f->kind == SORTED_ARRAY ? '[' : '{');
    append_elements(s, f->distinct, &s->text);
    if (f->kind != SORTED_CONCAT)
        buf_append_byte(&s->text, f->kind == SORTED_ARRAY ? ']' : '}');
    if (f->kind != SORTED_CONCAT || s->n > 0)
        sqlite3_result_text64(c, buf_cstr(&s->text), s->text.n, SQLITE_TRANSIENT, SQLITE_UTF8);
    if (f->kind != SORTED_CONCAT)
        sqlite3_result_subtype(c, DB_JSON_SUBTYPE);
    buf_deinit(&s->text);
    arena_deinit(&s->arena);
    heap_free(s->elements);
    heap_free(s);
}

int view_sorted_aggregates_install(struct db *db, struct err *e)
{
    static struct sorted_function functions[] = {{VIEW_FN_JSON_ARRAY, SORTED_ARRAY, false},
                                                 {VIEW_FN_JSON_ARRAY_DISTINCT, SORTED_ARRAY, true},
                                                 {VIEW_FN_JSON_OBJECT, SORTED_OBJECT, false},
                                                 {VIEW_FN_CONCAT, SORTED_CONCAT, false},
                                                 {VIEW_FN_CONCAT_DISTINCT, SORTED_CONCAT, true}};

    for (size_t i = 0; i < ARRAY_LEN(functions); i++) {
        int rc = sqlite3_create_function_v2(db_handle(db), functions[i].name, -1,
                                            SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS |
                                                SQLITE_SUBTYPE | DB_RESULT_SUBTYPE,
                                            &functions[i], NULL, sorted_step, sorted_final, NULL);
        if (rc != SQLITE_OK)
            return db_error(db, rc, e);
    }
    return 0;
}
