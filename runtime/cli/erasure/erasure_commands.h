// SPDX-License-Identifier: Apache-2.0
//
// The commands that carry erasures across a restore. Each returns an exit code.
#ifndef LEAT_CLI_ERASURE_ERASURE_COMMANDS_H
#define LEAT_CLI_ERASURE_ERASURE_COMMANDS_H

#include "runtime/cli/command.h"

// Runs `leat purge JOB --export`.
int erasure_command_export(const struct args *a);
// Runs `leat restore --serve-unerased`.
int erasure_command_release(const struct args *a);
// Refuses a command that would show the data of a quarantined or partly restored directory.
int erasure_command_check_quarantine(const struct args *a);

#endif
