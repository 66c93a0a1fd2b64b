// SPDX-License-Identifier: Apache-2.0
#include "runtime/cluster/raft_thread.h"

#include <inttypes.h>
#include <pthread.h>

#include "runtime/base/clock.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/base/thread_start.h"
#include "runtime/base/trace.h"
#include "runtime/cluster/raft_db.h"
#include "runtime/cluster/raft_network.h"
#include "runtime/io/timer.h"

enum {
    LISTENERS_MAX = 4,
    WINDOW_ENTRIES = 256,
    WINDOW_BYTES = 16 * 1024 * 1024,
    WAITING_MAX = 64, // the proposals that may wait for the end of a handover
    SNAPSHOT_AGAIN_MS = 10 * 1000,
    // After the thread has not run for STALL_MS, it first reads its sockets for CATCH_UP_MS. A
    // follower would otherwise give up a leader whose heartbeats have long arrived.
    STALL_MS = 100,
    CATCH_UP_MS = RAFT_TICK_MS / 2,
};

enum request_kind { REQUEST_PROPOSE, REQUEST_TRANSFER, REQUEST_APPLIED, REQUEST_SNAPSHOT };

struct request {
    struct loop_message message; // its link is in raft_thread.waiting once the loop has run it
    struct raft_thread *thread;
    enum request_kind kind;
    int64_t term, index;
    int32_t node;      // the target of a transfer
    bool is_forwarded; // the proposal has come from a follower
    struct buf data;
    raft_result_cb *done;
    void *arg;
};

struct raft_thread {
    // These do not change while the thread runs.
    struct raft_thread_config config;
    struct {
        const struct raft_listener *hooks;
        void *arg;
    } listeners[LISTENERS_MAX];
    int n_listeners;
    struct loop *loop;
    pthread_t thread;
    bool is_started;

    pthread_mutex_t lock; // guards the next two fields
    struct raft_view view;
    bool is_stopped;

    // The fields below belong to the thread.
    struct raft_driver *driver;
    struct raft_network *network;
    struct timer *tick, *deadline;
    int64_t ticked_ms, caught_up_ms, snapshot_ms;
    struct link waiting;
    int n_waiting;
    struct request *proposing; // the proposal that is in the driver, or NULL
    int32_t logged_leader;
    int64_t logged_term;
    int32_t logged_ahead, logged_diverged;
    bool was_failing, was_leading;
};

