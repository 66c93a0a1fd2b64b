// SPDX-License-Identifier: Apache-2.0
//
// Operators take the parts of a composite key from a VALUE_ARRAY, as :by builds it. A key that was
// stored comes back as a document, and must be given that form again.
#ifndef LEAT_RECORD_KEYS_KEY_PARTS_H
#define LEAT_RECORD_KEYS_KEY_PARTS_H

#include "runtime/record/value.h"

// Decodes a key that was read from state, in place: to a scalar, or to an array of its parts.
static inline int key_parts_restore(struct value *key, struct arena *a, struct err *e)
{
    int rc = value_force(key, a, e);

    if (rc != 0 || !value_is_array(key))
        return rc;

    struct value_array *parts = arena_zalloc(a, sizeof *parts);
    struct value_iter it;
    struct bytes none;

    parts->items = arena_alloc(a, (value_count(key) + 1) * sizeof *parts->items);
    value_iter_init(&it, key, a);
    while ((rc = value_iter_token(&it, &none, &parts->items[parts->n], e)) == 1)
        parts->n++;
    *key = (struct value){.type = VALUE_ARRAY, .array = parts};
    return rc;
}

#endif
