// SPDX-License-Identifier: Apache-2.0
#include "projections/tables/cell.h"

#include <math.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "projections/sql/wide_decimal.h"
#include "runtime/base/datetime.h"
#include "runtime/base/decimal.h"
#include "runtime/base/number.h"
#include "runtime/record/binary_fields.h"
#include "runtime/record/json_null.h"
#include "runtime/record/timestamp.h"
#include "runtime/record/passthrough_token.h"

enum { SHOWN_BYTES_MAX = 60 }; // how much of a refused value an error shows

static bool parse_decimal_type(struct bytes text, int *precision, int *scale)
{
    char s[32];
    char end;

    if (text.n >= sizeof s)
        return false;
    memcpy(s, text.p, text.n);
    s[text.n] = 0;
    return sscanf(s + strlen("decimal"), " ( %d , %d ) %c", precision, scale, &end) == 2 &&
           *precision >= 1 && *precision <= DECIMAL_DIGITS_MAX && *scale >= 0 &&
           *scale <= *precision;
}

bool logical_parse(struct bytes text, enum logical *type, int *precision, int *scale)
{
    static const struct {
        const char *name;
        enum logical type;
    } names[] = {
        {"any", LOGICAL_ANY},     {"text", LOGICAL_TEXT}, {"integer", LOGICAL_INTEGER},
        {"int", LOGICAL_INTEGER}, {"real", LOGICAL_REAL}, {"blob", LOGICAL_BLOB},
        {"time", LOGICAL_TIME},   {"bool", LOGICAL_BOOL}, {"json", LOGICAL_JSON},
        {"number", LOGICAL_REAL},
    };

    *precision = *scale = 0;
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (text.n == strlen(names[i].name) &&
            strncasecmp((const char *)text.p, names[i].name, text.n) == 0) {
            *type = names[i].type;
            return true;
        }
    if (text.n == strlen("time(6)") && strncasecmp((const char *)text.p, "time(6)", text.n) == 0) {
        *type = LOGICAL_TIME;
        *scale = TIME_SCALE_MICROS;
        return true;
    }
    *type = LOGICAL_DECIMAL;
    if (text.n <= 7 || strncasecmp((const char *)text.p, "decimal", 7) != 0 ||
        !parse_decimal_type(text, precision, scale))
        return false;
    if (*precision > DECIMAL_NARROW_DIGITS)
        *type = LOGICAL_WIDE;
    return true;
}

const char *logical_storage(enum logical type)
{
    switch (type) {
    case LOGICAL_ANY:
        return "ANY";
    case LOGICAL_TEXT:
    case LOGICAL_JSON:
    case LOGICAL_WIDE:
        return "TEXT";
    case LOGICAL_REAL:
        return "REAL";
    case LOGICAL_BLOB:
        return "BLOB";
    case LOGICAL_INTEGER:
    case LOGICAL_TIME:
    case LOGICAL_BOOL:
    case LOGICAL_DECIMAL:
        return "INTEGER";
    }
    UNREACHABLE("no such logical type");
}

static bool is_decimal(const struct column *c)
{
    return c->type == LOGICAL_DECIMAL || c->type == LOGICAL_WIDE;
}

static struct value stored_string(enum value_type type, struct bytes s)
{
    return bytes_is_null(s) ? VALUE_OF_NULL : value_of_words(type, (uintptr_t)s.p, s.n);
}

static int convert_decimal(struct value *to, const struct column *c, const struct value *v,
                           struct arena *tmp)
{
    char cell[WIDE_TEXT_SIZE];
    struct decimal d;

    if (value_decimal(v, &d) != 0 || decimal_rescale(d, c->scale, &d) != 0 ||
        !decimal_fits(d, c->precision, c->scale))
        return LEAT_ETYPE;
    if (c->type == LOGICAL_WIDE)
        *to = stored_string(VALUE_TEXT, arena_copy(tmp, bytes_of(cell, wide_encode(d, cell))));
    else
        *to = value_int((int64_t)d.i);
    return 0;
}

static int to_integer(const struct value *v, int64_t *out)
{
    switch ((enum value_type)v->type) {
    case VALUE_INT:
        *out = v->i;
        return 0;
    case VALUE_FLOAT:
        if (!(v->f >= -9.2e18 && v->f <= 9.2e18) || v->f != floor(v->f))
            return LEAT_ETYPE;
        *out = (int64_t)v->f;
        return 0;
    case VALUE_DECIMAL:
        return decimal_to_int(value_as_decimal(v), out) ? 0 : LEAT_ETYPE;
    default:
        return LEAT_ETYPE;
    }
}

