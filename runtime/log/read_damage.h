// SPDX-License-Identifier: Apache-2.0
//
// Read repair: damage that a read of an open partition meets is recorded in the partition.
//
// A replica becomes READ_ONLY, so that the cluster replaces it. Its reads also verify each batch's
// checksum, and end before a damaged batch. Any other partition is the only copy, and stays
// writable; the scrubber collects its findings.
//
// Only the framing and the checksum of a batch count: records that are malformed under a right
// checksum are the same in every copy.
//
// A job, a Fetch, a search, the cleaner or the scrubber may meet the damage. It does not count if a
// truncation, reset or compaction has changed the files meanwhile.
#ifndef LEAT_LOG_READ_DAMAGE_H
#define LEAT_LOG_READ_DAMAGE_H

#include "runtime/log/partition.h"

// Returns the first readable offset at or after `offset`, or the partition's end. A read that fails
// for a reason other than damage also ends the search. May block on the disk.
int64_t partition_past_damage(struct partition *p, int64_t offset);
bool partition_is_replica(const struct partition *p);
// Returns whether a read has found damage since the last call, and sets the base offset of the
// segment. It is always false for a replica.
bool partition_take_damage(struct partition *p, int64_t *base_offset);
// Returns whether this replica was found to be damaged so recently that a handover may be under
// way, after which the same read succeeds on another node.
bool partition_expects_repair(const struct partition *p);

#endif
