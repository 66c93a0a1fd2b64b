// SPDX-License-Identifier: Apache-2.0
//
// Big-endian two's complement, the form of Java's BigInteger.toByteArray(), in which Avro, Kafka
// Connect and Confluent's Protobuf types hold the digits of a decimal.
#ifndef LEAT_BASE_TWOS_COMPLEMENT_H
#define LEAT_BASE_TWOS_COMPLEMENT_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"

enum { TWOS_COMPLEMENT_BYTES = 16 }; // the capacity of a 128-bit integer

// Reads at most TWOS_COMPLEMENT_BYTES bytes. No bytes read as 0.
static inline __int128 twos_complement_read(struct bytes b)
{
    unsigned __int128 bits = b.n > 0 && b.p[0] >= 0x80 ? ~(unsigned __int128)0 : 0;

    for (size_t i = 0; i < b.n; i++)
        bits = bits << 8 | b.p[i];
    return (__int128)bits;
}

// Writes the shortest form of `n` at the end of `to`, and returns those bytes.
static inline struct bytes twos_complement_write(__int128 n, uint8_t to[TWOS_COMPLEMENT_BYTES])
{
    size_t first = 0;

    for (size_t i = TWOS_COMPLEMENT_BYTES; i-- > 0; n >>= 8)
        to[i] = (uint8_t)(n & 0xff);
    while (first + 1 < TWOS_COMPLEMENT_BYTES && to[first] == (to[first + 1] < 0x80 ? 0 : 0xff))
        first++;
    return bytes_of(to + first, TWOS_COMPLEMENT_BYTES - first);
}

// Appends the decimal digits of a number of any length, without its sign.
void twos_complement_put_magnitude(struct buf *out, struct bytes b, struct arena *a);

#endif