static int to_real(const struct value *v, double *out)
{
    switch ((enum value_type)v->type) {
    case VALUE_INT:
        *out = (double)v->i;
        return 0;
    case VALUE_FLOAT:
        *out = v->f;
        return isfinite(v->f) ? 0 : LEAT_ETYPE;
    case VALUE_DECIMAL:
        *out = decimal_to_float(value_as_decimal(v));
        return 0;
    default:
        return LEAT_ETYPE;
    }
}

// A fraction beside a small number of milliseconds suggests that it counts seconds.
static bool may_be_seconds(const struct column *c, const struct value *v)
{
    struct value whole = *v;
    int64_t n;

    if (column_has_micros(c) || (v->type != VALUE_FLOAT && v->type != VALUE_DECIMAL))
        return false;
    timestamp_floor(&whole, false);
    return to_integer(&whole, &n) != 0;
}

static int refuse_finer(const struct column *c, struct timestamp t, struct err *e)
{
    char text[TIMESTAMP_TEXT_SIZE];

    timestamp_format(t, timestamp_digits(t), text);
    return err_set(e, LEAT_EKEY,
                   "%s is finer than the %s of this key column, so different keys could become one "
                   "row: declare the column %s, or truncate the time with time(%s)",
                   text, column_has_micros(c) ? "microseconds" : "milliseconds",
                   timestamp_digits(t) == TIME_SCALE_MICROS ? "time(6)" : "text", c->name);
}

// Converts a time from its token, or else from the decoded value. A day as 20260305 is that day
// here too. What looks like seconds may be somebody's birthday in 1970.
static int convert_time(struct value *to, const struct column *c, const struct value *token,
                        const struct value *v, struct err *e)
{
    bool exact = c->pk > 0 || column_has_micros(c);
    bool lossy = token->type == VALUE_LAZY && v->type != VALUE_TEXT;
    struct timestamp t = {0};
    bool found = v->type == VALUE_TEXT && !exact ? datetime_parse(v->s, &t.ms) == 0
                                                 : timestamp_of(exact && lossy ? token : v, &t);
    int64_t day;

    if (!found || t.ms < DATETIME_MIN || t.ms > DATETIME_MAX ||
        (!token_is_typed(token) && may_be_seconds(c, v)))
        return LEAT_ETYPE;
    if (v->type != VALUE_TEXT && datetime_of_number(t.ms, DATETIME_NOWHERE, &day) == NULL &&
        t.nanos == 0)
        t.ms = day;
    if (c->pk > 0 && !c->truncates &&
        t.nanos % (column_has_micros(c) ? NANOS_PER_MICRO : NANOS_PER_MS) != 0)
        return refuse_finer(c, t, e);
    *to = value_int(column_has_micros(c) ? timestamp_micros(t) : t.ms);
    return 0;
}

// Refuses an exact number that would be rounded in a key column of the type real.
static int check_real_key(const struct value *v, struct arena *tmp, struct err *e)
{
    struct buf digits = BUF_EMPTY;
    double f;
    int rc = to_real(v, &f);

    if (rc == 0)
        rc = value_key_bytes(v, &digits, e);
    if (rc == 0 &&
        (v->type == VALUE_INT ? !value_eq(v, &(struct value){.type = VALUE_FLOAT, .f = f}, tmp)
                              : !token_fits_float(buf_bytes(&digits), f)))
        rc = err_set(e, LEAT_EKEY,
                     "the key %s has more digits than a real holds, so different keys could become "
                     "one row: declare the column as integer or decimal",
                     buf_cstr(&digits));
    buf_deinit(&digits);
    return rc;
}

static int convert_json(struct value *to, const struct value *v, struct arena *tmp,
                        struct err *e)
{
    struct buf out = BUF_EMPTY;
    int rc = value_write_json(v, &out, e);

    if (rc == 0)
        *to = stored_string(VALUE_TEXT, arena_copy(tmp, buf_bytes(&out)));
    buf_deinit(&out);
    return rc;
}

static int convert_any(struct value *to, const struct value *v, struct arena *tmp,
                       struct err *e)
{
    char text[DECIMAL_TEXT_SIZE];

