// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a job can be rebuilt from a changelog's live rows alone.
#ifndef LEAT_PLAN_CHANGELOGS_PLAN_TOMBSTONES_H
#define LEAT_PLAN_CHANGELOGS_PLAN_TOMBSTONES_H

#include "runtime/plan/plan.h"

// Tests whether a tombstone of the source may do more than retract its row, as a soft delete does.
bool plan_needs_tombstones(const struct plan *p, int source);

#endif
