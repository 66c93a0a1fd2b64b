// SPDX-License-Identifier: Apache-2.0
//
// Time is counted in ticks, so a process that was paused does not find all its channels silent.
#include "runtime/cluster/raft_network.h"

#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/endian.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/base/trace.h"
#include "runtime/peer/peer_channel.h"

#define GREETING_FORMAT VERSION_OF(RAFT_GREETING)
enum {
    GREETING_FIXED_BYTES = 23,
    REMOTES_MAX = 2 * RAFT_MEMBERS_MAX,
    FRAME_BYTES_MAX = RAFT_SNAPSHOT_BYTES_MAX + 64 * 1024,
    UNSENT_BYTES_MAX = 1024 * 1024,
    GREET_TICKS = 100 / RAFT_TICK_MS,
    QUICK_ATTEMPTS = 10, // so many attempts to connect are a tick apart
    RETRY_TICKS = 200 / RAFT_TICK_MS,
    REFUSED_TICKS = 1000 / RAFT_TICK_MS,
    WARN_TICKS = 5000 / RAFT_TICK_MS,         // the time without a channel before it is logged
    INBOUND_TICKS = 60 * 1000 / RAFT_TICK_MS, // the time for one frame, which may be a snapshot
};

// One end of a channel.
struct end {
    struct link in_network;
    struct peer_channel *channel;
    struct remote *remote; // NULL until an accepted channel has greeted
    bool is_dialed, is_open, is_greeted;
    uint64_t number; // the dialer's number of the channel
    int64_t heard_tick;
};

// Another node.
struct remote {
    int32_t node;     // 0: the slot is free
    uint64_t process; // the process that has last greeted, or 0
    uint64_t newest;  // the highest number of a channel from that process
    char address[RAFT_ADDRESS_SIZE];
    struct end *out, *in; // each may be NULL
    int n_attempts;       // the attempts since a dialed channel was last greeted
    int64_t dial_tick, lost_tick;
    bool is_reported; // the loss of the channel has been logged
};

struct raft_network {
    const struct raft_thread_config *config;
    const struct raft_network_hooks *hooks;
    void *arg;
    struct peer_channels *channels;
    struct link ends;
    struct remote remotes[REMOTES_MAX];
    uint64_t process, n_dialed;
    int64_t tick, refusal_tick;
};

// --- greetings ---

void raft_greeting_encode(const struct raft_greeting *g, struct buf *out)
{
    buf_append_byte(out, GREETING_FORMAT);
    buf_append_be32(out, (uint32_t)g->node);
    buf_append_be64(out, g->process);
    buf_append_be64(out, g->channel);
    buf_append_be16(out, (uint16_t)strlen(g->address));
    buf_append_str(out, g->address);
    buf_append_bytes(out, g->credentials);
}

int raft_greeting_decode(struct bytes in, struct raft_greeting *out)
{
    if (in.n < GREETING_FIXED_BYTES || in.p[0] != GREETING_FORMAT)
        return LEAT_EPROTO;

    const uint8_t *address = in.p + GREETING_FIXED_BYTES;
    size_t length = load_be16(address - 2), rest = in.n - GREETING_FIXED_BYTES;
    if (length > rest || length >= sizeof out->address || memchr(address, 0, length) != NULL)
        return LEAT_EPROTO;
    *out = (struct raft_greeting){.node = (int32_t)load_be32(in.p + 1),
                                  .process = load_be64(in.p + 5),
                                  .channel = load_be64(in.p + 13),
                                  .credentials = bytes_of(address + length, rest - length)};
    memcpy(out->address, address, length);
    return out->node > 0 && out->process != 0 ? 0 : LEAT_EPROTO;
}

static void send_frame(struct end *end, enum raft_frame_type type, struct bytes data)
{
    struct buf frame = BUF_EMPTY;

    if (!end->is_open || !peer_channel_has_room(end->channel))
        return;
    buf_reserve(&frame, sizeof(uint32_t) + 1 + data.n);
    buf_append_be32(&frame, (uint32_t)data.n + 1);
    buf_append_byte(&frame, (uint8_t)type);
    buf_append_bytes(&frame, data);
    peer_channel_send(end->channel, &frame);
}

