// SPDX-License-Identifier: Apache-2.0
//
// The states of a leg:
//
//   unsent   any delay is over, and its shard is located          sent
//   unsent   the time to find an owner is up                      done, without a response
//   sent     the request reached no owner, and so had no effect   unsent
//   sent     a response or an error arrives                       done
//   sent     the client has left a cancellable scatter            sent, until its error arrives
//   sent     the time is up, or the server stops                  done, without a response
//
// The server's ticker retries unsent legs and enforces the deadline. A response may arrive after
// its call has ended, so the state is reference-counted and separate from the call.
#include "runtime/http/scatter.h"

#include <stdio.h>

#include "runtime/base/heap.h"
#include "runtime/base/http_escape.h"
#include "runtime/base/limits.h"
#include "runtime/http/forwarding.h"
#include "runtime/http/http_internal.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

enum leg_state { LEG_UNSENT, LEG_SENT, LEG_DONE };

struct leg {
    struct fanout *fanout;
    struct peer_call *sent; // the last call to a peer, or NULL; only fanout_step uses it
    enum leg_state state;
    bool unanswered;
    int status;
    struct buf response;
    char failure[160];
};

// A scatter in progress.
struct fanout {
    struct http_server *server;
    struct link link; // in http_server.scatters, under the server's lock
    atomic_int refs;
    atomic_bool is_abandoned;
    int64_t began_ms, timeout_ms;
    struct buf headers, caller;
    size_t n_legs, bytes_max;

    pthread_mutex_t lock; // guards the rest, and the legs
    // The legs that are not done, plus the threads that are using `call` and `scatter`. When it
    // reaches 0 the call continues, and those two must not be used again.
    size_t pending;
    struct http_call *call;
    struct scatter *scatter;
    size_t bytes;
    struct leg legs[];
};

static void fanout_release(struct fanout *f)
{
    if (--f->refs > 0)
        return;
    for (size_t i = 0; i < f->n_legs; i++)
        peer_call_release(f->legs[i].sent);
    buf_deinit(&f->headers);
    buf_deinit(&f->caller);
    pthread_mutex_destroy(&f->lock);
    heap_free(f);
}

static void gather(struct http_call *c, void *arg)
{
    struct fanout *f = arg;
    struct scatter *s = f->scatter;

    s->too_large = f->bytes > f->bytes_max;
    for (size_t i = 0; i < f->n_legs; i++) {
        const struct leg *leg = &f->legs[i];

        s->legs[i].status = leg->status;
        s->legs[i].unanswered = leg->unanswered;
        s->legs[i].response = buf_bytes(&leg->response);
        s->legs[i].failure = leg->status == 0 ? arena_strdup(&c->arena, leg->failure) : NULL;
    }
    s->gather(c, s);
    for (size_t i = 0; i < f->n_legs; i++)
        buf_deinit(&f->legs[i].response);
    fanout_release(f);
}

// Subtracts from `pending` and unlocks. Lets the call continue if nothing else is pending.
static void settle_and_unlock(struct fanout *f, size_t n)
{
    bool is_last = n > 0 && f->pending == n;

    f->pending -= n;
    pthread_mutex_unlock(&f->lock);
    if (is_last)
        http_call_continue(f->call, gather, f);
}

static void on_response(void *arg, int rc, struct peer_response *response, const struct err *e)
{
    struct leg *leg = arg;
    struct fanout *f = leg->fanout;
    bool had_no_effect = rc == 0 ? response->status == PEER_STATUS_NOT_OWNER : rc == LEAT_ECONNECT;

    pthread_mutex_lock(&f->lock);
    bool is_awaited = leg->state == LEG_SENT;
    if (is_awaited) {
        leg->state = had_no_effect ? LEG_UNSENT : LEG_DONE;
        leg->unanswered = rc != 0 && !had_no_effect;
        snprintf(leg->failure, sizeof leg->failure, "%s%.120s",
                 rc != 0 ? "does not respond: " : "has no owner", rc != 0 ? e->text : "");
    }
    if (is_awaited && rc == 0 && !had_no_effect) {
        leg->status = response->status;
        f->bytes += response->body.n;
        if (f->bytes <= f->bytes_max) {
            leg->response = response->body;
            response->body = BUF_EMPTY;
        }
    }
    settle_and_unlock(f, is_awaited && !had_no_effect);
    fanout_release(f);
}

