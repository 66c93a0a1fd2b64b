// SPDX-License-Identifier: Apache-2.0
//
// Reads a shard's unpublished records and the state of its sinks, as GET /v1/outbox has them.
#ifndef LEAT_CLI_JOB_OUTBOX_STATE_H
#define LEAT_CLI_JOB_OUTBOX_STATE_H

#include "runtime/cli/job/job_client.h"

// Puts the lists in c->response. From the files it has `matching`, the text of backlog_matching,
// in place of `unsure`.
int outbox_state_read(struct job_client *c, int shard, struct err *e) LEAT_CHECKED;
// Returns the object of a sink in that response, or VALUE_MISSING.
struct value outbox_state_sink(struct job_client *c, const char *name);

#endif
