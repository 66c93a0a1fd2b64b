// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/sinks/window.h"

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/hashmap_borrowed.h"
#include "runtime/base/minmax.h"
#include "runtime/base/random.h"

enum {
    LANE_OVERHEAD = sizeof(struct lane) + 2 * sizeof(struct hashmap_slot),
    SAMPLES_MAX = 1024,
    CATCH_UP_ALLOWANCE = 16, // the rows that catch-up scans may read in vain for each one sent
};

void window_init(struct window *w, size_t bytes_max)
{
    *w = (struct window){.bytes_max = bytes_max, .sample_end = &w->ready};
    hashmap_init(&w->lanes, random_entropy_u64());
    list_init(&w->ready);
    list_init(&w->samples);
    list_init(&w->retries);
    list_init(&w->outdated);
    list_init(&w->hungry);
    list_init(&w->catching);
}

static void free_items(struct window *w, struct lane *l)
{
    while (l->n > 0)
        heap_free(window_pop(w, l));
}

void window_deinit(struct window *w)
{
    for (size_t i = 0; i < w->lanes.cap; i++) {
        if (w->lanes.slots[i].key.p == NULL)
            continue;
        free_items(w, w->lanes.slots[i].value);
        heap_free(w->lanes.slots[i].value);
    }
    hashmap_deinit_borrowed(&w->lanes);
    heap_free((void *)w->waiting);
    buf_deinit(&w->name);
    lane_spill_clear(&w->spill);
}

void window_resize(struct window *w, size_t bytes_max)
{
    int64_t needed = min_i64((int64_t)w->bytes_max, 4 * (int64_t)w->failed_bytes);

    w->bytes_max = (size_t)max_i64((int64_t)bytes_max, needed);
}

static size_t used_bytes(const struct window *w)
{
    return w->item_bytes + w->lane_bytes;
}

// Tests whether untried lanes take less than `1 / part` of the window.
static bool untried_below(const struct window *w, size_t part)
{
    return used_bytes(w) < w->failed_bytes + w->bytes_max / part;
}

// Returns the size up to which a scan starts. It leaves room, so that a scan reads many rows.
static size_t low_water(const struct window *w)
{
    return w->bytes_max / 4 * 3;
}

bool window_has_untried(const struct window *w)
{
    return !list_empty(&w->ready) || w->n_samples > 0 || w->spill.n[SPILL_DEFERRED] > 0;
}

int64_t window_failing(const struct window *w)
{
    return w->n_failed + w->spill.n[SPILL_WAITING] + w->spill.n[SPILL_BISECTED];
}

bool window_is_idle(const struct window *w)
{
    return w->lanes.n == 0 && w->spill.total == w->spill.n[SPILL_PARKED] && w->spill.rc == 0;
}

// --- items ---

struct queued *queued_new(const struct delivery *d)
{
    size_t size = sizeof(struct queued) + (size_t)delivery_size(d) + d->sink.n + d->reply.n +
                  d->topic.n + 7; // a NUL follows each field
    struct queued *q = heap_alloc(size);
    struct bytes *fields[] = {&q->d.sink, &q->d.key,   &q->d.target, &q->d.options,
                              &q->d.body, &q->d.reply, &q->d.topic};
    uint8_t *at = (uint8_t *)(q + 1);

    // A delivery that has failed alone stays alone, so that its attempts are counted.
    *q = (struct queued){.d = *d,
                         .size = size,
                         .limit = d->batch > 1 && d->attempts == 0 ? d->batch : 1,
                         .failed_at = d->attempts > 0 ? 0 : -1};
    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        if (bytes_is_null(*fields[i]))
            continue;
        memcpy(at, fields[i]->p, fields[i]->n);
        fields[i]->p = at;
        at += fields[i]->n;
        *at++ = 0;
    }
    return q;
}

struct queued *window_pop(struct window *w, struct lane *l)
{
    struct queued *q = lane_head(l);

    ASSERT(l->n > 0);
    list_remove(&q->link);
    l->n--;
    l->bytes -= q->size;
    w->item_bytes -= q->size;
    q->lane = NULL;
    return q;
}

// --- waits ---

static void push_waiting(struct window *w, struct lane *l)
{
    size_t i = w->n_waiting;

    ARRAY_PUSH(w->waiting, w->n_waiting, w->cap_waiting, l);
    for (; i > 0 && w->waiting[(i - 1) / 2]->due > l->due; i = (i - 1) / 2)
        w->waiting[i] = w->waiting[(i - 1) / 2];
    w->waiting[i] = l;
}

