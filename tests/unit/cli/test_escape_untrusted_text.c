// SPDX-License-Identifier: Apache-2.0
//
// Tests escaping of record data for terminals: control sequences are escaped, nothing else changes.
#include "runtime/cli/term/escape_untrusted_text.h"
#include "tests/support/unit.h"

static void expect_escaped(struct bytes in, enum escape how, const char *out)
{
    struct buf b = BUF_EMPTY;

    escape_append(&b, in, how);
    assert_string_equal(buf_cstr(&b), out);
    buf_deinit(&b);
}

static void plain_text_is_unchanged(void **state)
{
    (void)state;
    expect_escaped(BYTES_LIT("{\"navn\":\"Blåbær 🫐\",\"תאריך\":1}"), ESCAPE_LINE,
                   "{\"navn\":\"Blåbær 🫐\",\"תאריך\":1}");
    expect_escaped(BYTES_LIT("a\tb\nc"), ESCAPE_LINES, "a\tb\nc");
    expect_escaped(BYTES_LIT(""), ESCAPE_LINE, "");
}

static void control_characters_are_escaped(void **state)
{
    (void)state;
    expect_escaped(BYTES_LIT("\x1b[2J\x07\x7f"), ESCAPE_LINES, "\\u001b[2J\\u0007\\u007f");
    expect_escaped(BYTES_LIT("\xc2\x9b"
                             "2J"),
                   ESCAPE_LINES, "\\u009b2J");
    expect_escaped(BYTES_LIT("\xe2\x80\xaegpj.exe"), ESCAPE_LINES, "\\u202egpj.exe");
    expect_escaped(BYTES_LIT("\xe2\x81\xa6x\xe2\x80\xa8"), ESCAPE_LINES, "\\u2066x\\u2028");
    expect_escaped(BYTES_LIT("a\0b\r"), ESCAPE_LINES, "a\\u0000b\\u000d");
    expect_escaped(BYTES_LIT("a\tb\nc"), ESCAPE_LINE, "a\\tb\\nc");
}

// A bare 0x9B byte starts an escape sequence on terminals that do not use UTF-8.
static void invalid_utf8_is_escaped(void **state)
{
    (void)state;
    expect_escaped(BYTES_LIT("st\xf8rrelse \x9b"
                             "2J \xe2\x80"),
                   ESCAPE_LINES, "st\\xf8rrelse \\x9b2J \\xe2\\x80");
}

int suite_cli_escape(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plain_text_is_unchanged),
        cmocka_unit_test(control_characters_are_escaped),
        cmocka_unit_test(invalid_utf8_is_escaped),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
