// SPDX-License-Identifier: Apache-2.0
//
// A simulated queue, clock and receiver around the scheduler of a sink.
#ifndef LEAT_TESTS_UNIT_ENGINE_SINK_SIMULATION_H
#define LEAT_TESTS_UNIT_ENGINE_SINK_SIMULATION_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/random.h"
#include "runtime/engine/sinks/scheduler.h"

enum { ROWS_MAX = 12100, KEYS_MAX = 1000, KEYLESS = -1, START = 1000000, HOUR = 3600 * 1000 };

struct row {
    int key;
    struct delivery d;
    bool removed, accepted;
    int sent;
};

struct sim {
    struct scheduler s;
    struct sink_settings settings;
    struct row rows[ROWS_MAX + 1]; // by seq
    int64_t n, now;
    int32_t batch;
    enum outcome_kind (*respond)(struct sim *m, const struct sink_request *r);
    int64_t retry_after_ms, until, poison;
    struct random random;
    int status;
    bool fails[KEYS_MAX];
    enum outcome_kind failure; // the outcome for those keys

    const struct sink_request *flying[SINK_CONCURRENCY_MAX];
    size_t n_flying;
    int64_t accepted_seq[KEYS_MAX]; // the last delivery of each key that the receiver has accepted
    int64_t requests, accepted, parked, reordered, overlaps, rows_read;
    size_t most_flying, most_bytes;
};

static inline const char *text_of(int key)
{
    static char names[KEYS_MAX][12];

    snprintf(names[key], sizeof names[key], "%d", key);
    return names[key];
}

static inline void add(struct sim *m, int key)
{
    struct row *r = &m->rows[++m->n];

    *r = (struct row){.key = key,
                      .d = {.seq = m->n,
                            .key = key != KEYLESS ? bytes_str(text_of(key)) : BYTES_NULL,
                            .body = BYTES_LIT("{}"),
                            .batch = m->batch}};
    snprintf(r->d.id, sizeof r->d.id, "%lld", (long long)m->n);
}

static inline struct sim *sim_new(size_t window_bytes, int32_t concurrency, double rate)
{
    struct sim *m = heap_zalloc(sizeof *m);

    m->now = START;
    m->batch = 1;
    m->settings = (struct sink_settings){.concurrency = concurrency, .rate = rate};
    scheduler_init(&m->s, &m->settings, window_bytes);
    return m;
}

static inline void sim_free(struct sim *m)
{
    scheduler_deinit(&m->s);
    heap_free(m);
    failpoint_arm(NULL);
}

static inline void fill(struct sim *m)
{
    struct delivery_range range;

    window_wake(&m->s.window, m->now);
    while (window_wants(&m->s.window, m->n, &range)) {
        bool more = true;

        for (int64_t seq = range.after + 1; seq <= range.through && more; seq++) {
            const struct row *r = &m->rows[seq];

            m->rows_read += !r->removed;
            more = r->removed || window_offer(&m->s.window, &r->d, r->d.next_at, m->now);
        }
        if (more)
            window_scanned(&m->s.window, range.through);
    }
    if (m->s.window.item_bytes > m->most_bytes)
        m->most_bytes = m->s.window.item_bytes;
}

static inline void store(struct sim *m)
{
    for (const struct delivery_result *x = m->s.results; x < m->s.results + m->s.n_results; x++) {
        struct row *r = &m->rows[x->item->d.seq];

        if (r->removed) // it was skipped in flight
            continue;
        r->removed = x->kind == RESULT_DONE;
        r->d.parked = x->kind == RESULT_PARK;
        r->d.attempts = x->item->d.attempts;
        r->d.next_at = x->item->due;
        r->d.parked_id |= r->d.parked;
        m->parked += r->d.parked;
    }
    scheduler_stored(&m->s);
}

static inline bool has_key(const struct sim *m, const struct sink_request *r, int key)
{
    for (size_t i = 0; i < r->n; i++)
        if (m->rows[r->items[i]->seq].key == key)
            return true;
    return false;
}