static struct lane *pop_waiting(struct window *w)
{
    struct lane *first = w->waiting[0], *last = w->waiting[--w->n_waiting];
    size_t i = 0;

    for (size_t child = 1; child < w->n_waiting; i = child, child = 2 * i + 1) {
        if (child + 1 < w->n_waiting && w->waiting[child + 1]->due < w->waiting[child]->due)
            child++;
        if (w->waiting[child]->due >= last->due)
            break;
        w->waiting[i] = w->waiting[child];
    }
    w->waiting[i] = last;
    return first;
}

// Returns the time at which a spilled lane returns for its retry, or INT64_MAX.
static int64_t next_spilled_due(const struct window *w, enum spill_kind kind)
{
    bool fits = kind == SPILL_WAITING ? w->failed_bytes < w->bytes_max / 4
                                      : !w->searching || untried_below(w, 2);

    return fits && used_bytes(w) < w->bytes_max && w->spill.n[kind] > 0 ? w->spill.next_due[kind]
                                                                        : INT64_MAX;
}

static bool is_recovering(const struct window *w)
{
    return w->now < w->recovering_until && !list_empty(&w->retries);
}

int64_t window_next_due(const struct window *w)
{
    int64_t due = min_i64(next_spilled_due(w, SPILL_WAITING), next_spilled_due(w, SPILL_BISECTED));

    if (is_recovering(w))
        due = min_i64(due, w->recovering_until);
    return w->n_waiting > 0 ? min_i64(w->waiting[0]->due, due) : due;
}

void window_wake(struct window *w, int64_t now)
{
    w->now = now;
    while (w->n_waiting > 0 && w->waiting[0]->due <= now)
        window_settle(w, pop_waiting(w), now, false);
}

// --- lanes ---

// Tests whether the lane would take `1 / part` of its share of the window.
static bool has_room(const struct window *w, const struct lane *l, size_t part)
{
    if (l->state == LANE_OUTDATED || l->failed_bytes > 0 ||
        (l->n > 0 && w->searching && !untried_below(w, 2 * part)))
        return false;
    return l->n == 0 || (l->n < LANE_ITEMS_MAX / part && l->bytes < w->bytes_max / 4 / part);
}

// Takes the lane out of the catch-up scan, and lists it for the next one if it has room.
static void stop_catching(struct window *w, struct lane *l)
{
    list_remove(&l->behind);
    l->catching = false;
    if (l->left_from != 0 && has_room(w, l, 2))
        list_push(&w->hungry, &l->behind);
}

// Keeps the progress of a bisection, or the same batch would be formed and fail again forever.
static void remember_limit(struct lane *l)
{
    l->limit = lane_head(l)->limit;
    for (struct link *k = l->items.next; k != &l->items; k = k->next) {
        const struct queued *q = container_of(k, struct queued, link);

        if (q->limit > l->limit)
            return;
        l->bisected_to = q->d.seq;
    }
}

static void set_failed_bytes(struct window *w, struct lane *l, size_t bytes)
{
    w->failed_bytes = w->failed_bytes - l->failed_bytes + bytes;
    w->n_failed += (bytes > 0) - (l->failed_bytes > 0);
    l->failed_bytes = bytes;
}

static void free_lane(struct window *w, struct lane *l)
{
    free_items(w, l);
    set_failed_bytes(w, l, 0);
    list_remove(&l->behind);
    (void)hashmap_remove_borrowed(&w->lanes, l->name);
    w->lane_bytes -= LANE_OVERHEAD + l->name.n;
    heap_free(l);
}

static void spill(struct window *w, struct lane *l, enum spill_kind kind)
{
    const struct queued *q = lane_head(l), *last = container_of(l->items.prev, struct queued, link);

    remember_limit(l);

    struct spilled_lane spilled = {.name = l->name,
                                   .kind = kind,
                                   .rank = kind == SPILL_DEFERRED ? q->d.seq : q->due,
                                   .left_from = q->d.seq,
                                   .left_to = l->left_from != 0 ? l->left_to : last->d.seq,
                                   .bisected_to = l->bisected_to,
                                   .failed_at = q->failed_at,
                                   .limit = l->limit,
                                   .attempts = q->d.attempts};
    lane_spill_put(&w->spill, &spilled);
    free_lane(w, l);
}

static void unlist(struct window *w, struct lane *l)
{
    if (w->sample_end == &l->ready)
        w->sample_end = l->ready.next;
    w->n_samples -= l->state == LANE_READY && l->sampled;
    list_remove(&l->ready);
}

