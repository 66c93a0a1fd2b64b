// SPDX-License-Identifier: Apache-2.0
//
// Retention of _leat_commits, _leat_journal and the skipped records of _leat_parked. A journalled
// position is compared with the inputs' log start offsets:
//
//   it has a gap   a partition starts after it. No replay from there is exact, not even from a
//                  backup, and no kept version can continue there.
//   it is gone     no partition starts before it, so a rebuild reads nothing that preceded it.
//
// The horizon is the newest position that is a day old and has a gap. In a job with rounds of
// deadlines it must be gone too. Without them, a job that cannot be replayed needs no gap.
// Compaction is no gap: a replay is exact across any period in which it has removed nothing.
//
//   rows                       are deleted
//   commits, silence           after a day
//   position                   before the horizon, except the first and those of other rows
//   deadlines                  before the horizon, except the last, which stands for them all
//   a skipped record           30 days after the last action on it, if that precedes the horizon
//                              and the record is gone; a command or delivery by age alone.
//                              Never without RULE_SKIPPED_EXPIRY
//   actions on a record        with a skipped record, or by the same rule once it is reprocessed
//   an inherited action        by that rule too, if its record never comes
//   code, rules                never
//
// The row `trimmed` has the horizon, and a replay that begins before it is reported as in doubt.
#ifndef LEAT_PROJECTIONS_JOURNAL_RETENTION_H
#define LEAT_PROJECTIONS_JOURNAL_RETENTION_H

#include "runtime/engine/store.h"

struct jobfile;

// Deletes and packs a bounded number of old rows, now and then. Call it last in every commit.
int journal_retention_apply(struct jobfile *jf, const struct store_commit *c,
                            struct err *e) LEAT_CHECKED;

#endif
