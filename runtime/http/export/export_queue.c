// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/export/export_queue.h"

#include "runtime/base/lock_assertions.h"
#include "runtime/http/http_internal.h"
#include "runtime/http/shard_routing.h"

// Limit EXPORTS_MAX (Queries, count): Exports that run or wait. Two run at a time. More get status
// 503.
// Limit PRINCIPAL_EXPORTS_MAX (Queries, count): Exports of one user or token that run or wait,
// except for the administrator. One runs at a time. More get status 503.
enum { EXPORTS_MAX = 64, PRINCIPAL_EXPORTS_MAX = 16 };

// Counts the exports that take turns with `r`, and finds the oldest.
static int count_rivals(const struct request *r, struct request **oldest)
{
    struct http_server *s = r->call.server;
    int n = 0;

    ASSERT_LOCKED(&s->lock);
    *oldest = NULL;
    for (struct link *l = s->exports.next; r->export_turn != TURN_NONE && l != &s->exports;
         l = l->next) {
        struct request *other = container_of(l, struct request, in_exports);

        if (other->export_turn == r->export_turn &&
            strcmp(other->caller.principal.name, r->caller.principal.name) == 0 && n++ == 0)
            *oldest = other;
    }
    return n;
}

void export_queue_enter(struct http_call *c)
{
    struct request *r = request_of(c), *oldest;
    struct http_server *s = c->server;

    // A merge waits for its parts, so those must not wait for the merge.
    r->export_turn = c->caller->open || c->caller->kind == CALLER_ADMIN ? TURN_NONE
                     : shard_route_wants_part(c)                        ? TURN_OF_PARTS
                                                                        : TURN_OF_RESULTS;
    pthread_mutex_lock(&s->lock);
    bool has_its_share =
        count_rivals(r, &oldest) >= PRINCIPAL_EXPORTS_MAX && r->export_turn == TURN_OF_RESULTS;
    r->is_export = !has_its_share && s->n_exports < EXPORTS_MAX;
    if (r->is_export) {
        http_call_defer(c);
        list_push(&s->exports, &r->in_exports);
        s->n_exports++;
    }
    pthread_mutex_unlock(&s->lock);
    if (!r->is_export) {
        http_answer_problem(&c->answer, 503, NULL, "%s already has %d exports: try again",
                            has_its_share ? c->caller->principal.name : "the server",
                            has_its_share ? PRINCIPAL_EXPORTS_MAX : EXPORTS_MAX);
        http_answer_header(&c->answer, "Retry-After", "5");
    } else if (oldest == NULL) {
        http_call_continue(c, NULL, NULL);
    }
}

void export_queue_leave(struct http_call *c)
{
    struct request *r = request_of(c), *next;
    struct http_server *s = c->server;

    if (!r->is_export)
        return;
    r->is_export = false;
    pthread_mutex_lock(&s->lock);
    list_remove(&r->in_exports);
    s->n_exports--;
    (void)count_rivals(r, &next);
    pthread_mutex_unlock(&s->lock);
    if (next != NULL)
        http_call_continue(&next->call, NULL, NULL);
}
