// SPDX-License-Identifier: Apache-2.0
//
// Preflight checks of `leat plan` against an external cluster.
#ifndef LEAT_JOBS_DEPLOY_EXTERNAL_CLUSTER_PREFLIGHT_H
#define LEAT_JOBS_DEPLOY_EXTERNAL_CLUSTER_PREFLIGHT_H

#include "runtime/base/buf.h"
#include "runtime/connect/kafka/cluster_check.h"
#include "runtime/plan/plan.h"

// Inspects the topics that the job reads and writes. `out` points into the plan and the arena.
// `replicated_shards` is 0 unless the job is to be replicated.
int preflight_inspect(const struct plan *p, const struct external_config *config,
                      int replicated_shards, struct arena *a, struct cluster_check *out,
                      struct err *e) LEAT_CHECKED;
// Appends the result of preflight_inspect as text. Names from the cluster are not escaped.
void preflight_text(const struct cluster_check *x, const struct external_config *config,
                    struct buf *out);
void preflight_json(const struct cluster_check *x, const struct external_config *config,
                    struct buf *out);

#endif
