// SPDX-License-Identifier: Apache-2.0
//
// Group commit for steady input: the shell around a job's pacer (pacer.h). It delays the start of a
// step, so the records wait in their source and no transaction is open meanwhile. Only a job that
// others can hurry (job_progress_hurry) is paced. All functions are for the job's thread.
//
// A job is hurried by a request or command that waits for a position, also through another job; by
// a live query; and by `leat why`, `leat replay`, `leat query --at` and `leat dlq`. It does not
// wait either for a record in an idle source, for a tick, deadline, timer, window or retry that is
// due, for an operator's action, for a stop or reload, or while its restore is unfinished.
#ifndef LEAT_ENGINE_PACING_JOB_PACING_H
#define LEAT_ENGINE_PACING_JOB_PACING_H

#include "runtime/engine/pacing/pacer.h"

struct job;
struct step_wish;

// What a turn has decided about the records that arrive before the next one.
enum pacing_hold {
    PACING_NONE,    // they start a step
    PACING_WATCHES, // they may have to wait, but the job must see them arrive
    PACING_SLEEPS,  // they wait, and need not wake the job
};

struct job_pacing {
    struct pacer pacer;
    enum pacing_hold hold;
};

// Decides whether records have to wait, given the turn's reasons for a step.
bool job_pacing_decide(struct job *j, const struct step_wish *w);
// Counts the step that the turn has taken.
void job_pacing_stepped(struct job *j);
// Returns the decision of the last turn.
enum pacing_hold job_pacing_hold(const struct job *j);
// Returns the time until that hold ends, or INT64_MAX.
int64_t job_pacing_wait_ms(const struct job *j);

#endif
