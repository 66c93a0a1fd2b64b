// SPDX-License-Identifier: Apache-2.0
//
// Formats Debezium's temporal types as from.table gives them: in ISO 8601 without trailing zeros,
// and outside the years 1 to 9999 as PostgreSQL prints them.
#include "runtime/schema/debezium/connect.h"

#include <inttypes.h>

#include "runtime/base/datetime.h"
#include "runtime/base/floor_div.h"

// The values by which the PostgreSQL connector represents infinite timestamps and dates.
#define TIMESTAMP_INFINITY INT64_C(9223372036825200000)
#define TIMESTAMP_MINUS_INFINITY INT64_C(-9223372036832400000)
// Older releases send infinity as -5877611-06-21, which is the day before -infinity.
enum { INFINITE_YEAR = 5877611, MINUS_INFINITY_DAY = 22 };

enum { DAY_SECONDS = 86400, NANOS = 1000000000, ERA_DAYS = 146097, ERA_YEARS = 400 };

struct civil {
    int64_t year; // 0 is 1 BC
    int month, day;
};

// Converts a day of any year. The calendar repeats every 400 years.
static struct civil civil_of(int64_t days)
{
    int64_t eras = floor_div(days, ERA_DAYS), day = floor_mod(days, ERA_DAYS);
    int64_t month = datetime_month(day);

    return (struct civil){1970 + eras * ERA_YEARS + month / 12, (int)(month % 12) + 1,
                          (int)(day - datetime_month_start(month)) + 1};
}

static void put_digits(struct buf *out, char before, int64_t n, int width)
{
    char digits[24];
    int at = sizeof digits;

    for (; n > 0 || width > 0; n /= 10, width--)
        digits[--at] = (char)('0' + n % 10);
    if (before != 0)
        digits[--at] = before;
    buf_append(out, digits + at, sizeof digits - (size_t)at);
}

static void put_date(struct buf *out, struct civil c)
{
    put_digits(out, 0, c.year > 0 ? c.year : 1 - c.year, 4);
    put_digits(out, '-', c.month, 2);
    put_digits(out, '-', c.day, 2);
}

static void put_fraction(struct buf *out, int64_t units, int64_t per_second)
{
    if (units == 0)
        return;
    put_digits(out, '.', units * (NANOS / per_second), 9);
    while (out->p[out->n - 1] == '0')
        out->n--;
}

// Appends a time that is not negative. MySQL's can have more than 24 hours.
static void put_clock(struct buf *out, int64_t units, int64_t per_second)
{
    int64_t seconds = units / per_second;

    put_digits(out, 0, seconds / 3600, 2);
    put_digits(out, ':', seconds / 60 % 60, 2);
    put_digits(out, ':', seconds % 60, 2);
    put_fraction(out, units % per_second, per_second);
}

static bool is_common(struct civil c)
{
    return c.year >= 1 && c.year <= 9999;
}

static void put_day(struct buf *out, struct civil c)
{
    if (c.year == INFINITE_YEAR || c.year == -INFINITE_YEAR) {
        buf_append_str(out, c.year < 0 && c.day == MINUS_INFINITY_DAY ? "-infinity" : "infinity");
        return;
    }
    put_date(out, c);
    buf_append_str(out, c.year < 1 ? " BC" : "");
}

static void put_timestamp_end(struct buf *out, struct civil c, bool is_utc)
{
    if (is_utc)
        buf_append_str(out, is_common(c) ? "Z" : "+00");
    if (c.year < 1)
        buf_append_str(out, " BC");
}

static void put_timestamp(struct buf *out, int64_t n, int64_t per_second, bool is_utc)
{
    if (n == TIMESTAMP_INFINITY || n == TIMESTAMP_MINUS_INFINITY || n == INT64_MAX ||
        n == INT64_MIN) {
        buf_append_str(out, n > 0 ? "infinity" : "-infinity");
        return;
    }

    int64_t of_day = floor_mod(n, DAY_SECONDS * per_second);
    struct civil c = civil_of(floor_div(n, DAY_SECONDS * per_second));
    put_date(out, c);
    buf_append_byte(out, is_common(c) ? 'T' : ' ');
    put_clock(out, of_day, per_second);
    put_timestamp_end(out, c, is_utc);
}

static void put_part(struct buf *out, const char *sign, int64_t n, char unit)
{
    if (n != 0)
        buf_printf(out, "%s%" PRId64 "%c", sign, n, unit);
}

// Appends a duration, whose magnitude is `n`, in days and smaller units.
static void put_duration(struct buf *out, const char *sign, int64_t n, int64_t per_second)
{
    int64_t seconds = n / per_second, of_day = n % (DAY_SECONDS * per_second);

    buf_append_byte(out, 'P');
    put_part(out, sign, seconds / DAY_SECONDS, 'D');
    if (of_day != 0 || n == 0)
        buf_append_byte(out, 'T');
    put_part(out, sign, seconds / 3600 % 24, 'H');
    put_part(out, sign, seconds / 60 % 60, 'M');
    if (n % (60 * per_second) == 0 && n != 0)
        return;
    buf_printf(out, "%s%" PRId64, sign, seconds % 60);
    put_fraction(out, n % per_second, per_second);
    buf_append_byte(out, 'S');
}

