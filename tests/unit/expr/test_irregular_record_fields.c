// SPDX-License-Identifier: Apache-2.0
//
// Tests expressions on real-world fields: names that are not identifiers, JSON inside strings,
// numbers that fit neither an integer nor a float, and local times.
#include "tests/unit/expr/expr_tests.h"

#define EXPECT(rows) expect_rows(rows, ARRAY_LEN(rows), NULL)

// $value['...'] reads a field of any name. A bare name works unless it has another meaning.
static void test_names(void **state)
{
    static const struct row rows[] = {
        {"$value['Host Name']", "{\"Host Name\":\"a\"}", "\"a\""},
        {"$value['@at'].ms + 1", "{\"@at\":{\"ms\":1}}", "2"},
        {"$value.a", "{\"a\":1}", "1"},
        {"$value[b]", "{\"a\":1,\"b\":\"a\"}", "1"},
        {"$value[2]", "[5,6]", "6"},
        {"$value", "{\"a\":1}", "{\"a\":1}"},
        {"net.bytes > 0", "{\"net.bytes\":7}", "true"},
        {"net.bytes", "{\"net\":{\"bytes\":1},\"net.bytes\":7}", "1"},
        {"net.bytes", "{\"net\":{\"bytes\":null},\"net.bytes\":7}", "nil"},
        {"a.http.status", "{\"a\":{\"http.status\":200}}", "200"},
        {"a.b.c", "{\"a.b\":{\"c\":3}}", "3"},
        {"a.b.c", "{\"a.b.c\":4}", "4"},
        {"a.b.c", "{\"a\":{}}", "nil"},
        {"user-id", "{\"user-id\":\"u\"}", "\"u\""},
        {"x-request-id == 'r'", "{\"x-request-id\":\"r\",\"x\":1}", "true"},
        {"user-id", "{\"user-id\":\"u\",\"user\":5,\"id\":2}", "3"},
        {"2 * user-id > 5", "{\"user-id\":5}", "true"},
        {"user-id * 2", "{\"user-id\":5}", "10"},
        {"x - user-id", "{\"user-id\":5,\"x\":7}", "2"},
        {"1 + user-id // 2 * 3", "{\"user-id\":5}", "7"},
        {"#content-type", "{\"content-type\":\"abc\"}", "3"},
        {"coalesce(user-id, 0)", "{\"user-id\":5}", "5"},
        {"a*b-c", "{\"a\":2,\"b\":3,\"c\":1}", "5"},
        {"a*b-c", "{\"a\":2,\"b\":3}", "nil"},
        {"a-b-c", "{\"a\":9,\"b\":3,\"c\":1}", "5"},
        {"h.user-agent", "{\"h\":{\"user-agent\":\"curl\"}}", "\"curl\""},
        {"h.user-agent", "{\"h.user-agent\":\"curl\"}", "\"curl\""},
        {"$value[b].net.bytes", "{\"b\":\"x\",\"x\":{\"net.bytes\":7}}", "7"},
        {"$value[b].net.bytes", "{\"b\":\"x\",\"x\":{\"net\":{\"bytes\":8}}}", "8"},
        {"$value[b].net.bytes", "{\"b\":\"x\",\"x\":{\"net\":{}}}", "nil"},
        {"user - id", "{\"user-id\":\"u\"}", "nil"},
        {"temp\303\251rature > 20", "{\"temp\303\251rature\":21}", "true"},
        {"\346\270\251\345\272\246", "{\"\346\270\251\345\272\246\":21}", "21"},
        {"@at", NULL,
         "?expression \"@at\": unexpected '@' near column 1 (a field with such a name is written "
         "$value['a name'])"},
        {"upper(user-id)", NULL,
         "?expression \"upper(user-id)\": upper(user-id): argument 1 must be text, not number, "
         "near "
         "column 1 (a field with such a name is written $value['user-id'])"},
    };

    (void)state;
    EXPECT(rows);
}

// Typographic lookalikes of ASCII characters are reported; Unicode spaces count as spaces.
static void test_lookalikes(void **state)
{
    static const struct row rows[] = {
        {"a\302\240> 5", "{\"a\":6}", "true"},
        {"\342\200\257a\343\200\200> 5", "{\"a\":6}", "true"},
        {"a == '\302\240\342\200\231'", "{\"a\":\"\302\240\342\200\231\"}", "true"},
        {"a == \342\200\230x\342\200\231", NULL,
         "?expression \"a == \342\200\230x\342\200\231\": a curly quote (U+2018) near column 6: "
         "write '"},
        {"a > \342\210\2225", NULL,
         "?expression \"a > \342\210\2225\": a typographic minus sign (U+2212) near column 5: "
         "write -"},
        {"a \342\211\245 5", NULL,
         "?expression \"a \342\211\245 5\": a typographic greater-or-equal sign (U+2265) near "
         "column 3: "
         "write >="},
        {"a \342\202\254 5", NULL,
         "?expression \"a \342\202\254 5\": unexpected '\342\202\254' (U+20AC) near column 3"},
    };

    (void)state;
    EXPECT(rows);
}

