// SPDX-License-Identifier: Apache-2.0
//
// The built-in functions of expressions, and their table, which is sorted by name. They are pure.
// builtin_call has checked the arguments against `takes` and has dealt with nil before one runs.
#include "runtime/expr/ast.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/pattern.h"
#include "runtime/base/datetime.h"
#include "runtime/base/unicase.h"
#include "runtime/base/number.h"
#include "runtime/expr/text_functions.h"
#include "runtime/expr/unclear_time.h"

static bool is_text(const struct value *v)
{
    return v->type == VALUE_TEXT || v->type == VALUE_BYTES;
}

static int give(struct value *out, struct value v)
{
    *out = v;
    return 0;
}

static int new_text(const struct call *c, struct bytes b, struct value *out)
{
    uint8_t *p = arena_try_alloc(c->arena, b.n);

    if (p == NULL)
        return err_set(c->e, LEAT_ENOMEM, "out of memory for a string of %zu bytes", b.n);
    if (b.n > 0)
        memcpy(p, b.p, b.n);
    return give(out, value_text(bytes_of(p, b.n)));
}

// --- text ---

static int change_case(const struct call *c, size_t change(struct bytes, uint8_t *),
                       struct value *out)
{
    struct bytes s = c->args[0].s;
    uint8_t *p = arena_try_alloc(c->arena, UNICASE_ROOM(s.n));

    if (p == NULL)
        return err_set(c->e, LEAT_ENOMEM, "out of memory for a string of %zu bytes", s.n);
    return give(out, value_text(bytes_of(p, change(s, p))));
}

static int fn_lower(const struct call *c, struct value *out)
{
    return change_case(c, unicase_lower, out);
}

static int fn_upper(const struct call *c, struct value *out)
{
    return change_case(c, unicase_upper, out);
}

static int fn_len(const struct call *c, struct value *out)
{
    return op_unary(OP_LEN, &c->args[0], out, c->e);
}

static int fn_utf8len(const struct call *c, struct value *out)
{
    struct bytes s = c->args[0].s;
    int64_t n = 0;

    if (!bytes_is_utf8(s))
        return err_set(c->e, LEAT_ETYPE, "not UTF-8 at byte %zu", bytes_utf8_prefix(s));
    for (size_t i = 0; i < s.n; i++)
        n += (s.p[i] & 0xc0) != 0x80;
    return give(out, value_int(n));
}

static int fn_starts(const struct call *c, struct value *out)
{
    return give(out, value_bool(bytes_starts(c->args[0].s, c->args[1].s)));
}

static int fn_ends(const struct call *c, struct value *out)
{
    struct bytes s = c->args[0].s, tail = c->args[1].s;
    bool yes = tail.n <= s.n && bytes_eq(bytes_of(s.p + (s.n - tail.n), tail.n), tail);

    return give(out, value_bool(yes));
}

static int contains_element(const struct call *c, struct value *out)
{
    struct value_iter it;
    struct value element;
    struct bytes name;
    bool found = false;
    int rc;

    value_iter_init(&it, &c->args[0], c->arena);
    while (!found && (rc = value_iter_token(&it, &name, &element, c->e)) != 0) {
        if (rc < 0)
            return rc;
        found = value_eq(&element, &c->args[1], c->arena);
    }
    return give(out, value_bool(found));
}

static int fn_contains(const struct call *c, struct value *out)
{
    const struct value *of = &c->args[0], *what = &c->args[1];

    if (value_is_array(of))
        return contains_element(c, out);
    if (!is_text(of) || !is_text(what))
        return err_set(c->e, LEAT_ETYPE, "cannot look for %s in %s", value_type_name(what),
                       value_type_name(of));
    return give(
        out, value_bool(what->s.n == 0 || memmem(of->s.p, of->s.n, what->s.p, what->s.n) != NULL));
}

