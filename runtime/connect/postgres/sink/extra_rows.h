// SPDX-License-Identifier: Apache-2.0
//
// Turns the rows that a resync has to delete into single deletions, which can be parked.
//
// Only PostgreSQL has their keys. Strings and integers become the job's keys again. Other types
// keep PostgreSQL's spelling, under which the job would not find a row that it has inserted since.
// The retry of such a deletion is therefore a resync.
#ifndef LEAT_CONNECT_POSTGRES_SINK_EXTRA_ROWS_H
#define LEAT_CONNECT_POSTGRES_SINK_EXTRA_ROWS_H

#include "runtime/connect/postgres/sink/row_batch.h"

// Spools a deletion for each row whose key is not listed, and counts them in the batch's part.
int extra_rows_spool(struct row_batch *b, const struct target_table *t, struct err *e) LEAT_CHECKED;
bool extra_rows_have_exact_keys(const struct feed_target *t);

#endif
