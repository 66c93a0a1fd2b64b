// SPDX-License-Identifier: Apache-2.0
#include "operators/cache/key_radix_sort.h"

#include <stdlib.h>

#include "operators/cache/prefetch.h"
#include "runtime/base/endian.h"

enum { DIGITS = 256, FEW_MAX = 40, SAMPLE_ITEMS = 64, ROUNDS_MAX = 3 };

// Returns how many of the first `most` bytes the keys share. `first` has at least that many.
static size_t shared_bytes(struct bytes first, struct bytes key, size_t most)
{
    size_t k = 0;

    most = key.n < most ? key.n : most;
    while (k + 8 <= most && load_be64(first.p + k) == load_be64(key.p + k))
        k += 8;
    while (k < most && first.p[k] == key.p[k])
        k++;
    return k;
}

// Estimates the length of the keys' common prefix from a sample. The true length is not greater.
static size_t sample_common_prefix(const struct keysort_item *items, size_t n, keysort_key key_of)
{
    struct bytes first = key_of(items[0].what);
    size_t common = shared_bytes(first, key_of(items[n - 1].what), first.n);

    for (size_t i = 1; i < n && common > 0; i += n / SAMPLE_ITEMS + 1)
        common = shared_bytes(first, key_of(items[i].what), common);
    return common;
}

static uint64_t load_prefix(struct bytes key, size_t from)
{
    uint64_t prefix = 0;

    if (from + 8 <= key.n)
        return load_be64(key.p + from);
    for (size_t i = from; i < key.n; i++)
        prefix |= (uint64_t)key.p[i] << (56 - 8 * (i - from));
    return prefix;
}

// Sets each item's prefix to the eight bytes at `from`. Returns how many of the bytes before them
// all keys share; the prefixes are usable only if that is `from`.
static size_t load_prefixes(struct keysort_item *items, size_t n, keysort_key key_of, size_t from)
{
    struct bytes first = key_of(items[0].what);
    size_t common = from;

    for (size_t i = 0; i < n; i++) {
        struct bytes key = key_of(items[i].what);

        if (i + PREFETCH_AHEAD < n) {
            __builtin_prefetch(items[i + PREFETCH_AHEAD].what);
            __builtin_prefetch(key_of(items[i + PREFETCH_AHEAD / 2].what).p);
        }
        common = shared_bytes(first, key, common);
        items[i].prefix = load_prefix(key, from);
    }
    return common;
}

static int item_cmp(const void *a, const void *b, void *arg)
{
    const struct keysort_item *x = a, *y = b;
    keysort_key key_of = *(const keysort_key *)arg;

    if (x->prefix != y->prefix)
        return x->prefix < y->prefix ? -1 : 1;
    return bytes_cmp(key_of(x->what), key_of(y->what));
}

static void sort_few(struct keysort_item *items, size_t n, keysort_key key_of)
{
    for (size_t i = 1; i < n; i++) {
        struct keysort_item x = items[i];
        size_t k = i;

        for (; k > 0 && item_cmp(&x, &items[k - 1], (void *)&key_of) < 0; k--)
            items[k] = items[k - 1];
        items[k] = x;
    }
}

static uint8_t digit(struct keysort_item x, int shift)
{
    return (uint8_t)(x.prefix >> shift);
}

// Runs one in-place radix pass on the byte at bit `shift`. Bucket d then ends at index ends[d].
static void distribute(struct keysort_item *items, size_t n, int shift, size_t ends[DIGITS])
{
    size_t next[DIGITS], sum = 0;

    memset(ends, 0, DIGITS * sizeof(*ends));
    for (size_t i = 0; i < n; i++)
        ends[digit(items[i], shift)]++;
    for (int d = 0; d < DIGITS; d++) {
        next[d] = sum;
        ends[d] = sum += ends[d];
    }
    // Each swap puts one item in its bucket. The swaps of a round do not depend on each other.
    for (bool moved = true; moved;) {
        moved = false;
        for (int d = 0; d < DIGITS; d++)
            for (size_t i = next[d]; i < ends[d]; i++) {
                struct keysort_item x = items[i], *to = &items[next[digit(x, shift)]++];

                items[i] = *to;
                *to = x;
                moved = true;
            }
    }
}

// Returns the bit position of the highest byte in which the items' prefixes differ, or -1.
static int first_difference(const struct keysort_item *items, size_t n)
{
    uint64_t bits = 0;

    for (size_t i = 1; i < n; i++)
        bits |= items[i].prefix ^ items[0].prefix;
    return bits == 0 ? -1 : (63 - __builtin_clzll(bits)) / 8 * 8;
}

static void sort_keys(struct keysort_item *items, size_t n, keysort_key key_of, int round);

// Sorts by prefix. The recursion is at most one level deep for each byte of the prefix.
// Items with equal prefixes, such as keys that differ only in a later part, get another round.
static void sort_by_prefix(struct keysort_item *items, size_t n, keysort_key key_of, int round)
{
    size_t ends[DIGITS], from = 0;
    int shift;

    if (n <= FEW_MAX) {
        sort_few(items, n, key_of);
        return;
    }
    shift = first_difference(items, n);
    if (shift < 0) {
        if (round < ROUNDS_MAX)
            sort_keys(items, n, key_of, round + 1);
        else
            qsort_r(items, n, sizeof(*items), item_cmp, (void *)&key_of);
        return;
    }
    distribute(items, n, shift, ends);
    for (int d = 0; d < DIGITS; from = ends[d++])
        if (ends[d] - from > 1)
            sort_by_prefix(items + from, ends[d] - from, key_of, round);
}

static void sort_keys(struct keysort_item *items, size_t n, keysort_key key_of, int round)
{
    size_t guess, common;

    if (n < 2)
        return;
    guess = sample_common_prefix(items, n, key_of);
    common = load_prefixes(items, n, key_of, guess);
    if (common < guess)
        (void)load_prefixes(items, n, key_of, common);
    sort_by_prefix(items, n, key_of, round);
}

void keysort(struct keysort_item *items, size_t n, keysort_key key_of)
{
    sort_keys(items, n, key_of, 1);
}
