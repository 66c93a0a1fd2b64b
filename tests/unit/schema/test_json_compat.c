// SPDX-License-Identifier: Apache-2.0
//
// Tests JSON Schema compatibility: the verdict tables in this directory, error messages, work
// limits, and semantic changes that are rejected although they are compatible.
#include "runtime/base/buf.h"
#include "runtime/schema/evolution_semantic_rules.h"
#include "tests/support/unit.h"
#include "tests/unit/schema/schema_pairs_compat_table.h"

struct fixture {
    struct arena arena;
    struct buf text;
    struct findings findings;
};

static int setup(void **state)
{
    struct fixture *f = test_calloc(1, sizeof *f);

    arena_init(&f->arena);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    arena_deinit(&f->arena);
    buf_deinit(&f->text);
    test_free(f);
    return 0;
}

// Parses the text, in which ' stands for ".
static const struct schema *given(struct fixture *f, const char *text)
{
    char *json = arena_strdup(&f->arena, text);
    const struct schema *s = NULL;
    struct err e;

    for (char *p = json; (p = strchr(p, '\'')) != NULL;)
        *p = '"';
    struct schema_text source = {.kind = SCHEMA_JSON, .text = bytes_str(json)};
    if (schema_parse(&source, SCHEMA_AS_NEW, &f->arena, &s, &e) != 0)
        fail_msg("%s", e.text);
    return s;
}

static const struct schema *given_text(struct fixture *f)
{
    const struct schema *s = given(f, buf_cstr(&f->text));

    buf_clear(&f->text);
    return s;
}

static int when_changed(struct fixture *f, const struct schema *old, const struct schema *new,
                        enum schema_policy policy)
{
    f->findings = (struct findings){.arena = &f->arena};
    return schema_reads(new, old, policy, &f->findings, NULL);
}

static void expect_finding(const struct finding *x, const char *rule, const char *place,
                           const char *words)
{
    assert_non_null(x);
    assert_string_equal(x->rule, rule);
    assert_string_equal(x->place, place);
    if (strstr(x->text, words) == NULL)
        fail_msg("\"%s\" lacks \"%s\"", x->text, words);
}

static void test_tables(void **state)
{
    (void)state;
    assert_int_equal(pairs_check("tests/unit/schema/json_confluent.txt", SCHEMA_JSON), 263);
    assert_int_equal(pairs_check("tests/unit/schema/json_karapace.txt", SCHEMA_JSON), 343);
    assert_true(pairs_check("tests/unit/schema/json_lenient.txt", SCHEMA_JSON) > 0);
    assert_true(pairs_check("tests/unit/schema/json_corners.txt", SCHEMA_JSON) > 0);
}

static void test_each_refusal_says_where_and_what_to_do(void **state)
{
    struct fixture *f = *state;
    const struct schema *old =
        given(f, "{'properties':{'at':{'type':['object','null'],'properties':{'x':{}}},"
                 "'kw':{'type':['number','null']},'mode':{'type':'string','enum':['on','off']}}}");
    const struct schema *new =
        given(f, "{'properties':{'at':{'type':['object','null'],'properties':{'y':{'minimum':0}}},"
                 "'kw':{'type':'number'},'mode':{'type':'string','enum':['on']}}}");

    assert_int_equal(when_changed(f, old, new, SCHEMA_STRICT), 0);
    assert_int_equal(f->findings.n[FINDING_REFUSED], 3);
    const struct finding *x = f->findings.first;
    expect_finding(x, "property added", "/properties/at/properties/y",
                   "field at.y: the writer's object is open");
    assert_non_null(strstr(x->text, "compatibilityPolicy to LENIENT"));
    expect_finding(x->next, "type", "/properties/kw",
                   "the writer has null or number, and the reader number");
    expect_finding(x->next->next, "enum", "/properties/mode/enum", "may write \"off\"");
}

// Each definition has two branches that refer to the next, so there are 2^n paths to the last.
static const struct schema *given_ladder(struct fixture *f, int n, const char *last)
{
    buf_append_str(&f->text, "{'$ref':'#/definitions/0','definitions':{");
    for (int i = 0; i < n; i++)
        buf_printf(&f->text,
                   "'%d':{'anyOf':[{'items':{'$ref':'#/definitions/%d'}},"
                   "{'title':'b','items':{'$ref':'#/definitions/%d'}}]},",
                   i, i + 1, i + 1);
    buf_printf(&f->text, "'%d':{'type':'%s'}}}", n, last);
    return given_text(f);
}

static void test_pairs_are_compared_once(void **state)
{
    struct fixture *f = *state;
    const struct schema *wholes = given_ladder(f, 100, "integer");
    const struct schema *reals = given_ladder(f, 100, "number");

    assert_int_equal(when_changed(f, wholes, reals, SCHEMA_STRICT), 0);
    assert_false(findings_refuse(&f->findings));
    assert_int_equal(when_changed(f, reals, wholes, SCHEMA_STRICT), 0);
    assert_int_equal(f->findings.n[FINDING_REFUSED], 1);
}

static const struct schema *given_constants(struct fixture *f, int first, int step, int n)
{
    for (int i = 0; i < n; i++)
        buf_printf(&f->text, "%s{'const':%d}", i == 0 ? "{'oneOf':[" : ",", first + i * step);
    buf_append_str(&f->text, "]}");
    return given_text(f);
}

