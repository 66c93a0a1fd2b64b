// SPDX-License-Identifier: Apache-2.0
//
// Tests the pgoutput decoder: a message is fully decoded or rejected, and column values are exact.
#include "runtime/base/heap.h"
#include "runtime/connect/postgres/pgoutput.h"
#include "runtime/connect/postgres/type_conversion.h"
#include "tests/support/unit.h"

// Sample pgoutput messages and their fields, written with octal escapes.
#define OID "\0\0\100\1"
#define LSN "\0\0\0\1\0\0\0\20"
#define TIME "\0\0\0\0\0\17\102\100"
#define BEGIN "B" LSN TIME "\377\377\377\376"
#define COMMIT "C\0" LSN "\0\0\0\1\0\0\0\100" TIME
#define RELATION                                                                                   \
    "R" OID "shop\0items\0d\0\2\1id\0\0\0\0\27\377\377\377\377\0name\0\0\0\4\23\0\0\0\16"
#define INSERT "I" OID "N\0\3t\0\0\0\2abnt\0\0\0\0"
#define UPDATE "U" OID "N\0\2t\0\0\0\1au"
#define NEW_KEY "U" OID "K\0\2t\0\0\0\1anN\0\2t\0\0\0\1bu"
#define DELETE "D" OID "O\0\1t\0\0\0\1a"
#define TRUNCATE "T\0\0\0\2\1" OID "\0\0\0\7"
#define MESSAGE "M\1" LSN "outbox\0\0\0\0\3a\0b"

static int setup(void **state)
{
    *state = heap_alloc(sizeof(struct arena));
    arena_init(*state);
    return 0;
}

static int teardown(void **state)
{
    arena_deinit(*state);
    heap_free(*state);
    return 0;
}

static struct pgoutput_message decoded(struct arena *a, struct bytes in)
{
    struct pgoutput_message m;

    assert_int_equal(pgoutput_decode(in, a, &m, NULL), 0);
    assert_int_equal(m.kind, in.p[0]);
    return m;
}

static void transactions_have_positions_and_times(void **state)
{
    struct pgoutput_message begin = decoded(*state, BYTES_LIT(BEGIN));
    struct pgoutput_message commit = decoded(*state, BYTES_LIT(COMMIT));

    assert_int_equal(begin.commit_lsn, 0x100000010);
    assert_int_equal(begin.time_ms, 946684801000);
    assert_int_equal(begin.xid, 0xfffffffe);
    assert_int_equal(commit.commit_lsn, begin.commit_lsn);
    assert_int_equal(commit.end_lsn, 0x100000040);
    assert_int_equal(commit.time_ms, begin.time_ms);
}

static void a_relation_has_its_columns(void **state)
{
    struct pgoutput_message m = decoded(*state, BYTES_LIT(RELATION));
    const struct pgoutput_column *c = m.relation.columns;

    assert_int_equal(m.oid, 16385);
    assert_string_equal(m.relation.schema, "shop");
    assert_string_equal(m.relation.name, "items");
    assert_int_equal(m.relation.n_columns, 2);
    assert_true(c[0].is_key && c[0].type == 23 && c[0].modifier == -1);
    assert_true(!c[1].is_key && c[1].type == 1043 && c[1].modifier == 14);
    assert_string_equal(c[1].name, "name");
}

static void null_empty_and_unsent_cells_differ(void **state)
{
    struct pgoutput_tuple row = decoded(*state, BYTES_LIT(INSERT)).row;

    assert_int_equal(row.n_cells, 3);
    assert_true(bytes_eq_str(row.cells[0], "ab"));
    assert_true(bytes_is_null(row.cells[1]) && !row.unsent[1]);
    assert_true(!bytes_is_null(row.cells[2]) && row.cells[2].n == 0);
    assert_true(decoded(*state, BYTES_LIT(UPDATE)).row.unsent[1]);
}

static void changes_name_what_they_remove(void **state)
{
    struct pgoutput_message m = decoded(*state, BYTES_LIT(NEW_KEY));

    assert_true(bytes_eq_str(m.old.cells[0], "a") && bytes_eq_str(m.row.cells[0], "b"));
    assert_null(decoded(*state, BYTES_LIT(UPDATE)).old.cells);
    m = decoded(*state, BYTES_LIT(DELETE));
    assert_true(bytes_eq_str(m.old.cells[0], "a") && m.row.cells == NULL);
    m = decoded(*state, BYTES_LIT(TRUNCATE));
    assert_true(m.n_truncated == 2 && m.truncated[0] == 16385 && m.truncated[1] == 7);
}

static void a_logical_message_has_its_prefix_and_content(void **state)
{
    struct pgoutput_message m = decoded(*state, BYTES_LIT(MESSAGE));

    assert_true(m.transactional && m.end_lsn == 0x100000010);
    assert_string_equal(m.prefix, "outbox");
    assert_true(bytes_eq(m.content, BYTES_LIT("a\0b")));
    assert_false(decoded(*state, BYTES_LIT("M\0" LSN "p\0\0\0\0\0")).transactional);
}

