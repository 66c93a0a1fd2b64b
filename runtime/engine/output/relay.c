// SPDX-License-Identifier: Apache-2.0
//
// Publishes outbox rows of committed steps, each once.
//
//   store --scan--> batches in memory --append--> in the log --durable--> marked in the store
//                                                 (n_sent)                (rows deleted)
//
// Why once: a batch's partition, sequence and bytes were fixed in its step, and the store has those
// very bytes. So whatever is sent again after a crash is the same batch under the same sequence,
// and the log answers with the original's place. Why not less: rows leave the store only when the
// log calls them durable. A mark is therefore a hint about work done; forgetting one costs a
// repeat, never a record.
//
//   full (EAGAIN)               no refusal: the batch is offered again in the next turn
//   refused (no space, busy)    this destination waits and tries again, the others go on
//   topic gone                  the same, visibly: a person has to decide
//   other content (EFORK)       the job stops: two histories share one identity
//   too many rows wait          a stuck destination keeps at most RELAY_BATCHES_MAX unsent; the
//                               rest is scanned again when there is room
//
// In a replicated job the scan ends before the first row whose commit is not confirmed, so a
// takeover never discards a row that was sent.
//
// A turn sends what the last step left, so that with the next step its rows can leave the store all
// together, before new ones come: then they are dropped as a whole, and the new ones take the place
// of the old in the file.
//
// Order holds per output partition, by sending one batch after the other and stopping at the first
// that is refused.
//
// With many output partitions, a turn visits only those that have rows on their way. Each of them
// gets a small batch from a step, and a sync costs as much as a hundred records. So a job that is
// far behind lets the batches of several steps share a sync: for up to DEFER_MS, while the outbox
// has room. A job that keeps up puts nothing off.
//
// While many syncs run, each turn of the relay finds a few more of them done. To ask again at once,
// or to mark those few, would keep the job busy for as long as they run. So the job waits until it
// is woken or its timer is due.
#include "runtime/engine/output/relay.h"

#include <stdio.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/err_tag.h"
#include "runtime/db/commit_gate.h"

enum { SCAN_ROWS = 4096, SCAN_SKIP = 1, RETRY_FIRST_MS = 100, RETRY_MAX_MS = 10 * 1000 };
enum { SCAN_HELD = 2 };   // the scan has reached an unconfirmed row
enum { TURN_SCANS = 64 }; // the most scans in one turn, so that steps are not held up

// Syncs are put off from this lag and this number of active destinations on.
#if LEAT_TESTING
enum { DEFER_LAG = 20, DEFER_DESTS = 2 };
#else
enum { DEFER_LAG = STEP_RECORDS_MAX, DEFER_DESTS = 32 };
#endif
enum { DEFER_MS = 2000, DEFER_ROWS = OUTBOX_ROWS_MAX / 4 * 3 };

// --- decisions ---

enum relay_do relay_next(const struct relay_dest *d, int64_t now)
{
    if (d->n_sent < d->n)
        return now < d->retry_at ? (d->n_sent > 0 ? RELAY_ASK : RELAY_WAIT) : RELAY_APPEND;
    return d->n_sent > 0 ? RELAY_ASK : RELAY_NOTHING;
}

void relay_appended(struct relay_dest *d, int rc, int64_t end, int64_t now)
{
    ASSERT(d->n_sent < d->n);
    if (rc == 0) {
        struct relay_batch *b = &d->batches[d->n_sent++];
        heap_free((void *)(uintptr_t)b->bytes.p);
        b->bytes = BYTES_NULL;
        b->end = end;
        d->retry_at = d->wait_ms = 0;
        d->why[0] = 0;
        return;
    }
    d->wait_ms = d->wait_ms == 0 ? RETRY_FIRST_MS : d->wait_ms * 2;
    if (d->wait_ms > RETRY_MAX_MS)
        d->wait_ms = RETRY_MAX_MS;
    d->retry_at = now + d->wait_ms;
}

void relay_durable(struct relay_dest *d, int64_t offset)
{
    int done = 0;

    while (done < d->n_sent && d->batches[done].end <= offset) {
        if (d->batches[done].last_seq > d->durable) // always, but for the negative control
            d->durable = d->batches[done].last_seq;
        done++;
    }
    if (done == 0)
        return;
    d->n -= done;
    d->n_sent -= done;
    memmove(d->batches, d->batches + done, (size_t)d->n * sizeof d->batches[0]);
}

