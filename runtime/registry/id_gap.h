// SPDX-License-Identifier: Apache-2.0
//
// A gap in the sequence of schema ids, after a restore or the forced recovery of a cluster. Ids may
// have been assigned that the surviving log lacks, and clients cache schemas by id. The first new
// id after a recovery therefore skips the gap, and is written atomically with a record of that.
#ifndef LEAT_REGISTRY_ID_GAP_H
#define LEAT_REGISTRY_ID_GAP_H

#include <stdint.h>

struct registry;

struct id_gap {
    int64_t recovered_ms; // the time of the recovery, which identifies it; 0 if there was none
    int64_t size;         // the number of ids to skip
};

// Returns the gap after a restore, which is identified by its second. The size depends on the time,
// so that two restores of one backup assign different ids.
static inline struct id_gap id_gap_of_restore(int64_t restored_ms)
{
    enum { SIZE_MIN = 10 * 1000, SPREAD = 90 * 1000 };

    return (struct id_gap){restored_ms - restored_ms % 1000, SIZE_MIN + restored_ms % SPREAD};
}

// Makes the next new id skip the gap, unless the log says that one has done so for this recovery.
void registry_set_id_gap(struct registry *r, struct id_gap gap);

#endif
