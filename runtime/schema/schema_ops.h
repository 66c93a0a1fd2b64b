// SPDX-License-Identifier: Apache-2.0
//
// The interface that each kind of schema implements. Private to runtime/schema. The functions have
// the contracts of their counterparts in schema.h, and receive only schemas of their own kind.
#ifndef LEAT_SCHEMA_SCHEMA_OPS_H
#define LEAT_SCHEMA_SCHEMA_OPS_H

#include "runtime/schema/record_decoder.h"

struct schema_ops {
    // Parses `t`, which is already in the arena. *out points into a larger, kind-specific struct.
    int (*parse)(const struct schema_text *t, enum schema_strictness strictness, struct arena *a,
                 struct schema **out, struct err *e);
    int (*of_type)(const char *name, const struct type *t, struct buf *out, struct err *e);
    void (*print)(const struct schema *s, unsigned style, struct buf *out);
    int (*reads)(const struct schema *reader, const struct schema *writer,
                 enum schema_policy policy, struct findings *f, struct err *e);
    int (*write)(const struct schema *s, const struct value *v, const struct schema_writing *w,
                 struct buf *out, struct err *e);
    // Compiles a program that decodes values of `writer` with the options `how`. The program lives
    // in the arena. LEAT_ESCHEMA: no value of this writer can be read.
    int (*compile)(const struct schema *writer, const struct decoding *how, struct arena *a,
                   const void **program, struct err *e);
    // Decodes a payload, which has no schema id prefix. With a reader schema, the view points only
    // into that schema, `payload` and the arena, so it may outlive `program` and the writer schema.
    int (*scan)(const void *program, struct bytes payload, struct arena *a, struct view *v,
                struct err *e);
};

extern const struct schema_ops avro_ops, json_schema_ops, protobuf_ops;

const struct schema_ops *schema_ops_of(enum schema_kind kind);

#endif
