// SPDX-License-Identifier: Apache-2.0
//
// Deny-by-default authorization of end users: the callers who have logged in with a JWT.
//
// An end user has no scope and no permission (caller.c), so every route and every filter of results
// treats one as a stranger. These are the only ways in, in the jobs that `auth.jwt.jobs` permits:
//
//   a named query with `allow`       end_user_bind_query
//   a route that has `for_users`     its handler decides, from the plan that it uses
//
// The version of the job that serves a request decides. So a forwarded request carries the claims,
// and the owner fills the parameters. A live query stops when its `allow` or `claims` changes.
#ifndef LEAT_HTTP_END_USERS_H
#define LEAT_HTTP_END_USERS_H

#include "runtime/http/route_call.h"

struct plan_query;

// These do nothing and return true for other callers. On failure they set an error response.

// Checks the query's `allow`, and adds the parameters that claims fill to the call's arguments. It
// replaces those that it has added before, for another version of the query.
bool end_user_bind_query(struct http_call *c, const struct plan_query *q) LEAT_CHECKED;
// Counts a client's request until end_user_leave, unless its user has too many in progress.
bool end_user_admit(struct http_call *c) LEAT_CHECKED;
void end_user_leave(struct http_call *c);

// Responds with 403. The response is the same for what is closed and for what does not exist.
void end_user_refuse(struct http_call *c);
// Responds to an error of plan_access.h with 403 or 400.
void end_user_failed(struct http_call *c, const struct err *e);
// Replaces the text of a query's error that could quote data, since that may be another user's.
void end_user_redact(struct err *e);

#endif
