// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/sink/cell_conversion.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "runtime/base/base64.h"
#include "runtime/base/datetime.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/hex.h"
#include "runtime/base/minmax.h"
#include "runtime/record/timestamp.h"

enum { TYPMOD_HEADER = 4, DIMENSIONS_MAX = 6, DOUBLE_DIGITS = 17 };

struct conversion {
    const struct column_type *type;
    struct pg_connection *conn;
    struct arena *arena;
    struct buf out; // the literal of an array or a range
    bool is_key;
    bool rounds;  // CELL_ROUNDED
    bool guesses; // CELL_GUESSED
};

struct lossy_type {
    const char *name;
    int (*convert)(struct conversion *c, const char **text, struct err *e);
    bool needs_modifier; // whether the type is lossy only with a length or precision
    const char *widest;  // the type of the round trip
};

static bool is_scalar(const struct conversion *c, const char *name)
{
    return strcmp(c->type->scalar, name) == 0;
}

static int shown_length(const char *text)
{
    return (int)bytes_utf8_prefix(bytes_of(text, strnlen(text, 80)));
}

static int inexact(const struct conversion *c, const char *text, struct err *e)
{
    return err_set(e, LEAT_ETYPE,
                   "the type %s cannot hold \"%.*s\" exactly; change the value in the job, or the "
                   "column's type",
                   c->type->shown, shown_length(text), text);
}

// --- strings and numbers ---

static int check_length(struct conversion *c, const char **text, struct err *e)
{
    int n = 0;

    for (const char *p = *text; *p != 0; p++)
        n += ((unsigned char)*p & 0xc0U) != 0x80;
    return n <= c->type->modifier - TYPMOD_HEADER ? 0 : inexact(c, *text, e);
}

// The digits of a decimal number, without leading and trailing zeros.
struct digits {
    uint64_t value; // wraps around if there are many
    int64_t n, scale;
};

static struct digits digits_of(const char *p)
{
    struct digits all = {0}, significant = {0};
    int64_t whole = 0;
    bool in_fraction = false;

    for (p += strcspn(p, "0123456789."); *p != 0 && strchr("0123456789._,", *p) != NULL; p++) {
        in_fraction = in_fraction || *p == '.';
        if (!isdigit((unsigned char)*p))
            continue;
        all = (struct digits){all.value * 10 + (uint64_t)(*p - '0'),
                              all.n + (all.n > 0 || *p != '0'), all.scale + 1};
        whole += !in_fraction;
        significant = *p != '0' ? all : significant;
    }
    if (*p == 'e' || *p == 'E')
        whole += max_i64(INT32_MIN, min_i64(strtoll(p + 1, NULL, 10), INT32_MAX));
    significant.scale -= whole;
    return significant;
}

int cell_conversion_scale(int modifier)
{
    // The scale has 11 bits with a sign.
    return (int)((((unsigned)modifier - TYPMOD_HEADER) & 0x7ffU) ^ 1024U) - 1024;
}

static int check_scale(struct conversion *c, const char **text, struct err *e)
{
    struct digits d = digits_of(*text);
    int kept = is_scalar(c, "money") ? 2 : cell_conversion_scale(c->type->modifier);

    return d.n == 0 || d.scale <= kept ? 0 : inexact(c, *text, e);
}

// Accepts a number if the nearest float has the same digits.
static int check_float(struct conversion *c, const char **text, struct err *e)
{
    struct digits d = digits_of(*text);
    char stored[2 * DOUBLE_DIGITS];

    if (d.n == 0 || d.n > DOUBLE_DIGITS)
        return d.n == 0 ? 0 : inexact(c, *text, e);
    snprintf(stored, sizeof stored, "%.*e", (int)d.n - 1,
             is_scalar(c, "float4") ? (double)strtof(*text, NULL) : strtod(*text, NULL));
    return digits_of(stored).value == d.value ? 0 : inexact(c, *text, e);
}

// --- times ---

