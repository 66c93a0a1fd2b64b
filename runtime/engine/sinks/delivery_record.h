// SPDX-License-Identifier: Apache-2.0
//
// Serializes the record from which a request was rendered. It is the last line of the delivery's
// options: a colon and base64, which a reader of header lines skips. The bytes are:
//
//   version, format, raw format, flags      1 byte each
//   struct renderer_id                      3 x 4 bytes
//   timestamp - time, number of headers     zig-zag varints
//   the parts                               each a zig-zag length (-1: null) and the bytes
//
// A value that equals the delivery's body is not stored again.
#ifndef LEAT_ENGINE_SINKS_DELIVERY_RECORD_H
#define LEAT_ENGINE_SINKS_DELIVERY_RECORD_H

#include "runtime/engine/delivery.h"
#include "runtime/record/event.h"

struct operator;
struct plan;

// Hashes by which an operator is recognized in another version of the job.
struct renderer_id {
    uint32_t node;   // the operator with everything upstream
    uint32_t others; // the other operators of its sink
    uint32_t input;  // its input stream; 0 if one of the others reads that too
};

enum record_part {
    RECORD_KEY, // in FORMAT_STATE
    RECORD_KEY_RAW,
    RECORD_HEADERS, // as in a record batch
    RECORD_BINARY_FIELDS,
    RECORD_OLD,   // the old row, in FORMAT_STATE
    RECORD_VALUE, // the value as users see it, after any edit; null: the JSON of RECORD_STATE
    RECORD_TAGS,  // the type tags of the original value
    RECORD_STATE, // the original value in FORMAT_STATE, if a body and tags cannot restore it
    RECORD_PARTS
};

struct delivery_record {
    struct renderer_id renderer;
    enum format format;     // that of RECORD_VALUE
    enum format raw_format; // that of an unchanged record; otherwise FORMAT_STATE
    bool lacks_old;         // whether the event had an old row that the operator did not need
    int64_t timestamp_delta;
    int32_t n_headers;
    struct bytes parts[RECORD_PARTS];
};

// What an operator keeps to store its records. It starts as zeros.
struct record_writer {
    struct renderer_id renderer;
    bool reads_old, encodes;
    struct buf scratch;
};

struct renderer_id renderer_id_of(const struct plan *p, const struct plan_node *n);

void record_writer_init(struct record_writer *w, const struct plan *p, const struct plan_node *n);
// Appends the line for an event whose request has this body. Appends nothing below the feature
// level, or if the record cannot be serialized.
void record_writer_append(struct record_writer *w, const struct event *ev, struct bytes body,
                          struct arena *a, struct buf *options);
// Gives the delivery of an appended row a record with the event's headers, for its dead letter.
void delivery_record_add_headers(struct delivery *d, const struct event *ev, struct arena *a);
// Appends the line for a record.
void delivery_record_write(const struct delivery_record *r, struct bytes body, struct buf *scratch,
                           struct buf *options);
// Reads the record of a delivery; RECORD_VALUE is always set. Returns false if none is stored, and
// gives what is known then: the body as JSON.
bool delivery_record_read(const struct delivery *d, struct arena *a, struct delivery_record *out);
// Restores the event for an operator. `original` is RECORD_VALUE before any edit. The caller
// has set the event's position and time, and its key if the record is not stored.
int delivery_record_event(const struct delivery_record *r, struct bytes original,
                          const struct operator *o, struct event *ev, struct err *e) LEAT_CHECKED;

#endif
