// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/json_rows_as_table.h"

#include "runtime/cli/output.h"
#include "runtime/base/array.h"
#include "runtime/base/datetime.h"
#include "runtime/record/cell_text.h"
#include "runtime/record/json_get.h"

enum { COLUMNS_MAX = 16 };

struct value_array json_rows_of(struct value array, struct arena *arena)
{
    struct value_array all = {0, arena_alloc(arena, (value_count(&array) + 1) * sizeof array)};
    struct value_iter it;
    struct bytes name;

    if (!value_is_array(&array))
        return all;
    value_iter_init(&it, &array, arena);
    while (value_iter_next(&it, &name, &all.items[all.n], NULL) == 1)
        all.n++;
    return all;
}

struct bytes json_rows_cell_text(struct value v, struct arena *arena)
{
    SCOPED(buf_deinit) struct buf b = BUF_EMPTY;

    if (cell_text_append(&v, &b, NULL) != 0)
        buf_clear(&b);
    struct bytes text = arena_copy(arena, b.n > 0 ? buf_bytes(&b) : BYTES_LIT(""));

    return text;
}

static void add_summary(struct table_print *t, struct value_array all)
{
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    for (size_t i = 0; i < all.n && all.items[i].type == VALUE_TEXT; i++)
        buf_printf(&text, "%s%.*s", i > 0 ? ", " : "", BYTES_FMT(all.items[i].s));
    if (text.n > 0)
        table_print_cell(t, buf_bytes(&text), false);
    else
        table_print_number(t, (int64_t)all.n);
}

static void add_duration(struct table_print *t, int64_t ms)
{
    char text[32];

    duration_format(ms - ms % (ms < 3600000 ? 1000 : 60000), text);
    table_print_cell(t, bytes_str(text), true);
}

static void print_table(const struct args *a, struct value_array rows, const char *const *columns,
                        struct arena *arena)
{
    static const char behind[] = "behind";
    const char *fields[COLUMNS_MAX], *headings[COLUMNS_MAX] = {0};
    size_t n = 0;

    for (; columns[n] != NULL; n++) {
        bool is_lag = output_format(a) == TABLE_ALIGNED && strcmp(columns[n], "lag_ms") == 0;

        ASSERT(n < COLUMNS_MAX);
        fields[n] = arena_printf(arena, "%.*s", (int)strcspn(columns[n], "["), columns[n]);
        headings[n] = is_lag ? behind : fields[n];
    }
    struct table_print *t = table_print_new(headings, n);

    for (size_t i = 0; i < rows.n; i++)
        for (size_t k = 0; k < n; k++) {
            struct value v = json_get(&rows.items[i], fields[k], arena);

            if (value_is_nil(&v))
                table_print_null(t);
            else if (v.type == VALUE_INT && headings[k] == behind)
                add_duration(t, v.i);
            else if (value_is_array(&v) && strchr(columns[k], '[') != NULL)
                add_summary(t, json_rows_of(v, arena));
            else
                table_print_cell(t, json_rows_cell_text(v, arena), v.type == VALUE_INT);
        }
    output_table(a, t);
}

void json_rows_print(const struct args *a, struct value whole, struct value rows,
                     const char *const *columns)
{
    SCOPED(arena_deinit) struct arena arena = {0};

    if (args_has(a, "--json")) {
        terminal_write(stdout, json_rows_cell_text(whole, &arena));
        putchar('\n');
    } else {
        print_table(a, json_rows_of(rows, &arena), columns, &arena);
    }
}

void json_rows_print_text(const struct args *a, struct bytes json, const char *const *columns)
{
    bool is_array = bytes_starts(json, BYTES_LIT("["));
    struct value_array rows = {0};
    SCOPED(arena_deinit) struct arena arena = {0};
    size_t cap = 0;

    if (args_has(a, "--json")) {
        terminal_write(stdout, json);
        return;
    }
    for (size_t at = 0, n; at < json.n; at += n + 1) {
        const uint8_t *end = is_array ? NULL : memchr(json.p + at, '\n', json.n - at);
        struct value v;

        n = end != NULL ? (size_t)(end - json.p) - at : json.n - at;
        int rc = value_decode(FORMAT_JSON, bytes_of(json.p + at, n), &arena, &v, NULL);
        ASSERT(rc == 0);
        ARRAY_PUSH(rows.items, rows.n, cap, v);
    }
    print_table(a, is_array ? json_rows_of(rows.items[0], &arena) : rows, columns, &arena);
    heap_free(rows.items);
}

void json_rows_put_open(struct buf *out)
{
    ASSERT(out->n > 0);
    buf_append_str(out, out->p[out->n - 1] == '[' ? "{" : ",\n {");
}
