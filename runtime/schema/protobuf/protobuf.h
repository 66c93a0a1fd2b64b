// SPDX-License-Identifier: Apache-2.0
//
// Protobuf descriptors in plain C: files, messages, fields and enums with all names resolved.
// Descriptors are immutable and live in the schema's arena. All names are NUL-terminated, and full
// names have no leading dot.
//
// A registry's schema is a whole .proto file, but a record holds one message. A `struct schema` of
// this kind is therefore a file with one selected message: schema_parse() selects the first, and
// pb_select() another. The type, name and field tree are those of the selected message, whereas
// printing and compatibility checks cover the file.
#ifndef LEAT_SCHEMA_PROTOBUF_PROTOBUF_H
#define LEAT_SCHEMA_PROTOBUF_PROTOBUF_H

#include "runtime/schema/schema.h"

// The numbers are those of FieldDescriptorProto.Type.
enum pb_type {
    PB_DOUBLE = 1,
    PB_FLOAT,
    PB_INT64,
    PB_UINT64,
    PB_INT32,
    PB_FIXED64,
    PB_FIXED32,
    PB_BOOL,
    PB_STRING,
    PB_GROUP,
    PB_MESSAGE,
    PB_BYTES,
    PB_UINT32,
    PB_ENUM,
    PB_SFIXED32,
    PB_SFIXED64,
    PB_SINT32,
    PB_SINT64,
};

// The keyword of each type, such as "sint32".
extern const char *const pb_type_names[PB_SINT64 + 1];

// A message has one of these tags only if both its full name and its fields are the standard ones.
enum pb_well_known {
    PB_PLAIN,
    PB_TIMESTAMP,   // google.protobuf.Timestamp: int64 seconds = 1, int32 nanos = 2
    PB_DURATION,    // google.protobuf.Duration: the same fields
    PB_WRAPPER,     // google.protobuf.Int32Value and its eight siblings: value = 1
    PB_STRUCT,      // google.protobuf.Struct
    PB_VALUE,       // google.protobuf.Value
    PB_LIST_VALUE,  // google.protobuf.ListValue
    PB_ANY,         // google.protobuf.Any
    PB_FIELD_MASK,  // google.protobuf.FieldMask
    PB_EMPTY,       // google.protobuf.Empty
    PB_DATE,        // google.type.Date: int32 year = 1, month = 2, day = 3
    PB_TIME_OF_DAY, // google.type.TimeOfDay: int32 hours = 1, minutes = 2, seconds = 3, nanos = 4
    PB_DECIMAL, // confluent.type.Decimal: bytes value = 1, uint32 precision = 2, int32 scale = 3
};

struct pb_file;
struct pb_message;
struct pb_names; // a hash index; NULL in place of one for a short list

struct pb_enum_value {
    struct bytes name;
    int32_t number;
};

struct pb_enum {
    const char *name, *full_name;
    const struct pb_enum_value *values; // in the file's order; at least one; numbers may repeat
    size_t n_values;
    const struct pb_enum_value *const *by_number; // sorted; aliases keep their order
    const struct pb_names *by_name;
    bool closed; // proto2: an undeclared number is an unknown field
};

struct pb_oneof {
    struct bytes name;
};

// An entry of `params` in the option confluent.field_meta, such as "scale" or "connect.type".
struct pb_param {
    struct bytes key, value;
};

// The value of a singular scalar field that a record does not hold.
struct pb_default {
    bool declared;     // by proto2's [default = ...]; otherwise zero, or an enum's first value
    int64_t integer;   // integers (the bits, for uint64 and fixed64), bool, and an enum's number
    double real;       // float and double
    struct bytes text; // string and bytes, unescaped; an enum value's name
};

struct pb_field {
    struct bytes name, json_name;
    uint32_t number;
    uint32_t index; // position in the message's `fields`
    enum pb_type type;
    bool repeated;     // also set for a map
    bool map;          // `message` is the entry: fields[0] is the key and fields[1] the value
    bool required;     // proto2
    bool has_presence; // singular, and unset differs from the default value
    bool packed;       // how to write it; a reader accepts both encodings
    const struct pb_message *message;  // PB_MESSAGE and PB_GROUP
    const struct pb_enum *enumeration; // PB_ENUM
    const struct pb_oneof *oneof;      // NULL: none, or the synthetic oneof of a proto3 `optional`
    struct pb_default fallback;
    struct bytes doc; // from confluent.field_meta; BYTES_NULL: none
    const struct pb_param *params;
    size_t n_params;
};

