// SPDX-License-Identifier: Apache-2.0
//
// Decides which of the keys and rows that a record uses are locked if it is parked:
//
//   a key with TOUCH_STRICT                    LOCK_TAKEN
//   any other, without RULE_ROW_HOLDS          LOCK_NONE
//   a constant key, unless the job holds them  LOCK_NONE
//   a key that may be drawn from a counter     LOCK_AWAITED
//   any other                                  LOCK_TAKEN
//
// To draw a number is to read a counter that the record also increments. A failed record is rolled
// back, so the next one draws the same number, and a lock on the row with that number would block
// all records. Downstream of a counter, the rows that do not exist yet may be drawn, and so may
// the keys of operators and changelogs that equal the key of a row that the record creates.
//
// A probe therefore runs a failed record twice before it rolls back. The second run draws the next
// number, so a key that both runs use downstream of the counter is not drawn, and is locked.
#ifndef LEAT_ENGINE_RUN_RUN_LOCK_POLICY_H
#define LEAT_ENGINE_RUN_RUN_LOCK_POLICY_H

#include "runtime/engine/errors/parked_record_locks.h"

// One use of a key. Keys are hashed without their scope and the order of their parts.
struct key_use {
    int node;  // the node that is running, or -1
    int table; // -1 unless the key is a row's
    uint64_t key;
    unsigned modes; // enum touch_mode
};

struct lock_policy {
    const struct plan *plan;
    bool locks;          // the job has RULE_ROW_HOLDS
    uint64_t *constants; // the hash of each of plan.constant_keys; NULL if none is exempt
    bool has_drawn;      // the current record has read a counter
    bool is_after_draw;  // the running node has read a counter, or is downstream of one
    bool has_counted;    // the current record has written a constant key
};

// Forgets the previous record.
void lock_policy_begin(struct lock_policy *p);
// Returns a touch in which only `lock` and `maybe_drawn` are set.
struct touch lock_policy_decide(struct lock_policy *p, const struct key_use *use);
// Locks a key of a probe's first run if the second run, which uses it now, has drawn again.
void lock_policy_repeat(const struct lock_policy *p, struct touch *x);
// Weakens the locks on keys that the record, which has ended, has also given to a new row.
void lock_policy_settle(const struct lock_policy *p, struct touches *all);

#endif
