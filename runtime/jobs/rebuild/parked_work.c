// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/rebuild/parked_work.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/random.h"
#include "runtime/engine/errors/parked_record_locks.h"
#include "runtime/jobs/rebuild/pending_handover.h"
#include "runtime/plan/entities/plan_entities.h"

bool parked_work_is_derived(const struct outbox_row *r)
{
    return r->cause.n >= 3 && memcmp(r->cause.p + r->cause.n - 3, "@-1", 3) == 0;
}

void parked_work_deinit(struct parked_work *w)
{
    parked_reach_deinit(&w->reach);
    hashmap_deinit(&w->deferred);
    arena_deinit(&w->arena);
    buf_deinit(&w->name);
}

bool parked_work_is_result(struct parked_work *w, const struct primary_parked *p)
{
    return (p->is_derived || parked_reach_makes_records(&w->reach, p->entry)) &&
           bytes_is_null(p->skipped) && !bytes_eq_str(p->entry, COMMANDS_ENTRY) &&
           !(p->already_published & PUBLISHED_OUTPUTS);
}

// --- postponed timers and windows ---

#define NOT_POSTPONED ((struct postponed){INT64_MAX, INT64_MAX, INT64_MAX})

static struct bytes deferred_name(struct parked_work *w, uint64_t op, struct bytes key)
{
    buf_clear(&w->name);
    buf_append_be64(&w->name, op);
    buf_append_bytes(&w->name, key);
    return buf_bytes(&w->name);
}

static bool closes_windows(const struct plan *p, uint64_t op)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->n_outs[OUT_FINAL] > 0 && record_locks_operator(bytes_str(n->id)) == op)
            return true;
    return false;
}

// Notes that a failed record postpones the timers and windows of its key, from the record's event
// time on. The time is capped at the watermark plus 1.
static void note_deferred(struct parked_work *w, uint64_t op, const struct touch *t, int64_t clock)
{
    struct arena *a = &w->arena;
    int64_t time = t->time > t->watermark || t->time == INT64_MIN ? t->watermark + 1 : t->time;
    struct buf key = BUF_EMPTY;
    struct value v;

    if (value_decode(FORMAT_STATE, t->key, a, &v, NULL) == 0 && value_force(&v, a, NULL) == 0 &&
        value_key_bytes(&v, &key, NULL) == 0) {
        struct bytes name = deferred_name(w, op, buf_bytes(&key));
        struct postponed *x = hashmap_get(&w->deferred, name);

        if (x == NULL) {
            x = arena_alloc(a, sizeof *x);
            *x = NOT_POSTPONED;
            (void)hashmap_put(&w->deferred, name, x);
        }
        *x = (struct postponed){min_i64(x->from, time), min_i64(x->watermark, t->watermark),
                                min_i64(x->clock, clock)};
    }
    buf_deinit(&key);
}

// Notes what one parked record postpones. Returns whether that includes windows.
static bool load_record(struct parked_work *w, const struct plan *p, struct pending_handover *h,
                        const struct primary_parked *x)
{
    struct touches all = {0};
    bool has_windows = false;

    (void)record_locks_decode(x->holds, &all);
    for (size_t i = 0; i < all.n; i++) {
        const struct touch *t = &all.items[i];

        if (t->op == 0)
            continue;
        note_deferred(w, t->op, t, x->parked_at);
        pending_handover_watch(h, t->op);
        if (closes_windows(p, t->op)) { // its outputs name no operator as their cause
            note_deferred(w, record_locks_operator(BYTES_LIT("")), t, x->parked_at);
            has_windows = true;
        }
    }
    heap_free(all.items);
    return has_windows;
}

void parked_work_load(struct parked_work *w, const struct plan *p, struct pending_handover *h)
{
    bool watches_all = false; // the outputs of other operators may have the same keys and times
    struct bytes name;
    void *parked;

    hashmap_deinit(&w->deferred);
    hashmap_init(&w->deferred, random_entropy_u64());
    arena_reset(&w->arena);
    for (size_t i = 0; hashmap_next(&w->old->parked, &i, &name, &parked);)
        for (const struct primary_parked *x = parked; x != NULL; x = x->next)
            if (load_record(w, p, h, x) || parked_work_is_result(w, x))
                watches_all = true;
    if (watches_all)
        pending_handover_watch_all(h);
}

static struct postponed postponed_of(struct parked_work *w, struct bytes op, struct bytes key)
{
    if (bytes_is_null(key))
        return NOT_POSTPONED;
    const struct postponed *x =
        hashmap_get(&w->deferred, deferred_name(w, record_locks_operator(op), key));

    return x != NULL ? *x : NOT_POSTPONED;
}

