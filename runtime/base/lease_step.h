// SPDX-License-Identifier: Apache-2.0
//
// The lease under which a process owns jobs or serves as a node, as a state machine without I/O. It
// has two conditions. The first is that the backend keeps renewing it:
//
//   term        lasts                                     requests     jobs
//   held        until the last renewal runs out           are served   run
//   lapsed      LEASE_GRACE_MS, unless it is renewed      wait         run
//   expired     until it is renewed                       are refused  stop
//
// The second is that the disk makes progress:
//
//   disk        begins when                               ends when
//   HANGING     one write or sync has taken `overdue_ms`  that call returns
//   FAILING     a write or sync fails                     none has failed for LEASE_QUIET_MS, and
//   FULL        writes lack space for LEASE_FULL_MS       a probe has succeeded
//   RECOVERING  one of these three ends                   the probation is over
//
// In the first three states the process forfeits what it owns, if there is a healthy successor.
// While it recovers, it is nobody's successor. The probation doubles with each relapse, so two bad
// disks pass a job back and forth ever more rarely.
//
// The machine counts only the time that it is given. The caller leaves out the time for which the
// whole process has not run, so a pause is never taken for a hanging disk.
#ifndef LEAT_BASE_LEASE_STEP_H
#define LEAT_BASE_LEASE_STEP_H

#include "runtime/base/disk_calls.h"

enum {
    LEASE_GRACE_MS = 5000,
    LEASE_OVERDUE_MS = 10000, // the least `overdue_ms`
    LEASE_FULL_MS = 3000,     // time for whatever has filled the disk to fail, and free its space
    LEASE_QUIET_MS = 6000,    // more than the first pauses between a job's attempts
    LEASE_PROBE_MS = 1000,
    LEASE_PROBATION_MS = 2000,
    LEASE_PROBATION_MS_MAX = 5 * 60 * 1000,
    LEASE_FORGIVE_MS = 10 * 60 * 1000, // the healthy time after which earlier faults do not count
};

enum disk_health { DISK_HEALTHY, DISK_RECOVERING, DISK_FULL, DISK_FAILING, DISK_HANGING };

static inline bool disk_is_sick(enum disk_health health)
{
    return health > DISK_RECOVERING;
}

struct lease_facts {
    int64_t elapsed_ms; // the time since the last step
    bool is_lapsed;     // whether the last renewal has run out
    struct disk_observation disk;
    bool has_probed; // whether a probe has succeeded since the last step
};

// Set `overdue_ms`, and zero the rest.
struct lease_machine {
    int64_t overdue_ms;
    enum disk_health disk;
    bool is_expired;

    int64_t now_ms, lapsed_ms;
    int64_t changed_ms;   // the time at which `disk` got its value
    int64_t probation_ms; // the length of the current or the last probation, or 0
    struct lease_errors { // the current series of failed writes
        bool is_open, is_hard, is_probed;
        int64_t first_ms, last_ms, probe_ms;
    } errors;
};

// Advances the machine. Returns whether to probe the disk with a write.
bool lease_step(struct lease_machine *m, const struct lease_facts *f);

#endif
