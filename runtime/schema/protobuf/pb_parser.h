// SPDX-License-Identifier: Apache-2.0
//
// The steps from .proto text to a schema, and the schema_ops that work on whole files. Private to
// this directory.
//
// Without libprotobuf, the registry still serves its Protobuf schemas as text, but rejects new
// ones.
#ifndef LEAT_SCHEMA_PROTOBUF_PB_PARSER_H
#define LEAT_SCHEMA_PROTOBUF_PB_PARSER_H

#include "runtime/schema/protobuf/protobuf.h"

// --- pb_parser.c ---

// The output of libprotobuf, as serialized FileDescriptorProtos (see pb_parser_module.h).
struct pb_compiled {
    struct bytes source;
    struct bytes *linked; // the schema's own file is the last
    size_t n_linked;
    bool binary; // the text was a descriptor in base64
};

// LEAT_EINVAL: invalid schema; LEAT_EUNSUPPORTED: libprotobuf is missing.
int pb_parser_run(const struct schema_text *t, struct arena *a, struct pb_compiled *out,
                  struct err *e) LEAT_CHECKED;

// --- pb_builtin_files.c ---

// Returns the text of a built-in import that libprotobuf does not have, or BYTES_NULL.
struct bytes pb_builtin_text(const char *path, struct arena *a);

// --- pb_descriptors.c ---

// Sets the files and messages of `s`.
void pb_descriptors_build(const struct pb_compiled *c, struct arena *a, struct pb_schema *s);

// --- pb_canonical_form.c ---

void pb_print_file(const struct pb_compiled *c, bool normalized, struct buf *out);

// --- pb_field_tree.c ---

// Builds the tree of the selected message, whose type is already set.
void pb_field_tree(struct pb_schema *s, struct arena *a);
// Returns the field's type as a .proto file spells it, without a label: "map<string, shop.Item>".
const char *pb_type_text(const struct pb_field *f, struct arena *a);

// --- pb_compat.c and pb_schema_generate.c ---

int pb_reads(const struct schema *reader, const struct schema *writer, enum schema_policy policy,
             struct findings *f, struct err *e) LEAT_CHECKED;
int pb_of_type(const char *name, const struct type *t, struct buf *out, struct err *e) LEAT_CHECKED;

#endif
