// SPDX-License-Identifier: Apache-2.0
//
// Compares full-text indexes with ones that are built afresh from their tables. Both functions
// return LEAT_ECORRUPT if one differs, and change nothing in the database.
#ifndef LEAT_PROJECTIONS_SEARCH_SEARCH_CHECK_H
#define LEAT_PROJECTIONS_SEARCH_SEARCH_CHECK_H

#include "runtime/engine/store.h"

struct db;

// Checks an open store between steps.
int search_check(struct store *store, struct err *e) LEAT_CHECKED;
// Checks a job database by its stored plan, except the indexes that its next start builds again.
int search_check_file(struct db *db, struct err *e) LEAT_CHECKED;

#endif