static void send_leg(struct fanout *f, size_t i)
{
    static const struct peer_handler handler = {.done = on_response};
    const struct scatter_leg *to = &f->scatter->legs[i];
    char address[PEER_ADDRESS_SIZE] = "";
    enum http_place place = http_locate(f->server, to->job, to->shard, address);
    struct peer_request request = {.address = address,
                                   .verb = f->scatter->verb,
                                   .target = to->target,
                                   .headers = buf_bytes(&f->headers),
                                   .body = to->body,
                                   .caller = buf_bytes(&f->caller),
                                   .timeout_ms = f->timeout_ms};

    pthread_mutex_lock(&f->lock);
    bool sends = f->legs[i].state == LEG_UNSENT && place != HTTP_PLACE_NOWHERE;
    if (sends)
        f->legs[i].state = LEG_SENT;
    pthread_mutex_unlock(&f->lock);
    if (!sends)
        return;
    f->refs++;
    if (place == HTTP_PLACE_HERE) {
        http_call_local(f->server, &request, &handler, &f->legs[i], &f->is_abandoned);
        return;
    }
    peer_call_release(f->legs[i].sent);
    f->legs[i].sent = peer_call_start(http_peer_port(f->server), &request, &handler, &f->legs[i]);
}

static void cancel_if_abandoned(struct fanout *f)
{
    if (!f->scatter->is_cancellable || f->is_abandoned || !http_abandoned(f->call))
        return;
    f->is_abandoned = true;
    for (size_t i = 0; i < f->n_legs; i++)
        if (f->legs[i].sent != NULL)
            peer_call_cancel(f->legs[i].sent);
}

// Gives up the legs whose time has passed, and returns their number. Needs the lock.
static size_t expire_legs(struct fanout *f, bool stopping)
{
    int64_t age_ms = http_now_ms(f->server) - f->began_ms;
    size_t n = 0;

    for (struct leg *leg = f->legs; leg < f->legs + f->n_legs; leg++) {
        int64_t limit_ms = leg->state == LEG_SENT ? f->timeout_ms : SCATTER_TIMEOUT_MS;

        if (leg->state == LEG_DONE || (age_ms < limit_ms && !stopping))
            continue;
        if (stopping)
            snprintf(leg->failure, sizeof leg->failure, "was not awaited: the server is stopping");
        else if (leg->state == LEG_SENT)
            snprintf(leg->failure, sizeof leg->failure, "did not respond within %d ms",
                     (int)limit_ms);
        leg->unanswered = leg->state == LEG_SENT;
        leg->state = LEG_DONE;
        n++;
    }
    return n;
}

// Sends the unsent legs and gives up the overdue ones. Returns whether the call is still waiting.
static bool fanout_step(struct fanout *f, bool stopping)
{
    pthread_mutex_lock(&f->lock);
    bool waits = f->pending > 0;
    f->pending += waits;
    pthread_mutex_unlock(&f->lock);
    if (!waits)
        return false;
    bool is_due = http_now_ms(f->server) >= f->began_ms;
    for (size_t i = 0; i < f->n_legs && is_due && !stopping && !f->is_abandoned; i++)
        send_leg(f, i);
    if (!stopping)
        cancel_if_abandoned(f);
    pthread_mutex_lock(&f->lock);
    size_t settled = 1 + expire_legs(f, stopping);
    waits = f->pending > settled;
    settle_and_unlock(f, settled);
    return waits;
}

// Runs a step, and then passes the caller's reference to the ticker, or releases it.
static void fanout_advance(struct fanout *f)
{
    struct http_server *s = f->server;
    bool waits = fanout_step(f, s->stopping);

    pthread_mutex_lock(&s->lock);
    bool is_listed = waits && !s->stopping;
    if (is_listed)
        list_push(&s->scatters, &f->link);
    pthread_mutex_unlock(&s->lock);
    if (is_listed)
        return;
    (void)fanout_step(f, true);
    s->n_scatters--;
    fanout_release(f);
}

void scatters_tick(struct http_server *s)
{
    struct link due;

    list_init(&due);
    pthread_mutex_lock(&s->lock);
    while (!list_empty(&s->scatters)) {
        struct link *l = s->scatters.next;

        list_remove(l);
        list_push(&due, l);
    }
    pthread_mutex_unlock(&s->lock);
    for (struct link *l = due.next, *next; l != &due; l = next) {
        next = l->next;
        list_remove(l);
        fanout_advance(container_of(l, struct fanout, link));
    }
}

static struct fanout *fanout_new(struct http_call *c, struct scatter *s)
{
    struct fanout *f = heap_zalloc(sizeof *f + s->n_legs * sizeof *f->legs);

    f->server = c->server;
    f->refs = 2; // for `gather`, and for fanout_advance
    f->began_ms = http_now_ms(c->server) + s->delay_ms;
    f->timeout_ms = s->timeout_ms > 0 ? s->timeout_ms : SCATTER_TIMEOUT_MS;
    f->pending = f->n_legs = s->n_legs;
    f->bytes_max = s->bytes_max;
    f->call = c;
    f->scatter = s;
    pthread_mutex_init(&f->lock, NULL);
    peer_header_add(&f->headers, "Accept", s->accept != NULL ? s->accept : "application/json");
    if (c->min_position.n > 0) {
        peer_header_add(&f->headers, "Leat-Min-Position",
                        arena_printf(&c->arena, "%.*s", BYTES_FMT(c->min_position)));
        f->timeout_ms += MIN_POSITION_WAIT_MS;
    }
    http_caller_encode(c->caller, &f->caller);
    for (size_t i = 0; i < s->n_legs; i++)
        f->legs[i] = (struct leg){.fanout = f, .failure = "has no owner"};
    return f;
}

