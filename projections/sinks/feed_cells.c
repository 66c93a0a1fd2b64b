// SPDX-License-Identifier: Apache-2.0
//
// Converts values to PostgreSQL's text input formats, without rounding.
#include "projections/sinks/feed_source.h"

#include <math.h>

#include "projections/sql/wide_decimal.h"
#include "runtime/base/base64.h"
#include "runtime/base/datetime.h"
#include "runtime/base/hex.h"
#include "runtime/base/number.h"
#include "runtime/record/timestamp.h"

static void invalidate(struct feed_row *row, const struct feed_column *c, const char *why,
                       struct arena *a)
{
    if (row->invalid == NULL)
        row->invalid = c != NULL ? arena_printf(a, "column %s: %s", c->name, why) : why;
    row->invalid_key = row->invalid_key || (c != NULL && c->key);
}

// Returns the time in ISO 8601, or BYTES_NULL if it is out of range. A float is a mean of times.
static struct bytes time_text(const struct value *v, bool micros, struct arena *a)
{
    if (v->type == VALUE_FLOAT && !(fabs(v->f) < 0x1p62))
        return BYTES_NULL;
    int64_t n = v->type == VALUE_FLOAT ? llround(v->f) : v->i;
    struct timestamp t = micros ? timestamp_of_micros(n) : (struct timestamp){.ms = n};
    if (t.ms < DATETIME_MIN || t.ms > DATETIME_MAX)
        return BYTES_NULL;
    char *text = arena_alloc(a, TIMESTAMP_TEXT_SIZE);
    timestamp_format(t, timestamp_digits(t), text);
    return bytes_str(text);
}

static struct bytes scalar_text(const struct value *v, struct arena *a)
{
    char *text = arena_alloc(a, v->type == VALUE_BYTES ? 2 * v->s.n + 3 : DECIMAL_TEXT_SIZE);

    if (v->type == VALUE_INT)
        return bytes_of(text, number_format_int(v->i, text));
    if (v->type == VALUE_DECIMAL)
        return bytes_of(text, decimal_format(value_as_decimal(v), text));
    if (v->type == VALUE_FLOAT && !isfinite(v->f))
        return v->f > 0 ? BYTES_LIT("Infinity") : BYTES_LIT("-Infinity");
    if (v->type == VALUE_FLOAT)
        return bytes_of(text, number_format_float(v->f, text));
    ASSERT(v->type == VALUE_BYTES);
    text[0] = '\\';
    text[1] = 'x';
    hex_write(v->s, text + 2);
    return bytes_of(text, 2 * v->s.n + 2);
}

void feed_cell_set(const struct feed_source *s, int i, const struct value *stored,
                   struct feed_cell *cells, struct feed_row *row, struct arena *a)
{
    const struct feed_column *to = &s->target.columns[i];
    const struct column *from = &s->columns[i];
    struct value v = *stored;

    cells[i] = (struct feed_cell){0};
    if (value_is_nil(&v) && to->key && s->target.kind == FEED_TABLE)
        invalidate(row, to,
                   "the key is NULL, which PostgreSQL does not allow: use coalesce() in the view, "
                   "or filter such rows out",
                   a);
    if (value_is_nil(&v))
        return;
    cell_decimal(&v, from);
    cells[i].is_string = to->type == LOGICAL_ANY && (v.type == VALUE_TEXT || v.type == VALUE_BYTES);
    if (v.type == VALUE_TEXT) {
        cells[i].text = v.s.n > 0 ? v.s : BYTES_LIT("");
        if (memchr(cells[i].text.p, 0, v.s.n) != NULL)
            invalidate(row, to, "PostgreSQL cannot store the character NUL in a string", a);
    } else if (to->type == LOGICAL_TIME && v.type != VALUE_BYTES) {
        cells[i].text = time_text(&v, column_has_micros(from), a);
        if (bytes_is_null(cells[i].text))
            invalidate(row, to, "the time is not in the years 1 to 9999", a);
    } else if (to->type == LOGICAL_BOOL && v.type == VALUE_INT) {
        cells[i].text = v.i != 0 ? BYTES_LIT("true") : BYTES_LIT("false");
    } else if (from->type == LOGICAL_DECIMAL && v.type == VALUE_FLOAT) {
        invalidate(row, to, SQL_DECIMAL_OVERFLOW, a);
    } else {
        cells[i].text = scalar_text(&v, a);
    }
}

// --- the body of an append ---

// Converts a field to what a table's column of the same type would store. An `any` column keeps
// booleans, objects and all digits, since PostgreSQL has jsonb for it.
static int convert_field(const struct column *c, struct value *v, bool *is_json, struct arena *a,
                         struct err *e)
{
    bool is_string = v->type == VALUE_TEXT || (v->type == VALUE_LAZY && v->s.p[0] == '"');
    struct column as = *c;
    struct value given = *v;

    *is_json = c->type == LOGICAL_ANY && !is_string;
    if (*is_json)
        as.type = LOGICAL_JSON;
    if (c->type == LOGICAL_BLOB && is_string) {
        int rc = value_force(&given, a, e);

        if (rc != 0)
            return rc;
        if (!base64_read(given.s, a, &given.s))
            return err_set(e, LEAT_ETYPE, "column %s expects a blob in base64", c->name);
    }
    return cell_convert(&as, &given, a, v, e);
}

static int find_column(const struct feed_source *s, struct bytes name, int likely)
{
    for (int k = 0; k < s->target.n_columns; k++) {
        int i = (likely + k) % s->target.n_columns;

        if (bytes_eq_str(name, s->columns[i].name))
            return i;
    }
    return -1;
}

static int parse_fields(const struct feed_source *s, const struct value *body,
                        struct feed_cell *cells, struct feed_row *row, struct arena *a,
                        struct err *e)
{
    struct value_iter it;
    struct bytes name;
    struct value v;
    int rc, i = -1;

    value_iter_init(&it, body, a);
    while ((rc = value_iter_token(&it, &name, &v, e)) == 1) {
        bool is_json;

        i = find_column(s, name, i + 1);
        if (i < 0)
            return err_set(e, LEAT_ETYPE, "%.*s is not among the columns %s", BYTES_FMT(name),
                           s->declared);
        rc = convert_field(&s->columns[i], &v, &is_json, a, e);
        if (rc != 0)
            return rc;
        feed_cell_set(s, i, &v, cells, row, a);
        cells[i].is_string = cells[i].is_string && !is_json;
    }
    return rc;
}

void feed_cells_parse(const struct feed_source *s, struct bytes body, struct feed_cell *cells,
                      struct feed_row *row, struct arena *a)
{
    struct value root;
    struct err e;
    int rc = value_decode(FORMAT_JSON, body, a, &root, &e);

    memset(cells, 0, (size_t)s->target.n_columns * sizeof *cells);
    if (rc == 0 && !value_is_object(&root))
        rc = err_set(&e, LEAT_ETYPE, "a row needs an object, not %s", value_type_name(&root));
    if (rc == 0)
        rc = parse_fields(s, &root, cells, row, a, &e);
    if (rc != 0)
        invalidate(row, NULL, arena_strdup(a, e.text), a);
}
