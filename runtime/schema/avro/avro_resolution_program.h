// SPDX-License-Identifier: Apache-2.0
//
// Avro schema resolution, compiled to a program that decodes one writer schema into one reader
// schema. There is a step for each reachable pair of types, so recursive types produce cycles.
//
// A writer's type that the reader cannot read compiles to a step that skips the bytes and yields an
// error value (value_fault). A record fails only if the job accesses such a value.
#ifndef LEAT_SCHEMA_AVRO_AVRO_RESOLUTION_PROGRAM_H
#define LEAT_SCHEMA_AVRO_AVRO_RESOLUTION_PROGRAM_H

#include "runtime/schema/avro/avro.h"

enum avro_op {
    AVRO_OP_NULL,
    AVRO_OP_BOOLEAN,
    AVRO_OP_INTEGER,
    AVRO_OP_TIME, // an integer in the unit of `logical`, converted to milliseconds
    AVRO_OP_REAL, // any number, converted to a float
    AVRO_OP_TEXT,
    AVRO_OP_BYTES,
    AVRO_OP_LOGICAL, // bytes that are a decimal, uuid or duration, according to `logical`
    AVRO_OP_ENUM,
    AVRO_OP_RECORD,
    AVRO_OP_COLLECTION,
    AVRO_OP_UNION,
    AVRO_OP_BRANCH, // `element` reads a value, which is then tagged with its union branch
    AVRO_OP_FAULT,
};

struct avro_step;

// Field kinds that need no conversion and have a fast path in avro_decode.c.
enum avro_fast_path { AVRO_FAST_NONE, AVRO_FAST_STRING, AVRO_FAST_DOUBLE, AVRO_FAST_INTEGER };

// How one field of a record is decoded: read from the payload, taken from a default, or skipped.
struct avro_move {
    const struct avro_step *step; // NULL: the writer's field is skipped
    size_t to;                    // the field's index in the reader's record
    struct bytes fallback;        // the Avro-encoded default; BYTES_NULL: read the payload
    enum avro_fast_path fast_path;
    bool is_taken;   // the job reads the field's value (decoding.taken)
    bool is_copied;  // it copies the field whole (decoding.copied)
    bool is_renamed; // the default stands for a field that the writer has under a new name
};

struct avro_step {
    enum avro_op op;
    const struct avro *writer, *reader;
    struct bytes field;         // field name for messages; may be empty
    const struct avro *logical; // the type that gives the value's time unit or decimal scale
    int scale;                  // target scale of a decimal; -1: unchanged
    struct bytes origin;        // the reader's type name, which is attached to decoded values
    bool keeps_origin;          // a time gets `origin` even if it is a whole millisecond
    const char *fault;          // error message of AVRO_OP_FAULT
    const int *symbols;         // the reader's index for each writer symbol, or -1
    // The writer's fields in order, followed by defaults for the fields that the writer lacks.
    struct avro_move *moves;
    size_t n_moves;
    const struct bytes *tagged;        // the record's field names plus AVRO_TAG, or NULL
    bool has_gaps;                     // a reader's field is neither written nor defaulted
    const struct avro_step *element;   // the step for an array's items or a map's values
    const struct avro_step **branches; // the step for each branch of the writer's union
};

struct avro_program {
    const struct avro_step *root;
    const struct fieldplan *fields;
    const int *slots; // each top-level field's slot in the record view; may be NULL
    bool for_display;
    bool is_copied; // decoding.copies_record
    bool is_taken;  // the value has no fields, so the job reads all of it
    bool is_bytes;  // the whole writer schema has the type "bytes"
};

#endif
