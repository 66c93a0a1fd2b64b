// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/edited_text.h"

struct bytes edited_text_skip_bom(struct bytes text)
{
    const struct bytes bom = BYTES_LIT("\xef\xbb\xbf");

    return bytes_starts(text, bom) ? bytes_of(text.p + bom.n, text.n - bom.n) : text;
}

size_t edited_text_normalize(void *text, size_t n)
{
    struct bytes from = edited_text_skip_bom(bytes_of(text, n));
    uint8_t *to = text;
    size_t kept = 0;

    for (size_t i = 0; i < from.n; i++)
        if (from.p[i] != '\r' || i + 1 == from.n || from.p[i + 1] != '\n')
            to[kept++] = from.p[i];
    if (kept < n)
        memset(to + kept, 0, n - kept);
    return kept;
}

static bool is_white_space(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

struct bytes edited_text_trim(struct bytes text)
{
    text = edited_text_skip_bom(text);
    while (text.n > 0 && is_white_space(text.p[text.n - 1]))
        text.n--;
    while (text.n > 0 && is_white_space(text.p[0]))
        text = bytes_of(text.p + 1, text.n - 1);
    return text;
}
