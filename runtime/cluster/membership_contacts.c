// SPDX-License-Identifier: Apache-2.0
//
// The exchange of hellos between nodes, by polling. Requests are answered on the peer port's thread
// from the state of the last tick, so a node that waits for its cluster answers too.
#include <stdio.h>

#include "runtime/base/clock.h"
#include "runtime/base/failpoint.h"
#include "runtime/cluster/membership_internal.h"
#include "runtime/peer/peer_port.h"

enum { ELECTION_TIMEOUTS = 4 }; // how long a cluster without a leader still counts as working

static void expel(struct membership *m, bool is_final, const char *by, const char *why)
{
    if (m->failure.code == 0) {
        err_set(&m->failure, LEAT_EFENCED, "%s is refused by %s: %s", m->config.data_dir, by, why);
        m->is_expelled = is_final;
    }
}

// Stops a node that has learned of a recovery that left it out.
static void check_superseded(struct membership *m, const struct node_file *other, const char *by)
{
    if (m->own.file.id.number != 0 && membership_supersedes(other, &m->own.file)) {
        expel(m, true, by,
              "the cluster was recovered without this node. Keep a copy of the data directory if "
              "you need its records, then empty it, and the cluster fills it again");
    }
}

// --- answering ---

void contacts_keep_hello(struct membership *m, const struct membership_hello *hello)
{
    const struct node_address *peer = &hello->record.peer;
    int i = 0;

    while (i < m->n_hellos && (m->hellos[i].record.peer.port != peer->port ||
                               strcmp(m->hellos[i].record.peer.host, peer->host) != 0)) {
        i++;
    }
    if (i < HELLOS_MAX) {
        m->hellos[i] = *hello;
        m->n_hellos += i == m->n_hellos;
    }
}

static bool has_majority(const struct membership *m)
{
    return m->was_led && clock_mono_ms(clock_system()) - m->led_ms <
                             ELECTION_TIMEOUTS * m->config.nodes->timeout_ms;
}

static void judge(struct membership *m, const struct membership_hello *hello,
                  struct membership_reply *reply)
{
    struct membership_view view = {m->config.nodes, &m->own.file, &m->raft, NULL, 0};
    struct err why = {0};

    if (membership_supersedes(&hello->file, &m->own.file) && has_majority(m) &&
        !fail_switch("recovery_expels_majority")) {
        reply->verdict = VERDICT_REFUSED;
        snprintf(reply->why, sizeof reply->why,
                 "it was recovered by force, but the other nodes still have a leader. If they have "
                 "only just lost it, try again. Otherwise empty the directory to join them, or "
                 "stop them and empty theirs");
        return;
    }
    reply->verdict = membership_judge(&view, hello, &reply->number, &why);
    snprintf(reply->why, sizeof reply->why, "%s", why.text);
    for (int i = 0; i < m->raft.n_servers; i++) {
        if (m->raft.servers[i].node == m->raft.leader) {
            reply->leader = m->addresses[i];
        }
    }
    check_superseded(m, &hello->file,
                     address_text(hello->record.peer.host, hello->record.peer.port).text);
    if (m->raft.is_leading) {
        contacts_keep_hello(m, hello);
    }
}

static int answer_hello(void *arg, struct bytes request, struct buf *response)
{
    struct membership *m = arg;
    struct membership_reply reply = {.verdict = VERDICT_NEW};
    struct membership_hello hello;

    if (membership_hello_decode(request, &hello) != 0) {
        return 400;
    }
    pthread_mutex_lock(&m->lock);
    reply.file = m->own.file;
    if (m->own.file.id.number != 0) {
        judge(m, &hello, &reply);
    } else {
        reply.has_data = m->has_data;
        memcpy(reply.peers, m->peers, sizeof reply.peers);
    }
    pthread_mutex_unlock(&m->lock);
    membership_reply_encode(&reply, response);
    return 200;
}

// --- asking ---

// Adds an address. If the list is full, it replaces one that does not answer.
static void add_contact(struct membership *m, const char *address)
{
    struct contact *place = NULL;

    if (address[0] == 0) {
        return;
    }
    for (int i = 0; i < m->n_contacts; i++) {
        struct contact *c = &m->contacts[i];

        if (strcmp(c->address.text, address) == 0) {
            return;
        }
        if ((size_t)i >= m->config.nodes->n_peers && c->call == NULL && !c->has_reply) {
            place = c;
        }
    }
    if (m->n_contacts < CONTACTS_MAX) {
        place = &m->contacts[m->n_contacts++];
    }
    if (place != NULL) {
        *place = (struct contact){.owner = m};
        snprintf(place->address.text, sizeof place->address.text, "%s", address);
    }
}

