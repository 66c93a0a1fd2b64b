// SPDX-License-Identifier: Apache-2.0
//
// A lookup join has no edge to the operators that write its table. These functions find such
// dependencies, which decide the order of merging sources and when a temporal join must wait.
//
// A function counts as a writer of the tables that no operator writes, and as a reader of those
// that operators write. Its exact sets (effects/effects.h) only add the tables with a history, for
// which a temporal join must wait. Elsewhere, another order of merging would change the results of
// a job's next rebuild without making them more right.
#ifndef LEAT_PLAN_PLAN_LOOKUP_JOINS_H
#define LEAT_PLAN_PLAN_LOOKUP_JOINS_H

#include "runtime/plan/plan.h"

// Returns whether node `to` is the node `from` or is downstream of it.
bool plan_reaches(const struct plan *p, int from, int to);
// Returns whether the source's records reach a writer of the table. A function beside an operator
// that writes the table counts only if that has a history.
bool plan_source_fills(const struct plan *p, int source, int table);
// Returns whether the source writes a table that the records of another source look up. It returns
// false for two sources that look up each other's tables.
bool plan_is_table_source(const struct plan *p, int source);
// Returns whether the source's records are merged by event time: the source has a `time`, or a
// temporal join compares its timestamps with the event times of a source that has one.
bool plan_is_timed_source(const struct plan *p, int source);
// Returns whether the source's records reach a temporal join that waits for its table.
bool plan_waits_for_table(const struct plan *p, int source);
// Returns whether the node joins two streams, rather than a stream and a table.
bool plan_is_stream_join(const struct plan_node *n);
// Returns whether the node is a source whose records reach a temporal join.
bool plan_joins_history(const struct plan *p, int node);
// Returns whether the node's rows reach a table with a history without passing an aggregate.
bool plan_feeds_history(const struct plan *p, const struct plan_node *n);

#endif