// Matches a Lua pattern within limits, so that one such as ".-.-.-.-x" cannot stall a job.
static int pattern_matches(struct bytes text, struct bytes pattern, struct err *e)
{
    static const char *const messages[] = {
        [PATTERN_LAST_ESCAPE] = "it ends with '%'",
        [PATTERN_SET_LAST_ESCAPE] = "a '[' is not closed",
        [PATTERN_OPEN_SET] = "a '[' is not closed",
        [PATTERN_BAD_BALANCE] = "'%b' needs two characters",
        [PATTERN_BAD_FRONTIER] = "'%f' needs a '['",
        [PATTERN_BAD_REFERENCE] = "%1 to %9 must name a closed capture",
        [PATTERN_BAD_CLOSE] = "a ')' that closes nothing",
        [PATTERN_CAPTURES] = "more than 32 captures",
        [PATTERN_STEPS] = "it takes too many steps",
        [PATTERN_DEPTH] = "it takes too many steps"};
    int rc = pattern_test(pattern, text, (struct pattern_limits){.steps = 1000000, .items = 200});

    if (rc >= 0)
        return rc;
    return err_set(e, LEAT_ETYPE, "pattern '%.*s': %s", (int)(pattern.n < 60 ? pattern.n : 60),
                   (const char *)pattern.p, messages[-rc]);
}

static int fn_matches(const struct call *c, struct value *out)
{
    int rc = pattern_matches(c->args[0].s, c->args[1].s, c->e);

    return rc < 0 ? rc : give(out, value_bool(rc == 1));
}

// --- numbers ---

static int fn_abs(const struct call *c, struct value *out)
{
    const struct value *v = &c->args[0];

    if (v->type == VALUE_FLOAT)
        return give(out, value_float(fabs(v->f)));
    if (v->type == VALUE_DECIMAL)
        return give(out, value_of_decimal(decimal_abs(value_as_decimal(v))));
    return v->i < 0 ? op_unary(OP_NEG, v, out, c->e) : give(out, *v);
}

// As Lua: an integer if there is one, else the float itself, which is whole already.
static int whole(double d, struct value *out)
{
    return give(out, d >= -0x1p63 && d < 0x1p63 ? value_int((int64_t)d) : value_float(d));
}

static int fn_floor(const struct call *c, struct value *out)
{
    if (c->args[0].type == VALUE_FLOAT)
        return whole(floor(c->args[0].f), out);
    return give(out, value_of_whole(decimal_floor(value_as_decimal(&c->args[0]))));
}

static int fn_ceil(const struct call *c, struct value *out)
{
    if (c->args[0].type == VALUE_FLOAT)
        return whole(ceil(c->args[0].f), out);
    return give(out, value_of_whole(decimal_ceil(value_as_decimal(&c->args[0]))));
}

// Half away from zero by the exact value of v * 10^digits: the product's rounding error, had by
// fma, breaks ties.
static double round_to(double v, int digits)
{
    double power = 1, scaled, below, rest, n;

    for (int i = 0; i < digits; i++)
        power *= 10;
    scaled = fabs(v) * power;
    if (scaled >= 0x1p52)
        return v;
    below = floor(scaled);
    rest = scaled - below;
    n = below + (rest > 0.5 || (rest == 0.5 && fma(fabs(v), power, -scaled) >= 0));
    return copysign(n / power, v);
}

static int round_decimal(const struct call *c, int digits, struct value *out)
{
    struct decimal d = decimal_round(value_as_decimal(&c->args[0]), digits);

    return give(out, c->n == 1 ? value_of_whole(d) : value_of_decimal(d));
}

static int fn_round(const struct call *c, struct value *out)
{
    int64_t digits = c->n > 1 ? c->args[1].i : 0;
    int most = c->args[0].type == VALUE_DECIMAL ? DECIMAL_DIGITS_MAX : 15;

    if (digits < 0 || digits > most)
        return err_set(c->e, LEAT_ETYPE, "digits must be 0 to %d", most);
    if (c->args[0].type == VALUE_INT)
        return give(out, c->args[0]);
    if (c->args[0].type == VALUE_DECIMAL)
        return round_decimal(c, (int)digits, out);
    if (c->n == 1)
        return whole(round(c->args[0].f), out);
    return give(out, value_float(round_to(c->args[0].f, (int)digits)));
}

static int extreme(const struct call *c, int sign, struct value *out)
{
    const struct value *best = &c->args[0];

    for (int i = 1; i < c->n; i++) {
        int cmp, rc = value_cmp(&c->args[i], best, &cmp, c->e);
        if (rc != 0)
            return rc;
        if ((cmp > 0) - (cmp < 0) == sign)
            best = &c->args[i];
    }
    return give(out, *best);
}

static int fn_least(const struct call *c, struct value *out)
{
    return extreme(c, -1, out);
}

static int fn_greatest(const struct call *c, struct value *out)
{
    return extreme(c, 1, out);
}

