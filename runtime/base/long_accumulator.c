// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/long_accumulator.h"

#include <math.h>

#define LIMB_BITS 32
#define LIMBS LONG_ACCUMULATOR_LIMBS
#define LOWEST (-1074) // the binary exponent of the smallest subnormal double
#define FULL (INT64_C(1) << 60)

void long_accumulator_normalise(int64_t *limbs)
{
    for (int i = 0; i + 1 < LIMBS; i++) {
        int64_t carry = limbs[i] >> LIMB_BITS;

        limbs[i] -= carry * (INT64_C(1) << LIMB_BITS);
        limbs[i + 1] += carry;
    }
}

static void limbs_add_at(int64_t *limbs, int pos, uint64_t m, int sign)
{
    unsigned __int128 wide = (unsigned __int128)m << (pos % LIMB_BITS);

    bool full = false;

    for (int i = pos / LIMB_BITS; wide != 0; i++, wide >>= LIMB_BITS) {
        limbs[i] += sign * (int64_t)(uint32_t)wide;
        full = full || limbs[i] > FULL || limbs[i] < -FULL;
    }
    if (full)
        long_accumulator_normalise(limbs);
}

void long_accumulator_add(int64_t *limbs, double f, int sign)
{
    int exponent;
    double m = frexp(fabs(f), &exponent);
    int pos = exponent - 53 - LOWEST;
    uint64_t bits = (uint64_t)ldexp(m, 53);

    if (pos < 0) { // a subnormal double: the bits shifted out are all 0
        bits >>= -pos;
        pos = 0;
    }
    limbs_add_at(limbs, pos, bits, f < 0 ? -sign : sign);
}

void long_accumulator_negate(int64_t *limbs)
{
    for (int i = 0; i < LIMBS; i++)
        limbs[i] = -limbs[i];
    long_accumulator_normalise(limbs);
}

// Returns the 64 bits from bit `top` of limb k downward. Bit 0 is a sticky bit for rounding.
static uint64_t highest(const int64_t *limbs, int k, int top)
{
    unsigned __int128 wide = 0;
    bool below = false;

    for (int i = k; i > k - 3; i--)
        wide = wide << LIMB_BITS | (uint64_t)(i >= 0 ? limbs[i] : 0);
    for (int i = k - 3; i >= 0; i--)
        below = below || limbs[i] != 0;
    wide <<= LIMB_BITS - 1 - top;
    return (uint64_t)(wide >> LIMB_BITS) | (below || (uint32_t)wide != 0);
}

double long_accumulator_round(int64_t *limbs)
{
    int k = LIMBS - 1, top = LIMB_BITS - 1, pos;
    uint64_t bits, kept;
    bool minus;

    long_accumulator_normalise(limbs);
    minus = limbs[LIMBS - 1] < 0;
    if (minus)
        long_accumulator_negate(limbs);
    while (k >= 0 && limbs[k] == 0)
        k--;
    if (k < 0)
        return 0;
    while ((limbs[k] >> top & 1) == 0)
        top--;
    bits = highest(limbs, k, top);
    pos = k * LIMB_BITS + top - 63;
    kept = bits >> 11;
    if ((bits & 0x7ff) > 0x400 || ((bits & 0x7ff) == 0x400 && (kept & 1)))
        kept++;
    return (minus ? -1 : 1) * ldexp((double)kept, pos + 11 + LOWEST);
}

void long_accumulator_add_integer(int64_t *limbs, unsigned __int128 magnitude, int sign)
{
    limbs_add_at(limbs, -LOWEST, (uint64_t)magnitude, sign);
    limbs_add_at(limbs, -LOWEST + 64, (uint64_t)(magnitude >> 64), sign);
}
