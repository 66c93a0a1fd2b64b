// SPDX-License-Identifier: Apache-2.0
//
// Dimensional analysis of the SQL in a table's definition. SQLite evaluates checks, defaults,
// generated columns and indexes on stored values, where the 90 in `price < 90` means 0.90.
//
// Each expression gets a range of possible scales. A factor such as 100, or the exponent in 1.5e2,
// may be a conversion, and widens the range. Operands whose ranges do not meet get a warning.
#ifndef LEAT_PROJECTIONS_TABLES_STORED_UNITS_H
#define LEAT_PROJECTIONS_TABLES_STORED_UNITS_H

#include "projections/tables/ddl.h"

void stored_units_warn(struct db *db, const struct ddl *d, const struct plan *p,
                       struct diagnostics *warnings);

#endif
