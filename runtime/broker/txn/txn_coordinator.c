// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/txn/txn_coordinator.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "runtime/base/trace.h"
#include "runtime/broker/core.h"
#include "runtime/broker/txn/markers.h"
#include "runtime/broker/txn/txn_record.h"
#include "runtime/wire/errors.h"
#include "runtime/broker/txn/producer_ids.h"

#define TXNS_TOPIC "__transaction_state"
#define FORGET_EVERY_MS (60 * 1000)
#define FORGET_AT_ONCE 10000

struct txn_store {
    struct journal_write write;
    struct txn_entry *entry;
    struct txn_call *call; // the request that caused this write, or NULL if none waits for it
    struct txn_outcome outcome;
};

static void pump(struct txn_entry *x);

static int64_t wall_ms(const struct txns *ts)
{
    return clock_wall_ms(ts->broker->config.clock);
}

// --- entries ---
static struct txn_entry *entry_new(struct txns *ts, struct bytes id)
{
    struct txn_entry *x = heap_zalloc(sizeof *x + id.n);

    x->txns = ts;
    x->id = bytes_of(memcpy(x + 1, id.p, id.n), id.n);
    txn_init(&x->txn);
    list_init(&x->open);
    list_init(&x->polled);
    list_init(&x->calls);
    hashmap_put(&ts->by_id, id, x);
    ts->id_bytes += id.n;
    return x;
}

static void entry_free(struct txn_entry *x)
{
    ASSERT(x->store == NULL && x->markers == NULL && list_empty(&x->calls));
    x->txns->id_bytes -= x->id.n;
    list_remove(&x->open);
    list_remove(&x->polled);
    txn_deinit(&x->txn);
    heap_free(x);
}

static void remove_if_absent(struct txn_entry *x)
{
    if (x->txn.state == TXN_ABSENT && x->store == NULL && list_empty(&x->calls))
        entry_free(hashmap_remove(&x->txns->by_id, x->id));
}

static bool are_full(struct txns *ts, struct bytes id)
{
    bool full = ts->by_id.n >= TXN_IDS_MAX || ts->id_bytes + id.n > TXN_ID_BYTES_MAX;

    if (full && !ts->logged_full)
        warn_server(CODE("limit-reached"), "transactions",
                    "limit reached with %zu transactional ids of %zu bytes: new ids are refused "
                    "until some have been unused for transactional.id.expiration.ms",
                    ts->by_id.n, ts->id_bytes);
    ts->logged_full = full;
    return full;
}

// Makes `next` the id's current state. The timeout runs on the monotonic clock. The wall clock is
// used only to find how much of it elapsed before a restart.
static void adopt_state(struct txn_entry *x, const struct txn *next)
{
    ASSERT(x->markers == NULL);
    struct txns *ts = x->txns;

    if (next->state == TXN_ONGOING &&
        (x->txn.state != TXN_ONGOING || x->txn.started_ms != next->started_ms)) {
        int64_t used = wall_ms(ts) - next->started_ms;
        x->deadline =
            clock_mono_ms(ts->broker->config.clock) + next->timeout_ms - (used > 0 ? used : 0);
    }
    txn_deinit(&x->txn);
    x->txn = *next;
    list_remove(&x->open);
    if (next->state == TXN_ONGOING || txn_is_ending(next))
        list_push(&ts->open, &x->open);
}

static void finish_call(struct txn_call *c, int16_t error, struct txn_producer producer)
{
    list_remove(&c->link);
    c->done(c, error, producer);
}

// --- polling for events without a callback ---
static bool check_polled(struct wait *w, bool expired)
{
    struct txns *ts = container_of(w, struct txns, wait);
    struct link all, *l;

    (void)expired;
    list_take(&ts->polled, &all);
    while ((l = list_pop(&all)) != NULL)
        pump(container_of(l, struct txn_entry, polled));
    ts->waiting = !list_empty(&ts->polled);
    return !ts->waiting;
}

static void pump_when_woken(struct txn_entry *x)
{
    struct txns *ts = x->txns;

    if (list_empty(&x->polled))
        list_push(&ts->polled, &x->polled);
    if (!ts->waiting)
        waits_add(&ts->broker->waits, &ts->wait);
    ts->waiting = true;
}

// --- writing a state ---
// Logs a forced abort. `leat transactions abort` requests a new epoch on behalf of the producer.
static void trace_forced_abort(const struct txn_entry *x, const struct txn_event *ev)
{
    warn_server(CODE("transaction-aborted"), "transactions",
                "the transaction of %.*s is aborted: %s", BYTES_FMT(x->id),
                ev->kind == TXN_ABORT ? "an administrator requested it"
                : ev->producer.id < 0 ? "a new producer has started with this transactional.id"
                                      : "an administrator or its producer requested a new epoch");
}

