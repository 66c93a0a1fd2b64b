// SPDX-License-Identifier: Apache-2.0
//
// The read side of jobs as the HTTP server knows it, and the paths of their named queries.
//
// Whoever uses a job holds a counted reference. So a job is replaced without waiting for anybody:
// running requests finish with the old one, and the last of them frees it.
#ifndef LEAT_HTTP_JOB_H
#define LEAT_HTTP_JOB_H

#include <stdatomic.h>

#include "runtime/engine/query.h"

struct http_server;

// The app implements the functions, and any thread may call them.
struct http_job {
    const char *name;
    const char *file; // the job's Lua file, for problems; may be NULL
    int version;      // the job's version for the Leat-Job header; 0: no such header
    const struct plan_query *queries;
    int n_queries;
    atomic_int holds;   // begins at 1, for the maker
    atomic_bool halted; // no commit will come, so a wait for a position is refused
    // A reader for this thread alone, until it is given back.
    struct query_reader *(*borrow)(struct http_job *j, struct err *e);
    void (*give_back)(struct http_job *j, struct query_reader *r);
    void (*destroy)(struct http_job *j); // called by the last http_job_release
};

struct http_job *http_job_hold(struct http_job *j);
void http_job_release(struct http_job *j); // NULL is fine
// Holds the version that answers the queries of the job of that name. NULL if there is none.
struct http_job *http_job_find(struct http_server *s, const char *name);

// Checks that `j` could replace `old`, which may be NULL. LEAT_EEXISTS names the two queries that
// claim one path.
int http_check_job(struct http_server *s, struct http_job *j, const struct http_job *old,
                   struct err *e) LEAT_CHECKED;
// Replaces the paths of `old` by those of `j` in one step. Either may be NULL. http_check_job must
// have allowed it, on the same thread.
void http_replace_job(struct http_server *s, struct http_job *old, struct http_job *j);
// Wakes the requests that wait for a position of that job, or of any job if `name` is NULL.
void http_job_moved(struct http_server *s, const char *name);

#endif
