// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/rows_csv_ndjson.h"

#include <stdlib.h>
#include <strings.h>

#include "runtime/base/number.h"
#include "runtime/http/pagination_cursor.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/record/cell_text.h"
#include "runtime/record/csv_put.h"

enum { COLUMNS_MAX = 128 };

const char *http_format_type(enum http_format f)
{
    static const char *const types[] = {[HTTP_JSON] = "application/json",
                                        [HTTP_NDJSON] = "application/x-ndjson",
                                        [HTTP_CSV] = "text/csv; charset=utf-8",
                                        [HTTP_EVENTS] = "text/event-stream"};

    return types[f == HTTP_SPREADSHEET ? HTTP_CSV : f];
}

// Among types with the same q value, the first wins.
enum http_format http_format_accepted(const char *accept)
{
    enum http_format best = HTTP_JSON;
    double best_weight = 0;

    while (accept != NULL && *accept != 0) {
        size_t n_type = strcspn(accept, ",; \t"), n = strcspn(accept, ",");
        const char *q = memmem(accept, n, "q=", 2);
        double weight = q != NULL ? strtod(q + 2, NULL) : 1;
        for (enum http_format f = HTTP_JSON; f <= HTTP_EVENTS; f++) {
            const char *type = http_format_type(f);
            if (weight > best_weight && n_type == strcspn(type, ";") &&
                strncasecmp(accept, type, n_type) == 0) {
                best = f;
                best_weight = weight;
            }
        }
        accept += n + strspn(accept + n, ", \t");
    }
    return best;
}

// Writes a CSV cell. Quotes tell an empty string from null, and keep spaces from being trimmed.
static void write_cell(struct bytes text, struct buf *out)
{
    csv_put_cell(out, text, text.n == 0 || text.p[0] == ' ' || text.p[text.n - 1] == ' ');
}

// Tests whether a null is quoted, because readers would skip its blank line.
static bool quotes_nulls(const struct query_answer *rows)
{
    return rows->n_columns == 1 && edition_has(rows->edition, RULE_QUOTED_LONE_NULLS);
}

// Ends cell `i` of `n`.
static void end_cell(const struct value *v, bool quotes_null, size_t i, size_t n, struct buf *out)
{
    if (quotes_null && value_is_nil(v))
        write_cell(BYTES_LIT(""), out);
    buf_append_byte(out, i + 1 < n ? ',' : '\n');
}

// Writes cell `i` of `n` for a spreadsheet, where only a row that would be blank needs more quotes.
static void write_sheet_cell(const struct buf *text, size_t i, size_t n, struct buf *out)
{
    csv_put_cell(out, buf_bytes(text), n == 1 && text->n == 0);
    buf_append_byte(out, i + 1 < n ? ',' : '\n');
}

void http_rows_heading(enum http_format f, const struct bytes *columns, size_t n, struct buf *out)
{
    struct buf text = BUF_EMPTY;

    buf_append_str(out, f == HTTP_SPREADSHEET ? SPREADSHEET_MARK : "");
    for (size_t i = 0; i < n; i++) {
        if (f == HTTP_SPREADSHEET) {
            buf_clear(&text);
            buf_append_str(&text, spreadsheet_is_formula(columns[i]) ? "'" : "");
            buf_append_bytes(&text, columns[i]);
            write_sheet_cell(&text, i, n, out);
        } else {
            write_cell(columns[i], out);
            buf_append_byte(out, i + 1 < n ? ',' : '\n');
        }
    }
    buf_deinit(&text);
}

// Appends an ASCII string that needs no quotes, in one pass. Returns false for any other string.
static bool write_plain_text(struct bytes text, struct buf *out)
{
    static const bool is_special[256] = {[','] = true, ['"'] = true, ['\r'] = true, ['\n'] = true};
    unsigned special = 0;

    if (text.n == 0 || text.p[0] == ' ' || text.p[text.n - 1] == ' ')
        return false;
    for (size_t i = 0; i < text.n; i++)
        special |= is_special[text.p[i]] | (text.p[i] & 0x80U);
    if (special == 0)
        buf_append_bytes(out, text);
    return special == 0;
}

// Writes a value as a CSV cell. `text` is scratch space, which the most common values do not need.
static int write_value(const struct value *v, struct buf *text, struct buf *out, struct err *e)
{
    if (v->type == VALUE_INT) {
        buf_reserve(out, NUMBER_TEXT_SIZE);
        out->n += number_format_int(v->i, (char *)out->p + out->n);
        return 0;
    }
    if (value_is_nil(v) || (v->type == VALUE_TEXT && write_plain_text(v->s, out)))
        return 0;
    struct value cell = *v;

    if (cell.type == VALUE_TEXT && !bytes_is_utf8(cell.s)) // the response is declared as UTF-8
        cell.type = VALUE_BYTES;
    buf_clear(text);
    int rc = cell_text_append(&cell, text, e);

    if (rc == 0)
        write_cell(buf_bytes(text), out);
    return rc;
}

int http_rows_of_query(enum http_format f, const struct query_answer *rows, struct buf *out,
                       struct err *e)
{
    const struct value *cell = rows->cells;
    struct buf text = BUF_EMPTY;
    int rc = 0;

