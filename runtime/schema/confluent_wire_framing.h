// SPDX-License-Identifier: Apache-2.0
//
// Confluent's wire format: the two ways in which a record identifies the schema of its value or
// key.
//
//   as a prefix     0x00 | id, 4 bytes big-endian | payload
//   in a header     __value_schema_id or __key_schema_id: 0x01 | guid, 16 bytes
//                   (or 0x00 | id); the value is only the payload
//
// If a record has both a schema id header and a prefix, the header wins. leat writes the prefix.
//
// A Protobuf record also names a message of its schema, by the message indexes: a count and that
// many indexes, all zig-zag varints. They follow the id or the guid, in the prefix or the header.
// A count of 0 stands for the first message.
#ifndef LEAT_SCHEMA_CONFLUENT_WIRE_FRAMING_H
#define LEAT_SCHEMA_CONFLUENT_WIRE_FRAMING_H

#include "runtime/base/uuid.h"
#include "runtime/record/event.h"

enum { FRAMING_BYTES = 5 };

#define FRAMING_VALUE_HEADER "__value_schema_id"
#define FRAMING_KEY_HEADER "__key_schema_id"

struct framing {
    int32_t id;   // valid unless by_guid is set
    bool by_guid; // `guid` identifies the schema
    struct uuid guid;
    struct bytes payload;     // with a prefix, a Protobuf payload begins with the message indexes
    struct bytes header_rest; // what follows the id in a header; BYTES_NULL: there is no header
};

enum { FRAMING_INDEXES_MAX = 64 }; // how deep the declaration of a message may be nested

struct message_indexes {
    uint32_t path[FRAMING_INDEXES_MAX];
    size_t n; // at least 1
};

// Returns the value of the last header named `name`, or BYTES_NULL.
struct bytes framing_header(const struct header *headers, size_t n, const char *name);
// Parses the framing. `header` comes from framing_header. LEAT_EDECODE: there is no schema id.
int framing_read(struct bytes value, struct bytes header, struct framing *out,
                 struct err *e) LEAT_CHECKED;
void framing_put(struct buf *out, int32_t id);
// Removes the message indexes from the front of `in`. LEAT_EDECODE: they are malformed.
int framing_take_indexes(struct bytes *in, struct message_indexes *out, struct err *e) LEAT_CHECKED;
// Returns the payload as it would follow an id prefix: for Protobuf, with the message indexes.
struct bytes framing_prefixed_payload(const struct framing *f, bool has_indexes, struct arena *a);

#endif