static inline void start_requests(struct sim *m)
{
    const struct sink_request *r;

    fill(m);
    while ((r = scheduler_next(&m->s, m->now)) != NULL) {
        for (size_t i = 0; i < r->n; i++) {
            struct row *row = &m->rows[r->items[i]->seq];

            row->sent++;
            for (size_t k = 0; k < m->n_flying && row->key != KEYLESS; k++)
                m->overlaps += has_key(m, m->flying[k], row->key);
        }
        m->flying[m->n_flying++] = r;
        m->requests++;
    }
    m->most_flying = m->n_flying > m->most_flying ? m->n_flying : m->most_flying;
}

// Responds to one of the requests in flight, chosen at random.
static inline void respond(struct sim *m)
{
    size_t i = random_below(&m->random, m->n_flying);
    struct outcome o = {
        .request = m->flying[i], .status = m->status, .retry_after_ms = m->retry_after_ms};
    struct buf text = BUF_EMPTY;

    m->flying[i] = m->flying[--m->n_flying];
    o.kind = m->respond != NULL ? m->respond(m, o.request) : OUTCOME_DONE;
    for (size_t k = 0; k < o.request->n && o.kind == OUTCOME_DONE; k++) {
        struct row *r = &m->rows[o.request->items[k]->seq];

        if (!r->accepted && r->key != KEYLESS) {
            m->reordered += r->d.seq < m->accepted_seq[r->key];
            m->accepted_seq[r->key] = r->d.seq;
        }
        m->accepted += !r->accepted;
        r->accepted = true;
    }
    scheduler_finish(&m->s, &o, &text, m->now);
}

// Runs for `ms` of simulated time. Responses take no time.
static inline void run(struct sim *m, int64_t ms)
{
    int64_t end = m->now + ms;

    for (;;) {
        for (start_requests(m); m->n_flying > 0; start_requests(m))
            respond(m);
        store(m);
        start_requests(m); // outdated lanes are read after that
        if (m->n_flying > 0)
            continue;

        int64_t wake = scheduler_wake(&m->s);
        assert_true(wake > m->now);
        m->now = min_i64(wake, end);
        if (wake > end)
            return;
    }
}

static inline void crash(struct sim *m)
{
    size_t window_bytes = m->s.window.bytes_max;

    scheduler_deinit(&m->s);
    scheduler_init(&m->s, &m->settings, window_bytes);
    m->n_flying = 0;
}

static inline void act_as_operator(struct sim *m)
{
    store(m);
    scheduler_reset(&m->s);
}

// Retries or skips a dead letter, or does nothing, like an action that is rolled back.
static inline void decide(struct sim *m, struct row *r, bool retries, bool skips)
{
    bool valid = window_unpark(&m->s.window, &r->d);

    r->d.parked = r->d.parked && !retries;
    r->removed = skips;
    if (skips && !r->accepted) {
        r->accepted = true;
        m->accepted++;
    }
    if (!valid)
        act_as_operator(m);
}

static inline bool has_poison(const struct sim *m, const struct sink_request *r)
{
    for (size_t i = 0; i < r->n; i++)
        if (r->items[i]->seq == m->poison)
            return true;
    return false;
}

static inline enum outcome_kind fail_poison(struct sim *m, const struct sink_request *r)
{
    return has_poison(m, r) ? OUTCOME_RETRY : OUTCOME_DONE;
}

static inline enum outcome_kind reject_poison(struct sim *m, const struct sink_request *r)
{
    return has_poison(m, r) ? OUTCOME_REJECTED : OUTCOME_DONE;
}

static inline enum outcome_kind be_down(struct sim *m, const struct sink_request *r)
{
    (void)r;
    return m->now < m->until ? OUTCOME_RETRY : OUTCOME_DONE;
}

static inline enum outcome_kind throttle(struct sim *m, const struct sink_request *r)
{
    (void)r;
    return m->now < m->until ? OUTCOME_UNAVAILABLE : OUTCOME_DONE;
}

static inline enum outcome_kind be_flaky(struct sim *m, const struct sink_request *r)
{
    uint64_t dice = random_below(&m->random, 100);

    (void)r;
    return dice < 20 ? OUTCOME_RETRY : dice < 22 ? OUTCOME_UNAVAILABLE : OUTCOME_DONE;
}

#endif