static void test_steps_and_depth_are_bounded(void **state)
{
    struct fixture *f = *state;
    const struct schema *rising = given_constants(f, 1, 1, 2000);
    const struct schema *deep = given_ladder(f, 200, "number");

    assert_int_equal(when_changed(f, rising, given_constants(f, 0, 1, 2001), SCHEMA_STRICT), 0);
    assert_false(findings_refuse(&f->findings));
    assert_int_equal(when_changed(f, rising, given_constants(f, 2000, -1, 2000), SCHEMA_STRICT),
                     LEAT_ELIMIT);
    assert_int_equal(when_changed(f, deep, deep, SCHEMA_STRICT), LEAT_ELIMIT);
    assert_int_equal(when_changed(f, given(f, "{'patternProperties':{'^(a+)+$':{}}}"),
                                  given(f, "{'properties':{'aaaaaaaaaaaaaaaaaaaaaaaaaaaaab':{}}}"),
                                  SCHEMA_STRICT),
                     LEAT_ELIMIT);
}

static void test_a_change_in_a_referenced_schema_counts(void **state)
{
    struct fixture *f = *state;
    struct schema_part parts[] = {{BYTES_LIT("kw.json"), BYTES_LIT("{\"type\":\"number\"}")},
                                  {BYTES_LIT("kw.json"), BYTES_LIT("{\"type\":\"integer\"}")}};
    const struct schema *s[2];

    for (int i = 0; i < 2; i++) {
        struct schema_text t = {SCHEMA_JSON, BYTES_LIT("{\"items\":{\"$ref\":\"kw.json\"}}"),
                                &parts[i], 1};

        assert_int_equal(schema_parse(&t, SCHEMA_AS_NEW, &f->arena, &s[i], NULL), 0);
    }
    assert_int_equal(when_changed(f, s[0], s[1], SCHEMA_LENIENT), 0);
    expect_finding(f->findings.first, "type", "/items/type", "fraction");
}

// Each change passes the compatibility check. The subject's first version lacks the property.
static void test_compatible_changes_of_meaning_are_refused(void **state)
{
    static const struct {
        const char *old, *new, *rule; // `properties` before and after; the violated rule or NULL
    } rows[] = {
        {"{'v':{'type':'number','unit':'C'}}", "{'v':{'type':'number','unit':'F'}}", "unit"},
        {"{'v':{'type':'number','x-unit':'C'}}", "{'v':{'type':'number','x-unit':'F'}}", "unit"},
        {"{'v':{'type':'number','unit':'C'}}", "{'v':{'type':'number'}}", "unit"},
        {"{'v':{'type':'number','unit':'C'}}", "{'v':{'type':'number','x-unit':'C'}}", NULL},
        {"{'v':{'type':'number'}}", "{'v':{'type':'number','unit':'C'}}", NULL},
        {"{'v':{'anyOf':[{'type':'null'},{'type':'number','currency':'EUR'}]}}",
         "{'v':{'anyOf':[{'type':'null'},{'type':'number','currency':'USD'}]}}", "unit"},
        {"{'v':{'$ref':'#/$defs/t'}},'$defs':{'t':{'type':'number','unit':'C'}}",
         "{'v':{'$ref':'#/$defs/t'}},'$defs':{'t':{'type':'number','unit':'F'}}", "unit"},
        {"{'v':{'type':'string','format':'date-time'}}", "{'v':{'type':'string','format':'date'}}",
         "logical"},
        {"{'v':{'type':'string','format':'date'}}", "{'v':{'type':'string'}}", "logical"},
        {"{'v':{'type':'number','default':1}}", "{'v':{'type':'number','default':2}}", "default"},
        {"{'v':{'type':'number','default':1}}", "{'v':{'type':'number','default':1.0}}", NULL},
        {"{'v':{'type':'number','default':1}},'required':['v']", "{}", "required"},
        {"{'v':{'type':'number'}}", "{}", NULL},
    };
    struct fixture *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *form = "{'type':'object','properties':";
        const struct schema *new = given(f, arena_printf(&f->arena, "%s%s}", form, rows[i].new));
        const struct schema *versions[] = {
            given(f, arena_printf(&f->arena, "%s%s}", form, rows[i].old)),
            given(f, "{'type':'object'}")};

        assert_int_equal(when_changed(f, versions[0], new, SCHEMA_STRICT), 0);
        assert_null(f->findings.first);
        meaning_check(versions, ARRAY_LEN(versions), new, MEANING_REFUSE, &f->findings);
        if (f->findings.n[FINDING_REFUSED] != (rows[i].rule != NULL))
            fail_msg("from %s to %s: %zu refusals", rows[i].old, rows[i].new,
                     f->findings.n[FINDING_REFUSED]);
        if (rows[i].rule != NULL)
            expect_finding(f->findings.first, rows[i].rule, "v", "");
    }
}

static void test_a_new_default_of_an_optional_property_is_reported(void **state)
{
    struct fixture *f = *state;
    const struct schema *old = given(f, "{'properties':{'v':{'type':'number','default':1}}}");
    const struct schema *new = given(f, "{'properties':{'v':{'type':'number','default':2}}}");

    assert_int_equal(when_changed(f, old, new, SCHEMA_STRICT), 0);
    meaning_check(&old, 1, new, MEANING_REFUSE, &f->findings);
    assert_int_equal(f->findings.n[FINDING_REFUSED], 0);
    assert_int_equal(f->findings.n[FINDING_REPORTED], 1);
}

int suite_schema_json_compat(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tables),
        cmocka_unit_test_setup_teardown(test_each_refusal_says_where_and_what_to_do, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_pairs_are_compared_once, setup, teardown),
        cmocka_unit_test_setup_teardown(test_steps_and_depth_are_bounded, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_change_in_a_referenced_schema_counts, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_compatible_changes_of_meaning_are_refused, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_new_default_of_an_optional_property_is_reported,
                                        setup, teardown),
    };

    return cmocka_run_group_tests_name("json_compat", tests, NULL, NULL);
}
