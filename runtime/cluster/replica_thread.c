// SPDX-License-Identifier: Apache-2.0
//
// The event loop of replication. Callbacks only note what has happened, and the end of each turn
// reports and sends for all of them together, so frames share system calls under load.
//
// A barrier separates two roles. Before a follower describes its copies, and before a leader reads
// where its partitions end, the broker must follow, and all appends and copies must have ended.
#include "runtime/cluster/replica_thread.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/thread_start.h"
#include "runtime/broker/core.h"
#include "runtime/cluster/replica_internal.h"
#include "runtime/io/timer.h"
#include "runtime/log/deferred_sync.h"
#include "runtime/log/partition_replication.h"

enum {
    WORKERS_MAX = 16,
    FOLLOWER_TICK_MS = 100,
    REPEAT_MESSAGE_MS = 60000,
    NO_HAND_OVER = -1,
    RECEIVED_BYTES_MAX = 64 * 1024 * 1024,
    UNSENT_BYTES_MAX = 1024 * 1024,
    OPEN_TIMEOUTS = 4, // the election timeouts that dialing may take
};

static thread_local const struct replica_thread *running_here;

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

bool repeated_message_is_due(struct repeated_message *last, const char *text)
{
    uint64_t hash = bytes_hash(bytes_str(text), 0);

    if (hash == last->hash && now_ms() - last->logged_ms < REPEAT_MESSAGE_MS)
        return false;
    *last = (struct repeated_message){.hash = hash, .logged_ms = now_ms()};
    return true;
}

bool replica_disk_is_full(const struct replica_thread *t)
{
    return t->slots->storage != NULL && t->slots->storage->full;
}

static void on_wake(struct loop_message *m)
{
    container_of(m, struct replica_thread, wake)->is_wake_posted = false;
}

void replica_wake(struct replica_thread *t)
{
    if (!atomic_exchange(&t->is_wake_posted, true))
        loop_post(t->loop, &t->wake);
}

bool replica_is_own_thread(const struct replica_thread *t)
{
    return running_here == t;
}

// --- the broker's role ---

// Runs on the broker's loop.
static void on_role_reached(void *arg, struct broker_role role, int rc, const struct err *e)
{
    struct replica_thread *t = arg;

    if (rc < 0) {
        warn_server(CODE("handover-disturbed"), "nodes",
                    "this node cannot serve, and tries to hand over: %s", e->text);
        replica_thread_hand_over(t, 0);
        return;
    }
    t->config.hooks->role_reached(t->config.arg, role);
    if (role.kind == BROKER_FOLLOWING) {
        t->n_roles_pending--;
        replica_wake(t);
    }
}

void replica_request_role(struct replica_thread *t, struct broker_role role)
{
    role.node = t->view.view.self.number;
    if (role.kind == BROKER_FOLLOWING)
        t->n_roles_pending++;
    broker_request_role(t->config.broker, role, on_role_reached, t);
}

// --- the barrier ---

// Runs on a worker.
static void run_barrier(struct work *work)
{
    const struct replica_barrier *b = container_of(work, struct replica_barrier, work);

    for (size_t i = 0; i < b->n_slots; i++) {
        struct partition *p = b->slots[i]->partition;

        partition_await_appends(p);
        if (partition_flushed(p) < partition_end(p))
            partition_request_sync(p);
    }
    for (size_t i = 0; i < b->n_slots; i++) {
        struct partition *p = b->slots[i]->partition;

        if (b->syncs && partition_flushed(p) < partition_end(p))
            (void)!partition_sync(p, NULL); // a failure shows in the partition's state
        slot_unref(b->slots[i]);
    }
}

static void end_barrier(struct work *work)
{
    struct replica_thread *t = container_of(work, struct replica_thread, barrier.work);
    struct replica_barrier *b = &t->barrier;
    enum barrier_goal goal = b->goal;

    heap_free(b->slots);
    b->is_running = false;
    if (b->is_outdated || t->is_stopped)
        return;
    b->goal = BARRIER_NONE;
    replica_partitions_update(t);
    if (goal == BARRIER_DESCRIBE)
        replica_writer_describe(t->writer, b->link);
    else
        replica_sender_opened(t->sender, b->link.epoch);
}

