// SPDX-License-Identifier: Apache-2.0
//
// leat run --exec: an empty server that lives as long as one command.
#ifndef LEAT_APP_CLI_SCRATCH_H
#define LEAT_APP_CLI_SCRATCH_H

#include "runtime/app/command.h"

// Calls `serve` in a child process, so no thread may have been started. Returns an exit code.
int scratch_run(struct args *a, int (*serve)(struct args *a));

#endif
