// SPDX-License-Identifier: Apache-2.0
#include "runtime/cluster/membership.h"

#include <stdio.h>

#include "runtime/base/clock.h"
#include "runtime/base/cond_timed_wait.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/trace.h"
#include "runtime/cluster/membership_internal.h"

enum {
    ANNOUNCE_MS = 50,    // the interval of hellos while the leader lacks this node's record
    LEADERLESS_MS = 500, // their interval without a leader, by which a removed node finds out
    RETRY_STORE_MS = 5000,
    REQUEST_MS = 10 * 1000,
    // A running node also counts its incarnation up, which exposes a snapshot of its machine.
    RENEW_MS = 10 * 60 * 1000,
};

// --- the file `node` ---

int membership_store(struct membership *m, const struct node_file *f, struct err *e)
{
    int rc = node_file_store(m->config.data_dir, f, e);
    int64_t now = clock_mono_ms(clock_system());

    pthread_mutex_lock(&m->lock);
    if (rc == 0) {
        m->own.file = *f;
        m->own.record.id = f->id;
        m->own.record.starts = f->starts;
        m->own.record.process = f->process;
        m->stored_ms = now;
    } else {
        m->retry_ms = now + RETRY_STORE_MS;
    }
    pthread_mutex_unlock(&m->lock);
    return rc;
}

int membership_check_failure(struct membership *m, struct err *e)
{
    pthread_mutex_lock(&m->lock);
    struct err failure = m->failure;
    struct node_file f = m->own.file;
    bool must_store = m->is_expelled && !f.is_refused;
    m->is_expelled = false;
    pthread_mutex_unlock(&m->lock);

    f.is_refused = true;
    if (must_store && membership_store(m, &f, e) != 0) {
        warn_server(CODE("operation-failed"), "nodes", "%s", e->text);
    }
    return failure.code == 0 ? 0 : err_set(e, failure.code, "%s", failure.text);
}

// Returns whether the file must be replaced by `f`.
static bool next_file(const struct membership *m, int64_t now, struct node_file *f)
{
    int64_t renew_ms = fail_switch("renew_incarnation_often") ? LEADERLESS_MS : RENEW_MS;

    *f = m->own.file;
    if (now < m->retry_ms || !membership_is_recorded(&m->state, &m->own.record)) {
        return false;
    }
    if (!f->is_recorded) {
        f->is_recorded = f->has_log = true;
        return true;
    }
    f->starts++;
    f->is_recorded = false;
    return now - m->stored_ms >= renew_ms && m->raft.leader != 0;
}

// --- a tick ---

static void observe(struct membership *m, const struct membership_raft *raft, int64_t now)
{
    if (raft->applied != m->raft.applied) {
        m->state = *raft->state;
    }
    m->raft = *raft;
    m->raft.state = &m->state;
    for (int i = 0; i < raft->n_servers; i++) {
        snprintf(m->addresses[i].text, sizeof m->addresses[i].text, "%s", raft->servers[i].address);
        m->raft.servers[i].address = m->addresses[i].text;
    }
    if (raft->leader != 0) {
        m->led_ms = now;
        m->was_led = true;
    }
}

// Asks the other nodes to record this one, or for their verdict on it.
static void announce(struct membership *m, int64_t now)
{
    bool is_unrecorded = m->own.is_complete && !membership_is_recorded(&m->state, &m->own.record);

    if (m->raft.is_leading) {
        if (is_unrecorded) {
            contacts_keep_hello(m, &m->own);
        }
    } else if (is_unrecorded) {
        contacts_greet(m, now - m->stored_ms < RETRY_STORE_MS ? ANNOUNCE_MS : LEADERLESS_MS);
    } else if (now - m->led_ms >= LEADERLESS_MS) {
        contacts_greet(m, LEADERLESS_MS);
    }
}

// Returns whether the effect is that of the operator's action.
static bool decide(struct membership *m, const struct membership_raft *raft,
                   struct membership_effect *effect)
{
    struct membership_view view = {m->config.nodes, &m->own.file, raft, m->hellos, m->n_hellos};
    struct pending_request *p = m->pending;

    effect->kind = MEMBERSHIP_DO_NOTHING;
    if (raft->is_leading && raft->term == m->awaited_term && raft->applied < m->awaited_index) {
        return false;
    }
    if (p != NULL && p->rc == 0) {
        p->rc = membership_step_request(&view, p->request, p->is_begun, effect, p->e);
        pthread_cond_broadcast(&m->changed);
        if (effect->kind != MEMBERSHIP_DO_NOTHING) {
            return true;
        }
    }
    membership_step(&view, effect);
    if (effect->kind != MEMBERSHIP_DO_PROPOSE) {
        m->n_hellos = 0;
    }
    return false;
}

static int64_t carry_out(struct membership_effect *effect, const struct membership_host *host,
                         void *arg)
{
    switch (effect->kind) {
    case MEMBERSHIP_DO_PROPOSE:
        effect->command.time_ms = clock_wall_ms(clock_system());
        return host->propose(arg, &effect->command);
    case MEMBERSHIP_DO_CONFIGURE:
        return host->configure(arg, effect->servers, effect->n_servers);
    case MEMBERSHIP_DO_HAND_OVER:
        return host->hand_over(arg, effect->node);
    case MEMBERSHIP_DO_NOTHING:
        break;
    }
    return LEAT_EAGAIN;
}

