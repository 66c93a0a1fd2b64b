// SPDX-License-Identifier: Apache-2.0
//
// An in-place radix sort of items by byte keys, in memcmp order. Keys of one stream look alike
// ("sensor-0000017"), so their common prefix is skipped and the next eight bytes are sorted as a
// number. Where many of these numbers are equal, the sort repeats with the bytes that follow.
#ifndef LEAT_OPERATORS_CACHE_KEY_RADIX_SORT_H
#define LEAT_OPERATORS_CACHE_KEY_RADIX_SORT_H

#include "runtime/base/bytes.h"

struct keysort_item {
    uint64_t prefix; // used by the sort; the caller need not set it
    void *what;      // the item itself, passed to keysort_key
};

typedef struct bytes (*keysort_key)(const void *what);

void keysort(struct keysort_item *items, size_t n, keysort_key key_of);

#endif
