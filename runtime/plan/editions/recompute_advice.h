// SPDX-License-Identifier: Apache-2.0
//
// The advice of the messages whose remedy is to compute a job's results again from its input. How a
// user does that depends on whether the job declares its version.
#ifndef LEAT_PLAN_EDITIONS_RECOMPUTE_ADVICE_H
#define LEAT_PLAN_EDITIONS_RECOMPUTE_ADVICE_H

struct plan;

struct recompute_advice {
    char text[200];
};

struct recompute_advice recompute_advice_of(const struct plan *p);
// Returns an imperative clause in lower case, as in "to rebuild them, %s". The string is valid
// until the end of the statement.
#define recompute_advice(plan) (recompute_advice_of(plan).text)

#endif
