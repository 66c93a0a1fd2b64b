// SPDX-License-Identifier: Apache-2.0
//
// Human-readable JSON encoding of a schema's values. The output can be written back and yields the
// same value. For a JSON Schema it is the JSON itself; for Avro:
//
//   timestamp      "2026-03-05T12:00:00.000Z", with 6 or 9 decimals for micro- or nanoseconds;
//                  a local one has no Z. Milliseconds since 1970 are accepted too
//   date, time     "2026-03-05", "12:00:00.000". Milliseconds are accepted too
//   decimal        "12.50". A number is accepted too, and read exactly
//   bytes, fixed   a string if they are printable UTF-8, else {"base64": "AAE="}
//   float, double  the shortest number that round-trips, or "NaN", "Infinity", "-Infinity"
//   union          the bare value, which takes the first matching branch. With several scalar
//                  branches, a time is in milliseconds and bytes are always base64
//
// For Protobuf it is the proto3 JSON mapping, with the file's field names and with 64-bit integers
// as numbers.
//
// A json_encoding is immutable and lives in the arena in which it was created.
//
// An Avro decimal of more than 38 digits and an infinite float are printed, but rejected as input.
#ifndef LEAT_SCHEMA_JSON_ENCODING_H
#define LEAT_SCHEMA_JSON_ENCODING_H

#include "runtime/schema/schema.h"

struct json_encoding;

// Creates the encoding for a schema. Returns the errors of schema_parse.
int json_encoding_make(const struct schema_text *t, struct arena *a,
                       const struct json_encoding **out, struct err *e) LEAT_CHECKED;
// Like json_encoding_make, for a parsed schema that outlives the encoding. Of Protobuf, it
// writes the selected message. With `unframed`, it also shows that message, without indexes.
int json_encoding_of(const struct schema *schema, bool unframed, struct arena *a,
                     const struct json_encoding **out, struct err *e) LEAT_CHECKED;
const struct field_tree *json_encoding_fields(const struct json_encoding *s);
// Appends what precedes a value that has this encoding: the framing with the id, or nothing.
void json_encoding_put_prefix(const struct json_encoding *s, int32_t id, struct buf *out);
// Returns the full name of the Protobuf message in a payload; NULL if there is none.
const char *json_encoding_message(const struct json_encoding *s, struct bytes payload);
// Returns whether the bytes are a JSON object, which a user may give for an unframed message.
bool json_encoding_is_object(struct bytes b, struct arena *a);

// Appends the JSON for a payload without its schema id, but with any message indexes. LEAT_EDECODE:
// the bytes are invalid for the schema. A JSON payload is not validated against its schema.
int json_encoding_show(const struct json_encoding *s, struct bytes payload, struct arena *a,
                       struct buf *out, struct err *e) LEAT_CHECKED;
// Does the same, but returns the value that json_encoding_show would write.
int json_encoding_decode(const struct json_encoding *s, struct bytes payload, struct arena *a,
                         struct value *out, struct err *e) LEAT_CHECKED;
// Serializes a value given in this encoding; otherwise like schema_write.
int json_encoding_write(const struct json_encoding *s, const struct value *v,
                        const struct schema_writing *w, struct buf *out,
                        struct err *e) LEAT_CHECKED;

// Replaces `*s` by an encoding that shows a Protobuf Any as "@type" and the fields of its payload.
int json_encoding_unpack_any(const struct json_encoding **s, struct arena *a,
                             struct err *e) LEAT_CHECKED;

#endif
