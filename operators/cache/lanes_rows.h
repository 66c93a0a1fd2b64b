// SPDX-License-Identifier: Apache-2.0
//
// Writes and deletes the state rows of a buffer. Only lanes.c uses this; it describes the rows.
#ifndef LEAT_OPERATORS_CACHE_LANES_ROWS_H
#define LEAT_OPERATORS_CACHE_LANES_ROWS_H

#include "operators/cache/lanes.h"

enum row_flag { ROW_DONE = 1, ROW_OWN_KEY = 2 };

// Returns the first window whose rows are kept. Some of them are dead for all but a parked record.
int64_t lanes_alive_from(const struct lanes *b);
// Compares records in the order of their rows.
int lanes_record_cmp(const struct lane_record *a, const struct lane_record *b);

// Deletes some of the dead rows, and writes those of the changed records.
int lanes_write_rows(struct lanes *b, struct err *e) LEAT_CHECKED;

#endif
