// SPDX-License-Identifier: Apache-2.0
//
// The background tasks that run purges and their previews, at most one for each job or shard.
#ifndef LEAT_SERVER_ERASURE_PURGE_TASK_H
#define LEAT_SERVER_ERASURE_PURGE_TASK_H

#include "runtime/jobs/erasure/purge_state.h"
#include "runtime/server/server.h"

struct purge_request {
    const char *by, *reason, *key; // each may be NULL
    int64_t through, commands_end; // upper limits, such as those of a preview; or INT64_MAX
    bool is_preview;
    struct erasure_page absent; // as in struct purge; it is not stored, and must outlive the task
};

// Starts a purge, on the main thread. It is durable once purge_read gives it an id. Returns
// LEAT_EAGAIN while the job has another purge or preview.
int purge_begin(struct server *s, struct hosted_job *j, const struct purge_request *r,
                struct err *e) LEAT_CHECKED;
// Reads the job's running or last purge into a zeroed state, whose report the caller frees. A
// preview is found only by its `key`, which may be NULL.
int purge_read(struct server *s, const struct hosted_job *j, const char *key,
               struct purge_state *out, struct err *e) LEAT_CHECKED;
// Writes why the job's purge does not advance, or "" if it does or there is none.
void purge_problem(struct server *s, const struct hosted_job *j, char why[ERR_TEXT_MAX]);
// Refuses a deployment during a purge, unless it may be the only fix. For the main thread.
//
//   the purge                                  a reload   a change of the version
//   advances                                   refused    refused, and a rebuild waits
//   is stalled                                 allowed    the same
//   is stalled by a stop, damage or the code   allowed    allowed: its erasures stay pending
int purge_check_deployment(struct server *s, struct hosted_job *j, bool is_reload,
                           struct err *e) LEAT_CHECKED;

#endif
