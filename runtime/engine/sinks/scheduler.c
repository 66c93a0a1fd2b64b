// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/sinks/scheduler.h"

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"

enum {
    JITTER_PERCENT = 20,
    RATE_BURST_MS = 20,    // the unused time that a rate limit makes up for
    PROBE_CANDIDATES = 64, // how many of the newest ready lanes are searched for an untried one
    BATCH_ITEM_BYTES = 64, // a delivery's share of a batch, besides its key and body
    NS_PER_MS = 1000000,
};

// The delays add up to less than 24 hours, for which receivers usually remember an id.
static const int64_t default_retry_ms[] = {1000,    5000,    30000,    120000,  600000,
                                           1800000, 7200000, 21600000, 36000000};

struct request {
    struct sink_request base;
    struct link link;
    bool probe;
    const struct delivery *items[];
};

static struct queued *item_at(const struct request *r, size_t i)
{
    return container_of((struct delivery *)r->items[i], struct queued, d);
}

static struct request *request_of(const struct sink_request *r)
{
    return container_of((struct sink_request *)r, struct request, base);
}

void scheduler_init(struct scheduler *s, const struct sink_settings *settings, size_t window_bytes)
{
    *s = (struct scheduler){.concurrency = SINK_CONCURRENCY_DEFAULT,
                            .retry_ms = default_retry_ms,
                            .n_retry = ARRAY_LEN(default_retry_ms)};
    window_init(&s->window, window_bytes);
    list_init(&s->requests);
    if (settings == NULL)
        return;
    if (settings->concurrency > 0)
        s->concurrency = settings->concurrency;
    if (settings->rate > 0)
        s->interval_ns = settings->rate > 1e-9 ? (int64_t)(1e9 / settings->rate) : INT64_MAX / 8;
    if (settings->retry_ms != NULL) {
        s->retry_ms = settings->retry_ms;
        s->n_retry = settings->n_retry;
    }
}

void scheduler_stored(struct scheduler *s)
{
    for (size_t i = 0; i < s->n_results; i++) {
        heap_free(s->results[i].item);
        buf_deinit(&s->results[i].text);
    }
    s->n_results = s->result_bytes = 0;
    s->n_parks = 0;
}

void scheduler_deinit(struct scheduler *s)
{
    for (struct link *k = s->requests.next, *next; k != &s->requests; k = next) {
        next = k->next;
        heap_free(container_of(k, struct request, link));
    }
    scheduler_stored(s);
    heap_free(s->results);
    window_deinit(&s->window);
}

static void close_breaker(struct scheduler *s)
{
    if (s->open)
        s->hold_until = 0;
    s->open = false;
    s->n_failed = 0;
    s->backoff_ms = 0;
}

void scheduler_reset(struct scheduler *s)
{
    size_t window_bytes = s->window.bytes_max;

    ASSERT(s->in_flight == 0 && s->n_results == 0);
    window_deinit(&s->window);
    window_init(&s->window, window_bytes);
    s->gone = false;
}

static void add_result(struct scheduler *s, enum result_kind kind, struct queued *item,
                       struct buf *text)
{
    struct delivery_result r = {.kind = kind, .item = item};

    if (text != NULL) {
        r.text = *text;
        *text = BUF_EMPTY;
    }
    ARRAY_PUSH(s->results, s->n_results, s->cap_results, r);
    s->result_bytes += item->size + r.text.cap;
    s->n_parks += kind == RESULT_PARK;
}

// --- requests ---

static bool has_slot(const struct scheduler *s)
{
    return !s->gone && !s->probing && s->in_flight < s->concurrency;
}

int64_t scheduler_wake(const struct scheduler *s)
{
    int64_t due = list_empty(&s->window.ready) ? window_next_due(&s->window) : INT64_MIN;

    return has_slot(s) ? max_i64(due, max_i64(s->hold_until, s->send_ms)) : INT64_MAX;
}

// Prefers a delivery that has not failed yet, so that a few poison records delay it only once.
static struct lane *probe_lane(const struct window *w)
{
    struct link *k = w->ready.prev;

    for (int i = 0; i < PROBE_CANDIDATES && k != &w->ready; i++, k = k->prev) {
        struct lane *l = container_of(k, struct lane, ready);

        if (!lane_head(l)->tried && lane_head(l)->d.attempts == 0)
            return l;
    }
    return container_of(w->ready.next, struct lane, ready);
}

