// SPDX-License-Identifier: Apache-2.0
//
// Blue-green deployment of a job (jobs/deploy/deploy.h): builds a new version beside the running
// one, or rolls back to a kept one, and does the I/O for the state machine in switchover.h.
//
// The functions are for the server's main thread, unless stated otherwise.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_REBUILD_H
#define LEAT_JOBS_DEPLOY_REBUILD_REBUILD_H

#include "runtime/jobs/hosted_job.h"
#include "runtime/jobs/deploy/rebuild_pause.h"
#include "runtime/jobs/deploy/rebuild/shard_agreement.h"

struct rebuild;

// What the server must do after rebuild_tick.
enum rebuild_do {
    REBUILD_DO_NOTHING,
    REBUILD_DO_HURRY,  // call rebuild_tick again soon, since the old version is paused
    REBUILD_DO_PAUSE,  // stop the old version's processing, but keep serving its queries
    REBUILD_DO_SWITCH, // stop the old version, and start rebuild_successor instead
};

// Starts building `next` beside the running version `from`, and takes ownership of `next`. `back`
// means a rollback, after which the version in the job file is not started again.
struct rebuild *rebuild_new(struct hosted_job *next, int from, bool back,
                            const struct job_host *host);
void rebuild_free(struct rebuild *r); // accepts NULL

// Advances the rebuild. `old` is the job in the server's list; it need not be running.
enum rebuild_do rebuild_tick(struct rebuild *r, struct hosted_job *old, struct http_server *http);
// Tells the next rebuild_tick what the job's other shards allow.
void rebuild_set_verdict(struct rebuild *r, struct shard_verdict verdict);
// Returns the shard's vote: that of its build or, after the switchover, of the version that runs.
struct shard_vote rebuild_vote(const struct rebuild *r);
// Tests whether the switchover can come without intervention, in any shard. `r` may be NULL.
bool rebuild_is_advancing(const struct rebuild *r);
// Stops the new version and closes its database, until the next rebuild_tick.
void rebuild_suspend(struct rebuild *r);
// Takes the place of rebuild_tick while `old` is purged: suspends the rebuild, and lets `old` run.
void rebuild_await_purge(struct rebuild *r, struct hosted_job *old);
// Makes a waiting switchover compare the versions again. With `accept`, it proceeds even if they
// differ. With `hold` (--hold), it waits even if they are equal, and a restart undoes neither.
int rebuild_request_switch(struct rebuild *r, bool accept, bool hold, struct err *e) LEAT_CHECKED;
// Creates a job with the new version's plan, but does not start it.
struct hosted_job *rebuild_successor(struct rebuild *r);

// These four functions return false for a NULL rebuild. The first is thread-safe.
bool rebuild_is_active(const struct rebuild *r);
bool rebuild_is_rollback(const struct rebuild *r);
bool rebuild_has_stopped(const struct rebuild *r);
bool rebuild_awaits_answer(const struct rebuild *r); // to objections; not for --hold
const struct hosted_job *rebuild_wanted(const struct rebuild *r);
// Returns whether the switchover requires intervention, and why. Thread-safe; `r` may be NULL.
bool rebuild_is_stuck(struct rebuild *r, struct err *why);
// Returns the new version if it has stopped at an input, and retains it until hosted_job_release.
// Otherwise returns NULL. Thread-safe; `r` may be NULL.
struct hosted_job *rebuild_retain_resumable(struct rebuild *r);

enum rebuild_detail {
    REBUILD_UNFINISHED,   // without examples of differences, and nothing for a finished rebuild
    REBUILD_WITH_OUTCOME, // without examples
    REBUILD_WITH_EXAMPLES,
};

// Appends the rebuild's progress as the JSON field "rebuild". Thread-safe.
void rebuild_write(struct rebuild *r, enum rebuild_detail detail, struct buf *json);

#endif
