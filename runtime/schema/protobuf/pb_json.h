// SPDX-License-Identifier: Apache-2.0
//
// Transcodes Protobuf's wire format to its canonical JSON mapping (ProtoJSON), for other programs.
// Unlike the form for display, it has lowerCamelCase names and 64-bit integers in strings, and only
// the messages of google.protobuf are special. Unknown fields are left out.
#ifndef LEAT_SCHEMA_PROTOBUF_PB_JSON_H
#define LEAT_SCHEMA_PROTOBUF_PB_JSON_H

#include "runtime/schema/schema.h"

// Appends the JSON of the schema's selected message. LEAT_ESCHEMA: the mapping has no form for it.
int pb_json_write(const struct schema *s, struct bytes message, struct arena *a, struct buf *out,
                  struct err *e) LEAT_CHECKED;

#endif
