// SPDX-License-Identifier: Apache-2.0
//
// Tests table output (escaping in each format, fitting the terminal) and confirmation prompts.
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "runtime/cli/output.h"
#include "runtime/cli/term/escape_untrusted_text.h"
#include "tests/support/unit.h"

static void write_row(const char *text, struct table_style style, struct buf *out)
{
    struct table_print *t = table_print_new((const char *[]){"text", "n", "none"}, 3);

    table_print_cell(t, bytes_str(text), false);
    table_print_number(t, INT64_MAX);
    table_print_null(t);
    buf_clear(out);
    table_print_append(t, &style, out);
}

static void each_format_has_its_escapes(void **state)
{
    static const char *const expected[TABLE_FORMATS] = {
        " text                     n  none\n a|\\t\"  9223372036854775807  null\n",
        "[{\"text\":\"a|\\t\\\"\",\"n\":9223372036854775807,\"none\":null}]\n",
        "{\"text\":\"a|\\t\\\"\",\"n\":9223372036854775807,\"none\":null}\n",
        "text,n,none\n\"a|\t\"\"\",9223372036854775807,\n",
        "text\tn\tnone\na|\\t\"\t9223372036854775807\t\n",
        "| text | n | none |\n| --- | ---: | --- |\n| a\\|\\\\t\" | 9223372036854775807 |  |\n",
        " text  a|\\t\"\n n     9223372036854775807\n none  null\n",
    };
    struct buf out = BUF_EMPTY;

    (void)state;
    for (enum table_format f = 0; f < TABLE_FORMATS; f++) {
        write_row("a|\t\"", (struct table_style){.format = f, .is_data = true}, &out);
        assert_string_equal(buf_cstr(&out), expected[f]);
        write_row("\x1b[2J\xc2\x9b", (struct table_style){.format = f, .width = 80}, &out);
        assert_null(strpbrk(buf_cstr(&out), "\x1b\x9b"));
    }
    buf_deinit(&out);
}

static void no_line_is_wider_than_the_terminal(void **state)
{
    struct buf out = BUF_EMPTY;

    (void)state;
    assert_int_equal(escape_width(BYTES_LIT("東京 e\xcc\x81")), 6);
    for (int i = 2 * 26; i < 2 * 80; i++) {
        struct table_style style = {.width = i / 2, .auto_vertical = i % 2};

        write_row("東京都千代田区丸の内 is a long way from Tromsø", style, &out);
        for (const char *line = buf_cstr(&out); *line != 0; line += strcspn(line, "\n") + 1)
            assert_true(escape_width(bytes_of(line, strcspn(line, "\n"))) <= (size_t)style.width);
        assert_int_equal(strstr(buf_cstr(&out), "9223372036854775807") != NULL,
                         style.auto_vertical || style.width >= 34);
    }
    buf_deinit(&out);
}

// Prompts for confirmation, with `fd` as standard input and standard error.
static int confirm_on(int fd, const struct args *a)
{
    int saved = dup(STDERR_FILENO), rc;

    dup2(fd, STDIN_FILENO);
    dup2(fd, STDERR_FILENO);
    rc = output_confirm(a, NULL, "deletes %d records", 3);
    dup2(saved, STDERR_FILENO);
    close(saved);
    return rc;
}

static void only_yes_confirms(void **state)
{
    struct args a = {.command = &(struct command){.options = {YES_OPTION}}};
    int keys = posix_openpt(O_RDWR | O_NOCTTY), nobody = open("/dev/null", O_RDWR), person;

    (void)state;
    assert_int_equal(unlockpt(keys), 0);
    person = open(ptsname(keys), O_RDWR | O_NOCTTY);
    assert_int_equal(write(keys, "\nyo\nY\n", 6), 6);
    assert_int_equal(confirm_on(person, &a), LEAT_ECANCELED);
    assert_int_equal(confirm_on(person, &a), LEAT_ECANCELED);
    assert_int_equal(confirm_on(person, &a), 0);
    assert_int_equal(confirm_on(nobody, &a), LEAT_EUSAGE);
    assert_false(output_is_interactive());
    assert_int_equal(args_add(&a, "--yes", NULL, NULL), 0);
    assert_int_equal(confirm_on(nobody, &a), 0);
}

int suite_cli_output(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_format_has_its_escapes),
        cmocka_unit_test(no_line_is_wider_than_the_terminal),
        cmocka_unit_test(only_yes_confirms),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
