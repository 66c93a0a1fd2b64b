// SPDX-License-Identifier: Apache-2.0
//
// Finds the parked changes of rows whose outputs are being corrected. Readers have an earlier state
// of such a row, which is not stored, so that corrections can miss its old key. A retry of the
// change can also repeat a correction.
#ifndef LEAT_JOBS_REBUILD_PARKED_CHANGES_H
#define LEAT_JOBS_REBUILD_PARKED_CHANGES_H

#include "runtime/base/buf.h"
#include "runtime/engine/store.h"
#include "runtime/plan/plan.h"

// Appends a warning if a changes() node that `nodes` flags has any, unless `out` has text already.
int parked_changes_explain(struct store *s, const struct plan *p, const bool *nodes,
                           struct buf *out, struct err *e) LEAT_CHECKED;

#endif
