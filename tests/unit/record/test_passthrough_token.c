// SPDX-License-Identifier: Apache-2.0
//
// Tests that pass-through values (tokens) keep their original encoding when saved in operator
// state. A value is stored decoded only if encoding it again gives the same bytes.
#include "runtime/base/random.h"
#include "runtime/record/cleared_fields.h"
#include "runtime/record/passthrough_token.h"
#include "tests/support/unit.h"

static struct value decoded(enum format f, struct bytes raw, struct arena *a)
{
    struct value v;

    assert_int_equal(value_decode(f, raw, a, &v, NULL), 0);
    return v;
}

static struct bytes written(int (*write)(const struct value *, struct buf *, struct err *),
                            const struct value *v, struct arena *a)
{
    struct buf b = BUF_EMPTY;
    struct bytes s;

    assert_int_equal(write(v, &b, NULL), 0);
    s = arena_copy(a, buf_bytes(&b));
    buf_deinit(&b);
    return s;
}

static struct value through_state(const struct value *v, struct arena *a)
{
    return decoded(FORMAT_STATE, written(value_write_state, v, a), a);
}

static const char *json_of(const struct value *v, struct arena *a)
{
    return (const char *)written(value_write_json, v, a).p;
}

static const char *random_digits(struct random *r, size_t n, struct arena *a)
{
    char *s = arena_zalloc(a, n + 1);

    for (size_t i = 0; i < n; i++)
        s[i] = (char)(random_below(r, 3) == 0 ? '0' : '0' + random_below(r, 10));
    return s;
}

static void test_numbers_keep_their_digits(void **state)
{
    struct random r;
    struct arena a;

    (void)state;
    random_seed(&r, 1);
    arena_init(&a);
    for (int i = 0; i < 50000; i++, arena_reset(&a)) {
        const char *whole = random_digits(&r, 1 + random_below(&r, i % 2 ? 3 : 21), &a);
        const char *fraction = random_digits(&r, random_below(&r, 18), &a);
        const char *text =
            arena_printf(&a, "%s%s%s%s%s", i % 3 ? "" : "-", whole[0] == '0' ? "0" : whole,
                         fraction[0] ? "." : "", fraction, i % 17 ? "" : "E+400");
        struct value v = decoded(FORMAT_JSON, bytes_str(text), &a), back = through_state(&v, &a);

        assert_string_equal(json_of(&back, &a), text);
        assert_int_equal(back.type != VALUE_LAZY, token_is_canonical(&v));
    }
    arena_deinit(&a);
}

static void test_messagepack_keeps_its_bytes(void **state)
{
    const struct bytes values[] = {
        BYTES_LIT("\xca\x3d\xcc\xcc\xcd"),                     // 0.1 in 32 bits
        BYTES_LIT("\xcf\xff\xff\xff\xff\xff\xff\xff\xff"),     // 2^64 - 1
        BYTES_LIT("\xd7\xff\x00\x00\x00\x04\x69\x55\xb9\x00"), // a time with one nanosecond
        BYTES_LIT("\xd4\x6e\x31"), // an extension type that leat also uses
        BYTES_LIT("\xc4\x02ok"),   // binary data that is valid UTF-8
    };
    struct arena a;

    (void)state;
    arena_init(&a);
    for (size_t i = 0; i < ARRAY_LEN(values); i++) {
        struct value v = decoded(FORMAT_MSGPACK, values[i], &a), back = through_state(&v, &a);

        assert_true(bytes_eq(written(value_write_msgpack, &back, &a), values[i]));
    }
    arena_deinit(&a);
}

static void test_typed_token_keeps_its_parts(void **state)
{
    struct typed_token t = {value_int(7), value_text(BYTES_LIT("seven")), 3, BYTES_LIT("detail")};
    struct arena a;
    struct value v;

    (void)state;
    arena_init(&a);
    v = token_typed(&t, &a);
    v = through_state(&v, &a);
    assert_int_equal(token_parts(&v).kind, 3);
    assert_true(bytes_eq_str(token_parts(&v).detail, "detail"));
    assert_string_equal(json_of(&v, &a), "\"seven\"");
    assert_true(value_eq(&v, &t.decoded, &a));
    assert_false(value_same(&v, &t.decoded, &a));
    arena_deinit(&a);
}

static void test_cleared_is_stored_but_not_published(void **state)
{
    struct bytes names[] = {BYTES_LIT(""), BYTES_LIT("a"), BYTES_LIT("b")};
    struct value values[] = {VALUE_OF_OTHERS_CLEARED, value_int(1), VALUE_OF_CLEARED}, x;
    struct value v = {.type = VALUE_OBJECT, .object = &(struct value_object){3, names, values}};
    struct arena a;

    (void)state;
    arena_init(&a);
    v = through_state(&v, &a);
    assert_string_equal(json_of(&v, &a), "{\"a\":1}");
    assert_true(bytes_eq(written(value_write_msgpack, &v, &a), BYTES_LIT("\x81\xa1\x61\x01")));
    assert_int_equal(value_member(&v, BYTES_LIT("b"), &a, &x, NULL), 0);
    assert_true(value_is_cleared(&x));
    assert_int_equal(value_member(&v, BYTES_LIT("other"), &a, &x, NULL), 0);
    assert_true(value_is_cleared(&x));
    arena_deinit(&a);
}

int suite_record_token(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_numbers_keep_their_digits),
        cmocka_unit_test(test_messagepack_keeps_its_bytes),
        cmocka_unit_test(test_typed_token_keeps_its_parts),
        cmocka_unit_test(test_cleared_is_stored_but_not_published),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