// Decodes an exactly sized copy of the message, so that a sanitizer detects reads past its end.
static void expect_refused(struct arena *a, struct bytes in)
{
    uint8_t *copy = memcpy(heap_alloc(in.n > 0 ? in.n : 1), in.p, in.n);
    struct pgoutput_message m;

    assert_int_equal(pgoutput_decode(bytes_of(copy, in.n), a, &m, NULL), LEAT_EPROTO);
    heap_free(copy);
}

static void a_malformed_message_is_refused(void **state)
{
    const struct bytes whole[] = {BYTES_LIT(BEGIN),  BYTES_LIT(COMMIT),   BYTES_LIT(RELATION),
                                  BYTES_LIT(INSERT), BYTES_LIT(UPDATE),   BYTES_LIT(NEW_KEY),
                                  BYTES_LIT(DELETE), BYTES_LIT(TRUNCATE), BYTES_LIT(MESSAGE)};

    for (size_t i = 0; i < ARRAY_LEN(whole); i++)
        for (size_t n = 0; n <= whole[i].n + 1; n++)
            if (n != whole[i].n)
                expect_refused(*state, bytes_of(whole[i].p, n));
    expect_refused(*state, BYTES_LIT("S"));
    expect_refused(*state, BYTES_LIT("T\377\377\377\377\0"));
    expect_refused(*state, BYTES_LIT("I" OID "N\0\1b"));
    expect_refused(*state, BYTES_LIT("I" OID "N\0\1t\377\377\377\377"));
}

static void lack_of_memory_is_an_error(void **state)
{
    struct arena small;
    struct pgoutput_message m;

    (void)state;
    arena_init(&small);
    small.limit = 1;
    assert_int_equal(pgoutput_decode(BYTES_LIT(INSERT), &small, &m, NULL), LEAT_ENOMEM);
    arena_deinit(&small);
}

static void cells_are_exact_or_remain_strings(void **state)
{
    static const struct {
        uint32_t type;
        const char *text, *json;
    } cases[] = {
        {16, "f", "false"},
        {16, NULL, "null"},
        {17, "\\x00ff10", "\"AP8Q\""},
        {17, "\\x", "\"\""},
        {17, "\\x0g", "\"\\\\x0g\""},
        {20, "-9223372036854775808", "-9223372036854775808"},
        {701, "3", "3.0"},
        {701, "-Infinity", "\"-Infinity\""},
        {790, "-$92,233,720,368,547,758.08", "\"-92233720368547758.08\""},
        {791, "{$0.05,\"$1,204.50\",NULL}", "[\"0.05\",\"1204.50\",null]"},
        {1700, "10.50", "\"10.50\""},
        {1114, "2026-01-31 12:00:00", "\"2026-01-31T12:00:00\""},
        {1184, "2026-01-31 12:00:00.000001+00", "\"2026-01-31T12:00:00.000001Z\""},
        {1184, "0044-03-15 12:00:00+00 BC", "\"0044-03-15 12:00:00+00 BC\""},
        {1184, "infinity", "\"infinity\""},
        {3802, "{\"a\": 1.10}", "{\"a\": 1.10}"},
        {3802, "123456789012345678901234567890", "123456789012345678901234567890"},
        {1007, "{}", "[]"},
        {1007, "{{1,NULL},{3,4}}", "[[1,null],[3,4]]"},
        {1007, "[0:1]={7,8}", "\"[0:1]={7,8}\""},
        {1007, "{{{{{{{1}}}}}}}", "\"{{{{{{{1}}}}}}}\""},
        {1009, "{\"NULL\",\"\",\"a,\\\"}\"}", "[\"NULL\",\"\",\"a,\\\"}\"]"},
        {1009, "{a", "\"{a\""},
        {1009, "{\\", "\"{\\\\\""},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct buf json = BUF_EMPTY;
        struct value v;

        pg_value(cases[i].type, bytes_str(cases[i].text), 2, *state, &v);
        assert_int_equal(value_write_json(&v, &json, NULL), 0);
        assert_string_equal(buf_cstr(&json), cases[i].json);
        buf_deinit(&json);
    }
    struct value yen, dinars;
    pg_value(790, BYTES_LIT("$10.00"), 0, *state, &yen);
    pg_value(790, BYTES_LIT("-$0.05"), 3, *state, &dinars);
    assert_true(bytes_eq_str(yen.s, "1000") && bytes_eq_str(dinars.s, "-0.005"));
}

int suite_pgoutput(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(transactions_have_positions_and_times),
        cmocka_unit_test(a_relation_has_its_columns),
        cmocka_unit_test(null_empty_and_unsent_cells_differ),
        cmocka_unit_test(changes_name_what_they_remove),
        cmocka_unit_test(a_logical_message_has_its_prefix_and_content),
        cmocka_unit_test(a_malformed_message_is_refused),
        cmocka_unit_test(lack_of_memory_is_an_error),
        cmocka_unit_test(cells_are_exact_or_remain_strings),
    };

    return cmocka_run_group_tests(tests, setup, teardown);
}
