// SPDX-License-Identifier: Apache-2.0
//
// Reads the fields of serialized descriptors (google/protobuf/descriptor.proto) by number.
#ifndef LEAT_SCHEMA_PROTOBUF_PB_DESCRIPTOR_READER_H
#define LEAT_SCHEMA_PROTOBUF_PB_DESCRIPTOR_READER_H

#include "runtime/base/arena.h"

// Field numbers in descriptor.proto. Every declaration has its name in field 1.
enum { D_NAME = 1, D_RANGE_START = 1, D_RANGE_END = 2, D_RANGE_OPTIONS = 3 };

enum {
    D_FILE_PACKAGE = 2,
    D_FILE_IMPORT,
    D_FILE_MESSAGE,
    D_FILE_ENUM,
    D_FILE_SERVICE,
    D_FILE_EXTENSION,
    D_FILE_OPTIONS,
    D_FILE_PUBLIC_IMPORT = 10,
    D_FILE_WEAK_IMPORT,
    D_FILE_SYNTAX,
};

enum {
    D_MESSAGE_FIELD = 2,
    D_MESSAGE_NESTED,
    D_MESSAGE_ENUM,
    D_MESSAGE_EXTENSION_RANGE,
    D_MESSAGE_EXTENSION,
    D_MESSAGE_OPTIONS,
    D_MESSAGE_ONEOF,
    D_MESSAGE_RESERVED_RANGE, // reserved names have the next number, as in an enum
};

enum {
    D_FIELD_EXTENDEE = 2,
    D_FIELD_NUMBER,
    D_FIELD_LABEL,
    D_FIELD_TYPE,
    D_FIELD_TYPE_NAME,
    D_FIELD_DEFAULT,
    D_FIELD_OPTIONS,
    D_FIELD_ONEOF,
    D_FIELD_JSON_NAME,
    D_FIELD_PROTO3_OPTIONAL = 17,
};

enum { D_LABEL_REQUIRED = 2, D_LABEL_REPEATED };

enum { D_ENUM_VALUE = 2, D_ENUM_OPTIONS, D_ENUM_RESERVED_RANGE };

enum { D_VALUE_NUMBER = 2, D_VALUE_OPTIONS };

enum { D_ONEOF_OPTIONS = 2 };

enum { D_SERVICE_METHOD = 2, D_SERVICE_OPTIONS };

enum {
    D_METHOD_INPUT = 2,
    D_METHOD_OUTPUT,
    D_METHOD_OPTIONS,
    D_METHOD_INPUT_STREAM,
    D_METHOD_OUTPUT_STREAM,
};

enum {
    D_OPTIONS_PACKED = 2,
    D_OPTIONS_MAP_ENTRY = 7,
    D_OPTIONS_UNINTERPRETED = 999,
    D_OPTIONS_CONFLUENT_META = 1088,
};

enum {
    D_OPTION_NAME_PART = 2,
    D_OPTION_IDENTIFIER,
    D_OPTION_POSITIVE,
    D_OPTION_NEGATIVE,
    D_OPTION_DOUBLE,
    D_OPTION_STRING,
    D_OPTION_AGGREGATE,
};

struct pb_raw {
    bool present;
    uint64_t n;     // a varint, or the bits of a fixed-width number
    struct bytes b; // a string or a message; BYTES_NULL if absent
};

// Finds the next field `number` in `*rest`, and moves `*rest` past it.
bool pb_raw_next(struct bytes *rest, uint32_t number, struct pb_raw *out);
// Returns the first field `number` of a message.
struct pb_raw pb_raw_get(struct bytes message, uint32_t number);
size_t pb_raw_count(struct bytes message, uint32_t number);

#endif
