// SPDX-License-Identifier: Apache-2.0
//
// Converts CSV to records: reads the header, then builds a JSON object from each row. An empty cell
// is omitted, or null if a schema allows that; a row of empty cells is skipped.
//
// A file is rejected for a cell in an unnamed column, duplicate column names, a row of the wrong
// length, or a final row of totals. Other rows that look like totals are sent with a warning.
// Repeated headers and lines of dashes are skipped with a warning.
#include <stdio.h>
#include <strings.h>

#include "runtime/ingest/csv_layout_detection.h"
#include "runtime/ingest/lines.h"
#include "runtime/base/number.h"
#include "runtime/base/suggest.h"
#include "runtime/record/value.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/plural.h"

enum { ROWS_NAMED_MAX = 3 };         // how many warnings of each kind are shown per file
enum { EXACT_SIZE_BYTES = 1 << 15 }; // for a row below this size, the JSON size is only estimated

// --- the header ---

// Normalizes the invisible characters of a column name, which nobody could type: line breaks and
// other whitespace become one space, and zero-width characters are removed.
static struct bytes normalize_name(struct bytes name, struct arena *a)
{
    static const char *const blanks[] = {"\xc2\xa0", "\xe2\x80\xaf", "\xe2\x80\x89"};
    static const char *const nothing[] = {"\xe2\x80\x8b", "\xef\xbb\xbf", "\xc2\xad",
                                          "\xe2\x81\xa0", "\xe2\x80\x8e", "\xe2\x80\x8f"};
    uint8_t *to = arena_alloc(a, name.n + 1);
    size_t n = 0, i = 0;

    while (i < name.n) {
        struct bytes rest = bytes_of(name.p + i, name.n - i);
        size_t blank = rest.p[0] <= ' ' || rest.p[0] == 0x7f, gone = 0;
        for (size_t k = 0; k < ARRAY_LEN(blanks) && blank == 0; k++)
            blank = bytes_starts(rest, bytes_str(blanks[k])) ? strlen(blanks[k]) : 0;
        for (size_t k = 0; k < ARRAY_LEN(nothing) && blank == 0 && gone == 0; k++)
            gone = bytes_starts(rest, bytes_str(nothing[k])) ? strlen(nothing[k]) : 0;
        i += blank + gone;
        if (blank > 0 && n > 0 && to[n - 1] != ' ')
            to[n++] = ' ';
        if (blank + gone == 0)
            to[n++] = name.p[i++];
    }
    while (n > 0 && to[n - 1] == ' ')
        n--;
    return bytes_of(to, n);
}

static int add_name(struct lines *l, size_t i, struct bytes name, struct err *e)
{
    if (!bytes_is_utf8(name))
        return lines_not_utf8(name, e);
    if (bytes_starts(name, BYTES_LIT("\xe2\x80\x9c")) ||
        bytes_starts(name, BYTES_LIT("\xe2\x80\x9e")))
        return err_set(e, LEAT_EDECODE,
                       "the name %.*s is in typographic quotes: CSV requires straight quotes",
                       BYTES_FMT(name));
    if (lines_is_set(l->options, name))
        return 0; // skip the column, since --set gives this field's value
    struct column *c = csv_columns_get(l->columns, name);
    if (c->position < i && l->csv.of[c->position] == c)
        return err_set_tagged(e, LEAT_EDECODE, ERR_TAG_NEEDS_OPTION,
                              "columns %zu and %zu are both named \"%.*s\"; --header %lld "
                              "--columns a,b,... renames them",
                              c->position + 1, i + 1, BYTES_FMT(name), (long long)l->line);
    c->position = i;
    c->in_file = true;
    l->csv.of[i] = c;
    l->csv.name_bytes += c->json.n + 1;
    return 0;
}

static void alloc_columns(struct lines *l, size_t n)
{
    l->csv.of = arena_zalloc(&l->arena, (n + 1) * sizeof *l->csv.of);
    l->csv.unnamed = arena_zalloc(&l->arena, (n + 1) * sizeof *l->csv.unnamed);
    l->csv.n = n;
}

// Warns of a column name that is a number other than a year: the file may have no header.
static void note_number(struct lines *l, struct bytes name)
{
    int64_t year;

    if (!l->looking || l->options->header > 0 || cell_class(name, 0) != CELL_NUMBER ||
        (number_parse_int(name, &year) == 0 && year >= 1900 && year < 2100))
        return;
    buf_printf(&l->columns->notes,
               "%s: line %lld is used as the header, including \"%.*s\"; --columns a,b,... names "
               "the columns of a file without a header\n",
               l->file, (long long)l->line, BYTES_FMT(name));
}

