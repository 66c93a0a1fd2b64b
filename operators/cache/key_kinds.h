// SPDX-License-Identifier: Apache-2.0
//
// The kinds of a key's part that keyed_encode keeps apart, even if the values are equal. The kind
// of a decimal is its scale. A set of kinds is a bit mask.
#ifndef LEAT_OPERATORS_CACHE_KEY_KINDS_H
#define LEAT_OPERATORS_CACHE_KEY_KINDS_H

#include "runtime/record/value.h"

enum {
    KEY_KIND_PLAIN = DECIMAL_DIGITS_MAX + 1, // an integer, a float or a boolean
    KEY_KIND_TEXT,
    KEY_KIND_BYTES,
};

#define KEY_KIND_BIT(kind) (UINT64_C(1) << (kind))

static inline uint64_t key_kind_bit(const struct value *part)
{
    if (part->type == VALUE_TEXT)
        return KEY_KIND_BIT(KEY_KIND_TEXT);
    if (part->type == VALUE_DECIMAL)
        return KEY_KIND_BIT(part->scale);
    return KEY_KIND_BIT(part->type == VALUE_BYTES ? KEY_KIND_BYTES : KEY_KIND_PLAIN);
}

// Adds the kind of each part to its set.
static inline void key_kinds_add(uint64_t *sets, const struct value *parts, int n)
{
    for (int i = 0; i < n; i++)
        sets[i] |= key_kind_bit(&parts[i]);
}

#endif
