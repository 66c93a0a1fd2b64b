// SPDX-License-Identifier: Apache-2.0
//
// Kulisch's long accumulator: a fixed-point number wide enough for every bit of every double, so
// that a sum is exact and independent of the order of its terms. It is an array of limbs of 32 bits
// each, the lowest bit being that of the smallest subnormal. All limbs 0 is the number 0.
#ifndef LEAT_BASE_LONG_ACCUMULATOR_H
#define LEAT_BASE_LONG_ACCUMULATOR_H

#include <stdint.h>

#define LONG_ACCUMULATOR_LIMBS 68

// Adds a finite double if `sign` is 1, and subtracts it if `sign` is -1.
void long_accumulator_add(int64_t *limbs, double f, int sign);
void long_accumulator_add_integer(int64_t *limbs, unsigned __int128 magnitude, int sign);
// Propagates carries, so that each limb is in [0, 2^32) except the highest, which has the sign.
void long_accumulator_normalise(int64_t *limbs);
// Changes the sign, and normalises.
void long_accumulator_negate(int64_t *limbs);
// Converts the limbs to a double, rounding half to even. It leaves the magnitude in the limbs.
double long_accumulator_round(int64_t *limbs);

#endif
