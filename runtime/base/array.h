// SPDX-License-Identifier: Apache-2.0
//
// Dynamic arrays on the heap. An array is three fields of its owner: a pointer, a count and a
// capacity, the last two of type size_t. All three are zero in an empty array, and heap_free frees
// it. The capacity doubles, so appending takes amortized constant time. Growing may move items.
#ifndef LEAT_BASE_ARRAY_H
#define LEAT_BASE_ARRAY_H

#include "runtime/base/heap.h"

// Ensures capacity for `need` items in total. Evaluates its arguments more than once.
#define ARRAY_RESERVE(items, cap, need)                                                            \
    ((need) > (cap)                                                                                \
         ? (void)((items) = array_grow((items), &(cap), (need), sizeof(typeof(*(items)))))         \
         : (void)0)

// Appends `item` to the array. The expression `item` is evaluated once, and must not use `n`.
#define ARRAY_PUSH(items, n, cap, item)                                                            \
    (ARRAY_RESERVE(items, cap, (n) + 1), (void)((items)[(n)++] = (item)))

static inline void *array_grow(void *items, size_t *cap, size_t need, size_t size)
{
    ASSERT(need <= SIZE_MAX / 2 / size);
    *cap = *cap > 0 ? *cap * 2 : 4;
    if (*cap < need)
        *cap = need;
    return heap_realloc(items, *cap * size);
}

#endif
