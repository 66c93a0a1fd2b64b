// SPDX-License-Identifier: Apache-2.0
//
// The forms of a key in a join of streams. Equal numbers are one key, whatever their types and
// scales. A Kafka key has no type, so a string is also one key with the number or the bytes that
// are published as that string: 7 is "7", but not "07". A record waits under its own form, and
// searches the other side for each form that may be there.
#ifndef LEAT_OPERATORS_JOIN_KEY_FORMS_H
#define LEAT_OPERATORS_JOIN_KEY_FORMS_H

#include "operators/cache/waiting_records.h"

struct key_forms {
    int n_parts;
    struct part_forms {
        struct value *all; // the part's own form comes first
        int n, at;
    } parts[LANES_PARTS_MAX];
};

// Finds the forms, besides its own, that the key may have on this side of the buffer. Returns
// whether there are any.
bool key_forms_find(struct key_forms *f, const struct waiting_records *w, int side,
                    const struct value *parts, struct arena *a);
// Writes the next of those forms to `parts`. Returns false at the end.
bool key_forms_next(struct key_forms *f, struct value *parts);

#endif
