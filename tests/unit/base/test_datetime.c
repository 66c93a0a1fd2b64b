// SPDX-License-Identifier: Apache-2.0
//
// Times and durations: tables, every day of the calendar, and random round trips (seed: first
// argument).
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "runtime/base/datetime.h"
#include "runtime/base/err.h"
#include "runtime/base/random.h"

static uint64_t seed = 1;

// The accepted forms of a time are these and no others.
static void test_parse(void **state)
{
    static const struct {
        const char *text;
        int64_t ms; // -1: refused
    } rows[] = {
        {"1970-01-01", 0},
        {"1970/01/01", 0},
        {"1970-01-01T00:00", 0},
        {"1970-01-01 00:01", 60000},
        {"1970-01-01T00:00:01", 1000},
        {"1970-01-01T00:00:01Z", 1000},
        {"1970-01-01T00:00Z", 0},
        {"1970-01-01T00:00:00.5Z", 500},
        {"1970-01-01T00:00:00.123456789Z", 123},
        {"1970-01-01T01:00:00+01:00", 0},
        {"1970-01-01T01:00:00+0100", 0},
        {"1970-01-01T00:00:00-01:30", 5400000},
        {"2026-01-01T00:00:00Z", 1767225600000},
        {"2024-02-29T12:00:00.000Z", 1709208000000},
        {"0001-01-01T00:00:00Z", DATETIME_MIN},
        {"9999-12-31T23:59:59.999Z", DATETIME_MAX},
        {"", -1},
        {"1970", -1},
        {"1970-1-1", -1},
        {"1970-01/01", -1},
        {"1970.01.01", -1},
        {"1970-13-01", -1},
        {"1970-00-01", -1},
        {"2023-02-29", -1},
        {"1900-02-29", -1},
        {"0000-01-01", -1},
        {"1970-01-01T", -1},
        {"1970-01-01T00", 0},
        {"1970-01-01T10+01", 32400000},
        {"19700101", 0},
        {"19700101T000001Z", 1000},
        {"19700101T0001", 60000},
        {"1970-01-01t00:00:01z", 1000},
        {"1970-01-01 00:00:01,25", 1250},
        {"1970-01-01 00:00:01 UTC", 1000},
        {"1970-01-01 00:00:01 GMT", 1000},
        {"1970-01-01 01:00:00+01", 0},
        {"1970-01-01 01:00:00 +0100", 0},
        {"2016-12-31T23:59:60Z", 1483228799000},
        {"2017-01-01T00:59:60.25+01:00", 1483228799250},
        {"2016-12-31T22:59:60Z", -1},
        {"1970-01-01 00:00 CET", -1},
        {"1970-01-01 00:00 AM", -1},
        {"1970-0101", -1},
        {"19700101 00:00", 0},
        {"1970-01-01T00:0001", -1},
        {"1970-01-01T24:00", -1},
        {"1970-01-01T00:60", -1},
        {"1970-01-01T00:00:60Z", -1},
        {"1970-01-01T00:00:00.Z", -1},
        {"1970-01-01T00:00:00Zx", -1},
        {"1970-01-01 00:00:00+00 BC", -1},
        {"1970-01-01T00:00:00Z BC", -1},
        {"1970-01-01 00:00:00+00 PM", -1},
        {"1970-01-01 00:00:00+00 approx", -1},
        {"1970-01-01 01:00:00 +0100 CET", 0},
        {"1970-01-01T00:00:00+1", -1},
        {"1970-01-01Z", -1},
        {"1970-01-01  00:00", -1},
        {" 1970-01-01", -1},
        {"0001-01-01T00:00:00+00:01", -1},
        {"9999-12-31T23:59:59.999-00:01", -1},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        int64_t ms = -2;
        int rc = datetime_parse(bytes_str(rows[i].text), &ms);
        assert_int_equal(rc, rows[i].ms == -1 ? LEAT_ETIME : 0);
        if (rc == 0)
            assert_true(ms == rows[i].ms);
    }
}

static void expect_why(const char *text, const char *what)
{
    const char *why = datetime_why(bytes_str(text));

    if (strstr(why, what) == NULL)
        fail_msg("%s: %s", text, why);
}

