// SPDX-License-Identifier: Apache-2.0
//
// Unpacking google.protobuf.Any. A job gets the decoded payload as a third field, beside type_url
// and value. Serializing a message again can give other bytes, so the encoder writes `value` unless
// the job has changed the payload. It detects that by two hashes in the Any's hidden field:
//
//   unpacked            value               the encoder writes
//   nil, or unchanged   any                 value
//   changed, or new     nil, or unchanged   unpacked
//   changed, or new     changed, or new     value if both give the same bytes; otherwise an error
//
// A payload that is not a valid message of its type parks the record.
#ifndef LEAT_SCHEMA_PROTOBUF_PB_ANY_H
#define LEAT_SCHEMA_PROTOBUF_PB_ANY_H

#include "runtime/schema/protobuf/protobuf.h"

#define ANY_TAG "@type"         // names the message of an Any in its JSON form
#define ANY_UNPACKED "unpacked" // the field with the decoded payload

// Returns the message that a type_url names, or NULL if the schema lacks it.
const struct pb_message *pb_any_message(const struct pb_schema *s, struct bytes url);
// Returns whether the selected message is or can contain an Any.
bool pb_has_any(const struct pb_schema *s);
// Returns the type of the selected message, with ANY_UNPACKED in each Any.
const struct type *pb_unpacked_type(const struct pb_schema *s, struct arena *a);

// Returns whether the JSON form of an Any has this message under "value", and not as its fields.
static inline bool pb_any_wraps(const struct pb_message *payload)
{
    return payload->well_known != PB_PLAIN && payload->well_known < PB_EMPTY;
}

// Replaces the decoded Any `*v` by its JSON form.
void pb_any_display(struct value *v, struct bytes url, const struct pb_message *type,
                    const struct value *payload, struct arena *a);
// Adds the payload and the hashes to `*v`, a decoded message of the type `any`.
void pb_any_add_payload(struct value *v, const struct pb_message *any, const struct value *payload,
                        struct arena *a);

enum pb_any_part { ANY_PART_VALUE, ANY_PART_UNPACKED };

// Returns whether a part is as it was decoded. `hashes` is the Any's pb_leftovers.unset, which has
// 16 hexadecimal digits for each part. No digit is the number of a field of Any.
bool pb_any_is_unchanged(struct bytes hashes, enum pb_any_part part, const struct value *v,
                         struct arena *a);

#endif
