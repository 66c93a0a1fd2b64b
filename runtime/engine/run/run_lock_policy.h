// SPDX-License-Identifier: Apache-2.0
//
// Decides which of the keys and rows that a record uses are locked if it is parked:
//
//   a key with TOUCH_STRICT                    LOCK_TAKEN
//   any other, without RULE_ROW_HOLDS          LOCK_NONE
//   a constant key, unless the job locks them  LOCK_NONE
//   a key that may be drawn from a counter     LOCK_AWAITED
//   any other                                  LOCK_TAKEN
//
// To draw a number is to read a counter that the record also increments. A failed record is rolled
// back, so the next one draws the same number, and a lock on the row with that number would block
// all records. Downstream of a counter, the rows that do not exist yet may be drawn, and so may
// the keys of operators and changelogs that equal the key of a row that the record creates.
//
// A probe therefore runs a failed record twice before it rolls back. If the second run advances all
// counters, a key that both runs use downstream of them is not drawn, and is locked. The exception
// is a table that gets another row in the second run, which may just look up the previous number.
//
// A function counts as a counter if it reads a constant row, and passes a row that it has not built
// to that table's put. A retry that reads a constant row before it writes continues from the newest
// value, and is not overtaken. One that only writes the row can store an older value.
#ifndef LEAT_ENGINE_RUN_RUN_LOCK_POLICY_H
#define LEAT_ENGINE_RUN_RUN_LOCK_POLICY_H

#include "runtime/engine/dlq/parked_record_locks.h"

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
    int n_draws;         // how often the current record has read a counter
    bool is_after_draw;  // the running node has read a counter, or is downstream of one
    uint64_t numbered;   // the table_bit of each table that a second run has added a row to
};

// Forgets the previous record.
void lock_policy_begin(struct lock_policy *p);
// Returns a touch in which only `lock`, `maybe_drawn` and `table_bit` are set.
struct touch lock_policy_decide(struct lock_policy *p, const struct key_use *use);
// Compares a touch of a probe's second run with those of the first.
void lock_policy_compare(struct lock_policy *p, struct touches *first, const struct touch *x);
// Locks the keys that both runs have used, once the second is known to have drawn other numbers.
void lock_policy_take_repeated(const struct lock_policy *p, struct touches *all);
// Weakens the locks on keys that the record, which has ended, has also given to a new row.
void lock_policy_settle(const struct lock_policy *p, struct touches *all);

#endif