// Tests for the special inputs whose meaning depends on the clock.
static bool is_relative(const char *p)
{
    static const char *const words[] = {"now", "today", "tomorrow", "yesterday"};

    for (; *p != 0; p++)
        for (size_t i = 0; i < ARRAY_LEN(words); i++)
            if (strncasecmp(p, words[i], strlen(words[i])) == 0)
                return true;
    return false;
}

static bool has_nanoseconds(const char *text)
{
    const char *point = strrchr(text, '.');

    return point != NULL && digits_of(point).n > 0 && digits_of(point).scale > TIME_SCALE_MICROS;
}

static int round_trip(struct conversion *c, const char **text, struct err *e)
{
    const char *type = c->type->scalar_shown, *widest = c->type->lossy->widest, *given = *text;

    if (is_relative(given))
        return err_set(
            e, LEAT_ETYPE,
            "the value of \"%s\" would depend on the time of delivery; compute it in the job",
            given);
    c->rounds = c->rounds || has_nanoseconds(given);
    if (c->rounds && c->is_key)
        return inexact(c, given, e);
    int rc = pg_conn_row(c->conn,
                         arena_printf(c->arena,
                                      "set local timezone = 'UTC'; select v::%s from (select "
                                      "%s::%s) x(v) where v::%s::%s = v",
                                      type, pg_conn_literal(c->arena, given), widest, type, widest),
                         c->arena, text, 1, e);
    if (rc == LEAT_ESQL && strncmp(pg_conn_sqlstate(c->conn), "22", 2) == 0) {
        (void)err_wrap(e, rc, "SQLSTATE %s", pg_conn_sqlstate(c->conn));
        return LEAT_ETYPE;
    }
    return rc == 0 ? inexact(c, given, e) : rc < 0 ? rc : 0;
}

static bool accepts_fraction(struct conversion *c, const char *text)
{
    const char *point = strrchr(text, '.');

    if (c->type->modifier >= 0 && c->type->modifier < TIME_SCALE_MICROS)
        return point == NULL || digits_of(point).scale <= c->type->modifier;
    c->rounds = c->rounds || has_nanoseconds(text);
    return !(c->rounds && c->is_key);
}

static int convert_timestamp(struct conversion *c, const char **text, struct err *e)
{
    struct timestamp t;

    if (datetime_parse(bytes_str(*text), &t.ms) != 0)
        return round_trip(c, text, e);
    char *utc = arena_alloc(c->arena, TIMESTAMP_TEXT_SIZE);
    t.nanos = datetime_nanos(bytes_str(*text));
    timestamp_format(t, timestamp_digits(t), utc);
    if (!accepts_fraction(c, utc))
        return inexact(c, *text, e);
    *text = utc;
    return 0;
}

static int convert_date(struct conversion *c, const char **text, struct err *e)
{
    size_t date = strspn(*text, "0123456789-");
    bool is_midnight =
        date == strlen("2026-01-31") && (*text)[date + strspn(*text + date, "T 0:.+Z")] == 0;

    return is_midnight ? 0 : round_trip(c, text, e);
}

static int convert_time(struct conversion *c, const char **text, struct err *e)
{
    if ((*text)[strspn(*text, "0123456789:.")] == 0 && accepts_fraction(c, *text))
        return 0;
    return round_trip(c, text, e);
}

static int convert_interval(struct conversion *c, const char **text, struct err *e)
{
    return c->type->modifier < 0 && accepts_fraction(c, *text) ? 0 : round_trip(c, text, e);
}

static const struct lossy_type lossy_types[] = {
    {"varchar", check_length, true, NULL},
    {"bpchar", check_length, true, NULL},
    {"numeric", check_scale, true, NULL},
    {"money", check_scale, false, NULL},
    {"float4", check_float, false, NULL},
    {"float8", check_float, false, NULL},
    {"timestamptz", convert_timestamp, false, "timestamptz"},
    {"timestamp", convert_timestamp, false, "timestamptz"},
    {"date", convert_date, false, "timestamp"},
    {"time", convert_time, false, "timetz"},
    {"timetz", round_trip, false, "timetz"},
    {"interval", convert_interval, false, "interval"},
};

