// SPDX-License-Identifier: Apache-2.0
//
// The forms of a key in a join. Equal numbers are one key, whatever their types and scales. A Kafka
// key has no type, so a string is also one key with the number or the bytes that are published as
// that string: 7 is "7", but not "07". A waiting record, or a row with a key column of type any, is
// stored under its own form. So a join searches for each form that may be there.
//
// A key column of type any keeps 7 and "7" as two rows. A join prefers the row with the record's
// own type, and otherwise finds the other.
#ifndef LEAT_OPERATORS_JOIN_KEY_FORMS_H
#define LEAT_OPERATORS_JOIN_KEY_FORMS_H

#include "operators/cache/key_kinds.h"
#include "operators/cache/lanes.h"

struct key_forms {
    int n_parts;
    struct part_forms {
        struct value *all; // the part's own form comes first
        int n, at;
    } parts[LANES_PARTS_MAX];
};

// Finds the key's forms, besides its own, in which each part has one of its `kinds`. Returns false
// if there can be none.
bool key_forms_find(struct key_forms *f, const uint64_t *kinds, const struct value *parts, int n,
                    struct arena *a);
// Writes the next of those forms to `parts`. Returns false at the end.
bool key_forms_next(struct key_forms *f, struct value *parts);

#endif