static bool put_integer(struct buf *out, const struct connect_type *t, int64_t n)
{
    if (t->kind == CONNECT_TIMESTAMP || t->kind == CONNECT_INSTANT) {
        put_timestamp(out, n, t->parameter, t->kind == CONNECT_INSTANT);
    } else if (t->kind == CONNECT_DATE) {
        if (n != (int32_t)n)
            return false;
        put_day(out, civil_of(n));
    } else if (n == INT64_MIN || n == INT64_MAX) { // a saturated value, not the column's
        return false;
    } else if (t->kind == CONNECT_TIME) {
        buf_append_str(out, n < 0 ? "-" : "");
        put_clock(out, n < 0 ? -n : n, t->parameter);
    } else {
        put_duration(out, n < 0 ? "-" : "", n < 0 ? -n : n, t->parameter);
    }
    return true;
}

// --- strings ---

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static bool take_byte(struct bytes *s, uint8_t c)
{
    if (s->n == 0 || s->p[0] != c)
        return false;
    *s = bytes_of(s->p + 1, s->n - 1);
    return true;
}

// Reads up to 10 digits. Returns -1 if there are none.
static int64_t take_number(struct bytes *s)
{
    int64_t n = 0;
    size_t i = 0;

    for (; i < s->n && i < 10 && is_digit(s->p[i]); i++)
        n = n * 10 + (s->p[i] - '0');
    *s = bytes_of(s->p + i, s->n - i);
    return i > 0 ? n : -1;
}

// Reads a date as Java prints it, such as "2026-01-31", "-0043-03-15" or "+12345-01-01".
static bool take_date(struct bytes *s, struct civil *c)
{
    bool negative = !take_byte(s, '+') && take_byte(s, '-');
    int64_t year = take_number(s), month = take_byte(s, '-') ? take_number(s) : -1;
    int64_t day = take_byte(s, '-') ? take_number(s) : -1;

    *c = (struct civil){negative ? -year : year, (int)(month % 100), (int)(day % 100)};
    return year >= 0 && month >= 1 && month <= 12 && day >= 1 && day <= 31;
}

// Copies a time of day with its seconds, and without the trailing zeros of its fraction.
static bool copy_clock(struct bytes *s, struct buf *out)
{
    size_t n = 0, kept;

    while (n < s->n && (is_digit(s->p[n]) || s->p[n] == ':' || s->p[n] == '.'))
        n++;
    if (n < strlen("12:00") || s->p[2] != ':')
        return false;
    kept = n;
    if (memchr(s->p, '.', n) != NULL) {
        while (s->p[kept - 1] == '0')
            kept--;
        kept -= s->p[kept - 1] == '.';
    }
    buf_append(out, s->p, kept);
    buf_append_str(out, n == strlen("12:00") ? ":00" : "");
    *s = bytes_of(s->p + n, s->n - n);
    return true;
}

static bool put_time_text(struct buf *out, struct bytes s, bool is_zoned)
{
    if (!copy_clock(&s, out))
        return false;
    if (!is_zoned)
        return s.n == 0 || bytes_eq_str(s, "Z");
    if (s.n == strlen("+02:00") && memcmp(s.p + 3, ":00", 3) == 0)
        s.n = 3;
    buf_append_bytes(out, bytes_eq_str(s, "Z") ? BYTES_LIT("+00") : s);
    return true;
}

// Converts a date or timestamp. The Iso types end in Z although their columns have no time zone.
static bool put_date_text(struct buf *out, struct bytes s, enum connect_kind kind)
{
    struct civil c;

    if (!take_date(&s, &c))
        return false;
    if (kind == CONNECT_ISO_DATE) {
        put_day(out, c);
        return s.n == 0 || bytes_eq_str(s, "Z");
    }
    put_date(out, c);
    buf_append_byte(out, is_common(c) ? 'T' : ' ');
    if (!take_byte(&s, 'T') || !copy_clock(&s, out))
        return false;

    bool is_utc = take_byte(&s, 'Z');
    buf_append_bytes(out, s);
    put_timestamp_end(out, c, is_utc && kind == CONNECT_ZONED_TIMESTAMP);
    return true;
}

// Copies an interval such as "P0Y0M1DT2H0M0S" without its parts that are zero.
static bool put_interval(struct buf *out, struct bytes s)
{
    size_t start = 1;
    bool is_zero = true;

    if (s.n == 0 || s.p[0] != 'P')
        return false;
    buf_append_byte(out, 'P');
    for (size_t i = 1; i < s.n; i++) {
        if (s.p[i] < 'A') {
            is_zero = is_zero && (s.p[i] == '0' || !is_digit(s.p[i]));
            continue;
        }
        if (!is_zero || s.p[i] == 'T')
            buf_append(out, s.p + start, i + 1 - start);
        start = i + 1;
        is_zero = true;
    }
    out->n -= out->p[out->n - 1] == 'T';
    buf_append_str(out, out->n == 1 ? "T0S" : "");
    return start == s.n;
}

static bool put_text(struct buf *out, enum connect_kind kind, struct bytes s)
{
    if (bytes_eq_nocase(s, "infinity") || bytes_eq_nocase(s, "-infinity")) {
        buf_append_str(out, s.p[0] == '-' ? "-infinity" : "infinity");
        return true;
    }
    if (kind == CONNECT_INTERVAL)
        return put_interval(out, s);
    if (kind == CONNECT_ISO_TIME || kind == CONNECT_ZONED_TIME)
        return put_time_text(out, s, kind == CONNECT_ZONED_TIME);
    return put_date_text(out, s, kind);
}

bool connect_convert_time(const struct connect_type *t, struct value *v, struct arena *a)
{
    struct buf text = BUF_EMPTY;
    bool ok = t->kind < CONNECT_ISO_DATE ? v->type == VALUE_INT && put_integer(&text, t, v->i)
                                         : v->type == VALUE_TEXT && put_text(&text, t->kind, v->s);

    if (ok)
        *v = value_text(arena_move(a, &text));
    buf_deinit(&text);
    return ok;
}