// Syntax from other languages either works or produces a hint with the correct form.
static void test_foreign_syntax(void **state)
{
    static const struct row rows[] = {
        {"a == TRUE", "{\"a\":true}", "true"},
        {"a == False", "{\"a\":false}", "true"},
        {"TRUE", "{\"TRUE\":5}", "5"},
        {"a == NULL", "{\"a\":null}", "true"},
        {"a AND b", NULL, "?expression \"a AND b\": unexpected 'AND' near column 3 (write and)"},
        {"NOT a", NULL, "?expression \"NOT a\": unexpected 'a' near column 5 (write not)"},
        {"a != 1", "{}", "true"},
        {"a in (1, 2)", "{\"a\":2}", "true"},
        {"a not in (1, 2)", "{\"a\":3}", "true"},
        {"a not in (1, 2)", "{}", "nil"},
        {"a is null", "{\"null\":1}", "true"},
        {"in + is + null", "{\"in\":1,\"is\":2,\"null\":4}", "7"},
        {"not in", "{\"in\":false}", "true"},
        {"user-id in (5)", "{\"user-id\":5}", "true"},
        {"a in b", NULL,
         "?expression \"a in b\": incomplete 'in' near column 3 (write a in ('x', 'y'), or "
         "contains(list, a))"},
        {"a is 1", NULL,
         "?expression \"a is 1\": incomplete 'is' near column 3 (write a is null, a is not null, "
         "or compare with ==)"},
        {"not a is null", NULL,
         "?expression \"not a is null\": 'not' before 'is' is ambiguous near column 7 (write a not "
         "in (...) or a is not null, or add parentheses)"},
        {"'it''s'", NULL,
         "?expression \"'it''s'\": unexpected ''s'' near column 5 (a quote within a string is "
         "written \\')"},
        {"max(a, 1)", NULL,
         "?expression \"max(a, 1)\": unknown function 'max' near column 1 (write greatest(a, b))"},
    };

    (void)state;
    EXPECT(rows);
}

// JSON inside a string is read like any other document, and its errors have a position.
static void test_json(void **state)
{
    static const struct row rows[] = {
        {"json(p).kwh", "{\"p\":\"{\\\"kwh\\\":12.5}\"}", "12.5"},
        {"json(p)[2].v", "{\"p\":\"[{},{\\\"v\\\":231}]\"}", "231"},
        {"json(p)", "{\"p\":\" 5 \"}", "5"},
        {"json(p).a", "{\"p\":{\"a\":1}}", "1"},
        {"json(p).a.b", "{\"p\":\"{\\\"a.b\\\":2}\"}", "2"},
        {"json(p).a.b.c", "{\"p\":\"{\\\"a\\\":{\\\"b\\\":{\\\"c\\\":3}}}\"}", "3"},
        {"json(p).a", "{}", "nil"},
        {"json(p).a", "{\"p\":\"{\\\"a\\\":}\"}",
         "!decode: json(p): invalid JSON at byte 5: expected a value"},
        {"json(p).a", "{\"p\":\"\"}",
         "!decode: json(p): invalid JSON: it ends after byte 0: expected a value"},
    };

    (void)state;
    EXPECT(rows);
}

// Converting a number to a string or decimal never goes through a lossy integer or float.
static void test_digits(void **state)
{
    static const struct row rows[] = {
        {"text(a)", "{\"a\":18446744073709551615}", "\"18446744073709551615\""},
        {"text(a)", "{\"a\":42}", "\"42\""},
        {"text(json(a).id)", "{\"a\":\"{\\\"id\\\":18446744073709551615}\"}",
         "\"18446744073709551615\""},
        {"text(a.b)", "{\"a\":{\"b\":18446744073709551615}}", "\"18446744073709551615\""},
        {"text(a)", "{\"a\":1.50}", "\"1.5\""},
        {"dec(a)", "{\"a\":1.50}", "\"1.5\""},
    };
    static const struct row long_rows[] = {
        {"dec(a)", "{\"a\":1234567890123456.78}", "\"1234567890123456.78\""},
        // dec() keeps all digits even after a comparison has read the field as a float.
        {"a > 0 and dec(a)", "{\"a\":1234567890123456.78}", "\"1234567890123456.78\""},
        {"a.b > 0 and dec(a.b)", "{\"a\":{\"b\":0.10000000000000001}}", "\"0.10000000000000001\""},
        {"a[2] > 0 and dec(a[2])", "{\"a\":[1,0.12345678901234567]}", "\"0.12345678901234567\""},
        {"text(a[1])", "{\"a\":[18446744073709551615]}", "\"18446744073709551615\""},
    };

    (void)state;
    EXPECT(rows);
    expect_json_rows(long_rows, ARRAY_LEN(long_rows));
}

