// SPDX-License-Identifier: Apache-2.0
//
// Tests reading fields with json_get and writing them with json_put.
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "tests/support/unit.h"

static struct value parse(const char *json, struct arena *a)
{
    struct value v;

    assert_int_equal(value_decode(FORMAT_JSON, bytes_str(json), a, &v, NULL), 0);
    return v;
}

static void test_get_returns_fields_of_the_requested_type(void **state)
{
    struct arena a = {0};
    struct value v = parse("{\"s\":\"a\\nb\",\"empty\":\"\",\"i\":0,\"f\":1.5,\"o\":{}}", &a);

    (void)state;
    assert_int_equal(json_get(&v, "o", &a).type, VALUE_DOC_OBJECT);
    assert_string_equal(json_get_text(&v, "s", NULL, &a), "a\nb");
    assert_string_equal(json_get_text(&v, "empty", "fallback", &a), "");
    assert_true(bytes_eq_str(json_get_bytes(&v, "s", &a), "a\nb"));
    assert_false(bytes_is_null(json_get_bytes(&v, "empty", &a)));
    assert_int_equal(json_get_int(&v, "i", -1, &a), 0);
    assert_int_equal(json_get_int(&v, "f", -1, &a), -1);
    assert_true(json_get_real(&v, "i", -1, &a) == 0);
    assert_true(json_get_real(&v, "f", -1, &a) == 1.5);
    assert_true(json_get_flag(&v, "i", &a));
    arena_deinit(&a);
}

static void test_get_falls_back(void **state)
{
    static const char *const documents[] = {
        "{}", "{\"x\":null}", "{\"x\":false}", "{\"x\":1e999}", "[1]", "7", "null",
    };
    struct arena a = {0};

    (void)state;
    for (size_t i = 0; i < sizeof documents / sizeof *documents; i++) {
        struct value v = parse(documents[i], &a);
        assert_string_equal(json_get_text(&v, "x", "fallback", &a), "fallback");
        assert_true(bytes_is_null(json_get_bytes(&v, "x", &a)));
        assert_int_equal(json_get_int(&v, "x", -1, &a), -1);
        assert_true(json_get_real(&v, "x", -1, &a) == -1);
        assert_false(json_get_flag(&v, "x", &a));
        assert_int_equal(json_get(&v, "y", &a).type, VALUE_MISSING);
    }
    arena_deinit(&a);
}

static void test_put_separates_and_escapes(void **state)
{
    struct buf out = BUF_EMPTY;

    (void)state;
    json_put_open(&out, NULL, '{');
    json_put_open(&out, "list", '[');
    json_put_text(&out, NULL, "ends in [");
    json_put_null(&out, NULL);
    json_put_count(&out, NULL, -1);
    json_put_count(&out, NULL, 0);
    json_put_raw(&out, NULL, BYTES_LIT("{ }"));
    json_put_close(&out, ']');
    json_put_textf(&out, "text", "%s:%d", "\"", 1);
    json_put_textf(&out, "empty", "%s", "");
    json_put_newline(&out, 1);
    json_put_fixed(&out, "fixed", 0.5, 3);
    json_put_int(&out, "int", INT64_MIN);
    json_put_close(&out, '}');
    assert_string_equal(
        buf_cstr(&out),
        "{\"list\":[\"ends in [\",null,null,0,{ }],\"text\":\"\\\":1\",\"empty\":\"\","
        "\n \"fixed\":0.500,\"int\":-9223372036854775808}");
    buf_deinit(&out);
}

int suite_record_json_fields(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_get_returns_fields_of_the_requested_type),
        cmocka_unit_test(test_get_falls_back),
        cmocka_unit_test(test_put_separates_and_escapes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
