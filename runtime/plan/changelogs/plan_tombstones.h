// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a job can be rebuilt from a changelog's live rows alone.
//
// It cannot if a deletion reaches :process, :match, :merge, $old, a table with another writer, or a
// function that returns or writes something for nil. The spool of a captured table then keeps the
// keys of deleted rows forever. Otherwise it purges them after 7 days, unless a running or kept
// version has yet to read the deletion or has parked it.
#ifndef LEAT_PLAN_CHANGELOGS_PLAN_TOMBSTONES_H
#define LEAT_PLAN_CHANGELOGS_PLAN_TOMBSTONES_H

#include "runtime/plan/plan.h"

// Tests whether a tombstone of the source may do more than retract its row, as a soft delete does.
bool plan_needs_tombstones(const struct plan *p, int source);

#endif
