// SPDX-License-Identifier: Apache-2.0
//
// Detection of shadowed routes: a path of one job that is more specific than a path of another job,
// and so takes some of its requests. Only the thread that changes the paths calls these functions.
#ifndef LEAT_HTTP_PATH_OVERLAPS_H
#define LEAT_HTTP_PATH_OVERLAPS_H

#include "runtime/http/job_queries.h"

struct diagnostics;
struct http_route;

// Fails with LEAT_EEXISTS if a path of `j` overlaps with one of another job than `old`.
int path_overlaps_refuse(const struct http_server *s, const struct http_job *j,
                         const struct http_job *old, struct err *e) LEAT_CHECKED;
// Warns of each query of `p` that hides one of `routes`. With a NULL `list`, it logs the warnings.
void path_overlaps_warn_of_routes(const struct plan *p, const struct http_route *const *routes,
                                  struct diagnostics *list);
// Logs a warning for each overlap between `j` and another job or the server's routes.
void path_overlaps_warn(const struct http_server *s, const struct http_job *j);

#endif
