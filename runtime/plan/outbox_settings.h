// SPDX-License-Identifier: Apache-2.0
//
// Adapts from.outbox to an application's transactional outbox: what becomes a record's value, which
// column marks a published row, and logical decoding messages in place of a table.
#ifndef LEAT_PLAN_OUTBOX_SETTINGS_H
#define LEAT_PLAN_OUTBOX_SETTINGS_H

#include "runtime/plan/plan.h"
#include "runtime/record/row_record.h"

#define OUTBOX_MARK_COLUMN "published_at"

// Checks the settings `value`, `format`, `headers` and `messages`, and the mark in `columns`.
int outbox_settings_check(struct plan *p, struct plan_node *n, struct err *e) LEAT_CHECKED;

// Tests whether processed rows are deleted, at once or after a backup.
static inline bool outbox_deletes(const struct plan_outbox *o)
{
    return o->after == OUTBOX_DELETE || o->after == OUTBOX_BACKUP;
}

// Tests for a SQLite outbox without `time`, whose rows get the time at which they are read.
static inline bool outbox_reads_clock(const struct plan_source *s)
{
    return s->outbox.path != NULL && !s->has_time;
}

// Tests whether `columns` names the column that after = "mark" sets. Such a column may have the
// marks of another program, so marked rows are never read.
bool outbox_names_mark(const struct plan_source *s);

// Converts a row of the outbox to the record that the source reads, as row_record_make does.
void outbox_record_make(const struct plan_source *s, const struct value *row, struct arena *a,
                        struct row_record *out);
// Returns the id of the row from which the event's record was made, or BYTES_NULL if it has none.
struct bytes outbox_row_id(const struct plan_source *s, const struct event *ev);

#endif
