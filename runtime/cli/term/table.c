// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/term/table.h"

#include <stdio.h>

#include "runtime/base/early_return.h"
#include "runtime/cli/term/escape_untrusted_text.h"
#include "runtime/base/array.h"
#include "runtime/base/number.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/record/csv_put.h"
#include "runtime/record/value.h"

enum { TEXT_WIDTH_MIN = 12 };
// The memory at which a table is full: CSV and TSV lose nothing by being printed in parts.
enum { SEPARATED_BYTES_MAX = 1 << 20, ALIGNED_BYTES_MAX = 16 << 20 };

const char *const table_format_names[] = {"table", "json",     "ndjson", "csv",
                                          "tsv",   "markdown", "lines",  NULL};

struct table_cell {
    struct bytes text;
    bool number, null;
    bool whole; // the cell must never be truncated
};

struct table_column {
    size_t width;
    size_t width_min; // the width below which the column is not truncated
    bool number;      // the column's first non-null cell is a number
};

struct table_print {
    struct arena arena;
    size_t n_columns, n_cells, cap;
    struct table_cell *cells;     // all cells, row by row, starting with the header
    struct table_column *columns; // the width and alignment of each column, set by measure()
    struct table_style style;
};

struct table_print *table_print_new(const char *const *columns, size_t n)
{
    struct table_print *t = heap_zalloc(sizeof *t);

    t->n_columns = n;
    for (size_t i = 0; i < n; i++)
        table_print_cell(t, bytes_str(columns[i]), false);
    return t;
}

void table_print_cell(struct table_print *t, struct bytes text, bool number)
{
    struct table_cell c = {.text = text.n > 0 ? arena_copy(&t->arena, text) : BYTES_LIT(""),
                           .number = number,
                           .whole = number};

    ARRAY_PUSH(t->cells, t->n_cells, t->cap, c);
}

void table_print_number(struct table_print *t, int64_t v)
{
    char text[NUMBER_TEXT_SIZE];

    table_print_cell(t, bytes_of(text, number_format_int(v, text)), true);
}

void table_print_null(struct table_print *t)
{
    struct table_cell c = {.text = BYTES_LIT("null"), .null = true};

    ARRAY_PUSH(t->cells, t->n_cells, t->cap, c);
}

void table_print_whole(struct table_print *t)
{
    t->cells[t->n_cells - 1].whole = true;
}

bool table_print_is_full(const struct table_print *t, enum table_format format)
{
    size_t bytes = t->arena.used + t->n_cells * sizeof *t->cells;

    ASSERT(format != TABLE_JSON); // one array cannot be printed in parts
    return bytes >
           (format == TABLE_CSV || format == TABLE_TSV ? SEPARATED_BYTES_MAX : ALIGNED_BYTES_MAX);
}

void table_print_free(struct table_print *t)
{
    if (t == NULL)
        return;
    arena_deinit(&t->arena);
    heap_free(t->cells);
    heap_free(t);
}

// --- human-readable formats ---

static void measure(struct table_print *t)
{
    SCOPED(buf_deinit) struct buf shown = BUF_EMPTY;

    t->columns = arena_zalloc(&t->arena, t->n_columns * sizeof *t->columns);
    for (size_t i = t->n_cells; i-- > 0;) {
        struct table_column *column = &t->columns[i % t->n_columns];
        struct table_cell *c = &t->cells[i];

        if (c->null && !t->style.is_data)
            c->text = BYTES_LIT("-"); // a blank would shift the later columns for awk
        buf_clear(&shown);
        escape_append(&shown, c->text, ESCAPE_LINE);
        if (shown.n != c->text.n)
            c->text = arena_copy(&t->arena, buf_bytes(&shown));
        size_t width = escape_width(c->text);
        size_t least =
            c->whole || t->style.whole || width < TEXT_WIDTH_MIN ? width : TEXT_WIDTH_MIN;
        if (width > column->width)
            column->width = width;
        if (least > column->width_min)
            column->width_min = least;
        if (i >= t->n_columns && !c->null)
            column->number = c->number;
    }
}

// Shrinks the widest columns until the table fits. Returns the number of columns that fit.
static size_t fit(struct table_print *t)
{
    size_t room = (size_t)t->style.width + 1, least = 0, used = 0, n;

    if (t->style.width == 0)
        return t->n_columns;
    for (n = 0; n < t->n_columns; n++) {
        struct table_column *c = &t->columns[n];
        if (n > 0 && least + c->width_min + 2 > room)
            break;
        if (c->width > c->width_min + room)
            c->width = c->width_min + room;
        least += c->width_min + 2;
        used += c->width + 2;
    }
    for (; used > room; used--) {
        struct table_column *widest = NULL;
        for (struct table_column *c = t->columns; c < t->columns + n; c++)
            if (c->width > c->width_min && (widest == NULL || c->width > widest->width))
                widest = c;
        if (widest == NULL)
            break;
        widest->width--;
    }
    return n;
}

