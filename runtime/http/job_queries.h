// SPDX-License-Identifier: Apache-2.0
//
// The HTTP server's interface for querying jobs, and the paths of their named queries.
//
// Jobs are reference-counted, so replacing a job waits for nobody: running requests finish with the
// old job, and the last of them frees it.
#ifndef LEAT_HTTP_JOB_QUERIES_H
#define LEAT_HTTP_JOB_QUERIES_H

#include <stdatomic.h>

#include "runtime/engine/query.h"

struct commit_gate;
struct http_server;
struct job_progress;

// A queryable job. The application implements the functions, and any thread may call them.
struct http_job {
    const char *name;
    const char *file;        // the job file, for error responses; may be NULL
    int version;             // the job's version for the Leat-Job header; 0: no such header
    const struct plan *plan; // the source of the job's inputs, for permissions; may be NULL
    // If `plan` has no nodes: a plan with the job's sources and outputs. Otherwise NULL.
    const struct plan *topology;
    const struct plan_query *queries;
    int n_queries;
    atomic_int holds;         // the reference count; starts at 1, for the creator
    atomic_bool halted;       // the job will not commit again, so waiting for its offsets fails
    struct commit_gate *gate; // NULL unless the job is replicated; `destroy` releases it
    // How far the job has read and published (engine/progress/job_progress.h). NULL until it runs.
    struct job_progress *_Atomic progress;
    // Returns a database reader for this thread's exclusive use, until it calls give_back.
    struct query_reader *(*borrow)(struct http_job *j, struct err *e);
    void (*give_back)(struct http_job *j, struct query_reader *r);
    void (*destroy)(struct http_job *j); // called by the last http_job_release
};

struct http_job *http_job_hold(struct http_job *j);
void http_job_release(struct http_job *j); // accepts NULL
// Returns a new reference to a shard of the job called `name`, or NULL if there is none. A job
// without shards is shard 0.
struct http_job *http_job_find_shard(struct http_server *s, const char *name, int shard);

// Returns which shard of its job `j` is. The shards of a job have the same name and share paths.
static inline struct plan_shard http_job_shard(const struct http_job *j)
{
    return j->plan != NULL && j->plan->shard.count > 1 ? j->plan->shard : (struct plan_shard){0, 1};
}

// Checks that the job `j` could replace `old`, which may be NULL. Fails with LEAT_EEXISTS, naming
// both queries, if two queries would have the same URL path. With authentication, only the log
// names them.
int http_check_job(struct http_server *s, struct http_job *j, const struct http_job *old,
                   struct err *e) LEAT_CHECKED;
// Atomically replaces the query URLs of the job `old` with those of `j`. Either may be NULL.
// http_check_job must have succeeded first, on the same thread.
void http_replace_job(struct http_server *s, struct http_job *old, struct http_job *j);
// Wakes the requests that wait for the job `name` to reach an offset. NULL means every job.
void http_job_moved(struct http_server *s, const char *name);

#endif
