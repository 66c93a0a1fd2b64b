// SPDX-License-Identifier: Apache-2.0
//
// Basic authentication with a password that is not cached. PBKDF2 takes milliseconds, so the
// connection is suspended after its headers, and a worker checks the password. Delays take no
// thread.
//
//   state      event                                   next state
//   (new)      the address is throttled                delayed
//              otherwise                               checking
//   delayed    the delay has passed                    checking, or done if it has been checked
//   checking   the throttle imposes a first delay      delayed
//              otherwise                               done
//   any        the server stops                        done, with 503
//
// `done` resumes the connection, and the polling thread continues with the permission check. The
// number of logins in progress is limited, in all and for each address.
//
// A request also waits here, delayed again and again, while its console session or login code may
// be on its way from another node. After SESSION_WAIT_MS it gets 503. A JWT waits in the same
// way for the identity provider's keys, and jwt_verify limits that time.
#include "runtime/auth/authorizer.h"
#include "runtime/auth/login_throttle.h"
#include "runtime/auth/password_check.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/http/credential_header.h"
#include "runtime/http/http_internal.h"

// Limit LOGINS_MAX (Security, count): Passwords of HTTP requests that are being checked or delayed,
// of which 64 may come from one address. More give status 503.
enum { LOGINS_MAX = 256, LOGINS_PER_ADDRESS_MAX = 64, SESSION_WAIT_MS = 2000 };

#define NOT_ARRIVED "this node has not received the console session yet: try again"

static void audit_failure(struct request *r, struct bytes user)
{
    struct authorizer *users = r->call.server->config.authorizer;
    struct scram_credential credential;
    struct principal claimed;
    bool exists = (authorizer_find_credential(users, user, SCRAM_SHA_256, &credential) ||
                   authorizer_find_credential(users, user, SCRAM_SHA_512, &credential)) &&
                  principal_init_user(&claimed, users, user, NULL);

    audit_login_failed(r, "Basic", exists ? claimed.name : NULL);
}

// Checks the password, and returns the milliseconds by which the response must be delayed.
static int64_t check_password(struct request *r)
{
    const struct http_config *config = &r->call.server->config;
    struct credential_header h;

    credential_header_parse(http_header(&r->call, "Authorization"), &h);
    ASSERT(h.scheme == CREDENTIAL_BASIC);
    struct password_login login = {h.user, h.secret, r->address};
    bool correct = password_is_cached(config->passwords, &login, &r->caller.principal) ||
                   password_verify(config->passwords, &login, &r->caller.principal);

    r->caller.kind = correct ? CALLER_USER : CALLER_NOBODY;
    if (!correct) {
        r->login_error = "the user name or the password is wrong";
        audit_failure(r, h.user);
    }
    credential_header_wipe(&h);
    r->login.checked = true;
    return login_throttle_record(config->throttle, r->address, correct);
}

// Leaves the request to the timer thread. Returns false if the server is stopping.
static bool delay(struct request *r, int64_t ms)
{
    struct http_server *s = r->call.server;

    pthread_mutex_lock(&s->lock);
    bool stopping = s->stopping;
    r->login.delayed = true;
    r->login.due_ms = stopping ? 0 : http_now_ms(s) + ms;
    pthread_mutex_unlock(&s->lock);
    return !stopping;
}

// Removes the request from the logins in progress.
static void dismiss(struct request *r)
{
    struct http_server *s = r->call.server;

    pthread_mutex_lock(&s->lock);
    list_remove(&r->login.link);
    s->n_logins--;
    pthread_mutex_unlock(&s->lock);
}

// Responds with 503, which does not reveal whether the password is correct.
static void give_up(struct request *r, const char *message)
{
    r->caller.kind = CALLER_NOBODY;
    r->login.given_up = true;
    http_answer_problem(&r->call.answer, 503, NULL, "%s", message);
}

static bool may_await_session(const struct request *r)
{
    return http_now_ms(r->call.server) < r->began_ns / 1000000 + SESSION_WAIT_MS;
}

