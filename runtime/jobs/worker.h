// SPDX-License-Identifier: Apache-2.0
//
// The thread of one job: turn after turn of runtime/engine/job.h, asleep in between until a source
// moved or the turn's time is up.
//
//   starting ──job_open──► running ──job_turn fails──► stopped
//                             │    ◄──a person's decision──┤
//                             └────────worker_end──────────┴──► ended
//
// The status of a stopped job says why it has stopped. A job is neither turned nor asked anything
// while its ports do not admit it.
#ifndef LEAT_JOBS_WORKER_H
#define LEAT_JOBS_WORKER_H

#include <pthread.h>

#include "runtime/db/commit_gate.h"
#include "runtime/jobs/broker_backend.h"

struct worker {
    struct job_config config;
    struct job_io *ports;
    struct err refusal; // written under lock: why the ports do not admit the job; code 0: they do
    void (*committed)(void *listener, const char *job);
    void *listener;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t wake;
    bool woken, stopping, started; // under lock
    bool has_input, ignores_input; // under lock: records have arrived; they do not end this sleep
    pthread_cond_t answered;
    struct worker_question *question; // under lock: the pending worker_ask, or NULL
    bool ended;                       // under lock: the thread takes no more questions
    bool said;                        // the job's stop has been traced
    struct job *job;
    struct commit_gate_watcher watcher; // wakes the thread after each confirmation
};

// `committed` is called on the worker's thread after each turn that worked.
void worker_init(struct worker *w, void (*committed)(void *listener, const char *job),
                 void *listener);
// Has the job turned soon. Any thread may call it, from worker_init until worker_free.
void worker_wake(void *worker);
// Does the same for new records, unless the job is pacing its commits and will look by itself.
void worker_wake_for_input(void *worker);
// Opens the job on the caller's thread (so that errors are the caller's) and starts its thread.
int worker_start(struct worker *w, const struct job_config *c, struct job_io *ports,
                 struct err *e) LEAT_CHECKED;
// Finishes the turn, ends the thread and closes the job; waiting threads are woken. Call it after a
// failed start too.
void worker_end(struct worker *w);
// Frees the lock and the conditions. Call it after worker_end, when no other thread can use them.
void worker_free(struct worker *w);
// Called from any thread. Runs f on the worker's thread, between turns, also when the job has
// stopped, and returns what it returned. LEAT_ECLOSED: the worker has ended.
int worker_ask(struct worker *w, int (*f)(struct job *j, void *arg, struct err *e), void *arg,
               struct err *e) LEAT_CHECKED;
// The status of the job, for any thread, between a good start and worker_end.
void worker_status(struct worker *w, struct job_status *out);

#endif