// --- conversions ---

static int not_a_number(const struct call *c)
{
    struct bytes s = c->args[0].s;

    return err_set(c->e, LEAT_ENUMBER, "'%.*s' is not a number", (int)(s.n < 40 ? s.n : 40),
                   (const char *)s.p);
}

static int fn_num(const struct call *c, struct value *out)
{
    const struct value *v = &c->args[0];
    int64_t i;
    double d;

    if (v->type == VALUE_INT || v->type == VALUE_FLOAT)
        return give(out, *v);
    if (v->type == VALUE_DECIMAL && (v->scale > 0 || v->high != 0))
        return give(out, value_float(decimal_to_float(value_as_decimal(v))));
    if (v->type == VALUE_DECIMAL)
        return give(out, value_int(v->i));
    if (!is_text(v))
        return err_set(c->e, LEAT_ETYPE, "cannot convert %s to a number", value_type_name(v));
    switch (number_parse_int(v->s, &i)) {
    case 0:
        return give(out, value_int(i));
    case LEAT_ERANGE: // an integer that does not fit is never silently a float
        return not_a_number(c);
    default:
        return number_parse_float(v->s, &d) == 0 ? give(out, value_float(d)) : not_a_number(c);
    }
}

static int fn_int(const struct call *c, struct value *out)
{
    int rc;
    double d;

    if (c->args[0].type == VALUE_DECIMAL) {
        *out = value_of_whole(decimal_trunc(value_as_decimal(&c->args[0])));
        return out->type == VALUE_INT
                   ? 0
                   : err_set(c->e, LEAT_ENUMBER, "does not fit into a 64-bit integer");
    }
    rc = fn_num(c, out);
    if (rc != 0 || out->type == VALUE_INT)
        return rc;
    d = trunc(out->f);
    if (d < -0x1p63 || d >= 0x1p63)
        return err_set(c->e, LEAT_ENUMBER, "does not fit into a 64-bit integer");
    return give(out, value_int((int64_t)d));
}

// The result's scale is the number of digits after the point. A float is taken as it is written.
static int fn_dec(const struct call *c, struct value *out)
{
    const struct value *v = &c->args[0];
    struct decimal d;
    int rc = value_decimal(v, &d);

    if (rc == LEAT_ETYPE)
        return err_set(c->e, rc, "cannot convert %s to a decimal", value_type_name(v));
    if (rc != 0 && v->type == VALUE_TEXT)
        return err_set(c->e, rc, "'%.*s' is not a decimal of at most 38 digits",
                       (int)(v->s.n < 40 ? v->s.n : 40), (const char *)v->s.p);
    if (rc != 0)
        return err_set(c->e, rc, "the number is not a decimal of at most 38 digits");
    return give(out, value_of_decimal(d));
}

static int fn_text(const struct call *c, struct value *out)
{
    const struct value *v = &c->args[0];
    struct value empty = value_text(bytes_str(""));
    struct buf b = BUF_EMPTY;
    int rc;

    if (v->type == VALUE_TEXT)
        return give(out, *v);
    if (v->type == VALUE_BYTES && !bytes_is_utf8(v->s))
        return err_set(c->e, LEAT_ETYPE, "not UTF-8 at byte %zu", bytes_utf8_prefix(v->s));
    if (v->type == VALUE_BYTES)
        return give(out, value_text(v->s));
    if (!value_is_array(v) && !value_is_object(v) && v->type != VALUE_BOOL)
        return op_binary(OP_CONCAT, v, &empty, c->arena, out, c->e);
    rc = value_write_json(v, &b, c->e);
    if (rc == 0)
        rc = new_text(c, buf_bytes(&b), out);
    buf_deinit(&b);
    return rc;
}

// A document that was written into the record as a text. What is one already stays what it is.
static int fn_json(const struct call *c, struct value *out)
{
    struct value v = c->args[0];
    int rc = 0;

    if (is_text(&v) && bytes_starts(v.s, BYTES_LIT("\xef\xbb\xbf"))) // some write a mark before it
        v.s = bytes_of(v.s.p + 3, v.s.n - 3);
    if (is_text(&v))
        rc = value_decode(FORMAT_JSON, v.s, c->arena, &v, c->e);
    if (rc == 0)
        rc = value_force(&v, c->arena, c->e);
    return rc != 0 ? rc : give(out, v);
}

