// SPDX-License-Identifier: Apache-2.0
//
// The output commit rule (db/commit_gate.h) in the engine. Steps do not wait for a confirmation,
// but their effects do:
//
//   effect                                       waits for                       in
//   registered schemas, created topics, and      all commits before the job      this file
//   the claim of the outputs                     opened or an override was made
//   running a record that crashed the process    the commit that counts it       this file
//   outputs and dead letters                     the commit of their step        relay.c
//   offsets that sources act on                  the commit of the offsets       input_confirm.c
//
// A takeover may discard commits, whose numbers are then used again. So a replicated job also
// records in its database when it has read all that an earlier owner can have read (query.h).
#ifndef LEAT_ENGINE_JOB_GATE_H
#define LEAT_ENGINE_JOB_GATE_H

#include <stdint.h>

#include "runtime/base/err.h"

struct job;

enum job_catch_up {
    CATCH_UP_DONE,     // nothing is left to record, or the job is not replicated
    CATCH_UP_UNMARKED, // the database does not say yet that this epoch is replicated
    CATCH_UP_COMING,   // a source may not have received all that an earlier owner had
    CATCH_UP_SAMPLING, // the next ends of the inputs are the ones to reach
    CATCH_UP_READING,  // the job is reading up to those ends
};

struct job_gate {
    bool barrier_due; // whether `barrier` is to be replaced by a new ticket
    int64_t barrier;  // the ticket that must be confirmed before the job continues
    enum job_catch_up catch_up;
};

// Prepares a job whose inputs and relay have just been initialized, and raises a barrier.
void job_gate_start(struct job *j);
// Makes the job wait until all commits so far are confirmed.
void job_gate_raise_barrier(struct job *j);
// Returns 0 if the last barrier is confirmed, LEAT_EAGAIN if not yet, or LEAT_EFENCED.
int job_gate_check_barrier(struct job *j, struct err *e) LEAT_CHECKED;
// Follows the job's progress since the takeover, after each successful inputs_refresh. It may
// commit; after an error the caller aborts.
int job_gate_track_catch_up(struct job *j, struct err *e) LEAT_CHECKED;

#endif
