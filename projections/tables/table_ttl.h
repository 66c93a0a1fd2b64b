// SPDX-License-Identifier: Apache-2.0
//
// How long rows stay: a table's `ttl` option, read and checked. Essay in table_ttl.c.
//
// A record that writes or deletes an expired row deletes it first, and changes() emits that
// deletion with the row's expiry time. A row that a foreign key deletes with an expired row stays
// visible until the watermark has passed.
#ifndef LEAT_PROJECTIONS_TABLES_TABLE_TTL_H
#define LEAT_PROJECTIONS_TABLES_TABLE_TTL_H

#include "projections/tables/ddl.h"

// Fills in the tables' ttl. LEAT_ELOAD with the job's file and line. All tables of the plan must be
// there, with their foreign keys.
int table_ttl_read(const struct plan *p, struct ddl *d, struct err *e) LEAT_CHECKED;
// Returns the duration of a retention such as "30d" or "90d after at", or a negative number if it
// is invalid. `column` gets the column's name, or BYTES_NULL.
int64_t table_ttl_split(const char *text, struct bytes *column);
// Whether an index or key of the table in this database begins with its ttl column already.
int table_ttl_has_index(struct db *db, const struct jobtable *t, bool *has,
                        struct err *e) LEAT_CHECKED;

#endif
