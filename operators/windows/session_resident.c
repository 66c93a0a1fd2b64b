// SPDX-License-Identifier: Apache-2.0
//
// Lazy indexing of sessions. The due index finds sessions that are not in memory, so while all open
// sessions are in memory (resident), new ones get no index row. One marker row in the index's table
// stands for all of them: an operator that finds it, after a start or an abort, reads every open
// session. The marker's time is DUE_NEVER, where the index itself never looks.
//
// Invariants:
//
//   1. Without the marker, every open session has an index row, or waits for a parked record.
//   2. With the marker, all open sessions are in memory, none is evicted, and no committed one
//      waits for a parked record.
//
// When a record is parked, the next flush indexes all sessions and deletes the marker. When they
// outgrow the cache, several flushes do that, or session_resident_spill if they are too many to
// load. Only then may they be evicted.
#include "operators/windows/session.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "runtime/engine/state_blocks.h"

// The most memory that sessions may hold without an index.
#if LEAT_TESTING
#define RESIDENT_BYTES_MAX ((size_t)16 * 1024)
#define SPILL_SESSIONS 4096 // the most unchanged sessions that one flush indexes for lack of memory
#else
#define RESIDENT_BYTES_MAX ((size_t)JOB_CACHE_BYTES)
#define SPILL_SESSIONS 65536
#endif

static struct state_key marker_key(void)
{
    static const struct value no_key = {.type = VALUE_BYTES, .s = {(const uint8_t *)"", 0}};

    return (struct state_key){.window = DUE_NEVER, .window_end = DUE_NEVER, .parts = &no_key};
}

// Returns 1, with nothing loaded, if the marker demands more than `bytes`.
static int restore_within(struct sessions *x, size_t bytes, struct err *e)
{
    struct state_key key;
    struct bytes blob;
    int found, rc;

    if (x->resident.mark_known)
        return 0;
    key = marker_key();
    arena_reset(&x->r.arena);
    found = run_states(x->op.run)->ops->get(x->due.rows, &key, &x->r.arena, &blob, e);
    rc = found > 0 ? session_rows_load_all(x, bytes, e) : found;
    if (rc != 0)
        return rc;
    x->resident.mark_known = true;
    x->resident.marked = x->whole = x->whole_known = found > 0;
    return 0;
}

int session_resident_restore(struct sessions *x, struct err *e)
{
    return restore_within(x, SIZE_MAX, e);
}

// An error is left to the first use, which meets it again.
bool session_resident_overflows(struct operator *o)
{
    return restore_within((struct sessions *)o, operator_load_limit(o), &(struct err){0}) == 1;
}

int session_resident_try_load(struct sessions *x, struct err *e)
{
    int rc;

    if (!x->resident.enabled || x->resident.load_tried || operator_may_defer(&x->op))
        return 0;
    x->resident.load_tried = true;
    rc = session_rows_load_all(x, operator_memory_limit(&x->op, RESIDENT_BYTES_MAX / 2), e);
    x->whole = rc == 0;
    return rc < 0 ? rc : 0;
}

// Tests whether the keys with open sessions, which are those in the schedule, are too large to
// stay. This is an estimate: session_keys_evict has the last word, one commit later.
static bool is_too_large(const struct sessions *x)
{
    size_t keys = x->cache.entries.n, closed = x->n_graves + x->n_absorbed;
    size_t bytes = x->cache.bytes - closed * session_base_bytes(x);
    size_t open = due_queue_count(&x->schedule);

    return keys > 0 && bytes / keys * open + x->r.f.env.bytes >
                           operator_resident_limit(&x->op, RESIDENT_BYTES_MAX);
}

// Has the flush write up to `most` more sessions without an index row. Returns true if that is all.
static bool dirty_unindexed(struct sessions *x, size_t most)
{
    void *entry;

    for (size_t i = 0; hashmap_next(&x->cache.entries, &i, NULL, &entry);) {
        const struct session_key *k = session_key_of(entry);

        for (size_t s = 0; s < k->n; s++) {
            if (k->list[s]->due_at != DUE_NEVER)
                continue;
            if (!(k->list[s]->b.flags & SESSION_DIRTY) && most-- == 0)
                return false;
            k->list[s]->b.flags |= SESSION_DIRTY;
            rowcache_list(&x->cache, entry);
        }
    }
    return true;
}

int session_resident_spill(struct operator *o, bool first, struct err *e)
{
    struct sessions *x = (struct sessions *)o;
    struct state_key key = marker_key();

    o->type->aborted(o);

    int more = session_rows_load_slice(x, first, operator_spill_limit(o), e);
    if (more < 0)
        return more;
    (void)dirty_unindexed(x, SIZE_MAX);

    int rc = session_rows_flush(x, e);
    if (rc < 0 || more)
        return rc < 0 ? rc : 1;
    return run_states(o->run)->ops->del(x->due.rows, &key, e);
}

int session_resident_decide(struct sessions *x, struct err *e)
{
    const struct states_ops *ops = run_states(x->op.run)->ops;
    struct resident *r = &x->resident;
    struct state_key key = marker_key();
    bool stays;
    int rc;

    ASSERT(!r->marked || x->whole);
    r->crowded = r->crowded || is_too_large(x);
    stays = r->enabled && x->whole_known && x->whole && !r->crowded && !operator_may_defer(&x->op);
    if (stays == r->marked || (stays && x->cache.n_dirty == 0))
        return stays;
    if (!stays && !fail_switch("sessions_skip_indexing") &&
        !dirty_unindexed(x, operator_may_defer(&x->op) ? SIZE_MAX : SPILL_SESSIONS)) {
        operator_spills_more(&x->op);
        return 0;
    }
    rc = stays ? ops->put(x->due.rows, &key, NULL, BYTES_LIT("x"), e)
               : ops->del(x->due.rows, &key, e);
    if (rc < 0)
        return rc;
    run_undo_bytes(x->op.run, &r->marked, sizeof(r->marked));
    r->marked = stays;
    return stays;
}