static void greet(struct raft_network *n, struct end *end)
{
    const struct raft_thread_config *c = n->config;
    struct raft_greeting g = {
        .node = c->node, .process = n->process, .channel = end->is_dialed ? end->number : 0};
    struct buf credentials = BUF_EMPTY, fields = BUF_EMPTY;

    snprintf(g.address, sizeof g.address, "%s", c->address);
    c->credentials.write(c->credentials.arg, &credentials);
    g.credentials = buf_bytes(&credentials);
    raft_greeting_encode(&g, &fields);
    send_frame(end, RAFT_FRAME_GREETING, buf_bytes(&fields));
    buf_deinit(&credentials);
    buf_deinit(&fields);
}

// --- nodes and their channels ---

static struct remote *find_remote(struct raft_network *n, int32_t node)
{
    for (int i = 0; i < REMOTES_MAX; i++)
        if (n->remotes[i].node == node)
            return &n->remotes[i];
    return NULL;
}

// Returns the record of a node, which it adds if necessary, or NULL if there are too many.
static struct remote *remote_for(struct raft_network *n, int32_t node)
{
    struct remote *r = find_remote(n, node);

    if (r == NULL && (r = find_remote(n, 0)) != NULL)
        *r = (struct remote){.node = node, .lost_tick = n->tick};
    return r;
}

static struct end *end_new(struct raft_network *n)
{
    struct end *end = heap_zalloc(sizeof *end);

    end->heard_tick = n->tick;
    list_push(&n->ends, &end->in_network);
    return end;
}

static void end_free(struct end *end)
{
    if (end->remote != NULL)
        *(end->is_dialed ? &end->remote->out : &end->remote->in) = NULL;
    list_remove(&end->in_network);
    heap_free(end);
}

static void end_close(struct end *end)
{
    if (end == NULL)
        return;
    peer_channel_close(end->channel);
    end_free(end);
}

static void dial(struct raft_network *n, struct remote *r)
{
    r->out = end_new(n);
    r->out->remote = r;
    r->out->is_dialed = true;
    r->out->number = ++n->n_dialed;
    r->out->channel = peer_channel_dial(n->channels, r->address, r->out);
    r->n_attempts++;
}

// Plans the next attempt after a dialed channel has ended. The first comes at once, since its
// refusal is what reveals that a process has ended.
static void redial(struct raft_network *n, struct remote *r, const struct err *why)
{
    if (r->n_attempts == 0) {
        r->lost_tick = n->tick;
        dial(n, r);
        return;
    }
    r->dial_tick = n->tick + (r->n_attempts < QUICK_ATTEMPTS ? 1
                              : why->code == LEAT_EFENCED    ? REFUSED_TICKS
                                                             : RETRY_TICKS);
    if (!r->is_reported && n->tick - r->lost_tick >= WARN_TICKS) {
        r->is_reported = true;
        warn_server(CODE("peer-unreachable"), "raft", "node %d: %s", r->node, why->text);
    }
    if (why->code == LEAT_ENOTFOUND || why->code == LEAT_EFENCED)
        n->hooks->gone(n->arg, r->node);
}

// Closes a channel for a reason of this node's own.
static void give_up(struct raft_network *n, struct end *end, const struct err *why)
{
    struct remote *dialed = end->is_dialed ? end->remote : NULL;

    if (dialed == NULL && why->code == LEAT_EFENCED && n->tick >= n->refusal_tick) {
        n->refusal_tick = n->tick + INBOUND_TICKS;
        warn_server(CODE("access-refused"), "raft", "refused a connection from %s: %s",
                    peer_channel_address(end->channel), why->text);
    }
    end_close(end);
    if (dialed != NULL)
        redial(n, dialed, why);
}

// --- receiving ---