static void end_store(struct txn_entry *x, int16_t error)
{
    struct txn_store s = *x->store;

    heap_free(x->store);
    x->store = NULL;
    x->refused = error != KAFKA_OK && s.call == NULL;
    if (error != KAFKA_OK) {
        txn_deinit(&s.outcome.next);
        if (s.call != NULL)
            finish_call(s.call, error, TXN_NOBODY);
        return;
    }
    (void)failpoint("txn_stored");
    adopt_state(x, &s.outcome.next);
    if (s.call != NULL && s.call->event.kind != TXN_END && x->txn.state == TXN_ABORTING)
        trace_forced_abort(x, &s.call->event);
    if (s.call != NULL) {
        s.call->stored = s.outcome.verdict == TXN_STORE;
        s.call->granted = s.outcome.producer;
    }
}

static void on_stored(struct journal_write *w, int16_t error)
{
    struct txn_entry *x = container_of(w, struct txn_store, write)->entry;

    ASSERT(!x->pumping);
    x->pumping = true; // keeps `x` from being freed by a request that the reply starts
    end_store(x, error);
    x->pumping = false;
    broker_wake(x->txns->broker); // retries the writes that got CONCURRENT_TRANSACTIONS
    pump(x);
}

static void begin_store(struct txn_entry *x, const struct txn_outcome *outcome, struct txn_call *c)
{
    ASSERT(x->store == NULL);
    struct journal_batch b;
    struct err e;

    x->store = heap_alloc(sizeof *x->store);
    *x->store =
        (struct txn_store){.write.done = on_stored, .entry = x, .call = c, .outcome = *outcome};
    if (txn_is_ending(&outcome->next) && fail_switch("txn_outcome_unwritten")) {
        end_store(x, KAFKA_OK);
        return;
    }
    journal_batch_init(&b, wall_ms(x->txns));
    txn_record_add(&b, x->id, &outcome->next);
    int rc = journal_write(&x->txns->journal, x->id, &b, &x->store->write, &e);
    journal_batch_deinit(&b);
    if (rc < 0) // the error was logged by the partition that failed the write
        end_store(x, KAFKA_COORDINATOR_NOT_AVAILABLE);
}

// --- markers ---
static void complete(struct txn_entry *x)
{
    struct txns *ts = x->txns;
    struct txn_outcome out =
        txn_step(&x->txn, &(struct txn_event){.kind = TXN_MARKED}, wall_ms(ts));
    struct journal_batch b;

    (void)failpoint("txn_marked");
    markers_free(x->markers);
    x->markers = NULL;
    x->stuck = false;
    adopt_state(x, &out.next);
    journal_batch_init(&b, wall_ms(ts));
    txn_record_add(&b, x->id, &x->txn);
    journal_write_unheard(&ts->journal, x->id, &b);
    journal_batch_deinit(&b);
    broker_wake(ts->broker);
}

static void write_markers(struct txn_entry *x)
{
    struct journal *j = &x->txns->journal;
    const struct txn *t = &x->txn;
    struct err e;

    if (x->markers == NULL) {
        struct slot *s = j->slots[journal_partition(j, x->id)];
        struct txn_marker m = {t->producer.id, t->producer.epoch, t->state == TXN_COMMITTING,
                               partition_leader_epoch(s->partition)};
        x->markers = markers_new(j->broker, &m, t->partitions, t->n_partitions);
    }
    int rc = markers_advance(x->markers, &e);
    if (rc == 0) {
        complete(x);
    } else if (rc == LEAT_EBUSY) {
        pump_when_woken(x);
    } else if (!x->stuck) {
        warn_server(CODE("operation-failed"), "transactions",
                    "the transaction of %.*s cannot end yet: %s", BYTES_FMT(x->id), e.text);
        x->stuck = true;
        broker_wake(j->broker);
    }
}

// --- calls ---
// Gets a new producer id for the call. Returns false if the call must wait.
static bool find_fresh_id(struct txn_entry *x, struct txn_call *c)
{
    int rc = producer_id_take(x->txns->broker, &c->event.fresh_id);

    c->event.has_fresh_id = rc == 0;
    if (rc == LEAT_EBUSY)
        pump_when_woken(x);
    else if (rc < 0)
        finish_call(c, KAFKA_COORDINATOR_LOADING, TXN_NOBODY);
    return rc != LEAT_EBUSY;
}