void window_take(struct window *w, struct lane *l)
{
    ASSERT(l->state == LANE_READY && l->n > 0);
    unlist(w, l);
    l->state = LANE_BUSY;
    w->catch_debt -= CATCH_UP_ALLOWANCE;
}

static void make_ready(struct window *w, struct lane *l, bool first)
{
    bool failed = queued_has_failed(lane_head(l));

    l->state = LANE_READY;
    l->sampled = l->sampled && w->searching && !failed;
    w->n_samples += l->sampled;

    struct link *list = failed ? &w->retries : l->sampled ? &w->samples : &w->ready;
    list_push(first ? list->next : list, &l->ready);
}

// Charges a lane that waits or has failed to the share of such lanes. Returns false if it has
// spilled the lane instead. Half of the share is kept for lanes that return from the spill.
static bool keep_in_memory(struct window *w, struct lane *l, int64_t now)
{
    const struct queued *q = lane_head(l);
    bool has_waited = l->state == LANE_WAITING || l == w->fetching;

    if (!q->d.parked && q->due <= now && !queued_has_failed(q))
        return true;
    set_failed_bytes(w, l, LANE_OVERHEAD + l->name.n + l->bytes);
    if (!q->d.parked && q->due - now < LANE_EVICTION_MS &&
        (has_waited || w->failed_bytes <= w->bytes_max / 8))
        return true;
    spill(w, l, q->d.parked ? SPILL_PARKED : queued_has_failed(q) ? SPILL_WAITING : SPILL_BISECTED);
    return false;
}

void window_settle(struct window *w, struct lane *l, int64_t now, bool first)
{
    ASSERT(list_empty(&l->ready));
    set_failed_bytes(w, l, 0);
    if (l->state == LANE_OUTDATED) {
        free_items(w, l);
        list_push(&w->outdated, &l->ready);
        return;
    }
    if (l->n == 0 && l->left_from == 0) {
        free_lane(w, l);
        return;
    }
    if (l->n > 0 && !keep_in_memory(w, l, now))
        return;
    if (l->n == 0) {
        l->state = LANE_EMPTY;
    } else if (lane_head(l)->due > now) {
        l->state = LANE_WAITING;
        l->due = lane_head(l)->due;
        push_waiting(w, l);
    } else {
        make_ready(w, l, first);
    }
    if (l == w->fetching && l->n > 0) // a scan for its other rows is wasted if the first one fails
        return;
    if (list_empty(&l->behind) || l->failed_bytes > 0)
        stop_catching(w, l);
}

void window_reset(struct window *w)
{
    struct link unused;

    list_init(&unused);
    for (size_t i = 0; i < w->lanes.cap; i++) {
        struct lane *l = w->lanes.slots[i].value;

        if (w->lanes.slots[i].key.p == NULL)
            continue;
        unlist(w, l);
        if (l->n == 0 || (l->state != LANE_BUSY && l->state != LANE_OUTDATED))
            list_push(&unused, &l->ready);
        l->state = LANE_OUTDATED;
        l->left_from = 0;
        stop_catching(w, l);
    }
    for (struct link *k; (k = list_pop(&unused)) != NULL;)
        free_lane(w, container_of(k, struct lane, ready));
    lane_spill_clear(&w->spill);
    w->fetching = NULL;
    w->n_waiting = 0;
    w->cursor = w->catch_end = 0;
}

void window_stored(struct window *w)
{
    for (struct link *k; (k = list_pop(&w->outdated)) != NULL;) {
        struct lane *l = container_of(k, struct lane, ready);

        l->state = LANE_EMPTY;
        window_settle(w, l, w->now, false);
    }
}

static struct bytes lane_name(struct window *w, const struct delivery *d)
{
    bool keyed = !bytes_is_null(d->key) && !fail_switch("sink_unordered");

    buf_clear(&w->name);
    buf_append_byte(&w->name, keyed);
    if (keyed)
        buf_append_bytes(&w->name, d->key);
    else
        buf_append_be64(&w->name, (uint64_t)d->seq);
    return buf_bytes(&w->name);
}

bool window_unpark(struct window *w, const struct delivery *d)
{
    return d->parked &&
           (d->seq > w->cursor || lane_spill_unpark(&w->spill, lane_name(w, d), d->seq));
}

static struct lane *new_lane(struct window *w, struct bytes name)
{
    struct lane *l = heap_alloc(sizeof *l + name.n);

