// SPDX-License-Identifier: Apache-2.0
//
// A watchdog's view of the disk: the process's writes and syncs that are in progress, and the
// number of those that have failed. A call costs two atomic operations, and reads no clock. The
// observer measures how long it keeps seeing the same call.
#ifndef LEAT_BASE_DISK_CALLS_H
#define LEAT_BASE_DISK_CALLS_H

#include <stdint.h>

enum { DISK_CALLS_MAX = 256 }; // further simultaneous calls are not timed

// Returns the handle for disk_call_end. Neither function blocks or changes errno.
int disk_call_begin(void);
// Ends a call. `rc` is 0, LEAT_ENOSPC, or the code of another failure.
void disk_call_end(int call, int rc);

// What has happened since the observer's last look.
struct disk_observation {
    int64_t waited_ms; // the time for which the oldest call has been seen in progress
    bool was_full;     // whether a call has failed for lack of space
    bool has_failed;   // whether a call has failed for another reason
};

struct disk_observer {
    uint64_t seen[DISK_CALLS_MAX];
    int64_t waited_ms[DISK_CALLS_MAX];
    uint64_t n_full, n_failed;
};

// Prepares an observer, which ignores earlier failures.
void disk_observer_init(struct disk_observer *o);
struct disk_observation disk_observer_look(struct disk_observer *o, int64_t elapsed_ms);

#endif
