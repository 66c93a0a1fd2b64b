// SPDX-License-Identifier: Apache-2.0
//
// The parser for all timestamps, from strings and from numbers.
//
//   string   date      2026-03-05  2026/03/05  20260305
//            time      after T, t or a space: 10  10:00  10:00:00  100000, then . or ,
//                        and digits
//            zone      Z  z, or with an optional space UTC  GMT  +01  +0100  +01:00; default UTC
//   number   date      20260305: eight digits that form a valid date
//            else      milliseconds since 1970
//
// Ambiguous input is rejected: 03/05/2026 is in March or in May, and IST is in India, Israel or
// Ireland. So is a number that clearly is not milliseconds: today's time in seconds would be in
// January 1970. Each error says what the value looks like and how to convert it, since the user
// already has data in that form.
//
// A leap second is read as the preceding second, since milliseconds since 1970 cannot represent it.
//
// Most timestamps look like 2026-03-05T10:00:00, optionally with a fraction and a Z. These take a
// fast path that reads eight bytes at a time. Any other string falls back to the general parser,
// and a test checks that the two agree.
//
// A small number is accepted as milliseconds in 1970 if the partition's earlier records date from
// 1969 to 1971. Columns and schema fields accept whole hours from September 1969 to April 1970,
// which can be dates of birth.
//
// After a time of exactly 0, a common placeholder, the seconds of a recent year are still rejected.
#include "runtime/base/datetime.h"

#include <ctype.h>

#include "runtime/base/endian.h"
#include "runtime/base/err.h"

enum { SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE, DAY = 24 * HOUR };
enum { YEAR_LOW = 1900, YEAR_HIGH = 2199 }; // the years that a date like 20260305 may have

enum { SECONDS_OF_2001 = 1000000000 };

#define YEARS_MS(n) ((n) * INT64_C(31556952000))

struct cursor {
    const uint8_t *p, *end;
};

static bool take(struct cursor *c, const char *any)
{
    if (c->p == c->end || *c->p == 0 || strchr(any, *c->p) == NULL)
        return false;
    c->p++;
    return true;
}

// Reads exactly n digits, whose value must be in [low, high].
static bool number(struct cursor *c, int n, int low, int high, int *v)
{
    *v = 0;
    if (c->end - c->p < n)
        return false;
    for (; n > 0; n--, c->p++) {
        if (*c->p < '0' || *c->p > '9')
            return false;
        *v = *v * 10 + (*c->p - '0');
    }
    return *v >= low && *v <= high;
}

static bool is_digit(const struct cursor *c)
{
    return c->p < c->end && *c->p >= '0' && *c->p <= '9';
}

