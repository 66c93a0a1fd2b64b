// SPDX-License-Identifier: Apache-2.0
//
// Reachability in a plan's graph: finds the topics that get the changelog of a materialized view.
#ifndef LEAT_PROJECTIONS_DEPLOY_VIEW_OUTPUTS_H
#define LEAT_PROJECTIONS_DEPLOY_VIEW_OUTPUTS_H

#include "projections/deploy/sketch.h"

struct db;

// Tests whether the plan reads the changes of a view.
bool view_outputs_exist(const struct sketch *o, const char *view, struct arena *a);
// Tests whether an in-place change publishes all rows of a view. It does if the view's changes
// reach a new topic, unless the rows would also be repeated to a reader that may count them twice.
bool view_outputs_need_rows(const struct sketch *was, const struct sketch *is, const char *view,
                            struct arena *a);
// Describes the new `to` at is->nodes[node] by what it gets of a view's existing rows. Returns NULL
// unless it is a new topic of a view.
const char *view_outputs_explain(const struct sketch *was, const struct sketch *is, int node,
                                 struct arena *a);

// Returns the warning for `leat outbox match` and `accept`, which names the topics that views feed.
// Returns NULL if there are none, or if the stored plan cannot be read. `is_planned` words it for
// an action that has not been taken.
const char *view_outputs_warning(struct db *db, bool is_planned, struct arena *a);
const char *view_outputs_warning_at(const char *path, bool is_planned, struct arena *a);

#endif
