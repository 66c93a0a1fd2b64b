// SPDX-License-Identifier: Apache-2.0
//
// One row of an application's outbox table as the record a job reads. Essay in row_record.c.
#ifndef LEAT_RECORD_ROW_RECORD_H
#define LEAT_RECORD_ROW_RECORD_H

#include "runtime/record/event.h"
#include "runtime/record/value.h"

struct row_record {
    struct bytes key;   // BYTES_NULL: no aggregateid
    struct bytes value; // a JSON object, unless the row holds something that is no JSON
    struct header *headers;
    size_t n_headers;
};

// The name by which a record has this column, if every outbox has it: Id is id. Else NULL.
const char *row_record_column(const char *name);
// `row`: an object, columns by name, in any case. What is handed out lives in the arena and in the
// row.
void row_record_make(const struct value *row, struct arena *a, struct row_record *out);
// Replaces the value by one that cannot be decoded and says how large it was.
void row_record_too_large(struct row_record *r, struct arena *a);
// Why the value of such a record cannot be decoded: LEAT_EDECODE, with the column.
int row_record_explain(struct bytes value, struct err *e);

#endif
