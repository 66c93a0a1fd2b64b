// SPDX-License-Identifier: Apache-2.0
//
// The sinks of a plan: the destinations outside the broker that its nodes name.
#ifndef LEAT_PLAN_PLAN_SINKS_H
#define LEAT_PLAN_PLAN_SINKS_H

#include "runtime/plan/plan.h"
#include "runtime/plan/sinks/sink_settings.h"

// Limit SINK_BATCH_MAX (Connectors, count): Records in one request of `:http` with `batch`.
enum { SINK_BATCH_MAX = 1000 };

// The first member of the settings of an operator whose definition has `sink` set.
struct plan_sink {
    const char *name;  // the entry of `sinks` in leat.lua
    int64_t batch;     // the most records in one request; 0 or 1: they are sent one by one
    const char *reply; // the topic that gets the responses, or NULL
};

// Returns the node's sink, or NULL if it has none.
const struct plan_sink *plan_node_sink(const struct plan_node *n);
// Returns the kind of the node's sink, which it must have.
enum sink_kind plan_node_sink_kind(const struct plan_node *n);
bool plan_has_sinks(const struct plan *p);
// Tests whether a sink of the plan publishes its responses to the topic.
bool plan_is_reply_topic(const struct plan *p, const char *topic);
// Tests whether the sink of this name is downstream of the changes of rows. With `coalesced`, only
// those count that are combined for each commit, as a view's are.
bool plan_sink_gets_changes(const struct plan *p, const char *name, bool coalesced);
// Returns the first node of the next distinct sink name after the node `after`, or NULL at the end.
// Begin with after = NULL. The result may be one of plan.mirrors, which is not in plan.nodes.
const struct plan_node *plan_next_sink(const struct plan *p, const struct plan_node *after);

#endif