struct pb_message {
    const char *name, *full_name;
    const struct pb_file *file;
    const struct pb_message *parent; // NULL: declared at the top of the file
    uint32_t id;          // unique among all files of the schema, and below pb_schema.n_messages
    const uint32_t *path; // the message indexes of Confluent's framing: positions in `nested`
    size_t n_path;
    const struct pb_field *fields; // in the file's order; extensions are not included
    size_t n_fields;
    const struct bytes *field_names; // the names of `fields`, which decoded objects point at
    const struct pb_field *const *by_number; // the fields in ascending order of number
    const struct pb_names *by_name, *by_json_name;
    const struct pb_oneof *oneofs; // without synthetic ones
    size_t n_oneofs;
    // The declared messages, then those that maps and groups imply, as Confluent counts them.
    const struct pb_message *nested;
    size_t n_nested;
    const struct pb_enum *enums;
    size_t n_enums;
    bool map_entry;
    enum pb_well_known well_known;
};

struct pb_file {
    const char *name;    // the import path
    const char *package; // "": none
    bool proto3;
    const struct pb_message *messages;
    size_t n_messages;
    const struct pb_enum *enums;
    size_t n_enums;
    struct bytes descriptor; // the serialized FileDescriptorProto
};

struct pb_schema {
    struct schema schema;
    const struct pb_file *file;       // the schema's own file, which is the last of `files`
    const struct pb_message *message; // the selected message; NULL: the file declares none
    const struct pb_file *files;      // with all imports, each before the files that import it
    size_t n_files;
    const struct pb_message *const *messages; // of all files, by id
    size_t n_messages;
    const struct pb_names *by_full_name;
    bool from_descriptor; // the source is a FileDescriptorProto in base64, as serializers send it
};

static inline const struct pb_schema *pb_schema_of(const struct schema *s)
{
    ASSERT(s->source.kind == SCHEMA_PROTOBUF);
    return (const struct pb_schema *)s;
}

// Returns the message's full name without the package.
static inline const char *pb_local_name(const struct pb_message *m)
{
    return m->full_name + (m->file->package[0] != 0 ? strlen(m->file->package) + 1 : 0);
}

// These return NULL if there is no match.
const struct pb_field *pb_field_numbered(const struct pb_message *m, uint32_t number);
const struct pb_field *pb_field_named(const struct pb_message *m, struct bytes name);
const struct pb_field *pb_field_json_named(const struct pb_message *m, struct bytes name);
const struct pb_message *pb_message_full_named(const struct pb_schema *s, struct bytes name);
const struct pb_enum_value *pb_enum_numbered(const struct pb_enum *en, int32_t number);
const struct pb_enum_value *pb_enum_named(const struct pb_enum *en, struct bytes name);
// Follows the message indexes of Confluent's framing. No indexes means the first message.
const struct pb_message *pb_message_at(const struct pb_file *f, const uint32_t *path, size_t n);
// Finds a message by its full name in any file, or by its name without the package in the schema's
// own file.
const struct pb_message *pb_message_named(const struct pb_schema *s, const char *name);

// Returns `s` with the message `name` selected (see pb_message_named). The result lives in `a` and
// points into `s`. LEAT_ENOTFOUND lists the file's messages.
int pb_select(const struct schema *s, const char *name, struct arena *a, const struct schema **out,
              struct err *e) LEAT_CHECKED;

// Lists the paths that a .proto text imports, without resolving them.
int pb_imports(struct bytes text, struct arena *a, const char *const **paths, size_t *n,
               struct err *e) LEAT_CHECKED;
// Returns whether a schema may import `path` without a reference, as google/protobuf/any.proto.
bool pb_import_is_builtin(const char *path);

#endif
