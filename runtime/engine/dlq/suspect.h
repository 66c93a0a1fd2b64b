// SPDX-License-Identifier: Apache-2.0
//
// A record that was running when the process ended. Essay in suspect.c.
#ifndef LEAT_ENGINE_DLQ_SUSPECT_H
#define LEAT_ENGINE_DLQ_SUSPECT_H

#include <pthread.h>

#include "runtime/engine/dlq/flight.h"
#include "runtime/engine/store.h"

struct job;

struct suspect {
    struct flight *flight; // the job's page; never NULL
    struct flight own;     // serves as the page when the job was given none
    pthread_mutex_t *gate; // shared by all jobs of the process; NULL for a job that is alone
    bool has_committed;    // a step of this process has come through

    enum flight_phase phase; // FLIGHT_IDLE: nobody is suspected
    struct flight_id id;
    bool alone_before; // the last process counted the crash in advance
    bool counted;      // the last crash has been counted in the job's file
    bool ahead;        // the file's count has the next run in it already
    bool alone;        // the suspect runs now, in a step of its own
    bool gated;        // the gate is held
    bool cleared;      // the suspect has run or was parked, and is forgotten with the commit
    int64_t crashes;   // how often the process has ended while the suspect ran
    // Where each worker of the last process was at work when that ended; all zero: it was not.
    struct flight_id scouted[FLIGHT_WORKERS_MAX];
    int64_t commits; // commits since the start in which the suspect was not met
};

// `page`: as the last process left it, or NULL.
void suspect_open(struct suspect *s, struct flight *page, pthread_mutex_t *gate, struct store *st);
void suspect_close(struct suspect *s);

// Before anything is read, outside of a step: counts the crash, once. LEAT_ESTOPPED: the machine's
// own part of a step does not come through, again and again.
int suspect_start(struct suspect *s, struct job *j, struct store *st, int64_t now,
                  struct err *e) LEAT_CHECKED;
// Whether records should be flushed one by one, so that the next crash has a name.
bool suspect_wants_care(const struct suspect *s);
// Begins a step: takes the gate if a record is suspected.
void suspect_begin(struct suspect *s);
// Whether this is the suspect.
bool suspect_is(const struct suspect *s, enum flight_phase phase, struct flight_id id);
// Whether this is the suspect, and has ended the process so often that it is parked, not run.
bool suspect_is_guilty(const struct suspect *s, enum flight_phase phase, struct flight_id id);
// Counts a crash in advance, before the step in which the suspect runs alone.
int suspect_count(struct suspect *s, struct job *j, int64_t now, struct err *e) LEAT_CHECKED;
// Notes that the suspect came through, or was parked.
void suspect_passed(struct suspect *s);
// Drops the count of a cleared suspect. Call it inside the step, before the commit.
int suspect_write(struct suspect *s, struct store *st, struct err *e) LEAT_CHECKED;
// The step is over; `drained`: there was nothing more to do.
void suspect_end(struct suspect *s, bool committed, bool drained);

// "the process has ended 3 times while this record ran"
const char *suspect_sentence(const struct suspect *s, char out[80]);

#endif