// Writes the id's markers or handles its next queued request. Returns false if it has to wait.
static bool advance(struct txn_entry *x)
{
    if (x->store != NULL)
        return false;
    if (txn_is_ending(&x->txn))
        write_markers(x);
    if (list_empty(&x->calls) || (txn_is_ending(&x->txn) && !x->stuck))
        return false;
    struct txn_call *c = container_of(x->calls.next, struct txn_call, link);
    if (c->stored) {
        finish_call(c, KAFKA_OK, c->granted);
        return true;
    }
    struct txn_outcome out = txn_step(&x->txn, &c->event, wall_ms(x->txns));
    if (out.verdict == TXN_NEEDS_ID)
        return find_fresh_id(x, c);
    if (out.verdict == TXN_REPLY)
        finish_call(c, out.error, out.producer);
    else if (out.verdict == TXN_LATER)
        finish_call(c, KAFKA_CONCURRENT_TRANSACTIONS, TXN_NOBODY);
    else
        begin_store(x, &out, c);
    return true;
}

// Handles a transactional id's queued requests until it has to wait, and may free `x`. Sending a
// reply may start the connection's next request, so the queue can grow meanwhile.
static void pump(struct txn_entry *x)
{
    if (x->pumping || x->txns->released)
        return;
    x->pumping = true;
    while (advance(x))
        continue;
    x->pumping = false;
    DEBUG_ASSERT((x->markers != NULL) == txn_is_ending(&x->txn));
    DEBUG_ASSERT(list_empty(&x->calls) || x->store != NULL || !list_empty(&x->polled));
    remove_if_absent(x);
}

void txns_call(struct txns *ts, struct bytes id, struct txn_call *c)
{
    DEBUG_ASSERT(loop_on_thread(ts->broker->loop));
    struct txn_entry *x = ts->released ? NULL : hashmap_get(&ts->by_id, id);

    if (ts->released || (x == NULL && c->event.kind == TXN_INIT && are_full(ts, id))) {
        c->done(c, KAFKA_COORDINATOR_NOT_AVAILABLE, TXN_NOBODY);
        return;
    }
    if (x == NULL)
        x = entry_new(ts, id);
    c->stored = false;
    list_push(&x->calls, &c->link);
    pump(x);
}

const struct txn *txns_find(const struct txns *ts, struct bytes id)
{
    const struct txn_entry *x = hashmap_get(&ts->by_id, id);

    return x != NULL && x->txn.state != TXN_ABSENT ? &x->txn : NULL;
}