static void begin_barrier(struct replica_thread *t)
{
    const struct replica_partitions *all = &t->partitions;
    struct replica_barrier *b = &t->barrier;

    if (b->goal == BARRIER_NONE || b->is_running || t->n_roles_pending > 0 ||
        !replica_writer_is_idle(t->writer))
        return;
    replica_partitions_update(t); // the broker may have opened another one before it followed
    b->is_running = true;
    b->is_outdated = false;
    b->syncs = b->goal == BARRIER_OPEN;
    b->slots = heap_alloc((all->n + 1) * sizeof(struct slot *));
    b->n_slots = 0;
    for (size_t i = 0; i < all->n; i++)
        if (all->items[i] != NULL && all->items[i]->slot != NULL)
            b->slots[b->n_slots++] = slot_retain(all->items[i]->slot);
    b->work = (struct work){.run = run_barrier, .done = end_barrier};
    worker_submit(&t->workers, &b->work);
}

void replica_await_barrier(struct replica_thread *t, enum barrier_goal goal, struct link_id link)
{
    t->barrier.goal = goal;
    t->barrier.link = link;
    t->barrier.is_outdated = true;
}

// --- turns, ticks and views ---

static void publish_status(struct replica_thread *t)
{
    struct replica_thread_status status = t->status; // only this thread changes it

    status.epoch = t->view.view.term;
    status.is_copying = replica_writer_is_copying(t->writer);
    replica_sender_status(t->sender, &status);
    pthread_mutex_lock(&t->status_lock);
    t->status = status;
    pthread_mutex_unlock(&t->status_lock);
}

static void on_turn_ended(struct loop_hook *hook)
{
    struct replica_thread *t = container_of(hook, struct replica_thread, turn);

    if (t->hand_over_to != NO_HAND_OVER) {
        int32_t node = atomic_exchange(&t->hand_over_to, NO_HAND_OVER);

        replica_sender_step(t->sender, &(struct lead_event){.kind = LEAD_HAND_OVER, .node = node});
    }
    replica_partitions_update(t);
    replica_writer_report(t->writer);
    replica_sender_send(t->sender);
    begin_barrier(t);
}

static void arm_tick(struct replica_thread *t)
{
    timer_arm(t->tick, t->status.state == LEAD_FOLLOWING ? FOLLOWER_TICK_MS : LEAD_TICK_MS);
}

static void on_tick(void *arg)
{
    struct replica_thread *t = arg;

    replica_writer_check_disk(t->writer);
    replica_sender_step(t->sender, &(struct lead_event){.kind = LEAD_HEALTH,
                                                        .health.disk_full = replica_disk_is_full(t),
                                                        .paused = now_ms() < t->paused_until_ms});
    replica_sender_step(t->sender, &(struct lead_event){.kind = LEAD_TICK});
    publish_status(t);
    arm_tick(t);
}

struct view_message {
    struct loop_message message;
    struct replica_thread *thread;
    struct replica_view view;
};

static void on_view(struct loop_message *m)
{
    struct view_message *posted = container_of(m, struct view_message, message);
    struct replica_thread *t = posted->thread;
    bool followed = t->status.state == LEAD_FOLLOWING;

    if (!t->is_stopped) {
        t->view = posted->view;
        replica_partitions_drop_deleted(t);
        replica_writer_view(t->writer, &t->view.view);
        replica_sender_step(t->sender,
                            &(struct lead_event){.kind = LEAD_VIEW, .view = &t->view.view});
        publish_status(t);
        if (followed && t->status.state != LEAD_FOLLOWING)
            arm_tick(t);
    }
    heap_free(posted);
}

void replica_thread_view(struct replica_thread *t, const struct replica_view *view)
{
    struct view_message *posted = heap_alloc(sizeof *posted);

    *posted = (struct view_message){.message.run = on_view, .thread = t, .view = *view};
    loop_post(t->loop, &posted->message);
}

void replica_thread_hand_over(struct replica_thread *t, int32_t node)
{
    t->hand_over_to = node;
    replica_wake(t);
}

void replica_thread_pause(struct replica_thread *t, int64_t ms)
{
    t->paused_until_ms = now_ms() + ms;
}

void replica_thread_status(struct replica_thread *t, struct replica_thread_status *out)
{
    pthread_mutex_lock(&t->status_lock);
    *out = t->status;
    pthread_mutex_unlock(&t->status_lock);
    out->n_cut_records = t->n_cut_records;
    out->n_resets = t->n_resets;
    out->ack_wait = histogram_read(&t->ack_wait);
}

// --- channels: those with a user were dialed by the sender ---

