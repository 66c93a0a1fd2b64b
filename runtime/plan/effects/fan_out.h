// SPDX-License-Identifier: Apache-2.0
//
// Fan-out: where one record can become several.
#ifndef LEAT_PLAN_EFFECTS_FAN_OUT_H
#define LEAT_PLAN_EFFECTS_FAN_OUT_H

#include "runtime/plan/plan.h"

// Returns whether `from`, which is an input of `to`, can cause records there.
bool plan_edge_has_records(const struct plan *p, const struct plan_node *from,
                           const struct plan_node *to);
// Returns whether the node itself may emit several records for one.
bool plan_node_fans_out(const struct plan *p, struct plan_node *n);

#endif
