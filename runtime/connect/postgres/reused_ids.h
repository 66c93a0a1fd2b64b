// SPDX-License-Identifier: Apache-2.0
//
// Duplicate detection in the ids of an outbox, because receivers would discard new deliveries.
//
//   the id is                          the job
//   a UUID, or unique in kept rows     samples the ids, by Gosper's algorithm for cycle detection
//   from an ascending sequence         remembers ranges of ids, and watches the sequence's value
//   anything else                      samples the ids too, and warns if kept rows are not unique
//
// No detection is complete in bounded space, or after both sides were restored.
//
// A note of the spool has a fixed number of slots for hashes of ids. The first rows keep theirs, so
// that a restart from the beginning is found at once. Any later row takes the slot for the number
// of trailing zero bits of its offset. If the last N ids come again in order, one of them is
// therefore still in its slot when it returns. A single reused id is found only by chance.
//
// For a sequence, the slots instead have a tag and then the bounds of the lowest and the highest
// ranges, in order. A range has only ids that were read, so the order of commits does not matter.
//
// A snapshot is not checked if it can have rows that were read before: with after = "keep", or
// after PostgreSQL was restored.
//
// The job can watch a sequence's value, every few seconds, only if its role has `usage` or `select`
// on the sequence.
#ifndef LEAT_CONNECT_POSTGRES_REUSED_IDS_H
#define LEAT_CONNECT_POSTGRES_REUSED_IDS_H

#include "runtime/connect/postgres/pg_session.h"

// Sets pg_table.ids for the session, if the job needs the detection. `same_history` is false if
// rows that the job has cleaned up may be back.
int reused_ids_begin(struct pg_session *v, struct pg_session_table *t, bool same_history,
                     struct err *e) LEAT_CHECKED;
// Warns if the sequence is below an id that was read, provided that the role may read its value.
int reused_ids_check_sequence(struct pg_session *v, const struct pg_table *t,
                              struct err *e) LEAT_CHECKED;
// Warns if the table's deliveries are identified by offsets, which a restored spool uses again.
void reused_ids_warn_of_offsets(const struct pg_session *v, const struct pg_table *t);
// Checks and samples the record that is appended next. Warns at most once in a session.
void reused_ids_check(const struct pg_table *t, const struct row_record *r);

#endif
