// SPDX-License-Identifier: Apache-2.0
//
// Keeps bytes intact on their way through a json column to a Protobuf output.
//
// The encoder writes a string to a `bytes` field as it is. But a json column stores bytes as base64
// and has no types, so its strings are typed tokens (passthrough_token.h), which the encoder
// decodes for a `bytes` field. Everything else sees the plain string.
#ifndef LEAT_SCHEMA_PROTOBUF_PB_STORED_JSON_H
#define LEAT_SCHEMA_PROTOBUF_PB_STORED_JSON_H

#include "runtime/schema/schema.h"

// Returns whether `s` is a Protobuf schema with a `bytes` field in any message.
bool pb_has_bytes(const struct schema *s);
// Marks the strings of a json column's value, at any depth.
void pb_stored_json_mark(struct value *v, struct arena *a);
bool pb_stored_json_is_marked(const struct value *v);

#endif
