// SPDX-License-Identifier: Apache-2.0
//
// Decides from a plan how long its steady input may wait for a step (engine/pacing).
#ifndef LEAT_PLAN_PLAN_COMMIT_DELAY_H
#define LEAT_PLAN_PLAN_COMMIT_DELAY_H

#include "runtime/plan/plan.h"

#define COMMIT_DELAY_MS_MAX INT64_C(60000)

// Returns the delay in effect, which is 0 for a job that is not paced.
int64_t plan_commit_delay_ms(const struct plan *p);
// Rejects a `commit.delay` that the job cannot have.
int plan_pass_commit_delay(struct plan *p, struct err *e) LEAT_CHECKED;

#endif