static struct bytes cut(struct table_print *t, struct bytes text, size_t width)
{
    if (escape_width(text) <= width)
        return text;
    text = escape_prefix(text, width - 1);
    return bytes_str(arena_printf(&t->arena, "%.*s…", BYTES_FMT(text)));
}

static void put_text(const struct table_print *t, struct bytes text, bool null, struct buf *out)
{
    buf_printf(out, null && t->style.color ? "\x1b[2m%.*s\x1b[0m" : "%.*s", BYTES_FMT(text));
}

// Writes the table vertically, one line per cell. Long values are wrapped, not truncated.
static void write_lines(struct table_print *t, struct buf *out)
{
    size_t names = 0, room = SIZE_MAX;

    for (size_t k = 0; k < t->n_columns; k++)
        if (escape_width(t->cells[k].text) > names)
            names = escape_width(t->cells[k].text);
    if ((size_t)t->style.width >= names + 3 + TEXT_WIDTH_MIN)
        room = (size_t)t->style.width - names - 3;
    for (size_t i = t->n_columns; i < t->n_cells; i++) {
        struct bytes name = t->cells[i % t->n_columns].text, rest = t->cells[i].text;

        if ((i > t->n_columns || t->style.continued) && i % t->n_columns == 0)
            buf_append_byte(out, '\n');
        do {
            struct bytes part = t->cells[i].whole ? rest : escape_prefix(rest, room);
            buf_printf(out, " %.*s%*s  ", BYTES_FMT(name), (int)(names - escape_width(name)), "");
            put_text(t, part, t->cells[i].null, out);
            buf_append_byte(out, '\n');
            rest = bytes_of(rest.p + part.n, rest.n - part.n);
            name.n = 0;
        } while (rest.n > 0);
    }
}

static void list_hidden_columns(struct table_print *t, size_t shown, struct buf *out)
{
    SCOPED(buf_deinit) struct buf line = BUF_EMPTY;

    buf_printf(&line, " %zu more column%s not shown: ", t->n_columns - shown,
               t->n_columns - shown == 1 ? "" : "s");
    for (size_t k = shown; k < t->n_columns; k++)
        buf_printf(&line, "%s%.*s", k > shown ? ", " : "", BYTES_FMT(t->cells[k].text));
    buf_append_bytes(out, cut(t, buf_bytes(&line), (size_t)t->style.width));
    buf_append_byte(out, '\n');
}

static void write_aligned(struct table_print *t, struct buf *out)
{
    size_t n = fit(t);
    bool too_wide = n < t->n_columns || t->columns[0].width >= (size_t)t->style.width;

    if (too_wide && t->style.auto_vertical && t->n_cells > t->n_columns) {
        write_lines(t, out);
        return;
    }
    for (size_t row = 0; row < t->n_cells; row += t->n_columns) {
        for (size_t k = 0; k < n; k++) {
            const struct table_cell *c = &t->cells[row + k];
            struct bytes text = cut(t, c->text, t->columns[k].width);
            int pad = (int)(t->columns[k].width - escape_width(text));
            bool right = row == 0 || c->null ? t->columns[k].number : c->number;

            buf_printf(out, " %*s", right ? pad : 0, "");
            put_text(t, text, c->null, out);
            if (k + 1 < n)
                buf_printf(out, "%*s ", right ? 0 : pad, "");
        }
        buf_append_byte(out, '\n');
    }
    if (n < t->n_columns)
        list_hidden_columns(t, n, out);
}

// Appends `text`, replacing each byte found in `special` by a backslash and the byte at the same
// index in `as`.
static void put_escaped(struct bytes text, const char *special, const char *as, struct buf *out)
{
    for (size_t i = 0; i < text.n; i++) {
        const char *found = text.p[i] != 0 ? strchr(special, text.p[i]) : NULL;
        if (found != NULL)
            buf_append_byte(out, '\\');
        buf_append_byte(out, found != NULL ? (uint8_t)as[found - special] : text.p[i]);
    }
}

static void write_markdown(struct table_print *t, struct buf *out)
{
    static const char markup[] = "\\|`*_[<&~";

    for (size_t i = t->style.continued ? t->n_columns : 0; i < t->n_cells; i++) {
        buf_append_str(out, "| ");
        if (!t->cells[i].null)
            put_escaped(t->cells[i].text, markup, markup, out);
        buf_append_str(out, (i + 1) % t->n_columns == 0 ? " |\n" : " ");
        if (i + 1 != t->n_columns)
            continue;
        for (size_t k = 0; k < t->n_columns; k++)
            buf_append_str(out, t->columns[k].number ? "| ---: " : "| --- ");
        buf_append_str(out, "|\n");
    }
}

