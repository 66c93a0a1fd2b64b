// SPDX-License-Identifier: Apache-2.0
//
// The part of run_trace.h that keeps the timers and windows which a parked record postpones, and
// handles them when the record is released.
#include "runtime/engine/class.h"
#include "runtime/engine/run/run_event_time.h"
#include "runtime/engine/run/run_trace.h"
#include "runtime/record/keys/key_parts.h"

// Returns the operator whose timers or windows the lock postpones; NULL if the plan lacks it.
static struct operator *operator_of(const struct tracer *t, const struct touch *x)
{
    for (int i = 0; x->op != 0 && i < t->run->plan->n_nodes; i++)
        if (t->scopes[i] == x->op)
            return t->run->ops[i];
    return NULL;
}

void tracer_retain(struct tracer *t, const struct lock_owner *x)
{
    for (size_t i = 0; i < x->touches.n; i++) {
        const struct touch *touch = &x->touches.items[i];
        struct operator *o = operator_of(t, touch);

        if (o == NULL)
            continue;
        if (touch->key.n == 0 && (!o->capped || touch->watermark < o->cap)) {
            o->capped = true;
            o->cap = touch->watermark;
        } else if (touch->key.n > 0 && (!o->has_parked || touch->watermark < o->parked_since)) {
            o->has_parked = true;
            o->parked_since = touch->watermark;
        }
    }
}

void tracer_retain_all(struct tracer *t)
{
    const struct lock_owner *x = NULL; // the walk is needless unless an operator has retained state
    for (int i = 0; i < t->run->plan->n_nodes; i++) {
        struct operator *o = t->run->ops[i];

        x = o->has_parked || o->capped ? t->locks->first : x;
        if (o->capped)
            operator_overdue(o); // the operator's watermark was delayed, and may advance now
        o->has_parked = o->capped = false;
    }
    for (; x != NULL; x = x->next)
        tracer_retain(t, x);
}

static int resume_one(struct tracer *t, const struct touch *x, struct err *e)
{
    struct operator *o = operator_of(t, x);
    struct value key;
    int rc;

    if (o == NULL || o->type->resume == NULL || x->key.n == 0)
        return 0;
    arena_reset(&t->arena);
    rc = value_decode(FORMAT_STATE, x->key, &t->arena, &key, e);
    if (rc == 0)
        rc = key_parts_restore(&key, &t->arena, e);
    if (rc == 0)
        rc = o->type->resume(o, &key, x->watermark, e);
    operator_overdue(o);
    return class_of(rc) != 0 ? 0 : rc; // ignore a key that the operator rejects
}

int tracer_resume(struct tracer *t, const struct lock_owner *x, struct err *e)
{
    bool any = false;
    int rc = 0;

    ASSERT(x->n_locks == 0 && t->past == NULL); // invariant 7 of jobs/dlq/dlq.h
    for (size_t i = 0; i < x->touches.n && rc == 0; i++)
        if (x->touches.items[i].op != 0) {
            any = true;
            rc = resume_one(t, &x->touches.items[i], e);
        }
    if (rc != 0 || !any)
        return rc;
    t->past = x;
    t->releasing = true;
    rc = run_time_catch_up(t->run->time, e);
    if (rc == 0 && t->run->careful)
        rc = run_flush(t->run, e);
    t->releasing = false;
    t->past = NULL;
    return rc;
}
