// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/login/end_users.h"

#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/http/http_internal.h"
#include "runtime/http/shard_routing.h"
#include "runtime/plan/access/plan_access.h"

// The requests and streams of one user. It is well below the server's limits on those that wait.
// Limit END_USER_REQUESTS_MAX (Security, count): Requests and live queries of one end user with a
// JWT on one server. More give status 429 with the code `quota`.
enum { END_USER_REQUESTS_MAX = 64 };

void end_user_refuse(struct http_call *c)
{
    audit_denied(c, "allow", NULL, BYTES_NULL);
    http_answer_problem(&c->answer, 403, "permission",
                        "an end user may use only the queries and commands that have allow = "
                        "\"users\", and there is none at this path");
}

void end_user_failed(struct http_call *c, const struct err *e)
{
    bool is_denied = e->tag == ERR_TAG_DENIED;

    http_answer_problem(&c->answer, is_denied ? 403 : 400, is_denied ? "permission" : "parameter",
                        "%s", e->text);
}

void end_user_redact(struct err *e)
{
    static const int harmless[] = {LEAT_EINVAL,  LEAT_ETIMEDOUT, LEAT_ETOOBIG, LEAT_ENOTFOUND,
                                   LEAT_ECLOSED, LEAT_ESTOPPED,  LEAT_EAGAIN};
    bool is_harmless = false;

    for (size_t i = 0; i < ARRAY_LEN(harmless); i++)
        is_harmless = is_harmless || e->code == harmless[i];
    if (!is_harmless || e->tag == ERR_TAG_INVALID_JSON)
        (void)err_set_tagged(e, e->code, (enum err_tag)e->tag,
                             "the query has failed; `leat query` shows the reason");
}

// --- parameters ---

// Checks a parameter of a request for a shard's part. The process that merges the parts has filled
// it, and uses it in the merge, so its version of the query must have chosen the same claim.
static bool check_part_param(struct http_call *c, struct bytes given, struct bytes text)
{
    if (bytes_is_null(given) != bytes_is_null(text) || !bytes_eq(given, text))
        http_answer_problem(&c->answer, 503, "shard", "the query is being changed: try again");
    return !c->answer.problem;
}

static bool add_claim_param(struct http_call *c, const struct claim_param *p)
{
    struct bytes given = call_find_arg(c, (const char *)p->name.p);

    if (shard_route_wants_part(c))
        return check_part_param(c, given, p->text);
    if (!bytes_is_null(given) && fail_switch("end_user_chooses_claims"))
        return true;
    if (!bytes_is_null(given)) {
        http_answer_problem(&c->answer, 400, "parameter", CLAIM_GIVEN_FORMAT, BYTES_FMT(p->name));
    } else if (c->n_args == HTTP_ARGS_MAX) {
        http_answer_problem(&c->answer, 400, "parameter", "the request has too many parameters");
    } else if (!bytes_is_null(p->text)) {
        c->names[c->n_args] = p->name;
        c->texts[c->n_args++] = p->text;
        c->n_claims++;
    }
    return !c->answer.problem;
}

// A merge of fewer shards may return rows that it hides from the whole result, as with `limit` or
// `not exists`.
static bool omits_shards(const struct http_call *c, const struct plan_query *q)
{
    return q->merge != NULL && c->n_shards > 1 && !shard_route_wants_part(c) &&
           !(bytes_is_null(call_find_arg(c, "shard")) &&
             bytes_is_null(call_find_arg(c, "partial")));
}

bool end_user_bind_query(struct http_call *c, const struct plan_query *q)
{
    struct claim_param *params;
    struct err e = {0};

    if (c->caller->kind != CALLER_END_USER)
        return true;
    c->n_args -= c->n_claims;
    c->n_claims = 0;
    c->uses_claims = value_count(&q->access.claims) > 0;
    if (q->access.allow == NULL) {
        end_user_refuse(c);
        return false;
    }
    if (omits_shards(c, q)) {
        http_answer_problem(&c->answer, 403, "permission",
                            "an end user gets the merge of all shards: omit shard and partial");
        return false;
    }
    if (query_claim_params(q, &c->caller->claims, &c->arena, &params, &e) != 0) {
        end_user_failed(c, &e);
        return false;
    }
    for (size_t i = 0, n = value_count(&q->access.claims); i < n; i++)
        if (!add_claim_param(c, &params[i]))
            return false;
    return true;
}

// --- the limit of requests ---

bool end_user_admit(struct http_call *c)
{
    struct request *r = request_of(c);
    struct http_server *s = c->server;
    struct bytes user = bytes_str(c->caller->principal.name);

    if (c->caller->kind != CALLER_END_USER || r->origin != NULL)
        return true;
    ASSERT(r->n_of_user == NULL);
    pthread_mutex_lock(&s->lock);
    int *n = hashmap_get(&s->end_users, user);
    if (n == NULL) {
        n = heap_zalloc(sizeof *n);
        hashmap_put(&s->end_users, user, n);
    }
    if (*n < END_USER_REQUESTS_MAX) {
        ++*n;
        r->n_of_user = n;
    }
    pthread_mutex_unlock(&s->lock);
    if (r->n_of_user != NULL)
        return true;
    http_answer_problem(&c->answer, 429, NULL,
                        "this user already has %d requests and live queries: close some",
                        END_USER_REQUESTS_MAX);
    http_answer_header(&c->answer, "Retry-After", "1");
    return false;
}

void end_user_leave(struct http_call *c)
{
    struct request *r = request_of(c);
    struct http_server *s = c->server;

    if (r->n_of_user == NULL)
        return;
    pthread_mutex_lock(&s->lock);
    if (--*r->n_of_user == 0)
        heap_free(hashmap_remove(&s->end_users, bytes_str(r->caller.principal.name)));
    pthread_mutex_unlock(&s->lock);
    r->n_of_user = NULL;
}
