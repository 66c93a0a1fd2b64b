// SPDX-License-Identifier: Apache-2.0
//
// Rate limiting for the scrub of one directory, without I/O. The applier or the shipper, whichever
// has the directory, reads it in steps of SCRUB_STEP_PAGES. On request, a new pass starts at once
// and makes no pauses.
//
// The scrub reads 1 MiB each second, and pauses for 10 s after a pass, so a pass over 1 GiB takes
// 17 minutes. A standby bypasses the page cache. An owner cannot, since closing a descriptor of its
// own would drop SQLite's locks. `leat verify` and `leat backup` request a pass by POST /v1/scrub.
#ifndef LEAT_REPLICATION_SCRUB_SCHEDULE_H
#define LEAT_REPLICATION_SCRUB_SCHEDULE_H

#include <pthread.h>
#include <stdint.h>

#include "runtime/base/err.h"

// The requests for a pass, which outlive a change of the role. Any thread may use them.
struct scrub_requests {
    pthread_mutex_t lock;
    int64_t made, answered;
    struct err answer; // the result of the last request that was answered
};

void scrub_requests_init(struct scrub_requests *q);
void scrub_requests_deinit(struct scrub_requests *q);
void scrub_requests_add(struct scrub_requests *q);
// Answers the open requests, if there are any, with an error.
void scrub_requests_fail(struct scrub_requests *q, int code, const char *text);
// Returns LEAT_EAGAIN while a request is open, and otherwise the last answer.
int scrub_requests_result(struct scrub_requests *q, struct err *e) LEAT_CHECKED;

struct scrub_schedule {
    struct scrub_requests *requests; // may be NULL
    int64_t due_ms;                  // the time of the next step, or -1 before the first question
    int64_t serves;                  // the newest request that the current pass answers, or 0
    bool is_in_pass;
};

struct scrub_schedule scrub_schedule_new(struct scrub_requests *requests);
// Returns the time of the next step. The first pass starts SCRUB_PASS_MS after the first call.
int64_t scrub_schedule_due(struct scrub_schedule *s, int64_t now_ms);
// Begins a step, and returns whether it is the first of a pass.
bool scrub_schedule_begin(struct scrub_schedule *s);
// Ends a step that has found no damage.
void scrub_schedule_end(struct scrub_schedule *s, bool ends_pass, int64_t now_ms);

#endif
