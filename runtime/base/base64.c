// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/base64.h"

bool base64_read(struct bytes text, struct arena *a, struct bytes *out)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    uint8_t *to = arena_alloc(a, text.n + 1);
    uint32_t bits = 0;

    *out = bytes_of(to, 0);
    while (text.n > 0 && text.p[text.n - 1] == '=')
        text.n--;
    for (size_t i = 0; i < text.n; i++) {
        const char *digit = memchr(digits, text.p[i], sizeof digits - 1);

        if (digit == NULL || text.n % 4 == 1)
            return false;
        bits = (bits & 0xff) << 6 | (uint32_t)(digit - digits);
        if (i % 4 != 0)
            to[out->n++] = (uint8_t)(bits >> (6 - 2 * (i % 4)));
    }
    return true;
}
