// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/lease_check.h"

#include "runtime/broker/core.h"
#include "runtime/broker/request_wait.h"
#include "runtime/broker/session.h"
#include "runtime/io/lease.h"

enum { RETRY_MS = 20 };

bool lease_admits(struct request *r)
{
    const struct lease *lease = r->broker->config.lease;
    const struct session *s = r->session;

    if (lease_is_held(lease) || s->conn == NULL) { // in-process callers have checked it
        return true;
    }
    if (lease_is_expired(lease)) {
        request_abort(r);
        return false;
    }
    if (r->api->overlaps) { // later batches must not overtake this one
        if (!s->pumping && s->stalled != r) {
            return true; // it was admitted before, and they have begun
        }
        request_stall(r);
    }
    request_retry_by(r, broker_now(r->broker) + RETRY_MS);
    return false;
}

void lease_close_sessions(struct broker *b)
{
    if (!lease_is_expired(b->config.lease)) {
        return;
    }
    for (struct link *i = b->sessions.next; i != &b->sessions; i = i->next) {
        struct session *s = container_of(i, struct session, link);

        if (s->conn != NULL && !s->closing) {
            s->closing = true;
            conn_close(s->conn);
        }
    }
}
