// SPDX-License-Identifier: Apache-2.0
//
// Splitting text at a separator.
#ifndef LEAT_BASE_BYTES_SPLIT_H
#define LEAT_BASE_BYTES_SPLIT_H

#include "runtime/base/bytes.h"

// Removes the text up to the first separator, and that separator, from `rest`, and returns the
// text. Without a separator it returns all of `rest`, which becomes BYTES_NULL.
static inline struct bytes bytes_take_until(struct bytes *rest, char separator)
{
    const uint8_t *at = rest->n > 0 ? memchr(rest->p, separator, rest->n) : NULL;
    struct bytes taken = bytes_of(rest->p, at != NULL ? (size_t)(at - rest->p) : rest->n);

    *rest = at != NULL ? bytes_of(at + 1, rest->n - taken.n - 1) : BYTES_NULL;
    return taken;
}

#endif
