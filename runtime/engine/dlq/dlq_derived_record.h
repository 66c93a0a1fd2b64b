// SPDX-License-Identifier: Apache-2.0
//
// Serializes the key and headers of a failed (parked) record that the job produced itself, such as
// a window's result. The record's value is stored separately, as JSON.
//
// The column record_key of the parked row has the event's key in FORMAT_STATE. If the event needs
// more than its key and JSON value, the column has an object with these fields:
//
//   key       the event's key
//   row       key_raw: the changed row of a window is named by more than its key (event.h)
//   headers   a list of names and values in turn
//   value     the value itself, if its JSON reads back as something else: bytes, typed tokens,
//             decimals and cleared fields
#ifndef LEAT_ENGINE_DLQ_DLQ_DERIVED_RECORD_H
#define LEAT_ENGINE_DLQ_DLQ_DERIVED_RECORD_H

#include "runtime/record/event.h"

// Serializes the event for the column record_key; `json` is its value. The result may be empty.
int derived_record_write(const struct event *ev, struct bytes json, struct buf *out,
                         struct err *e) LEAT_CHECKED;
// Reads a record_key into the event's key and headers. *value is MISSING if none was stored.
int derived_record_read(struct bytes raw, struct arena *a, struct event *ev, struct value *value,
                        struct err *e) LEAT_CHECKED;

#endif
