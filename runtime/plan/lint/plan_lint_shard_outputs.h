// SPDX-License-Identifier: Apache-2.0
//
// Finds a repartition topic whose writers share no watermark. If a job with shards publishes under
// another key, each partition of the topic has the records of all shards, in any order of event
// time. A job that reads the topic then takes the records of the slower shards as late.
#ifndef LEAT_PLAN_LINT_PLAN_LINT_SHARD_OUTPUTS_H
#define LEAT_PLAN_LINT_PLAN_LINT_SHARD_OUTPUTS_H

#include "runtime/plan/plan.h"

// Appends a warning for each `to` of `writer` whose records may be late in `reader`.
void plan_lint_shard_outputs(const struct plan *writer, const struct plan *reader,
                             struct diagnostics *list);

#endif
