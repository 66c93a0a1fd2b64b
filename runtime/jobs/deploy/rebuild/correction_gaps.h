// SPDX-License-Identifier: Apache-2.0
//
// Finds what the corrections of keyed outputs (output_handover.h) cannot repair:
//
//   a sink's gap     Its receiver may differ from what the job's code gives. A switch sends only
//                    the difference between two versions, so it reports this. The new version
//                    starts without a gap.
//   a resumed topic  It gets rows again, after code that did not write them. Nothing has recorded
//                    which keys it has, so its stale keys cannot be deleted.
//   a parked change  Readers have an earlier state of its row, which is not stored, so corrections
//                    can miss its old key. A retry of the change can also repeat a correction.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_CORRECTION_GAPS_H
#define LEAT_JOBS_DEPLOY_REBUILD_CORRECTION_GAPS_H

#include "runtime/engine/store.h"
#include "runtime/plan/changelogs/keyed_outputs.h"

// Stores the gaps of an in-place change in the open step. `has_failed`: its listing is incomplete.
int sink_gaps_store(struct store *s, const struct plan *p, const struct keyed_change *c,
                    bool has_failed, struct err *e) LEAT_CHECKED;
// Reads the gaps from the store of `before`. Adds a sentence for each to c->stale, which is an
// objection, or to `missing` if the receiver can only lack rows.
int sink_gaps_explain(struct store *s, const struct plan *before, const struct plan *after,
                      struct keyed_change *c, struct buf *missing, struct err *e) LEAT_CHECKED;
// Appends a sentence about each resumed topic of `p`. `path` is the database of `old`.
void resumed_topics_explain(const struct plan *old, const struct plan *p, const char *path,
                            struct buf *out);
// Appends a warning if a changes() node that `nodes` flags has parked changes, unless `out` has
// text already.
int parked_changes_explain(struct store *s, const struct plan *p, const bool *nodes,
                           struct buf *out, struct err *e) LEAT_CHECKED;

#endif
