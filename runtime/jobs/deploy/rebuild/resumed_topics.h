// SPDX-License-Identifier: Apache-2.0
//
// Finds the topics that get rows again, after code that did not write them. Nothing has recorded
// which keys they have, so their stale keys cannot be deleted.
#ifndef LEAT_JOBS_REBUILD_RESUMED_TOPICS_H
#define LEAT_JOBS_REBUILD_RESUMED_TOPICS_H

#include "runtime/base/buf.h"
#include "runtime/plan/plan.h"

// Appends a sentence about each such topic of `p`. `path` is the database of `old`.
void resumed_topics_explain(const struct plan *old, const struct plan *p, const char *path,
                            struct buf *out);

#endif
