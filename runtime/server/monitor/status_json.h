// SPDX-License-Identifier: Apache-2.0
//
// The JSON document of /status, which the console, `leat status`, `leat top` and `leat run` show.
#ifndef LEAT_SERVER_MONITOR_STATUS_JSON_H
#define LEAT_SERVER_MONITOR_STATUS_JSON_H

#include "runtime/http/caller.h"
#include "runtime/server/monitor/monitor.h"

// Appends the JSON of /status; the caller has locked `m`. `gap` is whitespace put before each job.
// It leaves out the jobs and problems that `caller` may not see.
void status_write(struct monitor *m, const struct http_caller *caller, const char *gap,
                  struct buf *json);
// Appends the field "problems", with those of the service that `caller` may see.
void status_write_problems(const struct monitor *m, const struct http_caller *caller,
                           struct buf *json);
bool status_shows_problem(const struct http_caller *caller, const struct problem *p);
// Appends the status of a job in this process as a JSON object, without the closing brace.
void status_write_job(const struct monitor *m, const struct job_snapshot *j, struct buf *json);

#endif