static void note_process(struct raft_network *n, struct remote *r, uint64_t process)
{
    bool is_replaced = r->process != 0;

    if (r->process == process)
        return;
    r->process = process;
    r->newest = 0;
    if (is_replaced)
        n->hooks->gone(n->arg, r->node);
}

static void note_answer(struct raft_network *n, struct remote *r, uint64_t process)
{
    if (r->is_reported)
        trace(TRACE_INFO, "raft", "node %d at %s is reachable again", r->node, r->address);
    r->is_reported = false;
    r->n_attempts = 0;
    note_process(n, r, process);
}

// Makes an accepted channel the one on which its node is heard.
static int adopt(struct raft_network *n, struct end *end, const struct raft_greeting *g,
                 struct err *e)
{
    struct remote *r = remote_for(n, g->node);

    if (r == NULL)
        return err_set(e, LEAT_EFENCED, "more than %d nodes are connected", REMOTES_MAX);
    note_process(n, r, g->process);
    if (g->channel <= r->newest)
        return err_set(e, LEAT_ECLOSED, "node %d has a newer connection", g->node);
    r->newest = g->channel;
    end_close(r->in);
    r->in = end;
    end->remote = r;
    if (strcmp(r->address, g->address) != 0) {
        memcpy(r->address, g->address, sizeof r->address);
        end_close(r->out);
    }
    if (r->out == NULL)
        dial(n, r);
    return 0;
}

static int on_greeting(struct raft_network *n, struct end *end, struct bytes fields, struct err *e)
{
    const struct raft_credentials *credentials = &n->config->credentials;
    struct remote *r = end->remote;
    struct raft_greeting g;

    if (raft_greeting_decode(fields, &g) < 0)
        return err_set(e, LEAT_EFENCED, "its greeting is not understood: upgrade the older node");
    if (g.node == n->config->node || (r != NULL && g.node != r->node))
        return err_set(e, LEAT_EFENCED, "the process at %s is node %d", g.address, g.node);
    if (credentials->check(credentials->arg, g.node, g.credentials, e) < 0)
        return e->code = LEAT_EFENCED;
    if (end->is_greeted)
        return 0;
    end->is_greeted = true;
    if (end->is_dialed)
        note_answer(n, r, g.process);
    else if (adopt(n, end, &g, e) < 0)
        return e->code;
    r = end->remote;
    if (r->in != NULL && r->out != NULL && r->out->is_greeted)
        n->hooks->connected(n->arg, r->node);
    return 0;
}

static int on_frame(void *arg, struct peer_channel *c, struct frame *f)
{
    struct raft_network *n = arg;
    struct end *end = peer_channel_user(c);
    enum raft_frame_type type = f->bytes[0];
    struct bytes data = bytes_of(f->bytes + 1, f->n - 1);
    struct err e = {0};
    int rc = 0;

    end->heard_tick = n->tick;
    if (type == RAFT_FRAME_GREETING)
        rc = on_greeting(n, end, data, &e);
    else if (!end->is_greeted)
        rc = err_set(&e, LEAT_EFENCED, "it did not begin with a greeting");
    else if (!end->is_dialed && (type == RAFT_FRAME_MESSAGE || type == RAFT_FRAME_PROPOSAL) &&
             n->hooks->received(n->arg, end->remote->node, type, data) < 0)
        rc = err_set(&e, LEAT_EFENCED, "node %d sent a malformed message", end->remote->node);
    frame_free(f);
    if (rc < 0)
        give_up(n, end, &e);
    return 0;
}

static void on_opened(void *arg, struct peer_channel *c)
{
    struct raft_network *n = arg;
    struct end *end = peer_channel_user(c);

    if (end == NULL) {
        end = end_new(n);
        end->channel = c;
        peer_channel_set_user(c, end);
    }
    end->is_open = true;
    end->heard_tick = n->tick;
    greet(n, end);
}

