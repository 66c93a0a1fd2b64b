// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/bytes.h"

#include <strings.h>

#include "runtime/base/endian.h"
#include "runtime/base/keyed_hash.h"

// The multiply-and-fold of the wyhash family: one 64x64->128 product per 16 bytes.
static uint64_t mix(uint64_t a, uint64_t b)
{
    __uint128_t r = (__uint128_t)a * b;

    return (uint64_t)r ^ (uint64_t)(r >> 64);
}

// The `n` bytes at `p`, 1 to 8, as a little-endian number. Loads of a fixed size overlap, because a
// copy of a variable size stalls the processor when its result is read at once.
static inline uint64_t load_tail(const uint8_t *p, size_t n)
{
    uint32_t low, high;

    if (n < 4)
        return p[0] | (uint64_t)p[n / 2] << n / 2 * 8 | (uint64_t)p[n - 1] << (n - 1) * 8;
    memcpy(&low, p, 4);
    memcpy(&high, p + n - 4, 4);
    return low | (uint64_t)high << (n - 4) * 8;
}

// A product with a zero factor forgets the seed. `mask` hides which input makes that factor zero.
static inline uint64_t hash(struct bytes b, uint64_t seed, uint64_t mask)
{
    const uint64_t k0 = 0x9e3779b97f4a7c15u, k1 = 0xd6e8feb86659fd93u;
    const uint8_t *p = b.p;
    size_t n = b.n;
    uint64_t h = seed ^ k0;

    for (; n >= 16; p += 16, n -= 16)
        h = mix(load_tail(p, 8) ^ k1 ^ h, load_tail(p + 8, 8) ^ k0 ^ mask);
    if (n >= 8)
        h = mix(load_tail(p, 8) ^ k1 ^ h, load_tail(p + n - 8, 8) ^ k0 ^ mask);
    else if (n > 0)
        h = mix(load_tail(p, n) ^ k1 ^ h, k0);
    return mix(h ^ b.n, k1);
}

uint64_t bytes_hash(struct bytes b, uint64_t seed)
{
    return hash(b, seed, 0);
}

uint64_t bytes_hash_keyed(struct bytes b, uint64_t secret)
{
    return hash(b, secret, secret * 0xbf58476d1ce4e5b9u);
}

uint32_t bytes_murmur2(struct bytes b)
{
    const uint32_t m = 0x5bd1e995;
    const uint8_t *p = b.p;
    size_t n = b.n;
    uint32_t h = 0x9747b28cu ^ (uint32_t)n;

    for (; n >= 4; p += 4, n -= 4) {
        uint32_t k =
            (uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 24;
        k *= m;
        k ^= k >> 24;
        k *= m;
        h *= m;
        h ^= k;
    }
    if (n >= 3)
        h ^= (uint32_t)p[2] << 16;
    if (n >= 2)
        h ^= (uint32_t)p[1] << 8;
    if (n >= 1) {
        h ^= p[0];
        h *= m;
    }
    h ^= h >> 13;
    h *= m;
    h ^= h >> 15;
    return h;
}

// The length of the well-formed sequence at p, or 0.
static size_t utf8_sequence(const uint8_t *p, size_t left)
{
    uint8_t c = p[0];

    if (c < 0x80)
        return 1;
    if (c < 0xc2 || left < 2 || (p[1] & 0xc0) != 0x80)
        return 0;
    if (c < 0xe0)
        return 2;
    if (left < 3 || (p[2] & 0xc0) != 0x80)
        return 0;
    if (c < 0xf0) {
        bool overlong = c == 0xe0 && p[1] < 0xa0, surrogate = c == 0xed && p[1] > 0x9f;
        return overlong || surrogate ? 0 : 3;
    }
    if (c > 0xf4 || left < 4 || (p[3] & 0xc0) != 0x80)
        return 0;
    return (c == 0xf0 && p[1] < 0x90) || (c == 0xf4 && p[1] > 0x8f) ? 0 : 4;
}

size_t bytes_utf8_prefix(struct bytes b)
{
    size_t i = 0;

    while (i < b.n) {
        if (b.n - i >= 8 && (load_tail(b.p + i, 8) & 0x8080808080808080u) == 0) {
            i += 8;
            continue;
        }
        size_t n = utf8_sequence(b.p + i, b.n - i);
        if (n == 0)
            break;
        i += n;
    }
    return i;
}

// No byte beyond ASCII: eight at a time, the last eight overlapping what was seen before.
static bool is_ascii(struct bytes b)
{
    const uint64_t high = 0x8080808080808080u;
    uint64_t seen = 0;

    if (b.n < 8)
        return b.n == 0 || (load_tail(b.p, b.n) & high) == 0;
    for (size_t i = 0; i + 8 <= b.n; i += 8)
        seen |= load_tail(b.p + i, 8);
    return ((seen | load_tail(b.p + b.n - 8, 8)) & high) == 0;
}

bool bytes_is_utf8(struct bytes b)
{
    return is_ascii(b) || bytes_utf8_prefix(b) == b.n;
}

uint32_t bytes_utf8_next(struct bytes b, size_t *at)
{
    const uint8_t *p = b.p + *at;
    size_t n = utf8_sequence(p, b.n - *at);
    uint32_t c = p[0];

    *at += n > 0 ? n : 1;
    if (n <= 1)
        return n == 1 ? c : BYTES_NO_CHARACTER;
    c &= 0x7fu >> n;
    for (size_t i = 1; i < n; i++)
        c = c << 6 | (p[i] & 0x3f);
    return c;
}

size_t bytes_utf8_put(uint32_t c, uint8_t *to)
{
    size_t n = c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;

    if (n == 1) {
        to[0] = (uint8_t)c;
        return 1;
    }
    for (size_t i = n - 1; i > 0; i--, c >>= 6)
        to[i] = (uint8_t)(0x80 | (c & 0x3f));
    to[0] = (uint8_t)((0xf00 >> n & 0xff) | c);
    return n;
}

bool bytes_eq_nocase(struct bytes a, const char *s)
{
    return a.n == strlen(s) && (a.n == 0 || strncasecmp((const char *)a.p, s, a.n) == 0);
}

int bytes_sort_cmp(const void *a, const void *b)
{
    return bytes_cmp(*(const struct bytes *)a, *(const struct bytes *)b);
}

int string_sort_cmp(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}