    if (f == HTTP_NDJSON)
        return query_answer_ndjson(rows, out, e);
    if (!http_format_is_csv(f))
        return query_answer_json(rows, false, out, e);
    if (rows->n_before == 0)
        http_rows_heading(f, rows->columns, rows->n_columns, out);
    for (size_t i = 0; i < rows->n_rows && rc == 0; i++) {
        for (size_t k = 0; k < rows->n_columns && rc == 0; k++) {
            if (f == HTTP_SPREADSHEET) {
                spreadsheet_text_set(cell++, rows->types[k], &text);
                write_sheet_cell(&text, k, rows->n_columns, out);
                continue;
            }
            rc = write_value(cell, &text, out, e);
            end_cell(cell++, quotes_nulls(rows), k, rows->n_columns, out);
        }
    }
    buf_deinit(&text);
    return rc;
}

bool http_rows_lose_null(enum http_format f, const struct query_answer *rows)
{
    for (size_t i = 0; http_format_is_csv(f) && quotes_nulls(rows) && i < rows->n_rows; i++)
        if (value_is_nil(&rows->cells[i]))
            return true;
    return false;
}

static int write_csv(enum http_format f, const struct value *row, const struct bytes *columns,
                     size_t n, struct buf *out, struct err *e)
{
    struct arena a = {0};
    struct value *cells = arena_zalloc(&a, (n + 1) * sizeof *cells), v;
    struct buf text = BUF_EMPTY;
    struct value_iter it;
    struct bytes name;
    int rc;

    value_iter_init(&it, row, &a);
    while ((rc = value_iter_token(&it, &name, &v, e)) == 1)
        for (size_t i = 0; i < n; i++)
            if (bytes_eq(name, columns[i]))
                cells[i] = v;
    for (size_t i = 0; i < n && rc == 0; i++) {
        int64_t integer;

        if (f == HTTP_CSV) {
            rc = write_value(&cells[i], &text, out, e);
            end_cell(&cells[i], n == 1, i, n, out);
            continue;
        }
        if (cells[i].type == VALUE_LAZY && number_parse_int(cells[i].s, &integer) == 0)
            cells[i] = value_int(integer); // a long one needs protection
        spreadsheet_text_set(&cells[i], "any", &text);
        write_sheet_cell(&text, i, n, out);
    }
    buf_deinit(&text);
    arena_deinit(&a);
    return rc;
}

// Appends JSON as one line. Dropping line breaks is safe: they occur only between tokens.
static void write_line(struct bytes json, struct buf *out)
{
    for (size_t i = 0; i < json.n; i++)
        if (json.p[i] != '\n' && json.p[i] != '\r')
            buf_append_byte(out, json.p[i]);
    buf_append_byte(out, '\n');
}

int http_rows_write(enum http_format f, struct bytes array, const struct bytes *columns, size_t n,
                    struct buf *out, struct err *e)
{
    struct value rows, row;
    struct value_iter it;
    struct bytes name;
    struct arena a = {0};

    int rc = value_decode(FORMAT_JSON, array, &a, &rows, e);
    if (rc == 0)
        value_iter_init(&it, &rows, &a);
    while (rc >= 0 && (rc = value_iter_next(&it, &name, &row, e)) == 1) {
        if (row.type != VALUE_DOC_OBJECT)
            rc = err_set(e, LEAT_ETYPE, "a row must be an object");
        else if (http_format_is_csv(f))
            rc = write_csv(f, &row, columns, n, out, e);
        else
            write_line(row.s, out);
    }
    arena_deinit(&a);
    return rc;
}

// Collects the names of all fields, in order of first appearance.
static size_t find_columns(const struct value *items, struct arena *a, struct bytes *columns)
{
    struct value_iter rows, members;
    struct value row, v;
    struct bytes name;
    size_t n = 0;

    value_iter_init(&rows, items, a);
    while (value_iter_next(&rows, &name, &row, NULL) == 1 && value_is_object(&row)) {
        value_iter_init(&members, &row, a);
        while (value_iter_token(&members, &name, &v, NULL) == 1 && n < COLUMNS_MAX) {
            size_t i = 0;
            while (i < n && !bytes_eq(columns[i], name))
                i++;
            if (i == n)
                columns[n++] = name;
        }
    }
    return n;
}

static int list_write(struct http_call *c, struct bytes json, struct err *e)
{
    struct bytes columns[COLUMNS_MAX];
    struct value list, items, next;
    int rc = value_decode(FORMAT_JSON, json, &c->arena, &list, e);

    if (rc == 0)
        rc = value_member(&list, BYTES_LIT("items"), &c->arena, &items, e);
    if (rc == 0)
        rc = value_member(&list, BYTES_LIT("next"), &c->arena, &next, e);
    if (rc != 0)
        return rc;
    if (items.type != VALUE_DOC_ARRAY)
        return err_set(e, LEAT_EINVAL, "this response is not a list: request application/json");
    if (next.type == VALUE_TEXT)
        http_cursor_header(c, next.s);
    size_t n = http_format_is_csv(c->format) ? find_columns(&items, &c->arena, columns) : 0;
    http_rows_heading(c->format, columns, n, &c->answer.body);
    return http_rows_write(c->format, items.s, columns, n, &c->answer.body, e);
}

void http_rows_of_list(struct http_call *c)
{
    struct buf json = c->answer.body;
    struct err e;

    if (c->format != HTTP_NDJSON && !http_format_is_csv(c->format))
        return;
    c->answer.body = BUF_EMPTY;
    c->answer.type = http_format_type(c->format);
    if (list_write(c, buf_bytes(&json), &e) != 0)
        http_answer_failed(&c->answer, &e);
    buf_deinit(&json);
}