int16_t txns_admit(struct txns *ts, struct bytes id, const struct txn_event *ev)
{
    ASSERT(ev->kind == TXN_WRITE || ev->kind == TXN_ADD);
    struct txn_entry *x = ts->released ? NULL : hashmap_get(&ts->by_id, id);

    if (ts->released || (x != NULL && x->stuck))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (x == NULL)
        return KAFKA_INVALID_PRODUCER_ID_MAPPING;
    if (x->store != NULL || txn_is_ending(&x->txn))
        return KAFKA_CONCURRENT_TRANSACTIONS;
    struct txn_outcome out = txn_step(&x->txn, ev, wall_ms(ts));
    if (out.verdict == TXN_REPLY)
        return out.error;
    if (x->refused)
        txn_deinit(&out.next);
    else
        begin_store(x, &out, NULL);
    x->refused = false;
    return x->store != NULL ? KAFKA_CONCURRENT_TRANSACTIONS : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

// --- time ---
// Applies a timer event, which has no caller. Returns whether a new state is being written.
static bool step_on_timer(struct txn_entry *x, enum txn_kind kind)
{
    struct txn_event ev = {.kind = kind, .producer = x->txn.producer};

    if (x->store != NULL || !list_empty(&x->calls))
        return false;
    struct txn_outcome out = txn_step(&x->txn, &ev, wall_ms(x->txns));
    if (out.verdict == TXN_STORE)
        begin_store(x, &out, NULL);
    return x->store != NULL;
}

// Expires up to FORGET_AT_ONCE unused transactional ids. Returns false if more may be left.
static bool forget_unused(struct txns *ts)
{
    struct clock_jump *jump = &ts->broker->slots.jump;
    int64_t keep_ms = ts->broker->config.transactional_id_expiration_ms;
    int64_t now = wall_ms(ts), expiry_ms = clock_jump_expiry_time(jump, now);
    int n = 0;
    void *value;

    for (size_t i = 0; n < FORGET_AT_ONCE && hashmap_next(&ts->by_id, &i, NULL, &value);) {
        struct txn_entry *x = value;
        if (x->txn.updated_ms > now - keep_ms || !list_empty(&x->open))
            continue;
        if (x->txn.updated_ms <= expiry_ms - keep_ms) {
            step_on_timer(x, TXN_FORGET);
            n++;
        } else {
            clock_jump_note_held(jump, HELD_TRANSACTIONAL_IDS);
        }
    }
    return n < FORGET_AT_ONCE;
}

void txns_tick(struct txns *ts)
{
    int64_t now = clock_mono_ms(ts->broker->config.clock);

    if (ts->released)
        return;
    for (struct link *l = ts->open.next, *next; l != &ts->open; l = next) {
        struct txn_entry *x = container_of(l, struct txn_entry, open);

        next = l->next;
        if (txn_is_ending(&x->txn)) {
            if (x->markers != NULL)
                markers_retry(x->markers);
            pump_when_woken(x);
            broker_wake(ts->broker);
        } else if (now >= x->deadline && !fail_switch("txn_no_timeout") &&
                   step_on_timer(x, TXN_ABORT)) {
            warn_server(CODE("transaction-aborted"), "transactions",
                        "the transaction of %.*s is aborted: it was open for longer than its "
                        "transaction.timeout.ms, %d",
                        BYTES_FMT(x->id), x->txn.timeout_ms);
        }
    }
    if (now - ts->forgot_ms >= FORGET_EVERY_MS && forget_unused(ts))
        ts->forgot_ms = now;
}

// --- lifecycle ---
static int replay_record(struct txns *ts, const struct batch_record *r, struct arena *a,
                         struct err *e)
{
    struct bytes id;
    struct txn t;
    int rc = txn_record_read(r, a, &id, &t, e);

    if (rc < 0) // skip an unreadable record: older leat versions let clients write to this topic
        return rc == LEAT_ENOMEM ? rc : 0;
    struct txn_entry *x = hashmap_get(&ts->by_id, id);
    if (x == NULL)
        x = entry_new(ts, id);
    adopt_state(x, &t);
    remove_if_absent(x);
    return 0;
}

static int replay_batch(void *arg, struct bytes batch, struct err *e)
{
    struct batch_record r;
    struct batch_iter it;
    struct arena a;

    arena_init(&a);
    int rc = batch_iter_init(&it, batch, BATCH_INFLATED_MAX, &a, e);
    while (rc == 0 && (rc = batch_iter_next(&it, &r, e)) == 1)
        rc = replay_record(arg, &r, &a, e);
    arena_deinit(&a);
    return rc;
}

void txns_init(struct txns *ts, struct broker *b)
{
    *ts = (struct txns){
        .broker = b,
        .journal = {.broker = b, .topic = TXNS_TOPIC, .n_partitions = 1, .always_synced = true},
        .wait = {.check = check_polled, .deadline = INT64_MAX},
        .forgot_ms = clock_mono_ms(b->config.clock)};
    hashmap_init(&ts->by_id, random_entropy_u64());
    list_init(&ts->open);
    list_init(&ts->polled);
    list_init(&ts->wait.link);
}

int txns_replay(struct txns *ts, struct err *e)
{
    int rc = journal_open(&ts->journal, e);
    for (int32_t i = 0; rc == 0 && i < ts->journal.n_partitions; i++)
        rc = journal_read(&ts->journal, i, replay_batch, ts, e);
    return rc < 0 ? err_wrap(e, rc, "cannot load the transactions from %s", TXNS_TOPIC) : 0;
}

void txns_start(struct txns *ts)
{
    for (struct link *l = ts->open.next; l != &ts->open; l = l->next)
        pump_when_woken(container_of(l, struct txn_entry, open));
    broker_wake(ts->broker);
}

void txns_release(struct txns *ts)
{
    struct link *l;
    void *value;

    if (ts->broker == NULL || ts->released)
        return;
    ts->released = true;
    waits_remove(&ts->wait);
    journal_close(&ts->journal);
    for (size_t i = 0; hashmap_next(&ts->by_id, &i, NULL, &value);) {
        struct txn_entry *x = value;

        markers_free(x->markers);
        x->markers = NULL;
        while ((l = list_pop(&x->calls)) != NULL)
            finish_call(container_of(l, struct txn_call, link), KAFKA_COORDINATOR_NOT_AVAILABLE,
                        TXN_NOBODY);
    }
}

void txns_close(struct txns *ts)
{
    void *value;

    txns_release(ts);
    for (size_t i = 0; hashmap_next(&ts->by_id, &i, NULL, &value);)
        entry_free(value);
    hashmap_deinit(&ts->by_id);
    ts->by_id = (struct hashmap){0};
}
