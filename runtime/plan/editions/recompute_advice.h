// SPDX-License-Identifier: Apache-2.0
//
// The advice of the messages whose remedy is to compute a job's results again from its input. How a
// user does that depends on whether the job declares its version.
#ifndef LEAT_PLAN_EDITIONS_RECOMPUTE_ADVICE_H
#define LEAT_PLAN_EDITIONS_RECOMPUTE_ADVICE_H

struct plan;

// Returns an imperative clause in lower case, as in "to rebuild them, %s".
const char *recompute_advice(const struct plan *p);

#endif