static int days_in_month(int year, int month)
{
    static const int days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    bool leap = (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;

    return days[month - 1] + (month == 2 && leap);
}

static bool read_date(struct cursor *c, int64_t *days)
{
    int year, month, day;
    char separator[2] = "";

    if (!number(c, 4, 1, 9999, &year) || c->p == c->end)
        return false;
    bool compact = is_digit(c);
    separator[0] = (char)*c->p;
    if (!compact && !take(c, "-/"))
        return false;
    if (!number(c, 2, 1, 12, &month) || (!compact && !take(c, separator)) ||
        !number(c, 2, 1, days_in_month(year, month), &day))
        return false;
    *days = datetime_days(year, month, day);
    return true;
}

// Reads a fraction: ".25" is 250 ms. Digits after the third are ignored.
static bool read_fraction(struct cursor *c, int64_t *ms)
{
    int64_t weight = 100;
    const uint8_t *first = c->p;

    for (; is_digit(c); c->p++, weight /= 10)
        *ms += (*c->p - '0') * weight;
    return c->p > first;
}

// Returns whether minutes or seconds follow, after a colon (10:30) or directly (1030).
static bool more(struct cursor *c, bool compact)
{
    return compact ? is_digit(c) : take(c, ":");
}

static bool read_clock(struct cursor *c, int64_t *ms, bool *leap)
{
    int hour, minute = 0, second = 0;

    if (!number(c, 2, 0, 23, &hour))
        return false;
    bool compact = is_digit(c);
    if (!more(c, compact)) {
        *ms = (int64_t)hour * HOUR;
        return true;
    }
    if (!number(c, 2, 0, 59, &minute))
        return false;
    *ms = (int64_t)hour * HOUR + (int64_t)minute * MINUTE;
    if (!more(c, compact))
        return true;
    if (!number(c, 2, 0, 60, &second))
        return false;
    *leap = second == 60;
    *ms += (int64_t)(second - *leap) * SECOND;
    return !take(c, ".,") || read_fraction(c, ms);
}

static bool take_word(struct cursor *c, const char *word)
{
    size_t n = strlen(word);

    if ((size_t)(c->end - c->p) != n || memcmp(c->p, word, n) != 0)
        return false;
    c->p += n;
    return true;
}

// Consumes the Unicode minus sign (U+2212), which ISO 8601 allows in a zone offset.
static bool take_minus(struct cursor *c)
{
    if (c->end - c->p < 3 || memcmp(c->p, "\xe2\x88\x92", 3) != 0)
        return false;
    c->p += 3;
    return true;
}

// Consumes the rest of the input if it is a known time zone abbreviation, such as CET. Other words
// are not skipped, because BC or PM would change the meaning of the time.
static bool take_abbreviation(struct cursor *c)
{
    static const char *const names[] = {
        "ACDT", "ACST", "ADT",  "AEDT", "AEST", "AKDT", "AKST", "ART",  "AST", "AWST",
        "BRST", "BRT",  "BST",  "CAT",  "CDT",  "CEST", "CET",  "CLST", "CLT", "COT",
        "CST",  "ChST", "EAT",  "EDT",  "EEST", "EET",  "EST",  "GMT",  "GST", "HDT",
        "HKT",  "HST",  "ICT",  "IDT",  "IRST", "IST",  "JST",  "KST",  "LMT", "MDT",
        "MEST", "MET",  "MSD",  "MSK",  "MST",  "MYT",  "NDT",  "NPT",  "NST", "NZDT",
        "NZST", "PDT",  "PET",  "PHT",  "PKT",  "PST",  "SAST", "SGT",  "SST", "TRT",
        "UTC",  "WAT",  "WEST", "WET",  "WIB",  "WIT",  "WITA"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (take_word(c, names[i]))
            return true;
    return false;
}

// Skips a redundant zone name after an offset: "+0100 CET" (Go), "+01:00[Europe/Oslo]" (Java).
static bool read_zone_name(struct cursor *c)
{
    if (c->p == c->end)
        return true;
    if (!take(c, "["))
        return take(c, " ") && take_abbreviation(c);
    while (c->p < c->end && (isalpha(*c->p) || (*c->p != 0 && strchr("/_+-", *c->p) != NULL)))
        c->p++;
    return take(c, "]");
}

static bool read_zone(struct cursor *c, int64_t *ms)
{
    int hour, minute = 0;

    *ms = 0;
    if (c->p == c->end)
        return true;
    if (take(c, "Zz"))
        return read_zone_name(c);
    (void)take(c, " ");
    if (take_word(c, "UTC") || take_word(c, "GMT") || take_word(c, "utc") || take_word(c, "gmt"))
        return true;
    bool east = take(c, "+");
    if (!east && !take(c, "-") && !take_minus(c))
        return false;
    if (!number(c, 2, 0, 23, &hour))
        return false;
    if ((take(c, ":") || is_digit(c)) && !number(c, 2, 0, 59, &minute))
        return false;
    *ms = (int64_t)hour * HOUR + (int64_t)minute * MINUTE;
    if (!east)
        *ms = -*ms;
    return read_zone_name(c);
}

// Leap seconds occur only at the end of a UTC day.
static bool can_leap(int64_t t)
{
    int64_t day = (t - DATETIME_MIN) % DAY;

    return day >= DAY - SECOND;
}

// --- fast path ---

// Matches eight bytes against a pattern such as "00:00:00", in which '0' stands for any digit. On a
// match, byte i of `pairs` is the value of the two digits that begin at position i.
static inline bool take_pairs(const uint8_t *p, const char shape[8], uint64_t *pairs)
{
    const uint64_t ones = UINT64_MAX / 255;
    uint64_t x = load_be64(p) ^ load_be64(shape), most = 0;

#pragma GCC unroll 8
    for (int i = 0; i < 8; i++)
        most = most << 8 | (shape[i] == '0' ? 9 : 0);
    *pairs = x * 10 + (x << 8);
    return (((x + (0x7f * ones - most)) | x) & 0x80 * ones) == 0;
}

static int pair_at(uint64_t pairs, int i)
{
    return (int)(pairs >> (56 - 8 * i) & 0xff);
}

// Parses the usual form, 2026-03-05T10:00:00. Returns false if the general parser is needed.
static bool read_fast(struct bytes s, int64_t *ms, bool *says_zone)
{
    uint64_t century, date, clock;

    if (s.n < 19 || (s.p[10] != 'T' && s.p[10] != ' ') || !take_pairs(s.p, "0000-00-", &century) ||
        !take_pairs(s.p + 2, "00-00-00", &date) || !take_pairs(s.p + 11, "00:00:00", &clock))
        return false;

    int year = pair_at(century, 0) * 100 + pair_at(date, 0);
    int month = pair_at(date, 3), day = pair_at(date, 6);
    int hour = pair_at(clock, 0), minute = pair_at(clock, 3), second = pair_at(clock, 6);
    if (year < 1 || month < 1 || month > 12 || day < 1 || hour > 23 || minute > 59 || second > 59 ||
        (day > 28 && day > days_in_month(year, month)))
        return false;

    struct cursor c = {s.p + 19, s.p + s.n};
    int64_t t =
        datetime_days(year, month, day) * DAY + (hour * HOUR + minute * MINUTE + second * SECOND);
    int64_t zone = 0;
    if (c.p != c.end && *c.p == '.') {
        c.p++;
        if (!read_fraction(&c, &t))
            return false;
    }
    *says_zone = c.p != c.end;
    if (c.end - c.p == 1 ? *c.p != 'Z' : *says_zone && (!read_zone(&c, &zone) || c.p != c.end))
        return false;
    if (t - zone < DATETIME_MIN || t - zone > DATETIME_MAX)
        return false;
    *ms = t - zone;
    return true;
}

// --- parsing strings ---

int datetime_parse(struct bytes s, int64_t *ms)
{
    bool says_zone;

    return datetime_parse_clock(s, ms, &says_zone);
}

int datetime_parse_clock(struct bytes s, int64_t *ms, bool *says_zone)
{
    struct cursor c = {s.p, s.p + s.n};
    int64_t days, clock = 0, zone = 0, t;
    bool leap = false;

    if (read_fast(s, ms, says_zone))
        return 0;
    if (s.n == 0 || !read_date(&c, &days))
        return LEAT_ETIME;
    *says_zone = false;
    if (c.p != c.end) {
        bool together = s.n == 14 && is_digit(&c) && c.p == s.p + 8; // as in 20260305100000

        if ((!together && !take(&c, "Tt ")) || !read_clock(&c, &clock, &leap))
            return LEAT_ETIME;
        *says_zone = c.p != c.end;
        if (!read_zone(&c, &zone) || c.p != c.end)
            return LEAT_ETIME;
    }
    t = days * DAY + clock - zone;
    if (t < DATETIME_MIN || t > DATETIME_MAX || (leap && !can_leap(t)))
        return LEAT_ETIME;
    *ms = t;
    return 0;
}

int32_t datetime_nanos(struct bytes s)
{
    struct cursor c = {s.p, s.p + s.n};
    int32_t nanos = 0, weight = 100000;

    while (c.p < c.end && *c.p != '.' && *c.p != ',')
        c.p++;
    if (c.p == c.end)
        return 0;
    c.p++;
    for (int i = 0; is_digit(&c) && weight > 0; i++, c.p++) {
        if (i < 3)
            continue;
        nanos += (*c.p - '0') * weight;
        weight /= 10;
    }
    return nanos;
}

// --- explaining errors ---

// Computes the pattern of a string, to recognize date formats: "05/Mar" gives "99/aaa".
static void shape(struct bytes s, char out[32])
{
    size_t n = s.n < 31 ? s.n : 31;

    for (size_t i = 0; i < n; i++) {
        uint8_t b = s.p[i], low = b | 0x20;
        out[i] = (char)(b >= '0' && b <= '9' ? '9' : low >= 'a' && low <= 'z' ? 'a' : b);
    }
    out[n] = 0;
}

static bool is_12h(struct bytes s)
{
    uint8_t last = s.n > 2 ? s.p[s.n - 1] | 0x20 : 0, before = s.n > 2 ? s.p[s.n - 2] | 0x20 : 0;

    return last == 'm' && (before == 'a' || before == 'p');
}

static bool ends_with(struct bytes s, const char *tail)
{
    size_t n = strlen(tail);

    return s.n >= n && memcmp(s.p + s.n - n, tail, n) == 0;
}

// Returns the error message for a valid time that has extra text after it, or else NULL.
static const char *why_trailing(struct bytes s)
{
    bool says_zone;
    int64_t ms;

    if (ends_with(s, " BC") || ends_with(s, " BCE"))
        return "a year before 1: times are in the years 1 to 9999";
    for (size_t n = s.n; n > 10; n--)
        if (s.p[n - 1] == ' ' && datetime_parse_clock(bytes_of(s.p, n - 1), &ms, &says_zone) == 0)
            return says_zone ? "there is more text after the time: remove it"
                             : "a time zone name is not accepted: write its offset, such as +01:00";
    return NULL;
}

const char *datetime_why(struct bytes s)
{
    static const struct {
        const char *shape, *why;
    } whys[] = {
        {"9999-a99", "a week is not a day: write 2026-03-05"},
        {"9999a99", "a week is not a day: write 2026-03-05"},
        {"9999-999", "a day of the year is not accepted: write 2026-03-05"},
        {"99/aaa/", "a month name is not accepted: write 2026-03-05"},
        {"99.99.", "the order of day and month is ambiguous: write 2026-03-05"},
        {"9.9", "the order of day and month is ambiguous: write 2026-03-05"},
        {"99.9.", "the order of day and month is ambiguous: write 2026-03-05"},
        {"99/", "the order of day and month is ambiguous: write 2026-03-05"},
        {"9/", "the order of day and month is ambiguous: write 2026-03-05"},
        {"99-99-", "the order of day and month is ambiguous: write 2026-03-05"},
        {"9999-9-", "month and day must have two digits: write 2026-03-05"},
        {"9999-99-9a", "month and day must have two digits: write 2026-03-05"},
        {"99:99", "a time of day has no date: keep it as text"},
        {"99999-99-99", "the year is after 9999: keep it as text"},
        {"999999-99-99", "the year is after 9999: keep it as text"},
        {"9999999999", "a number in quotes: \"num(at)\" converts it to a number"},
    };
    char text[32];

    if (s.n > 0 && (s.p[0] == ' ' || s.p[s.n - 1] == ' '))
        return "it has leading or trailing spaces";
    shape(s, text);
    if (s.n > 12 && s.n < 31 && strstr(text, " a") == text + s.n - 2 &&
        (s.p[s.n - 1] | 0x20) == 'z')
        return "there is a space before the Z";
    if (s.n > 12 && memcmp(s.p + 11, "24", 2) == 0)
        return "24:00 is 00:00 of the next day: write that";
    if (is_12h(s))
        return "a 12-hour time is not accepted: write 22:00, not 10:00 PM";
    for (size_t i = 0; i < ARRAY_LEN(whys); i++)
        if (bytes_starts(bytes_str(text), bytes_str(whys[i].shape)))
            return whys[i].why;
    if (strcmp(text, "9999-99") == 0 || strcmp(text, "9999") == 0)
        return "the day is missing: write 2026-03-05";
    const char *trailing = why_trailing(s);
    return trailing != NULL ? trailing : "write 2026-03-05T10:00:00Z";
}

// --- numbers ---

static bool as_date(int64_t n, int64_t clock, int64_t *ms)
{
    int year = (int)(n / 10000), month = (int)(n / 100 % 100), day = (int)(n % 100);

    if (n < YEAR_LOW * 10000 || n / 10000 > YEAR_HIGH || month < 1 || month > 12 || day < 1 ||
        day > days_in_month(year, month))
        return false;
    *ms = datetime_days(year, month, day) * DAY + clock;
    return true;
}

// Reads a date with an optional time of day, such as 20260305100000.
static bool as_day(int64_t n, int64_t *ms)
{
    int64_t clock = 0;

    if (n >= YEAR_LOW * INT64_C(10000000000) && n < (YEAR_HIGH + 1) * INT64_C(10000000000)) {
        clock = n % 1000000;
        n /= 1000000;
        if (clock / 10000 > 23 || clock / 100 % 100 > 59 || clock % 100 > 59)
            return false;
        clock = clock / 10000 * HOUR + clock / 100 % 100 * MINUTE + clock % 100 * SECOND;
    }
    return as_date(n, clock, ms);
}

// Returns whether the previous record's time, `near`, is around 1970, which makes a small timestamp
// plausible. A time of 0 does not count, since many programs write 0 for "unknown".
static bool is_of_1970(int64_t near)
{
    return near != DATETIME_NOWHERE && near != 0 && near > -YEARS_MS(2) && near < YEARS_MS(2);
}

static const char *range_error(int64_t n)
{
    if (n < DATETIME_MIN)
        return "outside of the years 1 to 9999";
    if (n <= DATETIME_MAX)
        return NULL;
    return n / 1000 <= DATETIME_MAX ? "microseconds? Divide by 1000: \"at // 1000\""
                                    : "nanoseconds? Divide by a million: \"at // 1000000\"";
}

static bool is_seconds(int64_t n)
{
    return n >= 100000000 && n < 10000000000;
}

// Returns whether a negative timestamp looks like seconds rather than milliseconds.
static bool is_seconds_before(int64_t n)
{
    return n <= -100000000 && n > -10000000000 && n % HOUR != 0;
}

static bool is_invalid_date(int64_t n)
{
    return n >= 10000000 && n < 100000000 && n % 1000 != 0;
}

#define SECONDS "in milliseconds that is early in 1970. Seconds? Multiply by 1000: \"at * 1000\""
#define SECONDS_BEFORE                                                                             \
    "in milliseconds that is late in 1969. Seconds? Multiply by 1000: \"at * 1000\""
#define NO_DAY "it has eight digits but is not a valid date"

// Returns an error message if the timestamp looks like a count of days, or else NULL. CDC tools
// count days from 1970. Spreadsheets count from 1900, so their day 25569 is 1970-01-01.
static const char *counted_day(int64_t n)
{
    if (n < 10000 || n >= 80000 || n % 1000 == 0)
        return NULL;
    if (n < 25569)
        return "in milliseconds that is the first minute of 1970. Days since 1970? Multiply: \"at "
               "* 86400000\"";
    return "in milliseconds that is the first minute of 1970. A spreadsheet date? Multiply: \"(at "
           "- 25569) * 86400000\"";
}

// Returns an error message if a small timestamp looks like a date or a count of days, or else NULL.
static const char *short_day(int64_t n)
{
    int64_t day;

    if ((n >= YEAR_LOW && n <= YEAR_HIGH) ||
        (n / 100 >= YEAR_LOW && n / 100 <= YEAR_HIGH && n % 100 >= 1 && n % 100 <= 12))
        return "in milliseconds that is the first hour of 1970. A year or a month? Write a day: "
               "20260305 or '2026-03-05'";
    if (counted_day(n) != NULL)
        return counted_day(n);
    if (n >= 10101 && n < 1000000 && as_date(20000000 + n, 0, &day))
        return "in milliseconds that is the first hour of 1970. A date with a two-digit year? Add "
               "the century: \"at + 20000000\"";
    return NULL;
}

const char *datetime_of_number(int64_t n, int64_t near, int64_t *ms)
{
    *ms = n;
    if (n >= 10000000000 && n < YEAR_LOW * INT64_C(10000000000))
        return NULL; // too large for seconds, and too small for a date with a time of day
    if (is_of_1970(near))
        return range_error(n);
    if (as_day(n, ms))
        return NULL;
    const char *why = range_error(n);
    if (near == 0) // a previous time of 0 may mean 1970, or "unknown"
        return why == NULL && is_seconds(n) && n >= SECONDS_OF_2001 && n % MINUTE != 0 ? SECONDS
                                                                                       : why;
    if (why == NULL && is_seconds(n))
        why = SECONDS;
    if (why == NULL && is_seconds_before(n))
        why = SECONDS_BEFORE;
    if (why == NULL && is_invalid_date(n))
        why = NO_DAY;
    if (why == NULL)
        why = short_day(n);
    if (why == NULL && near != DATETIME_NOWHERE && n > -100000000 && n < 100000000 &&
        (n == 0 || n % MINUTE != 0))
        why = "in milliseconds that is 1970, but the preceding times are not";
    return why;
}

const char *datetime_of_field(int64_t n, int64_t near, int64_t *ms)
{
    *ms = n;
    if (is_of_1970(near))
        return range_error(n);
    if (as_day(n, ms))
        return NULL;
    const char *why = range_error(n);
    if (why == NULL && is_seconds(n) && n % HOUR != 0)
        why = SECONDS;
    if (why == NULL && is_seconds_before(n))
        why = SECONDS_BEFORE;
    if (why == NULL)
        why = counted_day(n);
    return why == NULL && is_invalid_date(n) ? NO_DAY : why;
}
