// SPDX-License-Identifier: Apache-2.0
//
// The decisions of retention about the oldest segment that a job has not read, without I/O.
//
//   limit of the age   the segment                    free disk space     verdict
//   the default        has expired                    below the floor     RETENTION_GIVES_UP
//   the default        has expired                    below 3 floors      RETENTION_NEARS_FLOOR
//   chosen             has half of that age           any                 RETENTION_NEARS_AGE
//   any                is followed by half of         any                 RETENTION_NEARS_SIZE
//                      retention.bytes
//   the default        has expired                    more                RETENTION_WAITS
//   otherwise                                                             RETENTION_SAFE
//
// The first row that fits applies. A limit that the user has chosen never waits.
#ifndef LEAT_BROKER_STORAGE_RETENTION_STEP_H
#define LEAT_BROKER_STORAGE_RETENTION_STEP_H

#include "runtime/log/partition.h"

enum retention_verdict { // the least urgent first
    RETENTION_SAFE,
    RETENTION_WAITS,
    RETENTION_NEARS_SIZE,
    RETENTION_NEARS_AGE,
    RETENTION_NEARS_FLOOR,
    RETENTION_GIVES_UP,
};

struct retention_space {
    int64_t free, floor; // in bytes; both are 0 if the free space is unknown
};

struct retention_decision {
    enum retention_verdict verdict;
    bool is_overdue; // the segment has expired, and only a job can keep it
    int64_t left;    // before the deletion: ms for RETENTION_NEARS_AGE, and otherwise bytes
    int64_t safe_ms; // for RETENTION_SAFE: how long time alone will not change that
};

// Returns the floor of free space for log.retention.min.free.bytes and the size of the disk.
int64_t retention_floor(int64_t setting, int64_t disk_bytes);
struct retention_decision retention_step(const struct retention_outlook *segment,
                                         struct retention_space space);

#endif
