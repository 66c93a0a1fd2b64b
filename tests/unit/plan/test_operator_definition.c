// SPDX-License-Identifier: Apache-2.0
//
// Tests the job language's definition tables: one row fully defines a setting, and omissions are
// detected by the build (language_check) or when a job is loaded.
#include <stdio.h>

#include "operators/operators.h"
#include "runtime/plan/explain.h"
#include "scripts/script.h"
#include "tests/support/unit.h"
#include "tests/support/operator_lookup.h"

struct probe {
    struct plan_expr low, high;
    int64_t span_ms, pause_ms, most;
    double share;
    bool strict;
    int side;
    const char *label;
};

#define TEXTS .about = "A sentence.", .example = ":probe()"

static const char *const sides[] = {"left", "right", NULL};

static const struct setting probe_settings[] = {
    {SETTING("low", EXPR, struct probe, low), TEXTS},
    {SETTING("high", EXPR, struct probe, high), TEXTS},
    {SETTING("span", DURATION, struct probe, span_ms), .fallback = 1000, TEXTS},
    {SETTING("pause", DURATION, struct probe, pause_ms), .flags = SETTING_WHEN, TEXTS},
    {SETTING("most", INTEGER, struct probe, most), .flags = SETTING_POSITIVE, TEXTS},
    {SETTING("share", NUMBER, struct probe, share), TEXTS},
    {SETTING("strict", FLAG, struct probe, strict), TEXTS},
    {SETTING("side", CHOICE, struct probe, side), .choices = sides, TEXTS},
    {SETTING("label", TEXT, struct probe, label), TEXTS},
    {0},
};

// A small copy of the job language's definition tables, whose entries a test may corrupt.
struct fixture {
    struct setting rows[ARRAY_LEN(probe_settings)];
    struct word probe;
    struct agg_function sum;
    const struct word *words[100];
    const struct agg_function *aggregates[2];
    struct language language;
};

static void given_language(struct fixture *f)
{
    size_t n = 0;

    memset(f, 0, sizeof *f);
    memcpy(f->rows, probe_settings, sizeof f->rows);
    f->probe = (struct word){
        .name = "probe",
        TEXTS,
        .settings = f->rows,
        .size = sizeof(struct probe),
        .effects = {.key = KEY_KEPT, .order = ORDER_IGNORED, .deletions = DELETIONS_KEPT},
        .runs = &operator_passive};
    f->words[n++] = &f->probe;
    for (const struct word *const *w = job_language.words; *w != NULL; w++)
        if (*w != word_named("explode"))
            f->words[n++] = *w;
    f->sum = *function_named("sum");
    f->aggregates[0] = &f->sum;
    f->language = job_language;
    f->language.words = f->words;
    f->language.aggregates = f->aggregates;
}

static void expect_within(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("\"%s\" is not in: %s", part, text);
}

// Expects the check to fail, and restores the language for the next case.
static void expect_incomplete(struct fixture *f, const char *why)
{
    struct err e = {0};

    assert_int_equal(language_check(&f->language, &e), LEAT_EINVAL);
    expect_within(e.text, why);
    given_language(f);
}

static int load(const struct fixture *f, const char *call, struct plan **p, struct err *e)
{
    char text[256];
    struct script_options o = {.file = "t.lua", .language = &f->language};

    snprintf(text, sizeof text, "job 'j' {} from 'a' %s", call);
    o.text = bytes_str(text);
    return script_load(p, &o, e);
}

static void expect_refused(const struct fixture *f, const char *call, const char *why)
{
    struct plan *p = NULL;
    struct err e = {0};

    assert_int_not_equal(load(f, call, &p, &e), 0);
    expect_within(e.text, why);
}

// Loads a job that uses `call`, and returns the plan's fingerprint. The plan's JSON must contain
// `stored`, and its printed tree must contain `said`.
static uint64_t loaded(const struct fixture *f, const char *call, const char *stored,
                       const char *said)
{
    struct buf json = BUF_EMPTY, tree = BUF_EMPTY;
    struct plan *p = NULL;
    struct err e = {0};
    uint64_t fingerprint;

    if (load(f, call, &p, &e) != 0)
        fail_msg("%s: %s", call, e.text);
    plan_write_json(p, &json);
    plan_explain(p, NULL, &tree);
    expect_within(buf_cstr(&json), stored);
    expect_within(buf_cstr(&tree), said);
    fingerprint = p->fingerprint;
    buf_deinit(&json);
    buf_deinit(&tree);
    plan_free(p);
    return fingerprint;
}

static void test_an_operator_must_declare_its_effects(void **state)
{
    struct fixture f;

    (void)state;
    given_language(&f);
    f.probe.effects.key = KEY_UNDECLARED;
    expect_incomplete(&f, "write .effects");
    f.probe.effects.order = ORDER_UNDECLARED;
    expect_incomplete(&f, "write .effects");
    f.probe.effects.deletions = DELETIONS_UNDECLARED;
    expect_incomplete(&f, "write .effects");
    f.rows[0].kind = SETTING_TABLE;
    expect_incomplete(&f, "write .tables");
    f.probe.traits.flags = TRAIT_KEEPS_FIELDS;
    expect_incomplete(&f, "write .fields");
}

