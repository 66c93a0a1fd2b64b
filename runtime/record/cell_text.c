// SPDX-License-Identifier: Apache-2.0
#include "runtime/record/cell_text.h"

#include <math.h>
#include <string.h>

#include "runtime/base/datetime.h"

// Replaces the JSON string that begins at `start` by its content.
static int unquote_cell(struct buf *out, size_t start, struct err *e)
{
    struct arena a = {0};
    struct bytes json = arena_copy(&a, bytes_of(out->p + start, out->n - start));
    struct value text;
    int rc = value_decode(FORMAT_JSON, json, &a, &text, e);

    if (rc == 0)
        rc = value_force(&text, &a, e);
    if (rc == 0) {
        out->n = start;
        buf_append_bytes(out, text.s);
    }
    arena_deinit(&a);
    return rc;
}

int cell_text_append(const struct value *v, struct buf *out, struct err *e)
{
    size_t start = out->n;

    if (v->type == VALUE_TEXT)
        buf_append_bytes(out, v->s);
    if (v->type == VALUE_TEXT || value_is_nil(v))
        return 0;
    int rc = value_write_json(v, out, e);

    return rc == 0 && out->p[start] == '"' ? unquote_cell(out, start, e) : rc;
}

void cell_text_set(const struct value *v, struct buf *out)
{
    buf_clear(out);
    if (v->type == VALUE_FLOAT && !isfinite(v->f))
        buf_append_str(out, v->f > 0 ? "inf" : "-inf");
    else if (cell_text_append(v, out, NULL) != 0 && out->n == 0)
        buf_append_str(out, "?");
}

// --- spreadsheets ---

bool spreadsheet_is_formula(struct bytes text)
{
    static const char *const wide[] = {"＝", "＋", "－", "＠"}; // the Unicode full-width forms

    if (text.n == 0)
        return false;
    for (size_t i = 0; i < ARRAY_LEN(wide); i++)
        if (bytes_starts(text, bytes_str(wide[i])))
            return true;
    return strchr("=+-@\t\r'", text.p[0]) != NULL;
}

// Returns whether a word can be part of a date, time or number: "5 mar", "2:30 PM", 12E4. Months
// are matched by their first three letters, in Western European languages.
static bool is_date_word(struct bytes word, bool after_space)
{
    static const char months[] = "jan feb mar apr may jun jul aug sep oct nov dec mai mrz okt dez "
                                 "mei fev avr jui aou ene abr ago dic gen mag giu lug set ott maj ";
    char begin[5] = "    ";

    for (size_t i = 0; i < word.n && i < 3; i++)
        begin[i] = (char)(word.p[i] | 0x20);
    if (word.n >= 3)
        return word.n <= 9 && strstr(months, begin) != NULL;
    if (word.n == 2)
        return begin[1] == 'm' && (begin[0] == 'a' || begin[0] == 'p');
    return begin[0] == 'e' || (after_space && (begin[0] == 'a' || begin[0] == 'p'));
}

// Returns whether a spreadsheet may read the text as a number or date, like "0150" or "5 mar".
static bool reads_as_number(struct bytes text)
{
    size_t digits = 0, words = 0, n;

    for (size_t i = 0; i < text.n; i += n) {
        uint8_t c = text.p[i];
        n = 1;
        if (c >= '0' && c <= '9') {
            digits++;
        } else if ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') {
            while (i + n < text.n && (text.p[i + n] | 0x20) >= 'a' && (text.p[i + n] | 0x20) <= 'z')
                n++;
            if (words++ > 0 ||
                !is_date_word(bytes_of(text.p + i, n), i > 0 && text.p[i - 1] == ' '))
                return false;
        } else if (bytes_starts(bytes_of(text.p + i, text.n - i), BYTES_LIT("€"))) {
            n = 3;
        } else if (bytes_starts(bytes_of(text.p + i, text.n - i), BYTES_LIT("£"))) {
            n = 2;
        } else if (c == 0 || strchr("., :/-+%$()'", c) == NULL) {
            return false;
        }
    }
    return digits > 0;
}

static bool would_be_converted(struct bytes text)
{
    int64_t day;

    // A spreadsheet converts an ISO date without loss, so it needs no protection.
    if (text.n == 0 || (text.n == 10 && datetime_parse(text, &day) == 0))
        return false;
    return spreadsheet_is_formula(text) || reads_as_number(text) || bytes_eq_nocase(text, "true") ||
           bytes_eq_nocase(text, "false");
}

static void put_apostrophe(struct buf *text)
{
    buf_append_byte(text, 0);
    memmove(text->p + 1, text->p, text->n - 1);
    text->p[0] = '\'';
}

void spreadsheet_text_set(const struct value *cell, const char *type, struct buf *text)
{
    bool is_time = bytes_starts(bytes_str(type), BYTES_LIT("time"));
    bool is_decimal = bytes_starts(bytes_str(type), BYTES_LIT("decimal"));
    char date[DATETIME_TEXT_SIZE];
    int64_t ms, i15 = 1000000000000000;

    cell_text_set(cell, text);
    // Spreadsheets keep only 15 digits.
    if (cell->type == VALUE_INT && (cell->i >= i15 || cell->i <= -i15))
        put_apostrophe(text);
    if (!cell_is_string(cell) && cell->type != VALUE_BYTES)
        return;
    if (is_time && datetime_parse(buf_bytes(text), &ms) == 0) {
        int micros = datetime_nanos(buf_bytes(text)) / 1000;

        datetime_format(ms, date);
        date[10] = ' ';
        buf_clear(text);
        buf_append(text, date, ms % 1000 == 0 && micros == 0 ? 19 : 23);
        if (micros != 0)
            buf_printf(text, "%03d", micros);
    } else if (!is_time && !is_decimal && would_be_converted(buf_bytes(text))) {
        put_apostrophe(text);
    }
}
