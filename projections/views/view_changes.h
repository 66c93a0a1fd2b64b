// SPDX-License-Identifier: Apache-2.0
//
// Change data capture for materialized views: the log of a step's changes, and the backlog of those
// that wait in _leat_view_changes. runtime/engine/view_store.h describes take, next and store_rest.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_CHANGES_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_CHANGES_H

#include "projections/jobfile_internal.h"

struct version_sorter;

// Counts the backlog, after deleting the changes that the plan no longer reads.
int view_changes_open(struct jobfile *jf, struct err *e) LEAT_CHECKED;
int view_changes_count_backlog(struct jobfile *jf, struct err *e) LEAT_CHECKED;
void view_changes_unload(struct jobfile *jf);

// Tests whether the plan has a changes() of the view.
bool view_changes_are_read(const struct jobfile *jf, int table);
// Appends a change to the backlog if the view's changes are read, while the file is being opened.
// A row is an object as jobtable_read_row gives it, or MISSING. `keyed` has the view's name and the
// key of `row`, or for a deletion that of `old`, which an earlier definition may have produced.
int view_changes_add(struct jobfile *jf, int table, const struct jobtable *keyed,
                     const struct value *old, const struct value *row, struct err *e) LEAT_CHECKED;

// Decodes the key and the rows of a result of SELECT * FROM _leat_view_changes.
int view_changes_decode(struct db_stmt *s, struct arena *a, struct table_change *out,
                        struct err *e) LEAT_CHECKED;
// Sets the key of a change from its rows. A one-row view has its name as the key.
int view_changes_set_key(const struct jobtable *t, struct table_change *c, struct arena *a,
                         struct err *e) LEAT_CHECKED;
// Returns a sorter that spills beside the job database. The caller frees it before `a`.
struct version_sorter *view_changes_new_sorter(struct jobfile *jf, struct arena *a);

// Starts to log the changes of a view.
void view_changes_watch(struct jobfile *jf, int table);
bool view_changes_take(struct store *s, int table);
int view_changes_next(struct store *s, struct arena *a, struct table_change *out, struct err *e);
int view_changes_store_rest(struct store *s, int64_t time, struct err *e);
bool view_changes_is_correction(const struct store *s);
int64_t view_changes_backlog(const struct store *s);

// Returns the memory of the log.
size_t view_changes_held(const struct jobfile *jf);
// Returns the position in the log, for view_changes_rollback_to.
size_t view_changes_mark(const struct jobfile *jf);
void view_changes_rollback_to(struct jobfile *jf, size_t mark);
// Before a commit: deletes the emitted changes from the backlog, and stores all others.
int view_changes_flush(struct jobfile *jf, struct err *e) LEAT_CHECKED;
void view_changes_end_step(struct jobfile *jf, bool committed);

#endif
