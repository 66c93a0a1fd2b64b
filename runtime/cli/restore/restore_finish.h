// SPDX-License-Identifier: Apache-2.0
//
// leat restore --finish: runs the survey of jobs/restore/restore.h for every job and shard,
// in their server or, if none runs, on the data directory, and prints the combined result.
#ifndef LEAT_CLI_RESTORE_RESTORE_FINISH_H
#define LEAT_CLI_RESTORE_RESTORE_FINISH_H

#include "runtime/base/buf.h"
#include "runtime/cli/command.h"

// Runs the command, and returns its exit code.
int restore_finish_run(const struct args *a);
// Appends the survey of a directory that has just been restored, as text or as the JSON field
// "finish", and stores the decision with --accept. Only that can fail.
int restore_finish_after(const struct args *a, const char *data_dir, struct buf *out,
                         struct err *e) LEAT_CHECKED;

#endif
