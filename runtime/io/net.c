// SPDX-License-Identifier: Apache-2.0
//
// What connections share: the receive buffer, the write-out at the end of the turn, the sweep that
// finds the silent ones, and the budget of request bytes.
//
// The budget: frames count what is allocated for them, from the first byte until the owner frees
// them. Over the limit no connection is read. That would be for ever if only half-read frames held
// the budget, so when the owner has no frame at all, one connection that is in the middle of a
// frame may go on until that frame is whole; when nothing comes for it, it is soon given up.
#include "runtime/io/net.h"

#include <sys/resource.h>

#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/trace.h"
#include "runtime/io/conn.h"

#define SWEEP_MS 1000
#define STALL_SHARE 12
#define LINGER_MS 1000 // how long a peer has to close after the last reply
// Limit HANDSHAKES_MAX (Security, count): TLS handshakes of Kafka clients at once, on up to 4
// threads. Further ones wait, and the newest goes first. Meanwhile, clients that have kept the
// server waiting for 2 s are closed: one for each new connection, and ten more per second. At
// `max.connections`, the oldest unfinished handshake makes room for a new connection.
#define HANDSHAKES_MAX 256
// Limit HANDSHAKE_MS_MAX (Security, ms): Time in which a Kafka client must complete its TLS
// handshake, for which it may send 64 KiB.
#define HANDSHAKE_MS_MAX 10000

void net_config_default(struct net_config *c)
{
    *c = (struct net_config){
        .frame_min = 8,
        .frame_max = REQUEST_BYTES_MAX,
        .inflight_max = REQUEST_BYTES_INFLIGHT_MAX,
        .out_max = CONN_OUT_BYTES_MAX,
        .unsent_max = REPLY_BYTES_MAX,
        .idle_ms = CONN_IDLE_MS_MAX,
        .stall_ms = CONN_STALL_MS_MAX,
        .conn_max = CONN_MAX,
        .conn_per_address_max = INT32_MAX,
        .handshakes_max = HANDSHAKES_MAX,
        .handshake_ms = HANDSHAKE_MS_MAX,
    };
}

// A connection that is released by its write may send more at once, and is then written again.
static void write_all(struct loop_hook *h)
{
    struct net *n = container_of(h, struct net, turn);
    struct link *i;

    n->n_turns++;
    while ((i = list_pop(&n->dirty)) != NULL)
        conn_flush(container_of(i, struct conn, dirty));
}

static const char *silence(const struct conn *c, int64_t now)
{
    int64_t quiet = now - c->active_ms;

    if (c->out_bytes > 0)
        return quiet > c->net->config.stall_ms ? "does not read our replies" : NULL;
    if (c->frame != NULL || c->head_n > 0) {
        // Over the budget everybody waits for the one that is still read.
        int64_t limit =
            c->net->over ? c->net->config.stall_ms / STALL_SHARE : c->net->config.stall_ms;
        return c->reading && quiet > limit ? "stopped in the middle of a request" : NULL;
    }
    return !c->busy && c->reading && quiet > c->net->config.idle_ms ? "was idle for too long"
                                                                    : NULL;
}

// libuv reports only the end of a write, which a slow link may reach after a long time.
static void note_written(struct conn *c, int64_t now)
{
    size_t unwritten = uv_stream_get_write_queue_size((uv_stream_t *)&c->uv);

    if (c->n_writing > 0 && unwritten < c->unwritten)
        c->active_ms = now;
    c->unwritten = unwritten;
}

void net_sweep(struct net *n)
{
    int64_t now = loop_now_ms(n->loop);

    for (struct link *i = n->conns.next; i != &n->conns; i = i->next) {
        struct conn *c = container_of(i, struct conn, link);

        note_written(c, now);
        if (c->shut_down && now - c->active_ms > LINGER_MS)
            conn_close(c);
        const char *why = c->closing ? NULL : silence(c, now);
        if (why != NULL) {
            trace(TRACE_INFO, "net", "%s %s: closed", c->peer, why);
            conn_close(c);
        }
    }
}

static void sweep(void *arg)
{
    struct net *n = arg;

    net_sweep(n);
    timer_arm(n->sweep, SWEEP_MS);
}

