// SPDX-License-Identifier: Apache-2.0
//
// Compares the keys by which two plans of a job order the rows that they send to a sink. A queue
// has no order between different keys, so it must be empty when a row's key changes.
#ifndef LEAT_PLAN_SINKS_PLAN_SINK_KEYS_H
#define LEAT_PLAN_SINKS_PLAN_SINK_KEYS_H

#include "runtime/plan/plan.h"

// Tests whether the sink gets rows in both plans, and `after` lacks a key that `before` uses.
bool plan_sink_keys_differ(const struct plan *before, const struct plan *after, const char *sink);

#endif
