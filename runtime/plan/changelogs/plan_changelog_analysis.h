// SPDX-License-Identifier: Apache-2.0
//
// Finds where changelog rows begin: at a source with changelog = true, or at the changelog() of a
// table or a materialized view.
#ifndef LEAT_PLAN_CHANGELOGS_PLAN_CHANGELOG_ANALYSIS_H
#define LEAT_PLAN_CHANGELOGS_PLAN_CHANGELOG_ANALYSIS_H

#include "runtime/plan/plan.h"

// Tests whether the node is a changelog(). It has the kind of changes(), which emits events.
static inline bool plan_is_table_changelog(const struct plan_node *n)
{
    return n->kind == NODE_CHANGES && plan_node_has(n, TRAIT_PASSES_ROWS);
}

static inline bool plan_starts_rows(const struct plan_node *n)
{
    return n->kind == NODE_SOURCE ? n->source.changelog : plan_is_table_changelog(n);
}

// Returns the first changelog() whose rows reach the node, or NULL.
const struct plan_node *plan_table_changelog_of(const struct plan *p, const struct plan_node *n);

#endif
