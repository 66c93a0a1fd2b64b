// SPDX-License-Identifier: Apache-2.0
//
// A snapshot differential between two versions of a job, at a switchover or rollback. The new
// version has published nothing in shadow mode, so the outputs of a view's changes() still show the
// old version's rows. The difference is queued in the new version's backlog, for outputs only.
// A version that replaces another at once starts empty, so the difference deletes the old rows.
//
// This serves the jobs without RULE_OUTPUT_CORRECTIONS. The difference is one of rows, which pass
// the job's filters like any other change, whereas that rule compares what the outputs get.
//
// The queue replaces that of an earlier attempt. If the switchover fails afterwards, the new
// version emits it in shadow mode, where it has no effect, and the next attempt computes it again.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_HANDOVER_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_HANDOVER_H

#include "projections/stored_numbers.h"
#include "runtime/engine/store.h"

// SQL for the last id in _leat_view_changes that a handover has queued.
#define VIEW_HANDOVER_ID(file) "coalesce(" NUMBER_SQL(file, VIEW_HANDOVER, "NULL") ", 0)"

// Compares with the database at `old_path`, whose job must not commit any more, in a transaction of
// its own. Call it between two steps. Commits nothing unless the plan reads the changes of a view.
int view_handover(struct store *s, const char *old_path, int64_t now, struct err *e) LEAT_CHECKED;

#endif
