// SPDX-License-Identifier: Apache-2.0
//
// The numbers of JSON as they are written, of any length. They are compared by their digits, so
// that 19.99 is a multiple of 0.01 and 2^63 is greater than 2^63 - 1.
#ifndef LEAT_SCHEMA_JSON_JSON_NUMBER_H
#define LEAT_SCHEMA_JSON_JSON_NUMBER_H

#include "runtime/base/buf.h"

enum { JSON_DIVISOR_DIGITS_MAX = 18 };

// The value is 0.DIGITS times 10^magnitude.
struct json_number {
    struct bytes text;
    const uint8_t *first; // the first digit that is not 0; the point may stand among the digits
    int64_t n_digits;     // up to the last that is not 0; none for zero
    int64_t magnitude;
    int sign; // -1, 0 or 1
};

// `token` is a well-formed number, and the result points into it.
struct json_number json_number_of(struct bytes token);
int json_number_cmp(const struct json_number *a, const struct json_number *b);
// Whether `n` is a multiple of `divisor`, which has 1 to JSON_DIVISOR_DIGITS_MAX digits.
bool json_number_divides(const struct json_number *divisor, const struct json_number *n);
// False if the number has a fraction, or if 64 bits do not hold it.
bool json_number_int(const struct json_number *n, int64_t *out);
// Appends a text that is the same for equal numbers.
void json_number_key(const struct json_number *n, struct buf *out);

static inline bool json_number_is_whole(const struct json_number *n)
{
    return n->n_digits <= n->magnitude;
}

// Whether a token has neither a point nor an exponent.
static inline bool json_number_is_plain(struct bytes token)
{
    for (size_t i = 0; i < token.n; i++)
        if (token.p[i] == '.' || token.p[i] > '9')
            return false;
    return true;
}

#endif
