// SPDX-License-Identifier: Apache-2.0
//
// Ordered aggregates: json_group_array, json_group_object and group_concat with sort keys as their
// last arguments. SQLite has ORDER BY in aggregates only from version 3.44.
#ifndef LEAT_PROJECTIONS_VIEWS_VIEW_SORTED_AGGREGATES_H
#define LEAT_PROJECTIONS_VIEWS_VIEW_SORTED_AGGREGATES_H

#include "projections/views/view_rows.h"

// Registers the VIEW_FN_JSON_* and VIEW_FN_CONCAT* functions of view_stage.h.
int view_sorted_aggregates_install(struct db *db, struct err *e) LEAT_CHECKED;
// Appends a string as JSON, escaped as SQLite does it.
void view_append_json_string(struct buf *out, struct bytes text);

#endif