    *l = (struct lane){.name = bytes_of(memcpy(l + 1, name.p, name.n), name.n)};
    list_init(&l->ready);
    list_init(&l->behind);
    list_init(&l->items);
    hashmap_add_borrowed(&w->lanes, l->name, l);
    w->lane_bytes += LANE_OVERHEAD + name.n;
    return l;
}

static void append(struct window *w, struct lane *l, const struct delivery *d, int64_t due,
                   int64_t now)
{
    struct queued *q = queued_new(d);

    q->lane = l;
    q->due = due;
    if (l == w->fetching) { // it has waited, and its last attempt may not be stored yet
        q->due = 0;
        q->failed_at = w->fetched.failed_at;
        q->d.attempts = w->fetched.attempts;
    }
    if (d->seq <= l->bisected_to && l->limit < q->limit)
        q->limit = l->limit;
    list_push(&l->items, &q->link);
    l->n++;
    l->bytes += q->size;
    w->item_bytes += q->size;
    if (l->state == LANE_EMPTY)
        window_settle(w, l, now, false);
}

// --- searches ---

static void defer(struct window *w, struct link *ready)
{
    struct lane *l = container_of(ready, struct lane, ready);

    unlist(w, l);
    spill(w, l, SPILL_DEFERRED);
}

static void move_search(struct window *w, int64_t seq, size_t wanted)
{
    while (wanted <= 1 && w->n_samples > 0)
        defer(w, w->samples.next);
    w->samples_wanted = wanted;
    w->sample_seq = seq;
    w->sample_end = &w->ready;
}

void window_search(struct window *w, bool searching)
{
    if (w->searching == searching)
        return;
    w->searching = searching;
    move_search(w, INT64_MAX, 1);
    while (searching && !untried_below(w, 2) && w->ready.prev != w->ready.next)
        defer(w, w->ready.prev);
}

struct lane *window_sample(const struct window *w)
{
    struct link *k = w->sample_end->prev != &w->ready ? w->sample_end->prev : w->ready.prev;

    if (w->n_samples > 0 || (w->samples_wanted > 0 && w->spill.n[SPILL_DEFERRED] > 0))
        return lane_first(&w->samples);
    return k != &w->ready ? container_of(k, struct lane, ready) : NULL;
}

void window_widen_search(struct window *w)
{
    if (w->samples_wanted < SAMPLES_MAX)
        w->samples_wanted *= 2;
}

void window_jump(struct window *w, uint64_t dice)
{
    uint64_t n_deferred = (uint64_t)w->spill.n[SPILL_DEFERRED];
    uint64_t place = dice / 4 % (w->lanes.n + n_deferred + 1);
    const struct lane *oldest = lane_first(&w->ready);

    if (dice % 4 == 0 || oldest == NULL) {
        move_search(w, INT64_MAX, 1);
    } else if (place < n_deferred) {
        uint64_t span = (uint64_t)(w->cursor - lane_head(oldest)->d.seq) + 1;

        move_search(w, w->cursor - (int64_t)(dice / 4 % span), 1);
    } else {
        move_search(w, INT64_MAX, 0);
        for (; place > n_deferred; place--)
            w->sample_end = w->sample_end->prev;
    }
}

// Makes the search continue at the untried lane that the main scan has just added.
static void search_newest(struct window *w)
{
    if (w->spill.n[SPILL_DEFERRED] > 0 || !untried_below(w, 2))
        defer(w, w->ready.prev);
    move_search(w, INT64_MAX, w->samples_wanted > 0 ? w->samples_wanted : 1);
}

// --- scans ---

static void fetch(struct window *w, enum spill_kind kind, bool sampled)
{
    if (!lane_spill_take(&w->spill, kind, sampled ? w->sample_seq : 0, &w->fetched))
        return;

    struct lane *l = w->fetching = new_lane(w, w->fetched.name);
    l->left_to = w->fetched.left_to;
    l->left_from = w->fetched.left_from < l->left_to ? w->fetched.left_from + 1 : 0;
    l->bisected_to = w->fetched.bisected_to;
    l->limit = w->fetched.limit;
    l->sampled = sampled;
}

// Takes a lane out of the spill, if one is needed and fits.
static void begin_fetch(struct window *w)
{
    bool has_deferred = w->spill.n[SPILL_DEFERRED] > 0 && w->item_bytes < w->bytes_max;
    bool is_low = used_bytes(w) <= low_water(w);

    if (has_deferred && w->searching && w->n_samples < w->samples_wanted &&
        (w->n_samples == 0 || is_low))
        fetch(w, SPILL_DEFERRED, true);
    else if (next_spilled_due(w, SPILL_WAITING) <= w->now)
        fetch(w, SPILL_WAITING, false);
    else if (next_spilled_due(w, SPILL_BISECTED) <= w->now)
        fetch(w, SPILL_BISECTED, false);
    else if (has_deferred && is_low &&
             (!w->searching || untried_below(w, 4) || list_empty(&w->ready)))
        fetch(w, SPILL_DEFERRED, false);
}

