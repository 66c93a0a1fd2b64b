// SPDX-License-Identifier: Apache-2.0
//
// Tests live queries: diffs between results, the delta log, and when a query is rerun.
#include "runtime/server/live/live_query_policy.h"
#include "runtime/server/live/live_query_rowset.h"
#include "runtime/server/live/live_query_delta_log.h"
#include "tests/support/unit.h"

// Builds rows from space-separated pairs of digits: the key k and the value v.
static struct rowset given_rows(const char *digits, bool keyless)
{
    struct bytes columns[] = {BYTES_LIT("k"), BYTES_LIT("v")};
    struct value cells[16];
    struct query_answer a = {.n_columns = 2,
                             .columns = columns,
                             .key = (bool[]){true, false},
                             .n_rows = (strlen(digits) + 1) / 3,
                             .cells = cells};
    struct rowset s;

    for (size_t i = 0; i < 2 * a.n_rows; i++)
        cells[i] = value_int(digits[i + i / 2] - '0');
    assert_int_equal(rowset_read(&s, &a, keyless, NULL), 0);
    return s;
}

// `expected` is the JSON without its quotes.
static void expect_diff(const char *from, const char *to, bool keyless, const char *expected)
{
    struct rowset a = given_rows(from, keyless), b = given_rows(to, keyless);
    struct buf diff = BUF_EMPTY;
    size_t n = 0;

    rowset_diff(&a, &b, &diff);
    for (size_t i = 0; i < diff.n; i++)
        if (diff.p[i] != '"')
            diff.p[n++] = diff.p[i];
    diff.n = n;
    assert_string_equal(buf_cstr(&diff), expected);
    assert_true(rowset_fingerprint(&a) != rowset_fingerprint(&b));
    buf_deinit(&diff);
    rowset_deinit(&a);
    rowset_deinit(&b);
}

// Rows are matched by key. A row that only changes its position is not sent again.
static void differences_by_key(void **state)
{
    (void)state;
    expect_diff("", "10", false, "{added:[{k:1,v:0}],changed:[],removed:[],order:[[0,1]]}");
    expect_diff("10", "", false, "{added:[],changed:[],removed:[{k:1}],order:[]}");
    expect_diff("10 20 30", "30 10 20", false,
                "{added:[],changed:[],removed:[],order:[[2,1],[0,2]]}");
    expect_diff("10 20 30", "25 10 40", false,
                "{added:[{k:4,v:0}],changed:[{k:2,v:5}],removed:[{k:3}],"
                "order:[[4,1],[0,1],[3,1]]}");
}

// Without a key, equal rows count as often as they occur.
static void differences_without_a_key(void **state)
{
    (void)state;
    expect_diff("10 10 10", "10 10", true,
                "{added:[],changed:[],removed:[{k:1,v:0}],order:[[0,2]]}");
    expect_diff("10", "10 10", true, "{added:[{k:1,v:0}],changed:[],removed:[],order:[[0,2]]}");
    expect_diff("10 11", "12 11", false,
                "{added:[{k:1,v:2}],changed:[],removed:[{k:1,v:0}],order:[[2,1],[1,1]]}");
}

// A lookup in the delta log finds the latest occurrence of a result; trimming drops the oldest.
static void delta_log_lookups(void **state)
{
    struct delta_log t = {0};

    (void)state;
    for (int again = 0; again < 2; again++) {
        delta_log_add(&t, 1, "a", BYTES_LIT("1 to 2"));
        delta_log_add(&t, 2, "b", BYTES_LIT("2 to 1"));
        delta_log_add(&t, 1, "c", BYTES_LIT("1 to 3"));
        assert_string_equal(delta_log_find(&t, 1)->id, "c");
        assert_true(bytes_eq_str(delta_log_find(&t, 2)->next->diff, "1 to 3"));
        assert_null(delta_log_find(&t, 3));
        delta_log_trim(&t, t.size / 3);
        assert_null(delta_log_find(&t, 2));
        assert_non_null(delta_log_find(&t, 1));
        delta_log_trim(&t, 0);
        assert_null(delta_log_find(&t, 1));
    }
}

// A live query is rerun only while it has subscribers, and evicted only when it has none.
static void policy_actions(void **state)
{
    static const struct {
        struct live_facts facts;
        enum live_action move;
        bool for_newcomer;
    } cases[] = {
        {{.subscribed = true}, LIVE_WAIT, false},
        {{.subscribed = true, .stale = true}, LIVE_RUN, false},
        {{.subscribed = true, .run_ms = LIVE_REFRESH_MS - 1}, LIVE_WAIT, true},
        {{.subscribed = true, .run_ms = LIVE_REFRESH_MS}, LIVE_RUN, true},
        {{.subscribed = true, .all_bytes = LIVE_BYTES_MAX}, LIVE_WAIT, false},
        {{.stale = true, .unused_ms = LIVE_LINGER_MS - 1}, LIVE_WAIT, true},
        {{.unused_ms = LIVE_LINGER_MS}, LIVE_FORGET, true},
        {{.all_bytes = LIVE_BYTES_MAX}, LIVE_FORGET, true},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(live_policy_action(&cases[i].facts), cases[i].move);
        assert_int_equal(live_policy_run_on_join(&cases[i].facts, false), cases[i].for_newcomer);
        assert_true(live_policy_run_on_join(&cases[i].facts, true));
    }
    assert_int_equal(live_policy_log_bytes(1), 256 * 1024);
    assert_int_equal(live_policy_log_bytes(1024), 8 * 1024);
}

int suite_server_live_queries(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(differences_by_key),
        cmocka_unit_test(differences_without_a_key),
        cmocka_unit_test(delta_log_lookups),
        cmocka_unit_test(policy_actions),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
