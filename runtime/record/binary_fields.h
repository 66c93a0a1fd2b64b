// SPDX-License-Identifier: Apache-2.0
//
// Binary data that arrives as base64, such as a PostgreSQL bytea in a captured row.
//
// Such a field is a typed token (passthrough_token.h). Expressions, Lua, JSON and text columns see
// the base64 string. A destination for bytes, such as a blob column or an Avro bytes field, calls
// binary_unwrap and gets the bytes.
//
// JSON cannot mark a string as binary, so the source lists those fields in BINARY_FIELDS_HEADER.
//
// The mark is lost in the key of ctx.db.TABLE:get, and in a field that passes through another Lua
// function, so those need unbase64. The warning base64-in-blob checks every write through ctx.db.
// Otherwise it checks the first 1,000 records after a start, and only the column of the field's
// name.
#ifndef LEAT_RECORD_BINARY_FIELDS_H
#define LEAT_RECORD_BINARY_FIELDS_H

#include "runtime/record/event.h"

// The value is a JSON array of field names. The empty name stands for a key of a single column.
// An item may be an array of further names: those fields are decimals that arrive as strings. An
// item {"times": [NAME, ...]} lists such times.
#define BINARY_FIELDS_HEADER "leat.binary"

bool binary_is_marked(const struct value *v);
// Replaces a marked value with its VALUE_BYTES. Returns false, and changes nothing, for other
// values and for a string that is not base64.
bool binary_unwrap(struct value *v, struct arena *a);
// Like value_cmp, but a marked value is ordered by its bytes. A string that is compared with one is
// taken for base64 too. A captured time is ordered by its value.
int binary_cmp(const struct value *a, const struct value *b, int *cmp, struct err *e) LEAT_CHECKED;

bool captured_is_time(const struct value *v);
// Returns `v` for a comparison with the time `other`, in milliseconds: as a number too, if it is a
// string such as "2026-01-31" or "infinity". Both values must be decoded.
struct value captured_time_operand(struct value v, const struct value *other);
// Replaces a decimal or a time that has arrived as a string with that string, for a destination
// that takes the original form. Returns false, and changes nothing, for other values.
bool captured_unwrap(struct value *v);
// Does the same only for a time, and gives one in UTC six fractional digits, so that the strings
// sort by value.
bool captured_time_as_sorted_text(struct value *v, struct arena *a);

// Removes BINARY_FIELDS_HEADER from the event, and stores its value in ev->binary_fields.
void binary_fields_take_header(struct event *ev);
// Tests whether `names`, the header's value, lists the field as binary.
bool binary_fields_has(struct bytes names, struct bytes field, struct arena *a);
// Marks the strings in the listed fields of `object`, also inside arrays. If `object` is a scalar,
// it is taken for a key. `names` is the header's value, or BYTES_NULL.
void binary_fields_mark(struct bytes names, struct value *object, struct arena *a);
// Does the same for a record that was just scanned. Its original bytes are unchanged.
void binary_fields_mark_view(struct bytes names, struct view *v);

#endif
