// SPDX-License-Identifier: Apache-2.0
//
// Backfills the new columns of a copy of a Debezium topic from the rows that its source stores
// (runtime/engine/input/debezium_rows.h), in the transaction of a change in place.
//
// A copy is a table whose only writer is an :into by name, with nothing but filters between it and
// the source. A column is filled only if it can take all its values without a guess. A stored row
// does not tell the unit of a number that is a time, or whether a string stands for bytes.
//
// The :into must have no list of columns, and a column with `references` is not filled either.
#ifndef LEAT_PROJECTIONS_DEPLOY_DEBEZIUM_BACKFILL_H
#define LEAT_PROJECTIONS_DEPLOY_DEBEZIUM_BACKFILL_H

#include "projections/jobfile_internal.h"

// Fills the columns that `d` adds, also in the current versions of a history. They must exist.
int debezium_backfill(struct jobfile *jf, const struct differences *d, struct err *e) LEAT_CHECKED;

#endif
