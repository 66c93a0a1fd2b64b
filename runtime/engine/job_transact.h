// SPDX-License-Identifier: Apache-2.0
//
// Transactions on a job's database that are not steps: operator actions, the results of sinks, the
// count of a crash, an owner's epoch. They all go through job_transact, which is in job_commit.c.
#ifndef LEAT_ENGINE_JOB_TRANSACT_H
#define LEAT_ENGINE_JOB_TRANSACT_H

#include "runtime/engine/store.h"

struct job;

struct job_transaction {
    int64_t now; // the time of the commit
    // Writes into the open transaction, and may add offsets to `c`. Returns 0 or an error. It may
    // be NULL.
    int (*write)(void *arg, struct store *s, struct store_commit *c, struct err *e);
    void *arg;
    // Whether the sinks' results and the outbox are written too, as in a step. The job's outputs
    // must be open.
    bool has_outputs;
};

// Waits for the sealed step, begins, writes, and commits or aborts. The job's turn reports the
// commit. No step may be open. After an error, the caller undoes what `write` has changed in
// memory.
int job_transact(struct job *j, const struct job_transaction *t, struct err *e) LEAT_CHECKED;

#endif
