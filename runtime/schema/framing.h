// SPDX-License-Identifier: Apache-2.0
//
// How a record names the schema of its value or key, in the two ways that Confluent's serializers
// know:
//
//   in front        0x00 | id, 4 bytes big-endian | payload
//   in a header     __value_schema_id or __key_schema_id: 0x01 | guid, 16 bytes
//                   (or 0x00 | id); the value is the payload alone
//
// The header counts if there is one. leat writes the id in front.
#ifndef LEAT_SCHEMA_FRAMING_H
#define LEAT_SCHEMA_FRAMING_H

#include "runtime/base/uuid.h"
#include "runtime/record/event.h"

enum { FRAMING_BYTES = 5 };

#define FRAMING_VALUE_HEADER "__value_schema_id"
#define FRAMING_KEY_HEADER "__key_schema_id"

struct framing {
    int32_t id;   // counts unless by_guid is set
    bool by_guid; // the schema is named by `guid`
    struct uuid guid;
    struct bytes payload;
};

// The value of the last header with that name, or BYTES_NULL.
struct bytes framing_header(const struct header *headers, size_t n, const char *name);
// `header` is what framing_header has given. LEAT_EDECODE: the record names no schema.
int framing_read(struct bytes value, struct bytes header, struct framing *out,
                 struct err *e) LEAT_CHECKED;
// Appends what stands in front of a payload.
void framing_put(struct buf *out, int32_t id);

#endif
