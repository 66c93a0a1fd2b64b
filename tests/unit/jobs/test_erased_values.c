// SPDX-License-Identifier: Apache-2.0
//
// Erased values are found in each of their encodings, also by the digests that a release stored.
#include "runtime/base/hex.h"
#include "runtime/jobs/erasure/erased_values.h"
#include "tests/support/unit.h"

#define PREFIX "https://example.org/a/path/that/is/longer/than/the/head/of/a/digest/"

static const struct erased_cell cell = {"t", "c", {(const uint8_t *)"1", 1}, {NULL, 0}};

static struct erased_values *given_values(void)
{
    struct erased_values *v = erased_values_new();

    erased_values_add(v, BYTES_LIT("{\"nickname\" : \"Zo\\u00eb \\\"Z\\\" \\ud83d\\ude00\","
                                   "\"more\":[\"room 12\",\"DE\",42,4915112345678,null,true,"
                                   "\"" PREFIX "ann\",\"" PREFIX "bob\",\"" PREFIX "carol\"]}"));
    erased_values_add_cell(v, &cell);
    return v;
}

static void only_whole_values_match(void **unused)
{
    static const char *const hits[] = {"to Zoë \"Z\" 😀!",
                                       "zo\\\\u00EB \\\\\\\"Z\\\\\\\" 😀",
                                       "/?q=Zo%C3%AB+%22Z%22%20%F0%9F%98%80",
                                       "ROOM 12.",
                                       "\xa7room 123",
                                       "tel%204915112345678",
                                       PREFIX "bob",
                                       PREFIX "carol"};
    static const char *const misses[] = {"nickname",   "room 123",       "DE 42 true",   "room 1\\",
                                         "room \\u00", "14915112345678", (PREFIX "dan"), ""};
    struct erased_values *v = given_values();

    (void)unused;
    for (size_t i = 0; i < ARRAY_LEN(hits); i++)
        assert_true(erased_values_match(v, bytes_str(hits[i])));
    for (size_t i = 0; i < ARRAY_LEN(misses); i++)
        assert_false(erased_values_match(v, bytes_str(misses[i])));
    assert_int_equal(erased_values_too_short(v), 2);
    erased_values_free(v);
}

static void stored_findings_keep_their_meaning(void **unused)
{
    // Job databases have these bytes, so they must never change.
    static const char golden[] = "00000cf800000047d8a3f42bc0358facd17dbaa349a89bee"
                                 "00000000000000005acb93f8a99120cda69e1d9465a370fe";
    struct erased_values *v = given_values(), *later = erased_values_new();
    struct buf saved = BUF_EMPTY, hex = BUF_EMPTY;

    (void)unused;
    assert_true(erased_values_find(v, BYTES_LIT(PREFIX "ann")));
    assert_true(erased_values_find_cell(v, &cell));
    assert_int_equal(erased_values_save(v, 0, &saved), 2);
    assert_int_equal(erased_values_save(v, SIZE_MAX, &saved), 0);
    hex_append(buf_bytes(&saved), &hex);
    assert_string_equal(buf_cstr(&hex), golden);
    assert_false(erased_values_load(later, bytes_of(saved.p, 23)));
    assert_true(erased_values_load(later, buf_bytes(&saved)));
    assert_true(erased_values_match(later, BYTES_LIT(PREFIX "ann")));
    assert_true(erased_values_find_cell(later, &cell));
    assert_false(erased_values_match(later, BYTES_LIT(PREFIX "bob")));
    buf_deinit(&saved);
    buf_deinit(&hex);
    erased_values_free(v);
    erased_values_free(later);
}

int suite_jobs_erased_values(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_whole_values_match),
        cmocka_unit_test(stored_findings_keep_their_meaning),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