// --- machine-readable formats ---

// TSV has no quotes, so a row of one empty cell can only be a blank line.
static void warn_of_blank_line(void)
{
    static bool warned;

    if (!warned)
        terminal_warning(CODE("null-looks-empty"),
                         "a row with one empty cell is a blank line in TSV, which many readers "
                         "skip: use --format csv, or add a column");
    warned = true;
}

static void warn_of_lone_null(void)
{
    static bool warned;

    if (!warned)
        terminal_warning(CODE("null-looks-empty"), CSV_LONE_NULL_WARNING);
    warned = true;
}

static void warn_of_empty_string(void)
{
    static bool warned;

    if (!warned)
        terminal_warning(CODE("null-looks-empty"),
                         "an empty string is written as an empty cell, like a null: to tell them "
                         "apart, use --format ndjson");
    warned = true;
}

static void write_separated(struct table_print *t, struct buf *out)
{
    bool csv = t->style.format == TABLE_CSV;

    for (size_t i = t->style.continued ? t->n_columns : 0; i < t->n_cells; i++) {
        struct bytes text = t->cells[i].null ? BYTES_NULL : t->cells[i].text;
        bool is_blank = text.n == 0 && t->n_columns == 1;

        if (is_blank && !csv)
            warn_of_blank_line();
        else if (is_blank && t->cells[i].null)
            warn_of_lone_null();
        else if (!is_blank && text.n == 0 && !t->cells[i].null && t->style.is_data)
            warn_of_empty_string();
        if (csv)
            csv_put_cell(out, text, is_blank);
        else
            put_escaped(text, "\\\t\r\n", "\\trn", out);
        buf_append_byte(out, (i + 1) % t->n_columns == 0 ? '\n' : csv ? ',' : '\t');
    }
}

// Writes a cell as JSON. A right-aligned cell such as "1m30s" need not be a JSON number.
static void put_json(const struct table_cell *c, struct buf *out)
{
    struct buf shown = BUF_EMPTY;
    double unused;

    if (c->null || (c->number && number_parse_float(c->text, &unused) == 0)) {
        buf_append_bytes(out, c->text);
    } else if (bytes_is_utf8(c->text)) {
        json_write_text(c->text, out);
    } else {
        escape_append(&shown, c->text, ESCAPE_LINES);
        json_write_text(buf_bytes(&shown), out);
        buf_deinit(&shown);
    }
}

static void write_json(struct table_print *t, struct buf *out)
{
    bool array = t->style.format == TABLE_JSON;

    buf_append_str(out, array ? "[" : "");
    for (size_t i = t->n_columns; i < t->n_cells; i++) {
        buf_append_byte(out, i % t->n_columns == 0 ? '{' : ',');
        put_json(&t->cells[i % t->n_columns], out);
        buf_append_byte(out, ':');
        put_json(&t->cells[i], out);
        if ((i + 1) % t->n_columns == 0)
            buf_append_str(out, !array ? "}\n" : i + 1 < t->n_cells ? "},\n " : "}");
    }
    buf_append_str(out, array ? "]\n" : "");
}

static void write_table(struct table_print *t, struct buf *out)
{
    static const struct {
        void (*write)(struct table_print *t, struct buf *out);
        bool human_readable;
    } formats[TABLE_FORMATS] = {
        [TABLE_ALIGNED] = {write_aligned, true}, [TABLE_JSON] = {write_json, false},
        [TABLE_NDJSON] = {write_json, false},    [TABLE_CSV] = {write_separated, false},
        [TABLE_TSV] = {write_separated, false},  [TABLE_MARKDOWN] = {write_markdown, true},
        [TABLE_LINES] = {write_lines, true},
    };
    bool human_readable = formats[t->style.format].human_readable;
    SCOPED(buf_deinit) struct buf raw = BUF_EMPTY;

    ASSERT(t->n_cells % t->n_columns == 0);
    if (human_readable)
        measure(t);
    formats[t->style.format].write(t, human_readable || t->style.width == 0 ? out : &raw);
    escape_append(out, buf_bytes(&raw), ESCAPE_LINES);
}

int table_print_append(struct table_print *t, const struct table_style *style, struct buf *out)
{
    size_t start = out->n;
    int lines = 0;

    t->style = *style;
    if (t->n_columns > 0)
        write_table(t, out);
    table_print_free(t);
    for (size_t i = start; i < out->n; i++)
        lines += out->p[i] == '\n';
    return lines;
}
