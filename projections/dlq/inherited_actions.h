// SPDX-License-Identifier: Apache-2.0
//
// Copies users' skips and edits from one job database to another, so that they amend the input of
// every version. They are rows of the journal, which is already replicated, backed up, purged and
// trimmed. The last of these rows about a record is the one in force:
//
//   kind                             means
//   skip, edit, undo                 this database has applied the action
//   inherited-skip, inherited-edit   it has yet to (engine/deploy/kept_records.h), and then
//                                    replaces the row with one of the above. An edit without a
//                                    value undoes
//
// The database that is copied from always wins, so no clocks are compared.
//
// A user undoes an action by its record's id. If the record was never parked in this database, the
// id is 10^12 plus that of the inherited row.
#ifndef LEAT_PROJECTIONS_DLQ_INHERITED_ACTIONS_H
#define LEAT_PROJECTIONS_DLQ_INHERITED_ACTIONS_H

#include "runtime/engine/store.h"

struct db;

// Copies the actions that `to` lacks, in its open transaction, and returns their number.
int inherited_actions_copy(struct db *to, struct db *from, struct err *e) LEAT_CHECKED;
// Does the same for a store with an open step, from the database at `path`.
int inherited_actions_take(struct store *s, const char *path, struct err *e) LEAT_CHECKED;
// Does the same between two closed databases, and at once undoes in `to` what `from` has undone. If
// one is damaged, missing or older than the journal, it copies nothing and sets *has_failed.
int inherited_actions_restore(const char *to, const char *from, bool *has_failed,
                              struct err *e) LEAT_CHECKED;
// Implements store_ops.inherited.
int inherited_actions_each(struct store *s, struct bytes subject,
                           int (*each)(void *arg, const struct inherited_action *a), void *arg,
                           struct err *e);

// Calls `each`, in no order, for the records that have an action in force but no row in
// _leat_parked. They have only their position, key and action; `parked_at` is the action's time.
int inherited_actions_list(const char *path, int (*each)(void *arg, const struct parked_row *r),
                           void *arg, struct err *e) LEAT_CHECKED;
// Returns LEAT_EINVAL if the row is skipped and cannot be parked again.
int inherited_actions_check_undo(const struct parked_row *r, struct err *e) LEAT_CHECKED;
// Implements store_ops.undo.
int inherited_actions_undo(struct store *s, int64_t id, struct err *e);

#endif
