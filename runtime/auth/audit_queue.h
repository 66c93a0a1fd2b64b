// SPDX-License-Identifier: Apache-2.0
//
// A bounded multi-producer, single-consumer queue of audit records, which coalesces repetitions.
//
// Denied requests and failed logins are "refusals". Strangers can cause them at any rate, so equal
// ones (the same principal, address, operation and resource) share a window of one minute:
//
//   state       an equal refusal             the minute has passed
//   no window   queues a record, opens one   -
//   open        is counted                   count 0: closes the window
//                                            otherwise: queues a record with the count, reopens
//
// A caller with AUDIT_NAMES_MAX open windows has its further refusals coalesced without their
// resource. Refusals never fill the queue, so they cannot displace changes. An event that finds no
// room is counted, and the count is queued as a record of its own.
#ifndef LEAT_AUTH_AUDIT_QUEUE_H
#define LEAT_AUTH_AUDIT_QUEUE_H

#include "runtime/auth/audit.h"
#include "runtime/base/clock.h"
#include "runtime/base/thread_wakeup.h"

enum {
    // Limit AUDIT_QUEUE_MAX (Security, count): Audit records that wait to be written. Beyond this,
    // even the records of changes are lost.
    AUDIT_QUEUE_MAX = 10000,
    // Limit AUDIT_REFUSALS_MAX (Security, count): Waiting audit records beyond which the records of
    // failed logins and denied requests are lost.
    AUDIT_REFUSALS_MAX = 5000,
    AUDIT_WINDOW_MS = 60000,
    // Limit AUDIT_NAMES_MAX (Security, count): Different resources per caller and minute that the
    // audit log names in denials, and 500 for all callers together. Further denials are recorded
    // with the principal and the operation only.
    AUDIT_NAMES_MAX = 100,
    // Limit AUDIT_WINDOWS_MAX (Security, count): Different failed logins and denials per minute
    // that the audit log records. Further ones are only counted, in a record with the verdict
    // `lost`.
    AUDIT_WINDOWS_MAX = 1000,
};

// A record in the queue. `json` is valid until the record is removed.
struct audit_entry {
    int64_t time_ms;
    bool is_change;
    struct bytes json;
};

struct audit *audit_new(struct clock *clock);
void audit_free(struct audit *a); // NULL is fine

// Queues a copy of a record from another node's queue, within the same limits as this node's own.
void audit_add(struct audit *a, const struct audit_entry *entry);

// Returns the consumer's event, which is signaled when a record enters the empty queue.
struct wakeup *audit_wakeup(struct audit *a);
// Closes the windows that have expired, and returns up to `max` of the oldest records, which stay
// in the queue. Only the consumer calls this and the following functions.
size_t audit_peek(struct audit *a, struct audit_entry *out, size_t max);
// Removes the `n` oldest records, which have been written.
void audit_remove(struct audit *a, size_t n);
// Queues the counts of all open windows and of lost events, for a shutdown.
void audit_close_windows(struct audit *a);
// Returns whether all records have been written. Any thread may ask.
bool audit_is_drained(struct audit *a);
// Returns how many events have been lost since the start.
int64_t audit_lost(struct audit *a);

#endif
