// SPDX-License-Identifier: Apache-2.0
//
// Records that failed: what becomes of them, and who waits behind them. Essay in parking.c.
#ifndef LEAT_ENGINE_PARKING_H
#define LEAT_ENGINE_PARKING_H

#include "runtime/base/hashmap.h"
#include "runtime/engine/job_tally.h"
#include "runtime/engine/run.h"

struct parking {
    const struct plan *plan;
    struct store *store;
    struct run *run;
    struct hashmap held;  // the keys that are held, each as entry, NUL, key
    struct hashmap alone; // the keys of parked rows that hold no others, written as in `held`
    struct buf tmp, scratch;
    int64_t now;     // the clock that waits go by: set by the job, it never stands still
    int64_t count;   // how many records are parked
    int64_t last_id; // the row that parking_add has made last
    int64_t next_at; // when the earliest retry is due; INT64_MAX: there is none
    bool dirty;      // next_at has to be asked again
    int64_t in_state[PARKED_SKIPPED]; // how many records are parked in each state
    int64_t added[JOB_CLASSES];       // records that failed in this step, as in job_tally.parked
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
// Reads which keys are held. Needs no step.
int parking_load(struct parking *p, struct err *e) LEAT_CHECKED;
bool parking_holds(struct parking *p, const char *entry, struct bytes key);
// Parks a failed record. The caller deals with park = "stop" before.
int parking_add(struct parking *p, const struct parking_record *rec, int class, const char *message,
                int64_t now, struct err *e) LEAT_CHECKED;
// Parks a record that must wait for an earlier one of its key.
int parking_follow(struct parking *p, const struct parking_record *rec, int64_t now,
                   struct err *e) LEAT_CHECKED;
// A record of a changelog has come through: what is parked of older versions of its row would write
// over it if it were cured. It is skipped, with that as the reason.
int parking_overtake(struct parking *p, const struct parking_record *rec,
                     struct err *e) LEAT_CHECKED;
// Gives the time of the next retry, by the clock of parking.now; INT64_MAX for never.
int parking_next(struct parking *p, int64_t *at, struct err *e) LEAT_CHECKED;

// How to run a parked record again: 0, a class, or the machine's error.
struct parking_again {
    int (*rerun)(void *arg, const struct parked_row *row, struct err *e);
    void *arg;
    int64_t now;
};
// Runs every retry that is due and, after each that succeeds, the records that waited for it.
int parking_retry(struct parking *p, const struct parking_again *again, struct err *e) LEAT_CHECKED;

#endif
