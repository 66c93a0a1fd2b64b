// SPDX-License-Identifier: Apache-2.0
//
// The functions that a job's loop (job.c) shares with its commit, decisions and status.
#ifndef LEAT_ENGINE_JOB_LOOP_H
#define LEAT_ENGINE_JOB_LOOP_H

#include "runtime/engine/job.h"

// Tests that no transaction is open, and that neither the gate nor time is held.
bool job_is_between_calls(const struct job *j);
// Loads topics, positions and held keys. Each turn repeats this until it succeeds.
int job_get_ready(struct job *j, struct err *e) LEAT_CHECKED;
// Makes the job look up its topics, positions and unpublished outputs again.
void job_start_over(struct job *j);
// Renews what job_status returns. If a step is sealed, that takes effect with its commit.
void job_publish_status(struct job *j);
// Logs and lists the warnings that hold now, so that they precede the results that they concern.
void job_publish_conditions(struct job *j);

#endif
