// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/sinks/scheduler.h"

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"

enum {
    JITTER_PERCENT = 20,
    RATE_BURST_MS = 20, // the unused time that a rate limit makes up for
    UNTRIED_PER_RETRY = 7,
    OVERTAKEN_PROBE_MS = 20,
    RECOVERY_MS = 200, // how long after a successful retry more of them are expected
    UNTRIED_PROBE_MS_MIN = 125,
    BATCH_ITEM_BYTES = 64, // a delivery's share of a batch, besides its key and body
    NS_PER_MS = 1000000,
};

// The delays add up to less than 24 hours, for which receivers usually remember an id.
static const int64_t default_retry_ms[] = {1000,    5000,    30000,    120000,  600000,
                                           1800000, 7200000, 21600000, 36000000};

struct request {
    struct sink_request base;
    struct link link;
    enum request_kind kind;
    bool probe;
    int64_t sent_at;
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
    random_seed(&s->random, 1); // a test repeats exactly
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
    window_stored(&s->window);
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

void scheduler_reset(struct scheduler *s)
{
    ASSERT(s->n_results == 0);
    window_reset(&s->window);
    s->breaker.verdicts = 0; // the order of verdicts and failures is lost with the lanes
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

// Begins the next wait, unless the last one still lasts.
static void back_off(struct sink_backoff *b, int64_t min_ms, int64_t max_ms, int64_t now)
{
    if (b->until > now)
        return;
    b->ms = min_i64(max_i64(2 * b->ms, min_ms), max_ms);
    b->until = now + b->ms;
}

// The lane with which the next request begins.
struct choice {
    struct lane *lane; // NULL: there is none
    enum request_kind kind;
    int64_t at; // the earliest time
};

static struct choice choose_probe(const struct scheduler *s)
{
    const struct window *w = &s->window;
    struct lane *l = w->searching ? window_sample(w) : NULL;
    int64_t at = s->probes == 0 ? s->probe.until : INT64_MAX;

    if (l == NULL && (l = lane_first(&w->ready)) == NULL)
        return (struct choice){lane_first(&w->retries), REQUEST_RETRY, at};
    if (lane_head(l)->d.seq > s->probed_seq ? s->probes <= 1
                                            : s->probes == 0 && !s->breaker.unreachable)
        at = min_i64(at, s->untried_probe.until);
    if (lane_head(l)->d.seq <= s->overtaken_to && s->probes == 0)
        at = min_i64(at, s->overtaken_probe_at);
    return (struct choice){l, REQUEST_SAMPLE, at};
}

static struct choice choose(const struct scheduler *s)
{
    if (s->breaker.open)
        return choose_probe(s);

    const struct window *w = &s->window;
    struct lane *oldest = lane_first(&w->ready), *sample = w->searching ? window_sample(w) : NULL;
    int32_t retries = s->in_flight_of[REQUEST_RETRY];
    int32_t suspects = retries + (w->searching ? s->in_flight_of[REQUEST_OLDEST] : 0);
    bool has_slot = suspects < max_i64(s->concurrency / 2, 1);
    bool has_share =
        s->retry_debt == 0 && s->retry_at <= w->now && retries < max_i64(s->concurrency / 4, 1);

    if (!list_empty(&w->retries) &&
        ((has_slot && (has_share || (oldest == NULL && sample == NULL))) ||
         fail_switch("sink_retries_first")))
        return (struct choice){lane_first(&w->retries), REQUEST_RETRY, 0};
    if (w->searching && (!has_slot || oldest == NULL || (sample != NULL && s->sample_is_next)))
        return (struct choice){sample, REQUEST_SAMPLE, 0};
    return (struct choice){oldest, REQUEST_OLDEST, 0};
}

// Returns the time from which the sink takes another request, or INT64_MAX.
static int64_t next_slot(const struct scheduler *s)
{
    return !s->gone && s->in_flight < s->concurrency ? max_i64(s->hold.until, s->send_ms)
                                                     : INT64_MAX;
}

int64_t scheduler_wake(const struct scheduler *s)
{
    struct choice c = choose(s);

    return max_i64(next_slot(s),
                   min_i64(c.lane != NULL ? c.at : INT64_MAX, window_next_due(&s->window)));
}

struct batch {
    struct window *window;
    struct request *r;
    size_t limit; // the smallest limit of its items
    int64_t bytes, now;
};

static bool is_bisected(const struct queued *q)
{
    return q->limit < q->d.batch;
}

static bool fits(const struct batch *b, const struct queued *q)
{
    const struct delivery *first = b->r->items[0];
    size_t n = b->r->base.n;

    if (n == 0)
        return true;
    if (is_bisected(q) != is_bisected(item_at(b->r, 0))) // half of a failed batch may fail again
        return false;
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
            window_take(b->window, l);
        b->r->items[b->r->base.n++] = &q->d;
        b->bytes += delivery_size(&q->d) + BATCH_ITEM_BYTES;
        b->limit = (size_t)q->limit < b->limit ? (size_t)q->limit : b->limit;
    }
}

static struct request *new_request(struct scheduler *s, struct choice c, int64_t now)
{
    struct window *w = &s->window;
    struct lane *l = c.lane;
    struct link *ready = l->sampled ? &w->samples : &w->ready;
    bool backwards = c.kind == REQUEST_SAMPLE && !l->sampled;
    struct link *k = backwards ? l->ready.prev : l->ready.next;
    // Where many keys fail, every batch does, and only a single delivery can get a verdict.
    bool alone =
        s->breaker.open || c.kind == REQUEST_RETRY || s->breaker.n_failed == BREAKER_FAILURES;
    struct batch b = {.window = w, .limit = alone ? 1 : (size_t)lane_head(l)->limit, .now = now};

