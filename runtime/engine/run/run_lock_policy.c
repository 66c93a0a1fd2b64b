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
        // A row that the analysis has only seen being read is a counter once it is written.
        unsigned draw = k->is_counter ? TOUCH_READ : TOUCH_ADD | TOUCH_ORDER;
        if (k->table < 0 ? use->modes & TOUCH_ORDER
                         : names_it && k->is_read && (use->modes & draw)) {
            p->is_after_draw = true;
            p->n_draws++;
        }
    }
    return is_constant;
}

void lock_policy_begin(struct lock_policy *p)
{
    p->is_after_draw = false;
    p->n_draws = 0;
    p->numbered = 0;
}

struct touch lock_policy_decide(struct lock_policy *p, const struct key_use *use)
{
    struct touch x = {.lock = LOCK_TAKEN};

    if (use->modes & TOUCH_STRICT)
        return x;
    if (!p->locks || (p->constants != NULL && use_constant(p, use)))
        x.lock = LOCK_NONE;
    else if (p->is_after_draw && use->table < 0)
        x.maybe_drawn = use->key;
    else if (p->is_after_draw && (use->modes & (TOUCH_CREATES | TOUCH_ABSENT)))
        x = (struct touch){.lock = LOCK_AWAITED,
                           .maybe_drawn = use->key,
                           .table_bit = UINT64_C(1) << use->table % 64};
    return x;
}

void lock_policy_compare(struct lock_policy *p, struct touches *first, const struct touch *x)
{
    bool is_new = true;

    for (size_t i = 0; i < first->n; i++) {
        if (first->items[i].entity == x->entity) {
            first->items[i].is_repeated |= p->is_after_draw;
            is_new = false;
        }
    }
    if (is_new)
        p->numbered |= x->table_bit;
}

void lock_policy_take_repeated(const struct lock_policy *p, struct touches *all)
{
    for (size_t i = 0; i < all->n; i++) {
        struct touch *x = &all->items[i];

        if (x->is_repeated && x->maybe_drawn != 0 && !(x->table_bit & p->numbered)) {
            x->lock = LOCK_TAKEN;
            x->maybe_drawn = 0;
        }
    }
}

void lock_policy_settle(const struct lock_policy *p, struct touches *all)
{
    uint64_t drawn[RECORD_LOCKS_MAX];
    size_t n = 0;

    for (size_t i = 0; p->n_draws > 0 && i < all->n && n < ARRAY_LEN(drawn); i++)
        if (all->items[i].lock == LOCK_AWAITED && (all->items[i].modes & TOUCH_CREATES))
            drawn[n++] = all->items[i].maybe_drawn;
    while (n-- > 0)
        for (size_t i = 0; i < all->n; i++)
            if (all->items[i].maybe_drawn == drawn[n])
                all->items[i].lock = LOCK_AWAITED;
}
