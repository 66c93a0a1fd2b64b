// SPDX-License-Identifier: Apache-2.0
//
// Rewrites comparisons so that SQLite's affinity rules give the same result after stages have
// stored their operands.
#ifndef LEAT_PROJECTIONS_VIEWS_COMPILE_VIEW_AFFINITY_H
#define LEAT_PROJECTIONS_VIEWS_COMPILE_VIEW_AFFINITY_H

#include "projections/sql/sql_tree.h"

// Must be called before the select is cut into stages.
void view_keep_affinities(struct arena *a, struct sql_select *s);

#endif
