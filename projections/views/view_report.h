// SPDX-License-Identifier: Apache-2.0
//
// Introspection of materialized views: their stages for `leat explain`, and their work for metrics.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_REPORT_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_REPORT_H

#include "projections/views/view_refresh.h"
#include "runtime/engine/store.h"

// Compiles the plan's views, and appends their stages as text, or with `json` as the field
// "materialized" of an open object. Then appends the plain views that are absent from the job
// database, or the field "absent_views". Omits what is empty. Fails with LEAT_ELOAD.
int view_explain(const struct plan *p, bool json, struct buf *out, struct err *e) LEAT_CHECKED;
// Returns the counts of all stages of a view. Any thread may call it while the store is open.
struct view_stage_counts view_work(struct store *s, const char *view);

struct ddl;

// Warns of each view whose work per change grows with its groups.
void view_warn_rereads(const struct plan *p, const struct ddl *d, struct diagnostics *warnings);

#endif
