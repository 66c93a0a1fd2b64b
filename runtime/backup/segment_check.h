// SPDX-License-Identifier: Apache-2.0
//
// Streaming verification of a segment's batches: their checksums, and the order of their offsets
// and leader epochs. It is given the very bytes that a backup stores, and does no I/O.
//
// A killed server may leave an incomplete last batch beyond the recovery point, which is accepted.
// Any other fault counts as damage, although a power cut can leave it there too: a restored server
// would truncate the segment at that batch, and the records after it may have been acknowledged.
#ifndef LEAT_BACKUP_SEGMENT_CHECK_H
#define LEAT_BACKUP_SEGMENT_CHECK_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"

// Set `offset` to the segment's base offset, and leave the rest zeroed.
struct segment_check {
    int64_t offset, pos; // the base offset and the file position of the next batch
    int32_t epoch;       // the leader epoch of the previous batch
    struct buf rest;     // the bytes from `pos` on, which are less than a batch
    struct err fault;    // the first fault, which ends the check
};

// Checks the next bytes of the segment.
void segment_check_add(struct segment_check *c, struct bytes more);
// Frees the check, and returns LEAT_ECORRUPT if it has found damage. The segment may end within a
// batch that begins at or after `durable_pos`.
int segment_check_end(struct segment_check *c, int64_t durable_pos, struct err *e) LEAT_CHECKED;

#endif
