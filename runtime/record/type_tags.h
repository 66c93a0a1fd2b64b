// SPDX-License-Identifier: Apache-2.0
//
// Type tags: what a value's JSON text does not say about its types. The tags are JSON too, in the
// shape and order of the value, and are stored with events, so they must not change:
//
//   value   {"id": 7, "at": "2026-03-05", "lines": [{"price": "9.50"}, {"price": "1.00"}]}
//   tags    {"at": "time", "lines": [{"price": "decimal"}]}
//
// A scalar's tag is "decimal", "time", "time(6)" or "bytes". A field that needs no tag is omitted,
// and such an element is null. The last tag of a list also applies to all further elements.
#ifndef LEAT_RECORD_TYPE_TAGS_H
#define LEAT_RECORD_TYPE_TAGS_H

#include "runtime/record/value.h"

// Returns the tags of an object that value_write_json has accepted.
struct bytes type_tags_of(const struct value *object, struct arena *a);
// Gives an object that was read from JSON its types back. Fails with LEAT_ESCHEMA if a value does
// not have the type of its tag, and with LEAT_EDECODE if the tags are not JSON.
int type_tags_apply(struct bytes tags, struct value *object, struct arena *a,
                    struct err *e) LEAT_CHECKED;

static inline bool type_tags_are_empty(struct bytes tags)
{
    return bytes_is_null(tags) || bytes_eq_str(tags, "{}");
}

#endif