// Time zones: daylight saving time, a 25-hour day, half-hour offsets.
static void test_zones(void **state)
{
    static const struct row rows[] = {
        {"hour(time'2026-07-01T22:30:00Z', 'Europe/Oslo')", "{}", "0"},
        {"weekday(time'2026-07-01T22:30:00Z', 'Europe/Oslo')", "{}", "4"},
        {"hour(time'2026-01-01T00:00:00Z', 'Asia/Kolkata')", "{}", "5"},
        {"iso(time(at, 'Europe/Berlin'))", "{\"at\":\"2024-08-29 23:16\"}",
         "\"2024-08-29T21:16:00.000Z\""},
        {"iso(time(at, 'Europe/Berlin'))", "{\"at\":20251205}", "\"2025-12-04T23:00:00.000Z\""},
        {"iso(time(at))", "{\"at\":20251205}", "\"2025-12-05T00:00:00.000Z\""},
        {"iso(time(at, 'Europe/Berlin'))", "{\"at\":1772704800000}",
         "\"2026-03-05T10:00:00.000Z\""},
        {"iso(time(at, 'Europe/Berlin'))", "{\"at\":\"2024-01-29\"}",
         "\"2024-01-28T23:00:00.000Z\""},
        {"iso(time(at, 'Europe/Berlin'))", "{\"at\":\"2024-08-29 23:16+00\"}",
         "\"2024-08-29T23:16:00.000Z\""},
        {"iso(time(at, 'Europe/Berlin'))", "{\"at\":\"2024-10-27 02:30\"}",
         "\"2024-10-27T00:30:00.000Z\""}, // ambiguous local time
        {"iso(time(at, 'Europe/Berlin'))", "{\"at\":\"2024-03-31 02:30\"}",
         "\"2024-03-31T01:00:00.000Z\""}, // skipped local time
        {"iso(time'2026-07-01T22:30:00Z', 'Europe/Oslo')", "{}",
         "\"2026-07-02T00:30:00.000+02:00\""},
        {"iso(time'2026-01-01T00:00:00Z', 'America/New_York')", "{}",
         "\"2025-12-31T19:00:00.000-05:00\""},
        {"iso(trunc(time'2026-07-01T12:00:00Z', '1d', 'Europe/Oslo'))", "{}",
         "\"2026-06-30T22:00:00.000Z\""},
        {"iso(trunc(time'2026-10-25T23:30:00Z', '1d', 'Europe/Oslo'))", "{}",
         "\"2026-10-25T23:00:00.000Z\""},
        {"iso(trunc(time'2026-10-25T22:30:00Z', '1d', 'Europe/Oslo'))", "{}",
         "\"2026-10-24T22:00:00.000Z\""},
        {"iso(trunc(time'2026-01-01T00:20:00Z', '1h', 'Asia/Kolkata'))", "{}",
         "\"2025-12-31T23:30:00.000Z\""},
        {"iso(trunc(time'2026-03-05T12:00:00Z', 'week'))", "{}", "\"2026-03-02T00:00:00.000Z\""},
        {"iso(trunc(time'1969-12-31T12:00:00Z', 'week'))", "{}", "\"1969-12-29T00:00:00.000Z\""},
        {"iso(trunc(time'2026-03-05T12:00:00Z', 'month'))", "{}", "\"2026-03-01T00:00:00.000Z\""},
        {"iso(trunc(time'2026-05-05T12:00:00Z', 'quarter'))", "{}", "\"2026-04-01T00:00:00.000Z\""},
        {"iso(trunc(time'1969-05-05T12:00:00Z', 'year'))", "{}", "\"1969-01-01T00:00:00.000Z\""},
        {"iso(trunc(time'2026-03-31T22:30:00Z', 'month', 'Europe/Oslo'))", "{}",
         "\"2026-03-31T22:00:00.000Z\""},
        {"iso(trunc(time'2026-03-31T21:30:00Z', 'month', 'Europe/Oslo'))", "{}",
         "\"2026-02-28T23:00:00.000Z\""},
        {"hour(a, 'Europe/Olso')", NULL,
         "?expression \"hour(a, 'Europe/Olso')\": hour: unknown time zone \"Europe/Olso\": use a "
         "name such as \"Europe/Oslo\", and check that the system's tz database is installed"},
        {"hour(a, b)", NULL,
         "?expression \"hour(a, b)\": argument 2 of hour must be a constant time zone name, such "
         "as 'Europe/Oslo', near column 9"},
    };

    (void)state;
    EXPECT(rows);
}

int run_field_tests(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_names),          cmocka_unit_test(test_lookalikes),
        cmocka_unit_test(test_foreign_syntax), cmocka_unit_test(test_json),
        cmocka_unit_test(test_digits),         cmocka_unit_test(test_zones),
    };

    return cmocka_run_group_tests_name("fields", tests, NULL, NULL);
}
