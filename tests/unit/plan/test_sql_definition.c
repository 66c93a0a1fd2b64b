// SPDX-License-Identifier: Apache-2.0
//
// Tests the parser of table and index definitions.
#include <string.h>

#include "runtime/base/sql_definition.h"
#include "tests/support/unit.h"

static void test_clauses_of_a_column(void **state)
{
    static const struct {
        const char *text;
        unsigned clauses;
    } cases[] = {
        {"preferences text default 'unique' /* check */", DEF_DEFAULT},
        {"\"references\" text", 0},
        {"desc integer primary key", DEF_PRIMARY_KEY},
        {"a integer PRIMARY KEY DESC", DEF_PRIMARY_KEY | DEF_DESCENDING},
        {"a text check (cast(a as text) is not null)", DEF_CHECK},
        {"a text references t (b) on delete set default not deferrable", DEF_REFERENCES},
        {"a real default -1.5 not null unique", DEF_DEFAULT | DEF_NOT_NULL | DEF_UNIQUE},
        {"a text generated always as (b || c) stored collate nocase", DEF_GENERATED | DEF_COLLATE},
        {"constraint k foreign key (a, b) references t", DEF_REFERENCES},
    };
    struct arena a = {0};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct sql_definition d = definition_of_table(cases[i].text, &a);

        if (d.n_parts != 1 || d.clauses != cases[i].clauses)
            fail_msg("%s: %d parts, clauses %x", cases[i].text, d.n_parts, d.clauses);
    }
    arena_deinit(&a);
}

static void test_defaults(void **state)
{
    static const struct {
        const char *text;
        bool is_constant, is_volatile;
    } cases[] = {
        {"a text default 'random (current_time)'", true, false},
        {"a text default 'now'", true, false},
        {"a integer default (1 + 1)", true, false},
        {"a integer default (abs(-1))", false, false},
        {"a integer default (random())", false, true},
        {"a text default (date('NOW'))", false, true},
        {"a text default current_date", false, true},
    };
    struct arena a = {0};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct definition_expr *x = definition_of_table(cases[i].text, &a).parts->fallback;

        if (definition_is_constant(x) != cases[i].is_constant ||
            x->is_volatile != cases[i].is_volatile)
            fail_msg("%s", cases[i].text);
    }
    arena_deinit(&a);
}

static void test_uses_of_an_index(void **state)
{
    struct arena a = {0};
    struct sql_definition plain = definition_of_index("likes desc, lower where global = 'a(b'", &a);
    struct sql_definition stored = definition_of_statement(
        "CREATE INDEX \"i(\" ON t (Lower(a) COLLATE \"nocase\") WHERE b ->> 'c' = 1", &a);

    (void)state;
    assert_false(definition_may_fail(&plain));
    assert_true(definition_uses(&plain, DEF_USES_COLUMN, "global"));
    assert_false(definition_uses(&plain, DEF_USES_COLUMN, "like"));
    assert_true(definition_uses(&stored, DEF_USES_FUNCTION, "lower"));
    assert_true(definition_uses(&stored, DEF_USES_FUNCTION, "->"));
    assert_true(definition_uses(&stored, DEF_USES_COLLATION, "nocase"));
    assert_true(definition_uses(&stored, DEF_USES_COLUMN, "b"));
    assert_false(definition_uses(&stored, DEF_USES_COLUMN, "t"));
    arena_deinit(&a);
}

// Each prefix of a statement is also parsed in all three ways, for the sanitizers.
static void test_a_stored_table_and_its_prefixes(void **state)
{
    static const char create[] = "CREATE TABLE \"t\" (\n\"a,\" decimal( 10, 2 ) default - 1,\n"
                                 "b text collate nocase,\nprimary key (b, \"a,\")\n) STRICT";
    struct arena a = {0};
    struct sql_definition d = definition_of_statement(create, &a);

    (void)state;
    assert_int_equal(d.n_parts, 3);
    assert_string_equal(definition_column(&d, BYTES_LIT("a,"))->type, "decimal(10,2)");
    assert_string_equal(definition_column(&d, BYTES_LIT("b"))->collation, "nocase");
    assert_true(bytes_eq_str(d.parts[0].fallback->text, "- 1"));
    assert_true(bytes_eq_str(d.options, "STRICT"));
    for (int n = 0; create[n] != 0; n++) {
        const char *prefix = arena_printf(&a, "%.*s", n, create);
        const char *body = strchr(prefix, '\n');

        assert_true(definition_of_statement(prefix, &a).n_parts <= 3);
        assert_true(definition_of_table(body, &a).n_parts <= 3);
        assert_int_equal(definition_of_index(body, &a).n_parts, 0);
    }
    arena_deinit(&a);
}

int suite_sql_definition(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_clauses_of_a_column),
        cmocka_unit_test(test_defaults),
        cmocka_unit_test(test_uses_of_an_index),
        cmocka_unit_test(test_a_stored_table_and_its_prefixes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