struct batch {
    struct request *r;
    size_t limit; // the smallest limit of its items
    int64_t bytes, now;
};

static bool fits(const struct batch *b, const struct queued *q)
{
    const struct delivery *first = b->r->items[0];
    size_t n = b->r->base.n;

    if (n == 0)
        return true;
    return n < b->limit && n < (size_t)q->limit && !q->d.parked && q->due <= b->now &&
           b->bytes + delivery_size(&q->d) + BATCH_ITEM_BYTES <= DELIVERY_BYTES_MAX &&
           bytes_eq(first->target, q->d.target) &&
           bytes_eq(delivery_request_options(first), delivery_request_options(&q->d));
}

// Adds as many of the lane's first items as fit.
static void add_lane(struct batch *b, struct lane *l)
{
    for (struct link *k = l->items.next; k != &l->items; k = k->next) {
        struct queued *q = container_of(k, struct queued, link);

        if (!fits(b, q))
            return;
        if (l->state == LANE_READY)
            window_take(l);
        q->tried = true;
        b->r->items[b->r->base.n++] = &q->d;
        b->bytes += delivery_size(&q->d) + BATCH_ITEM_BYTES;
        b->limit = (size_t)q->limit < b->limit ? (size_t)q->limit : b->limit;
    }
}

static struct request *new_request(struct scheduler *s, int64_t now)
{
    struct link *ready = &s->window.ready;
    struct lane *l =
        s->open ? probe_lane(&s->window) : container_of(ready->next, struct lane, ready);
    struct batch b = {.limit = s->open ? 1 : (size_t)lane_head(l)->limit, .now = now};

    b.r = heap_zalloc(sizeof *b.r + b.limit * sizeof(const struct delivery *));
    b.r->base.items = b.r->items;
    b.r->probe = s->probing = s->open;
    add_lane(&b, l);

    struct link *k = ready->next;
    for (size_t seen = 0; k != ready && b.r->base.n < b.limit && seen < 4 * b.limit; seen++) {
        l = container_of(k, struct lane, ready);
        k = k->next;
        add_lane(&b, l);
    }
    return b.r;
}

static void count_for_rate(struct scheduler *s, int64_t now)
{
    if (s->interval_ns == 0)
        return;
    if (s->send_ms < now - RATE_BURST_MS) {
        s->send_ms = now;
        s->send_ns = 0;
    }
    s->send_ns += s->interval_ns;
    s->send_ms += s->send_ns / NS_PER_MS;
    s->send_ns %= NS_PER_MS;
}

struct sink_request *scheduler_next(struct scheduler *s, int64_t now)
{
    window_wake(&s->window, now);
    if (list_empty(&s->window.ready) || scheduler_wake(s) > now)
        return NULL;

    struct request *r = new_request(s, now);
    list_push(&s->requests, &r->link);
    s->in_flight++;
    count_for_rate(s, now);
    if (fail_switch("sink_remove_at_submit")) // negative control: a crash loses the delivery
        add_result(s, RESULT_DONE, queued_new(r->items[0]), NULL);
    return &r->base;
}

// --- outcomes ---

// Settles the request's lanes, whose items are adjacent in it, and frees the request. With `done`
// its deliveries leave their lanes first.
static void end_request(struct scheduler *s, struct request *r, bool done, bool first, int64_t now)
{
    for (size_t i = 0; i < r->base.n; i++) {
        struct lane *l = item_at(r, i)->lane;
        bool is_last = i + 1 == r->base.n || item_at(r, i + 1)->lane != l;

        if (done)
            add_result(s, RESULT_DONE, window_pop(&s->window, l), NULL);
        if (is_last)
            window_settle(&s->window, l, now, first);
    }
    s->probing = s->probing && !r->probe;
    s->in_flight--;
    list_remove(&r->link);
    heap_free(r);
}

void scheduler_cancel(struct scheduler *s, const struct sink_request *r, int64_t now)
{
    end_request(s, request_of(r), false, true, now);
}

int64_t scheduler_longest_wait(const struct scheduler *s)
{
    int64_t ms = RETRY_AFTER_MS_MAX;

    for (size_t i = 0; i < s->n_retry; i++)
        ms = max_i64(ms, s->retry_ms[i] + s->retry_ms[i] / 100 * JITTER_PERCENT);
    return ms;
}