// What is refused says what it looks like.
static void test_why(void **state)
{
    (void)state;
    expect_why("2026-W10-4", "week");
    expect_why("2026-064", "day of the year");
    expect_why("05.03.2026 10:00", "day and month is ambiguous");
    expect_why("5.3.2026", "day and month is ambiguous");
    expect_why("03/05/2026", "day and month is ambiguous");
    expect_why("05/Mar/2026:11:00:00 +0100", "a month name");
    expect_why("2026-03-05 10:00 PM", "12-hour");
    expect_why("2026-03-05 10:00:00 CET", "+01:00");
    expect_why("2026-03-05 10:00 Europe/Oslo", "+01:00");
    expect_why("0044-03-15 12:00:00+00 BC", "before 1");
    expect_why("2026-03-05T10:00:00Z or so", "more text");
    expect_why("2026-03", "day is missing");
    expect_why("2026-01-01T00:00:00Z ", "leading or trailing spaces");
    expect_why("2026-01-01T00:00:00 Z", "space before the Z");
    expect_why("2026-01-01T24:00:00Z", "next day");
    expect_why("1772704800000", "in quotes");
    expect_why("noon", "2026-03-05T10:00:00Z");
    expect_why("", "2026-03-05T10:00:00Z");
}

// A number is a day as it is written, or milliseconds, unless it is plainly neither; beside times
// of 1970 it is milliseconds.
static void test_numbers(void **state)
{
    static const struct {
        int64_t n, ms; // -1: refused
    } rows[] = {
        {20260305, 1772668800000},
        {19000101, -2208988800000},
        {20260230, -1},
        {1772704800, -1},
        {900000000, -1},
        {9999999999, -1},
        {10000000000, 10000000000},
        {1772704800000, 1772704800000},
        {18999999999999, 18999999999999},
        {19000101000000, -2208988800000},
        {1772704800000000, -1},
        {INT64_C(1) << 60, -1},
        {2026, -1},
        {202603, -1},
        {2000, -1},
        {0, 0},
        {1000, 1000},
        {60000, 60000},
        {-86400000, -86400000},
        {-864000000, -864000000},
        {-315619200, -1},
        {-315619200000, -315619200000},
        {DATETIME_MAX, DATETIME_MAX},
        {DATETIME_MIN, DATETIME_MIN},
        {INT64_MIN, -1},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        int64_t ms;
        const char *why = datetime_of_number(rows[i].n, DATETIME_NOWHERE, &ms);

        assert_int_equal(why != NULL, rows[i].ms == -1);
        if (why == NULL)
            assert_true(ms == rows[i].ms);
        why = datetime_of_number(rows[i].n, 5000, &ms);
        assert_int_equal(why != NULL, rows[i].n < DATETIME_MIN || rows[i].n > DATETIME_MAX);
        assert_true(ms == rows[i].n);
    }
}

// After a time of exactly 0, numbers of 1970 are accepted, and the seconds of today still are not.
static void test_numbers_after_zero(void **state)
{
    static const int64_t accepted[] = {0, 1, 2026, 12345, 172800000, 1772704800000};
    int64_t ms;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(accepted); i++) {
        assert_null(datetime_of_number(accepted[i], 0, &ms));
        assert_true(ms == accepted[i]);
    }
    assert_non_null(datetime_of_number(1772704800, 0, &ms));
}

// What datetime_format writes, datetime_parse reads: on every day of ten thousand years, and at
// random times.
static void test_round_trip(void **state)
{
    struct random r;
    char text[DATETIME_TEXT_SIZE], before[DATETIME_TEXT_SIZE] = "";
    int64_t back;

    (void)state;
    for (int64_t t = DATETIME_MIN; t <= DATETIME_MAX; t += 86400000) {
        datetime_format(t, text);
        assert_true(strcmp(before, text) < 0);
        memcpy(before, text, sizeof text);
        assert_int_equal(datetime_parse(bytes_str(text), &back), 0);
        assert_true(back == t);
    }
    random_seed(&r, seed);
    for (int i = 0; i < 20000; i++) {
        int64_t t =
            DATETIME_MIN + (int64_t)random_below(&r, (uint64_t)(DATETIME_MAX - DATETIME_MIN) + 1);
        datetime_format(t, text);
        assert_int_equal(datetime_parse(bytes_str(text), &back), 0);
        assert_true(back == t);
    }
}

