// SPDX-License-Identifier: Apache-2.0
//
// The SQL conversion functions that sql_types.c inserts into statements:
//
//   _leat_time(x)                 a string as milliseconds; a number already is milliseconds
//   _leat_micros(x)               the same, converted to the microseconds of a time(6)
//   _leat_bool(x)                 'true', 'false' as 1, 0
//   _leat_number(x, other)        a string as a number; `other` is an enum sql_not_number
//   _leat_decimal(x, scale, how)  a number or string, scaled. If it has more digits, how 0 keeps
//                                 a fraction, so that it compares correctly; 1 is an error;
//                                 2 rounds
//   _leat_round(x, from, to)      a decimal with fewer digits, half away from zero
//   _leat_lower(x), _leat_upper(x)  Unicode-aware; SQLite's built-ins convert only a to z
//   _leat_show(x, type)           the displayed form: 't' a time, 'u' a time(6), 'b' a bool, else
//                                 a decimal's scale
//   _leat_checked(x, probe, what) x, or the error "x is not a `what`" if `probe` is null
//   _leat_fixed(x, is_modifier)   x, or an error if a date function that gets it would read the
//                                 clock or the machine's time zone, or ignore a zone's name
//   _leat_json(x)                 x for a JSON function, with all digits of a float
//   collate _leat_decimal         orders strings by their decimal value
//
// These SQL functions are deterministic, so SQLite evaluates them only once for a constant.
#include <math.h>
#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

#include "projections/search/search_query.h"
#include "projections/sql/sql_types_internal.h"
#include "projections/sql/wide_decimal.h"
#include "runtime/base/datetime.h"
#include "runtime/base/decimal.h"
#include "runtime/base/heap.h"
#include "runtime/base/unicase.h"
#include "runtime/base/number.h"
#include "runtime/db/db_library_probe.h"

struct bytes sql_value_text(sqlite3_value *v)
{
    const uint8_t *p = sqlite3_value_text(v);

    return bytes_of(p, (size_t)sqlite3_value_bytes(v));
}

static void fail_invalid(sqlite3_context *c, sqlite3_value *v, const char *what)
{
    struct bytes text = sql_value_text(v);
    char message[300];

    snprintf(message, sizeof message, "'%.*s' is not a %s", (int)(text.n < 60 ? text.n : 60),
             (const char *)text.p, what);
    sqlite3_result_error(c, message, -1);
}

const char *sql_time_of(struct bytes text, int64_t *ms)
{
    int64_t n;

    if (number_parse_int(text, &n) == 0) {
        *ms = n;
        return n == INT64_MAX || n == INT64_MIN // these two values stand for infinite times
                   ? NULL
                   : datetime_of_number(n, DATETIME_NOWHERE, ms);
    }
    return datetime_parse(text, ms) == 0 || sql_time_in_zone(text, ms) ? NULL : datetime_why(text);
}

const char *sql_micros_of(struct bytes text, int64_t *micros)
{
    const char *why = sql_time_of(text, micros);

    if (why == NULL && *micros >= DATETIME_MIN && *micros <= DATETIME_MAX)
        *micros = timestamp_micros((struct timestamp){*micros, datetime_nanos(text)});
    return why;
}

const char *sql_time_of_float(double f)
{
    int64_t ms;

    if (!(fabs(f) < 1e10)) // a number this large cannot be seconds or a Julian day
        return NULL;
    const char *why = datetime_of_number((int64_t)f, DATETIME_NOWHERE, &ms);
    if (why == NULL && (double)ms != f)
        why = "a numeric time is whole milliseconds since 1970: write 2026-03-05T10:00:00Z";
    return why;
}

static void as_time(sqlite3_context *c, int n, sqlite3_value **v)
{
    int type = sqlite3_value_type(v[0]);
    const char *why = NULL;
    int64_t ms = 0;
    char message[200];

    (void)n;
    if (type == SQLITE_INTEGER)
        why = datetime_of_number(sqlite3_value_int64(v[0]), DATETIME_NOWHERE, &ms);
    else if (type == SQLITE_TEXT)
        why = sql_time_of(sql_value_text(v[0]), &ms);
    else if (type == SQLITE_FLOAT)
        why = sql_time_of_float(sqlite3_value_double(v[0]));
    if (why != NULL) {
        snprintf(message, sizeof message, "time: %s", why);
        fail_invalid(c, v[0], message);
    } else if (type == SQLITE_INTEGER || type == SQLITE_TEXT) {
        sqlite3_result_int64(c, ms);
    } else {
        sqlite3_result_value(c, v[0]);
    }
}

