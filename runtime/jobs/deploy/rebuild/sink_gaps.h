// SPDX-License-Identifier: Apache-2.0
//
// Remembers that a sink's receiver may differ from what the job's code gives. A switch sends only
// the difference between two versions, so it reports this. The new version starts without a gap.
#ifndef LEAT_JOBS_REBUILD_SINK_GAPS_H
#define LEAT_JOBS_REBUILD_SINK_GAPS_H

#include "runtime/engine/store.h"
#include "runtime/plan/changelogs/keyed_outputs.h"

// Stores the gaps of an in-place change in the open step. `has_failed`: its listing is incomplete.
int sink_gaps_store(struct store *s, const struct plan *p, const struct keyed_change *c,
                    bool has_failed, struct err *e) LEAT_CHECKED;
// Reads the gaps from the store of `before`. Adds a sentence for each to c->stale, which holds a
// switch, or to `missing` if the receiver can only lack rows.
int sink_gaps_explain(struct store *s, const struct plan *before, const struct plan *after,
                      struct keyed_change *c, struct buf *missing, struct err *e) LEAT_CHECKED;

#endif
