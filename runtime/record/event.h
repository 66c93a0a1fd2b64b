// SPDX-License-Identifier: Apache-2.0
//
// An event: a record on its way through a plan. Starts as what was read from a topic; operators
// hand changed copies to the next one. Everything it points to lives in the arena of the record
// being processed.
#ifndef LEAT_RECORD_EVENT_H
#define LEAT_RECORD_EVENT_H

#include "runtime/record/view.h"

struct debezium_change;

struct header {
    struct bytes name;
    struct bytes value; // may be BYTES_NULL
};

struct event {
    // Where the record came from. No operator changes these fields.
    struct bytes topic;
    int32_t partition;
    int64_t offset;
    int64_t timestamp; // the timestamp that the record has in its topic, ms
    struct bytes binary_fields; // the fields that are base64 (binary_fields.h), or BYTES_NULL
    // Operators may change the remaining fields.
    int64_t time;     // event time, ms
    struct value key; // MISSING when keyless; an array when composite
    // The bytes that the key is published as: the original ones while the key is unchanged; for a
    // changed row of a window they include the window's start. Otherwise BYTES_NULL.
    struct bytes key_raw;
    const struct header *headers;
    size_t n_headers;
    struct view view; // the value
    struct view *old; // the row before, downstream of changes(); else NULL
    // The change event that a source with format = "debezium" has read; else NULL. Only valid
    // until the record enters the plan.
    const struct debezium_change *change;
};

#endif