static void login_run(struct thread_pool_task *t)
{
    struct request *r = container_of(t, struct request, login.task);
    struct http_server *s = r->call.server;

    ASSERT(r->state == REQUEST_SUSPENDED && r->login.due_ms == 0);
    if (!s->stopping && r->login.awaits_keys) {
        r->login.awaits_keys = false;
        if (!authenticate(r) && delay(r, 1))
            return;
    } else if (!s->stopping && r->login.awaits_session) {
        bool is_decided = authenticate(r);

        if (!is_decided && may_await_session(r) && delay(r, 1))
            return;
        if (!is_decided)
            give_up(r, NOT_ARRIVED);
    } else if (!s->stopping && !r->login.checked) {
        bool throttled = !r->login.delayed && login_is_throttled(s->config.throttle, r->address);
        int64_t ms = throttled ? LOGIN_THROTTLED_DELAY_MS : check_password(r);

        if (ms > 0 && !r->login.delayed && delay(r, ms))
            return;
    }
    if (s->stopping)
        give_up(r, "the server is stopping: try again");
    dismiss(r);
    r->state = REQUEST_AUTHENTICATED;
    request_resume(r);
}

void password_logins_wake(struct http_server *s)
{
    ASSERT_LOCKED(&s->lock);
    for (struct link *l = s->logins.next; l != &s->logins; l = l->next) {
        struct request *r = container_of(l, struct request, login.link);

        if (r->login.due_ms != 0 && (s->stopping || http_now_ms(s) >= r->login.due_ms)) {
            r->login.due_ms = 0;
            thread_pool_submit(&s->workers[WORKERS_LOGINS], &r->login.task);
        }
    }
}

// Adds the request to the logins in progress, unless there are too many.
static bool admit(struct request *r)
{
    struct http_server *s = r->call.server;
    int n_of_address = 0;

    pthread_mutex_lock(&s->lock);
    for (struct link *l = s->logins.next; l != &s->logins; l = l->next)
        n_of_address +=
            strcmp(container_of(l, struct request, login.link)->address, r->address) == 0;
    bool admitted = s->n_logins < LOGINS_MAX && n_of_address < LOGINS_PER_ADDRESS_MAX;
    if (admitted) {
        list_push(&s->logins, &r->login.link);
        s->n_logins++;
    }
    pthread_mutex_unlock(&s->lock);
    return admitted;
}

bool password_login_begin(struct request *r)
{
    struct http_server *s = r->call.server;

    if (!admit(r)) {
        // This counts as a failure, since it reveals that the password is not the cached one.
        if (!r->login.awaits_session && !r->login.awaits_keys)
            (void)login_throttle_record(s->config.throttle, r->address, false);
        give_up(r, r->login.awaits_keys
                       ? "the identity provider's keys are being fetched: try again"
                   : r->login.awaits_session
                       ? NOT_ARRIVED
                       : "too many passwords are being checked at once: try again");
        return false;
    }
    if (ticker_start(&r->call) && http_call_suspend(&r->call)) {
        r->login.task.run = login_run;
        thread_pool_submit(&s->workers[WORKERS_LOGINS], &r->login.task);
        return true;
    }
    give_up(r, "the password cannot be checked at the moment: try again");
    dismiss(r);
    return false;
}

static void handle_anew(struct thread_pool_task *t)
{
    struct request *r = container_of(t, struct request, login.task);

    dismiss(r);
    http_call_continue(&r->call, NULL, NULL);
}

void login_await_code(struct request *r)
{
    if (!may_await_session(r) || !admit(r)) {
        http_answer_problem(&r->call.answer, 503, NULL, NOT_ARRIVED);
    } else if (!ticker_start(&r->call)) {
        dismiss(r);
    } else {
        r->login.task.run = handle_anew;
        http_call_defer(&r->call);
        if (!delay(r, 1))
            handle_anew(&r->login.task);
    }
}
