// SPDX-License-Identifier: Apache-2.0
//
// The interface between the engine and a destination outside the broker. All calls are made on the
// job's thread, and none blocks: a sink does its I/O on a thread of its own, and wakes the job.
//
// A push sink (HTTP) has `submit` and `poll`. The engine's scheduler decides what it sends and when
// (sinks/scheduler.h). A pull sink (PostgreSQL) reads the queue from snapshots of the job database,
// so that its transactions cover whole commits. It has the other functions.
#ifndef LEAT_ENGINE_SINK_H
#define LEAT_ENGINE_SINK_H

#include "runtime/engine/delivery.h"
#include "runtime/plan/sinks/sink_settings.h"
#include "runtime/engine/sink_status.h"

struct commit_gate;
struct plan;
struct store;

// Deliveries that are sent together. They have the same target and options. The request and its
// deliveries stay valid and unchanged, for any thread, until `poll` has returned its outcome.
struct sink_request {
    const struct delivery *const *items;
    size_t n;           // 1, unless items[0]->batch > 1
    bool accepts_whole; // a status in `accept` completes a batch, as before RULE_SINK_ERRORS
};

enum outcome_kind {
    OUTCOME_DONE,
    OUTCOME_RETRY,       // a failure that may pass
    OUTCOME_REJECTED,    // a permanent failure: a delivery is parked, and a batch is bisected
    OUTCOME_UNAVAILABLE, // no fault of the deliveries: the whole sink waits, and nothing is counted
    OUTCOME_GONE,        // the destination no longer exists: the sink is paused
};

// The result of a request. Its memory belongs to the sink, and is valid until the next `poll`.
struct outcome {
    const struct sink_request *request;
    enum outcome_kind kind;
    int status;             // the HTTP status; 0: there was no response
    int64_t retry_after_ms; // the wait that the destination has asked for, or 0
    const char *message;    // the reason of a failure, such as "status 503"; it shows no secret
    struct bytes headers;   // the response's headers as a JSON object; needed only for a reply
    struct bytes body;      // the response's body; 1 KiB is enough, except for a reply
    bool truncated;         // whether `body` was cut
};

// The changes that a pull sink may ask of the engine while it stores its results. The two
// functions keep the queue's counters themselves.
struct sink_results {
    // Parks a delivery as a dead letter. With seq = 0 it is added to the queue first, from its
    // key, target, body and mirror. Otherwise only `seq` is read, and a missing row is ignored.
    int (*park)(struct sink_results *r, const struct delivery *d, const char *message,
                struct err *e);
    // Deletes a delivery with its dead letter. A row that has a parked_id must be deleted this way.
    int (*remove)(struct sink_results *r, int64_t seq, struct err *e);
    int64_t removed, removed_bytes; // the rows that the sink has deleted itself, by delivery_size
    int64_t delivered;              // the rows that it has written, mirrored ones included
};

struct sink_pull_status {
    int64_t pending;     // the mirrored rows that wait to be written
    int64_t failures;    // the failed attempts since the sink was opened
    bool idle;           // whether all that it has been notified of is written or parked
    bool expects_more;   // whether its results can wait for the job's next step
    bool needs_operator; // whether it waits for `leat outbox accept` or for a schema change
    enum sink_claim claim;
    char why[ERR_TEXT_MAX]; // the reason why it cannot write at present, or ""
    // The message of the last failed attempt, which stays after `why` is cleared.
    char last_failure[ERR_TEXT_MAX];
    char warning[ERR_TEXT_MAX]; // how rows that it writes can be lost, or ""
    struct mirror_status mirrors;
};

struct sink;

struct sink_ops {
    // Starts a request. LEAT_EAGAIN: the sink is full, and wakes the job when it has room. Other
    // errors count as OUTCOME_UNAVAILABLE. At most settings->concurrency requests are outstanding.
    int (*submit)(struct sink *s, const struct sink_request *r, struct err *e);
    // Returns up to `max` outcomes. Each request gets exactly one, unless the sink closes.
    size_t (*poll)(struct sink *s, struct outcome *out, size_t max);

    // Reports that the job is ready, and then each durable commit. The sink must not write before
    // the first call. It reads `paused` from _leat_sinks, and obeys the commit gate itself. After
    // an error, the sink has not taken note of the call.
    int (*notify)(struct sink *s, struct err *e);
    // Tells the sink to start no transaction, or lets it continue. It is halted while the job hands
    // over to another version.
    void (*halt)(struct sink *s, bool halted);
    bool (*has_results)(struct sink *s);
    // Writes the results inside the job's transaction. `stored` follows, also after an error.
    int (*store)(struct sink *s, struct store *store, struct sink_results *r, struct err *e);
    void (*stored)(struct sink *s, bool committed);
    void (*status)(struct sink *s, struct sink_pull_status *out);
    // Implements job_sink_request, on any thread. It may be NULL.
    int (*request)(struct sink *s, enum mirror_request request, struct mirror_status *out,
                   struct err *e);

    // Abandons what is in flight, and frees the sink. It may wait for the sink's thread.
    void (*close)(struct sink *s);
};

struct sink {
    const struct sink_ops *ops;
    const struct sink_settings *settings; // the limits for the scheduler; NULL: the defaults
};

// What a real sink is opened with. Everything that it points to outlives the sink.
struct sink_host {
    const struct plan *plan;
    const struct sink_settings *settings;
    const char *db;           // the path of the job database
    struct commit_gate *gate; // NULL unless the job is replicated
    void (*wake)(void *arg);  // wakes the job, from any thread
    void *wake_arg;
    bool until_end; // as in sink_catalog
};

// The source of a job's sinks. The job opens each name once, and closes the sinks when it closes.
struct sink_opener {
    int (*open)(struct sink_opener *o, const char *name, enum sink_kind kind, struct sink **out,
                struct err *e);
};

#endif
