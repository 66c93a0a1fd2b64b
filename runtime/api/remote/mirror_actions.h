// SPDX-License-Identifier: Apache-2.0
//
// The actions on a sink's mirrors in POST /v1/jobs/:job/actions. They go to the running sink, and
// the client polls until they are done. A repair is recorded, but a restart does not resume it.
#ifndef LEAT_API_REMOTE_MIRROR_ACTIONS_H
#define LEAT_API_REMOTE_MIRROR_ACTIONS_H

struct hosted_job;
struct http_call;

void mirror_actions_respond(struct http_call *c, struct hosted_job *j, const char *who);

#endif
