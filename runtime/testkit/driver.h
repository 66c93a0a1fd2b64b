// SPDX-License-Identifier: Apache-2.0
//
// Drives a plan by hand: in-memory topics as source and publisher, a virtual clock, the real engine
// and a real store (in memory). `leat test` is a thin layer over this; so are the engine's own
// tests.
#ifndef LEAT_TESTKIT_DRIVER_H
#define LEAT_TESTKIT_DRIVER_H

#include "runtime/base/diagnostic.h"
#include "runtime/engine/job.h"

#define DRIVER_START_MS INT64_C(1767225600000) // 2026-01-01T00:00:00Z
#define DRIVER_PARTITION_MAX 1000
#define DRIVER_PENDING_KINDS 5

// A version of the job, and what may be done to take over what another has stored.
struct driver_version {
    const struct plan *plan;
    const struct plan *const *shards; // as in driver_config
    bool from_now; // what is there keeps the old meaning
    bool drop;     // state that nobody has any more goes
    bool retries;  // the failed records are retried once
};

// What a switch to another version does about objections.
enum driver_approval {
    DRIVER_IF_UNOPPOSED, // it is held if there are any
    DRIVER_ACCEPT,       // it goes ahead, as with --accept
    DRIVER_HOLD,         // it is held in any case
};

// A version of the job that has run, with its database.
struct driver_stored_version {
    const struct plan *plan;
    struct store *store;
};

// The versions of one shard.
struct driver_versions {
    struct driver_stored_version running;
    const struct driver_stored_version *kept;
    size_t n_kept;
};

// Why a switch needs a user's approval. A zeroed struct has no objections.
struct driver_objections {
    struct diagnostics list;
    struct driver_pending_risk {
        const char *kind; // NULL if the versions were not compared
        int64_t lost, suppressed, uncertain;
    } pending[DRIVER_PENDING_KINDS];
    struct buf stale_outputs; // the topics and sinks that keep old rows, each with a NUL
};

void driver_objections_deinit(struct driver_objections *o);

// A switch or a rollback, which driver_switch asks of its factory.
struct driver_handover {
    struct job_config job; // for the version that takes over; it lacks only a store
    bool back;             // this is a rollback
    enum driver_approval approval;
    struct driver_versions versions; // the running one's job is at rest
    // The results:
    struct store *store;    // that of the version that has taken over; NULL: the switch is held
    bool at_once;           // that version has read nothing yet, and will publish all its outputs
    struct driver_objections *objections;
};

// The decision on an edit with automatic versions, which driver_decide asks of its factory.
struct driver_deployment {
    const struct plan *plan;          // the new code, or the running one in a rollback
    const struct plan *const *shards; // as in driver_config
    bool is_rollback, recompute, from_now;
    // The results, which driver_deployment_deinit frees:
    struct buf code;    // the code to run, with its stamp
    struct buf effects; // in lines
    const char *method;
    struct diagnostics questions;
    bool retries; // as in driver_version
    int rank;     // the shard with the highest decides for all
};

void driver_deployment_deinit(struct driver_deployment *x);

struct crash_points;
struct driver;
struct driver_log;
struct response_script;
struct simulated_receiver;
struct unseen_fields;

// Makes an empty store for the plan (a fresh in-memory job file), and closes it.
struct driver_store_factory {
    int (*open)(void *arg, const struct plan *p, struct store **out, struct err *e);
    void (*close)(void *arg, struct store *s);
    // Opens what is committed in *s for this version, as a program that starts does, and puts it in
    // the place of *s, which is closed. After a failure *s is as it was. NULL: stores are kept.
    int (*reopen)(void *arg, const struct driver_version *v, struct store **s, struct err *e);
    // Another store with what is committed in `of`, which outlives it. NULL: only open.
    int (*copy)(void *arg, struct store *of, struct store **out, struct err *e);
    // A store for reading, with the rows of all `n` shards' stores. NULL: jobs have no shards.
    int (*unite)(void *arg, struct store *const *shards, int n, struct store **out, struct err *e);
    // The rounds of deadlines that a store has journalled. May be NULL.
    struct deadline_history *(*deadlines)(struct store *s);
    // Checks the contents of a store after each commit. An error ends driver_run. May be NULL.
    int (*verify)(struct store *s, struct err *e);
    // Builds a version beside the running one and hands over to it, as a server does. It changes
    // none of the given stores. NULL: versions cannot be switched.
    int (*hand_over)(struct driver_handover *h, struct err *e);
    // Asks the running version to come to rest before that.
    void (*ask_to_rest)(struct job *j, const struct plan *p);
    // Decides for one shard, whose plan is `p`, and replaces the results in `x` unless they have a
    // higher rank. It changes no store. It is set if hand_over is, and so is retry_failed.
    int (*decide)(struct driver_deployment *x, const struct plan *p,
                  const struct driver_versions *v, struct err *e);
    void (*retry_failed)(const struct plan *p, struct store *s, int64_t now);
    void *arg;
};

// How HTTP sinks respond (simulated_receiver.h).
struct receiver_config {
    struct response_script *script; // NULL: every response is 200
    int64_t lose;  // the number of the successful response that is lost, from 1; 0: none
    bool reverses; // whether concurrent requests get their responses last first
};