static int duration_of(const struct call *c, int i, int64_t *ms)
{
    const struct value *v = &c->args[i];

    *ms = v->i;
    if (v->type == VALUE_INT)
        return 0;
    if (duration_parse(v->s, ms) != 0)
        return err_set(c->e, LEAT_ETYPE, "'%.*s' is not a duration (such as 5m, 1h30m, 7d)",
                       (int)(v->s.n < 40 ? v->s.n : 40), (const char *)v->s.p);
    return 0;
}

static int fn_dur(const struct call *c, struct value *out)
{
    int64_t ms;
    int rc = duration_of(c, 0, &ms);

    return rc != 0 ? rc : give(out, value_int(ms));
}

static int check_time(const struct call *c, int64_t ms)
{
    if (ms < DATETIME_MIN || ms > DATETIME_MAX)
        return err_set(c->e, LEAT_ETIME, "%lld is not a time in the years 1 to 9999",
                       (long long)ms);
    return 0;
}

// A number that is looked at as a time: a day as 20260305 is that day, seconds are an error.
static int moment_of(const struct call *c, int64_t *t)
{
    const char *why;

    if (check_time(c, c->args[0].i) != 0)
        return LEAT_ETIME;
    why = datetime_of_field(c->args[0].i, c->near, t);
    if (why == NULL)
        return 0;
    return err_set(c->e, LEAT_ETIME, "%lld is not a time: %s", (long long)c->args[0].i, why);
}

static _Thread_local struct unclear_time *watched_time;

void unclear_time_watch(struct unclear_time *out)
{
    watched_time = out;
}

// A date alone means the start of its day, which is clear even if the clocks change at midnight.
static void note_unclear(const struct zone *z, const struct value *given, int64_t local)
{
    if (watched_time == NULL || given->type == VALUE_INT || given->s.n <= strlen("2026-03-05"))
        return;
    int n = zone_occurrences(z, local);

    if (n != 1)
        *watched_time = (struct unclear_time){true, n == 0, local};
}

// A text, or a day as a number, says no zone of its own: then it is what clocks of the call's zone
// show. Other numbers are milliseconds, of UTC.
static int fn_time(const struct call *c, struct value *out)
{
    const struct value *v = &c->args[0];
    bool says_zone = false;
    const char *why = NULL;
    int64_t ms;

    if (v->type == VALUE_INT && check_time(c, v->i) != 0)
        return LEAT_ETIME;
    if (v->type == VALUE_INT) {
        why = datetime_of_field(v->i, DATETIME_NOWHERE, &ms);
        says_zone = ms == v->i;
    } else if (datetime_parse_clock(v->s, &ms, &says_zone) != 0) {
        why = datetime_why(v->s);
    }
    if (why != NULL && v->type == VALUE_INT)
        return err_set(c->e, LEAT_ETIME, "%lld is not a time: %s", (long long)v->i, why);
    if (why != NULL)
        return err_set(c->e, LEAT_ETIME, "'%.*s' is not a time: %s",
                       (int)(v->s.n < 40 ? v->s.n : 40), (const char *)v->s.p, why);
    if (c->zone != NULL && !says_zone) {
        note_unclear(c->zone, v, ms);
        ms = zone_reaches(c->zone, ms);
    }
    return give(out, value_int(ms));
}

// How far the clocks of the call's time zone are ahead of UTC.
static int64_t ahead(const struct call *c, int64_t t)
{
    return c->zone != NULL ? zone_offset(c->zone, t) : 0;
}

enum { ZONE_TEXT_SIZE = 24 };

// With a zone: its local time and the distance to UTC, 2026-07-01T12:00:00.000+02:00.
static int fn_iso(const struct call *c, struct value *out)
{
    char text[DATETIME_TEXT_SIZE + ZONE_TEXT_SIZE];
    int64_t t, off = 0;
    int minutes, rc = moment_of(c, &t);

    if (rc == 0) {
        off = ahead(c, t);
        rc = check_time(c, t + off);
    }
    if (rc != 0)
        return rc;
    datetime_format(t + off, text);
    minutes = (int)(off / 60000);
    if (c->zone != NULL)
        (void)snprintf(text + strlen(text) - 1, ZONE_TEXT_SIZE, "%c%02d:%02d",
                       minutes < 0 ? '-' : '+', abs(minutes) / 60, abs(minutes) % 60);
    return new_text(c, bytes_str(text), out);
}

