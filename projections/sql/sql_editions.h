// SPDX-License-Identifier: Apache-2.0
//
// Finds the queries and views that a rule of an edition affects.
#ifndef LEAT_PROJECTIONS_SQL_SQL_EDITIONS_H
#define LEAT_PROJECTIONS_SQL_SQL_EDITIONS_H

#include "runtime/plan/plan.h"

// Implements plan.sql_rule_line.
int sql_editions_line(const struct plan *p, uint64_t rules);

#endif