// An entry without its description, example, code or field does not pass the build's check.
static void test_incomplete_entries(void **state)
{
    struct fixture f;
    struct err e = {0};

    (void)state;
    given_language(&f);
    if (language_check(&job_language, &e) != 0 || language_check(&f.language, &e) != 0)
        fail_msg("%s", e.text);
    f.probe.about = NULL;
    expect_incomplete(&f, "operator probe: it has no description");
    f.probe.example = "";
    expect_incomplete(&f, "operator probe: it has no example");
    f.probe.runs = NULL;
    expect_incomplete(&f, "operator probe: it has no implementation");
    f.probe.settings = NULL;
    expect_incomplete(&f, "probe: it has no table");
    f.probe.name = "where";
    expect_incomplete(&f, "operator where: another operator has this name");
    f.probe.size = 0;
    expect_incomplete(&f, "setting low of probe: its field lies outside");
    f.rows[2].about = NULL;
    expect_incomplete(&f, "setting span of probe: it has no description");
    f.rows[2].example = NULL;
    expect_incomplete(&f, "setting span of probe: it has no example");
    f.rows[2].kind = SETTING_EXPR;
    expect_incomplete(&f, "setting span of probe: its field does not fit");
    f.rows[2].name = "low";
    expect_incomplete(&f, "setting low of probe: it is in the table twice");
    f.sum.about = NULL;
    expect_incomplete(&f, "function sum: it has no description");
    f.sum.code = NULL;
    expect_incomplete(&f, "function sum: it has no implementation");
    f.sum.gives = NULL;
    expect_incomplete(&f, "function sum: its result has no type");
}

// A job fails to load if it uses an operator, function or setting that is in no table.
static void test_forgotten_entries(void **state)
{
    struct fixture f;

    (void)state;
    given_language(&f);
    expect_refused(&f, ":explode 'x'", "has no method 'explode'");
    expect_refused(&f, ":aggregate { n = avg 'x' }", "avg");
    f.rows[2] = (struct setting){0};
    expect_refused(&f, ":probe { span = '1s' }", "unknown option 'span' of probe");
    // Loading fails if explode's Lua code sets `element` and its settings table has no such row.
    f.probe = *word_named("explode");
    f.rows[0] = f.probe.settings[0];
    f.rows[1] = (struct setting){0};
    f.probe.settings = f.rows;
    expect_refused(&f, ":explode 'x'", "the setting 'element' is not defined");
}

// Adding a row to the settings table makes a setting checked, stored, explained and fingerprinted.
static void test_a_row_is_enough(void **state)
{
    static const char *const calls[][3] = {
        {":probe()", "\"kind\":\"probe\"", "probe"},
        {":probe { low = 'x' }", "\"low\":\"x\"", "low=x"},
        {":probe { low = 'y' }", "\"low\":\"y\"", "low=y"},
        {":probe { high = 'x' }", "\"high\":\"x\"", "high=x"},
        {":probe { span = '2s' }", "\"span_ms\":2000", "span=2s"},
        {":probe { most = 2000 }", "\"most\":2000", "most=2000"},
        {":probe { share = 0.5 }", "\"share\":0.5", "share=0.5"},
        {":probe { strict = true }", "\"strict\":true", "strict=true"},
        {":probe { side = 'right' }", "\"side\":\"right\"", "side=right"},
        {":probe { label = 'x' }", "\"label\":\"x\"", "label=x"},
    };
    uint64_t seen[ARRAY_LEN(calls)];
    struct fixture f;

    (void)state;
    given_language(&f);
    for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
        seen[i] = loaded(&f, calls[i][0], calls[i][1], calls[i][2]);
        for (size_t k = 0; k < i; k++)
            assert_int_not_equal(seen[i], seen[k]);
    }
    expect_refused(&f, ":probe { most = 0 }", "a positive integer");
    expect_refused(&f, ":probe { side = 'up' }", "side is \"left\" or \"right\"");
    expect_refused(&f, ":probe { low = 'x +' }", "t.lua:1: in probe");
    expect_refused(&f, ":probe({}, 1)", ":probe takes 1 argument, not 2");
}

// A plan's fingerprint does not change when a new setting is defined, when a default is written
// out, or when a setting affects only timing.
static void test_fingerprints_are_stable(void **state)
{
    struct fixture f;
    uint64_t plain;

    (void)state;
    given_language(&f);
    plain = loaded(&f, ":probe()", "", "");
    assert_int_equal(loaded(&f, ":probe { span = '1s' }", "", ""), plain);
    assert_int_equal(loaded(&f, ":probe { pause = '1s' }", "\"pause_ms\":1000", "pause=1s"), plain);
    assert_true(settings_is_when(f.rows, BYTES_LIT("pause_ms")));
    assert_false(settings_is_when(f.rows, BYTES_LIT("span_ms")));
    f.rows[0] = (struct setting){0};
    assert_int_equal(loaded(&f, ":probe()", "", ""), plain);
}

int suite_plan_words(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_incomplete_entries),
        cmocka_unit_test(test_an_operator_must_declare_its_effects),
        cmocka_unit_test(test_forgotten_entries),
        cmocka_unit_test(test_a_row_is_enough),
        cmocka_unit_test(test_fingerprints_are_stable),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