static void on_channel_opened(void *arg, struct peer_channel *c)
{
    (void)arg;
    if (peer_channel_user(c) != NULL)
        replica_sender_connected(c);
}

static int on_channel_framed(void *arg, struct peer_channel *c, struct frame *frame)
{
    struct replica_thread *t = arg;

    if (peer_channel_user(c) != NULL)
        replica_sender_framed(c, frame);
    else
        replica_writer_framed(t->writer, c, frame);
    return 0;
}

static void on_channel_has_room(void *arg, struct peer_channel *c)
{
    (void)c;
    replica_wake(arg);
}

static void on_channel_closed(void *arg, struct peer_channel *c, const struct err *why)
{
    struct replica_thread *t = arg;

    if (peer_channel_user(c) != NULL)
        replica_sender_closed(c, why);
    else
        replica_writer_closed(t->writer, c);
}

// --- life cycle ---

int replica_thread_open(struct replica_thread **out, const struct replica_thread_config *config,
                        struct err *e)
{
    struct loop *loop = loop_new(e);

    *out = NULL;
    if (loop == NULL)
        return LEAT_EIO;
    struct replica_thread *t = heap_zalloc(sizeof *t);

    t->config = *config;
    t->slots = &config->broker->slots;
    t->loop = loop;
    t->turn.turn_ended = on_turn_ended;
    t->wake.run = on_wake;
    t->hand_over_to = NO_HAND_OVER;
    pthread_mutex_init(&t->status_lock, NULL);
    workers_init(&t->workers, loop, WORKERS_MAX);
    t->sender = replica_sender_new(t);
    t->writer = replica_writer_new(t);
    replica_partitions_init(t);
    *out = t;
    return 0;
}

static void *run_loop(void *arg)
{
    struct replica_thread *t = arg;

    running_here = t;
    loop_run(t->loop);
    return NULL;
}

int replica_thread_start(struct replica_thread *t, struct err *e)
{
    static const struct peer_channel_hooks hooks = {
        .opened = on_channel_opened,
        .framed = on_channel_framed,
        .has_room = on_channel_has_room,
        .closed = on_channel_closed,
    };

    loop_hook_add(t->loop, &t->turn); // before the channels' hook, which writes what this one sends
    t->channels = peer_channels_open(t->config.port, t->loop,
                                     &(struct peer_channel_config){
                                         .service = PEER_SERVICE_RECORDS,
                                         .frame_max = REPLICA_FRAME_BYTES_MAX,
                                         .received_max = RECEIVED_BYTES_MAX,
                                         .unsent_max = UNSENT_BYTES_MAX,
                                         .open_ms = OPEN_TIMEOUTS * t->config.timeout_ms,
                                         .hooks = &hooks,
                                         .arg = t,
                                     });
    t->tick = timer_new(t->loop, on_tick, t);
    arm_tick(t);
    int rc = thread_start(&t->thread, "log-replica", run_loop, t);
    t->is_started = rc == 0;
    return rc == 0 ? 0 : err_errno(e, rc, "cannot start the replica thread");
}

void replica_thread_stop(struct replica_thread *t)
{
    if (t == NULL || t->is_stopped)
        return;
    if (t->is_started) {
        loop_stop(t->loop);
        pthread_join(t->thread, NULL);
        // No high watermark moves any more, so nobody may go on waiting for one.
        replica_request_role(t, (struct broker_role){.kind = BROKER_FOLLOWING,
                                                     .epoch = t->view.view.term,
                                                     .leader = NO_LEADER});
    }
    t->is_stopped = true;
    if (t->channels != NULL)
        loop_hook_remove(t->loop, &t->turn);
    timer_free(t->tick);
    replica_sender_stop(t->sender);
    replica_writer_stop(t->writer);
    workers_finish(&t->workers);
    peer_channels_close(t->channels);
    replica_partitions_deinit(t);
    pthread_mutex_lock(&t->status_lock);
    t->status = (struct replica_thread_status){.epoch = t->status.epoch};
    pthread_mutex_unlock(&t->status_lock);
}

void replica_thread_free(struct replica_thread *t)
{
    if (t == NULL)
        return;
    replica_thread_stop(t);
    loop_turn(t->loop); // frees the views that were posted too late
    workers_deinit(&t->workers);
    replica_sender_free(t->sender);
    replica_writer_free(t->writer);
    loop_free(t->loop);
    pthread_mutex_destroy(&t->status_lock);
    heap_free(t);
}
