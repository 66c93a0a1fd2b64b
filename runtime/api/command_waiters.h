// SPDX-License-Identifier: Apache-2.0
//
// Request-reply over a log: appends commands, and completes their requests when the job has decided
// them. A waiting request holds no thread. One thread, started at the first command, looks up the
// results of all waiters of a job in one read transaction after each of its commits.
#ifndef LEAT_API_COMMAND_WAITERS_H
#define LEAT_API_COMMAND_WAITERS_H

#include "runtime/api/command_wait.h"
#include "runtime/connect/record_appender.h"
#include "runtime/plan/entities/command_record.h"
#include "runtime/server/server.h"

// Limit COMMAND_WAITERS_MAX (Entities, count): HTTP requests that wait for the results of their
// commands. More get status 503.
// Limit COMMAND_WAITING_BYTES_MAX (Entities, bytes): The size of the commands of all HTTP requests
// that wait for their results. Beyond it, a request gets status 503.
enum { COMMAND_WAITERS_MAX = 4096, COMMAND_WAITING_BYTES_MAX = 64 << 20 };

struct waiter_group;

// It and its arena belong to the waiters from command_waiters_start until `done` is called.
struct command_waiter {
    // The caller sets these fields, and zeroes the others.
    const char *job;
    struct arena *arena;         // the memory for the result
    struct record_append append; // all but `done`; a null value only waits for an earlier command
    struct command_lookup lookup;
    struct command_wait wait;               // the deadline
    void (*done)(struct command_waiter *w); // called once, on any thread; it must not block

    struct command_result result; // valid with COMMAND_REPLY_RESULT
    int64_t last_event;           // the offset for its position, or -1

    struct link link;
    struct waiter_group *group;
    int64_t n_commits; // the group's count of commits before the append
    int64_t ticket;    // the commit that must be confirmed, in a replicated job
};

// Returns whether command_waiters_start may block for a command that is to be appended.
bool command_waiters_may_block(struct server *s);
// Reserves room for a waiter. Fails with LEAT_ELIMIT, or LEAT_ENOMEM if the thread cannot start.
// After success, call either command_waiters_start or command_waiters_cancel.
int command_waiters_admit(struct server *s, struct command_waiter *w, struct err *e) LEAT_CHECKED;
void command_waiters_cancel(struct command_waiter *w);
// Appends the command and begins to wait. The waiter may be gone when this returns.
void command_waiters_start(struct command_waiter *w);

#endif
