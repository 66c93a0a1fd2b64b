// SPDX-License-Identifier: Apache-2.0
//
// Tests of hexadecimal encoding and of percent-decoding.
#include <ctype.h>
#include <stdlib.h>

#include "runtime/base/hex.h"
#include "runtime/base/http_escape.h"
#include "tests/support/unit.h"

static void test_digits_agree_with_libc(void **state)
{
    (void)state;
    for (int c = 0; c < 256; c++)
        assert_int_equal(hex_digit((uint8_t)c),
                         isxdigit(c) ? strtol((char[]){(char)c, 0}, NULL, 16) : -1);
}

static void test_round_trip(void **state)
{
    struct buf text = BUF_EMPTY;
    struct bytes back;
    struct arena a;
    uint8_t all[256];

    (void)state;
    arena_init(&a);
    for (size_t i = 0; i < sizeof all; i++)
        all[i] = (uint8_t)(255 - i);
    for (size_t n = 0; n <= sizeof all; n++) {
        buf_clear(&text);
        hex_append(bytes_of(all, n), &text);
        assert_true(hex_decode(buf_bytes(&text), &a, &back));
        assert_true(!bytes_is_null(back) && bytes_eq(back, bytes_of(all, n)));
    }
    assert_memory_equal(text.p, "fffefd", 6);
    assert_false(hex_decode(BYTES_LIT("abc"), &a, &back));
    assert_false(hex_decode(BYTES_LIT("aB"), &a, &back));
    assert_false(hex_decode(BYTES_LIT("a\0"), &a, &back));
    buf_deinit(&text);
    arena_deinit(&a);
}

static void test_percent_decoding(void **state)
{
    struct arena a;

    (void)state;
    arena_init(&a);
    assert_string_equal((const char *)http_unescape(BYTES_LIT("%2f%2F+%2b"), false, &a).p, "//++");
    assert_string_equal((const char *)http_unescape(BYTES_LIT("a+%2b"), true, &a).p, "a +");
    assert_string_equal((const char *)http_unescape(BYTES_LIT("%%zz%4"), false, &a).p, "%%zz%4");
    arena_deinit(&a);
}

int suite_base_hex(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_digits_agree_with_libc),
        cmocka_unit_test(test_round_trip),
        cmocka_unit_test(test_percent_decoding),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
