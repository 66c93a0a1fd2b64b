// SPDX-License-Identifier: Apache-2.0
//
// The choice of a new job database's page size, from measurements (tests/bench/page_size.py).
//
// Steady traffic writes about one page for each changed row, so 2 KiB halve the bytes of 4 KiB. But
// a row of a WITHOUT ROWID table overflows from a quarter of a page on, and then costs twice the
// time and space. Pages are therefore small only if all that the job stores is declared as narrow,
// and the previous version has no such rows.
//
// A small page may be smaller than a sector. Like every append to a WAL, that relies on SQLite's
// "powersafe overwrite": a power cut does not change bytes outside of a write. Without that
// assumption SQLite would log both pages of a sector (pagerWriteLargeSector) and pad each commit
// (walFrames), which costs more than pages of 4 KiB. A standby's redo of byte ranges assumes the
// same at either size, and its checksums detect a violation.
//
// Narrow means that the job has tables but no operator with state, and that no table has a json or
// blob column, or more than 16 columns. Rows of 490 to 1,000 bytes overflow a small page, unless
// their key is a single integer. For a backlog that mostly inserts random keys, large pages save
// about 5% of the CPU time.
#ifndef LEAT_PROJECTIONS_PAGE_SIZE_H
#define LEAT_PROJECTIONS_PAGE_SIZE_H

#include "projections/tables/ddl.h"

// Returns the size in bytes. `p` and the path of the previous version's file may be NULL.
int page_size_choose(const struct plan *p, const struct ddl *d, const char *previous);
// Returns a table with many rows that overflow small pages but fit large ones, or NULL. It samples
// the first pages of each table, which may have either size.
const char *page_size_find_wide_table(struct db *db, struct arena *a);

#endif
