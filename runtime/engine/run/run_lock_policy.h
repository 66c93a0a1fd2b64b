// SPDX-License-Identifier: Apache-2.0
//
// Decides which of the keys and rows that a record uses are locked if it is parked:
//
//   without RULE_ROW_HOLDS                     none
//   a constant key, unless the job holds them  not locked
//   a key that may be drawn from a counter     the record waits for others, but locks nothing
//   any other                                  locked
//
// A failed record's counter is rolled back, so the next record draws the same number. A lock on the
// row with that number would block all records, like one on the counter. The keys that may be drawn
// are those that a record uses downstream of a counter, except its own key and existing rows.
#ifndef LEAT_ENGINE_RUN_RUN_LOCK_POLICY_H
#define LEAT_ENGINE_RUN_RUN_LOCK_POLICY_H

#include "runtime/engine/errors/parked_record_locks.h"

// One use of a key. Keys are hashed without their scope and the order of their parts.
struct key_use {
    int node;  // the node that is running, or -1
    int table; // -1 unless the key is a row's
    uint64_t key, record_key;
    unsigned modes; // enum touch_mode
};

struct lock_policy {
    const struct plan *plan;
    bool locks;          // the job has RULE_ROW_HOLDS
    uint64_t *constants; // the hash of each of plan.constant_keys; NULL if none is exempt
    bool has_drawn;      // the current record has read a counter
    uint64_t record_key; // its key at that time
    bool is_after_draw;  // the running node is the one that read it, or is downstream
};

enum touch_lock lock_policy_decide(struct lock_policy *p, const struct key_use *use);

#endif
