// SPDX-License-Identifier: Apache-2.0
//
// One budget for what the operators of a job hold in memory of their state.
//
// Every operator that keeps state is a cache over its rows. During a step all of them only grow,
// since what a record changed must stay until the step is committed; a step that has brought them
// to `step` bytes ends early, which a step may after any record. After the commit they are brought
// down to `cache` bytes, each by the same share of what it holds. The room between the two is what
// a step has at least, so that steps stay large when the keys are many. A step also gets the
// memory that the store has no use for (runtime/db/db_page_cache_sizing.c).
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/deploy/pending_log.h"
#include "runtime/engine/run/run.h"
#include "runtime/engine/state_blocks.h"
#include "runtime/engine/view_store.h"

enum { LOAD_BYTES_MIN = 1 << 20, SLICE_BYTES_MAX = 16 << 20 };

size_t run_held(const struct run *r)
{
    size_t n = 0;

    for (int i = 0; i < r->plan->n_nodes; i++)
        if (r->ops[i]->type->held != NULL)
            n += r->ops[i]->type->held(r->ops[i]);
    return n;
}

int64_t run_state_room(const struct run *r)
{
    const struct tables *t = r->store->tables;
    size_t buffered = t != NULL && t->ops->held != NULL ? t->ops->held(t) : 0;
    size_t allowed = r->memory.step + r->memory.lent; // SIZE_MAX stands for no limit

    buffered += pending_log_bytes(r->pending);
    if (r->store->views != NULL)
        buffered += r->store->views->held(r->store);
    return (int64_t)(allowed < INT64_MAX / 2 ? allowed : INT64_MAX / 2) -
           (int64_t)(run_held(r) + buffered);
}

static int64_t output_room(const struct run *r)
{
    size_t bytes = r->out.bytes.n + r->out.n * sizeof *r->out.rows;

    return r->memory.outputs > 0 ? (int64_t)r->memory.outputs - (int64_t)bytes : INT64_MAX;
}

bool run_is_full(const struct run *r)
{
    return output_room(r) <= 0 || run_state_room(r) <= 0;
}

int64_t run_room(const struct run *r)
{
    int64_t to_commit = r->plan->commit.bytes - (int64_t)r->out.bytes.n;

    return min_i64(run_state_room(r), min_i64(output_room(r), to_commit));
}

size_t operator_memory_allowance(const struct operator *o)
{
    const struct run *r = o->run;
    size_t others = 0, n_holders = 1;

    for (int i = 0; i < r->plan->n_nodes; i++) {
        struct operator *other = r->ops[i];
        size_t bytes = other != o && other->type->held != NULL ? other->type->held(other) : 0;

        others += bytes;
        n_holders += bytes > 0;
    }
    size_t share = r->memory.cache / n_holders;

    return others < r->memory.cache - share ? r->memory.cache - others : share;
}

size_t operator_memory_limit(const struct operator *o, size_t bytes)
{
    size_t cache = o->run->memory.cache, usual = (size_t)JOB_CACHE_BYTES;

    return cache < usual ? (size_t)((uint64_t)bytes * cache / usual) : bytes;
}

size_t operator_resident_limit(const struct operator *o, size_t bytes)
{
    const struct run_memory *m = &o->run->memory;
    double part = (double)bytes / (double)JOB_CACHE_BYTES;

    if (!m->is_shared)
        return operator_memory_limit(o, bytes);
    return part < 1 ? (size_t)(part * (double)m->cache) : m->cache;
}

// A little more than the allowance is loaded, since a restart must not spill what has just fitted.
size_t operator_load_limit(const struct operator *o)
{
    return operator_memory_allowance(o) / 4 * 5 + LOAD_BYTES_MIN;
}

size_t operator_spill_limit(const struct operator *o)
{
    size_t half = operator_load_limit(o) / 2;

    return half < SLICE_BYTES_MAX ? half : SLICE_BYTES_MAX;
}

void operator_spills_more(struct operator *o)
{
    o->run->memory.spills = true;
}

bool operator_only_spills(const struct operator *o)
{
    return o->run->memory.only_spills;
}

bool operator_flush_may_be_undone(const struct operator *o)
{
    return o->run->sp;
}

// Shrinks each operator to this share of what it holds. Returns the total of those that stay above.
static size_t shrink_each(struct run *r, double share)
{
    size_t fixed = 0;

    for (int i = 0; i < r->plan->n_nodes; i++) {
        struct operator *o = r->ops[i];

        if (o->type->held == NULL || o->type->shrink == NULL)
            continue;
        size_t target = (size_t)(share * (double)o->type->held(o));

        o->type->shrink(o, target);
        fixed += o->type->held(o) > target ? o->type->held(o) : 0;
    }
    return fixed;
}

void run_shrink(struct run *r)
{
    size_t all = run_held(r), budget = r->memory.cache;

    if (all <= budget)
        return;
    size_t fixed = shrink_each(r, (double)budget / (double)all);

    // Packed blocks cannot be evicted (state_blocks.h), so the caches make room for them.
    all = run_held(r);
    if (all > budget && fixed <= budget)
        (void)shrink_each(r, (double)(budget - fixed) / (double)(all - fixed));
}
