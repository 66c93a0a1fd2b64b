// SPDX-License-Identifier: Apache-2.0
//
// A stored summary of the kinds of keys (key_kinds.h) in the rows of a join's buffer, so that a
// start need not read those rows. It consists of these numbers in the job file:
//
//   key-kinds-<side>-<part>:<id>   the set of kinds; it may have more than the rows do
//   key-kinds-to:<id>              the buffer's next sequence number when the sets were complete
//
// An older release adds records without updating the summary. The sequence number reveals that,
// and the rows are then read once.
#ifndef LEAT_OPERATORS_CACHE_STORED_KINDS_H
#define LEAT_OPERATORS_CACHE_STORED_KINDS_H

#include "operators/cache/lanes.h"

// What has been written since the buffer was loaded. A zeroed struct has nothing.
struct stored_kinds {
    uint64_t sets[SIDES][LANES_PARTS_MAX];
    int64_t next_seq;
};

// Adds the kinds of the keys in `rows` to `sets`. Call lanes_know first.
int stored_kinds_load(struct lanes *rows, uint64_t sets[SIDES][LANES_PARTS_MAX],
                      struct err *e) LEAT_CHECKED;
// Writes what differs from `stored`. Call it before each commit while the buffer has rows.
int stored_kinds_write(struct stored_kinds *stored, struct lanes *rows,
                       uint64_t sets[SIDES][LANES_PARTS_MAX], struct err *e) LEAT_CHECKED;

#endif
