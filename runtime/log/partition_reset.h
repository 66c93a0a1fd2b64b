// SPDX-License-Identifier: Apache-2.0
//
// Resetting a replica: a follower discards its log and copies the leader's from the start. This is
// needed if its log ends below the leader's start or below partition_rewritten_below, or if it is
// damaged. A reset discards acknowledged records, so the node must not be in the in-sync set.
//
// The leader describes its log start in a "reset point": a versioned, checksummed string of bytes
// with the offset at which copying begins, the offset below which batches may have been rewritten,
// and the leader epochs and producer state before the first batch. Both functions wait for the
// disk.
#ifndef LEAT_LOG_PARTITION_RESET_H
#define LEAT_LOG_PARTITION_RESET_H

#include "runtime/log/partition.h"

// Appends the leader's reset point to `out`, and sets *from to the offset at which the follower's
// log will end after the reset. That is the base offset of the batch that contains the log start,
// so it is below the start if DeleteRecords has split a batch. Hold the cleaner first.
int partition_reset_point(struct partition *p, struct buf *out, int64_t *from,
                          struct err *e) LEAT_CHECKED;

// Durably replaces a follower's log with an empty one that begins at the reset point. The partition
// stays open and becomes READY; concurrent readers get LEAT_ERANGE. If it was not READY, or may
// have records that the leader lacks, its files are moved to a new directory in
// partition_config.damaged_dir instead of being deleted. After a crash, opening finds either the
// old log or the new one. LEAT_ECORRUPT: `point` is invalid, and nothing has changed.
int partition_reset(struct partition *p, struct bytes point, struct err *e) LEAT_CHECKED;

#endif