// Warns if the only column's name contains "," or ";", since the rows were probably not split.
static void note_unsplit(struct lines *l, struct bytes name)
{
    if (l->looking && l->csv.n == 1 &&
        (memchr(name.p, ',', name.n) != NULL || memchr(name.p, ';', name.n) != NULL))
        buf_printf(&l->columns->notes,
                   "%s has one column, named \"%.*s\": if there should be more, whole rows are "
                   "quoted or have another separator\n",
                   l->file, BYTES_FMT(name));
}

static int names_of_row(struct lines *l, struct lines_call *c)
{
    const struct csv_row *row = &l->csv.row;
    int rc = 0;

    alloc_columns(l, csv_row_width(row));
    for (size_t i = 0; i < l->csv.n && rc == 0; i++) {
        struct bytes name = normalize_name(row->cells[i].text, c->arena);
        l->csv.unnamed[i] = name.n == 0;
        if (name.n > 0)
            rc = add_name(l, i, name, c->e);
        note_number(l, name);
        note_unsplit(l, name);
    }
    return rc;
}

// Reads the column names from --columns. An empty name, as in "a,b,,d", skips that column.
static int names_of_option(struct lines *l, struct err *e)
{
    const char *p = l->options->names;
    size_t n = 1;
    int rc = 0;

    for (const char *comma = p; (comma = strchr(comma, ',')) != NULL; comma++)
        n++;
    alloc_columns(l, n);
    for (size_t i = 0; i < n && rc == 0; i++) {
        size_t length = strcspn(p, ",");
        if (length > 0)
            rc = add_name(l, i, bytes_of(p, length), e);
        p += length + 1;
    }
    return rc;
}

static int find_key(struct lines *l, struct err *e)
{
    struct suggestion near = {.name = l->options->key};

    l->csv.key = l->csv.n;
    if (near.name == NULL || lines_set_of_key(l) != NULL)
        return 0;
    for (size_t i = 0; i < l->csv.n; i++) {
        if (l->csv.of[i] == NULL)
            continue;
        if (bytes_eq_str(l->csv.of[i]->name, near.name)) {
            l->csv.key = i;
            return 0;
        }
        suggest(&near, (const char *)l->csv.of[i]->name.p);
    }
    return err_set(e, LEAT_EDECODE, "there is no column %s to take the key from%s", near.name,
                   suggest_text(&near));
}

// --- the beginning of the file ---

static int find_separator(struct lines *l, struct lines_call *c)
{
    struct csv_layout layout;
    const uint8_t *nl;
    bool declared = csv_layout_declared(c->in, &layout);
    int rc = 0;

    if (declared)
        lines_skip(l, c, layout.skip);
    while (l->at < l->options->header && c->in.n > 0) {
        nl = memchr(c->in.p, '\n', c->in.n);
        lines_skip(l, c, nl != NULL ? (size_t)(nl - c->in.p) + 1 : c->in.n);
    }
    l->line = l->at;
    if (l->options->header > 1 && c->in.n == 0 && c->end)
        return err_set_tagged(c->e, LEAT_EDECODE, ERR_TAG_NEEDS_OPTION,
                              "the file ends before line %lld, which --header names",
                              (long long)l->options->header);
    if (l->options->separator != 0)
        layout.separator = l->options->separator;
    else if (!declared)
        rc = csv_layout_find(c->in, c->end, l->columns->point, &layout, c->e);
    l->csv.row.separator = layout.separator;
    l->columns->comma_decimals |= layout.separator == ';';
    l->columns->comma_separated |= layout.separator == ',';
    return rc;
}

// Reads the header row. Returns 1, 0 if more input is needed, or an error.
static int read_names(struct lines *l, struct lines_call *c)
{
    size_t used;
    int rc;

    while ((rc = csv_row(&l->csv.row, c->in, c->end, c->arena, &used, c->e)) == 1) {
        l->line = l->at;
        if (!csv_row_is_empty(&l->csv.row))
            break;
        lines_skip(l, c, used);
    }
    if (rc == 1 && l->options->header == 0)
        rc = csv_layout_check_names(c->in, c->end, l->csv.row.separator, l->line, c->e) < 0
                 ? c->e->code
                 : 1;
    if (rc == 1)
        lines_skip(l, c, used);
    return rc;
}