static int fn_format_time(const struct call *c, struct value *out)
{
    int64_t t;
    int rc = moment_of(c, &t);

    if (rc == 0)
        rc = check_time(c, t + ahead(c, t));
    return rc != 0 ? rc : time_format(c, t, ahead(c, t), out);
}

// --- time ---

static int64_t floor_to(int64_t t, int64_t step)
{
    int64_t rest = t % step;

    return rest < 0 ? t - rest - step : t - rest;
}

enum { HOUR_MS = 3600000, DAY_MS = 24 * HOUR_MS };

// The step that trunc cuts a time to: a duration, a week, or a number of months.
struct step {
    int64_t ms; // the duration; 0 for a step of the calendar
    int months; // the months in a step of the calendar; 0 for a week
};

static int step_of(const struct call *c, struct step *step)
{
    static const struct {
        const char *name;
        struct step step;
    } names[] = {{"day", {DAY_MS, 0}},
                 {"week", {0, 0}},
                 {"month", {0, 1}},
                 {"quarter", {0, 3}},
                 {"year", {0, 12}}};
    int rc;

    for (size_t i = 0; i < ARRAY_LEN(names) && is_text(&c->args[1]); i++) {
        if (!bytes_eq_str(c->args[1].s, names[i].name))
            continue;
        *step = names[i].step;
        return 0;
    }
    *step = (struct step){0, 0};
    rc = duration_of(c, 1, &step->ms);
    if (rc == 0 && (step->ms <= 0 || step->ms > DATETIME_MAX))
        rc =
            err_set(c->e, LEAT_ETYPE, "a time cannot be truncated to %lld ms", (long long)step->ms);
    return rc;
}

// The day on which the step began; weeks begin on Monday, and 1970-01-01 was a Thursday.
static int64_t first_day(int64_t day, const struct step *step)
{
    int64_t month;

    if (step->ms != 0)
        return floor_to(day * DAY_MS, step->ms) / DAY_MS;
    if (step->months == 0)
        return floor_to(day + 3, 7) - 3;
    month = datetime_month(day);
    return datetime_month_start(floor_to(month, step->months));
}

// Days of a zone are as long as they are. Within a day the clock is cut as it stood at that moment,
// so that the hour that comes twice in autumn is two hours.
static int64_t local_floor(const struct call *c, int64_t t, const struct step *step)
{
    int64_t off = ahead(c, t);

    if (step->ms != 0 && (c->zone == NULL || step->ms % DAY_MS != 0))
        return floor_to(t + off, step->ms) - off;
    if (c->zone == NULL)
        return first_day(floor_to(t, DAY_MS) / DAY_MS, step) * DAY_MS;
    return zone_day_start(c->zone, first_day(zone_day(c->zone, t), step));
}

static int fn_trunc(const struct call *c, struct value *out)
{
    int64_t t = c->args[0].i;
    struct step step;
    int rc = step_of(c, &step);

    if (rc == 0)
        rc = check_time(c, t);
    return rc != 0 ? rc : give(out, value_int(local_floor(c, t, &step)));
}

static int fn_hour(const struct call *c, struct value *out)
{
    int64_t t;
    int rc = moment_of(c, &t);

    if (rc != 0)
        return rc;
    t += ahead(c, t);
    return give(out, value_int((t - floor_to(t, DAY_MS)) / HOUR_MS));
}

// 1970-01-01 was a Thursday; Monday is 1.
static int fn_weekday(const struct call *c, struct value *out)
{
    int64_t t, days;
    int rc = moment_of(c, &t);

    if (rc != 0)
        return rc;
    days = floor_to(t + ahead(c, t), DAY_MS) / DAY_MS;
    return give(out, value_int(((days + 3) % 7 + 7) % 7 + 1));
}

// --- others ---

// The number that Kafka's default partitioner makes of a key of this value, so hash(x) % n is its
// partition of n.
static int fn_hash(const struct call *c, struct value *out)
{
    struct buf b = BUF_EMPTY;
    int rc = value_key_bytes(&c->args[0], &b, c->e);

    if (rc == 0)
        *out = value_int((int64_t)(bytes_murmur2(buf_bytes(&b)) & 0x7fffffff));
    buf_deinit(&b);
    return rc == LEAT_EKEY
               ? err_set(c->e, LEAT_ETYPE, "cannot hash %s", value_type_name(&c->args[0]))
               : rc;
}

