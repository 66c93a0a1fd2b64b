// SPDX-License-Identifier: Apache-2.0
//
// Runs the administrative actions that unblock a stopped job, such as `leat inputs resume` and
// `leat outbox drop` (jobs/actions/admin_override_action.h): reads options, confirms, prints the
// result.
#ifndef LEAT_CLI_JOB_OVERRIDE_COMMAND_H
#define LEAT_CLI_JOB_OVERRIDE_COMMAND_H

#include "runtime/cli/command.h"
#include "runtime/jobs/actions/admin_override_action.h"

// Runs an action such as `drop JOB` in each shard that the command selects.
int override_command_run(const struct args *a, enum ruling_kind kind, int64_t from,
                         struct err *e) LEAT_CHECKED;

#endif