void http_scatter(struct http_call *c, struct scatter *s)
{
    struct http_server *server = c->server;

    ASSERT(s->n_legs > 0 && s->bytes_max > 0);
    if (!http_may_scatter(c)) {
        http_answer_problem(&c->answer, 503, NULL,
                            "the process that forwarded this request does not know that job %s has "
                            "shards: give all processes the same --shards",
                            s->legs[0].job);
    } else if (++server->n_scatters > HTTP_WAITS_MAX) {
        http_answer_problem(&c->answer, 503, NULL,
                            "%d requests are already waiting for shards: try again",
                            HTTP_WAITS_MAX);
        server->n_scatters--;
    } else if (!ticker_start(c)) {
        server->n_scatters--;
    } else {
        http_call_defer(c);
        fanout_advance(fanout_new(c, s));
    }
}

// --- for the handlers ---

static bool is_listed(struct bytes name, const char *const *names)
{
    for (; names != NULL && *names != NULL; names++)
        if (bytes_eq_str(name, *names))
            return true;
    return false;
}

static void put_param(struct buf *out, struct bytes name, struct bytes text)
{
    buf_append_byte(out, '&');
    http_escape(name, out);
    buf_append_byte(out, '=');
    http_escape(text, out);
}

const char *scatter_target(struct http_call *c, const char *job, int shard,
                           const char *const *except)
{
    static const char *const own[] = {"shard", "partial", NULL};
    const char *path = c->route != NULL ? c->path : c->query_path;
    struct route_match in_path = {.n = 0};
    struct buf out = BUF_EMPTY;

    while (*path == '/') {
        struct bytes segment = bytes_of(path + 1, strcspn(path + 1, "/"));

        buf_append_byte(&out, '/');
        http_escape(segment, &out);
        path += 1 + segment.n;
    }
    buf_printf(&out, "?shard=%d", shard);
    if (c->confirmed)
        buf_append_str(&out, "&confirmed=1");
    if (job != NULL)
        put_param(&out, BYTES_LIT("job"), bytes_str(job));
    if (c->route != NULL)
        (void)route_matches(c->route->path, c->path, &in_path);
    for (size_t i = in_path.n; i < c->n_args; i++)
        if (!is_listed(c->names[i], own) && !is_listed(c->names[i], except))
            put_param(&out, c->names[i], c->texts[i]);
    return arena_move_str(&c->arena, &out);
}

static const char *problem_field(struct http_call *c, const struct scatter_leg *leg,
                                 const char *name, const char *fallback)
{
    struct value problem;

    if (leg->response.n == 0 ||
        value_decode(FORMAT_JSON, leg->response, &c->arena, &problem, NULL) != 0)
        return fallback;
    return json_get_text(&problem, name, fallback, &c->arena);
}

const char *scatter_leg_error(struct http_call *c, const struct scatter_leg *leg)
{
    if (leg->status == 0)
        return leg->failure;
    if (leg->status / 100 == 2)
        return NULL;
    return arena_printf(&c->arena, "responds: %s", problem_field(c, leg, "error", "an error"));
}

bool scatter_leg_has_code(struct http_call *c, const struct scatter_leg *leg, const char *code)
{
    return leg->status >= 400 && strcmp(problem_field(c, leg, "code", ""), code) == 0;
}

bool scatter_respond_if_unknown(struct http_call *c, const struct scatter *s)
{
    for (size_t i = 0; i < s->n_legs && s->changes; i++) {
        const struct scatter_leg *leg = &s->legs[i];

        if (!leg->unanswered && !scatter_leg_has_code(c, leg, "outcome-unknown"))
            continue;
        http_answer_problem(&c->answer, 503, "outcome-unknown",
                            "the outcome is unknown, because shard %d of job %s %s; other shards "
                            "may have carried out their part: check the result before you repeat "
                            "the request",
                            leg->shard, leg->job, scatter_leg_error(c, leg));
        json_put_text(&c->answer.body, "job", leg->job);
        json_put_int(&c->answer.body, "shard", leg->shard);
        return true;
    }
    return false;
}

void scatter_leg_respond(struct http_call *c, const struct scatter_leg *leg)
{
    ASSERT(leg->status / 100 != 2);
    if (leg->status == 0)
        http_answer_problem(&c->answer, 503, "shard", "shard %d of job %s %s", leg->shard, leg->job,
                            leg->failure);
    else
        http_answer_problem(&c->answer, leg->status, problem_field(c, leg, "code", NULL),
                            "%s (shard %d of job %s)", problem_field(c, leg, "error", "an error"),
                            leg->shard, leg->job);
    json_put_text(&c->answer.body, "job", leg->job);
    json_put_int(&c->answer.body, "shard", leg->shard);
}
