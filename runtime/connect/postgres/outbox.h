// SPDX-License-Identifier: Apache-2.0
//
// Transactional outbox in PostgreSQL: the columns it needs, and the SQL that reads and cleans it.
// Its rows become the same records as those of an SQLite outbox (runtime/record/row_record.c).
//
// For SQLite and PostgreSQL alike, rows that are parked or spooled keep their shape if the setting
// `value` changes, and are parked until they are edited.
#ifndef LEAT_CONNECT_POSTGRES_OUTBOX_H
#define LEAT_CONNECT_POSTGRES_OUTBOX_H

#include "runtime/connect/postgres/source_table.h"

bool pg_outbox_is_cleaned(const struct pg_table *t);
// Returns the primary key if it is a single column, else NULL.
const struct pg_column *pg_outbox_key(const struct pg_table *t);
// Returns the quoted name of the column configured for `role`, such as "xid", or NULL.
const char *pg_outbox_column(const struct pg_table *t, const char *role, struct arena *a);
// Appends the end of an outbox query: a filter that skips published rows, and the ORDER BY.
void pg_outbox_order(const struct pg_table *t, struct arena *a, struct buf *sql);
// Appends a query that has a row if rows of the outbox may have been deleted or marked.
void pg_outbox_find_cleaned(const struct pg_table *t, struct arena *a, struct buf *sql);
// Appends a query for the marked rows, which ends with its condition.
void pg_outbox_find_marked(const struct pg_table *t, struct arena *a, struct buf *sql);
// Appends "DELETE (or UPDATE) target ... key IN (". The caller appends the keys and the ")".
void pg_outbox_cleaning(const struct pg_table *t, const char *target, struct arena *a,
                        struct buf *sql);

#endif
