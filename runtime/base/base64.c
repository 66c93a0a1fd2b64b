// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/base64.h"

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
static const char base64url_digits[] =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

static bool base64_decode(const char *alphabet, struct bytes text, struct arena *a,
                          struct bytes *out)
{
    uint8_t *to = arena_alloc(a, text.n + 1);
    uint32_t bits = 0;

    *out = bytes_of(to, 0);
    while (text.n > 0 && text.p[text.n - 1] == '=')
        text.n--;
    for (size_t i = 0; i < text.n; i++) {
        const char *digit = memchr(alphabet, text.p[i], sizeof digits - 1);

        if (digit == NULL || text.n % 4 == 1)
            return false;
        bits = (bits & 0xff) << 6 | (uint32_t)(digit - alphabet);
        if (i % 4 != 0)
            to[out->n++] = (uint8_t)(bits >> (6 - 2 * (i % 4)));
    }
    return true;
}

bool base64_read(struct bytes text, struct arena *a, struct bytes *out)
{
    return base64_decode(digits, text, a, out);
}

bool base64url_read(struct bytes text, struct arena *a, struct bytes *out)
{
    return base64_decode(base64url_digits, text, a, out);
}

void base64_append(struct buf *out, struct bytes data)
{
    for (size_t i = 0; i < data.n; i += 3) {
        size_t left = data.n - i;
        uint32_t u = (uint32_t)data.p[i] << 16 | (left > 1 ? (uint32_t)data.p[i + 1] << 8 : 0) |
                     (left > 2 ? data.p[i + 2] : 0U);
        uint8_t four[4] = {(uint8_t)digits[u >> 18], (uint8_t)digits[u >> 12 & 63],
                           left > 1 ? (uint8_t)digits[u >> 6 & 63] : '=',
                           left > 2 ? (uint8_t)digits[u & 63] : '='};
        buf_append(out, four, 4);
    }
}
