// SPDX-License-Identifier: Apache-2.0
//
// A write-back buffer for declared tables, with optimistic execution (tables_ops.defer).
//
// An optimistic step takes no savepoints, and keeps its writes in memory until they are flushed,
// merged by row and in key order. It either has the same effect as writing record by record, or
// fails with TABLES_REDO:
//
//   a write that cannot be buffered     runs at once, after the buffered writes that it depends on
//   a read of a buffered row            merges its writes, or else flushes first
//   SQL                                 flushes first
//   a buffered write fails              TABLES_REDO
//   a record is rolled back             TABLES_REDO, unless nothing was written since it began
//   a write to a table with changes()   is merged at once, which gives the old and the new row
//   a row's ttl may have ended          a write to the row runs at once, after a flush
//   a row expires                       flushes first if a buffered write concerns it
//   a retry, a probe, a held key        the buffer is flushed, and the record has a savepoint
//   a parked record awaits the row      TABLES_REDO, since it matters whether the write creates it
//   a dry run begins                    the buffer is flushed, and the rest of the step is plain
//
// Changing a key, deleting from a referenced table, and an expiry in a referenced table also flush
// first. The versions of a table with a history are buffered too, unless a record is parked. A
// row's writes are then not merged if one of them is out of order or deletes it, and with foreign
// keys an out-of-order write gives TABLES_REDO.
//
// The first eight records of a step still have savepoints. After TABLES_REDO the step is aborted
// and runs again with savepoints, and the job stays on that plain path for up to 32 times as many
// records. An abort empties the operators' caches, so the state that they must read again counts as
// records too.
#ifndef LEAT_PROJECTIONS_TABLES_WRITE_BACK_H
#define LEAT_PROJECTIONS_TABLES_WRITE_BACK_H

#include "projections/jobfile_internal.h"

enum { WRITE_BACK_REAL_SAVEPOINT = -1 };

// Implement tables_ops.defer, flush and held.
void write_back_defer(struct tables *tables);
int write_back_end(struct tables *tables, struct err *e);
size_t write_back_held(const struct tables *tables);

// Buffers a write and returns 1, or returns 0 if the caller must run it now.
int write_back_add(struct table_action *a, const struct value *key, const struct value *cells,
                   bool may_buffer, struct err *e) LEAT_CHECKED;
// Computes the row from its buffered writes and returns 1, or returns 0 once the stored row is
// current.
int write_back_get(struct jobfile *jf, const struct table_moment *m, struct arena *a,
                   struct value *out, struct err *e) LEAT_CHECKED;
// Makes all stored rows current.
int write_back_flush(struct jobfile *jf, struct err *e) LEAT_CHECKED;
// Does so for one table, and those that foreign keys connect with it.
int write_back_flush_group(struct jobfile *jf, int table, struct err *e) LEAT_CHECKED;
// Tests whether a buffered write may concern the row with this stored key, or a child of it.
bool write_back_concerns(const struct jobfile *jf, int table, const struct value *key);
// Returns why the table's writes are never buffered, as a clause about table *cause, or else NULL.
const char *write_back_obstacle(struct store *s, int table, int *cause);
// Likewise returns why its buffered writes are not merged. Call write_back_obstacle first.
const char *write_back_merge_obstacle(struct store *s, int table);

// Begins a record. Sets *mark for write_back_rollback, or to WRITE_BACK_REAL_SAVEPOINT.
int write_back_savepoint(struct jobfile *jf, int64_t *mark, struct err *e) LEAT_CHECKED;
int write_back_rollback(struct jobfile *jf, int64_t mark, struct err *e) LEAT_CHECKED;

// Discards the buffer at the end of a step.
void write_back_forget(struct jobfile *jf);
void write_back_unload(struct jobfile *jf);

#endif
