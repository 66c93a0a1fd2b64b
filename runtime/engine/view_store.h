// SPDX-License-Identifier: Apache-2.0
//
// Incremental view maintenance as the engine sees it: the refresh of a job's materialized views,
// and their changelogs. Implemented by projections/views; run/run_views.c drives it.
//
// The changes of a view are logged after tables_ops.watch. All functions but `backlog` and `held`
// need an open step. `take`, `next` and `store_rest` also need to be called between records.
#ifndef LEAT_ENGINE_VIEW_STORE_H
#define LEAT_ENGINE_VIEW_STORE_H

#include "runtime/engine/store.h"

struct view_store {
    // Brings all views up to date with the tables. A commit does this too.
    int (*refresh)(struct store *s, struct err *e);
    // Makes the logged changes of a view the current batch: one net change per key, in key order.
    // Returns false if none are logged. The previous batch must have been read to its end.
    bool (*take)(struct store *s, int table);
    // Returns 1 and removes the oldest change of the backlog, or else the next one of the batch.
    // Returns 0 if both are empty. Only a change from the backlog can be `stamped`.
    int (*next)(struct store *s, struct arena *a, struct table_change *out, struct err *e);
    // Tests whether the change that `next` has last returned only corrects the outputs after a
    // switchover by an earlier release. The job's state and tables already reflect it.
    bool (*is_correction)(const struct store *s);
    // Appends the batch and all logged changes to the backlog, with this event time.
    int (*store_rest)(struct store *s, int64_t time, struct err *e);
    // Returns the number of changes that are stored in the job database, and not yet emitted.
    int64_t (*backlog)(const struct store *s);
    // Frees the log of before-images, after a refresh that no savepoint can undo.
    void (*spilled)(struct store *s);
    // Returns the memory of the logs of before-images and changes.
    size_t (*held)(const struct store *s);
};

#endif
