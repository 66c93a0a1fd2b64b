// SPDX-License-Identifier: Apache-2.0
//
// The columns that each index of a table depends on, for row_update.c. A set of columns is a bit
// mask of the table's first 64. A set that is not exact costs time, and changes no result.
#ifndef LEAT_PROJECTIONS_TABLES_INDEXED_COLUMNS_H
#define LEAT_PROJECTIONS_TABLES_INDEXED_COLUMNS_H

#include "projections/jobfile_internal.h"

enum { INDEXED_SETS_MAX = 32 };

struct indexed_columns {
    bool is_known;
    int n; // 0 also if assigning a column its own value may have an effect
    uint64_t sets[INDEXED_SETS_MAX];
};

// Returns the set of the column with that name, which may be empty.
uint64_t indexed_columns_bit(const struct jobtable *t, const char *name);
// Describes the indexes that the database has now.
int indexed_columns_get(struct jobfile *jf, const struct jobtable *t,
                        const struct indexed_columns **out, struct err *e) LEAT_CHECKED;
// Discards the descriptions, because indexes are created or dropped.
void indexed_columns_forget(struct jobfile *jf);

#endif
