// SPDX-License-Identifier: Apache-2.0
//
// Helpers shared by the HTTP route handlers. Each handler's file defines its routes
// (runtime/http/route_call.h), and routes.c lists them.
#ifndef LEAT_API_ROUTE_HELPERS_H
#define LEAT_API_ROUTE_HELPERS_H

#include "runtime/server/server.h"
#include "runtime/base/early_return.h"
#include "runtime/http/route_call.h"
#include "runtime/record/json_put.h"

static inline struct server *api_server(const struct http_call *c)
{
    return c->app;
}

// Returns whether the caller may read the job.
bool api_sees_job(const struct http_call *c, const struct hosted_job *j);
// Returns a reference to the job named by the parameter or field "job": to the shard c->shard, or
// to shard 0 if the request is for all. If there is none, responds with 404 and returns NULL;
// likewise with 403 if the caller may not read it.
struct hosted_job *api_job(struct http_call *c);
// Like api_job, but also responds with 503 and returns NULL if the job has no database.
struct hosted_job *api_job_with_db(struct http_call *c);
// Reads a job's status under the lock of the server's jobs.
void api_job_status(struct http_call *c, struct hosted_job *j, struct job_status *out);
// Has the job commit the records that pacing holds back, and returns the lag that remains.
int64_t api_job_flush(struct http_call *c, struct hosted_job *j);
// Copies the names of the jobs that the caller may read into its arena, and returns their number.
size_t api_job_names(struct http_call *c, const char ***out);
// Calls `each` for the job named by the parameter "job", or else for those of api_job_names in name
// order, until it returns non-zero. Skips jobs without a database. Returns false after responding
// with an error.
bool api_each_job(struct http_call *c,
                  int (*each)(struct http_call *c, struct hosted_job *j, void *arg, struct err *e),
                  void *arg);
// Returns the name that is stored with an operator action.
const char *api_operator_name(const struct http_call *c);
// Returns the strings of an optional array in the body, or NULL if an element is not a string.
const char **api_text_list(struct http_call *c, const char *name, size_t *n);
// Like http_answer_failed, but LEAT_EUSAGE gets the code "parameter", by which a command knows it.
void api_answer_command_error(struct http_call *c, const struct err *e);
// Creates a deserializer that knows the registry's schemas and those stored with the job.
struct deserializer *api_deserializer(struct http_call *c, const struct hosted_job *j);

struct submission;
// Calls server_deploy_file and returns its result. Writes the response unless that is 0.
int api_submit_file(struct http_call *c, const struct hosted_job *j, const struct submission *how,
                    struct err *e) LEAT_CHECKED;
// Calls server_deploy_code for the job that the path names, and writes the response.
void api_submit_code(struct http_call *c, struct submission how);

// The options of the routes that deploy code.
#define DEPLOY_FIELDS                                                                              \
    {"from_now", HTTP_BOOL, "keep the rows that the changed job would compute differently",        \
     HTTP_OPTIONAL},                                                                               \
        {"drop_removed", HTTP_BOOL, "delete the data of removed tables and operators",             \
         HTTP_OPTIONAL},                                                                           \
        {"accept", HTTP_BOOL, "for a job without `version`: do what the questions state",          \
         HTTP_OPTIONAL},                                                                           \
    {                                                                                              \
        "recompute", HTTP_BOOL, "for a job without `version`: compute everything again",           \
            HTTP_OPTIONAL                                                                          \
    }

// The handler of a route for one job. api_serve_job looks up the job and calls `work`. If `work`
// fails without writing an error response, api_serve_job writes one.
struct job_handler {
    int (*work)(struct http_call *c, struct hosted_job *j, struct err *e);
};
void api_serve_job(struct http_call *c);
#define JOB_HANDLER(work) .handle = api_serve_job, .arg = (&(const struct job_handler){work})

#endif
