// SPDX-License-Identifier: Apache-2.0
//
// Multi-row INSERT. The statement keeps its cursors between rows, so an append needs no search.
#ifndef LEAT_PROJECTIONS_TABLES_BULK_INSERT_H
#define LEAT_PROJECTIONS_TABLES_BULK_INSERT_H

#include "projections/tables/ddl.h"

struct bulk_insert;

// `head` is the statement before VALUES. With OR FAIL or OR IGNORE, and without foreign keys to
// check, it needs no statement journal. After an error the transaction must be rolled back.
struct bulk_insert *bulk_insert_new(struct db *db, const char *head, int n_columns);
// Does so for all columns of a table, with OR FAIL.
struct bulk_insert *bulk_insert_into(struct db *db, const struct jobtable *t);
void bulk_insert_free(struct bulk_insert *b);

// Copies a row of stored values, and inserts the waiting rows if there are enough.
int bulk_insert_add(struct bulk_insert *b, const struct value *row, struct err *e) LEAT_CHECKED;
// Inserts the waiting rows if `rc` is 0, or else discards them and returns `rc`. `b` may be NULL.
int bulk_insert_drain(struct bulk_insert *b, int rc, struct err *e) LEAT_CHECKED;

#endif
