// SPDX-License-Identifier: Apache-2.0
//
// The lease of a process that replicates jobs or is a node; base/lease_step.h has its rules. The
// lease lapses by the monotonic clock alone. A thread that never touches a disk, `lease`, decides
// the rest. Any thread may call these functions, and only lease_stop and lease_free block.
//
// A single server has nobody to give way to, and uses its lease only to report a hanging disk.
//
// With --replicate, the contact that renews the lease is the session in each job's group; in a
// cluster it is Raft (cluster/lease_renewal.h). A process with a sick disk leaves each group that
// has a healthy member, without waiting for its replicas (control: sick_owner_stays), and a
// cluster's leader hands over.
//
// The thread looks at the running writes and syncs (base/disk_calls.h) every 100 ms. It times
// single calls, so a long step or a backup's pause is not a hanging disk. Reads are not timed. A
// call hangs after 10 s, or after the session timeout or four election timeouts if that is longer.
// The probation after a recovery is 2 s at first, and at most 5 minutes.
//
// The probe writes and syncs 256 KiB in a file without a name. One byte of it is also rewritten
// every 2 s, because a frozen file system can block a job in a store to a mapped page. A single
// server with the embedded broker has no probe, so an idle one notices a hang at its next write.
#ifndef LEAT_IO_LEASE_H
#define LEAT_IO_LEASE_H

#include "runtime/base/err.h"
#include "runtime/base/lease_step.h"

#define LEASE_FOREVER INT64_MAX

struct lease;

struct lease_config {
    const char *data_dir; // the directory for test writes, which outlives the lease, or NULL
    int64_t overdue_ms;   // how long one write or sync may take; at least LEASE_OVERDUE_MS applies
    bool ignores_full;    // whether the backend deals with a full disk itself
    bool ignores_errors;  // whether only a hang counts; it must be set without `data_dir`
    // Reports a new result of lease_disk or lease_is_expired, or is NULL. It must not wait for a
    // disk.
    void (*changed)(void *arg);
    void *arg;
};

// Creates a lease that is held until the first lease_renew says otherwise.
struct lease *lease_new(const struct lease_config *config);
int lease_start(struct lease *l, struct err *e) LEAT_CHECKED;
// Ends the threads, after which `changed` is not called. Both accept NULL.
void lease_stop(struct lease *l);
void lease_free(struct lease *l);

// Sets the end of the lease, as a time of clock_mono_ms(clock_system()).
void lease_renew(struct lease *l, int64_t until_ms);

// The following accept NULL, which stands for a lease that is always held, on a healthy disk.

// Returns whether the lease has neither lapsed nor expired. It is cheap enough for every request.
bool lease_is_held(const struct lease *l);
bool lease_is_expired(const struct lease *l);
enum disk_health lease_disk(const struct lease *l);
// Returns whether some write or sync has been in progress for half a second, and may be hanging.
bool lease_disk_is_slow(const struct lease *l);
// Returns a clause about a sick disk, such as "the disk is full", or else NULL.
const char *lease_disk_fault(enum disk_health health);

#endif
