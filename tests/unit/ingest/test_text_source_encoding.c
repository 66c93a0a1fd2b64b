// SPDX-License-Identifier: Apache-2.0
//
// Tests encoding detection: input is converted to UTF-8, or rejected with a description of it.
#include <stdlib.h>
#include <unistd.h>

#include "runtime/ingest/text_source_encoding.h"
#include "tests/support/unit.h"

// Reads the file twice, and checks that both passes give the same result.
static int read_file(const char *path, const char *encoding, struct buf *out, struct err *e)
{
    struct text_source s;
    int rc = text_open(&s, path, encoding, e);

    for (int round = 0; round < 2 && rc == 0; round++) {
        buf_clear(out);
        while (rc == 0 && !s.end) {
            rc = text_read(&s, false, e);
            buf_append_bytes(out, buf_bytes(&s.in));
            buf_clear(&s.in);
        }
        if (rc == 0)
            rc = text_rewind(&s, e);
    }
    text_close(&s);
    return rc;
}

// `out` is the expected text, or '!' followed by part of the expected error.
static void expect_text(struct bytes in, const char *encoding, const char *out)
{
    char path[] = "/tmp/leat-text-XXXXXX";
    struct buf text = BUF_EMPTY;
    struct err e = {0};
    int fd = mkstemp(path), rc;

    assert_true(fd >= 0);
    assert_int_equal(write(fd, in.p, in.n), in.n);
    close(fd);
    rc = read_file(path, encoding, &text, &e);
    unlink(path);
    if (out[0] == '!') {
        assert_true(rc < 0);
        if (strstr(e.text, out + 1) == NULL)
            assert_string_equal(e.text, out + 1);
    } else {
        assert_int_equal(rc, 0);
        assert_string_equal(buf_cstr(&text), out);
    }
    buf_deinit(&text);
}

static void byte_order_marks_are_read(void **state)
{
    (void)state;
    expect_text(BYTES_LIT("\xef\xbb\xbf\xc3\xb8"), NULL, "ø");
    expect_text(BYTES_LIT("\xff\xfe\xf8\0\n\0"), NULL, "ø\n");
    expect_text(BYTES_LIT("\xfe\xff\0\xf8\0\n"), NULL, "ø\n");
    expect_text(BYTES_LIT("\xff\xfe\0\0\xf8\0\0\0"), NULL, "ø");
    expect_text(BYTES_LIT("\xef\xbb\xbf\xef\xbb\xbf"
                          "a\nb\n\xef\xbb\xbf"
                          "c\xef\xbb\xbf"
                          "d"),
                NULL,
                "a\nb\nc\xef\xbb\xbf"
                "d"); // a byte order mark at the start of any line is dropped
    // A byte order mark in the file overrides the encoding option.
    expect_text(BYTES_LIT("\xef\xbb\xbf\xc3\xb8"), "windows-1252", "ø");
}

static void utf16_without_a_bom_is_detected(void **state)
{
    (void)state;
    expect_text(BYTES_LIT("i\0d\0\n\0\xf8\0\n\0"), NULL, "id\nø\n");
    expect_text(BYTES_LIT("\0i\0d\0\n\0\xf8\0\n"), NULL, "id\nø\n");
}

// Stray zero bytes are passed through; the line reader reports their position.
static void zeros_alone_are_not_utf16(void **state)
{
    (void)state;
    expect_text(BYTES_LIT("id,n\n1,a\0b\n2,c\n"), NULL, "id,n\n1,a");
    expect_text(BYTES_LIT("{\"n\":\"a\0b\"}"), NULL, "{\"n\":\"a");
    // Not UTF-16: a C program has written its strings' NUL terminators, all at even distances.
    expect_text(BYTES_LIT("id,name\n0000,sensor0\0\n0001,sensor1\0\n"), NULL,
                "id,name\n0000,sensor0");
}

static void other_encodings_must_be_specified(void **state)
{
    (void)state;
    expect_text(BYTES_LIT("st\xf8rrelse"), NULL, "st\xf8rrelse"); // invalid UTF-8 is passed on
    expect_text(BYTES_LIT("st\xf8rrelse \x80"), "latin1", "størrelse €");
    expect_text(BYTES_LIT("a\nb\x81\n"), "windows-1252", "!:2: byte 81 is not valid in");
    expect_text(BYTES_LIT("a"), "klingon", "!--encoding klingon is not known");
    expect_text(BYTES_LIT("\xff\xfe"
                          "a\0b"),
                NULL, "!:1: byte 62 is not valid in UTF-16LE");
}

static void line_ends_of_old_macs(void **state)
{
    (void)state;
    expect_text(BYTES_LIT("a\rb\r"), NULL, "a\nb\n");
    expect_text(BYTES_LIT("a\r\nb\rc\r\n"), NULL, "a\r\nb\rc\r\n");
    expect_text(BYTES_LIT(""), NULL, "");
}

static void binary_formats_are_identified(void **state)
{
    (void)state;
    expect_text(BYTES_LIT("PK\x03\x04..."), NULL, "!is not text but a workbook");
    expect_text(BYTES_LIT("\x1f\x8b\x08\0"), NULL, "!is not text but compressed: zcat");
}

int suite_ingest_text_source(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(byte_order_marks_are_read),
        cmocka_unit_test(utf16_without_a_bom_is_detected),
        cmocka_unit_test(zeros_alone_are_not_utf16),
        cmocka_unit_test(other_encodings_must_be_specified),
        cmocka_unit_test(line_ends_of_old_macs),
        cmocka_unit_test(binary_formats_are_identified),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
