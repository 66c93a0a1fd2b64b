// SPDX-License-Identifier: Apache-2.0
//
// Administrative actions that unblock a job's inputs and outputs: `leat outbox
// send|drop|match|accept|pause|resume`, `leat inputs resume` and POST /v1/outbox/decisions. The
// caller supplies callbacks that deliver the actions to the job.
#ifndef LEAT_JOBS_DLQ_ADMIN_OVERRIDE_ACTION_H
#define LEAT_JOBS_DLQ_ADMIN_OVERRIDE_ACTION_H

#include "runtime/jobs/actions/outbox_backlog.h"
#include "runtime/plan/plan.h"

enum { OVERRIDE_TOPICS_MAX = 100 };

struct override_result {
    int64_t records; // unpublished records that are being resent or dropped
    size_t n;
    const char *topics[OVERRIDE_TOPICS_MAX];   // topics, sinks, or RULING_ALL_OUTPUTS
    const char *outcomes[OVERRIDE_TOPICS_MAX]; // the result per topic; NULL: not done yet
};

struct override_request {
    const char *data_dir, *job;
    const char *db;          // path of the job database
    struct plan_shard shard; // the shard that `db` belongs to; zero without shards
    enum ruling_kind kind;
    // The topics or sinks. If there are none, `send` and `drop` apply to all blocked topics, and
    // `pause` and `resume` to all sinks.
    const char *const *topics;
    size_t n_topics;
    int64_t from; // the offset at which an input resumes (see struct ruling)
    const char *reason, *who;
    bool dry_run;
    // The status of the running job, or NULL. With a status, only topics that the job reports as
    // stuck are selected, and finding none is no error, so a request can be repeated. With NULL,
    // `accept` and `match` always apply, and `send` or `drop` fails with LEAT_ENOTFOUND unless
    // backlog_is_stuck is true for the topic.
    const struct job_status *status;
    // Stores one action per topic of `result` in the job database.
    int (*submit)(struct override_request *r, const struct override_result *result,
                  const struct decision *decisions, struct err *e);
    // Returns whether to keep waiting for the job to carry out a `leat outbox` action.
    bool (*keeps_waiting)(struct override_request *r);
    // What `submit` may set:
    int built;        // the version being built that has got the actions, or 0
    bool is_declined; // the actions were only for a stopped version, and there is none
};

// Returns LEAT_EUSAGE if the request's parts contradict each other. It does not read `db`.
int override_validate(const struct override_request *r, struct err *e) LEAT_CHECKED;
// Validates and submits the request, and waits for its outcomes, which are allocated in the arena.
int override_run(struct override_request *r, struct arena *a, struct override_result *out,
                 struct err *e) LEAT_CHECKED;
// Calls override_run, and writes the response of POST /v1/jobs/JOB/actions.
int override_respond(struct override_request *r, struct arena *a, struct override_result *result,
                     struct buf *out, struct err *e) LEAT_CHECKED;
// Writes the response of POST /v1/outbox/decisions. `waiting` is the message for a topic without an
// outcome.
void override_json(const struct override_request *r, const struct override_result *result,
                   const char *waiting, struct buf *out);

// Returns LEAT_EUSAGE for an action that a job with this many shards does not support.
int override_check_shards(enum ruling_kind kind, const char *job, int n_shards,
                          struct err *e) LEAT_CHECKED;

// Returns the word of an action as a user types it.
const char *override_kind_name(enum ruling_kind kind);
// Parses an action of `leat outbox`. `drop` and `accept` give the kinds for topics.
bool override_parse_output_kind(const char *word, enum ruling_kind *out);
// Turns an action into the one of the same name for sinks. Returns false if there is none.
bool override_aim_at_sinks(enum ruling_kind *kind);
bool override_is_for_sinks(enum ruling_kind kind);

#endif
