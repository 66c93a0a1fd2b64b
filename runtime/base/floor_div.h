// SPDX-License-Identifier: Apache-2.0
//
// Integer division that rounds down, as Lua's does, where C's rounds toward zero.
#ifndef LEAT_BASE_FLOOR_DIV_H
#define LEAT_BASE_FLOOR_DIV_H

#include <stdint.h>

// Returns the quotient. `b` is not 0, and not -1 if `a` is INT64_MIN.
static inline int64_t floor_div(int64_t a, int64_t b)
{
    int64_t q = a / b;

    return a % b != 0 && (a ^ b) < 0 ? q - 1 : q;
}

// Returns the remainder, which has the sign of `b`. `b` is not 0.
static inline int64_t floor_mod(int64_t a, int64_t b)
{
    int64_t m = b == -1 ? 0 : a % b;

    return m != 0 && (m ^ b) < 0 ? m + b : m;
}

#endif
