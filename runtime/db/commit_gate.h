// SPDX-License-Identifier: Apache-2.0
//
// The output commit rule of primary-backup replication: an external effect waits until the commit
// that causes it is confirmed, which means that the state log has durably accepted it.
//
// The commits to all databases of a replicated directory, and the writes of `versions`, are
// numbered in one sequence. A commit has its number before any connection can see it. So take a
// ticket after committing or reading, and hold the effect until the ticket is confirmed.
//
// A gate lasts for one term of ownership. Once it has failed it confirms nothing more, and tickets
// that were confirmed stay so. A NULL gate stands for a directory that is not replicated: every
// function accepts it, and every ticket is confirmed. Any thread may call any function.
//
//   effect                                 waits for the commit    in
//   claiming outputs, and the first step   that opened the job     engine/job_gate.h
//   outputs and dead letters               of their step           engine/output/relay.c
//   requests of HTTP sinks                 of the step or action   engine/sinks/job_sinks.h
//   the lag group, deleting outbox rows    of the offsets          engine/input/input_confirm.c
//   advancing a PostgreSQL slot            of the spool            connect/postgres/pg_session.h
//   responses to actions, lists of parked  that is newest          http/confirmed_responses.h
//     records, ?confirmed=1
//
// No request of an HTTP sink starts while any commit has been unconfirmed for a second. A job that
// ends waits up to 1.5 s for the confirmation of its last outputs, since a version that is replaced
// may never run again.
#ifndef LEAT_DB_COMMIT_GATE_H
#define LEAT_DB_COMMIT_GATE_H

#include <stdint.h>

#include "runtime/base/err.h"
#include "runtime/base/list.h"

struct commit_gate;

// Returns a new reference to the gate of the directory that contains the file `path`, which need
// not exist. Returns NULL if this process does not replicate that directory now.
struct commit_gate *commit_gate_of(const char *path);
// Adds a reference, and returns `g`.
struct commit_gate *commit_gate_retain(struct commit_gate *g);
void commit_gate_release(struct commit_gate *g);

// Returns the number of the newest commit. It takes no lock. Ticket 0 is always confirmed.
int64_t commit_gate_ticket(const struct commit_gate *g);
// Returns 0 if the ticket is confirmed, LEAT_EAGAIN if it is not yet, and LEAT_EFENCED with the
// reason if this process will never learn that it is. The commit may then still survive the
// takeover. It takes no lock, and sets `e` only for LEAT_EFENCED.
int commit_gate_check(const struct commit_gate *g, int64_t ticket, struct err *e) LEAT_CHECKED;
// Waits up to `ms` for an outcome, and returns like commit_gate_check.
int commit_gate_wait(struct commit_gate *g, int64_t ticket, int64_t ms, struct err *e) LEAT_CHECKED;

struct commit_gate_watcher {
    // Called after each confirmation and after the failure, on any thread and under the gate's
    // lock. It may take tickets and check them, but should only wake a thread.
    void (*changed)(void *arg);
    void *arg;
    struct link link; // the gate's own
};

// Registers a watcher, which the caller keeps in place. Check the ticket after this call.
void commit_gate_watch(struct commit_gate *g, struct commit_gate_watcher *w);
// Removes a registered watcher. Its function is not running when this returns.
void commit_gate_unwatch(struct commit_gate *g, struct commit_gate_watcher *w);

enum { COMMIT_TERMS_MAX = 16 };

// The keys of terms of ownership, by which an owner recognizes connections to other systems.
struct commit_terms {
    int64_t own;
    int64_t deposed[COMMIT_TERMS_MAX]; // the last terms that have certainly ended before `own`
    size_t n_deposed;
};

// Returns the terms, which do not change. `g` is not NULL.
const struct commit_terms *commit_gate_terms(const struct commit_gate *g);
// Asks that standbys learn of this term even while nothing is committed. A commit must follow.
void commit_gate_announce(struct commit_gate *g);

// --- for the capture, the shipper and tests; `g` is not NULL ---

// Returns a gate without commits, with one reference.
struct commit_gate *commit_gate_new(void);
// Sets the terms, before a job gets the gate.
void commit_gate_set_terms(struct commit_gate *g, const struct commit_terms *terms);
bool commit_gate_is_announced(const struct commit_gate *g);
// Numbers a commit, and returns the number. The first is 1.
int64_t commit_gate_advance(struct commit_gate *g);
// Confirms all commits up to `ticket`, unless the gate has failed.
void commit_gate_confirm(struct commit_gate *g, int64_t ticket);
// Fails all unconfirmed and future tickets. The first reason is kept.
void commit_gate_fail(struct commit_gate *g, const char *reason);

#endif