static void on_closed(void *arg, struct peer_channel *c, const struct err *why)
{
    struct end *end = peer_channel_user(c);
    struct remote *dialed = end->is_dialed ? end->remote : NULL;

    end_free(end);
    if (dialed != NULL)
        redial(arg, dialed, why);
}

// --- the network ---

static int64_t patience_ms(const struct raft_network *n)
{
    return 2 * n->config->timeout_ms;
}

struct raft_network *raft_network_open(struct loop *loop, const struct raft_thread_config *config,
                                       const struct raft_network_hooks *hooks, void *arg)
{
    static const struct peer_channel_hooks channel_hooks = {
        .opened = on_opened, .framed = on_frame, .closed = on_closed};
    struct raft_network *n = heap_zalloc(sizeof *n);

    n->config = config;
    n->hooks = hooks;
    n->arg = arg;
    n->process = random_entropy_u64() | 1U;
    list_init(&n->ends);
    n->channels = peer_channels_open(config->port, loop,
                                     &(struct peer_channel_config){.service = PEER_SERVICE_RAFT,
                                                                   .frame_max = FRAME_BYTES_MAX,
                                                                   .received_max = FRAME_BYTES_MAX,
                                                                   .unsent_max = UNSENT_BYTES_MAX,
                                                                   .open_ms = patience_ms(n),
                                                                   .hooks = &channel_hooks,
                                                                   .arg = n});
    return n;
}

void raft_network_close(struct raft_network *n)
{
    if (n == NULL)
        return;
    for (struct link *i = n->ends.next, *next; i != &n->ends; i = next) {
        next = i->next;
        end_close(container_of(i, struct end, in_network));
    }
    peer_channels_close(n->channels);
    heap_free(n);
}

// Closes a dialed channel that has become silent. After a network cut, TCP would take many seconds
// to retransmit.
static void tick_end(struct raft_network *n, struct end *end)
{
    int64_t silent_ticks = n->tick - end->heard_tick;
    struct err why = {0};

    if (!end->is_open)
        return;
    if (silent_ticks >
        (end->is_dialed ? patience_ms(n) / RAFT_TICK_MS + GREET_TICKS : INBOUND_TICKS)) {
        err_set(&why, LEAT_ETIMEDOUT, "the process at %s does not respond",
                peer_channel_address(end->channel));
        give_up(n, end, &why);
    } else if (n->tick % GREET_TICKS == 0) {
        greet(n, end);
    }
}

// Dials a node or forgets it. The address from its own greeting overrides the configuration's.
// Without one, every other attempt goes to where the node was last found: if all nodes have moved,
// the configuration can change only after an election.
static void tick_remote(struct raft_network *n, struct remote *r,
                        const struct raft_members *members)
{
    int i = raft_members_find(members, r->node);

    if (i < 0 && r->in == NULL) {
        end_close(r->out);
        r->node = 0;
    } else if (r->out == NULL && n->tick >= r->dial_tick) {
        if (r->in == NULL)
            memcpy(r->address, members->at[i].address, sizeof r->address);
        if (r->in == NULL && r->n_attempts % 2 == 1 && n->config->locate != NULL)
            n->config->locate(n->config->locate_arg, r->node, r->address);
        dial(n, r);
    }
}

void raft_network_tick(struct raft_network *n, const struct raft_members *members)
{
    n->tick++;
    for (int i = 0; i < members->n; i++)
        if (members->at[i].node != n->config->node)
            (void)remote_for(n, members->at[i].node);
    for (struct link *i = n->ends.next, *next; i != &n->ends; i = next) {
        next = i->next;
        tick_end(n, container_of(i, struct end, in_network));
    }
    for (int i = 0; i < REMOTES_MAX; i++)
        if (n->remotes[i].node != 0)
            tick_remote(n, &n->remotes[i], members);
}

void raft_network_send(struct raft_network *n, int32_t to, enum raft_frame_type type,
                       struct bytes data)
{
    struct remote *r = to > 0 ? find_remote(n, to) : NULL;

    if (r != NULL && r->out != NULL && r->out->is_greeted)
        send_frame(r->out, type, data);
}