// Determines the column names. Returns 1, or 0 without consuming anything if more input is needed.
static int begin(struct lines *l, struct lines_call *c)
{
    bool given = l->options->names != NULL;
    struct bytes start = c->in;
    int rc = c->in.n > 0 ? find_separator(l, c) : 0;

    if (rc < 0 || start.n == 0 || (c->in.n == 0 && c->end))
        return rc;
    rc = given && l->options->header == 0 ? 1 : c->in.n == 0 ? 0 : read_names(l, c);
    if (rc == 0) {
        c->in = start;
        l->at = 1;
    }
    if (rc != 1)
        return rc;
    rc = given ? names_of_option(l, c->e) : names_of_row(l, c);
    if (rc == 0)
        rc = find_key(l, c->e);
    return rc < 0 ? rc : 1;
}

// --- rows ---

static int check_length(const struct lines *l, struct err *e)
{
    const struct csv_row *row = &l->csv.row;

    if (row->n < l->csv.n || csv_row_width(row) > l->csv.n)
        return err_set(e, LEAT_EDECODE, "%lld cell%s where the header has %lld column%s",
                       COUNTED(row->n), COUNTED(l->csv.n));
    for (size_t i = 0; i < l->csv.n; i++) {
        struct bytes text = row->cells[i].text;
        if (text.n > 0 && l->csv.unnamed[i])
            return err_set_tagged(
                e, LEAT_EDECODE, ERR_TAG_NEEDS_OPTION,
                "column %zu has no name but contains \"%.*s\"; --header LINE --columns "
                "a,b,... names all columns, and an empty name omits one",
                i + 1, (int)(text.n < 40 ? text.n : 40), (const char *)text.p);
        if (!bytes_is_utf8(text))
            return lines_not_utf8(text, e);
        if (text.n > 0 && memchr(text.p, 0, text.n) != NULL)
            return err_set(e, LEAT_EDECODE, "a zero byte in column %zu: the file is not text",
                           i + 1);
    }
    return 0;
}

// Adds a warning about the current row. *n counts such warnings, and only the first few are shown.
static void note_row(struct lines *l, int64_t *n, const char *what)
{
    if (++*n <= ROWS_NAMED_MAX && lines_first_sight(l))
        buf_printf(&l->columns->notes, "%s:%lld %s%s\n", l->file, (long long)l->line, what,
                   *n == ROWS_NAMED_MAX ? "; further such rows are not listed" : "");
}

static bool is_sum_word(struct bytes text)
{
    static const char *const words[] = {
        "total",          "totals",        "grand total",   "sum",        "summe",    "gesamt",
        "totalt",         "totaal",        "somme",         "totale",     "subtotal", "gesamtsumme",
        "gesamtergebnis", "total general", "total général", "eindtotaal", "totalsum", "summa",
        "sub-total",      "zwischensumme", "sous-total",    "subtotaal"};

    text.n -= text.n > 0 && text.p[text.n - 1] == ':';
    for (size_t k = 0; text.n > 0 && k < ARRAY_LEN(words); k++)
        if ((text.p[0] | 0x20) == words[k][0] && text.n == strlen(words[k]) &&
            strncasecmp((const char *)text.p, words[k], text.n) == 0)
            return true;
    return false;
}

// Returns whether the first or last of several words labels a total: "Total sales", "North total".
static bool is_sum_phrase(struct bytes text)
{
    const uint8_t *first = memchr(text.p, ' ', text.n), *last;

    if (first == NULL)
        return false;
    last = memrchr(text.p, ' ', text.n);
    return is_sum_word(bytes_of(text.p, (size_t)(first - text.p))) ||
           is_sum_word(bytes_of(last + 1, text.n - (size_t)(last + 1 - text.p)));
}

