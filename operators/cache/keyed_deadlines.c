// SPDX-License-Identifier: Apache-2.0
//
// The index of keys by their first deadline, a timer in processing time (keyed.h).
//
// Invariant of every commit: a key with deadlines has one row, at the time of the first, unless
// that deadline waits for a parked record. Inside a step, the keys whose row may be out of date are
// in the list `unindexed`.
#include "operators/cache/keyed_internal.h"

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/deadline_shift.h"

int keyed_deadlines_open(struct keyed *k, const char *const *names, struct err *e)
{
    struct operator *o = k->op;
    int64_t unused;
    int rc = 0;

    if (!plan_node_has(o->node, TRAIT_TIMERS))
        return 0;
    o->has_deadlines = plan_node_has(o->node, TRAIT_DEADLINES);
    if (!o->has_deadlines)
        rc = run_number_get(o->run, NUMBER(DEADLINE_INDEX, o->node->id), &unused, e);
    o->has_deadlines = o->has_deadlines || rc == 1;
    if (!o->has_deadlines)
        return rc;
    k->deadlines.encode = keyed_encode;
    return dueindex_open(&k->deadlines, o, "/deadlines", names, k->n_key, e);
}

void keyed_deadlines_changing(struct keyed *k, struct keyed_entry *x)
{
    struct keyed_unindexed item = {.entry = x, .indexed_at = keyed_first_deadline(x->body)};

    x->unindexed = true;
    ARRAY_PUSH(k->unindexed, k->n_unindexed, k->cap_unindexed, item);
}

void keyed_deadlines_forget(struct keyed *k)
{
    heap_free(k->unindexed);
    k->unindexed = NULL;
    k->n_unindexed = k->cap_unindexed = k->n_reindexed = 0;
}

static int put_row(struct keyed *k, const struct keyed_entry *x, int64_t at, struct err *e)
{
    if (at == KEYED_NEVER)
        return 0;
    return dueindex_put(&k->deadlines, &(struct due_row){at, x->k.array.items, BYTES_LIT("x")}, e);
}

static int update_row(struct keyed *k, const struct keyed_unindexed *item, struct err *e)
{
    int64_t at = keyed_first_deadline(item->entry->body);
    int rc = 0;

    if (at == item->indexed_at)
        return 0;
    if (item->indexed_at != KEYED_NEVER)
        rc = dueindex_del(&k->deadlines, item->indexed_at, item->entry->k.array.items, e);
    return rc == 0 ? put_row(k, item->entry, at, e) : rc;
}

// A job that flushes after each record does so in that record's savepoint, so this can be undone.
int keyed_deadlines_flush(struct keyed *k, struct err *e)
{
    struct run *r = k->op->run;
    bool undo = run_is_careful(r);
    int rc = 0;

    if (k->n_reindexed == k->n_unindexed)
        return 0;
    if (undo)
        run_undo_bytes(r, &k->n_reindexed, sizeof k->n_reindexed);
    while (rc == 0 && k->n_reindexed < k->n_unindexed) {
        const struct keyed_unindexed *item = &k->unindexed[k->n_reindexed++];

        if (undo)
            run_undo_bytes(r, &item->entry->unindexed, sizeof item->entry->unindexed);
        item->entry->unindexed = false;
        rc = update_row(k, item, e);
    }
    if (rc != 0 || k->index_noted)
        return rc;
    run_undo_bytes(r, &k->index_noted, sizeof k->index_noted);
    k->index_noted = true;
    return run_number_put(r, NUMBER(DEADLINE_INDEX, k->op->node->id), 1, e);
}

int keyed_deadlines_resume(struct keyed *k, const struct keyed_entry *x, struct err *e)
{
    int rc = keyed_deadlines_flush(k, e);

    return rc == 0 ? put_row(k, x, keyed_first_deadline(x->body), e) : rc;
}

int keyed_deadline_first(struct keyed *k, int64_t *at, struct err *e)
{
    int rc = keyed_deadlines_flush(k, e);

    return rc == 0 ? dueindex_first(&k->deadlines, at, e) : rc;
}

struct first_row {
    int n_key;
    struct keyblock *key;
};

