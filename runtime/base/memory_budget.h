// SPDX-License-Identifier: Apache-2.0
//
// The process's memory budget, kept by feedback control on the resident set size.
//
// Each running job has an account with a share of the budget (memory_shares.h), and sizes its own
// caches and steps by it. All other resident memory shrinks the pool from which the shares come.
// A job claims only the part of its share that it may soon fill, and the others may use the rest.
// No allocation is refused and nobody waits for memory, so the budget cannot fail a record or
// block a job.
#ifndef LEAT_BASE_MEMORY_BUDGET_H
#define LEAT_BASE_MEMORY_BUDGET_H

#include <stddef.h>

#include "runtime/base/arena.h"
#include "runtime/base/list.h"
#include "runtime/base/memory_shares.h"

enum { MEMORY_BUDGET_MIN = 16 << 20, MEMORY_LARGEST_USERS = 3 };

struct memory_use {
    int64_t cached; // the bytes that the share limits
    int64_t fixed;  // the job's other bytes, as far as they are known
};

struct memory_account {
    const char *name;
    // Asks the owner to call memory_budget_renew, since its share is too large. It is called on any
    // thread, with the budget locked.
    void (*wake)(void *arg);
    void *arg;

    struct link link; // the budget's lock guards this field and the following ones
    enum memory_activity activity;
    struct memory_use use;
    int64_t share;
};

struct memory_report {
    int64_t budget, resident;
    int64_t jobs; // the known use of all accounts
    struct memory_user {
        char name[96];
        int64_t bytes; // 0 in an unused entry
    } largest[MEMORY_LARGEST_USERS];
};

// Sets the budget, or with 0 the default, and tunes malloc for it. Call it before threads start.
// Until then there is no limit.
void memory_budget_set(int64_t bytes, size_t expected_jobs);
int64_t memory_budget_bytes(void);
// Returns an equal part of the budget, to size what cannot follow a share.
int64_t memory_budget_per_job(void);

void memory_budget_join(struct memory_account *a);
void memory_budget_leave(struct memory_account *a);
// Records what the owner does and uses, and returns its new share.
int64_t memory_budget_renew(struct memory_account *a, enum memory_activity activity,
                            struct memory_use use);
// Notes that memory has been freed, which is soon to be returned to the system.
void memory_budget_freed(void);
// Measures the process and adjusts the pool, if that is due. Any thread may call it, at any rate.
void memory_budget_tick(void);

struct memory_report memory_budget_report(void);
// Returns a sentence with the use, the budget and the largest users.
const char *memory_budget_describe(const struct memory_report *r, struct arena *a);

#endif
