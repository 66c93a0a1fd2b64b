// SPDX-License-Identifier: Apache-2.0
//
// Schema migration of materialized views, inside the transaction that opens a job database. A view
// whose definition has changed is dropped and built again from its tables, and the difference to
// its old rows becomes its next changes.
//
// _leat_parts has a row of kind 'view' for each view, with a hash of its definition, and one of
// kind 'stage' for each of its stage tables.
#ifndef LEAT_PROJECTIONS_DEPLOY_VIEW_UPGRADE_H
#define LEAT_PROJECTIONS_DEPLOY_VIEW_UPGRADE_H

#include "projections/jobfile_internal.h"

// In place of the hash: the view's tables were replaced by state migration, together with all that
// its changes have led to. The view is built again, and emits nothing.
#define VIEW_MIGRATED "migrated"

// Makes view_upgrade_drop treat the view as changed.
int view_upgrade_invalidate(struct jobfile *jf, const char *view, struct err *e) LEAT_CHECKED;
// Drops the views that the plan does not have in the same form, and the indexes that only they
// needed. `was` is the stored plan.
int view_upgrade_drop(struct jobfile *jf, const struct sketch *was, struct err *e) LEAT_CHECKED;
// Marks the views that have a new topic, so that view_upgrade_build queues all their rows.
int view_upgrade_mark(struct jobfile *jf, const struct sketch *was, const struct sketch *is,
                      struct err *e) LEAT_CHECKED;
// Creates the missing views, empty, and the indexes that their stages need.
int view_upgrade_create(struct jobfile *jf, struct err *e) LEAT_CHECKED;
// Fills the views that were created, and queues their changes. The refresh must be open.
int view_upgrade_build(struct jobfile *jf, struct err *e) LEAT_CHECKED;

// Returns a hash of all that determines the view's rows, including the views that it reads.
uint64_t view_definition_hash(const struct ddl *d, const struct view_compiled *v);
// Returns 1 if the stored view has the current view_definition_hash, and otherwise 0.
int view_upgrade_is_current(struct db *db, const struct ddl *d, const struct view_compiled *v,
                            struct err *e) LEAT_CHECKED;

#endif
