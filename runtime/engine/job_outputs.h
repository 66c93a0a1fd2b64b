// SPDX-License-Identifier: Apache-2.0
//
// Acquires and releases a job's output topics, between steps.
#ifndef LEAT_ENGINE_JOB_OUTPUTS_H
#define LEAT_ENGINE_JOB_OUTPUTS_H

#include "runtime/base/err.h"

struct job;
struct override_context;

// Fences and opens the outputs, and lets the relay begin. Call it until it succeeds.
int job_outputs_open(struct job *j, const struct override_context *about,
                     struct err *e) LEAT_CHECKED;
// Gives up the outputs, so that the job opens them again before its next step.
void job_outputs_release(struct job *j);
// Opens j->run, and its queue of corrections unless the job runs in a mode that must not publish.
int job_open_run(struct job *j, struct err *e) LEAT_CHECKED;

#endif