// Warns of a row whose first cell suggests a spreadsheet total. The row is still sent, since the
// cell may be ordinary data, such as "Total Recall".
static void detect_total(struct lines *l)
{
    const struct csv_cell *label = l->csv.row.cells;
    struct buf what = BUF_EMPTY;

    l->csv.sum_line = 0;
    while (label->text.n == 0 && label + 1 < l->csv.row.cells + l->csv.row.n)
        label++;
    if (is_sum_word(label->text)) {
        l->csv.sum_line = l->line;
        snprintf(l->csv.sum, sizeof l->csv.sum, "%.*s",
                 (int)label->text.n - (label->text.p[label->text.n - 1] == ':'),
                 (const char *)label->text.p);
    } else if (label->text.n == 0 || !is_sum_phrase(label->text)) {
        return;
    }
    if (l->line == l->options->last) // --last names this row, so the user wants it sent
        return;
    buf_append_str(&what, "begins with \"");
    buf_append_cut(&what, label->text, COLUMN_SAMPLE_SIZE);
    buf_append_str(&what, "\" and may be a total of other rows, but is sent as a record");
    note_row(l, &l->csv.n_sums, buf_cstr(&what));
    buf_deinit(&what);
}

// Returns the size of the current row as JSON, if all its cells are encoded as strings.
static size_t exact_size(struct lines *l)
{
    struct buf *out = &l->csv.out;

    buf_clear(out);
    for (size_t i = 0; i < l->csv.n; i++)
        if (l->csv.of[i] != NULL)
            json_write_text(l->csv.row.cells[i].text, out);
    return out->n + l->csv.name_bytes;
}

static void scan_row(struct lines *l, struct lines_call *c)
{
    const struct csv_row *row = &l->csv.row;

    c->out->size = l->csv.name_bytes + 2;
    for (size_t i = 0; i < l->csv.n; i++) {
        if (l->csv.of[i] == NULL || csv_columns_is_null(l->columns, row->cells[i].text))
            continue;
        csv_columns_scan(l->columns, l->csv.of[i], &row->cells[i], l->file, l->line);
        // A cell that contains the separator must be quoted, so its quotes do not imply a string.
        l->csv.of[i]->unquoted |=
            memchr(row->cells[i].text.p, row->separator, row->cells[i].text.n) != NULL;
        c->out->size += row->cells[i].text.n + 2;
    }
    if (c->out->size > EXACT_SIZE_BYTES)
        c->out->size = exact_size(l);
}

static int write_row(struct lines *l, struct lines_call *c)
{
    const struct csv_row *row = &l->csv.row;
    struct buf *out = &l->csv.out;
    int rc = 0;

    buf_clear(out);
    buf_append_byte(out, '{');
    for (size_t i = 0; i < l->csv.n && rc == 0; i++) {
        struct column *column = l->csv.of[i];
        bool is_empty = csv_columns_is_null(l->columns, row->cells[i].text);
        if (column == NULL || (is_empty && !column->nullable))
            continue;
        if (out->n > 1)
            buf_append_byte(out, ',');
        buf_append_bytes(out, column->json);
        if (is_empty)
            buf_append_str(out, "null");
        else
            rc = column_write(l->columns, column, row->cells[i].text, out, c->e);
    }
    if (l->options->n_sets > 0)
        lines_append_sets(l, out, out->n == 1);
    buf_append_byte(out, '}');
    c->out->value = buf_bytes(out);
    return rc;
}

// Remembers a key whose text would change if read as a number: 1.10 would collide with 1.1.
static void check_key(const struct lines *l, const struct lines_call *c, struct column *column,
                      struct bytes cell)
{
    char number[CELL_NUMBER_SIZE], point = l->columns->point;
    size_t n =
        cell_class(cell, point) != CELL_NUMBER ? 0 : cell_number(cell, point ? point : '.', number);
    struct bytes key;

    if (n > 0 && lines_key_of_json(bytes_of(number, n), c->arena, &key, NULL) == 0 &&
        !bytes_eq(key, cell))
        csv_columns_key_differs(column, cell, l->file, l->line);
}

static int key_of(struct lines *l, struct lines_call *c)
{
    const struct lines_set *set = lines_set_of_key(l);
    struct buf json = BUF_EMPTY;

    if (set != NULL)
        return lines_key_of_json(set->json, c->arena, &c->out->key, c->e);
    if (l->csv.key == l->csv.n)
        return 0;
    struct column *column = l->csv.of[l->csv.key];
    struct bytes cell = l->csv.row.cells[l->csv.key].text;
    if (csv_columns_is_null(l->columns, cell))
        return err_set(c->e, LEAT_EDECODE, "column %s, which gives the key, is empty",
                       l->options->key);
    c->out->key = cell;
    if (l->looking)
        check_key(l, c, column, cell);
    if (l->looking || column->type == COLUMN_TEXT)
        return 0;
    int rc = column_write(l->columns, column, cell, &json, c->e);
    if (rc == 0)
        rc = lines_key_of_json(buf_bytes(&json), c->arena, &c->out->key, c->e);
    buf_deinit(&json);
    return rc;
}

