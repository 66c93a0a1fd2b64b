// SPDX-License-Identifier: Apache-2.0
//
// Keeps the watermarks of windows from going back at an upgrade in place.
//
// Most watermarks are not stored, but follow from those of the sources and from the plan. Under a
// new plan they may come out lower, as when an operator gains a source, and closed windows would
// open again. So the upgrade computes them once more under the old plan, and stores the results as
// lower bounds, which the engine applies (runtime/engine/run/run_watermark_checkpoint.c).
#ifndef LEAT_PROJECTIONS_DEPLOY_WATERMARK_FLOORS_H
#define LEAT_PROJECTIONS_DEPLOY_WATERMARK_FLOORS_H

#include "projections/deploy/sketch.h"
#include "runtime/db/db.h"

// Computes the watermark that a node of the database's plan has as of its last commit.
int watermark_derive(struct db *db, const struct sketch *plan, int node, int64_t *w,
                     struct err *e) LEAT_CHECKED;
// Replaces the stored floors, inside the upgrade's transaction. `is` must have its plan.
int watermark_floors_write(struct db *db, const struct sketch *was, const struct sketch *is,
                           struct arena *a, struct err *e) LEAT_CHECKED;

#endif
