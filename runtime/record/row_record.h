// SPDX-License-Identifier: Apache-2.0
//
// Converts a row of an application's outbox table to the record that a job reads. See row_record.c.
#ifndef LEAT_RECORD_ROW_RECORD_H
#define LEAT_RECORD_ROW_RECORD_H

#include "runtime/record/event.h"
#include "runtime/record/value.h"

struct row_record {
    struct bytes key;   // the aggregateid column; BYTES_NULL if the row has none
    struct bytes value; // a JSON object, unless the row contains invalid JSON
    struct header *headers;
    size_t n_headers;
};

enum row_fault { ROW_NOT_AN_OBJECT, ROW_NOT_TRANSACTIONAL };

// Returns the record's field name for a standard outbox column ("id" for "Id"), else NULL.
const char *row_record_column(const char *name);
// Converts `row`, an object of columns whose names may be in any case. The result points into the
// arena and into `row`.
void row_record_make(const struct value *row, struct arena *a, struct row_record *out);
// Like row_record_make, but the value is the payload's bytes. The column aggregatetype and those in
// `columns` become headers. A payload that is no string, as in a test, is written in format `f`.
void row_record_make_payload(const struct value *row, enum format f, const char *const *columns,
                             int n_columns, struct arena *a, struct row_record *out);
// Checks that the event's record has the shape that its source expects, and removes the header that
// tells the shape. Fails with LEAT_EDECODE, unless a user has supplied the value.
int row_record_check_shape(struct event *ev, bool payload_only, bool by_hand,
                           struct err *e) LEAT_CHECKED;
// Makes the record of a logical decoding message undecodable, so that the job parks it.
void row_record_reject(struct row_record *r, enum row_fault why, struct arena *a);
// Replaces the value with an undecodable placeholder that gives the original size.
void row_record_too_large(struct row_record *r, struct arena *a);
// Returns the size that such a placeholder gives, as in "70000000 bytes", or else BYTES_NULL.
struct bytes row_record_original_size(struct bytes value);
// Sets `e` to LEAT_EDECODE, naming the column that makes the row's value undecodable.
int row_record_explain(struct bytes value, struct err *e);

#endif
