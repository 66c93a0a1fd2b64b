// SPDX-License-Identifier: Apache-2.0
//
// The offsets that restored topics assign for a second time. A record at such an offset is not the
// one that was lost, so the ids of its deliveries include a random number of that restore.
//
// The stored text has a line for each restore and topic, the oldest restore first:
//
//   NONCE TOPIC END END ...     the end of each partition in the backup; 0 for further partitions
//   0 TOPIC                     a job writes the topic, and may publish the lost records again
#ifndef LEAT_ENGINE_RESTORE_REUSED_OFFSETS_H
#define LEAT_ENGINE_RESTORE_REUSED_OFFSETS_H

#include "runtime/base/arena.h"

// One line, in a list that has the newest restore first.
struct reused_offsets {
    uint64_t nonce;
    int64_t *ends;
    int32_t n_ends;
    const struct reused_offsets *earlier;
};

// Returns the lines of one topic, or NULL.
const struct reused_offsets *reused_offsets_parse(struct bytes text, struct bytes topic,
                                                  struct arena *a);
// Returns the nonce of the last restore before the record was written, or 0.
uint64_t reused_offsets_nonce(const struct reused_offsets *r, int32_t partition, int64_t offset);

#endif