// --- from the store to memory ---

// Exactly the unsent batches have their bytes, and no row is marked before it is durable.
static bool relay_is_sound(const struct relay *r)
{
    int catching_up = 0;

    for (int i = 0; i < r->n_dests; i++) {
        const struct relay_dest *d = r->dests[i];

        if (d->n_sent > d->n || d->n - d->n_sent > RELAY_BATCHES_MAX || d->marked > d->durable ||
            (d->behind && d->catching_up))
            return false;
        for (int k = 0; k < d->n; k++)
            if (bytes_is_null(d->batches[k].bytes) != (k < d->n_sent))
                return false;
        catching_up += d->catching_up;
    }
    return catching_up == r->n_catching_up;
}

void relay_init(struct relay *r, struct store *s, struct publisher *p, const struct outputs *out)
{
    *r = (struct relay){.store = s, .publisher = p, .fresh = out, .unscanned = true};
    hashmap_init(&r->known, 0);
    r->unclaimed = p->ops->claim != NULL || p->ops->count != NULL;
}

void relay_deinit(struct relay *r)
{
    struct bytes key;
    void *value;

    for (size_t i = 0; hashmap_next(&r->known, &i, &key, &value);) {
        struct relay_dest *d = value;
        for (int k = 0; k < d->n; k++)
            heap_free((void *)(uintptr_t)d->batches[k].bytes.p);
        heap_free(d->batches);
        d->log->ops->close(d->log);
        heap_free(d->topic);
        heap_free(d);
    }
    hashmap_deinit(&r->known);
    heap_free(r->dests);
    if (r->publisher->ops->release != NULL)
        r->publisher->ops->release(r->publisher);
    *r = (struct relay){0};
}

// Holds the rows from `first_id` on until all commits so far are confirmed.
static void hold_rows(struct relay *r, int64_t first_id)
{
    if (r->gate == NULL)
        return;
    ASSERT(first_id > r->seen_last);
    if (r->n_holds < RELAY_HOLDS_MAX)
        r->holds[r->n_holds++].first_id = first_id;
    r->holds[r->n_holds - 1].ticket = commit_gate_ticket(r->gate);
}

static void release_confirmed_rows(struct relay *r)
{
    int done = 0;

    while (done < r->n_holds && commit_gate_check(r->gate, r->holds[done].ticket, NULL) == 0)
        done++;
    if (done == 0)
        return;
    r->n_holds -= done;
    memmove(r->holds, r->holds + done, (size_t)r->n_holds * sizeof r->holds[0]);
    r->unscanned = true;
}

static bool is_held(const struct relay *r, int64_t id)
{
    return r->n_holds > 0 && id >= r->holds[0].first_id;
}

void relay_set_gate(struct relay *r, struct commit_gate *gate)
{
    // Negative control: a takeover discards rows that were published.
    r->gate = fail_switch("publish_unconfirmed") ? NULL : gate;
    hold_rows(r, 1);
}

void relay_claimed(struct relay *r)
{
    if (r->unclaimed)
        hold_rows(r, 1); // an override may have changed any row
    r->unclaimed = false;
}

void relay_committed(struct relay *r)
{
    if (r->gate == NULL)
        r->unscanned = true;
    else if (r->fresh->n_spilled > 0)
        hold_rows(r, r->fresh->first_spilled);
    else if (r->fresh->n_batches > 0)
        hold_rows(r, r->fresh->batches[0].stored.id);
}

static struct relay_dest *new_dest(struct relay *r, struct bytes key,
                                   const struct outbox_batch *row)
{
    struct relay_dest *d;

    r->dests = heap_realloc(r->dests, (r->known.n + 1) * sizeof *r->dests);
    d = heap_zalloc(sizeof *d);
    d->topic = heap_strndup((const char *)row->topic.p, row->topic.n);
    d->id = row->topic_id;
    d->partition = row->partition;
    d->log = r->publisher->ops->open(r->publisher, d->topic, d->id, d->partition);
    d->durable = d->marked = -1;
    hashmap_put(&r->known, key, d);
    return d;
}

// The batch's destination, which is active from now on.
static struct relay_dest *dest_of(struct relay *r, const struct outbox_batch *row)
{
    uint8_t key[sizeof row->topic_id + sizeof row->partition];
    struct relay_dest *d = r->n_dests > 0 ? r->dests[0] : NULL;

