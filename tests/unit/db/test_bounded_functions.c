// SPDX-License-Identifier: Apache-2.0
//
// Differential tests of the replaced SQL functions against SQLite's own, and tests that one call
// cannot outlast a deadline. The clock advances with each reading, so no test measures time.
#include <sqlite3.h>

#include "runtime/base/random.h"
#include "runtime/db/db.h"
#include "runtime/db/db_query.h"
#include "tests/support/unit.h"

#define LONG_TEXT                                                                                  \
    "with recursive c(s, i) as (select 'a', 0 union all select s || s, i + 1 from c where i < 16)"

struct fixture {
    struct clock clock;
    int64_t now;
    struct db *db;
    sqlite3 *plain;
};

static int64_t tick(struct clock *c)
{
    return ++container_of(c, struct fixture, clock)->now;
}

static int setup(void **state)
{
    static struct fixture f;

    f = (struct fixture){.clock = {.wall_ms = tick, .mono_ns = tick}};
    *state = &f;
    assert_int_equal(
        db_open(&f.db, NULL, &(struct db_options){.mode = DB_MEMORY, .clock = &f.clock}, NULL), 0);
    assert_int_equal(sqlite3_open(":memory:", &f.plain), SQLITE_OK);
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    db_close(f->db);
    return sqlite3_close(f->plain);
}

// Returns the type and the bytes of an expression's value, or its error, as text.
static const char *evaluate(sqlite3 *h, const char *expr, struct arena *a)
{
    const char *sql = arena_printf(a, "select typeof(%s) || ' ' || hex(%s)", expr, expr), *result;
    sqlite3_stmt *s;

    assert_int_equal(sqlite3_prepare_v2(h, sql, -1, &s, NULL), SQLITE_OK);
    result = arena_printf(a, "%s: %s", expr,
                          sqlite3_step(s) == SQLITE_ROW ? (const char *)sqlite3_column_text(s, 0)
                                                        : sqlite3_errmsg(h));
    (void)sqlite3_finalize(s);
    return result;
}

static void assert_same(struct fixture *f, const char *expr, struct arena *a)
{
    assert_string_equal(evaluate(db_handle(f->db), expr, a), evaluate(f->plain, expr, a));
}

// Returns an SQL constant: null, a number, or a blob or string that may be invalid UTF-8.
static const char *random_constant(struct random *r, uint64_t length_max, struct arena *a)
{
    static const char *const pieces[] = {"61", "61", "31",     "20", "c3a9",
                                         "c3", "a9", "e282ac", "00"};
    static const char *const others[] = {"null", "1", "121", "1.5"};
    uint64_t kind = random_below(r, 10);
    const char *hex = "";

    if (kind == 0)
        return others[random_below(r, ARRAY_LEN(others))];
    for (uint64_t n = random_below(r, length_max + 1); n > 0; n--)
        hex = arena_printf(a, "%s%s", hex, pieces[random_below(r, ARRAY_LEN(pieces))]);
    return kind < 4 ? arena_printf(a, "x'%s'", hex) : arena_printf(a, "cast(x'%s' as text)", hex);
}

static void test_instr_and_trim_agree_with_sqlite(void **state)
{
    static const char *const names[] = {"instr", "trim", "ltrim", "rtrim"};
    struct arena a = {0};
    struct random r;

    random_seed(&r, 1);
    for (int i = 0; i < 3000; i++) {
        const char *text = random_constant(&r, 7, &a), *part = random_constant(&r, 3, &a);

        for (size_t k = 0; k < ARRAY_LEN(names); k++)
            assert_same(*state, arena_printf(&a, "%s(%s, %s)", names[k], text, part), &a);
        arena_reset(&a);
    }
    assert_same(*state, "trim('  a ')", &a);
    arena_deinit(&a);
}

static void test_json_patch_agrees_with_sqlite(void **state)
{
    static const char *const values[] = {"null",
                                         "5",
                                         "'[1]'",
                                         "'{'",
                                         "'{\"a\":{\"b\":1},\"c\":2}'",
                                         "'{\"a\":{\"b\":null,\"d\":\"x:y\"}}'"};
    struct arena a = {0};

    for (size_t i = 0; i < ARRAY_LEN(values); i++) {
        for (size_t k = 0; k < ARRAY_LEN(values); k++) {
            const char *call = arena_printf(&a, "json_patch(%s, %s)", values[i], values[k]);

            assert_same(*state, call, &a);
            assert_same(*state, arena_printf(&a, "json_array(%s)", call), &a); // needs the subtype
        }
    }
    arena_deinit(&a);
}

static void test_trim_stops_at_the_deadline(void **state)
{
    static const char *const names[] = {"trim", "ltrim", "rtrim"};
    struct fixture *f = *state;
    struct arena a = {0};
    int64_t n;

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        const char *sql = arena_printf(
            &a, LONG_TEXT " select length(%s(s, upper(s) || 'a')) from c where i = 16", names[i]);

        db_set_deadline(f->db, f->now + 20);
        assert_int_equal(db_query_int(f->db, sql, &n, NULL), LEAT_ETIMEDOUT);
    }
    db_set_deadline(f->db, f->now + 20); // the control: the same strings alone are in time
    assert_int_equal(
        db_query_int(f->db, LONG_TEXT " select length(trim(s, 'a')) from c where i = 16", &n, NULL),
        0);
    assert_int_equal(n, 0);
    arena_deinit(&a);
}

static void test_json_patch_refuses_two_large_objects(void **state)
{
    static const char object[] =
        "with recursive k(i) as (select 1 union all select i + 1 from k"
        " where i < 10001), o(j) as (select json_group_object(i, i) from k)";
    struct fixture *f = *state;
    struct arena a = {0};
    struct err e = {0};
    int64_t n;

    db_set_deadline(f->db, INT64_MAX);
    assert_int_equal(
        db_query_int(f->db, arena_printf(&a, "%s select json_patch(j, j) from o", object), &n, &e),
        LEAT_ESQL);
    assert_non_null(strstr(e.text, "use a smaller patch"));
    const char *small = "select json_patch(j, '{\"7\":70}') ->> '$.7' from o";

    assert_int_equal(db_query_int(f->db, arena_printf(&a, "%s %s", object, small), &n, &e), 0);
    assert_int_equal(n, 70);
    arena_deinit(&a);
}

int suite_db_bounded_functions(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_instr_and_trim_agree_with_sqlite, setup, teardown),
        cmocka_unit_test_setup_teardown(test_json_patch_agrees_with_sqlite, setup, teardown),
        cmocka_unit_test_setup_teardown(test_trim_stops_at_the_deadline, setup, teardown),
        cmocka_unit_test_setup_teardown(test_json_patch_refuses_two_large_objects, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