int64_t parked_work_first_unfired(struct parked_work *w, struct bytes op,
                                  const struct pending_item *x)
{
    struct postponed since = postponed_of(w, op, x->key);

    if (x->kind != PENDING_DEADLINE)
        return add_saturated(since.watermark, 1);
    // If `x` was overdue when the record was parked, the deadlines were waiting for a backlog.
    return x->at <= since.clock ? since.from : since.clock + 1;
}

static bool is_deferred(struct parked_work *w, struct bytes op, struct bytes key, int64_t time,
                        int64_t due)
{
    struct postponed x = postponed_of(w, op, key);

    return time >= x.from && due > x.watermark;
}

// --- questions ---

static bool owes_nothing(const struct parked_work *w)
{
    return w->old->parked.n == 0 || fail_switch("follow_no_debts");
}

static const struct primary_parked *find_derived(struct parked_work *w, struct bytes key,
                                                 int64_t time)
{
    struct parked_row r = {.offset = -1, .time = time, .key = key};

    return hashmap_get(&w->old->parked, primary_name(&r, &w->name));
}

enum reach parked_work_ask(struct parked_work *w, const struct outbox_row *r,
                           struct reach_question q)
{
    if (owes_nothing(w))
        return REACH_DONE;
    if (!parked_work_is_derived(r))
        return parked_reach_ask(&w->reach, hashmap_get(&w->old->parked, r->cause), q);
    const uint8_t *colon = memrchr(r->cause.p, ':', r->cause.n);

    if (colon != NULL && is_deferred(w, bytes_of(r->cause.p, (size_t)(colon - r->cause.p)), r->key,
                                     r->time, INT64_MAX))
        return REACH_OWED;
    return parked_reach_ask(&w->reach, find_derived(w, r->key, r->time), q);
}

// An entry is an operator's id, or that and a suffix such as "/final" (job_park.c).
static bool is_entry_of(const struct parked_work *w, struct bytes entry, struct bytes op)
{
    const struct sketch *was = &w->reach.lineage->was;
    const uint8_t *slash = memrchr(entry.p, '/', entry.n);

    for (int i = 0; i < was->n_nodes; i++)
        if (bytes_eq_str(entry, was->nodes[i].id))
            return bytes_eq(entry, op);
    return slash != NULL && bytes_eq(bytes_of(entry.p, (size_t)(slash - entry.p)), op);
}

bool parked_work_has_result(struct parked_work *w, struct bytes op, struct bytes key, int64_t time,
                            int64_t due)
{
    if (owes_nothing(w))
        return false;
    for (const struct primary_parked *p = find_derived(w, key, time); p != NULL; p = p->next)
        if (parked_work_is_result(w, p) && is_entry_of(w, p->entry, op))
            return true;
    return is_deferred(w, op, key, time, due);
}

int64_t parked_work_count_results(struct parked_work *w, struct bytes *ambiguous)
{
    struct bytes name;
    int64_t n = 0;
    void *parked;

    *ambiguous = BYTES_NULL;
    for (size_t i = 0; hashmap_next(&w->old->parked, &i, &name, &parked);)
        for (const struct primary_parked *p = parked; p != NULL; p = p->next) {
            n += parked_work_is_result(w, p);
            if (parked_work_is_result(w, p) && parked_reach_is_ambiguous(&w->reach, p->entry))
                *ambiguous = name;
        }
    return n;
}

// --- late records ---

static bool leads_to_events(struct parked_work *w, uint64_t op)
{
    const struct sketch *was = &w->reach.lineage->was;

    for (const struct sketch_node *n = was->nodes; n < was->nodes + was->n_nodes; n++)
        if (record_locks_operator(bytes_str(n->id)) == op)
            return parked_reach_leads_to_events(&w->reach, bytes_str(n->id));
    return false;
}

static bool arrived_late(struct parked_work *w, const struct primary_parked *p)
{
    struct touches all = {0};
    bool is_late = false;

    if (p->is_derived || !bytes_is_null(p->skipped) || (p->already_published & PUBLISHED_OUTPUTS))
        return false;
    (void)record_locks_decode(p->holds, &all);
    for (size_t i = 0; i < all.n && !is_late; i++) {
        const struct touch *t = &all.items[i];

        is_late = t->op != 0 && t->key.n > 0 && t->time != INT64_MIN && t->time < t->watermark &&
                  leads_to_events(w, t->op);
    }
    heap_free(all.items);
    return is_late;
}

int64_t parked_work_count_late(struct parked_work *w, struct bytes *example)
{
    struct bytes name;
    int64_t n = 0;
    void *parked;

    for (size_t i = 0; hashmap_next(&w->old->parked, &i, &name, &parked);)
        for (const struct primary_parked *p = parked; p != NULL; p = p->next)
            if (arrived_late(w, p) && (n++ == 0 || bytes_cmp(name, *example) < 0))
                *example = name; // the least one, since the map has a random order
    return n;
}
