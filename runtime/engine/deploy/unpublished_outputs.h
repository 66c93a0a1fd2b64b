// SPDX-License-Identifier: Apache-2.0
//
// Publishes the outputs and deliveries that a version has left unpublished in shadow mode, once it
// has become the primary. They precede all later outputs. Each leaves _leat_owed in the transaction
// that puts it into the outbox or a sink's queue.
#ifndef LEAT_ENGINE_DEPLOY_UNPUBLISHED_OUTPUTS_H
#define LEAT_ENGINE_DEPLOY_UNPUBLISHED_OUTPUTS_H

#include "runtime/base/err.h"

struct job;

// Between steps: if too many are left for one step, commits some of them and returns 1.
int unpublished_outputs_release_part(struct job *j, struct err *e) LEAT_CHECKED;
// Adds those that are left to the open step, which thereby ends shadow mode.
int unpublished_outputs_release_rest(struct job *j, struct err *e) LEAT_CHECKED;

#endif
