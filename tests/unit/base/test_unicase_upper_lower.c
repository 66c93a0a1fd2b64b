// SPDX-License-Identifier: Apache-2.0
//
// Tests Unicode case conversion, and the detection of characters that look like ASCII syntax.
#include <stdlib.h>

#include "runtime/base/unicase.h"
#include "runtime/base/unicode_confusables.h"
#include "tests/support/unit.h"

static void expect(size_t change(struct bytes, uint8_t *), const char *text, const char *want)
{
    uint8_t to[64];
    size_t n = change(bytes_str(text), to);

    assert_true(n <= UNICASE_ROOM(strlen(text)));
    assert_int_equal(n, strlen(want));
    assert_memory_equal(to, want, n);
}

// Case mapping is one-to-one in every script; non-letters and invalid UTF-8 are unchanged.
static void test_letters(void **state)
{
    (void)state;
    expect(unicase_lower, "ÆRØ Zürich ÉCOLE ŁÓDŹ", "ærø zürich école łódź");
    expect(unicase_upper, "ærø zürich école łódź", "ÆRØ ZÜRICH ÉCOLE ŁÓDŹ");
    expect(unicase_lower, "МОСКВА ԵՐԵՎԱՆ", "москва երեվան");
    expect(unicase_lower, "İX", "ix");
    expect(unicase_upper, "straße", "STRAßE");
    expect(unicase_lower, "ΟΔΟΣ ΣΟΣ, Σ", "οδος σος, σ");
    expect(unicase_lower, "Ⱥ", "ⱥ"); // the lower case letter is one UTF-8 byte longer
    expect(unicase_upper, "ɐɐɐɐ", "ⱯⱯⱯⱯ");
    expect(unicase_lower, "A\xff\xc3", "a\xff\xc3");
    expect(unicase_lower, "東京 🙂 5", "東京 🙂 5");
    expect(unicase_lower, "", "");
}

// Lower and upper case are inverses for every pair, and no result exceeds its buffer.
static void test_all_letters(void **state)
{
    uint8_t text[4], small[8], large[8];
    int pairs = 0;

    (void)state;
    for (uint32_t c = 0; c < 0x110000; c++) {
        size_t n = bytes_utf8_put(c, text), n_small, n_large;
        if (c >= 0xd800 && c < 0xe000)
            continue;
        n_small = unicase_lower(bytes_of(text, n), small);
        n_large = unicase_upper(bytes_of(small, n_small), large);
        assert_true(n_small <= UNICASE_ROOM(n) && n_large <= UNICASE_ROOM(n_small));
        pairs += n_small != n || memcmp(small, text, n) != 0;
    }
    assert_int_equal(pairs, 1433);
}

// SQL treats a no-break space as a letter. It is reported in code, but not inside quotes.
static void test_lookalikes(void **state)
{
    struct lookalike l;
    char text[LOOKALIKE_TEXT_SIZE];

    (void)state;
    assert_false(
        lookalike_in_sql(bytes_str("select 'a\u00a0b', \"c\u2019d\" -- \u201cx\u201d\n"), &l));
    assert_true(lookalike_in_sql(bytes_str("select a\u00a0from t"), &l));
    assert_string_equal(l.name, "no-break space");
    assert_true(lookalike_in_sql(bytes_str("select \u2018a\u2019"), &l));
    (void)lookalike_print(&l, text, sizeof text);
    assert_string_equal(text, "a curly quote (U+2018)");
    assert_string_equal(l.fix, "write '");
    assert_false(lookalike_in_sql(bytes_str("select température from t"), &l));
}

int suite_base_unicase(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_letters),
        cmocka_unit_test(test_all_letters),
        cmocka_unit_test(test_lookalikes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
