// SPDX-License-Identifier: Apache-2.0
//
// Each slot is a sequence counter, which is odd while a call uses the slot. A thread returns to the
// slot that it has used last, so threads rarely share a cache line.
#include "runtime/base/disk_calls.h"

#include <stdatomic.h>

#include "runtime/base/err.h"
#include "runtime/base/minmax.h"

enum { CACHE_LINE_BYTES = 64, NO_SLOT = -1 };

static struct {
    alignas(CACHE_LINE_BYTES) _Atomic uint64_t sequence;
} slots[DISK_CALLS_MAX];

static _Atomic uint64_t n_full, n_failed;
static thread_local int last_slot;

int disk_call_begin(void)
{
    for (int i = 0; i < DISK_CALLS_MAX; i++) {
        int slot = (last_slot + i) % DISK_CALLS_MAX;
        uint64_t sequence = atomic_load_explicit(&slots[slot].sequence, memory_order_relaxed);

        if (sequence % 2 == 0 &&
            atomic_compare_exchange_strong_explicit(&slots[slot].sequence, &sequence, sequence + 1,
                                                    memory_order_relaxed, memory_order_relaxed)) {
            last_slot = slot;
            return slot;
        }
    }
    return NO_SLOT;
}

void disk_call_end(int call, int rc)
{
    if (call != NO_SLOT) {
        atomic_fetch_add_explicit(&slots[call].sequence, 1, memory_order_relaxed);
    }
    if (rc != 0) {
        atomic_fetch_add(rc == LEAT_ENOSPC ? &n_full : &n_failed, 1);
    }
}

void disk_observer_init(struct disk_observer *o)
{
    *o = (struct disk_observer){.n_full = n_full, .n_failed = n_failed};
}

struct disk_observation disk_observer_look(struct disk_observer *o, int64_t elapsed_ms)
{
    uint64_t full = n_full;
    uint64_t failed = n_failed;
    struct disk_observation seen = {.was_full = full != o->n_full,
                                    .has_failed = failed != o->n_failed};

    o->n_full = full;
    o->n_failed = failed;
    for (int i = 0; i < DISK_CALLS_MAX; i++) {
        uint64_t sequence = atomic_load_explicit(&slots[i].sequence, memory_order_relaxed);
        bool continues = sequence % 2 == 1 && sequence == o->seen[i];

        o->seen[i] = sequence;
        o->waited_ms[i] = continues ? o->waited_ms[i] + elapsed_ms : 0;
        seen.waited_ms = max_i64(seen.waited_ms, o->waited_ms[i]);
    }
    return seen;
}
