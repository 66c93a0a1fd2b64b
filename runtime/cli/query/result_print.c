// SPDX-License-Identifier: Apache-2.0
//
// How a value of each type is printed:
//
//              table                    CSV                  CSV for a spreadsheet
//   null       null                     empty                empty
//   text       controls escaped         verbatim             '=1+1 if it would be converted
//   time       2026-01-01T12:00:00.000Z the same             2026-01-01 12:00:00
//   number     rounded on a terminal    all digits           all digits
//   blob       x'00ff'                  base64               base64, protected like text
//
// System tables such as _leat_late have no declared types. In table output their time columns are
// shown as times, and their stored records as text.
#include "runtime/cli/query/result_print.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/base/early_return.h"
#include "runtime/base/hex.h"
#include "runtime/cli/term/plot.h"
#include "runtime/record/cell_text.h"
#include "runtime/record/json_text.h"
#include "runtime/cli/term/escape_untrusted_text.h"
#include "runtime/base/datetime.h"
#include "runtime/base/heap.h"
#include "runtime/base/number.h"
#include "runtime/base/suggest.h"

static bool has_type(const struct query_answer *a, size_t column, const char *type)
{
    return strncmp(a->types[column], type, strlen(type)) == 0;
}

static bool is_number(const struct query_answer *a, size_t i)
{
    const struct value *cell = &a->cells[i];

    return cell->type == VALUE_INT || cell->type == VALUE_FLOAT ||
           (cell->type == VALUE_LAZY && !cell_is_string(cell)) ||
           (cell->type == VALUE_TEXT && has_type(a, i % a->n_columns, "decimal"));
}

// --- table ---

// Rounds to six significant digits, but keeps all digits before the decimal point.
static double round_for_display(double f)
{
    double size = fabs(f), factor;

    if (size < 1e-4 || size >= 1e15)
        return f;
    factor = pow(10, fmax(0, 5 - floor(log10(size))));
    return round(f * factor) / factor;
}

static void table_text(const struct value *cell, bool terminal, struct buf *out)
{
    buf_clear(out);
    if (cell->type == VALUE_FLOAT && terminal) {
        struct value rounded = value_float(round_for_display(cell->f));

        cell_text_set(&rounded, out);
    } else if (cell->type == VALUE_BYTES) {
        buf_append_str(out, "x'");
        hex_append(cell->s, out);
        buf_append_byte(out, '\'');
    } else {
        cell_text_set(cell, out);
    }
}

static bool is_system_time_column(const char *column)
{
    static const char *const names[] = {"at",      "time",      "watermark", "clock_at",
                                        "read_at", "parked_at", "timestamp", "next_at",
                                        "done_at", "wall"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcmp(column, names[i]) == 0)
            return true;
    return false;
}

// Formats a system table's timestamp (setting *time) or UTF-8 blob. Returns false for other cells.
static bool system_cell_text(const struct value *cell, const char *column, struct buf *out,
                             bool *time)
{
    char text[DATETIME_TEXT_SIZE];

    *time = column != NULL && cell->type == VALUE_INT && is_system_time_column(column) &&
            cell->i >= DATETIME_MIN && cell->i <= DATETIME_MAX;
    if (*time)
        datetime_format(cell->i, text);
    else if (column == NULL || cell->type != VALUE_BYTES || !bytes_is_utf8(cell->s) ||
             (cell->s.n > 0 && memchr(cell->s.p, 0, cell->s.n) != NULL))
        return false;
    buf_clear(out);
    buf_append_bytes(out, *time ? bytes_str(text) : cell->s);
    return true;
}

static void shorter_time(struct buf *text)
{
    if (text->n == DATETIME_TEXT_SIZE - 1 && memcmp(text->p + 19, ".000Z", 5) == 0) {
        text->n = 19;
        buf_append_byte(text, 'Z');
    }
}

static void add_display_cell(struct table_print *t, const struct query_answer *a, size_t i,
                             bool shorten, struct buf *text)
{
    bool time, own = system_cell_text(&a->cells[i], a->own[i % a->n_columns], text, &time);

    if (!own)
        table_text(&a->cells[i], shorten, text);
    time = time || (a->cells[i].type == VALUE_TEXT && has_type(a, i % a->n_columns, "time"));
    if (time && shorten)
        shorter_time(text);
    table_print_cell(t, buf_bytes(text), !own && is_number(a, i));
    if (time)
        table_print_whole(t);
}

