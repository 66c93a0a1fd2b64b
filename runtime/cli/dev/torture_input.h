// SPDX-License-Identifier: Apache-2.0
//
// Loads the --input files of `leat torture` into memory as a sample of records. See
// torture_input.c.
//
// A line in the format of `leat consume --json` needs only `topic` and `value`. Offsets start at 0.
#ifndef LEAT_CLI_DEV_TORTURE_INPUT_H
#define LEAT_CLI_DEV_TORTURE_INPUT_H

#include "runtime/cli/command.h"
#include "runtime/jobs/torture/fault_schedule_runner.h"

// Reads the sample. Returns EXIT_OK, or prints the error and returns the exit code. Call
// sample_deinit in both cases.
int sample_read(struct sample *s, const struct plan *p, const struct args *a);
void sample_deinit(struct sample *s);

#endif
