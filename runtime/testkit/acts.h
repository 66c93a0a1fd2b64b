// SPDX-License-Identifier: Apache-2.0
//
// Record and replay of a test's actions on a job: the list is recorded while the test runs, and can
// be replayed any number of times, also with variations (chaos.h).
#ifndef LEAT_TESTKIT_ACTS_H
#define LEAT_TESTKIT_ACTS_H

#include "runtime/testkit/driver.h"

enum act_kind {
    ACT_SEND,
    ACT_BATCH_BEGIN,
    ACT_BATCH_END,
    ACT_RUN,
    ACT_ADVANCE,
    ACT_RESTART,
    ACT_UPGRADE,
    ACT_SWITCH,  // switches to another version, or rolls back if `to` has no plan
    ACT_DECIDE,  // retries or skips parked records
    ACT_OBSERVE, // the test makes an assertion; actions are never reordered across it
    // The following kinds occur only in the variations of a test that chaos.h generates.
    ACT_CLOCK,  // sets the clock to `ms` without running the job
    ACT_COMING, // marks a partition as having records in flight, so it does not count as idle
    ACT_CAME,   // ends an ACT_COMING: the partition may become idle again
};

// A retry or skip of the parked records that meet all the conditions below. Without an id or an
// offset, it selects only failed records, not blocked ones.
struct act_decision {
    enum render_scope render;
    enum decision_kind kind;
    struct bytes value;      // the edited value to apply first; BYTES_NULL: no edit
    int64_t id, offset;      // the parked record's id and offset; id 0 and offset -1 match any
    struct bytes key, topic; // the key and topic to match; BYTES_NULL matches any
    const char *class;       // the error class to match; NULL matches any
};

// One action of a test. The caller owns its bytes and strings, which must outlive the list.
struct act {
    enum act_kind kind;
    int line;                    // the act's line in the test's file
    const char *topic;           // the topic of ACT_SEND, ACT_COMING and ACT_CAME
    struct driver_record record; // the record to send; ACT_COMING and ACT_CAME use its partition
    int64_t ms;      // the clock time for ACT_SEND and ACT_CLOCK; the duration for ACT_ADVANCE
    bool idempotent; // the record is a command with an idempotency key, which may be sent twice
    bool quiet;      // the job does not run after this send
    struct driver_version to;            // the target version of an upgrade or a switch
    enum driver_approval approval;       // what ACT_SWITCH does about objections
    const struct act_decision *decision; // the retry or skip that ACT_DECIDE performs
};

struct acts {
    struct act *items;
    size_t n, cap;
};

void acts_add(struct acts *a, const struct act *act);
void acts_clear(struct acts *a);
void acts_deinit(struct acts *a);

bool act_decision_matches(const struct act_decision *d, const struct parked_row *row);
// Performs one test action on the job. Returns 0, or the error that stopped the job.
int act_do(struct driver *d, const struct act *a, struct err *e) LEAT_CHECKED;

#endif
