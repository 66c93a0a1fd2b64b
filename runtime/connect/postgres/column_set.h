// SPDX-License-Identifier: Apache-2.0
//
// A set of column names as one string, so that it fits into a cell of a query and into a note of
// the spool. Each name is followed by COLUMN_SET_END. NULL is the set of all columns.
#ifndef LEAT_CONNECT_POSTGRES_COLUMN_SET_H
#define LEAT_CONNECT_POSTGRES_COLUMN_SET_H

#include "runtime/record/value.h"

#define COLUMN_SET_END "\x1f"
// An aggregate over rows of pg_attribute that yields their set.
#define COLUMN_SET_SQL "string_agg(attname || chr(31), '' order by attnum)"

// Returns the set for a list of strings, or NULL if `list` is MISSING.
const char *column_set_of(const struct value *list, struct arena *a);
// Removes the first name from *set and stores it in `name`. Returns false if *set is empty.
bool column_set_next(const char **set, struct bytes *name);
bool column_set_has(const char *set, struct bytes name);
// Returns a name of `part` that `set` lacks, or BYTES_NULL. `part` must not be NULL.
struct bytes column_set_lacks(const char *set, const char *part);
bool column_set_covers(const char *set, const char *part);
bool column_set_eq(const char *a, const char *b);
// Returns the names as SQL: "a", "b".
const char *column_set_sql(const char *set, struct arena *a);

#endif