// --- rows ---

static struct table_print *table_of(const struct query_answer *a, bool spreadsheet)
{
    SCOPED(arena_deinit) struct arena arena = {0};

    const char **names = arena_alloc(&arena, (a->n_columns + 1) * sizeof *names);
    for (size_t k = 0; k < a->n_columns; k++)
        names[k] = arena_printf(
            &arena, spreadsheet && spreadsheet_is_formula(a->columns[k]) ? "'%.*s" : "%.*s",
            BYTES_FMT(a->columns[k]));
    struct table_print *t = table_print_new(names, a->n_columns);
    return t;
}

static void add_cells(struct table_print *t, const struct query_answer *a,
                      const struct result_format *form)
{
    const struct table_style *style = &form->style;
    bool shorten = style->format == TABLE_ALIGNED && style->width > 0 && !style->whole;
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    for (size_t i = 0; i < a->n_rows * a->n_columns; i++) {
        if (value_is_nil(&a->cells[i])) {
            table_print_null(t);
        } else if (style->format == TABLE_CSV || style->format == TABLE_TSV) {
            if (form->spreadsheet)
                spreadsheet_text_set(&a->cells[i], a->types[i % a->n_columns], &text);
            else
                cell_text_set(&a->cells[i], &text);
            table_print_cell(t, buf_bytes(&text), false);
        } else {
            add_display_cell(t, a, i, shorten, &text);
        }
    }
}

static void flush_table(struct result_writer *w, struct buf *out)
{
    if (w->form.spreadsheet && !w->form.style.continued)
        buf_append_str(out, SPREADSHEET_MARK);
    w->form.style.is_data = true;
    table_print_append(w->table, &w->form.style, out);
    w->table = NULL;
    w->form.style.continued = true;
}

static int append_ndjson(const struct query_answer *a, struct buf *out, struct err *e)
{
    struct query_answer row = *a;
    SCOPED(buf_deinit) struct buf json = BUF_EMPTY;
    int rc = 0;

    row.n_before = 0;
    for (; row.n_rows > 0 && rc == 0; row.n_rows--, row.cells += row.n_columns) {
        buf_clear(&json);
        rc = query_answer_json(&row, true, &json, e);
        json_compact(buf_bytes(&json), out); // a JSON cell may contain newlines
        buf_append_byte(out, '\n');
    }
    return rc;
}

// Appends JSON or NDJSON. Escaping for a terminal uses JSON's syntax, so the output stays valid.
static int append_json(const struct query_answer *a, const struct result_format *form,
                       struct buf *out, struct err *e)
{
    struct buf raw = BUF_EMPTY, *to = form->style.width > 0 ? &raw : out;
    int rc = form->style.format == TABLE_JSON ? query_answer_json(a, form->one, to, e)
                                              : append_ndjson(a, to, e);

    escape_append(out, buf_bytes(&raw), ESCAPE_LINES);
    buf_deinit(&raw);
    return rc;
}

// --- plot ---

struct point {
    double value;
    struct bytes time; // the row's time; BYTES_NULL if the result has no time column
    size_t row;
};

static int compare_points(const void *x, const void *y)
{
    const struct point *a = x, *b = y;
    int by_time = bytes_cmp(a->time, b->time);

    return by_time != 0 ? by_time : (a->row > b->row) - (a->row < b->row);
}

static bool number_of(const struct query_answer *a, size_t i, double *out)
{
    const struct value *cell = &a->cells[i];

    if (cell->type == VALUE_INT)
        *out = (double)cell->i;
    else if (cell->type == VALUE_FLOAT)
        *out = cell->f;
    else if (!is_number(a, i) || number_parse_float(cell->s, out) != 0)
        return false;
    return isfinite(*out);
}

static int column_named(const struct query_answer *a, const char *name, size_t *k, struct err *e)
{
    struct suggestion near = {.name = name};

    for (*k = 0; *k < a->n_columns; ++*k) {
        if (bytes_eq_str(a->columns[*k], name))
            return 0;
        suggest(&near, (const char *)a->columns[*k].p);
    }
    return err_set(e, LEAT_EUSAGE, "the result has no column %s%s", name, suggest_text(&near));
}

