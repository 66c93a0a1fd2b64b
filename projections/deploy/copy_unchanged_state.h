// SPDX-License-Identifier: Apache-2.0
//
// State migration: copies the unchanged tables and operator state from an old job version's
// database into the new one's, which has read to the same offsets. One transaction does all this:
//
//   tables, histories, state   replaced by the old version's, where the part is unchanged
//   materialized views         marked, so that they are built when the database is opened
//   named numbers              copied, except those about a changed part or a partition
//   offsets                    the old version's, with the watermarks of unchanged sources
//   old parked records         copied with their ids; the new version has not processed them
//   new parked records         skipped if they enter at an unchanged node. The old version has
//                              counted them, so a retry would count them twice
#ifndef LEAT_PROJECTIONS_DEPLOY_COPY_UNCHANGED_STATE_H
#define LEAT_PROJECTIONS_DEPLOY_COPY_UNCHANGED_STATE_H

#include <stdatomic.h>

#include "projections/deploy/version_lineage.h"
#include "runtime/engine/store.h"

// Copies a job database, which may be in use, as of one commit. The copy is not synced. Returns
// LEAT_ECANCELED once *cancelled is set.
int copy_unchanged_copy_file(const char *path, const char *copy, const atomic_bool *cancelled,
                             struct err *e) LEAT_CHECKED;
// Gives a new store the old version's skips and edits, and reserves the ids of its parked records.
int copy_unchanged_prepare(struct store *s, const char *old_path, int64_t now,
                           struct err *e) LEAT_CHECKED;

// Copies the unchanged state into `s`, the new version's store, then syncs and closes it. All
// operators must have opened their state in `s`. `old_path` must not be open elsewhere.
int copy_unchanged_into(struct store *s, const struct lineage *l, const char *old_path,
                        struct err *e) LEAT_CHECKED;

#endif
