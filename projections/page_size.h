// SPDX-License-Identifier: Apache-2.0
//
// The choice of a new job database's page size, from measurements (tests/bench/page_size.py).
//
// Steady traffic writes about one page for each changed row, so 2 KiB halve the bytes of 4 KiB. But
// a row of a WITHOUT ROWID table overflows from a quarter of a page on, and then costs twice the
// time and space. Pages are therefore small only if all that the job stores is declared as narrow.
#ifndef LEAT_PROJECTIONS_PAGE_SIZE_H
#define LEAT_PROJECTIONS_PAGE_SIZE_H

#include "projections/tables/ddl.h"

// Returns the size in bytes. `p` may be NULL.
int page_size_choose(const struct plan *p, const struct ddl *d);

#endif
