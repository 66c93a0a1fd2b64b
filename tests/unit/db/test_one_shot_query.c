// SPDX-License-Identifier: Apache-2.0
//
// Tests the one-shot statements. db_close checks that none of them leaks its statement.
#include "runtime/db/db_query.h"
#include "tests/support/unit.h"

static int setup(void **state)
{
    struct db *db;

    assert_int_equal(db_open(&db, NULL, &(struct db_options){.mode = DB_MEMORY}, NULL), 0);
    *state = db;
    return db_exec(db,
                   "CREATE TABLE t(id INTEGER PRIMARY KEY, name);"
                   "INSERT INTO t VALUES (1, 'a'), (2, NULL), (3, '')",
                   NULL);
}

static int teardown(void **state)
{
    db_close(*state);
    return 0;
}

static void test_binds_each_type_and_ignores_extra_arguments(void **state)
{
    const struct db_arg *args =
        DB_ARGS(db_int(7), db_str("x"), db_blob(BYTES_LIT("")), db_text(BYTES_NULL), db_int(0));
    struct buf out = BUF_EMPTY;

    assert_int_equal(db_query_append(*state, "SELECT ?1 || quote(?2) || quote(?3) || quote(?4)",
                                     args, &out, NULL),
                     1);
    assert_string_equal(buf_cstr(&out), "7'x'X''NULL");
    buf_deinit(&out);
}

static void test_distinguishes_no_row_null_and_empty(void **state)
{
    static const char sql[] = "SELECT name FROM t WHERE id = ?1";
    struct arena a = {0};
    const char *text = "stale";
    int64_t n = -1;

    assert_int_equal(db_query_text(*state, sql, DB_ARGS(db_int(9)), &a, &text, NULL), 0);
    assert_null(text);
    assert_int_equal(db_query_text(*state, sql, DB_ARGS(db_int(3)), &a, &text, NULL), 1);
    assert_string_equal(text, "");
    assert_int_equal(db_query_text(*state, sql, DB_ARGS(db_int(2)), &a, &text, NULL), 1);
    assert_null(text);
    assert_int_equal(db_query_exists(*state, sql, DB_ARGS(db_int(2)), NULL), 1);
    assert_int_equal(db_query_exists(*state, sql, DB_ARGS(db_int(9)), NULL), 0);
    assert_int_equal(db_query_number(*state, sql, DB_ARGS(db_int(9)), &n, NULL), 0);
    assert_int_equal(n, 0);
    arena_deinit(&a);
}

static void test_reports_errors_of_prepare_and_step(void **state)
{
    static const char insert[] = "INSERT INTO t VALUES (?1, 'b') RETURNING id";
    struct db_stmt *s;
    int64_t n;

    assert_int_equal(db_query_first(*state, "SELECT * FROM absent", NULL, &s, NULL), LEAT_ESQL);
    assert_null(s);
    assert_int_equal(db_query_run(*state, insert, DB_ARGS(db_int(4)), NULL), 0);
    assert_true(db_query_run(*state, insert, DB_ARGS(db_int(4)), NULL) < 0);
    assert_int_equal(db_query_number(*state, "SELECT count(*) FROM t", NULL, &n, NULL), 1);
    assert_int_equal(n, 4);
}

struct visit {
    int rows;
    int second_result; // what visit_row returns for the second row
};

static int visit_row(void *arg, struct db_stmt *s)
{
    struct visit *v = arg;

    assert_int_equal(db_column_int(s, 0), ++v->rows);
    return v->rows == 2 ? v->second_result : 0;
}

static void test_each_stops_at_a_result_other_than_zero(void **state)
{
    static const int results[] = {0, 1, LEAT_EINVAL};

    for (size_t i = 0; i < sizeof results / sizeof *results; i++) {
        struct visit v = {0, results[i]};
        assert_int_equal(db_each(*state, "SELECT id FROM t ORDER BY id", NULL, visit_row, &v, NULL),
                         results[i]);
        assert_int_equal(v.rows, results[i] == 0 ? 3 : 2);
    }
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int suite_db_query(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_binds_each_type_and_ignores_extra_arguments),
        TEST(test_distinguishes_no_row_null_and_empty),
        TEST(test_reports_errors_of_prepare_and_step),
        TEST(test_each_stops_at_a_result_other_than_zero),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
