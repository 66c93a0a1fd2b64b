// SPDX-License-Identifier: Apache-2.0
#include "runtime/testkit/simulated_receiver.h"

#include "runtime/base/array.h"
#include "runtime/base/minmax.h"

#define NEVER INT64_MAX

// One attempt of a delivery in the test's own run.
struct recorded_response {
    char id[DELIVERY_ID_SIZE];
    int64_t decisions; // the receiver's count when the response was given
    int64_t at;
    struct http_response response;
};

struct open_request {
    const struct sink_request *request;
    struct http_response response;
    int64_t due_at;
    bool announced; // whether the job has been woken for it
};

struct simulated_sink {
    struct sink base;
    struct simulated_receiver *receiver;
    struct simulated_sink *next;
    int shard, rows_version;
    bool business_ids;
    struct open_request *open; // in the order of submission
    size_t n_open, cap_open;
    struct arena outcomes;
};

static const struct http_response success = {.status = 200};

void response_script_add(struct response_script *s, const struct scripted_response *r)
{
    ARRAY_PUSH(s->items, s->n, s->cap, *r);
}

void response_script_deinit(struct response_script *s)
{
    heap_free(s->items);
    heap_free(s->history);
}

static bool is_replaying(const struct simulated_receiver *r)
{
    return r->config.script != NULL && r->config.script->replaying;
}

// --- choosing responses ---

static void take_from_script(struct simulated_receiver *r, struct open_request *q)
{
    struct response_script *s = r->config.script;

    for (size_t i = 0; s != NULL && i < s->n; i++)
        if (!s->items[i].used && bytes_eq_str(q->request->items[0]->sink, s->items[i].sink)) {
            s->items[i].used = true;
            q->response = s->items[i].response;
            q->due_at = add_saturated(q->due_at, s->items[i].after_ms);
            return;
        }
}

static void record(struct simulated_receiver *r, const struct open_request *q)
{
    struct response_script *s = r->config.script;
    bool is_bisected = q->request->n > 1 && q->response.status / 100 != 2;

    for (size_t i = 0; s != NULL && !s->replaying && !is_bisected && i < q->request->n; i++) {
        struct recorded_response x = {
            .decisions = r->decisions, .at = clock_wall_ms(r->clock), .response = q->response};

        memcpy(x.id, q->request->items[i]->id, sizeof x.id);
        ARRAY_PUSH(s->history, s->n_history, s->cap_history, x);
    }
}

// Finds the delivery's last response before the test's next t:retry or t:skip. Returns NULL if it
// had none by then, and sets *later if it had one afterwards.
static const struct recorded_response *last_response(const struct simulated_receiver *r,
                                                     const struct delivery *d, bool *later)
{
    const struct response_script *s = r->config.script;

    *later = false;
    for (size_t i = s->n_history; i-- > 0;) {
        if (strcmp(s->history[i].id, d->id) != 0)
            continue;
        if (s->history[i].decisions <= r->decisions)
            return &s->history[i];
        *later = true;
    }
    return NULL;
}

// Chooses a variation's response. Batches are grouped differently in each variation, so they are
// never held: a batch is rejected if one of its items was, and otherwise succeeds.
static void take_from_history(const struct simulated_receiver *r, struct open_request *q)
{
    q->response = success;
    q->due_at = 0;
    for (size_t i = 0; i < q->request->n; i++) {
        const struct delivery *d = q->request->items[i];
        bool later;
        const struct recorded_response *last = last_response(r, d, &later);
        enum outcome_kind kind =
            last != NULL ? http_outcome_kind(d, last->response.status) : OUTCOME_RETRY;

        if (kind == OUTCOME_REJECTED || (kind == OUTCOME_DONE && d->batch <= 1))
            q->response = last->response;
        if (d->batch <= 1 && (last != NULL || later))
            q->due_at = kind == OUTCOME_DONE || kind == OUTCOME_REJECTED ? last->at : NEVER;
    }
}

// --- the log ---

static struct bytes copy_bytes(struct arena *a, struct bytes b)
{
    return bytes_is_null(b) ? b : arena_copy(a, b);
}

static struct received *entry_for(struct simulated_receiver *r, const struct delivery *d)
{
    struct received *x = hashmap_get(&r->by_id, bytes_str(d->id));

    if (x != NULL)
        return x;
    x = arena_zalloc(&r->arena, sizeof *x);
    x->delivery = (struct delivery){.seq = d->seq,
                                    .sink = copy_bytes(&r->arena, d->sink),
                                    .key = copy_bytes(&r->arena, d->key),
                                    .target = copy_bytes(&r->arena, d->target),
                                    .options = copy_bytes(&r->arena, delivery_request_options(d)),
                                    .body = copy_bytes(&r->arena, d->body)};
    memcpy(x->delivery.id, d->id, sizeof d->id);
    (void)hashmap_put(&r->by_id, bytes_str(d->id), x);
    ARRAY_PUSH(r->log, r->n_log, r->cap_log, x);
    return x;
}

// --- the sink ---

