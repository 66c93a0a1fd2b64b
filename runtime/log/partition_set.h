// SPDX-License-Identifier: Apache-2.0
//
// A fixed-size bitmap of open partitions, with which a waiting thread selects the partitions that
// wake it. It holds no pointers, so no unsubscribing is needed. If more than PARTITION_SET_BITS
// partitions have been opened they share bits, which can cause a spurious wake-up but never a
// missed one. A zeroed set is empty. Thread-safe.
#ifndef LEAT_LOG_PARTITION_SET_H
#define LEAT_LOG_PARTITION_SET_H

#include <stdatomic.h>
#include <stdint.h>

enum { PARTITION_SET_BITS = 1024, PARTITION_SET_WORDS = PARTITION_SET_BITS / 64 };

struct partition;

struct partition_set {
    _Atomic uint64_t words[PARTITION_SET_WORDS];
};

// Adds a partition, or all partitions if `p` is NULL.
void partition_set_add(struct partition_set *s, const struct partition *p);
bool partition_set_has(const struct partition_set *s, const struct partition *p);
bool partition_sets_intersect(const struct partition_set *a, const struct partition_set *b);
// Moves the contents of `from` to `to`, which is overwritten and must be private to the caller.
void partition_set_take(struct partition_set *from, struct partition_set *to);

#endif
