// SPDX-License-Identifier: Apache-2.0
//
// Tests Avro schema compatibility checks and their error messages.
#include "tests/unit/schema/avro_fixture.h"
#include "tests/unit/schema/schema_pairs_compat_table.h"

static const char *reasons(struct rig *r, const char *writer, const char *reader)
{
    struct findings f = {.arena = &r->arena};
    int rc = schema_reads(rig_schema(r, reader), rig_schema(r, writer), SCHEMA_STRICT, &f, &r->e);

    return rc == 0 ? rig_findings(r, &f) : rig_show(r, rc, NULL);
}

static void the_cases_of_other_projects_have_their_verdicts(void **state)
{
    (void)state;
    assert_int_equal(pairs_check("tests/unit/schema/avro_apache.txt", SCHEMA_AVRO), 136);
    assert_int_equal(pairs_check("tests/unit/schema/avro_karapace.txt", SCHEMA_AVRO), 23);
}

static void each_refusal_has_a_rule_a_place_and_the_field(void **state)
{
    static const char *const rows[][3] = {
        {"R{a:long}", "R{x:int=0,a:int}",
         "type /fields/1/type: field a: the writer's long cannot be read as int"},
        {"R{c:C{}}", "R{c:C{name:string}}",
         "no default /fields/0/type/fields/0: field c.name: the writer does not have it, and the "
         "reader has no default"},
        {"a.Old{}", "New{}",
         "name /name: the writer's record is named a.Old, and the reader's New has no such alias"},
        {"R{a:int,b:int}", "R{a~b:int}",
         "name /fields/0/aliases: field a: it matches both a and b in the writer's schema"},
        {"array<F#4>", "array<F#8>",
         "fixed size /items/size: the writer's F has 4 bytes, the reader's 8"},
        {"map<E(A,B,C)>", "map<E(B)>",
         "enum symbols /values/symbols: the reader's enum E has no default and lacks A, C. Add a "
         "default next to \"symbols\": a field's default does not apply to unknown symbols"},
        {"R{a:[null,int,S{}]}", "R{a:[null,long]}",
         "union branch /fields/0/type: field a: the writer's record S cannot be read as null|long"},
        {"R{a:[null,S{b:long}]}", "R{a:[null,S{b:int}]}",
         "type /fields/0/type/1/fields/0/type: field a.b: the writer's long cannot be read as int"},
        {"R{a:long,b:long}", "R{a:int,b:int}", "type /fields/0/type: *; type /fields/1/type: *"},
        {"R{a:F#1,b:F}", "R{a:F#2,b:F}",
         "fixed size /fields/0/type/size: field a: the writer's F has 1 bytes, the reader's 2"},
        {"long/timestamp-millis", "long/timestamp-micros", ""},
        {"a.R{}", "[a.R{x:int},b.R{}]", ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_text(reasons(*state, rows[i][0], rows[i][1]), rows[i][2]);
}

// a.R and S refer to each other. S must not stay cached as compatible once a.R's check has failed.
static void nothing_is_concluded_from_a_pair_that_fails_later(void **state)
{
    expect_text(reasons(*state, "T{x:w.R{s:w.S{r:[null,w.R]},n:long},y:w.S}",
                        "T{x:[a.R{s:a.S{r:[null,a.R]},n:int},b.R{}],y:a.S}"),
                "type *: field y.r.n: the writer's long cannot be read as int");
}

static void a_comparison_is_bounded_in_steps_and_in_depth(void **state)
{
    struct rig *r = *state;
    const char *wide = arena_printf(&r->arena, "[%s]", rig_repeat(r, "F%d#1", 2000, ","));
    const char *many = arena_printf(&r->arena, "R{%s}",
                                    rig_repeat(r, "f%d:[null,int]", SCHEMA_NAMES_MAX - 1, ","));
    const char *links = "f0:T0{}";

    for (int i = 1; i <= 300; i++)
        links = arena_printf(&r->arena, "%s,f%d:T%d{a:T%d,b:T%d}", links, i, i, i - 1, i - 1);

    const char *chain = arena_printf(&r->arena, "R{%s}", links);
    expect_text(reasons(r, many, many), "");
    expect_text(reasons(r, chain, chain), "");
    expect_text(reasons(r, wide, wide), "limit reached: *1000000 steps*");
    expect_text(reasons(r, arena_printf(&r->arena, "R{x:X{%s},last:T300}", links),
                        arena_printf(&r->arena, "R{y:[null,Y{%s}]=null,last:T300}", links)),
                "limit reached: *levels");
}

int suite_schema_avro_compat(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(the_cases_of_other_projects_have_their_verdicts),
        RIG_TEST(each_refusal_has_a_rule_a_place_and_the_field),
        RIG_TEST(nothing_is_concluded_from_a_pair_that_fails_later),
        RIG_TEST(a_comparison_is_bounded_in_steps_and_in_depth),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