static int submit(struct sink *base, const struct sink_request *request, struct err *e)
{
    struct simulated_sink *s = container_of(base, struct simulated_sink, base);
    struct simulated_receiver *r = s->receiver;
    struct open_request q = {request, success, .due_at = clock_wall_ms(r->clock)};

    (void)e;
    for (size_t i = 0; i < request->n; i++) {
        struct received *x = entry_for(r, request->items[i]);

        // A version may repeat its predecessor's change of a row, which is the same delivery.
        if (x->rows_version != s->rows_version)
            x->delivery.seq = request->items[i]->seq;
        x->rows_version = s->rows_version;
        if (x->attempts > 0 && !s->business_ids && r->shared == NULL &&
            (x->delivery.seq != request->items[i]->seq || x->shard != s->shard))
            r->shared = x;
        x->attempts++;
        x->status = 0;
        x->batch = request->n;
        x->is_checked = false;
        x->shard = s->shard;
    }
    if (!is_replaying(r))
        take_from_script(r, &q);
    ARRAY_PUSH(s->open, s->n_open, s->cap_open, q);
    return 0;
}

static bool is_due(const struct simulated_receiver *r, struct open_request *q)
{
    if (is_replaying(r))
        take_from_history(r, q);
    return q->due_at <= clock_wall_ms(r->clock);
}

static struct outcome respond(struct simulated_sink *s, const struct open_request *q)
{
    struct simulated_receiver *r = s->receiver;
    struct outcome o = http_outcome(q->request, &q->response, &s->outcomes);

    record(r, q);
    for (size_t i = 0; i < q->request->n; i++) {
        struct received *x = entry_for(r, q->request->items[i]);

        x->status = o.status;
        if (o.kind == OUTCOME_DONE && !x->accepted)
            x->applied = ++r->n_applied;
        x->accepted |= o.kind == OUTCOME_DONE;
    }
    // A dead letter that is retried gets only one attempt, so its response is never lost.
    if (o.kind == OUTCOME_DONE && q->request->items[0]->parked_id == 0 &&
        ++r->successes == r->config.lose)
        o = (struct outcome){q->request, OUTCOME_RETRY, .message = "--chaos has lost the response"};
    return o;
}

static size_t poll_outcomes(struct sink *base, struct outcome *out, size_t max)
{
    struct simulated_sink *s = container_of(base, struct simulated_sink, base);
    size_t n = 0, kept = 0;

    arena_reset(&s->outcomes);
    for (size_t i = 0; i < s->n_open; i++) {
        struct open_request *q = &s->open[i];

        if (n < max && is_due(s->receiver, q) && (q->announced || !s->receiver->config.reverses))
            out[n++] = respond(s, q);
        else
            s->open[kept++] = *q;
    }
    s->n_open = kept;
    return n;
}

static void close_sink(struct sink *base)
{
    struct simulated_sink *s = container_of(base, struct simulated_sink, base);
    struct simulated_sink **link = &s->receiver->sinks;

    while (*link != s)
        link = &(*link)->next;
    *link = s->next;
    heap_free(s->open);
    arena_deinit(&s->outcomes);
    heap_free(s);
}

struct sink *simulated_receiver_open(struct simulated_receiver *r, int shard, bool business_ids,
                                     int rows_version)
{
    static const struct sink_ops ops = {
        .submit = submit, .poll = poll_outcomes, .close = close_sink};
    // In a variation, a held request delays no other key, and a lost response moves no clock.
    static const int64_t at_once[] = {0};
    static const struct sink_settings replayed = {
        .concurrency = SINK_CONCURRENCY_MAX, .retry_ms = at_once, .n_retry = ARRAY_LEN(at_once)};
    struct simulated_sink *s = heap_alloc(sizeof *s);

    *s = (struct simulated_sink){.base = {&ops, is_replaying(r) ? &replayed : NULL},
                                 .receiver = r,
                                 .next = r->sinks,
                                 .shard = shard,
                                 .rows_version = rows_version,
                                 .business_ids = business_ids};
    r->sinks = s;
    return &s->base;
}

int simulated_receiver_check(const struct simulated_receiver *r, struct err *e)
{
    if (r->shared == NULL || r->config.script == NULL)
        return 0;

    const struct delivery *d = &r->shared->delivery;
    return err_set(e, LEAT_EINVAL,
                   "two deliveries to sink %.*s have the same id %s, so a receiver would discard "
                   "the second: add a field that tells them apart. Their body is %.*s",
                   BYTES_FMT(d->sink), d->id, BYTES_FMT(d->body));
}

bool simulated_receiver_wakes(struct simulated_receiver *r, int shard, int64_t *wait_ms)
{
    bool wakes = false;

    for (struct simulated_sink *s = r->sinks; s != NULL; s = s->next)
        for (size_t i = s->shard == shard ? s->n_open : 0; i-- > 0;) {
            struct open_request *q = &s->open[i];

            if (!is_due(r, q))
                *wait_ms = min_i64(*wait_ms, q->due_at - clock_wall_ms(r->clock));
            else if (!q->announced && !(wakes && r->config.reverses))
                wakes = q->announced = true;
        }
    return wakes;
}

void simulated_receiver_init(struct simulated_receiver *r, const struct receiver_config *c,
                             struct clock *clock)
{
    *r = (struct simulated_receiver){.config = *c, .clock = clock};
    hashmap_init(&r->by_id, 0);
}

void simulated_receiver_deinit(struct simulated_receiver *r)
{
    ASSERT(r->sinks == NULL);
    hashmap_deinit(&r->by_id);
    heap_free((void *)r->log);
    arena_deinit(&r->arena);
}
