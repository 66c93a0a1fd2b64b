// SPDX-License-Identifier: Apache-2.0
//
// A writer schema resolved against a reader schema, as tables for pb_decode.c. Fields are matched
// by number. The writer's field says how the bytes are encoded, and the reader's field gives the
// name and the kind of value, so a change from int32 to sint64 loses nothing. The writer also says
// what an absent field means, and which fields exclude each other. Private to the codec.
#ifndef LEAT_SCHEMA_PROTOBUF_PB_PROGRAM_H
#define LEAT_SCHEMA_PROTOBUF_PB_PROGRAM_H

#include "runtime/schema/protobuf/pb_wire.h"
#include "runtime/schema/protobuf/protobuf_codec.h"

enum pb_op {
    PB_OP_INTEGER,
    PB_OP_BOOL,
    PB_OP_ENUM,
    PB_OP_REAL,
    PB_OP_TEXT,       // a proto3 string, which must be UTF-8
    PB_OP_LOOSE_TEXT, // a proto2 string, which is read as bytes if it is not UTF-8
    PB_OP_BYTES,
    PB_OP_MESSAGE,
    PB_OP_FAULT, // the writer's type cannot be read as the reader's
};

// How to decode one field of the reader.
struct pb_step {
    uint8_t op;      // enum pb_op
    uint8_t type;    // enum pb_type: the writer's, or the reader's if the writer lacks the field
    uint8_t wire;    // the enum pb_wire of `type`
    bool is_simple;  // a singular scalar outside a oneof, so a value only replaces the last one
    bool is_implied; // if absent, it has the default of `written`
    uint32_t index;  // field->index
    const struct pb_field *field;
    const struct pb_field *written; // the writer's field of that number; NULL: it has none
    const struct pb_enum *symbols;  // the writer's enum; NULL: it has none
    const struct pb_plan *message;  // PB_OP_MESSAGE
    const char *fault;              // PB_OP_FAULT
};

enum pb_fast {
    PB_FAST_NONE,
    PB_FAST_TEXT,
    PB_FAST_DOUBLE,
    PB_FAST_INT32,
    PB_FAST_INT64,
    PB_FAST_UINT64,
};

// How pb_decode_fast reads the entries with one tag.
struct pb_shortcut {
    uint8_t kind;   // enum pb_fast
    uint16_t index; // the field's index
};

// How to decode a message.
struct pb_plan {
    const struct pb_message *writer, *reader;
    struct pb_step *steps;        // by the index of the reader's field
    struct value *blank;          // the fields' values before the first entry is read
    const struct pb_step **dense; // the steps by field number, for numbers below n_dense
    uint32_t n_dense;
    struct pb_shortcut *shortcuts; // by tag; every tag of one byte has an element
    size_t n_shortcuts;
    // The fields that need work after the last entry: singular messages, maps, required fields, and
    // those with a declared or implied default.
    const struct pb_step **late;
    size_t n_late;
    // By oneof of the writer: 1 + the index of the reader's oneof of that name, or 0. NULL if the
    // writer is the reader, or if either has no oneof.
    const uint32_t *same_oneof;
    // The number of the writer's oneofs, if the reader has moved a member out of one; otherwise 0.
    size_t n_split_oneofs;
    bool has_collections; // a field is a list or a map, even if the record has no entry for it
    struct pb_plan *same_reader, *next; // lists of pb_compile
};

struct pb_program {
    const struct pb_schema *writer;
    const struct pb_message *reader; // NULL: each record is read as the message that it names
    const struct pb_plan *root;      // with a reader, or for unframed records; otherwise NULL
    const struct pb_plan **by_id;    // without `root`: the plan of each of the writer's messages
    // The schema that declares the payloads of an Any, and their plans by id; NULL: not decoded.
    const struct pb_schema *payload_schema;
    const struct pb_plan **payloads;
    const struct fieldplan *fields;
    const int *slots; // for view_place_members of a message of `root`; may be NULL
    bool unframed, is_key, for_display, keeps_name;
    bool may_alter; // pb_field_may_alter holds for some field, or a copy may lack one
    struct schema_names needed, taken, copied; // as in struct decoding
    bool copies_record;
};

// Returns whether some values that are written as the field `from` are lost when read as `to`.
bool pb_field_may_alter(const struct pb_field *from, const struct pb_field *to);
// Returns whether decoding a valid message with `p` loses a value that the job takes.
bool pb_record_is_altered(const struct pb_program *program, const struct pb_plan *p,
                          struct bytes content);

// Stores the entries from `p` on in `values` while they have a shortcut. Returns where it stopped.
const uint8_t *pb_decode_fast(const struct pb_plan *plan, const uint8_t *p, const uint8_t *end,
                              struct value *values);

// These keep track of the oneofs of a message (pb_oneofs.c). `chosen` starts as zeros. It has
// 1 + the index of the member that is set for each of the reader's oneofs, and then room for
// n_split_oneofs.
//
// Notes that the record has an entry for the member `s`, which replaces an earlier member.
void pb_oneof_choose(const struct pb_plan *p, const struct pb_step *s, uint32_t *chosen,
                     struct value *values);
// Clears the other members of each oneof that is set, so that a row does not keep an earlier one.
// `unknown` has the entries of `content` that the reader does not declare.
void pb_oneofs_clear_others(const struct pb_plan *p, struct bytes content, struct bytes unknown,
                            uint32_t *chosen, struct value *values);

#endif
