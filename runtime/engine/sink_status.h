// SPDX-License-Identifier: Apache-2.0
//
// Snapshots of the state of a job's sinks, for `leat status`, `leat outbox` and the metrics.
#ifndef LEAT_ENGINE_SINK_STATUS_H
#define LEAT_ENGINE_SINK_STATUS_H

#include "runtime/plan/sinks/sink_settings.h"

struct job;
struct job_transaction;

enum sink_state {
    SINK_RUNNING,
    SINK_WAITING,        // the destination has asked for a wait, or is unavailable
    SINK_BREAKER_OPEN,   // only probes are sent
    SINK_PAUSED,         // nothing is sent until `leat outbox resume`
    SINK_NEEDS_OPERATOR, // see sink_pull_status.needs_operator
};

// How far a PostgreSQL sink has got with its progress row since the job was opened.
enum sink_claim {
    SINK_UNCLAIMED,
    SINK_CLAIMED,
    SINK_CLAIM_LOST, // the row is another database's, and this database has never written
};

enum backfill_state {
    BACKFILL_NONE,
    BACKFILL_RUNNING,
    BACKFILL_DONE,
    BACKFILL_CANCELED,
    BACKFILL_FAILED,
};

// The progress of a sink's last backfill (sinks/backfill.h).
struct backfill_status {
    enum backfill_state state;
    int64_t total;        // the number of rows at its start
    int64_t rows, failed; // the rows that it has read, and those of them that have failed
    int64_t deliveries;   // the number that it has queued
    char error[ERR_TEXT_MAX];
};

// What the last comparisons of a sink's mirrors with their tables have found.
struct mirror_status {
    int count, not_compared;         // mirrors
    int64_t missing, extra, changed; // rows
    int64_t compared_at;             // the oldest of the comparisons; 0: a mirror has had none
    int64_t overdue_at;              // from when the lack of a result is a problem; 0: unknown
    char drift[ERR_TEXT_MAX];        // the tables that differ, with some keys, or ""
    char obstacle[ERR_TEXT_MAX];     // why a mirror was not compared, or ""
};

enum mirror_request {
    MIRRORS_POLL,
    MIRRORS_COMPARE,
    MIRRORS_REPAIR, // resyncs the mirrors that are known to differ, and then compares
};

struct sink_status {
    char name[SINK_NAME_BYTES_MAX + 1];
    enum sink_kind kind;
    enum sink_state state;
    char why[ERR_TEXT_MAX]; // the reason of the state; with SINK_RUNNING, a warning or ""
    enum sink_claim claim;
    struct backfill_status backfill;
    int64_t queued, bytes; // the rows of the queue, the parked ones included
    int64_t pending;       // the mirrored rows that wait to be written
    int64_t in_flight;     // requests
    int64_t parked;
    int64_t oldest_at; // when the oldest row of the queue was added; 0: the queue is empty
    bool full;         // whether the queue has reached a limit, so that the job stops reading
    char last_error[ERR_TEXT_MAX];
    int64_t last_error_at;
    int64_t delivered, failures, dead_letters; // totals since the job was opened
    struct mirror_status mirrors;
};

// Returns the status of each sink as of the job's last turn, or NULL if there is none. The caller
// frees the array. Any thread may call this.
struct sink_status *job_sink_status(struct job *j, size_t *n);
// Passes a request to a sink, from any thread. Returns 1 with the findings once all requests are
// carried out, 0 until then, or an error if the sink cannot do that at present.
int job_sink_request(struct job *j, const char *sink, enum mirror_request request,
                     struct mirror_status *out, struct err *e) LEAT_CHECKED;
// Commits `record` and then requests MIRRORS_REPAIR. Call it between turns, on the job's thread.
int job_sink_repair(struct job *j, const char *sink, const struct job_transaction *record,
                    struct mirror_status *out, struct err *e) LEAT_CHECKED;

#endif
