// SPDX-License-Identifier: Apache-2.0
//
// Serializes the values that `to` publishes and `http` sends.
#ifndef LEAT_OPERATORS_SUPPORT_VALUE_OUTPUT_H
#define LEAT_OPERATORS_SUPPORT_VALUE_OUTPUT_H

#include "operators/operators.h"

// Serializes the event's value with the node's schema. Without a `format`, an unchanged record
// keeps its bytes, and others become JSON. A tombstone gives BYTES_NULL. *value may be in `room`.
int value_output(struct operator *o, struct event *ev, const enum format *format, struct buf *room,
                 struct bytes *value, struct err *e) LEAT_CHECKED;
// Checks the type of the node's input against its schema.
int value_output_check_types(struct plan *p, const struct plan_node *n, struct err *e) LEAT_CHECKED;

#endif
