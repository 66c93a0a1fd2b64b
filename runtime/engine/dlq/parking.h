// SPDX-License-Identifier: Apache-2.0
//
// The dead-letter queue of a running job: parks, blocks and retries records. See jobs/dlq/dlq.h.
#ifndef LEAT_ENGINE_DLQ_PARKING_H
#define LEAT_ENGINE_DLQ_PARKING_H

#include "runtime/engine/entities/failed_requests.h"
#include "runtime/engine/deploy/kept_records.h"
#include "runtime/engine/job_counters.h"
#include "runtime/engine/run/run_trace.h"

// The result of record_locks_worst_blocker.
struct worst_blocker {
    int64_t id, keys;
    bool is_known; // false once a parked record has changed
};

struct parking {
    const struct plan *plan;
    struct store *store;
    struct run *run;
    struct lock_table locks;
    struct failed_requests requests; // parked rows with no lock owner, in no count below
    struct tracer tracer;
    struct keep keep;   // whether and how the running record is kept parked
    bool mirrors;       // no record is blocked, and kept ones have their ids (job_mode.mirrors)
    uint64_t own;       // the entity of the running record's own key; 0: it has none
    int64_t blocker;    // the id of the parked record that the last one has to wait for; 0: none
    bool may_overwrite; // the running record is applied even if it has been overtaken
    bool overtaken;     // the last record was rolled back because it has been overtaken
    struct entity_write *written; // a cache over the writes that the store has noted, or NULL
    int notes_left; // the notes until _leat_writes may be full; -1: it is full
    struct touches merged;   // room for the touches of a row that is being parked
    struct buf encoded;      // room for their stored form
    int64_t now;             // the clock that waits go by: set by the job, it never stands still
    int64_t count;           // how many records are parked
    int64_t last_id;         // the row that parking_add has made last
    int64_t next_at;         // when the earliest retry is due; INT64_MAX: there is none
    bool has_commands;       // a command has had a lock owner since the last load
    bool dirty;              // next_at has to be asked again
    bool review;             // a lock owner is gone, so locks.awake has to be reviewed
    struct worst_blocker worst;
    // How many records are parked in each state. Overtaken ones count as final.
    int64_t in_state[PARKED_SKIPPED];
    int64_t added[JOB_CLASSES]; // records that failed in this step, as in job_counters_of.parked
};

// A record that is to be parked.
struct parking_record {
    const char *entry; // where it entered: a node's id, perhaps with /final, /timer or /expired
    struct bytes key;  // BYTES_NULL: keyless
    const struct batch_record *record;
    struct bytes topic;
    int32_t partition;
    int64_t time;
    bool timed;
};

void parking_init(struct parking *p, const struct plan *plan, struct store *s, struct run *r);
void parking_deinit(struct parking *p);
struct worst_blocker parking_worst_blocker(struct parking *p);
// Follows a retry, edit or skip of a row. Returns 1 if that needs parking_load instead.
int parking_reload_row(struct parking *p, int64_t id, struct err *e) LEAT_CHECKED;
// Reads the lock table. Needs no step.
int parking_load(struct parking *p, struct err *e) LEAT_CHECKED;

// Tests whether the running record is parked although it has not failed.
static inline bool parking_keeps(const struct parking *p)
{
    return p->keep.method > KEEP_AFTER_TRIAL ||
           (p->keep.method == KEEP_AFTER_TRIAL && p->run->has_passed_trial);
}

// Tests whether records are traced. If so, call parking_begin before each one enters the plan.
static inline bool parking_is_active(const struct parking *p)
{
    return p->locks.first != NULL;
}

// Announces a record, with the entity of its own key (record_locks_own).
static inline void parking_begin(struct parking *p, uint64_t own)
{
    p->own = own;
    p->tracer.is_own_locked = record_locks_have(&p->locks, own);
    tracer_begin(&p->tracer);
}

// Sets parking.blocker for the record that has just failed or was not admitted. A failure does not
// count if the record had reached a locked entity: it saw a state that lacks an earlier record.
void parking_find_blocker(struct parking *p);
// Parks that record, after a probe.
// Returns 1 if it only waits for an earlier record. The caller deals with park = "stop" before.
int parking_add(struct parking *p, const struct parking_record *rec, int class, const char *message,
                struct err *e) LEAT_CHECKED;
// Skips the older versions of a changelog's row that have failed, before the new one runs. `row` is
// an entity that names the row. If `source` feeds a history, they stay parked and let it pass.
int parking_supersede(struct parking *p, const struct plan_node *source,
                      const struct parking_record *rec, uint64_t row, struct err *e) LEAT_CHECKED;
// Gives the time of the next retry, by the clock of parking.now; INT64_MAX for never.
int parking_next(struct parking *p, int64_t *at, struct err *e) LEAT_CHECKED;

// How to run a parked record again: 0, a class after a probe, or the machine's error.
struct parking_again {
    int (*rerun)(void *arg, const struct parked_row *row, struct err *e);
    void *arg;
    int64_t now;
};
// Runs every retry that is due, and the records that no longer have to wait.
int parking_retry(struct parking *p, const struct parking_again *again, struct err *e) LEAT_CHECKED;
// Runs only the records that no longer have to wait.
int parking_release(struct parking *p, const struct parking_again *again,
                    struct err *e) LEAT_CHECKED;

// --- dlq_conflict_check.c ---

// Describes the record that has been traced last.
struct lock_request parking_request(const struct parking *p);
// The tracer's `admit` and `admitted`.
int parking_admit(struct tracer *t, struct err *e) LEAT_CHECKED;
int parking_admitted(struct tracer *t, struct err *e) LEAT_CHECKED;
// Returns 1 if the record is a version of a changelog's row, and a newer one has been applied.
int parking_is_outdated(struct parking *p, const struct lock_owner *x, struct err *e) LEAT_CHECKED;
// Looks for a write that is later than the retried record. Returns an enum later_write or an error.
enum later_write { LATER_NONE, LATER_FOUND, LATER_POSSIBLE };
int parking_find_write(struct tracer *t, struct entity_write w, struct err *e) LEAT_CHECKED;
// Tests whether the record that is being parked with these locks gets COMPLETE_MARK.
bool parking_is_complete(const struct parking *p, const struct touches *locks);
// Empties the cache of noted writes.
void parking_drop_written(struct parking *p);

#endif