static void as_micros(sqlite3_context *c, int n, sqlite3_value **v)
{
    int type = sqlite3_value_type(v[0]);
    double ms = type == SQLITE_FLOAT ? sqlite3_value_double(v[0]) : 0;
    int64_t micros;

    if (type == SQLITE_FLOAT && sql_time_of_float(ms) == NULL && fabs(ms) <= DATETIME_MAX)
        sqlite3_result_int64(c, llround(ms * MICROS_PER_MS));
    else if ((type == SQLITE_TEXT || type == SQLITE_INTEGER) &&
             sql_micros_of(sql_value_text(v[0]), &micros) == NULL)
        sqlite3_result_int64(c, micros);
    else
        as_time(c, n, v); // as_time handles null, and reports invalid times
}

int sql_bool_of(struct bytes text)
{
    if (bytes_eq_nocase(text, "true") || bytes_eq_nocase(text, "1"))
        return 1;
    return bytes_eq_nocase(text, "false") || bytes_eq_nocase(text, "0") ? 0 : -1;
}

static void as_bool(sqlite3_context *c, int n, sqlite3_value **v)
{
    (void)n;
    if (sqlite3_value_type(v[0]) != SQLITE_TEXT) {
        sqlite3_result_value(c, v[0]);
        return;
    }
    int truth = sql_bool_of(sql_value_text(v[0]));
    if (truth >= 0)
        sqlite3_result_int(c, truth);
    else
        fail_invalid(c, v[0], "bool: write true or false");
}

bool sql_has_separators(struct bytes text)
{
    size_t digits = 0; // the number of digits since the last separator
    bool comma = false, grouped = false;

    for (size_t i = text.n > 0 && text.p[0] == '-'; i < text.n; i++) {
        uint8_t c = text.p[i];
        if (c >= '0' && c <= '9') {
            digits++;
            continue;
        }
        if (digits == 0 || c == 0 || strchr(",. '_", c) == NULL)
            return false;
        comma = comma || c == ',';
        grouped = c != '.' && digits <= 3;
        digits = 0;
    }
    return comma || (grouped && digits == 3);
}

static void as_number(sqlite3_context *c, int n, sqlite3_value **v)
{
    int64_t i;
    double f;

    (void)n;
    if (sqlite3_value_type(v[0]) != SQLITE_TEXT)
        sqlite3_result_value(c, v[0]);
    else if (number_parse_int(sql_value_text(v[0]), &i) == 0)
        sqlite3_result_int64(c, i);
    else if (number_parse_float(sql_value_text(v[0]), &f) == 0)
        sqlite3_result_double(c, f);
    else if (sqlite3_value_int(v[1]) != NOT_NUMBER_STAYS &&
             sql_has_separators(sql_value_text(v[0])))
        fail_invalid(c, v[0], SQL_NO_SEPARATORS);
    else if (sqlite3_value_int(v[1]) == NOT_NUMBER_REJECTED)
        fail_invalid(c, v[0], "number");
    else
        sqlite3_result_value(c, v[0]);
}

enum { HOW_COMPARE, HOW_EXACT, HOW_ROUND };

static void scaled(sqlite3_context *c, sqlite3_value **v, struct decimal d)
{
    int scale = sqlite3_value_int(v[1]), how = sqlite3_value_int(v[2]);
    struct decimal out;
    int rc = decimal_rescale(how == HOW_ROUND ? decimal_round(d, scale) : d, scale, &out);

    if (rc == LEAT_EINVAL)
        out = decimal_floor((struct decimal){d.i, d.scale - scale});
    if (rc == 0 && out.i == (int64_t)out.i)
        sqlite3_result_int64(c, (int64_t)out.i);
    else if (how == HOW_COMPARE) // an inexact value still compares correctly as a float
        sqlite3_result_double(c, rc == LEAT_EINVAL ? (double)out.i + 0.5
                                                   : decimal_to_float(d) * pow(10, scale));
    else if (rc != LEAT_EINVAL)
        fail_invalid(c, v[0], "decimal of at most 18 digits: cast it to one of up to 38");
    else
        fail_invalid(c, v[0], "decimal with so few digits after the point: round() it");
}