struct driver_config {
    const struct plan *plan;
    // The plans of all shards, the first of which is `plan`. They run in turn on the same topics
    // and clock, without crashes or cuts. NULL: only `plan` runs.
    const struct plan *const *shards;
    // An operator for each node, to run in the place of its word's. NULL: the words' own.
    const struct operator_type *const *operators;
    struct driver_store_factory stores;
    int64_t start_ms;               // the clock; tests of users start at DRIVER_START_MS
    int32_t n_partitions;           // partitions of every topic, at least 1; a send may add more
    size_t cache_bytes, step_bytes; // as in job_config
    int64_t gap_ms;                 // as in job_config; 0: no gap
    struct store *pristine;         // what the store is a copy of; NULL: it is opened
    int64_t crash_at;      // the job dies at this crash point and is started again; 0: it does not
    int64_t cut_at;        // a step ends after this record, counted from 1; 0: nowhere
    bool cut_each;         // a step ends after every record
    bool scouted;          // the job leaves all that it can to the worker pool
    struct flight *flight; // as struct job_config; NULL: none
    struct commit_gate *commit_gate; // as in job_config
    struct job_mode mode;            // as in job_config
    struct store *primary;           // for a shadow: the store whose deadlines it repeats, or NULL
    struct receiver_config receiver;
    struct unseen_fields *unseen; // as in job_share_unseen_fields; NULL: the job has its own
};

struct driver_record {
    struct bytes key, value;
    const struct header *headers;
    size_t n_headers;
    int32_t partition;
    int64_t timestamp; // ms
};

int driver_open(struct driver **out, const struct driver_config *c, struct err *e) LEAT_CHECKED;
void driver_close(struct driver *d);

int64_t driver_now(const struct driver *d);
void driver_set_now(struct driver *d, int64_t ms); // forward only

// Appends to the topic; processed by the next driver_run.
// The timestamp -1 is now. The source topic or partition comes into being when it is not there.
int driver_send(struct driver *d, const char *topic, const struct driver_record *r,
                struct err *e) LEAT_CHECKED;
// Turns until nothing moves any more. The error that stopped the job, if it did.
int driver_run(struct driver *d, struct err *e) LEAT_CHECKED;
// Moves the clock in small enough pieces that idle rules, retries, ticks and windows fire as they
// would live; runs after each.
int driver_advance(struct driver *d, int64_t ms, struct err *e) LEAT_CHECKED;
// Closes and reopens the job on the same store, as a restart does.
int driver_restart(struct driver *d, struct err *e) LEAT_CHECKED;
// Restarts with another version of the job, whose plan must outlive the driver. If it cannot take
// over what is stored, the error is returned and the job goes on as it was.
int driver_upgrade(struct driver *d, const struct driver_version *v, struct err *e) LEAT_CHECKED;
// Deploys the version `to`, whose plan must outlive the driver, or rolls back if that is NULL. The
// job must have no shards. Returns 1 if the switch is held. Then, and after an error before the
// handover, the job goes on as it was.
int driver_switch(struct driver *d, const struct plan *to, enum driver_approval approval,
                  struct driver_objections *objections, struct err *e) LEAT_CHECKED;

// Decides how to deploy automatic versions, without doing so. The code that it gives is for
// driver_upgrade if it has the running version's number, and otherwise for driver_switch.
int driver_decide(struct driver *d, struct driver_deployment *x, struct err *e) LEAT_CHECKED;

// For callers that handle crashes themselves: one turn, after which the job may be dead.
int driver_turn(struct driver *d, bool *worked, struct err *e) LEAT_CHECKED;
// Returns how long the job may wait after its last turn, at least 1 ms.
int64_t driver_wait_ms(const struct driver *d);
// Closes job and store, as far as they are open. driver_up opens both again, with the factory's
// `open`, which must find what was committed. The idle clocks go on.
void driver_down(struct driver *d);
int driver_up(struct driver *d, struct err *e) LEAT_CHECKED;
// From now on a step ends after this many records.
void driver_cut_every(struct driver *d, int64_t records);

// Between these, everything sent to one topic partition is one batch.
void driver_batch_begin(struct driver *d);
int driver_batch_end(struct driver *d, struct err *e) LEAT_CHECKED;
// What the job published to the topic since the last take, in order of publishing; memory is the
// driver's until the next call.
size_t driver_take(struct driver *d, const char *topic, const struct batch_record **records);
// The driver's topics (driver_log.h), for tests that hold back or break things there.
struct driver_log *driver_topics(struct driver *d);
struct simulated_receiver *driver_receiver(struct driver *d);
struct simulated_postgres *driver_postgres(struct driver *d);
struct store *driver_store(struct driver *d);
// Returns the driver of the job's next shard, or NULL. `d` itself is shard 0. Only driver_store,
// driver_job and driver_points may be called on the result.
struct driver *driver_next_shard(struct driver *d);
// Gives a store for reading that has the rows of all shards, valid until the next call. Without
// shards it is driver_store.
int driver_union(struct driver *d, struct store **out, struct err *e) LEAT_CHECKED;
struct job *driver_job(struct driver *d);
const struct plan *driver_plan(const struct driver *d);
// What has been counted so far: for choosing where to crash and where to cut.
struct crash_points *driver_points(struct driver *d);

#endif
