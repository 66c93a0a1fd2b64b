// SPDX-License-Identifier: Apache-2.0
//
// Data-flow analysis of the partition key: which parts of a stream's key, and which fields of its
// value, are known to equal the key of the input record. Records that agree in one of them are in
// the same shard, so an operator may group by it. Operators describe their effect in the `shard`
// hook of their definition.
//
// A second run of the analysis follows the number of the input's partition instead of its key.
#ifndef LEAT_PLAN_PLAN_KEY_FLOW_H
#define LEAT_PLAN_PLAN_KEY_FLOW_H

#include "runtime/plan/plan.h"

// The most fields that are followed. Forgetting one can only make a job count as not shardable.
enum { KEY_FLOW_FIELDS_MAX = 16 };

struct key_flow {
    int part; // the index of the part of the stream's key that is the partition key; -1: none
    const char *fields[KEY_FLOW_FIELDS_MAX]; // paths of the value, such as "order.id"
    int n_fields;
    bool has_partition; // only in the second run: $partition is still that of the input record
    // These two are results of the analysis, in plan_node.key_flow.
    bool is_replaced;     // the node is a `to` that publishes under another key
    bool is_by_partition; // the node groups its state by $partition instead of the key
};

// One node in the analysis. `out` starts as `in`, without the fields if the operator builds a new
// value.
struct key_flow_step {
    struct plan *plan;
    const struct plan_node *node;
    struct key_flow in, out;
    // Whether the node keeps state for each key of its stream. It starts as true for an operator
    // that has a state layout (word.shape).
    bool has_keyed_state;
    bool has_id_state; // whether the node keeps state by an expression instead
    // The name of a setting by which the node looks up what other records have left, if that
    // setting does not contain the partition key; otherwise NULL.
    const char *foreign_key;
};

// Returns whether the expression gives the partition key for each record of the node's input.
bool key_flow_is_key(const struct key_flow_step *s, const struct plan_expr *x);
// Returns the index of the first expression that gives the partition key, or -1.
int key_flow_find(const struct key_flow_step *s, const struct plan_field *fields, int n);
// Notes that the node sets the field `name` to the expression, or to anything if `x` is NULL.
void key_flow_assign(struct key_flow_step *s, struct bytes name, const struct plan_expr *x);
// Adds a path to the fields that hold the partition key.
void key_flow_add(struct key_flow *f, const char *path);
// Returns the canonical text of a compiled expression, in the plan's arena.
const char *key_flow_text(struct plan *p, const struct plan_expr *x);
// Removes from `f` what `other` does not have, where two streams merge.
void key_flow_intersect(struct key_flow *f, const struct key_flow *other);
// Returns whether a field's name can be written in an expression as it is.
bool key_flow_is_identifier(struct bytes name);

// Returns whether the node gets the same records in every shard, from broadcast sources.
bool plan_is_broadcast_node(const struct plan *p, const struct plan_node *n);
// Returns whether the table is that of an aggregate which groups by $partition, not by the key.
bool plan_table_is_by_partition(const struct plan *p, const struct plan_table *t);

#endif
