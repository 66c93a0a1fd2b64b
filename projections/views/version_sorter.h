// SPDX-License-Identifier: Apache-2.0
//
// An external merge sort of the row versions that a step writes to materialized views. It groups
// the versions of a table by key, and gives the first and the last of each key.
#ifndef LEAT_PROJECTIONS_VIEWS_VERSION_SORTER_H
#define LEAT_PROJECTIONS_VIEWS_VERSION_SORTER_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"

// A row before or after a write.
struct row_version {
    int table;
    bool is_new;
    struct bytes key; // encoded so that memcmp sorts it
    struct bytes row;
};

struct version_sorter;

// Versions beyond `memory` bytes go to an unnamed file in `directory`, which must outlive the
// sorter.
struct version_sorter *version_sorter_new(const char *directory, size_t memory);
void version_sorter_free(struct version_sorter *s);
// Discards all versions, and gives back their memory and disk space.
void version_sorter_clear(struct version_sorter *s);

int version_sorter_add(struct version_sorter *s, const struct row_version *v,
                       struct err *e) LEAT_CHECKED;
// Returns a position to which version_sorter_truncate can go back, until the next take.
size_t version_sorter_mark(const struct version_sorter *s);
void version_sorter_truncate(struct version_sorter *s, size_t mark);
// Returns the bytes of the versions in memory that have not been taken.
size_t version_sorter_held(const struct version_sorter *s);

// Returns a table that has versions that have not been taken, or -1.
int version_sorter_any_table(const struct version_sorter *s);
// Takes a table's versions for version_sorter_next, which must have read those taken before.
// Returns false if there are none. Versions that are added from now on wait for the next take.
bool version_sorter_take(struct version_sorter *s, int table);
// Returns 1 and the first and last version of the next key, valid until the next call, or 0.
int version_sorter_next(struct version_sorter *s, struct row_version *first,
                        struct row_version *last, struct err *e) LEAT_CHECKED;

#endif
