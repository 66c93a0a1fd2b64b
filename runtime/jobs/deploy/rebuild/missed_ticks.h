// SPDX-License-Identifier: Apache-2.0
//
// Gap detection for the ticks of `every`. A version that is rolled back to gets only the last of
// those that were due while it was retired.
#ifndef LEAT_JOBS_REBUILD_MISSED_TICKS_H
#define LEAT_JOBS_REBUILD_MISSED_TICKS_H

#include "projections/deploy/shadow_version_outputs.h"
#include "projections/deploy/version_lineage.h"

struct db;

// Stores NUMBER_MISSED_TICKS if `own` lags `primary` by over a tick. Needs an open transaction.
int missed_ticks_note(const struct lineage *l, struct store *own, struct db *primary,
                      struct err *e) LEAT_CHECKED;

#endif