struct net *net_new(struct loop *l, const struct net_config *c, const struct net_hooks *hooks,
                    void *arg)
{
    struct net *n = heap_zalloc(sizeof *n);

    ASSERT(loop_on_thread(l));
    n->loop = l;
    net_configure(n, c);
    n->hooks = *hooks;
    n->arg = arg;
    n->scratch = heap_alloc(RECV_SCRATCH_BYTES);
    list_init(&n->conns);
    list_init(&n->dirty);
    handshakes_init(&n->handshakes);
    n->turn.turn_ended = write_all;
    loop_hook_add(l, &n->turn);
    n->sweep = timer_new(l, sweep, n);
    timer_arm(n->sweep, SWEEP_MS);
    return n;
}

void net_configure(struct net *n, const struct net_config *c)
{
    struct rlimit files;

    n->config = *c;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur / 2 < (rlim_t)c->conn_max)
        n->config.conn_max = (int)(files.rlim_cur / 2);
}

void net_unmute(struct net *n)
{
    for (struct link *i = n->conns.next; i != &n->conns; i = i->next) {
        struct conn *c = container_of(i, struct conn, link);
        if ((c->pauses & PAUSE_MUTE) != 0)
            conn_mute(c, 0);
    }
}

void net_close(struct net *n)
{
    n->closing = true;
    for (struct link *i = n->conns.next; i != &n->conns; i = i->next)
        conn_close(container_of(i, struct conn, link));
}

int net_count(const struct net *n)
{
    return n->n_conns + n->handshakes.workers.n_pending;
}

size_t net_inflight(const struct net *n)
{
    return n->inflight;
}

size_t net_unsent(const struct net *n)
{
    return n->unsent;
}

void net_free(struct net *n)
{
    if (n == NULL)
        return;
    ASSERT(loop_on_thread(n->loop) && n->n_conns == 0 && n->n_handed == 0 && n->inflight == 0);
    DEBUG_ASSERT(n->unsent == 0 && list_empty(&n->conns) && list_empty(&n->dirty));
    handshakes_deinit(&n->handshakes);
    timer_free(n->sweep);
    loop_hook_remove(n->loop, &n->turn);
    heap_free(n->scratch);
    heap_free(n);
}

static void resume_all(struct net *n)
{
    for (struct link *i = n->conns.next; i != &n->conns; i = i->next)
        conn_resume_for(container_of(i, struct conn, link), PAUSE_BUDGET);
}

static void pause_all(struct net *n)
{
    for (struct link *i = n->conns.next; i != &n->conns; i = i->next) {
        struct conn *c = container_of(i, struct conn, link);
        if (c->handshake == NULL) // a handshake takes nothing from the budget, and has a deadline
            conn_pause_for(c, PAUSE_BUDGET);
    }
}

static void resume_one(struct net *n)
{
    for (struct link *i = n->conns.next; i != &n->conns; i = i->next) {
        struct conn *c = container_of(i, struct conn, link);
        if (c->frame == NULL || c->closing)
            continue;
        conn_resume_for(c, PAUSE_BUDGET);
        if (c->reading) // it is not paused for another reason
            return;
    }
}

void net_account(struct net *n, int64_t bytes)
{
    ASSERT(bytes >= 0 || n->inflight >= (size_t)-bytes);
    n->inflight += (size_t)bytes;
    if (n->inflight > n->config.inflight_max) {
        if (!n->over)
            pause_all(n);
        n->over = true;
        if (n->n_handed == 0)
            resume_one(n);
    } else if (n->over && n->inflight <= n->config.inflight_max / 4 * 3) {
        n->over = false;
        resume_all(n);
    } else if (n->over && n->n_handed == 0) {
        resume_one(n);
    }
    DEBUG_ASSERT(n->over || n->inflight <= n->config.inflight_max);
}

struct frame *frame_new(struct bytes request)
{
    ASSERT(request.n > 0 && request.n <= INT32_MAX);
    struct frame *f = heap_alloc(sizeof *f + request.n);

    f->net = NULL;
    f->adopted = true;
    f->n = f->got = f->cap = (uint32_t)request.n;
    memcpy(f->bytes, request.p, request.n);
    return f;
}

void frame_adopt(struct net *n, struct frame *f)
{
    ASSERT(loop_on_thread(n->loop) && f->net == NULL);
    f->net = n;
    net_account(n, f->cap);
}

void frame_charge(struct frame *f, size_t bytes)
{
    ASSERT(f->got == f->n && bytes <= UINT32_MAX - f->cap);
    f->cap += (uint32_t)bytes;
    net_account(f->net, (int64_t)bytes);
}

void frame_free(struct frame *f)
{
    struct net *n = f->net;

    ASSERT(loop_on_thread(n->loop) && (f->adopted || n->n_handed > 0));
    n->n_handed -= !f->adopted;
    net_account(n, -(int64_t)f->cap);
    heap_free(f);
}
