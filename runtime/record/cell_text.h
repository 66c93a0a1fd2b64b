// SPDX-License-Identifier: Apache-2.0
//
// The text of a value in a cell of a table, CSV or TSV. Commands and routes all use it, so that a
// cell reads the same however it was fetched.
#ifndef LEAT_RECORD_CELL_TEXT_H
#define LEAT_RECORD_CELL_TEXT_H

#include "runtime/record/value.h"

// Appends nothing for null, a string without quotes or escapes, a blob as base64, and any other
// value as JSON. Fails for a number that is not finite.
int cell_text_append(const struct value *v, struct buf *out, struct err *e) LEAT_CHECKED;

#endif