    if (d != NULL && d->partition == row->partition && uuid_eq(d->id, row->topic_id))
        return d; // most jobs have one
    memcpy(key, &row->topic_id, sizeof row->topic_id);
    memcpy(key + sizeof row->topic_id, &row->partition, sizeof row->partition);
    d = hashmap_get(&r->known, bytes_of(key, sizeof key));
    if (d == NULL)
        d = new_dest(r, bytes_of(key, sizeof key), row);
    if (!d->active)
        r->dests[r->n_dests++] = d;
    d->active = true;
    return d;
}

static struct relay_batch *new_batch(struct relay_dest *d)
{
    if (d->n == d->cap) {
        d->cap = d->cap ? 2 * d->cap : RELAY_BATCHES_MAX;
        d->batches = heap_realloc(d->batches, (size_t)d->cap * sizeof *d->batches);
    }
    return &d->batches[d->n++];
}

static bool has_room(const struct relay_dest *d)
{
    return d->n - d->n_sent < RELAY_BATCHES_MAX;
}

static void keep_batch(struct relay_dest *d, const struct outbox_batch *b)
{
    uint8_t *copy = heap_alloc(b->bytes.n);

    memcpy(copy, b->bytes.p, b->bytes.n);
    *new_batch(d) = (struct relay_batch){.bytes = bytes_of(copy, b->bytes.n),
                                         .first_seq = b->seq,
                                         .last_seq = b->seq + b->n - 1,
                                         .id = b->id,
                                         .end = -1};
    if (fail_switch("mark_early"))
        d->durable = b->seq + b->n - 1; // negative control: believes before it was told
}

struct scan {
    struct relay *relay;
    int rows;
};

// There are two kinds of scans in one: forward over new rows, for all destinations, and again over
// known ones, for those that had no room. The latter ends when nobody is left who has any: reading
// on to the end each time would take the square of what waits.
static void fall_behind(struct relay *r, struct relay_dest *d)
{
    d->behind = true;
    r->n_catching_up -= d->catching_up;
    d->catching_up = false;
}

static void all_caught_up(struct relay *r)
{
    for (int i = 0; i < r->n_dests; i++)
        r->dests[i]->catching_up = false;
    r->n_catching_up = 0;
}

// SCAN_SKIP when no destination needs any of the remaining known rows.
static int caught_up(const struct relay *r)
{
    return r->seen < r->seen_last && r->n_catching_up == 0 ? SCAN_SKIP : 0;
}

static int scan_batch(void *arg, const struct outbox_batch *b)
{
    struct scan *s = arg;
    struct relay *r = s->relay;
    int64_t last_id = b->id + b->n - 1;

    if (is_held(r, b->id))
        return SCAN_HELD;
    struct relay_dest *d = dest_of(r, b);
    s->rows += b->n;
    if (last_id > r->seen)
        r->seen = last_id;
    if (last_id <= d->cursor || d->behind)
        return caught_up(r);
    if (!has_room(d)) {
        fall_behind(r, d);
        return caught_up(r);
    }
    keep_batch(d, b);
    d->cursor = last_id;
    return 0;
}

static int64_t scan_start(struct relay *r)
{
    int64_t after = r->seen;

    for (int i = 0; i < r->n_dests; i++) {
        struct relay_dest *d = r->dests[i];
        if (d->behind && d->n - d->n_sent <= RELAY_BATCHES_MAX / 2) {
            d->behind = false;
            d->catching_up = true;
            r->n_catching_up++;
            after = d->cursor < after ? d->cursor : after;
            r->unscanned = true;
        }
    }
    r->seen = after; // going back is harmless: each destination knows what it has
    return after;
}

static int scan(struct relay *r, struct err *e)
{
    struct scan s = {.relay = r};
    int64_t after = scan_start(r);
    int rc;

    if (!r->unscanned)
        return 0;
    if (is_held(r, after + 1))
        rc = SCAN_HELD;
    else if (outputs_hold(r->fresh, after))
        rc = outputs_scan(r->fresh, after, SCAN_ROWS, scan_batch, &s);
    else
        rc = r->store->ops->outbox_scan(r->store, after, SCAN_ROWS, scan_batch, &s, e);
    if (rc == SCAN_SKIP) {
        r->seen = r->seen_last;
        return 0;
    }
    if (rc != 0 && rc != SCAN_HELD)
        return rc;
    if (s.rows < SCAN_ROWS || r->seen >= r->seen_last)
        all_caught_up(r);
    if (r->seen > r->seen_last)
        r->seen_last = r->seen;
    r->unscanned = s.rows >= SCAN_ROWS;
    return 0;
}

