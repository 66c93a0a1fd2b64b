// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/confirmed_responses.h"

#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/db/commit_gate.h"
#include "runtime/http/http_internal.h"

struct held_ticket {
    struct commit_gate *gate;
    int64_t ticket;
    struct commit_gate_watcher watcher; // registered while the response is held
};

static bool is_action(const struct http_call *c)
{
    return c->route != NULL && c->route->scope == SCOPE_ADMIN && !call_is_read(c);
}

void http_call_uses_job(struct http_call *c, const struct http_job *j)
{
    struct held_response *h = &request_of(c)->held;

    if (j->gate == NULL ||
        !(c->confirmed || is_action(c) || (c->route != NULL && c->route->confirmed)))
        return;
    for (size_t i = 0; i < h->n; i++)
        if (h->tickets[i].gate == j->gate)
            return;
    struct held_ticket t = {.gate = commit_gate_retain(j->gate)};
    ARRAY_PUSH(h->tickets, h->n, h->cap, t);
}

bool http_call_take_confirmed(struct http_call *c, const struct plan_query *q)
{
    struct bytes text = call_take_arg(c, q, "confirmed");

    if (bytes_is_null(text))
        return true;
    c->confirmed = text.n == 0 || bytes_eq_str(text, "1") || bytes_eq_str(text, "true");
    if (!c->confirmed && !bytes_eq_str(text, "0") && !bytes_eq_str(text, "false"))
        http_answer_problem(&c->answer, 400, "parameter", "confirmed must be 1 or 0, not \"%.*s\"",
                            BYTES_FMT(text));
    else if (c->confirmed && c->format == HTTP_EVENTS)
        http_answer_problem(&c->answer, 400, "parameter",
                            "a stream follows unconfirmed commits too: omit `confirmed`");
    return !c->answer.problem;
}

// Returns like commit_gate_check, for all tickets together.
static int check_tickets(const struct held_response *h, struct err *e)
{
    int outcome = 0;

    for (size_t i = 0; i < h->n && outcome != LEAT_EFENCED; i++) {
        int rc = commit_gate_check(h->tickets[i].gate, h->tickets[i].ticket, e);

        outcome = rc != 0 ? rc : outcome;
    }
    return outcome;
}

static void held_response_clear(struct request *r)
{
    struct held_response *h = &r->held;

    for (size_t i = 0; i < h->n; i++) {
        if (h->until_ms != 0)
            commit_gate_unwatch(h->tickets[i].gate, &h->tickets[i].watcher);
        commit_gate_release(h->tickets[i].gate);
    }
    heap_free(h->tickets);
    *h = (struct held_response){0};
}

// Replaces the response, and ends the wait.
static void refuse(struct request *r, const char *why)
{
    struct http_call *c = &r->call;

    buf_clear(&c->answer.headers);
    c->answer.tagged = false;
    if (is_action(c))
        http_answer_problem(&c->answer, 503, "outcome-unknown",
                            "the action was not confirmed as replicated, and may or may not take "
                            "effect (%s): check the job, and then repeat the request",
                            why);
    else
        http_answer_problem(&c->answer, 503, "not-confirmed",
                            "the result was not confirmed as replicated (%s): try again", why);
    held_response_clear(r);
}

// Takes no lock, since it runs under the gate's. A missed signal costs one tick.
static void wake_ticker(void *server)
{
    pthread_cond_signal(&((struct http_server *)server)->tick);
}

bool held_response_begin(struct request *r)
{
    struct held_response *h = &r->held;
    struct http_call *c = &r->call;

    if (h->n == 0)
        return false;
    for (size_t i = 0; i < h->n; i++)
        h->tickets[i].ticket = commit_gate_ticket(h->tickets[i].gate);
    if (r->awaited != NULL || (r->stream != NULL && !r->is_export) || c->answer.status >= 500 ||
        check_tickets(h, NULL) == 0) {
        held_response_clear(r);
        return false;
    }
    c->server->n_waits += !r->counted;
    r->counted = true;
    if (c->server->n_waits > HTTP_WAITS_MAX || !ticker_start(c)) {
        refuse(r, "the server cannot hold more requests");
        return false;
    }
    h->until_ms = http_now_ms(c->server) + MIN_POSITION_WAIT_MS;
    for (struct held_ticket *t = h->tickets; t < h->tickets + h->n; t++) {
        t->watcher = (struct commit_gate_watcher){.changed = wake_ticker, .arg = c->server};
        commit_gate_watch(t->gate, &t->watcher);
    }
    return true;
}

bool held_response_is_due(const struct request *r)
{
    const struct http_server *s = r->call.server;

    return s->stopping || http_now_ms(s) >= r->held.until_ms ||
           check_tickets(&r->held, NULL) != LEAT_EAGAIN;
}

bool held_response_end(struct request *r)
{
    struct err e = {0};

    if (!held_response_is_due(r))
        return false;
    int rc = check_tickets(&r->held, &e);
    if (rc == 0)
        held_response_clear(r);
    else if (rc == LEAT_EFENCED)
        refuse(r, e.text);
    else
        refuse(r, r->call.server->stopping ? "the server is stopping"
                                           : "replication is delayed, see `leat status`");
    return true;
}