static int convert_scalar(struct conversion *c, const char **text, struct err *e)
{
    const struct column_type *t = c->type;
    const char *given = *text;
    bool is_plain = t->plain == NULL || plain_spelling_matches(t->plain, given);

    if (!is_plain && t->needs_plain)
        return err_set(e, LEAT_ETYPE, "\"%.*s\" is ambiguous or invalid for the type %s; write %s",
                       shown_length(given), given, t->shown, plain_spelling_advice(t->plain));
    int rc = t->lossy != NULL ? t->lossy->convert(c, text, e) : 0;
    if (rc != 0 || is_plain || c->guesses)
        return rc;
    // What the server rejects is no guess. It is parked when it is written.
    const char *literal = pg_conn_literal(c->arena, given);
    rc = pg_conn_run(c->conn, arena_printf(c->arena, "select %s::%s", literal, t->scalar_shown), e);
    c->guesses = rc == 0;
    return rc == LEAT_ESQL ? 0 : rc;
}

// --- arrays and ranges ---

static void put_quoted(struct buf *out, const char *text)
{
    buf_append_byte(out, '"');
    for (; *text != 0; text++) {
        if (*text == '"' || *text == '\\')
            buf_append_byte(out, '\\');
        buf_append_byte(out, (uint8_t)*text);
    }
    buf_append_byte(out, '"');
}

// Reads an element of a literal up to one of `delimiters`, without its quotes and outer spaces.
static const char *take_element(const char **at, const char *delimiters, struct buf *out)
{
    const char *p = *at;
    size_t end = 0;

    buf_clear(out);
    for (bool quoted = false; *p != 0 && (quoted || strchr(delimiters, *p) == NULL); p++) {
        bool counts = quoted || !isspace((unsigned char)*p);

        if (*p == '"') {
            quoted = !quoted;
            continue;
        }
        p += *p == '\\' && p[1] != 0;
        buf_append_byte(out, (uint8_t)*p);
        end = counts ? out->n : end;
    }
    *at = p;
    out->n = end;
    return buf_cstr(out);
}

// Converts each scalar in the text of an array, or else of the array's element type. An element
// that stays the same keeps its spelling, so PostgreSQL still checks the syntax.
static int convert_literal(struct conversion *c, bool is_array, const char **text, struct err *e)
{
    const char *delimiters = is_array ? "{}," : "{}[](),", *p = *text;
    struct buf out = BUF_EMPTY, element = BUF_EMPTY;
    int rc = 0;

    if ((c->type->lossy == NULL && c->type->plain == NULL) || (!is_array && !c->type->is_range))
        return convert_scalar(c, text, e);
    p += strcspn(p, delimiters); // an array's dimensions, or an empty range
    buf_append(&out, *text, (size_t)(p - *text));
    while (*p != 0 && rc == 0) {
        if (strchr(delimiters, *p) != NULL || isspace((unsigned char)*p)) {
            buf_append_byte(&out, (uint8_t)*p++);
            continue;
        }
        const char *start = p, *given = take_element(&p, delimiters, &element), *value = given;
        if (strcasecmp(given, is_array ? "null" : "empty") != 0)
            rc = is_array ? convert_literal(c, false, &value, e) : convert_scalar(c, &value, e);
        if (value == given)
            buf_append(&out, start, (size_t)(p - start));
        else
            put_quoted(&out, value);
    }
    buf_deinit(&element);
    *text = arena_move_str(c->arena, &out);
    return rc;
}

static bool holds_json(const struct conversion *c)
{
    return is_scalar(c, "json") || is_scalar(c, "jsonb");
}

