// SPDX-License-Identifier: Apache-2.0
//
// A CSV writer (RFC 4180).
#ifndef LEAT_RECORD_CSV_PUT_H
#define LEAT_RECORD_CSV_PUT_H

#include "runtime/base/buf.h"

// A row of one empty cell would be a blank line, which many readers skip. So a null is quoted
// there, and the writer reports that.
#define CSV_LONE_NULL_WARNING                                                                      \
    "in CSV with one column, a null is written as \"\", like an empty string: add a column, or "   \
    "use NDJSON"

// Appends one cell, quoted if the format requires it or if `quoted` is set.
void csv_put_cell(struct buf *out, struct bytes text, bool quoted);

#endif
