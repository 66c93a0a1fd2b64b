// SPDX-License-Identifier: Apache-2.0
//
// Change capture for live queries: a bounded log, in memory, of the keys that recent commits have
// changed in each materialized view. The job's thread writes it, and readers of the same file in
// this process find it by the file's path.
//
// A commit's keys are published before the commit is visible, and rolled-back writes stay in the
// log. A reader therefore gets a superset of the keys that differ between two of its snapshots.
// Keys are recorded only while a reader asks for them; otherwise only that the view has changed.
#ifndef LEAT_PROJECTIONS_VIEWS_LIVE_VIEW_DELTAS_H
#define LEAT_PROJECTIONS_VIEWS_LIVE_VIEW_DELTAS_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"

struct jobfile;

// Starts the log of a file with materialized views, in the transaction that opens it.
int view_deltas_open(struct jobfile *jf, struct err *e) LEAT_CHECKED;
// Moves the keys that the step has changed into the log, after its last write to a view.
void view_deltas_publish(struct jobfile *jf);
void view_deltas_close(struct jobfile *jf);

enum view_delta {
    VIEW_DELTA_NONE,    // no row has changed
    VIEW_DELTA_KEYS,    // the changed keys are known
    VIEW_DELTA_UNKNOWN, // any row may have changed
};

// A snapshot of a job file. Commit ids are comparable only within one log.
struct view_snapshot {
    const char *path;
    uint64_t log; // the result of view_deltas_log
    int64_t commit;
};

// Returns the id of the file's log, which differs each time that the job opens it, or else 0.
uint64_t view_deltas_log(const char *path);
// Reports how the view has changed after the snapshot. Unless `keys` is NULL, appends the changed
// keys to that list (view_key_list.h), and has the job record keys for the next minute.
enum view_delta view_deltas_since(const struct view_snapshot *s, const char *view,
                                  struct buf *keys);

#endif