    switch ((enum value_type)v->type) {
    case VALUE_BOOL:
        *to = value_int(v->b);
        return 0;
    case VALUE_INT:
        *to = value_int(v->i);
        return 0;
    case VALUE_FLOAT:
        if (!isfinite(v->f))
            return LEAT_ETYPE;
        *to = value_float(v->f);
        return 0;
    case VALUE_DECIMAL:
        *to = value_text(
            arena_copy(tmp, bytes_of(text, decimal_format(value_as_decimal(v), text))));
        return 0;
    case VALUE_TEXT:
        *to = stored_string(VALUE_TEXT, v->s);
        return 0;
    case VALUE_BYTES:
        *to = stored_string(VALUE_BYTES, v->s.p != NULL ? v->s : BYTES_LIT(""));
        return 0;
    default:
        return convert_json(to, v, tmp, e);
    }
}

static int convert_integer(struct value *to, const struct column *c, const struct value *v)
{
    int64_t n = 0;
    int rc;

    if (c->type == LOGICAL_INTEGER)
        rc = to_integer(v, &n);
    else
        rc = v->type == VALUE_BOOL ? 0 : LEAT_ETYPE;
    if (rc == 0)
        *to = value_int(c->type == LOGICAL_BOOL ? v->b : n);
    return rc;
}

static int convert_typed(struct value *to, const struct column *c, const struct value *v,
                         struct arena *tmp, struct err *e)
{
    double f;
    int rc;

    switch (c->type) {
    case LOGICAL_TEXT:
        if (v->type != VALUE_TEXT)
            return LEAT_ETYPE;
        *to = stored_string(VALUE_TEXT, v->s.p != NULL ? v->s : BYTES_LIT(""));
        return 0;
    case LOGICAL_BLOB:
        if (v->type != VALUE_BYTES && v->type != VALUE_TEXT)
            return LEAT_ETYPE;
        *to = stored_string(VALUE_BYTES, v->s.p != NULL ? v->s : BYTES_LIT(""));
        return 0;
    case LOGICAL_REAL:
        rc = to_real(v, &f);
        if (rc == 0 && c->pk > 0 && v->type != VALUE_FLOAT)
            rc = check_real_key(v, tmp, e);
        if (rc < 0)
            return rc;
        *to = value_float(f);
        return 0;
    case LOGICAL_JSON:
        return convert_json(to, v, tmp, e);
    case LOGICAL_DECIMAL:
    case LOGICAL_WIDE:
        return convert_decimal(to, c, v, tmp);
    case LOGICAL_ANY:
        return convert_any(to, v, tmp, e);
    default:
        return convert_integer(to, c, v);
    }
}

// Returns whether the string is a value of an SQL database's numbers or times that no column of
// such a type holds.
static bool is_unbounded(struct bytes s)
{
    if (bytes_starts(s, BYTES_LIT("-")))
        s = bytes_of(s.p + 1, s.n - 1);
    return bytes_eq_nocase(s, "infinity") || bytes_eq_nocase(s, "nan");
}

// Returns the type to declare for a value that is not of the column's type, or NULL.
static const char *better_type(const struct column *c, const struct value *v)
{
    bool is_numeric = c->type == LOGICAL_INTEGER || c->type == LOGICAL_REAL;

    if (value_is_object(v) || value_is_array(v))
        return "declare the column as json";
    if (v->type == VALUE_BYTES)
        return "declare the column as blob";
    if (v->type == VALUE_BOOL)
        return "declare the column as bool";
    if (v->type == VALUE_FLOAT)
        return c->type != LOGICAL_REAL ? "declare the column as real" : NULL;
    if (v->type == VALUE_INT)
        return "declare the column as integer";
    if (v->type == VALUE_DECIMAL || (is_numeric && value_decimal(v, &(struct decimal){0}) == 0))
        return "declare the column as a decimal";
    return v->type == VALUE_TEXT ? "declare the column as text" : NULL;
}

