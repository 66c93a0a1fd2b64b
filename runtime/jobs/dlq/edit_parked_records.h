// SPDX-License-Identifier: Apache-2.0
//
// Edits of parked (failed) records: validates the new values, and keeps them in
// parked_record.new_value until bulk_run stores them.
//
// A mistyped record id would overwrite an unrelated event. So unless the edit is forced, the new
// value must keep the original's `type` field, and the field that holds the record's key.
#ifndef LEAT_JOBS_DLQ_EDIT_PARKED_RECORDS_H
#define LEAT_JOBS_DLQ_EDIT_PARKED_RECORDS_H

#include "runtime/jobs/dlq/parked_set.h"

// Validates an edit. Returns LEAT_EEXISTS if the new value seems to be a different event, and
// LEAT_EDECODE if only the original is JSON. Call parked_set_decode on `row` first.
int dlq_edit_check(const struct parked_set *l, const struct parked_row *row, struct bytes value,
                   struct arena *a, struct err *e) LEAT_CHECKED;

struct dlq_edit {
    struct bytes find;  // the string to replace in each original value; BYTES_NULL: the whole value
    struct bytes value; // the text that replaces `find`, or the whole new value
    bool force;         // skips dlq_edit_check on the new values
};

// Computes the new values of the selected records. Deselects those that do not contain m->find.
int dlq_edit_chosen(struct parked_set *l, const struct dlq_edit *m, struct err *e) LEAT_CHECKED;
void dlq_edit_choose_edited(struct parked_set *l);
// Prepares an undo that includes skipped and reprocessed records. A record that cannot be undone is
// deselected, or with `by_id` is an error.
int dlq_edit_choose_undone(struct parked_set *l, bool by_id, struct err *e) LEAT_CHECKED;

#endif
