// SPDX-License-Identifier: Apache-2.0
//
// `leat outbox repair`, and the requests by which commands have a running sink compare its mirrors.
// A command never connects to PostgreSQL itself, so it needs no secret and cannot fence the sink.
#ifndef LEAT_CLI_JOB_MIRROR_COMMANDS_H
#define LEAT_CLI_JOB_MIRROR_COMMANDS_H

#include "runtime/cli/api_client.h"

// Has the sink compare its mirrors, and waits. Gives the object of sink_backlog_put_mirrors, which
// is in the client's arena.
int mirror_commands_compare(struct api_client *q, const char *job, const char *sink,
                            struct value *out, struct err *e) LEAT_CHECKED;
int mirror_commands_repair(const struct args *a, struct err *e) LEAT_CHECKED;
// Prints a warning if the sink has parked rows, since a comparison does not count them as drift.
void mirror_commands_warn_of_parked(struct api_client *q, const char *job, const char *sink);

#endif
