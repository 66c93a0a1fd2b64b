// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/login/cluster_sessions.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/http/http_internal.h"

struct renewal {
    struct thread_pool_task task;
    struct http_server *server;
    uint64_t id;
};

void cluster_sessions_start(struct http_server *s, const struct session_store *store)
{
    ASSERT(s->listeners[0].daemon == NULL && s->config.authorizer != NULL);
    s->session_store = *store;
}

static int64_t wall_ms(const struct http_server *s)
{
    return clock_wall_ms(s->config.clock);
}

static int commit(struct http_server *s, struct shared_change *change, struct err *e)
{
    change->now_ms = wall_ms(s);
    return s->session_store.commit(s->session_store.arg, change, e);
}

static int find(struct http_server *s, const char *secret, enum shared_state state,
                struct shared_session *out)
{
    if (s->session_store.commit == NULL)
        return LEAT_ENOTFOUND;
    return shared_session_find(s->config.authorizer, secret, state, wall_ms(s), out);
}

// A failure needs no handling, since the session's next request starts another renewal.
static void renew(struct thread_pool_task *t)
{
    struct renewal *r = container_of(t, struct renewal, task);
    struct err e = {0};

    if (!r->server->stopping &&
        commit(r->server, &(struct shared_change){.event = SHARED_RENEW, .id = r->id}, &e) != 0)
        trace(TRACE_DEBUG, "http", "a console session was not renewed: %s", e.text);
    r->server->is_renewing = false;
    heap_free(r);
}

int cluster_sessions_find(struct http_server *s, const char *cookie, struct http_caller *caller,
                          char token[SECRET_SIZE])
{
    static const enum caller_kind kinds[] = {
        [SHARED_ADMIN] = CALLER_ADMIN, [SHARED_TOKEN] = CALLER_TOKEN, [SHARED_USER] = CALLER_USER};
    struct shared_session session;
    int rc = find(s, cookie, SHARED_OPEN, &session);

    if (rc != 0)
        return rc;
    if (!shared_login_resolve(&session.login, s->config.authorizer, wall_ms(s), &caller->principal,
                              &caller->token))
        return LEAT_ENOTFOUND;
    caller->server = s;
    caller->kind = kinds[session.login.kind];
    caller->session = session.id;
    memcpy(token, session.token, SECRET_SIZE);
    if (shared_session_is_due(&session, wall_ms(s)) && !atomic_exchange(&s->is_renewing, true)) {
        struct renewal *r = heap_alloc(sizeof *r);

        *r = (struct renewal){{.run = renew}, s, session.id};
        thread_pool_submit(&s->workers[WORKERS_ROUTES], &r->task);
    }
    return 0;
}

bool cluster_sessions_offer(struct http_server *s, const struct http_caller *caller,
                            struct shared_change *out)
{
    enum shared_login_kind kind = caller->kind == CALLER_ADMIN   ? SHARED_ADMIN
                                  : caller->kind == CALLER_TOKEN ? SHARED_TOKEN
                                                                 : SHARED_USER;
    char leader[PEER_ADDRESS_SIZE];
    struct err e = {0};

    ASSERT(caller_has_logged_in(caller));
    *out = (struct shared_change){.event = SHARED_OFFER};
    if (s->session_store.commit == NULL || feature_level() < LEVEL_OF(SHARED_SESSION) ||
        fail_switch("sessions_stay_local") ||
        !shared_login_init(&out->login, s->config.authorizer, kind, &caller->principal,
                           &caller->token))
        return false;
    if (http_locate(s, NULL, 0, leader) == HTTP_PLACE_NOWHERE)
        err_set(&e, LEAT_EFENCED, "the cluster has no leader");
    else if (commit(s, out, &e) == 0)
        return true;
    if (e.code != LEAT_ELIMIT)
        warn_server(CODE("operation-failed"), "http",
                    "a console session of %s is valid on this node only: %s",
                    caller->principal.name, e.text);
    return false;
}

int cluster_sessions_redeem(struct http_server *s, const char *code, const char *cookie,
                            struct shared_change *out, struct err *e)
{
    struct shared_session offer;
    int rc = find(s, code, SHARED_OFFERED, &offer); // a stranger must not occupy the metadata queue

    *out = (struct shared_change){.event = SHARED_REDEEM, .code = code, .cookie = cookie};
    return rc != 0 ? rc : commit(s, out, e);
}

int cluster_sessions_close(struct http_server *s, uint64_t id, struct err *e)
{
    return commit(s, &(struct shared_change){.event = SHARED_CLOSE, .id = id}, e);
}