static void note_reply(struct membership *m, const struct contact *c)
{
    const struct membership_reply *reply = &c->reply;
    bool is_refusal = reply->verdict == VERDICT_REFUSED || reply->verdict == VERDICT_EXPELLED;

    // A hello that was overtaken by this node's next incarnation looks like that of an older copy.
    if (is_refusal && c->asked_starts == m->own.file.starts) {
        expel(m, reply->verdict == VERDICT_EXPELLED, c->address.text, reply->why);
    }
    check_superseded(m, &reply->file, c->address.text);
    add_contact(m, reply->leader.text);
}

static void on_reply(void *arg, int rc, struct peer_response *response, const struct err *e)
{
    struct contact *c = arg;
    struct membership *m = c->owner;

    pthread_mutex_lock(&m->lock);
    c->has_reply = rc == 0 && response->status == 200 &&
                   membership_reply_decode(buf_bytes(&response->body), &c->reply) == 0;
    if (c->has_reply) {
        note_reply(m, c);
    } else if (rc != 0) {
        c->failure = *e;
    } else {
        err_set(&c->failure, LEAT_EPROTO, "the process at %s is not a node of a cluster",
                c->address.text);
    }
    peer_call_release(c->call);
    c->call = NULL;
    pthread_cond_broadcast(&m->changed);
    pthread_mutex_unlock(&m->lock);
}

void contacts_greet(struct membership *m, int64_t interval_ms)
{
    static const struct peer_handler handler = {.done = on_reply};
    int64_t now = clock_mono_ms(clock_system());
    struct buf hello = BUF_EMPTY;

    for (int i = 0; i < m->raft.n_servers; i++) {
        add_contact(m, m->addresses[i].text);
    }
    for (int i = 0; i < m->n_contacts; i++) {
        struct contact *c = &m->contacts[i];

        if ((size_t)i == m->config.nodes->own_peer || c->call != NULL ||
            (c->asked_ms != 0 && now - c->asked_ms < interval_ms)) {
            continue;
        }
        if (hello.n == 0) {
            membership_hello_encode(&m->own, &hello);
        }
        c->asked_ms = now;
        c->asked_starts = m->own.file.starts;
        c->call = peer_call_start(m->config.port,
                                  &(struct peer_request){.address = c->address.text,
                                                         .verb = "POST",
                                                         .target = MEMBERSHIP_TARGET,
                                                         .body = buf_bytes(&hello),
                                                         .timeout_ms = HELLO_TIMEOUT_MS},
                                  &handler, c);
    }
    buf_deinit(&hello);
}

bool membership_locate(struct membership *m, int32_t node, struct address *out)
{
    bool is_found = false;

    pthread_mutex_lock(&m->lock);
    for (int i = 0; i < m->n_contacts && !is_found; i++) {
        const struct contact *c = &m->contacts[i];

        is_found = c->has_reply && c->reply.file.id.number == node &&
                   uuid_eq(c->reply.file.cluster, m->own.file.cluster);
        if (is_found) {
            *out = c->address;
        }
    }
    pthread_mutex_unlock(&m->lock);
    return is_found;
}

// --- opening and closing ---

void contacts_open(struct membership *m)
{
    for (size_t i = 0; i < m->config.nodes->n_peers; i++) {
        add_contact(m, m->config.nodes->peers[i]);
    }
    peer_port_answer(m->config.port, MEMBERSHIP_TARGET, answer_hello, m);
}

void contacts_close(struct membership *m)
{
    peer_port_answer(m->config.port, NULL, NULL, NULL);
    pthread_mutex_lock(&m->lock);
    for (int i = 0; i < m->n_contacts; i++) {
        if (m->contacts[i].call != NULL) {
            peer_call_cancel(m->contacts[i].call);
        }
        while (m->contacts[i].call != NULL) {
            pthread_cond_wait(&m->changed, &m->lock);
        }
    }
    pthread_mutex_unlock(&m->lock);
}
