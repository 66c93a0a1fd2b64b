// SPDX-License-Identifier: Apache-2.0
//
// Follows the deployment of a job with automatic versions to its outcome, for `leat deploy`,
// `reload`, `switch` and `rollback`. It only polls, so ending the command changes nothing.
#ifndef LEAT_CLI_DEPLOY_DEPLOY_OUTCOME_H
#define LEAT_CLI_DEPLOY_DEPLOY_OUTCOME_H

#include "runtime/cli/api_client.h"

#define DEPLOY_OPTIONS                                                                             \
    {"--accept", 0, NULL, "do what the question states"},                                          \
        {"--recompute", 0, NULL, "compute all tables and state again, also the unchanged ones"},   \
        {"--from-now", 0, NULL, "keep the rows that the changed job would compute differently"},   \
        {"--drop-removed", 0, NULL, "delete the data of removed tables and operators"}
#define DEPLOY_EXITS COMMAND_EXITS ", 4 there is a question, and the old code runs"

// Fails with LEAT_EUSAGE if DEPLOY_OPTIONS contradict each other.
int deploy_options_check(const struct args *a, struct err *e) LEAT_CHECKED;

// Tests whether the last response, which may be a refusal, is that of such a deployment.
bool deploy_outcome_is_due(struct api_client *q);
// Prints the decision, waits until the code is live or cannot be, and returns the exit code.
// `refusal` is the error of the request, or NULL. `done` is a word such as "deployed".
int deploy_outcome_await(struct api_client *q, const char *job, const char *done,
                         const struct err *refusal);

#endif