// With a small t between date and clock a text takes the plain way, and must give the same.
static void test_short_way(void **state)
{
    static const char *const ends[] = {"",      "Z",      "z",     ".5",   ".123Z", ".123456789Z",
                                       ".Z",    "+01:00", "-2359", " UTC", ",5Z",   ".1+23",
                                       "Z[UTC]"};
    struct random r;
    int read = 0;

    (void)state;
    random_seed(&r, seed);
    for (int i = 0; i < 300000; i++) {
        char text[64];
        int year = i % 8 == 0 ? 9999 : (int)random_below(&r, i % 8 == 1 ? 3 : 10000);
        int64_t a = 0, b = 0;
        bool a_zone = false, b_zone = false;
        int n =
            snprintf(text, sizeof text, "%04d-%02d-%02dT%02d:%02d:%02d%s", year, i % 14,
                     i / 14 % 33, i % 25, i % 61, i / 61 % 62, ends[(size_t)i % ARRAY_LEN(ends)]);

        if (random_below(&r, 3) == 0)
            text[random_below(&r, (uint64_t)n)] = (char)random_below(&r, 256);
        if (random_below(&r, 10) == 0)
            n = (int)random_below(&r, (uint64_t)n);
        text[10] = i % 3 ? 'T' : ' ';
        int rc = datetime_parse_clock(bytes_of(text, (size_t)n), &a, &a_zone);
        text[10] = 't';
        if (rc != datetime_parse_clock(bytes_of(text, (size_t)n), &b, &b_zone) ||
            (rc == 0 && (a != b || a_zone != b_zone)))
            fail_msg("the two ways differ for \"%.*s\"", n, text);
        read += rc == 0;
    }
    assert_in_range(read, 50000, 250000);
}

// Durations are sums of whole counts with units.
static void test_duration(void **state)
{
    static const struct {
        const char *text;
        int64_t ms; // -1: refused
        const char *shown;
    } rows[] = {
        {"0", 0, "0"},
        {"100ms", 100, "100ms"},
        {"1s", 1000, "1s"},
        {"5m", 300000, "5m"},
        {"1h30m", 5400000, "1h30m"},
        {"30m1h", 5400000, "1h30m"},
        {"7d", 604800000, "7d"},
        {"1w", 604800000, "7d"},
        {"90s", 90000, "1m30s"},
        {"1d1ms", 86400001, "1d1ms"},
        {"", -1, ""},
        {"5", -1, ""},
        {"00", -1, ""},
        {"m", -1, ""},
        {"-5m", -1, ""},
        {"1.5h", -1, ""},
        {"5 m", -1, ""},
        {"5y", -1, ""},
        {"5M", -1, ""},
        {"9223372036854775807d", -1, ""},
        {"99999999999999999999ms", -1, ""},
    };
    char text[32];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        int64_t ms = -2;
        int rc = duration_parse(bytes_str(rows[i].text), &ms);
        assert_int_equal(rc, rows[i].ms == -1 ? LEAT_EINVAL : 0);
        if (rc != 0)
            continue;
        assert_true(ms == rows[i].ms);
        duration_format(ms, text);
        assert_string_equal(text, rows[i].shown);
    }
    duration_format(INT64_MIN, text);
    assert_string_equal(text, "-106751991167d7h12m55s808ms");
}

int suite_base_datetime(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_parse),      cmocka_unit_test(test_why),
        cmocka_unit_test(test_numbers),    cmocka_unit_test(test_numbers_after_zero),
        cmocka_unit_test(test_round_trip), cmocka_unit_test(test_duration),
        cmocka_unit_test(test_short_way),
    };

    if (argc > 1)
        seed = strtoull(argv[1], NULL, 10);
    printf("seed %llu\n", (unsigned long long)seed);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