static void as_decimal(sqlite3_context *c, int n, sqlite3_value **v)
{
    struct decimal d;
    int rc = 0;

    (void)n;
    switch (sqlite3_value_type(v[0])) {
    case SQLITE_NULL:
        return;
    case SQLITE_INTEGER:
        d = (struct decimal){.i = sqlite3_value_int64(v[0])};
        break;
    case SQLITE_FLOAT:
        rc = decimal_of_float(sqlite3_value_double(v[0]), &d);
        if (rc != 0 && sqlite3_value_int(v[2]) == HOW_COMPARE) {
            sqlite3_result_double(c, sqlite3_value_double(v[0]) * pow(10, sqlite3_value_int(v[1])));
            return;
        }
        break;
    default:
        rc = decimal_parse(sql_value_text(v[0]), &d);
    }
    if (rc != 0)
        fail_invalid(c, v[0], "number");
    else
        scaled(c, v, d);
}

static void rounded(sqlite3_context *c, int n, sqlite3_value **v)
{
    struct decimal d = {.i = sqlite3_value_int64(v[0]), .scale = sqlite3_value_int(v[1])};
    int to = sqlite3_value_int(v[2]);

    (void)n;
    if (sqlite3_value_type(v[0]) == SQLITE_FLOAT) // the integer overflowed
        sqlite3_result_error(c, SQL_DECIMAL_OVERFLOW, -1);
    else if (sqlite3_value_type(v[0]) != SQLITE_NULL)
        sqlite3_result_int64(c, (int64_t)decimal_round(d, to).i);
}

static void show(sqlite3_context *c, int n, sqlite3_value **v)
{
    char text[NUMBER_TEXT_SIZE > TIMESTAMP_TEXT_SIZE ? NUMBER_TEXT_SIZE : TIMESTAMP_TEXT_SIZE];
    int64_t i = sqlite3_value_int64(v[0]);
    struct timestamp fine = timestamp_of_micros(i);

    (void)n;
    if (sqlite3_value_type(v[0]) != SQLITE_INTEGER && sqlite3_value_type(v[0]) != SQLITE_FLOAT) {
        sqlite3_result_value(c, v[0]);
        return;
    }
    if (sqlite3_value_type(v[1]) == SQLITE_INTEGER && sqlite3_value_type(v[0]) == SQLITE_FLOAT) {
        sqlite3_result_error(c, SQL_DECIMAL_OVERFLOW, -1);
        return;
    }
    if (sqlite3_value_type(v[1]) == SQLITE_INTEGER)
        number_format_decimal(i, sqlite3_value_int(v[1]), text);
    else if (bytes_eq_str(sql_value_text(v[1]), "b"))
        snprintf(text, sizeof text, "%s", i != 0 ? "true" : "false");
    else if (bytes_eq_str(sql_value_text(v[1]), "u") && fine.ms >= DATETIME_MIN &&
             fine.ms <= DATETIME_MAX)
        timestamp_format(fine, TIME_SCALE_MICROS, text);
    else if (i >= DATETIME_MIN && i <= DATETIME_MAX)
        datetime_format(i, text);
    else
        number_format_int(i, text);
    sqlite3_result_text(c, text, -1, SQLITE_TRANSIENT);
}

static void convert_case(sqlite3_context *c, sqlite3_value *v,
                         size_t (*write)(struct bytes, uint8_t *))
{
    if (sqlite3_value_type(v) == SQLITE_NULL)
        return;
    struct bytes text = sql_value_text(v);
    char *out = heap_alloc(UNICASE_ROOM(text.n) + 1);
    sqlite3_result_text64(c, out, write(text, (uint8_t *)out), heap_free, SQLITE_UTF8);
}

static void lower(sqlite3_context *c, int n, sqlite3_value **v)
{
    (void)n;
    convert_case(c, v[0], unicase_lower);
}

static void upper(sqlite3_context *c, int n, sqlite3_value **v)
{
    (void)n;
    convert_case(c, v[0], unicase_upper);
}

// Implements _leat_checked. It accepts an empty string, which a form sends for a blank field.
static void checked(sqlite3_context *c, int n, sqlite3_value **v)
{
    (void)n;
    if (sqlite3_value_type(v[1]) == SQLITE_NULL && sqlite3_value_bytes(v[0]) > 0)
        fail_invalid(c, v[0],
                     sqlite3_value_type(v[2]) == SQLITE_TEXT ? (const char *)sql_value_text(v[2]).p
                                                             : "");
    else
        sqlite3_result_value(c, v[0]);
}

