// SPDX-License-Identifier: Apache-2.0
//
// The queue of changed rows that feeds changes() of a table. changes.c explains it.
#ifndef LEAT_PROJECTIONS_TABLES_CHANGES_H
#define LEAT_PROJECTIONS_TABLES_CHANGES_H

#include "projections/jobfile_internal.h"

int changes_watch(struct tables *tables, int table, struct err *e) LEAT_CHECKED;
bool changes_is_watched(const struct jobfile *jf, int table);
// Queues the change of a buffered write. A row is its stored values by column, or NULL.
void changes_add(struct jobfile *jf, int table, const struct value *old, const struct value *row);
// Makes the queue ignore the hook, while the write-back buffer stores what it has reported before.
void changes_mute(struct jobfile *jf, bool muted);
int changes_tap(struct tables *tables, struct table_tap *tap, struct err *e);
// Reports the last written row to the tap, if it had a value that only the table could supply.
void changes_flush_tap(struct jobfile *jf);
int changes_next(struct tables *tables, struct arena *a, struct table_change *out,
                 struct err *e) LEAT_CHECKED;
// changes_mark gives the end of the queue. changes_undo cuts the queue back to that mark when the
// statement that followed has failed.
size_t changes_mark(const struct jobfile *jf);
void changes_undo(struct jobfile *jf, size_t mark);
void changes_forget(struct jobfile *jf); // empties the queue, as after a rollback
void changes_unload(struct jobfile *jf);

// Converts a stored value to the value that a change has for a column of that type.
struct value changes_cell_value(struct value stored, const struct column *c, struct arena *a);
// Copies a row of stored values into an object, as a change or a lookup has it. NULL gives MISSING.
struct value changes_row_value(const struct jobtable *t, const struct value *stored,
                               struct arena *a);

#endif