#define NOTIFY(t, hook, ...)                                                                       \
    for (int i_ = 0; i_ < (t)->n_listeners; i_++)                                                  \
        if ((t)->listeners[i_].hooks->hook != NULL)                                                \
    (t)->listeners[i_].hooks->hook((t)->listeners[i_].arg, ##__VA_ARGS__)

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

static void finish(struct request *r, int rc, const struct err *e)
{
    if (r->done != NULL)
        r->done(r->arg, rc, r->index, r->term, e);
    r->done = NULL;
}

static void request_free(struct request *r)
{
    buf_deinit(&r->data);
    heap_free(r);
}

static void cancel(struct request *r)
{
    struct err e = {0};

    finish(r, err_set(&e, LEAT_ECANCELED, "this node is stopping"), &e);
    request_free(r);
}

static void store_view(struct raft_thread *t, const struct raft_view *view)
{
    pthread_mutex_lock(&t->lock);
    t->view = *view;
    pthread_mutex_unlock(&t->lock);
}

// --- the driver's hooks ---

static void on_send(void *arg, int32_t to, struct bytes message)
{
    struct raft_thread *t = arg;

    raft_network_send(t->network, to, RAFT_FRAME_MESSAGE, message);
}

static void on_committed(void *arg, const struct raft_log_entry *entry)
{
    struct raft_thread *t = arg;

    if (t->proposing != NULL) // a sole voter commits within the call
        finish(t->proposing, 0, &(struct err){0});
    NOTIFY(t, committed, entry);
}

static void on_restore(void *arg, int64_t index, struct bytes data)
{
    struct raft_thread *t = arg;

    NOTIFY(t, restore, index, data);
}

static void log_change(struct raft_thread *t, const struct raft_view *v)
{
    if (v->is_failing && !t->was_failing)
        trace(TRACE_ERROR, "raft", "this node cannot vote or store metadata: %s",
              raft_driver_failure(t->driver)->text);
    else if (!v->is_failing && t->was_failing)
        trace(TRACE_INFO, "raft", "this node stores metadata again");
    t->was_failing = v->is_failing;
    if (t->was_leading && v->leader != v->node)
        trace(TRACE_INFO, "raft", "this node no longer leads");
    t->was_leading = v->leader != 0 && v->leader == v->node;
    if (v->leader != 0 && (v->leader != t->logged_leader || v->term != t->logged_term)) {
        trace(TRACE_INFO, "raft", "node %d%s was elected in term %" PRId64, v->leader,
              v->leader == v->node ? " (this node)" : "", v->term);
        t->logged_leader = v->leader;
        t->logged_term = v->term;
    }
}

static void log_comparison(struct raft_thread *t, const struct raft_view *v)
{
    int32_t diverged = raft_view_diverged(v);

    if (v->ahead != 0 && t->logged_ahead == 0)
        trace(TRACE_INFO, "raft",
              "this node asks for no votes, because node %d has committed metadata that it lacks",
              v->ahead);
    if (diverged != 0 && diverged != t->logged_diverged)
        trace(TRACE_ERROR, "raft",
              "this node has committed metadata that node %d lacks, and the reverse, as after a "
              "restore of an old data directory. Neither follows the other; `leat status` says "
              "what to do",
              diverged);
    t->logged_ahead = v->ahead;
    t->logged_diverged = diverged;
}

static void on_changed(void *arg, const struct raft_view *view)
{
    struct raft_thread *t = arg;

    log_change(t, view);
    store_view(t, view);
    NOTIFY(t, changed, view);
}

// --- requests ---

// Carries out a proposal. Returns false if it has to wait.
static bool propose(struct raft_thread *t, struct request *r)
{
    const struct raft_view *v = raft_driver_view(t->driver);
    int64_t term = r->term;
    struct err e = {0};
    int rc = 0;

    if (v->transferee != 0 && t->n_waiting < WAITING_MAX) {
        list_push(&t->waiting, &r->message.link);
        t->n_waiting++;
        return false;
    }
    r->term = v->term;
    if (term == 0 && v->leader != 0 && v->leader != v->node && !r->is_forwarded) {
        raft_network_send(t->network, v->leader, RAFT_FRAME_PROPOSAL, buf_bytes(&r->data));
    } else {
        t->proposing = r;
        rc = raft_driver_propose(t->driver, term, buf_bytes(&r->data), now_ms(), &r->index, &e);
        t->proposing = NULL;
    }
    finish(r, rc, &e);
    return true;
}

// Follows every call of the driver.
static void after_event(struct raft_thread *t)
{
    const struct raft_view *v = raft_driver_view(t->driver);

    while (v->transferee == 0 && t->n_waiting > 0) {
        struct request *r = container_of(list_pop(&t->waiting), struct request, message.link);

        t->n_waiting--;
        if (propose(t, r))
            request_free(r);
    }
    store_view(t, v);

    int64_t deadline = raft_driver_deadline(t->driver);
    timer_arm(t->deadline, (deadline > t->caught_up_ms ? deadline : t->caught_up_ms) - now_ms());
}

static void run_request(struct loop_message *m)
{
    struct request *r = container_of(m, struct request, message);
    struct raft_thread *t = r->thread;
    bool is_done = true;
    struct err e = {0};

    if (t->driver == NULL) {
        cancel(r);
        return;
    }
    switch (r->kind) {
    case REQUEST_PROPOSE:
        is_done = propose(t, r);
        break;
    case REQUEST_TRANSFER:
        finish(r, raft_driver_transfer(t->driver, r->term, r->node, now_ms(), &e), &e);
        break;
    case REQUEST_APPLIED:
        raft_driver_applied(t->driver, r->index, now_ms());
        break;
    case REQUEST_SNAPSHOT:
        if (raft_driver_snapshot(t->driver, r->index, buf_bytes(&r->data), now_ms(), &e) < 0)
            warn_server(CODE("operation-failed"), "raft",
                        "cannot store a snapshot, so the log grows: %s", e.text);
        else
            t->snapshot_ms = 0;
        break;
    }
    if (is_done)
        request_free(r);
    after_event(t);
}

static void post(struct raft_thread *t, struct request fields, struct bytes data)
{
    struct request *r = heap_alloc(sizeof *r);

    *r = fields;
    r->thread = t;
    r->message.run = run_request;
    buf_append_bytes(&r->data, data);
    pthread_mutex_lock(&t->lock);

    bool is_stopped = t->is_stopped;
    if (!is_stopped)
        loop_post(t->loop, &r->message);
    pthread_mutex_unlock(&t->lock);
    if (is_stopped)
        cancel(r);
}

void raft_thread_propose(struct raft_thread *t, int64_t term, struct bytes command,
                         raft_result_cb *done, void *arg)
{
    post(t, (struct request){.kind = REQUEST_PROPOSE, .term = term, .done = done, .arg = arg},
         command);
}

void raft_thread_transfer(struct raft_thread *t, int64_t term, int32_t to, raft_result_cb *done,
                          void *arg)
{
    post(t,
         (struct request){
             .kind = REQUEST_TRANSFER, .term = term, .node = to, .done = done, .arg = arg},
         BYTES_NULL);
}

void raft_thread_applied(struct raft_thread *t, int64_t index)
{
    post(t, (struct request){.kind = REQUEST_APPLIED, .index = index}, BYTES_NULL);
}

void raft_thread_snapshot(struct raft_thread *t, int64_t index, struct bytes data)
{
    post(t, (struct request){.kind = REQUEST_SNAPSHOT, .index = index}, data);
}

void raft_thread_view(struct raft_thread *t, struct raft_view *out)
{
    pthread_mutex_lock(&t->lock);
    *out = t->view;
    pthread_mutex_unlock(&t->lock);
}

struct raft_driver *raft_thread_driver(struct raft_thread *t)
{
    ASSERT(loop_on_thread(t->loop));
    return t->driver;
}

// --- the network and the timers ---

static int on_received(void *arg, int32_t from, enum raft_frame_type type, struct bytes data)
{
    struct raft_thread *t = arg;

    if (type == RAFT_FRAME_PROPOSAL) {
        if (data.n == 0 || data.n > RAFT_COMMAND_BYTES_MAX)
            return LEAT_EPROTO;
        post(t, (struct request){.kind = REQUEST_PROPOSE, .is_forwarded = true}, data);
        return 0;
    }

    int rc = raft_driver_receive(t->driver, from, data, now_ms());
    after_event(t);
    return rc;
}

static void on_gone(void *arg, int32_t node)
{
    struct raft_thread *t = arg;

    raft_driver_node_gone(t->driver, node, now_ms());
    after_event(t);
}

static void on_connected(void *arg, int32_t node)
{
    struct raft_thread *t = arg;

    raft_driver_node_connected(t->driver, node, now_ms());
    after_event(t);
}

static void on_deadline(void *arg)
{
    struct raft_thread *t = arg;

    raft_driver_tick(t->driver, now_ms());
    after_event(t);
}

static void on_tick(void *arg)
{
    struct raft_thread *t = arg;
    const struct raft_view *view = raft_driver_view(t->driver);
    int64_t now = now_ms();

    if (t->ticked_ms != 0 && now - t->ticked_ms > STALL_MS)
        t->caught_up_ms = now + CATCH_UP_MS;
    t->ticked_ms = now;
    raft_network_tick(t->network, &view->members);
    log_comparison(t, view);
    NOTIFY(t, tick, view, now);
    if (raft_driver_wants_snapshot(t->driver) && now >= t->snapshot_ms) {
        t->snapshot_ms = now + SNAPSHOT_AGAIN_MS;
        NOTIFY(t, wants_snapshot);
    }
    after_event(t);
    timer_arm(t->tick, RAFT_TICK_MS);
}

// --- life cycle ---

int raft_thread_open(struct raft_thread **out, const struct raft_thread_config *config,
                     struct err *e)
{
    static const struct raft_driver_hooks hooks = {on_send, on_committed, on_restore, on_changed};
    struct raft_thread *t = heap_zalloc(sizeof *t);

    t->config = *config;
    if (t->config.timeout_ms == 0)
        t->config.timeout_ms = RAFT_TIMEOUT_MS_DEFAULT;
    pthread_mutex_init(&t->lock, NULL);
    list_init(&t->waiting);

    struct raft_driver_config driver = {.node = config->node,
                                        .timeout_ms = t->config.timeout_ms,
                                        .seed = (uint32_t)random_entropy_u64(),
                                        .applied_index = config->applied_index,
                                        .window = WINDOW_ENTRIES,
                                        .window_bytes = WINDOW_BYTES,
                                        .snapshot_every = config->snapshot_every,
                                        .snapshot_keeps = (config->snapshot_every + 4) / 5,
                                        .storage_ops = &raft_db_ops,
                                        .storage = config->db,
                                        .hooks = &hooks,
                                        .arg = t};
    int rc = raft_driver_open(&t->driver, &driver, e);
    if (rc == 0 && (t->loop = loop_new(e)) == NULL)
        rc = LEAT_EIO;
    if (rc < 0) {
        raft_driver_close(t->driver);
        raft_thread_free(t);
        return rc;
    }
    t->view = *raft_driver_view(t->driver);
    *out = t;
    return 0;
}

void raft_thread_listen(struct raft_thread *t, const struct raft_listener *listener, void *arg)
{
    ASSERT(!t->is_started && t->n_listeners < LISTENERS_MAX);
    t->listeners[t->n_listeners].hooks = listener;
    t->listeners[t->n_listeners++].arg = arg;
}

static void *run_loop(void *arg)
{
    struct raft_thread *t = arg;

    loop_run(t->loop);
    return NULL;
}

int raft_thread_start(struct raft_thread *t, struct err *e)
{
    static const struct raft_network_hooks hooks = {on_received, on_gone, on_connected};

    ASSERT(t->network == NULL && t->driver != NULL);
    t->network = raft_network_open(t->loop, &t->config, &hooks, t);
    t->tick = timer_new(t->loop, on_tick, t);
    t->deadline = timer_new(t->loop, on_deadline, t);
    timer_arm(t->tick, 0);
    timer_arm(t->deadline, 0);
    if (thread_start(&t->thread, "raft", run_loop, t) != 0)
        return err_set(e, LEAT_ELIMIT, "cannot start the thread of Raft");
    t->is_started = true;
    return 0;
}

void raft_thread_stop(struct raft_thread *t)
{
    if (t == NULL || t->loop == NULL || t->is_stopped)
        return;
    pthread_mutex_lock(&t->lock);
    t->is_stopped = true;
    pthread_mutex_unlock(&t->lock);
    if (t->is_started) {
        loop_stop(t->loop);
        pthread_join(t->thread, NULL);
    }
    timer_free(t->tick);
    timer_free(t->deadline);
    raft_driver_close(t->driver);
    t->driver = NULL;
    for (; t->n_waiting > 0; t->n_waiting--)
        cancel(container_of(list_pop(&t->waiting), struct request, message.link));
    raft_network_close(t->network);
    loop_turn(t->loop); // the requests that are still posted
}

void raft_thread_free(struct raft_thread *t)
{
    if (t == NULL)
        return;
    raft_thread_stop(t);
    loop_free(t->loop);
    pthread_mutex_destroy(&t->lock);
    heap_free(t);
}