static void fixed(sqlite3_context *c, int n, sqlite3_value **v)
{
    static const char *const words[2][4] = {{"now", "subsec", "subsecond"}, {"localtime", "utc"}};
    int type = sqlite3_value_type(v[0]);

    (void)n;
    sqlite3_result_value(c, v[0]); // first, because reading a blob as text converts it
    if (type != SQLITE_TEXT && type != SQLITE_BLOB)
        return;
    if (sqlite3_value_int(v[1]) != 0)
        sql_refuse_zone(c, v[0]);
    const char *text = (const char *)sqlite3_value_text(v[0]);
    for (const char *const *word = words[sqlite3_value_int(v[1]) != 0]; *word != NULL; word++)
        if (sqlite3_stricmp(text, *word) == 0) {
            char message[120];

            snprintf(message, sizeof message,
                     "'%s' in a date function is not deterministic. Exclude it with nullif(), or "
                     "use a plain view",
                     *word);
            sqlite3_result_error(c, message, -1);
        }
}

static void json_argument(sqlite3_context *c, int n, sqlite3_value **v)
{
    char text[NUMBER_TEXT_SIZE];
    double f = sqlite3_value_type(v[0]) == SQLITE_FLOAT ? sqlite3_value_double(v[0]) : NAN, back;

    (void)n;
    if (isfinite(f))
        sqlite3_snprintf(sizeof text, text, "%!.15g", f);
    if (!isfinite(f) || (number_parse_float(bytes_str(text), &back) == 0 && back == f)) {
        sqlite3_result_value(c, v[0]); // this keeps the subtype
        return;
    }
    sqlite3_result_text(c, text, (int)number_format_float(f, text), SQLITE_TRANSIENT);
    sqlite3_result_subtype(c, DB_JSON_SUBTYPE);
}

// Collates decimals by value. Other strings sort after all decimals, bytewise.
static int compare_decimals(void *arg, int n_a, const void *a, int n_b, const void *b)
{
    struct bytes text_a = bytes_of(a, (size_t)n_a), text_b = bytes_of(b, (size_t)n_b);
    struct decimal x, y;
    bool has_x = decimal_parse(text_a, &x) == 0, has_y = decimal_parse(text_b, &y) == 0;

    (void)arg;
    if (has_x != has_y)
        return has_x ? -1 : 1;
    return has_x ? decimal_cmp(x, y) : bytes_cmp(text_a, text_b);
}

int sql_functions_add(struct db *db, const struct sql_function *f, size_t n, struct err *e)
{
    for (size_t i = 0; i < n; i++) {
        int rc = sqlite3_create_function_v2(db_handle(db), f[i].name, f[i].args,
                                            SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS,
                                            NULL, f[i].run, NULL, NULL, NULL);
        if (rc != SQLITE_OK)
            return db_error(db, rc, e);
    }
    return 0;
}

int sql_functions_install(struct db *db, struct err *e)
{
    static const struct sql_function functions[] = {
        {"_leat_time", 1, as_time},     {"_leat_bool", 1, as_bool},
        {"_leat_number", 2, as_number}, {"_leat_decimal", 3, as_decimal},
        {"_leat_round", 3, rounded},    {"_leat_show", 2, show},
        {"_leat_lower", 1, lower},      {"_leat_upper", 1, upper},
        {"_leat_checked", 3, checked},  {"_leat_micros", 1, as_micros},
        {"_leat_fixed", 2, fixed},
    };
    int rc = sqlite3_create_collation(db_handle(db), "_leat_decimal", SQLITE_UTF8, NULL,
                                      compare_decimals);

    if (rc == SQLITE_OK)
        rc = sqlite3_create_function_v2(db_handle(db), "_leat_json", 1,
                                        SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS |
                                            SQLITE_SUBTYPE | DB_RESULT_SUBTYPE,
                                        NULL, json_argument, NULL, NULL, NULL);
    if (rc != SQLITE_OK)
        return db_error(db, rc, e);
    rc = sql_functions_add(db, functions, ARRAY_LEN(functions), e);
    if (rc == 0)
        rc = wide_functions_install(db, e);
    if (rc == 0)
        rc = search_functions_install(db, e);
    return rc == 0 ? sql_zones_install(db, e) : rc;
}
