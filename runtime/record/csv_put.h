// SPDX-License-Identifier: Apache-2.0
//
// Writing CSV (RFC 4180).
#ifndef LEAT_RECORD_CSV_PUT_H
#define LEAT_RECORD_CSV_PUT_H

#include "runtime/base/buf.h"

// Appends one cell. It stands in quotes if the format needs them, or if `quoted` is set.
void csv_put_cell(struct buf *out, struct bytes text, bool quoted);

#endif
