// SPDX-License-Identifier: Apache-2.0
//
// The lock policy of parked records. It does no I/O.
#include "runtime/engine/run/run_lock_policy.h"

#include "runtime/plan/editions/constant_keys.h"

enum touch_lock lock_policy_decide(struct lock_policy *p, const struct key_use *use)
{
    const uint64_t *hash = p->constants;
    bool is_constant = false;

    if (hash == NULL)
        return p->locks ? LOCK_TAKEN : LOCK_NONE;
    for (const struct constant_key *k = p->plan->constant_keys; k != NULL; k = k->next, hash++) {
        bool is_its_row = k->table >= 0 && k->table == use->table;

        if (*hash != use->key || !(is_its_row || (use->node >= 0 && k->reaches[use->node])))
            continue;
        is_constant = true;
        bool is_counter = k->node == use->node && k->is_counter;
        bool draws =
            k->table < 0 ? use->modes & TOUCH_ORDER : is_counter && (use->modes & TOUCH_READ);
        if (draws && !p->is_after_draw) {
            p->has_drawn = p->is_after_draw = true;
            p->record_key = use->record_key;
        }
    }
    if (is_constant)
        return LOCK_NONE;

    bool is_new = use->table < 0 || (use->modes & (TOUCH_CREATES | TOUCH_ABSENT));
    return p->is_after_draw && is_new && use->key != p->record_key ? LOCK_AWAITED : LOCK_TAKEN;
}