static int copy_first_row(void *arg, const struct state_key *key, struct bytes note)
{
    struct first_row *row = arg;

    row->key = keyblock_new(sizeof(struct keyblock), note, key->parts, row->n_key);
    return 1;
}

// Gives the entry of the first key with a row at that time. Returns 1, or 0 if there is none.
static int find_key_at(struct keyed *k, int64_t at, struct keyed_entry **out, struct err *e)
{
    struct first_row row = {.n_key = k->n_key};
    int rc =
        run_states(k->op->run)->ops->scan(k->deadlines.rows, at, at + 1, copy_first_row, &row, e);

    if (row.key == NULL) {
        dueindex_forget(&k->deadlines); // the row has been rolled back
        return rc < 0 ? rc : 0;
    }
    rc = keyed_find_parts(k, row.key->array.items, out, e);
    heap_free(row.key);
    return rc == 0 ? 1 : rc;
}

int keyed_deadline_next(struct keyed *k, struct keyed_entry **out, int64_t *at, struct err *e)
{
    int rc = keyed_deadline_first(k, at, e);

    if (rc != 0 || *at == KEYED_NEVER)
        return rc;
    rc = find_key_at(k, *at, out, e);
    if (rc != 1)
        return rc;
    // Negative control: a deadline fires although its cancellation is parked.
    bool waits = operator_defers(k->op, &(*out)->k.parts, INT64_MAX, INT64_MAX) &&
                 !fail_switch("deadline_passes_parked");
    if (!waits && keyed_first_deadline((*out)->body) == *at)
        return 1;
    return dueindex_del(&k->deadlines, *at, (*out)->k.array.items, e);
}

// --- setting back the job's time ---

struct indexed_keys {
    int n_key;
    struct keyblock **keys;
    size_t n, cap;
};

static int copy_indexed_key(void *arg, const struct state_key *key, struct bytes note)
{
    struct indexed_keys *all = arg;
    struct keyblock *copy = keyblock_new(sizeof *copy, note, key->parts, all->n_key);

    ARRAY_PUSH(all->keys, all->n, all->cap, copy);
    return 0;
}

static int shift_key(struct keyed *k, const struct keyblock *key, struct deadline_shift *shift,
                     struct err *e)
{
    const struct time_set_back *plan = &shift->plan;
    int64_t moved_before = shift->n_moved;
    struct keyed_entry *x;
    struct keyed_body b;
    int rc = keyed_find_parts(k, key->array.items, &x, e);

    arena_reset(run_arena(k->op->run));
    if (rc == 0)
        rc = keyed_unpack(x, run_arena(k->op->run), &b, e);
    if (rc < 0)
        return rc;
    for (struct keyed_timer *t = b.timers; t < b.timers + b.n_timers; t++) {
        // A deadline before `from` counts as misdated if it is nearer to `from` than to the clock.
        if (!t->deadline || t->at < plan->from - (plan->from - plan->clock) / 2)
            continue;
        shift->n_found++;
        shift->first = min_i64(shift->first, max_i64(t->at, plan->from));
        shift->last = max_i64(shift->last, max_i64(t->at, plan->from));
        if (max_i64(t->at - plan->from, plan->from - t->at) > plan->within_ms)
            continue;
        shift->n_moved++;
        shift->n_early += t->at < plan->from && t->at - plan->clock <= plan->within_ms;
        t->at = plan->clock + (t->at - plan->from);
    }
    return shift->applies && shift->n_moved > moved_before ? keyed_set(k, x, &b, false, e) : 0;
}

// Visits every key of the index, since a key's row has only its first deadline.
int keyed_deadlines_shift(struct keyed *k, struct deadline_shift *shift, struct err *e)
{
    struct indexed_keys all = {.n_key = k->n_key};
    int rc = keyed_deadlines_flush(k, e);

    if (rc == 0)
        rc = run_states(k->op->run)
                 ->ops->scan(k->deadlines.rows, INT64_MIN, INT64_MAX, copy_indexed_key, &all, e);
    for (size_t i = 0; i < all.n; i++) {
        if (rc == 0)
            rc = shift_key(k, all.keys[i], shift, e);
        heap_free(all.keys[i]);
    }
    heap_free(all.keys);
    return rc;
}