static bool repeats_names(struct lines *l)
{
    struct csv_row *row = &l->csv.row;
    struct bytes mark = BYTES_LIT("\xef\xbb\xbf"), *first = &row->cells[0].text;
    size_t same = 0;

    if (bytes_starts(*first, mark))
        *first = bytes_of(first->p + mark.n, first->n - mark.n);
    if (row->n < l->csv.n || l->options->names != NULL)
        return false;
    for (size_t i = 0; i < l->csv.n; i++) {
        if (l->csv.of[i] != NULL && !bytes_eq(row->cells[i].text, l->csv.of[i]->name))
            return false;
        same += l->csv.of[i] != NULL;
    }
    if (same < 2) // a single cell may equal its column's name by chance
        return false;
    note_row(l, &l->csv.n_repeats, "repeats the header, and is skipped");
    return true;
}

// Returns whether the row is a line of dashes, as database shells print below the header. Single
// dashes, quoted dashes and dashes in a file of one column are values.
static bool is_rule(struct lines *l)
{
    const struct csv_row *row = &l->csv.row;
    bool drawn = false;

    for (size_t i = 0; i < row->n; i++) {
        struct bytes text = row->cells[i].text;
        for (size_t k = 0; k < text.n; k++)
            if (text.p[k] != '-' && text.p[k] != '=' && text.p[k] != '_')
                return false;
        drawn |= text.n > 1 && !row->cells[i].quoted;
    }
    if (!drawn || l->csv.n < 2)
        return false;
    note_row(l, &l->csv.n_rules, "is only a separator line, and is skipped");
    return true;
}

// Warns once of "" in a file that does not quote all its strings, where it means the empty string.
// In a file of one column, many programs also write a null that way, to avoid an empty line.
static void detect_empty_string(struct lines *l)
{
    if (l->columns->noted_empty_string || l->csv.row.n < l->csv.n)
        return;
    for (size_t i = 0; i < l->csv.n; i++) {
        const struct csv_cell *cell = &l->csv.row.cells[i];

        if (l->csv.of[i] == NULL || cell->formula)
            continue;
        if (!cell->quoted)
            l->csv.has_bare_cell |= cell->text.n == 0 || (l->csv.n > 1 && cell->text.p[0] >= 'A');
        else if (cell->text.n == 0 && l->csv.empty_string_line == 0)
            l->csv.empty_string_line = l->line;
    }
    if (!l->csv.has_bare_cell || l->csv.empty_string_line == 0)
        return;
    l->columns->noted_empty_string = true;
    buf_printf(
        &l->columns->notes,
        "%s:%lld has \"\", which is read as a missing value; to keep empty strings, send JSON\n",
        l->file, (long long)l->csv.empty_string_line);
}

static int record(struct lines *l, struct lines_call *c)
{
    int rc = check_length(l, c->e);

    if (rc == 0 && lines_first_sight(l))
        detect_total(l);
    if (rc == 0 && l->looking)
        scan_row(l, c);
    else if (rc == 0)
        rc = write_row(l, c);
    if (rc == 0)
        rc = key_of(l, c);
    return rc < 0 ? rc : 1;
}

static int at_end(const struct lines *l, struct lines_call *c)
{
    if (!c->end || c->in.n > 0 || !l->looking || l->csv.sum_line == 0 || l->options->last > 0)
        return 0;
    return err_set_tagged(c->e, LEAT_EDECODE, ERR_TAG_NEEDS_OPTION,
                          "the last row begins with \"%s\" and seems to be a total of the others: "
                          "--last %lld skips it, --last %lld keeps it",
                          l->csv.sum, (long long)l->csv.sum_line - 1, (long long)l->csv.sum_line);
}

int csv_lines_next(struct lines *l, struct lines_call *c)
{
    size_t used;
    int rc = l->csv.n > 0 ? 1 : begin(l, c);

    while (rc == 1) {
        if (c->in.n > 0)
            l->line = l->at;
        rc = csv_row(&l->csv.row, c->in, c->end, c->arena, &used, c->e);
        if (rc != 1)
            break;
        lines_skip(l, c, used);
        detect_empty_string(l);
        if (!csv_row_is_empty(&l->csv.row) && !repeats_names(l) && !is_rule(l))
            return record(l, c);
    }
    return rc == 0 ? at_end(l, c) : rc;
}
