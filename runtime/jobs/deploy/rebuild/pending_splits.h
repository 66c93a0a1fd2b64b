// SPDX-License-Identifier: Apache-2.0
//
// With another gap, size or timeout, one item of a version can stand for several of the other, so
// names alone do not show that each record has its effect once.
//
//   a session is split    Its parts that have closed in shadow mode are all unpublished.
//   sessions are merged   The result is uncertain if the old version may have emitted a part.
//   windows are resized   Likewise.
//   a join keeps a side   Its unmatched records are uncertain if they may have had other partners
//                         in the old version, which notes no pairs for a side that it drops.
//   a timer               It may emit what the state of its key, or a table, has collected, and it
//                         or `on` may reset that. It is uncertain if that differs between the
//                         versions, since one of them may have had an earlier firing.
//
// Equal times do not rule such a firing out: periods of 30 and 60 minutes end together every hour.
// But a field or column that only one version has is then left out of the comparison. If the timer
// only reads, so is one that it does not use, such as a stored timeout.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_PENDING_SPLITS_H
#define LEAT_JOBS_DEPLOY_REBUILD_PENDING_SPLITS_H

#include "runtime/jobs/deploy/rebuild/old_timers.h"
#include "runtime/jobs/deploy/rebuild/pending_handover.h"
#include "runtime/jobs/deploy/rebuild/firing_bounds.h"

// What is known of a changed operator while both versions are halted.
struct splits {
    bool reads;              // its timers may read state or tables, and the change may affect that
    bool resets;             // they may also reset them
    bool has_other_partners; // it is a stream join with a narrower interval or changed inputs
    enum state_match rows;   // for the tables that its timers read, and that it writes
};

// Notes that the old version still has the parts of its pending item `x`, if that is split.
int splits_put_parts(const struct firing_bounds *z, struct pending_table *t,
                     const struct pending_item *x, struct err *e) LEAT_CHECKED;
// Tests whether the states of a changed operator's keys must be noted in the table.
bool splits_need_states(const struct firing_bounds *z, const struct plan *p);
// Returns what is compared of the packed state of a key, in either version.
struct state_digest splits_digest(const struct firing_bounds *z, const struct plan *p,
                                  const struct old_timers *old, struct bytes state,
                                  struct buf *scratch);
// Reads the whole of each table that the timers may read and the operator may reset.
int splits_examine(const struct firing_bounds *z, const struct pending_handover_config *c,
                   struct pending_table *t, struct splits *out, struct err *e) LEAT_CHECKED;
// Returns 1 if records may be lost or repeated by this item of a changed operator, and otherwise 0.
int splits_is_uncertain(const struct firing_bounds *z, const struct splits *s,
                        struct pending_table *t, const struct pending_row *r,
                        enum pending_fate fate, struct err *e) LEAT_CHECKED;
// Reports the open windows of z->resized that begin before the old version's firing bound.
int splits_report_resized(const struct firing_bounds *z, struct pending_table *t,
                          struct pending_report *out, struct err *e) LEAT_CHECKED;

#endif