static void begin_catch_up(struct window *w)
{
    list_take(&w->hungry, &w->catching);
    w->catch_at = INT64_MAX;
    for (struct link *k = w->catching.next; k != &w->catching; k = k->next) {
        struct lane *l = container_of(k, struct lane, behind);

        l->catching = true;
        w->catch_at = min_i64(w->catch_at, l->left_from - 1);
    }
    w->catch_end = w->cursor;
    w->catch_debt = 0;
}

bool window_wants(struct window *w, int64_t through, struct delivery_range *range)
{
    if (w->fetching == NULL)
        begin_fetch(w);
    if (w->fetching != NULL) {
        range->after = w->fetched.left_from - 1;
        range->through = w->fetched.left_from;
        return true;
    }
    if (list_empty(&w->catching))
        w->catch_end = 0;
    if (w->item_bytes > low_water(w) || w->spill.rc != 0)
        return false;
    if (w->catch_end == 0 && !list_empty(&w->hungry) &&
        (w->catch_debt <= 0 ||
         (list_empty(w->searching ? &w->samples : &w->ready) && !is_recovering(w))))
        begin_catch_up(w);
    range->after = w->catch_end != 0 ? w->catch_at : w->cursor;
    range->through = w->catch_end != 0 ? w->catch_end : through;
    return w->catch_end != 0 ||
           (w->cursor < through && (w->searching || used_bytes(w) <= low_water(w)));
}

static bool offer_again(struct window *w, struct lane *l, const struct delivery *d, int64_t due,
                        int64_t now)
{
    w->catch_at = d->seq;
    if (l == NULL || !l->catching || d->seq < l->left_from) {
        w->catch_debt++;
        return true;
    }
    if (!has_room(w, l, 1)) {
        l->left_from = d->seq;
        stop_catching(w, l);
    } else {
        l->left_from = d->seq < l->left_to ? d->seq + 1 : 0;
        if (l->left_from == 0)
            stop_catching(w, l);
        append(w, l, d, due, now);
    }
    return !list_empty(&w->catching) && w->item_bytes < w->bytes_max;
}

// Takes a row of the main scan whose lane is not in memory.
static void offer_new(struct window *w, struct bytes name, const struct delivery *d, int64_t due,
                      int64_t now)
{
    const struct link *newest = w->ready.prev;

    if (lane_spill_extend(&w->spill, name, d->seq) || w->spill.rc != 0)
        return;
    append(w, new_lane(w, name), d, due, now);
    if (w->searching && w->ready.prev != newest)
        search_newest(w);
}

bool window_offer(struct window *w, const struct delivery *d, int64_t due, int64_t now)
{
    if (w->fetching != NULL) {
        append(w, w->fetching, d, due, now);
        w->fetching = NULL;
        return false;
    }

    struct bytes name = lane_name(w, d);
    struct lane *l = hashmap_get(&w->lanes, name);
    if (w->catch_end != 0)
        return offer_again(w, l, d, due, now);
    ASSERT(d->seq > w->cursor);
    w->cursor = d->seq;
    if (l == NULL) {
        offer_new(w, name, d, due, now);
    } else if (l->left_from == 0 && has_room(w, l, 1)) {
        append(w, l, d, due, now);
    } else {
        l->left_from = l->left_from != 0 ? l->left_from : d->seq;
        l->left_to = d->seq;
    }
    return w->searching || used_bytes(w) < w->bytes_max;
}

void window_scanned(struct window *w, int64_t through)
{
    if (w->fetching != NULL) { // its first row has been deleted
        window_settle(w, w->fetching, w->now, false);
        w->fetching = NULL;
        return;
    }
    if (w->catch_end == 0) {
        w->cursor = through;
        return;
    }
    w->catch_at = through;
    // A lane is left only if its last row has been deleted since the main scan saw it.
    while (through == w->catch_end && !list_empty(&w->catching)) {
        struct lane *l = container_of(w->catching.next, struct lane, behind);

        l->left_from = 0;
        stop_catching(w, l);
        if (l->state == LANE_EMPTY)
            free_lane(w, l);
    }
}