static int fn_oneof(const struct call *c, struct value *out)
{
    bool found = false;

    for (int i = 1; i < c->n && !found; i++)
        found = value_eq(&c->args[0], &c->args[i], c->arena);
    return give(out, value_bool(found));
}

#define TAKES(least, most, letters) .n_min = (least), .n_max = (most), .takes = (letters)

// The examples are evaluated on the first sample record of the reference.
static const struct builtin builtins[] = {
    {TAKES(1, 1, "n"), .gives = GIVES_SAME, .call = fn_abs,
     .term = {"abs", "fun(n: number?): number?", .about = "The absolute value.",
              .example = "abs(10 - amount)"}},
    {TAKES(1, 1, "t"), .gives = GIVES_TEXT, .call = fn_base64,
     .term = {"base64", "fun(s: string?): string?",
              .about = "A string or binary data in base64, with padding.",
              .example = "base64(customer)"}},
    {TAKES(1, 1, "n"), .gives = GIVES_WHOLE, .call = fn_ceil,
     .term = {"ceil", "fun(n: number?): integer?",
              .about = "The smallest integer that is not below the number.",
              .example = "ceil(amount / 4)"}},
    {TAKES(1, -1, "*"), .gives = GIVES_EITHER, .call = NULL,
     .term = {"coalesce", "fun(...: any): any", .about = "The first argument that is not nil.",
              .example = "coalesce(discount, 0)"}},
    {TAKES(2, 2, "c*"), .gives = GIVES_BOOL, .call = fn_contains,
     .term = {"contains", "fun(x: any, part: any): boolean?",
              .about = "Whether a string contains this substring, or a list contains this element.",
              .example = "contains(type, 'lace')"}},
    {TAKES(1, 1, "s"), .gives = GIVES_DECIMAL, .call = fn_dec, .digits = DIGITS_DECIMAL,
     .term = {"dec", "fun(x: string|number): number",
              .about = "A string or a number as an exact decimal.",
              .example = "amount * dec'1.25'"}},
    {TAKES(1, 1, "d"), .gives = GIVES_INTEGER, .call = fn_dur,
     .term = {"dur", "fun(d: leat.Duration): integer", .about = "The milliseconds of a duration.",
              .example = "dur'1h30m'"}},
    {TAKES(2, 2, "t"), .gives = GIVES_BOOL, .call = fn_ends,
     .term = {"ends", "fun(s: string?, tail: string): boolean?",
              .about = "Whether the string ends with the suffix.", .example = "ends(type, 'ed')"}},
    {TAKES(1, 1, "n"), .gives = GIVES_WHOLE, .call = fn_floor,
     .term = {"floor", "fun(n: number?): integer?",
              .about = "The largest integer that is not above the number.",
              .example = "floor(amount / 4)"}},
    {TAKES(2, 3, "itz"), .gives = GIVES_TEXT, .call = fn_format_time, .of_time = true,
     .term = {"format_time", "fun(t: integer?, format: string, zone?: string): string?",
              .about = "A time formatted as by strftime, in English. `%L` is the milliseconds.",
              .example = "format_time($time, '%d %b %Y, %H:%M', 'Europe/Oslo')"}},
    {TAKES(1, -1, "*"), .gives = GIVES_EITHER, .call = fn_greatest, .same = true,
     .term = {"greatest", "fun(...: any): any", .about = "The greatest of the arguments.",
              .example = "greatest(amount, 50)"}},
    {TAKES(1, 1, "*"), .gives = GIVES_INTEGER, .call = fn_hash,
     .term = {"hash", "fun(x: any): integer?",
              .about = "The hash of a key: `hash(k) % n` is its partition among n.",
              .example = "hash(customer) % 6"}},
    {TAKES(1, 1, "t"), .gives = GIVES_TEXT, .call = fn_hex,
     .term = {"hex", "fun(s: string?): string?",
              .about = "A string or binary data as hexadecimal digits in lower case.",
              .example = "hex(customer)"}},
    {TAKES(1, 2, "iz"), .gives = GIVES_INTEGER, .call = fn_hour, .of_time = true,
     .term = {"hour", "fun(t: integer?, zone?: string): integer?",
              .about = "The hour of the day, from 0 to 23.",
              .example = "hour($time, 'Europe/Oslo')"}},
    {TAKES(1, 1, "s"), .gives = GIVES_INTEGER, .call = fn_int,
     .term = {"int", "fun(x: any): integer?", .about = "A string or a number as an integer.",
              .example = "int('42')"}},
    {TAKES(1, 2, "iz"), .gives = GIVES_TEXT, .call = fn_iso, .of_time = true,
     .term = {"iso", "fun(t: integer?, zone?: string): string?",
              .about = "A time as an ISO 8601 string, with the offset of the zone or `Z`.",
              .example = "iso($time, 'Europe/Oslo')"}},
    {TAKES(1, 1, "*"), .gives = GIVES_ANY, .call = fn_json,
     .term = {"json", "fun(s: string?): any", .about = "A string parsed as JSON.",
              .example = "json('[10, 20]')[2]"}},
    {TAKES(1, -1, "*"), .gives = GIVES_EITHER, .call = fn_least, .same = true,
     .term = {"least", "fun(...: any): any", .about = "The least of the arguments.",
              .example = "least(amount, 50)"}},
    {TAKES(1, 1, "*"), .gives = GIVES_INTEGER, .call = fn_len,
     .term =
         {"len", "fun(x: any): integer?",
          .about =
              "The number of bytes in a string, of elements in a list or of fields in an object.",
          .example = "len(items)"}},
    {TAKES(1, 1, "t"), .gives = GIVES_TEXT, .call = fn_lower,
     .term = {"lower", "fun(s: string?): string?",
              .about = "The string in lower case. It supports all of Unicode and does not depend "
                       "on the locale.",
              .example = "lower(type)"}},
    {TAKES(2, 2, "t"), .gives = GIVES_BOOL, .call = fn_matches,
     .term = {"matches", "fun(s: string?, pattern: string): boolean?",
              .about = "Whether a Lua pattern is found in the string.",
              .example = "matches(type, '^P%l+$')"}},
    {TAKES(1, 1, "s"), .gives = GIVES_NUMBER, .call = fn_num,
     .term = {"num", "fun(x: any): number?", .about = "A string or a decimal as a number.",
              .example = "num('2.5') + 1"}},
    {TAKES(2, -1, "*"), .gives = GIVES_BOOL, .call = fn_oneof, .nil_first_only = true, .same = true,
     .term = {"oneof", "fun(x: any, ...: any): boolean?",
              .about = "Whether the first argument equals one of the others.",
              .example = "oneof(type, 'Placed', 'Paid')"}},
    {TAKES(2, 3, "tti"), .gives = GIVES_TEXT, .call = fn_regexp_extract,
     .term = {"regexp_extract", "fun(s: string?, regexp: string, group?: integer): string?",
              .about = "The first match of a regular expression, or a group of it; else nil.",
              .example = "regexp_extract(type, '^(.)(.+)ed$', 2)"}},
    {TAKES(2, 2, "t"), .gives = GIVES_BOOL, .call = fn_regexp_like,
     .term = {"regexp_like", "fun(s: string?, regexp: string): boolean?",
              .about = "Whether a regular expression (PCRE2) is found in the string. "
                       "Backreferences are not supported, and a match that takes too many steps "
                       "is an error.",
              .example = "regexp_like(type, '^(Placed|Paid)$')"}},
    {TAKES(3, 3, "t"), .gives = GIVES_TEXT, .call = fn_regexp_replace,
     .term = {"regexp_replace", "fun(s: string?, regexp: string, new: string): string?",
              .about = "The string with every match replaced. In `new`, `$1` is a group.",
              .example = "regexp_replace(type, '([aeiou])', '<$1>')"}},
    {TAKES(3, 3, "t"), .gives = GIVES_TEXT, .call = fn_replace,
     .term = {"replace", "fun(s: string?, old: string, new: string): string?",
              .about = "The string with every occurrence of `old` replaced.",
              .example = "replace(type, 'ed', 'ing')"}},
    {TAKES(1, 2, "ni"), .gives = GIVES_ROUND, .call = fn_round,
     .term = {"round", "fun(n: number?, digits?: integer): number?",
              .about = "The number rounded to this many decimal places, or to an integer. A half "
                       "is rounded away from zero.",
              .example = "round(amount / 7, 2)"}},
    {TAKES(1, 1, "t"), .gives = GIVES_TEXT, .call = fn_sha256,
     .term = {"sha256", "fun(s: string?): string?",
              .about = "The SHA-256 digest of a string or binary data, in hexadecimal.",
              .example = "sha256(customer)"}},
    {TAKES(2, 2, "t"), .gives = GIVES_ANY, .call = fn_split,
     .term = {"split", "fun(s: string?, separator: string): string[]?",
              .about = "The list of the string's parts between the separators.",
              .example = "split('a,b,c', ',')[2]"}},
    {TAKES(2, 2, "t"), .gives = GIVES_BOOL, .call = fn_starts,
     .term = {"starts", "fun(s: string?, head: string): boolean?",
              .about = "Whether the string begins with the prefix.",
              .example = "starts(type, 'Pl')"}},
    {TAKES(2, 3, "ti"), .gives = GIVES_TEXT, .call = fn_substr,
     .term = {"substr", "fun(s: string?, start: integer, length?: integer): string?",
              .about = "The characters from `start` on, where 1 is the first and -1 the last.",
              .example = "substr(type, 1, 3)"}},
    {TAKES(1, 1, "*"), .gives = GIVES_TEXT, .call = fn_text, .digits = DIGITS_TEXT,
     .term = {"text", "fun(x: any): string?",
              .about = "The value as a string. An integer of any size gives its digits.",
              .example = "text(amount)"}},
    {TAKES(1, 2, "dz"), .gives = GIVES_TIME, .call = fn_time, .of_time = true,
     .term = {"time", "fun(x: string|integer?, zone?: string): integer?",
              .about =
                  "A time in milliseconds. A string without an offset is interpreted in `zone`.",
              .example = "time('2026-01-01 12:00:00', 'Europe/Berlin')"}},
    {TAKES(2, 3, "idz"), .gives = GIVES_TIME, .call = fn_trunc, .of_time = true,
     .term = {"trunc", "fun(t: integer?, step: leat.Duration, zone?: string): integer?",
              .about = "A time truncated to a step: a duration, or `day`, `week`, `month`, "
                       "`quarter` or `year`.",
              .example = "iso(trunc($time, 'week'))"}},
    {TAKES(1, 1, "t"), .gives = GIVES_BYTES, .call = fn_unbase64,
     .term = {"unbase64", "fun(s: string?): string?",
              .about = "The binary data of standard or URL-safe base64.",
              .example = "text(unbase64('YW5u'))"}},
    {TAKES(1, 1, "t"), .gives = GIVES_BYTES, .call = fn_unhex,
     .term = {"unhex", "fun(s: string?): string?",
              .about = "The binary data of hexadecimal digits.",
              .example = "text(unhex('616e6e'))"}},
    {TAKES(1, 1, "t"), .gives = GIVES_TEXT, .call = fn_upper,
     .term = {"upper", "fun(s: string?): string?",
              .about = "The string in upper case. It supports all of Unicode and does not depend "
                       "on the locale.",
              .example = "upper(customer)"}},
    {TAKES(1, 1, "t"), .gives = GIVES_INTEGER, .call = fn_utf8len,
     .term = {"utf8len", "fun(s: string?): integer?",
              .about = "The number of characters in a string.", .example = "utf8len('Tromsø')"}},
    {TAKES(1, -1, "*"), .gives = GIVES_TEXT, .call = fn_uuid,
     .term = {"uuid", "fun(...: any): string?",
              .about = "A UUID (version 5) that depends only on the arguments.",
              .example = "uuid('invoice', customer)"}},
    {TAKES(1, 2, "iz"), .gives = GIVES_INTEGER, .call = fn_weekday, .of_time = true,
     .term = {"weekday", "fun(t: integer?, zone?: string): integer?",
              .about = "The day of the week, from 1 for Monday to 7.",
              .example = "weekday($time)"}},
};

const struct builtin *builtin_at(int i)
{
    return (size_t)i < ARRAY_LEN(builtins) ? &builtins[i] : NULL;
}

int builtin_check_constant(const struct builtin *fn, const struct call *c)
{
    const struct value *v = &c->args[1];
    struct step step;

    if (v->type == VALUE_TEXT && fn->call == fn_format_time)
        return time_format(c, 0, 0, &(struct value){0});
    if (v->type == VALUE_TEXT && bytes_starts(bytes_str(fn->term.name), BYTES_LIT("regexp_")))
        return regexp_check(c);
    if (fn->call != fn_trunc || (v->type != VALUE_INT && v->type != VALUE_TEXT))
        return 0;
    return step_of(c, &step);
}
