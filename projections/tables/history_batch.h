// SPDX-License-Identifier: Apache-2.0
//
// Row versions for the write-back buffer. A row is an array of stored values by column.
#ifndef LEAT_PROJECTIONS_TABLES_HISTORY_BATCH_H
#define LEAT_PROJECTIONS_TABLES_HISTORY_BATCH_H

#include "projections/tables/write_back_internal.h"

// Remembers the event time of a write that has just been buffered.
void history_batch_stamp(const struct buffered_write *w);

// Begins the flush of a row, whose key is in `row`. Returns 1 if its writes only append versions,
// and then sets *exists. Returns 0 if they must be replayed.
int history_batch_begin(const struct buffered_row *r, const struct value *row, bool *exists,
                        struct err *e) LEAT_CHECKED;
// Takes the stored row, if it exists. Returns 1, or 0 if the writes must be replayed.
int history_batch_base(const struct buffered_row *r, const struct value *row,
                       struct err *e) LEAT_CHECKED;
// Takes the row after each of its writes, once the final row is stored.
int history_batch_add(const struct buffered_write *w, const struct value *row,
                      struct err *e) LEAT_CHECKED;
// Runs a write as of its event time. `is_related`: the table has children or parents.
int history_batch_replay(const struct buffered_write *w, const struct value *key,
                         const struct value *cells, bool is_related, struct err *e) LEAT_CHECKED;
// Ends the flush of a table, which has had the result `rc` so far.
int history_batch_end(struct jobfile *jf, const struct jobtable *t, int rc,
                      struct err *e) LEAT_CHECKED;

#endif
