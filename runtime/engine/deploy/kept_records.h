// SPDX-License-Identifier: Apache-2.0
//
// Makes a job version treat a record as another version has, whatever its own code would do. The
// record is *kept*: parked at its entry without having failed, with 0 tries and no dead letter.
//
//   the record is kept because               the job's code    it leaves the queue
//   the running version has it parked        runs in a trial   by a retry, once that version has
//   (job_mode.keeps)                         and is undone     resolved it or has been replaced
//   a user has skipped it in another         does not run      at once, as skipped
//   version (store_ops.inherited)
//   a user has edited it there               does not run      at once, by a retry of the new value
//
// A record that fails its trial is parked like any other. In both cases it also gets the locks that
// it has in the running version, so that the two postpone the same timers and windows. Those
// include exemptions: where that version lets windows close and publishes them, the record takes no
// lock of its own, even if the job's code finds the key. Its retry may then be late.
//
// A record that the job makes itself is kept in the middle of an operator's work, and a rollback
// repeats actions at their original offsets. Those records wait for a *review*, which begins a
// step.
//
// Each kept record and each action is in the journal, so a replay needs neither the other version
// nor a review.
#ifndef LEAT_ENGINE_DEPLOY_KEPT_RECORDS_H
#define LEAT_ENGINE_DEPLOY_KEPT_RECORDS_H

#include "runtime/base/hashmap.h"
#include "runtime/engine/store.h"

struct input_part;
struct job;
struct parking;
struct parking_again;
struct run;

// The journal stores these numbers.
enum keep_method {
    KEEP_NOT = 0,
    KEEP_AFTER_TRIAL = 1,
    KEEP_AFTER_PROBE = 2, // the job's code runs only to find the record's keys
    KEEP_UNSEEN = 3,      // it does not run at all
};

// How the running record is kept.
struct keep {
    enum keep_method method;
    int class;            // the class to park it with; 0: it locks its keys under any error policy
    struct bytes message; // BYTES_NULL: none
    struct bytes locks;   // those in the running version (parked_record_locks.h)
    int64_t id;           // its id there, or 0
    uint64_t value_hash;  // tells it from other derived records with its subject; or 0
    bool is_retry;        // it is parked already
    bool is_timeless;     // it must not move the watermark
    bool is_deferred;     // an inherited action on it has to wait
};

struct kept_records {
    // The timestamps of the records that have inherited actions, by entry and position.
    struct hashmap inherited;
    struct arena arena;
    struct buf name;
    bool needs_review;
};

static inline bool parked_is_kept(const struct parked_row *r)
{
    return r->state == PARKED_FINAL && r->tries == 0;
}

// Reads which records have inherited actions, and asks for a review. Call it between steps.
int kept_records_load(struct job *j, struct err *e) LEAT_CHECKED;
void kept_records_deinit(struct kept_records *k);

// Keeps the partition's next record from moving the watermark, if a user has rejected its time.
int kept_records_check_time(struct job *j, struct input_part *p, struct err *e) LEAT_CHECKED;
// If job_mode.keeps names the partition's next record, first handles what was due when the running
// version parked it. A shadow repeats no idle periods, so the record would otherwise block that.
int kept_records_catch_up(struct job *j, const struct input_part *p, struct err *e) LEAT_CHECKED;
// Tests whether the record may be kept, without looking at its value.
bool kept_records_may_include(struct job *j, struct plan_input entry, const struct parked_row *r);
// Decides whether the record that is about to enter is kept. If so, it will fail and be parked. Its
// timestamp may change to the one under which its action is stored.
int kept_records_enter(struct job *j, struct plan_input entry, struct parked_row *r,
                       struct err *e) LEAT_CHECKED;
// Returns the error with which run_enter fails that record.
int kept_records_refuse(struct run *r, struct err *e);
// Makes the record's row a kept one and returns true, unless it has failed its trial with `class`
// and is parked as usual. It is kept even then if it would lock less than in the running version.
// The row has no message if the trial has succeeded.
bool kept_records_fill(const struct parking *p, struct parked_row *row, int class);
// Journals how the record with this row was kept, if it was, and ends that.
int kept_records_journal(struct parking *p, int64_t id, struct err *e) LEAT_CHECKED;
// Applies the inherited action, if any, to the source record that has just been kept.
int kept_records_apply(struct job *j, struct plan_input entry, const struct parking_again *again,
                       struct err *e) LEAT_CHECKED;
// Applies inherited actions to all parked records, and retries those that need no longer be kept.
int kept_records_review(struct job *j, struct err *e) LEAT_CHECKED;

// Reads the content of a row `keep` in the journal. A row that a purge has cleared reads as a
// record that locks its keys.
struct keep keep_decode(struct bytes content);

#endif
