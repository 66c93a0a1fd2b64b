// SPDX-License-Identifier: Apache-2.0
//
// A two-level priority queue for the password checks of SASL PLAIN, which run on worker threads.
//
// At most PASSWORD_CHECKS_MAX run at once. Those of throttled addresses (login_throttle.h) come
// last and run one at a time, so guessing takes one core at most and delays no other client. A
// check leaves the queue when its connection closes, so the connection limit bounds the queue.
#ifndef LEAT_BROKER_PASSWORD_QUEUE_H
#define LEAT_BROKER_PASSWORD_QUEUE_H

#include "runtime/auth/login_throttle.h"
#include "runtime/auth/password_check.h"
#include "runtime/broker/session.h"

struct password_queue {
    struct password_checker *checker;
    struct login_throttle *throttle;
    struct link waiting, throttled; // checks that have not started
    int n_running;
    bool throttled_running; // whether one of the running checks is from a throttled address
};

// Receives the result on the loop. `user` is NULL if the password is wrong.
typedef void password_checked(struct request *r, const struct principal *user);

void password_queue_init(struct password_queue *q, struct authorizer *users, struct clock *clock);
void password_queue_deinit(struct password_queue *q);
// Checks a password for the request, whose `op` and `drop` it uses until it calls `done`. For a
// cached password that call comes at once. The strings of `login` must live as long as the request.
void password_queue_submit(struct password_queue *q, struct request *r,
                           const struct password_login *login, password_checked *done);

#endif
