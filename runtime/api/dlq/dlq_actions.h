// SPDX-License-Identifier: Apache-2.0
//
// Submits operator actions to a job of this server, or to the version that is being built.
#ifndef LEAT_API_DLQ_DLQ_ACTIONS_H
#define LEAT_API_DLQ_DLQ_ACTIONS_H

#include "runtime/api/route_helpers.h"
#include "runtime/engine/dlq/decision.h"

// Sets *version if the actions have gone to a version that is being built. Clears *n if the request
// has `only_stopped`, and no version has stopped at an input.
int dlq_submit_actions(struct http_call *c, struct hosted_job *j, const struct decision *all,
                       size_t *n, int *version, struct err *e) LEAT_CHECKED;

#endif
