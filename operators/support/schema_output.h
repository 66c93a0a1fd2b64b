// SPDX-License-Identifier: Apache-2.0
//
// Serializes the values and keys that `to` publishes with a subject or a .proto file, and checks
// their settings at load time.
#ifndef LEAT_OPERATORS_SUPPORT_SCHEMA_OUTPUT_H
#define LEAT_OPERATORS_SUPPORT_SCHEMA_OUTPUT_H

#include "operators/operators.h"

// Serializes a non-nil value. An unchanged record keeps its own bytes, if its schema is one of the
// subject's. Others are written into `room`. Errors: LEAT_ESCHEMA, LEAT_ENUMBER.
int schema_output_value(struct operator *o, const struct event *ev, struct buf *room,
                        struct bytes *out, struct err *e) LEAT_CHECKED;
// Serializes a non-nil key with the key schema, in place; the bytes are in the record's arena. If
// the schema is a record type, the key's parts become its fields.
int schema_output_key(struct operator *o, struct value *key, struct err *e) LEAT_CHECKED;
// Resolves the format and the subject of a `to`, and rejects contradictory settings.
int schema_output_check(struct plan *p, struct plan_node *n, struct err *e) LEAT_CHECKED;
// Warns if a time is passed to a field whose unit is coarser.
void schema_output_lint(struct plan *p, const struct plan_node *n);

#endif