// Why the column does not take the value; NULL where the names of the two types say it all.
static const char *misfit(const struct column *c, const struct value *v)
{
    struct decimal d;

    if (v->type == VALUE_TEXT && is_unbounded(v->s))
        return c->type == LOGICAL_REAL
                   ? "the column holds only finite values: declare it as any, or replace the value"
                   : "the column holds only finite values: declare it as text, or replace the "
                     "value";
    if (c->type == LOGICAL_TIME && v->type == VALUE_TEXT)
        return datetime_why(v->s);
    if (c->type == LOGICAL_INTEGER && v->type == VALUE_TEXT && value_decimal(v, &d) == 0 &&
        d.scale == 0)
        return "convert it with int(), or with tonumber() in Lua";
    if (!is_decimal(c))
        return NULL;
    if (value_decimal(v, &d) == 0)
        return decimal_rescale(d, c->scale, &d) == LEAT_EINVAL
                   ? "too many digits after the point: round() it"
                   : c->precision < DECIMAL_DIGITS_MAX
                   ? "too many digits before the point: declare the column with up to 38 digits"
                   : "too many digits before the point: a decimal has at most 38 digits in all";
    if (v->type == VALUE_LAZY || v->type == VALUE_FLOAT)
        return "a decimal has at most 38 digits";
    return v->type == VALUE_TEXT ? "write at most 38 digits and a point, as in -1234.50, without "
                                   "exponent, commas or base64, or declare the column as text"
                                 : NULL;
}

static int refuse(const struct column *c, const struct value *v, struct err *e)
{
    bool exact = is_decimal(c) || c->type == LOGICAL_TIME || c->type == LOGICAL_INTEGER;
    const char *why = misfit(c, v), *better = why != NULL ? why : better_type(c, v);
    struct buf json = BUF_EMPTY, shown = BUF_EMPTY;

    if (e == NULL)
        return LEAT_ETYPE;
    if (better != NULL)
        buf_printf(&shown, ": %s", better);
    if (value_write_json(v, &json, NULL) == 0) {
        buf_append_str(&shown, " (the value is ");
        buf_append_cut(&shown, buf_bytes(&json), SHOWN_BYTES_MAX);
        buf_append_byte(&shown, ')');
    }
    (void)err_set(e, LEAT_ETYPE, "column %s expects %s and got %s%s%s", c->name, c->type_text,
                  value_type_name(v), exact && why == NULL ? " that it cannot hold exactly" : "",
                  buf_cstr(&shown));
    buf_deinit(&json);
    buf_deinit(&shown);
    return LEAT_ETYPE;
}

// Whether the column takes the token `v` as it is: a json column any token, and a decimal column
// the digits of a JSON number, which a float would round.
static bool keeps_digits(const struct column *c, const struct value *v)
{
    if (c->type == LOGICAL_JSON)
        return c->pk == 0;
    return is_decimal(c) && v->format == FORMAT_JSON &&
           v->s.p[0] != '"';
}

int cell_convert(const struct column *c, const struct value *v, struct arena *tmp, struct value *to,
                 struct err *e)
{
    struct value forced = *v;
    int rc;

    ASSERT(v->type != VALUE_MISSING);
    if (v->type == VALUE_NULL) {
        bool is_value = value_is_json_null(v) && c->type == LOGICAL_JSON && c->pk == 0;

        *to = is_value ? value_text(BYTES_LIT("null")) : VALUE_OF_NULL;
        return 0;
    }
    if (c->type == LOGICAL_BLOB && binary_unwrap(&forced, tmp)) {
        *to = forced;
        return 0;
    }
    if (v->type == VALUE_LAZY && c->type == LOGICAL_ANY && c->pk == 0)
        (void)captured_time_as_sorted_text(&forced, tmp);
    else if (v->type == VALUE_LAZY && (c->type == LOGICAL_TEXT || c->type == LOGICAL_BLOB))
        (void)captured_unwrap(&forced);
    if (v->type == VALUE_LAZY && !keeps_digits(c, v)) {
        bool as_key = c->pk > 0 && c->type != LOGICAL_TIME && !is_decimal(c);

        rc = as_key ? token_force_key(&forced, tmp, e) : value_force(&forced, tmp, e);
        // An aggregate writes its rows at the commit, where an error would stop the job.
        if (rc == LEAT_ENUMBER && c->type == LOGICAL_ANY && !as_key && v->format == FORMAT_JSON) {
            forced = value_text(v->s);
            rc = 0;
        }
        if (rc < 0)
            return err_wrap(e, rc, "column %s", c->name);
    }
    rc = c->type == LOGICAL_TIME ? convert_time(to, c, v, &forced, e)
                                 : convert_typed(to, c, &forced, tmp, e);
    if (rc == LEAT_ETYPE)
        return refuse(c, &forced, e);
    return rc < 0 ? err_wrap(e, rc, "column %s", c->name) : 0;
}