// Returns the index of the time column that serves as the plot's x axis. Returns a->n_columns if
// the result has no time column, or if a row has no time.
static size_t time_axis(const struct query_answer *a)
{
    size_t time = 0;

    while (time < a->n_columns && !has_type(a, time, "time"))
        time++;
    for (size_t i = 0; i < a->n_rows && time < a->n_columns; i++)
        if (a->cells[i * a->n_columns + time].type != VALUE_TEXT)
            return a->n_columns;
    return time;
}

static size_t collect(const struct query_answer *a, size_t column, struct point *out)
{
    size_t time = time_axis(a), n = 0;

    for (size_t i = 0; i < a->n_rows; i++) {
        out[n].time = time < a->n_columns ? a->cells[i * a->n_columns + time].s : BYTES_NULL;
        out[n].row = i;
        n += number_of(a, i * a->n_columns + column, &out[n].value);
    }
    if (time < a->n_columns)
        qsort(out, n, sizeof *out, compare_points);
    return n;
}

// Adds the points to the plot. Points of different lines with the same time share an x position.
static void draw(const struct query_answer *a, const struct point *points, size_t n, size_t by,
                 struct plot *plot)
{
    SCOPED(buf_deinit) struct buf name = BUF_EMPTY;

    for (size_t i = 0, step = 0; i < n; i++) {
        bool named = by < a->n_columns, timed = !bytes_is_null(points[i].time);
        if (named)
            cell_text_set(&a->cells[points[i].row * a->n_columns + by], &name);
        step += i > 0 && !(named && timed && bytes_eq(points[i].time, points[i - 1].time));
        plot_add(plot, buf_bytes(&name), step, points[i].value);
    }
}

static int append_plot(const struct query_answer *a, const struct result_format *form,
                       struct buf *out, struct err *e)
{
    char left[DATETIME_TEXT_SIZE] = "first", right[DATETIME_TEXT_SIZE] = "last";
    size_t column, by = a->n_columns;
    struct plot plot = {0};
    int64_t from, to;

    TRY(column_named(a, form->plot, &column, e));
    if (form->by != NULL)
        TRY(column_named(a, form->by, &by, e));
    struct point *points = heap_alloc((a->n_rows + 1) * sizeof *points);
    size_t n = collect(a, column, points);
    draw(a, points, n, by, &plot);
    if (n > 0 && points[0].time.n > 0 && datetime_parse(points[0].time, &from) == 0 &&
        datetime_parse(points[n - 1].time, &to) == 0) {
        datetime_format(from, left);
        datetime_format(to, right);
        left[16] = right[16] = 0; // cut the seconds off the axis labels
    }
    plot_append(&plot, &form->style, left, right, out);
    plot_deinit(&plot);
    heap_free(points);
    if (n == 0 && a->n_rows > 0)
        return err_set(e, LEAT_EUSAGE, "column %s has no numbers to plot", form->plot);
    return 0;
}

// --- whole results ---

int result_writer_add(struct result_writer *w, const struct query_answer *batch, struct buf *out,
                      struct err *e)
{
    enum table_format format = w->form.style.format;
    struct query_answer part = *batch;

    part.n_before = w->n_rows;
    part.continues = true;
    w->n_rows += part.n_rows;
    if (part.n_rows == 0 && (format == TABLE_JSON || part.n_before > 0))
        return 0;
    if (format == TABLE_JSON && w->form.one && part.n_before > 0)
        return 0;
    if (format == TABLE_JSON || format == TABLE_NDJSON)
        return append_json(&part, &w->form, out, e);
    if (w->table == NULL)
        w->table = table_of(&part, w->form.spreadsheet);
    add_cells(w->table, &part, &w->form);
    if (table_print_is_full(w->table, format))
        flush_table(w, out);
    return 0;
}

void result_writer_finish(struct result_writer *w, struct buf *out)
{
    if (w->table != NULL)
        flush_table(w, out);
    if (w->form.style.format == TABLE_JSON) {
        int rc = append_json(&(struct query_answer){.n_before = w->n_rows}, &w->form, out, NULL);
        ASSERT(rc == 0); // only a row can fail
    }
}

int result_append(const struct query_answer *a, const struct result_format *form, struct buf *out,
                  struct err *e)
{
    struct result_writer w = {.form = *form};

    if (form->plot != NULL)
        return append_plot(a, form, out, e);
    int rc = result_writer_add(&w, a, out, e);
    result_writer_finish(&w, out);
    return rc;
}
