// SPDX-License-Identifier: Apache-2.0
//
// Attributes the pages of a job database to tables, indexes and operators, with SQLite's dbstat.
#ifndef LEAT_PROJECTIONS_INSPECT_SPACE_USAGE_H
#define LEAT_PROJECTIONS_INSPECT_SPACE_USAGE_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"

struct space_item {
    const char *kind, *name;
    int64_t bytes;
};

// A zeroed struct is empty. The caller frees `items`.
struct space_usage {
    struct space_item *items;
    size_t n, cap;
    int64_t page_bytes, file_bytes, free_bytes;
    bool can_shrink;
    const char *wide_table; // a table whose rows need larger pages, or NULL
};

// Adds bytes to the item of this kind and name. The strings are borrowed.
void space_usage_add(struct space_usage *u, const char *kind, const char *name, int64_t bytes);
// Returns the id of the operator whose state a table holds, or NULL.
const char *space_usage_operator(const char *const *ids, size_t n_ids, const char *table);
// Reads one snapshot of a database. Pages that are not reached in 20 s count as `unmeasured`.
int space_usage_read(struct space_usage *u, const char *path, struct arena *a,
                     struct err *e) LEAT_CHECKED;

#endif
