// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/password_queue.h"

#include "runtime/broker/request_wait.h"

struct check {
    struct link link;
    struct password_queue *queue;
    struct request *request;
    struct password_login login;
    password_checked *done;
    bool throttled, verified;
    struct principal user;
};

void password_queue_init(struct password_queue *q, struct authorizer *users, struct clock *clock)
{
    *q = (struct password_queue){.checker = password_checker_new(users, clock),
                                 .throttle = login_throttle_new(clock)};
    list_init(&q->waiting);
    list_init(&q->throttled);
}

void password_queue_deinit(struct password_queue *q)
{
    ASSERT(q->n_running == 0 && list_empty(&q->waiting) && list_empty(&q->throttled));
    password_checker_free(q->checker);
    login_throttle_free(q->throttle);
}

// Takes the next check that may start, or returns NULL. Addresses are classified only now, because
// a burst of guesses is queued before its first failure is known.
static struct check *take_next(struct password_queue *q)
{
    while (!list_empty(&q->waiting)) {
        struct check *c = container_of(list_pop(&q->waiting), struct check, link);

        c->throttled = login_is_throttled(q->throttle, c->login.host);
        if (!c->throttled)
            return c;
        list_push(&q->throttled, &c->link);
    }
    if (q->throttled_running || list_empty(&q->throttled))
        return NULL;
    q->throttled_running = true;
    return container_of(list_pop(&q->throttled), struct check, link);
}

static void verify_on_worker(struct request *r)
{
    struct check *c = r->op;

    c->verified = password_verify(c->queue->checker, &c->login, &c->user);
}

static void start_checks(struct password_queue *q);

static void on_verified(struct request *r)
{
    struct check *c = r->op;

    c->queue->n_running--;
    if (c->throttled)
        c->queue->throttled_running = false;
    if (!r->broker->stopping) // otherwise the waiting requests are about to be dropped
        start_checks(c->queue);
    r->drop = NULL;
    c->done(r, c->verified ? &c->user : NULL);
}

static void start_checks(struct password_queue *q)
{
    while (q->n_running < PASSWORD_CHECKS_MAX) {
        struct check *c = take_next(q);

        if (c == NULL)
            return;
        q->n_running++;
        request_offload(c->request, verify_on_worker, on_verified);
    }
}

// An abandoned check counts as a failure: the client has seen that its guess is not cached.
static void leave_queue(struct request *r)
{
    struct check *c = r->op;

    (void)login_throttle_record(c->queue->throttle, c->login.host, false);
    list_remove(&c->link);
}

void password_queue_submit(struct password_queue *q, struct request *r,
                           const struct password_login *login, password_checked *done)
{
    struct check *c = arena_alloc(&r->arena, sizeof *c);

    *c = (struct check){.queue = q, .request = r, .login = *login, .done = done};
    if (password_is_cached(q->checker, login, &c->user)) {
        done(r, &c->user);
        return;
    }
    r->op = c;
    r->drop = leave_queue;
    list_push(&q->waiting, &c->link);
    start_checks(q);
}