    b.r = heap_zalloc(sizeof *b.r + b.limit * sizeof(const struct delivery *));
    b.r->base.items = b.r->items;
    b.r->kind = c.kind;
    b.r->probe = s->breaker.open;
    b.r->sent_at = now;
    add_lane(&b, l);
    for (size_t seen = 0; k != ready && b.r->base.n < b.limit && seen < 4 * b.limit; seen++) {
        l = container_of(k, struct lane, ready);
        k = backwards ? k->prev : k->next;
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

static void count_for_shares(struct scheduler *s, const struct request *r, int64_t now)
{
    s->in_flight++;
    s->in_flight_of[r->kind]++;
    s->probes += r->probe;
    if (r->kind == REQUEST_RETRY) {
        s->retry_debt = UNTRIED_PER_RETRY;
        return;
    }
    s->retry_debt -= s->retry_debt > 0;
    s->sample_is_next = r->kind == REQUEST_OLDEST;
    if (r->probe) {
        s->probed_seq = max_i64(s->probed_seq, s->window.cursor);
        back_off(&s->untried_probe, UNTRIED_PROBE_MS_MIN, SINK_BACKOFF_MS_MIN, now);
    }
}

struct sink_request *scheduler_next(struct scheduler *s, int64_t now)
{
    window_wake(&s->window, now);

    struct choice c = choose(s);
    if (c.lane == NULL || max_i64(c.at, next_slot(s)) > now)
        return NULL;

    struct request *r = new_request(s, c, now);
    list_push(&s->requests, &r->link);
    count_for_shares(s, r, now);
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
    if (s->n_results == 0)
        window_stored(&s->window);
    s->probes -= r->probe;
    s->in_flight_of[r->kind]--;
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

static void note_verdict(struct scheduler *s)
{
    breaker_note_verdict(&s->breaker);
    s->probe = s->untried_probe = (struct sink_backoff){0};
    s->hold.ms = 0;
    s->probed_seq = 0;
    s->overtaken_to = max_i64(s->overtaken_to, s->bisected_to);
}

static void note_sample(struct scheduler *s, const struct request *r, bool done)
{
    int64_t n = s->run.samples_failed = done ? 0 : s->run.samples_failed + 1;

    if (done) {
        window_widen_search(&s->window);
        if (++s->run.samples_done >= BREAKER_FAILURES && s->run.n >= BREAKER_FAILURES)
            s->overtaken_to = max_i64(s->overtaken_to, s->window.cursor);
    } else if (r->probe || (n > BREAKER_FAILURES && (n & (n - 1)) == 0)) { // a jump walks a list
        // Lanes that have arrived since a probe are sampled first.
        const struct lane *next = window_sample(&s->window);

        if (!r->probe || next == NULL || lane_head(next)->d.seq <= s->probed_seq)
            window_jump(&s->window, random_below(&s->random, INT64_MAX));
    }
}

// Adapts the mode and the shares to a request that has succeeded or failed.
static void adapt(struct scheduler *s, const struct request *r, bool done, int64_t now)
{
    if (r->kind == REQUEST_SAMPLE)
        note_sample(s, r, done);
    else if (r->kind == REQUEST_OLDEST && done)
        s->run = (struct failure_run){0};
    else if (r->kind == REQUEST_OLDEST && s->run.n++ == 0)
        s->run.since = r->sent_at;
    else if (r->kind == REQUEST_RETRY && done)
        s->retry_debt = 0;
    else if (r->kind == REQUEST_RETRY &&
             s->concurrency < 4) // a quarter is a part of one slot's time
        s->retry_at = now + (now - r->sent_at) * (4 - s->concurrency) / s->concurrency;
    if (r->kind == REQUEST_RETRY)
        s->window.recovering_until = done ? now + RECOVERY_MS : 0;

    bool bypasses = s->run.n >= BREAKER_FAILURES && now - s->run.since >= BYPASS_MS;
    window_search(&s->window, (s->breaker.open || bypasses) && !fail_switch("sink_no_search"));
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

static void retry(struct scheduler *s, const struct outcome *o, int64_t asked_ms, struct buf *text,
                  int64_t now)
{
    const struct request *r = request_of(o->request);
    struct queued *q = item_at(r, 0);
    struct breaker_failure f = {
        .item = q,
        .status = o->status,
        .alone = r->base.n == 1,
        .probe = r->probe,
        .overtaken = q->d.seq <= s->overtaken_to &&
                     (window_has_untried(&s->window) || now <= s->bisected_until),
        .is_last = (size_t)q->d.attempts >= s->n_retry || q->d.parked_id != 0};
    bool was_open = s->breaker.open, counts = breaker_note_failure(&s->breaker, &f);

    if (s->breaker.open && (r->probe || !was_open)) {
        back_off(&s->probe, SINK_BACKOFF_MS_MIN, SINK_BACKOFF_MS_MAX, now);
        s->untried_probe.until = max_i64(s->untried_probe.until, now + asked_ms);
        s->overtaken_probe_at = max_i64(r->sent_at + OVERTAKEN_PROBE_MS, now + asked_ms);
    }
    if (was_open || r->probe) {
        q->due = now + asked_ms;
    } else if (!f.alone) {
        bisect(r, now + max_i64(asked_ms, s->n_retry > 0 ? retry_delay(s, &q->d, 1) : 0));
        s->bisected_until = max_i64(s->bisected_until, q->due);
        for (size_t i = 0; i < r->base.n; i++)
            s->bisected_to = max_i64(s->bisected_to, r->items[i]->seq);
    } else if (!counts) {
        q->due = now + max_i64(asked_ms, SINK_BACKOFF_MS_MIN);
    } else if (f.is_last) {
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
        note_verdict(s);
        break;
    case OUTCOME_REJECTED:
        note_verdict(s);
        if (r->base.n > 1)
            bisect(r, 0);
        else
            park(s, item_at(r, 0), text);
        break;
    case OUTCOME_RETRY:
        retry(s, o, asked_ms, text, now);
        break;
    case OUTCOME_UNAVAILABLE:
        back_off(&s->hold, SINK_BACKOFF_MS_MIN, SINK_BACKOFF_MS_MAX, now);
        s->hold.until = max_i64(s->hold.until, now + asked_ms);
        break;
    case OUTCOME_GONE:
        s->gone = true;
        break;
    }
    if (o->kind != OUTCOME_UNAVAILABLE && o->kind != OUTCOME_GONE)
        adapt(s, r, o->kind == OUTCOME_DONE, now);
    end_request(s, r, o->kind == OUTCOME_DONE,
                o->kind != OUTCOME_DONE && o->kind != OUTCOME_RETRY && !r->probe, now);
    if (has_reply) {
        s->results[s->n_results - 1].text = *text;
        s->result_bytes += text->cap;
        *text = BUF_EMPTY;
    }
}