void cell_bind_stored(struct db_stmt *s, int i, const struct value *stored)
{
    switch ((enum value_type)stored->type) {
    case VALUE_INT:
        db_bind_int(s, i, stored->i);
        break;
    case VALUE_FLOAT:
        db_bind_double(s, i, stored->f);
        break;
    case VALUE_TEXT:
        db_bind_text(s, i, stored->s);
        break;
    case VALUE_BYTES:
        db_bind_blob(s, i, stored->s);
        break;
    default:
        db_bind_null(s, i);
    }
}

int cell_bind(struct db_stmt *s, int i, const struct column *c, const struct value *v,
              struct arena *tmp, struct err *e)
{
    struct value stored;
    int rc = cell_convert(c, v, tmp, &stored, e);

    if (rc == 0)
        cell_bind_stored(s, i, &stored);
    return rc;
}

static int read_json(struct db_stmt *s, int i, struct arena *a, struct value *out, struct err *e)
{
    struct bytes raw = db_column_text(s, i);

    if (bytes_is_null(raw) || bytes_eq_str(raw, "null")) {
        *out = bytes_is_null(raw) ? VALUE_OF_NULL : VALUE_OF_JSON_NULL;
        return 0;
    }
    return value_decode(FORMAT_JSON, arena_copy(a, raw), a, out, e);
}

struct value cell_stored(struct db_stmt *s, int i)
{
    switch (db_column_type(s, i)) {
    case DB_INT:
        return value_int(db_column_int(s, i));
    case DB_DOUBLE:
        return value_float(db_column_double(s, i));
    case DB_TEXT:
        return value_text(db_column_text(s, i));
    case DB_BLOB:
        return (struct value){.type = VALUE_BYTES, .s = db_column_blob(s, i)};
    case DB_NULL:
        break;
    }
    return VALUE_OF_NULL;
}

static struct value read_stored(struct db_stmt *s, int i, struct arena *a)
{
    struct value v = cell_stored(s, i);

    if (v.type == VALUE_TEXT || v.type == VALUE_BYTES)
        v.s = arena_copy(a, v.s);
    return v;
}

struct value cell_of_micros(int64_t micros, struct arena *a)
{
    struct timestamp t = timestamp_of_micros(micros);
    struct typed_token far = {.decoded = timestamp_number(t), .written = timestamp_written(t, a)};

    return far.written.type == VALUE_LAZY ? token_typed(&far, a) : far.decoded;
}

void cell_decimal(struct value *v, const struct column *c)
{
    struct decimal d;

    if (c->type == LOGICAL_DECIMAL && v->type == VALUE_INT)
        *v = value_of_decimal((struct decimal){v->i, c->scale});
    else if (c->type == LOGICAL_WIDE && v->type == VALUE_TEXT && wide_decode(v->s, c->scale, &d))
        *v = value_of_decimal(d);
}

int cell_read(struct db_stmt *s, int i, const struct column *c, struct arena *a, struct value *out,
              struct err *e)
{
    if (c != NULL && c->type == LOGICAL_JSON)
        return read_json(s, i, a, out, e);
    *out = read_stored(s, i, a);
    if (c != NULL && is_decimal(c))
        cell_decimal(out, c);
    if (c == NULL || out->type != VALUE_INT)
        return 0;
    if (c->type == LOGICAL_BOOL)
        *out = value_bool(out->i != 0);
    else if (column_has_micros(c))
        *out = cell_of_micros(out->i, a);
    return 0;
}

static bool show_time(struct value *v, const struct column *c, struct arena *a)
{
    char text[TIMESTAMP_TEXT_SIZE];
    struct timestamp t;

    if (v->type == VALUE_TEXT || !timestamp_of(v, &t) || t.ms < DATETIME_MIN || t.ms > DATETIME_MAX)
        return false;
    timestamp_format(t, column_has_micros(c) ? TIME_SCALE_MICROS : timestamp_digits(t), text);
    *v = value_text(bytes_str(arena_strdup(a, text)));
    return true;
}

int cell_show(struct value *v, const struct column *c, struct arena *a, struct err *e)
{
    char text[DECIMAL_TEXT_SIZE];

    (void)e;
    if (c != NULL && column_shows_time(c) && show_time(v, c, a))
        return 0;
    if (v->type == VALUE_DECIMAL) {
        decimal_format(value_as_decimal(v), text);
        *v = value_text(bytes_str(arena_strdup(a, text)));
    }
    return 0;
}