// Returns the delay after the failure number `attempt`. Its jitter is a function of the delivery,
// so a test repeats exactly.
static int64_t retry_delay(const struct scheduler *s, const struct delivery *d, int32_t attempt)
{
    int64_t ms = s->retry_ms[attempt - 1], spread = ms / 100 * JITTER_PERCENT;
    uint64_t hash = bytes_hash(bytes_str(d->id), (uint64_t)attempt);

    return ms - spread + (int64_t)(hash % (uint64_t)(2 * spread + 1));
}

// Makes the whole sink wait, each time twice as long. Requests that were in flight when the wait
// began can lengthen it only by their Retry-After.
static void hold(struct scheduler *s, int64_t asked_ms, int64_t now)
{
    if (s->hold_until <= now) {
        s->backoff_ms = s->backoff_ms > 0 ? min_i64(2 * s->backoff_ms, SINK_BACKOFF_MS_MAX)
                                          : SINK_BACKOFF_MS_MIN;
        s->hold_until = now + s->backoff_ms;
    }
    s->hold_until = max_i64(s->hold_until, now + asked_ms);
}

static void count_for_breaker(struct scheduler *s, int64_t seq, int64_t now)
{
    for (int i = 0; i < s->n_failed; i++)
        if (s->failed[i] == seq)
            return;
    if (fail_switch("sink_no_breaker")) // negative control: an outage parks everything
        return;
    s->failed[s->n_failed++] = seq;
    s->open = s->n_failed == BREAKER_FAILURES;
    if (s->open)
        hold(s, 0, now);
}

static void bisect(const struct request *r, int64_t due)
{
    for (size_t i = 0; i < r->base.n; i++) {
        item_at(r, i)->limit = (int32_t)(r->base.n + 1) / 2;
        item_at(r, i)->due = due;
    }
}

static void park(struct scheduler *s, struct queued *q, struct buf *text)
{
    q->d.attempts++;
    q->d.parked = true;
    add_result(s, RESULT_PARK, queued_new(&q->d), text);
}

static void retry(struct scheduler *s, const struct request *r, int64_t asked_ms, struct buf *text,
                  int64_t now)
{
    struct queued *q = item_at(r, 0);

    if (s->open || r->probe) {
        q->due = now + asked_ms;
        if (s->open && r->probe)
            hold(s, 0, now);
        return;
    }
    count_for_breaker(s, q->d.seq, now);
    if (r->base.n > 1) {
        bisect(r, now + max_i64(asked_ms, s->n_retry > 0 ? retry_delay(s, &q->d, 1) : 0));
    } else if ((size_t)q->d.attempts >= s->n_retry || q->d.parked_id != 0) {
        park(s, q, text);
    } else {
        q->d.attempts++;
        q->due = now + max_i64(asked_ms, retry_delay(s, &q->d, q->d.attempts));

        struct queued *copy = queued_new(&q->d);
        copy->due = q->due;
        add_result(s, RESULT_ATTEMPT, copy, NULL);
    }
}

void scheduler_finish(struct scheduler *s, const struct outcome *o, struct buf *text, int64_t now)
{
    struct request *r = request_of(o->request);
    int64_t asked_ms = min_i64(max_i64(o->retry_after_ms, 0), RETRY_AFTER_MS_MAX);
    bool has_reply = o->kind == OUTCOME_DONE && r->base.n == 1 && text->n > 0;

    switch (o->kind) {
    case OUTCOME_DONE:
        close_breaker(s);
        break;
    case OUTCOME_REJECTED:
        close_breaker(s);
        if (r->base.n > 1)
            bisect(r, 0);
        else
            park(s, item_at(r, 0), text);
        break;
    case OUTCOME_RETRY:
        retry(s, r, asked_ms, text, now);
        break;
    case OUTCOME_UNAVAILABLE:
        hold(s, asked_ms, now);
        break;
    case OUTCOME_GONE:
        s->gone = true;
        break;
    }
    end_request(s, r, o->kind == OUTCOME_DONE,
                o->kind != OUTCOME_DONE && o->kind != OUTCOME_RETRY && !r->probe, now);
    if (has_reply) {
        s->results[s->n_results - 1].text = *text;
        s->result_bytes += text->cap;
        *text = BUF_EMPTY;
    }
}
