// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a sink tracks the rows of a changelog, and by what its receiver identifies them.
// A row's address is its path or table, and the record's key or else the `key` of `http`.
#ifndef LEAT_PLAN_SINKS_PLAN_SINK_CHANGES_H
#define LEAT_PLAN_SINKS_PLAN_SINK_CHANGES_H

#include "runtime/plan/plan.h"

// A warning, with the sink's name.
#define UNORDERED_PATHS                                                                            \
    "requests to one path of sink %s can have different keys, so a deletion or an old version "    \
    "can replace a current row there. Set `key` to the parameter that identifies a row, or to "    \
    "\"$key\" if the record's key does"

// What discarding deliveries means.
#define STALE_RECEIVER                                                                             \
    "a receiver that keeps rows may now be stale: remove deleted rows there, and send the others " \
    "with `leat outbox backfill`, or produce them again"

// Tests whether the node is a sink with `deletions`, `operation_column` or a table's changelog().
// Those are no older than RULE_SINK_CHANGES, and need retractions in every edition.
bool plan_sink_asks_for_changes(const struct plan *p, const struct plan_node *n);
// Tests whether a sink gets the changes of rows. Otherwise it gets only the records that reach it.
bool plan_sink_syncs_rows(const struct plan *p, const struct plan_node *n);
// Tests whether a node on a changelog is a sink that needs retraction state to get its changes.
bool plan_sink_needs_retractions(const struct plan *p, const struct plan_node *n);
// Tests whether the node is an `http` whose computed `key` is all that a receiver can identify a
// row by: the path has no parameters, or has that key. RULE_SINK_CHANGES makes it the address.
bool plan_sink_has_row_key(const struct plan_node *n);
// Tests whether that is so, and the job has the rule.
bool plan_sink_rekeys(const struct plan *p, const struct plan_node *n);
// Returns the first changelog or changes() upstream of the node, or NULL.
const struct plan_node *plan_origin_of_rows(const struct plan *p, const struct plan_node *n);
// Tests whether a changelog or changes() is upstream, so that a tombstone may be a deletion.
bool plan_sink_follows_rows(const struct plan *p, const struct plan_node *n);
// Tests whether a parameter may be the key of a topic that does not declare its `key`. Before
// RULE_SINK_CHANGES that is assumed, and the operator warns once a row gets another path.
bool plan_sink_trusts_paths(const struct plan *p, const struct plan_node *n);
// Tests whether an update can make the sink retract a row. A path with one parameter counts as
// stable, because plan_lint_sink_changes warns if that is not the key.
bool plan_sink_rows_can_leave(const struct plan_node *n);
// Warns if a receiver that applies the requests by address may not end with the changelog's rows.
void plan_lint_sink_changes(struct plan *p, const struct plan_node *n);

// Tests whether the sink has requests with ids that the job chooses.
bool plan_sink_has_business_ids(const struct plan *p, const char *sink);
bool plan_sink_has_path_parameters(const struct plan *p, const char *sink);
// Tests whether the sink has paths that lack the record's key, so that any shard may write them.
bool plan_sink_has_paths_of_any_shard(const struct plan *p, const char *sink);

#endif
