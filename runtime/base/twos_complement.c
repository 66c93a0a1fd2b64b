// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/twos_complement.h"

enum { LIMB = 1000000000, LIMB_DIGITS = 9 };

void twos_complement_put_magnitude(struct buf *out, struct bytes b, struct arena *a)
{
    bool negative = b.n > 0 && b.p[0] >= 0x80;
    uint32_t *limbs = arena_zalloc(a, (b.n / 3 + 2) * sizeof *limbs); // least significant first
    size_t n = 1;

    for (size_t i = 0, width; i < b.n; i += width) {
        uint64_t carry = 0;

        width = b.n - i < 4 ? b.n - i : 4;
        for (size_t k = 0; k < width; k++)
            carry = carry << 8 | (uint8_t)(negative ? ~b.p[i + k] : b.p[i + k]);
        carry += negative && i + width == b.n;
        for (size_t k = 0; k < n || carry != 0; k++) {
            carry += (uint64_t)limbs[k] << 8 * width;
            limbs[k] = (uint32_t)(carry % LIMB);
            carry /= LIMB;
            n += k == n;
        }
    }
    buf_printf(out, "%u", limbs[--n]);
    while (n > 0)
        buf_printf(out, "%0*u", LIMB_DIGITS, limbs[--n]);
}
