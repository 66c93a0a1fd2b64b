// SPDX-License-Identifier: Apache-2.0
//
// The lock policy of parked records. It does no I/O.
#include "runtime/engine/run/run_lock_policy.h"

#include "runtime/plan/editions/constant_keys.h"

// Returns whether the key is a constant one in this place, and notes a draw from it.
static bool use_constant(struct lock_policy *p, const struct key_use *use)
{
    const uint64_t *hash = p->constants;
    bool is_constant = false;

    for (const struct constant_key *k = p->plan->constant_keys; k != NULL; k = k->next, hash++) {
        bool names_it = k->node == use->node;
        bool is_it =
            (k->table >= 0 && k->table == use->table) || (use->node >= 0 && k->reaches[use->node]);

        if (*hash != use->key || !is_it || !(names_it || k->is_written))
            continue;
        is_constant = true;
        if (k->table < 0 ? use->modes & TOUCH_ORDER
                         : names_it && k->is_counter && (use->modes & TOUCH_READ))
            p->has_drawn = p->is_after_draw = true;
    }
    return is_constant;
}

static bool is_drawn(const struct lock_policy *p, uint64_t key)
{
    for (size_t i = 0; i < p->n_drawn; i++)
        if (p->drawn[i] == key)
            return true;
    return false;
}

void lock_policy_begin(struct lock_policy *p)
{
    p->has_drawn = p->is_after_draw = false;
    p->n_drawn = 0;
}

enum touch_lock lock_policy_decide(struct lock_policy *p, const struct key_use *use)
{
    if (use->modes & TOUCH_STRICT)
        return LOCK_TAKEN;
    if (p->constants == NULL)
        return p->locks ? LOCK_TAKEN : LOCK_NONE;
    if (use_constant(p, use))
        return LOCK_NONE;
    if (!p->is_after_draw)
        return LOCK_TAKEN;
    if (use->table < 0)
        return is_drawn(p, use->key) ? LOCK_AWAITED : LOCK_TAKEN;
    if (!(use->modes & (TOUCH_CREATES | TOUCH_ABSENT)))
        return LOCK_TAKEN;
    if (p->n_drawn < ARRAY_LEN(p->drawn))
        p->drawn[p->n_drawn++] = use->key;
    return LOCK_AWAITED;
}
