// SPDX-License-Identifier: Apache-2.0
//
// Deleting rows whose time is over. expire.c explains it; the contracts are in engine/table.h.
#ifndef LEAT_PROJECTIONS_TABLES_EXPIRE_H
#define LEAT_PROJECTIONS_TABLES_EXPIRE_H

#include "projections/jobfile_internal.h"

// Starts to watch the tables that have a ttl. It is called once, after the file is opened.
void expire_load(struct jobfile *jf);
void expire_unload(struct jobfile *jf);
// Notes that a version in the table's history now ends at `end`.
void expire_version(struct jobfile *jf, int table, int64_t end);
// Notes a buffered write to a table with a ttl, and what it stores in that column, or MISSING.
void expire_buffered(struct jobfile *jf, int table, const struct value *stored);
void expire_flushed(struct jobfile *jf, int table); // notes that none is buffered any more
// Returns 1 if it is certain that no ttl has ended before tables.time for the key of `row`, which
// has stored values by column.
int expire_spares(struct jobfile *jf, int table, const struct value *row,
                  struct err *e) LEAT_CHECKED;
void expire_forget(struct jobfile *jf); // forgets which rows are the oldest, after an abort

// Whether the table may have a row whose ttl has ended before tables.time. Cheap.
bool expire_is_near(const struct jobfile *jf, int table);
// The time at which a row of the table is deleted for its ttl; INT64_MAX for never.
int64_t expire_moment(const struct jobtable *t, const struct value *row, struct arena *a);
// Deletes one row ahead of the watermark, as if that had reached `at`, the row's expire_moment.
// `key` has the parts of the primary key in their order.
int expire_row(struct jobfile *jf, int table, const struct value *key, int64_t at,
               struct err *e) LEAT_CHECKED;

int expire_due(struct tables *tables, int64_t w, int64_t *at, struct err *e);
int expire_rows(struct tables *tables, int64_t at, int max, int *n, struct err *e);
bool expire_may(const struct tables *tables, int table);

#endif