// --- sending ---

void relay_pace(struct relay *r, int64_t lag, int64_t now)
{
    bool defers = lag >= DEFER_LAG && r->n_dests >= DEFER_DESTS;
    bool due = r->deferring && (!defers || now - r->deferring_since >= DEFER_MS ||
                                r->store->ops->outbox_waiting(r->store) >= DEFER_ROWS);

    for (int i = 0; due && i < r->n_dests; i++)
        if (r->dests[i]->log->ops->hurry != NULL)
            r->dests[i]->log->ops->hurry(r->dests[i]->log);
    if (due || !r->deferring)
        r->deferring_since = now;
    r->deferring = defers;
}

static int append(struct relay *r, struct relay_dest *d, int64_t now, struct err *e)
{
    const struct relay_batch *b = &d->batches[d->n_sent];
    struct err why = {0};
    int64_t end = -1;

    ASSERT(!is_held(r, b->id));
    int rc = r->deferring && d->log->ops->append_deferred != NULL
                 ? d->log->ops->append_deferred(d->log, b->bytes, &end, &why)
                 : d->log->ops->append(d->log, b->bytes, &end, &why);

    if (rc == LEAT_EAGAIN)
        return rc;
    if (rc == LEAT_EFORK || rc == LEAT_ESEQUENCE)
        r->conflict = d->topic;
    if (rc == LEAT_EFORK)
        return err_set_tagged(
            e, LEAT_ESTOPPED,
            why.tag == ERR_TAG_OUTPUT_MISMATCH ? ERR_TAG_OUTPUT_MISMATCH : ERR_TAG_OUTPUT_CONFLICT,
            "output %s/%d holds other records under this job's sequence %lld: the job "
            "database or the log was restored or copied. %s",
            d->topic, d->partition, (long long)b->first_seq, why.text);
    if (rc == LEAT_ESEQUENCE)
        return err_set_tagged(
            e, LEAT_ESTOPPED, ERR_TAG_OUTPUT_CONFLICT,
            "output %s/%d does not continue at sequence %lld: was the log restored from "
            "a backup? %s",
            d->topic, d->partition, (long long)b->first_seq, why.text);
    relay_appended(d, rc, end, now);
    if (rc != 0)
        snprintf(d->why, sizeof d->why, "%.399s", why.text[0] ? why.text : err_name(rc));
    else if (failpoint("after_publish") != 0)
        return err_set(e, LEAT_ESTOPPED, "failpoint after_publish");
    return 0;
}

// Only a job that may not publish any more gets an error: any other log is asked again next turn.
static int ask(struct relay_dest *d, bool *moved, struct err *e)
{
    struct err why = {0};
    int64_t offset;
    int before = d->n;
    int rc = d->log->ops->durable(d->log, &offset, &why);

    if (rc == LEAT_EFENCED)
        return err_forward(e, LEAT_ESTOPPED, &why);
    if (rc != 0) {
        snprintf(d->why, sizeof d->why, "%.399s", why.text[0] ? why.text : err_name(rc));
        return 0;
    }
    if (d->wait_ms == 0)
        d->why[0] = 0;
    relay_durable(d, offset);
    *moved = *moved || d->n != before;
    return 0;
}

static int send_unsent(struct relay *r, struct relay_dest *d, int64_t now, bool *moved,
                       struct err *e)
{
    while (relay_next(d, now) == RELAY_APPEND) {
        int sent = d->n_sent;
        int rc = append(r, d, now, e);
        if (rc == LEAT_EAGAIN)
            break;
        if (rc != 0)
            return rc;
        *moved = *moved || d->n_sent != sent;
    }
    return 0;
}

static int ask_all(struct relay *r, bool *moved, struct err *e)
{
    bool durable = false;
    int rc = 0, waiting = 0;

    for (int i = 0; i < r->n_dests && rc == 0; i++) {
        if (r->dests[i]->n_sent > 0)
            rc = ask(r->dests[i], &durable, e);
        waiting += r->dests[i]->n_sent > 0;
    }
    r->settling = durable && waiting >= DEFER_DESTS && r->publisher->ops->claim == NULL;
    *moved = *moved || (durable && !r->settling);
    return rc;
}

