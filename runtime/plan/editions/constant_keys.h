// SPDX-License-Identifier: Apache-2.0
//
// Constant keys: the rows and groups that a job names with literals, such as a counter, and that
// all its records therefore share. A key that the analysis cannot see is locked as usual.
#ifndef LEAT_PLAN_EDITIONS_CONSTANT_KEYS_H
#define LEAT_PLAN_EDITIONS_CONSTANT_KEYS_H

#include "runtime/plan/plan.h"

struct constant_key {
    struct constant_key *next;
    int table; // an index into plan.tables; -1 for the key of a :by
    int node;  // the node that names the key
    int line;
    struct value *parts; // in no particular order
    int n_parts;
    bool is_read, is_written; // how `node` uses the key
    bool is_counter;          // the node reads it, and the records of the same source write it
    bool *reaches;            // for each node, whether its records may carry this key
};

// Returns whether a parked record leaves the job's constant keys to other records.
bool plan_frees_constant_keys(const struct plan *p);

#endif