static int put_element(struct conversion *c, struct value *v, struct err *e)
{
    bool is_string =
        !holds_json(c) && (v->type == VALUE_TEXT || (v->type == VALUE_LAZY && v->s.p[0] == '"'));
    struct buf spelled = BUF_EMPTY;
    int rc = is_string ? value_force(v, c->arena, e) : value_write_json(v, &spelled, e);

    if (rc == 0 && is_scalar(c, "bytea")) {
        buf_append_str(&spelled, "\\x");
        if (is_string && base64_read(v->s, c->arena, &v->s))
            hex_append(v->s, &spelled);
        else
            rc = err_set(e, LEAT_ETYPE, "the elements of a bytea[] must be in base64");
    } else if (rc == 0 && is_string) {
        buf_append_bytes(&spelled, v->s);
    }
    if (strlen(buf_cstr(&spelled)) != spelled.n)
        rc = err_set(e, LEAT_ETYPE, "PostgreSQL cannot store the character NUL in a string");
    const char *text = arena_move_str(c->arena, &spelled);
    rc = rc == 0 ? convert_literal(c, false, &text, e) : LEAT_ETYPE;
    put_quoted(&c->out, text);
    return rc;
}

static int put_list(struct conversion *c, const struct value *list, int depth, struct err *e)
{
    struct value_iter it;
    struct bytes name;
    struct value v;
    int rc = 0, more = 0, n = 0;

    value_iter_init(&it, list, c->arena);
    buf_append_byte(&c->out, '{');
    while (rc == 0 && depth <= DIMENSIONS_MAX &&
           (more = value_iter_token(&it, &name, &v, e)) == 1) {
        if (n++ > 0)
            buf_append_byte(&c->out, ',');
        if (value_is_nil(&v))
            buf_append_str(&c->out, "NULL");
        else if (value_is_array(&v) && !holds_json(c))
            rc = put_list(c, &v, depth + 1, e);
        else
            rc = put_element(c, &v, e);
    }
    buf_append_byte(&c->out, '}');
    if (n == 0 && depth > 1)
        return err_set(e, LEAT_ETYPE,
                       "an array has at most %d dimensions, and no empty list inside; use jsonb",
                       DIMENSIONS_MAX);
    return more < 0 ? LEAT_ETYPE : rc;
}

void cell_conversion_plan(struct column_type *type, const struct feed_column *c)
{
    // The catalog check has compared the digits of a declared number or time with the column's.
    bool is_untyped = c->type == LOGICAL_TEXT || c->type == LOGICAL_ANY || c->type == LOGICAL_JSON;

    for (size_t i = 0; i < ARRAY_LEN(lossy_types) && !fail_switch("postgres_trusts_types"); i++) {
        const struct lossy_type *l = &lossy_types[i];

        if (is_untyped && strcmp(l->name, type->scalar) == 0 &&
            (!l->needs_modifier || type->modifier >= 0))
            type->lossy = l;
    }
    if (is_untyped && !fail_switch("postgres_trusts_spellings"))
        type->plain = plain_spelling_of(type->scalar);
    type->converts = type->lossy != NULL || type->plain != NULL || type->is_array;
}

int cell_conversion_apply(const struct column_type *type, const struct feed_column *c,
                          struct feed_cell *cell, struct pg_connection *conn, struct arena *a,
                          struct err *e)
{
    struct conversion x = {.type = type, .conn = conn, .arena = a, .is_key = c->key};
    const char *text = (const char *)arena_copy(a, cell->text).p;
    struct value list;
    int rc;

    // A literal that begins with its dimensions also begins with a bracket, but ends in a brace.
    if (type->is_array && cell->text.n > 0 && text[cell->text.n - 1] != '}' &&
        value_decode(FORMAT_JSON, cell->text, a, &list, e) == 0 && value_is_array(&list)) {
        rc = put_list(&x, &list, 1, e);
        text = arena_move_str(a, &x.out);
    } else if (type->is_array && c->type != LOGICAL_TEXT && !cell->is_string) {
        rc = inexact(&x, text, e);
    } else {
        rc = convert_literal(&x, type->is_array, &text, e);
    }
    if (rc == 0)
        cell->text = bytes_str(text);
    return rc == 0 ? x.rounds * CELL_ROUNDED + x.guesses * CELL_GUESSED : rc;
}