int relay_turn(struct relay *r, int64_t now, bool *moved, struct err *e)
{
    int rc, scans = 0;

    if (r->unclaimed || r->paused)
        return 0;
    if ((rc = r->failure.code) != 0) {
        *e = r->failure;
        r->failure.code = 0;
        return rc;
    }
    release_confirmed_rows(r);
    do {
        rc = scan(r, e);
        for (int i = 0; i < r->n_dests && rc == 0; i++)
            rc = send_unsent(r, r->dests[i], now, moved, e);
    } while (rc == 0 && r->unscanned && ++scans < TURN_SCANS);
    if (rc == 0)
        rc = ask_all(r, moved, e);
    if (r->unscanned)
        *moved = true;
    DEBUG_ASSERT(relay_is_sound(r));
    return rc;
}

bool relay_is_caught_up(const struct relay *r)
{
    for (int i = 0; i < r->n_dests; i++)
        if (r->dests[i]->n_sent < r->dests[i]->n || r->dests[i]->behind)
            return false;
    return !r->unscanned && r->n_holds == 0 && r->failure.code == 0 && relay_stuck(r) == NULL;
}

void relay_send_fresh(struct relay *r, int64_t now)
{
    struct err e = {0};
    bool moved = !r->unscanned || outputs_hold(r->fresh, r->seen);
    int rc = 0;

    while (rc == 0 && moved) {
        moved = false;
        rc = relay_turn(r, now, &moved, &e);
    }
    if (rc != 0)
        (void)err_forward(&r->failure, rc, &e);
}

bool relay_has_marks(const struct relay *r)
{
    for (int i = 0; i < r->n_dests; i++)
        if (r->dests[i]->durable > r->dests[i]->marked)
            return true;
    return false;
}

static int mark_all(void *relay, struct err *e)
{
    struct relay *r = relay;

    for (int i = 0; i < r->n_dests; i++) {
        struct relay_dest *d = r->dests[i];
        bool moved = false; // nobody asks
        int rc;

        if (d->n_sent > 0)
            (void)ask(d, &moved, NULL); // the next turn stops the job
        if (d->durable <= d->marked)
            continue;
        rc = r->store->ops->outbox_mark(r->store, d->id, d->partition, d->durable, e);
        if (rc != 0)
            return rc;
    }
    DEBUG_ASSERT(relay_is_sound(r));
    return 0;
}

int relay_mark(struct relay *r, struct err *e)
{
    const struct store_ops *ops = r->store->ops;

    if (r->n_dests == 0)
        return 0;
    return ops->outbox_marking != NULL ? ops->outbox_marking(r->store, mark_all, r, e)
                                       : mark_all(r, e);
}

void relay_marked(struct relay *r)
{
    int n = 0;

    for (int i = 0; i < r->n_dests; i++) {
        struct relay_dest *d = r->dests[i];

        d->marked = d->durable;
        d->active = d->n > 0 || d->behind || d->catching_up;
        if (d->active)
            r->dests[n++] = d;
    }
    r->n_dests = n;
    DEBUG_ASSERT(relay_is_sound(r));
}

int64_t relay_published_row(const struct relay *r)
{
    int64_t id = r->unclaimed || r->unscanned || r->n_holds > 0 ? r->seen_last : INT64_MAX;

    for (int i = 0; i < r->n_dests; i++) {
        const struct relay_dest *d = r->dests[i];

        if (d->n > 0 && d->batches[0].id <= id)
            id = d->batches[0].id - 1;
        if ((d->behind || d->catching_up) && d->cursor < id)
            id = d->cursor;
    }
    return id;
}

int64_t relay_wake(const struct relay *r, int64_t now)
{
    int64_t at = INT64_MAX, ask_at = r->publisher->ops->claim != NULL ? INT64_MAX : now + 5;

    for (int i = 0; i < r->n_dests; i++) {
        const struct relay_dest *d = r->dests[i];
        int64_t t = d->n_sent > 0 ? ask_at : d->n > 0 ? d->retry_at : INT64_MAX;
        at = t < at ? t : at;
    }
    return at;
}

const struct relay_dest *relay_stuck(const struct relay *r)
{
    for (int i = 0; i < r->n_dests; i++)
        if (r->dests[i]->why[0] != 0)
            return r->dests[i];
    return NULL;
}