// Forgets a hello whose record was proposed, so that a rejected one is not repeated at every tick.
static void forget_hello(struct membership *m, int32_t node)
{
    for (int i = m->n_hellos - 1; i >= 0; i--) {
        if (m->hellos[i].file.id.number == node) {
            m->hellos[i] = m->hellos[--m->n_hellos];
        }
    }
}

int membership_tick(struct membership *m, const struct membership_raft *raft,
                    const struct membership_host *host, void *arg, struct err *e)
{
    int64_t now = clock_mono_ms(clock_system());
    struct membership_effect effect;
    struct node_file f;
    int rc = membership_check_failure(m, e);

    if (rc != 0) {
        return rc;
    }
    pthread_mutex_lock(&m->lock);
    observe(m, raft, now);
    announce(m, now);
    bool is_requested = decide(m, raft, &effect);
    bool must_store = next_file(m, now, &f);
    pthread_mutex_unlock(&m->lock);

    // The host's hooks may call membership_identity, so the lock is not held.
    int64_t index = carry_out(&effect, host, arg);
    if (index >= 0) {
        pthread_mutex_lock(&m->lock);
        m->awaited_term = raft->term;
        m->awaited_index = index;
        if (is_requested && m->pending != NULL) {
            m->pending->is_begun = true;
        }
        forget_hello(m, effect.node);
        pthread_mutex_unlock(&m->lock);
    }
    if (index >= 0 && effect.event != NULL) {
        trace(TRACE_INFO, "nodes", "node %d at %s %s", effect.node, effect.address.text,
              effect.event);
    }
    if (must_store && membership_store(m, &f, e) != 0) {
        trace(TRACE_DEBUG, "nodes", "%s", e->text);
    }
    return 0;
}

// --- other threads ---

// Returns the address at which others reach a listener: a wildcard stands for the peer port's host.
static struct node_address reachable(struct node_address listener, const struct node_address *peer)
{
    if (listener.port == 0) {
        return (struct node_address){.port = 0};
    }
    if (listener.host[0] == 0 || address_is_wildcard(listener.host)) {
        memcpy(listener.host, peer->host, sizeof listener.host);
    }
    return listener;
}

void membership_set_addresses(struct membership *m, const struct node_record *addresses)
{
    struct node_record *record = &m->own.record;

    pthread_mutex_lock(&m->lock);
    record->http = reachable(addresses->http, &record->peer);
    record->registry = reachable(addresses->registry, &record->peer);
    for (int i = 0; i < LISTENERS_MAX; i++) {
        record->kafka[i] = reachable(addresses->kafka[i], &record->peer);
    }
    m->own.is_complete = true;
    pthread_mutex_unlock(&m->lock);
}

struct node_file membership_identity(struct membership *m)
{
    pthread_mutex_lock(&m->lock);
    struct node_file f = m->own.file;
    pthread_mutex_unlock(&m->lock);
    return f;
}

// A connection outlives renewals, so unlike a hello it may name an earlier count of the same start.
int membership_admit(struct membership *m, const struct node_file *other, struct err *e)
{
    int rc = 0;

    pthread_mutex_lock(&m->lock);
    const struct node_record *r = cluster_state_node(&m->state, other->id.number);
    if (m->failure.code != 0) {
        rc = err_set(e, LEAT_EFENCED, "this node is stopping");
    } else if (!uuid_eq(other->cluster, m->own.file.cluster)) {
        rc = err_set(e, LEAT_EFENCED, "node %d belongs to another cluster", other->id.number);
    } else if (r != NULL && !fail_switch("accept_stale_directory") &&
               (!uuid_eq(r->id.disk, other->id.disk) ||
                (other->starts <= r->starts && other->process != r->process))) {
        rc = err_set(e, LEAT_EFENCED, "node %d runs on an older copy of its data directory",
                     other->id.number);
    }
    pthread_mutex_unlock(&m->lock);
    return rc;
}

int membership_run(struct membership *m, struct membership_request *request, struct err *e)
{
    struct pending_request p = {.request = request, .e = e};
    int64_t deadline = cond_deadline(REQUEST_MS);

    pthread_mutex_lock(&m->lock);
    if (m->pending != NULL) {
        p.rc = err_set(e, LEAT_EBUSY, "another change of the nodes is in progress: try again");
    } else {
        m->pending = &p;
        while (p.rc == 0 && cond_wait_until(&m->changed, &m->lock, deadline)) {
        }
        m->pending = NULL;
    }
    pthread_mutex_unlock(&m->lock);
    if (p.rc == 0) {
        return err_set(e, LEAT_ETIMEDOUT,
                       "the change has not finished within %d s, but may still take effect: see "
                       "`leat nodes status`",
                       REQUEST_MS / 1000);
    }
    return p.rc < 0 ? p.rc : 0;
}
