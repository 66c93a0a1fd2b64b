// SPDX-License-Identifier: Apache-2.0
//
// The leader's side of log shipping: the shell that carries out the effects of lead_step. Records
// are read from the page cache on the loop, without waiting for the leader's own sync. A read that
// would wait for the disk goes to a worker, and holds up only its own follower.
#include "runtime/base/array.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/minmax.h"
#include "runtime/base/trace.h"
#include "runtime/cluster/replica_internal.h"
#include "runtime/cluster/replica_read.h"
#include "runtime/log/partition_replication.h"

enum {
    SEND_BYTES = 128 * 1024, // smaller frames share a buffer
    HAVE_BYTES_MAX = 256 * 1024 * 1024,
    BEHIND_EVERY_MS = 500, // the interval at which the followers' missing bytes are estimated
};

struct replica_link {
    struct replica_sender *sender;
    int32_t node;
    struct replica_open open;
    struct peer_channel *channel; // NULL while the link is unused
    bool is_described;            // whether `have` is complete
    struct buf have;              // its entries, until they have been stepped
    struct replica_health health;
    size_t n_empty; // the next frames that go without batches
    struct buf out; // frames that the channel does not have yet
};

struct replica_sender {
    struct replica_thread *thread;
    struct lead *lead;
    struct lead_effects effects;
    struct replica_link links[CLUSTER_NODES_MAX];
    struct repeated_message messages[CLUSTER_NODES_MAX]; // by node number, modulo their count
    int64_t behind_at_ms;
};

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

static struct replica_partition *partition_at(const struct replica_sender *s, uint32_t number)
{
    const struct replica_partitions *all = &s->thread->partitions;

    ASSERT(number < all->n && all->items[number] != NULL);
    return all->items[number];
}

// --- links ---

static struct replica_link *find_link(struct replica_sender *s, struct link_id id)
{
    for (struct replica_link *link = s->links; link < s->links + CLUSTER_NODES_MAX; link++)
        if (link->channel != NULL && link_id_eq(link->open.link, id))
            return link;
    return NULL;
}

static unsigned link_bit(const struct replica_link *link)
{
    return 1U << (link - link->sender->links);
}

static const char *address_of(const struct replica_view *view, int32_t node)
{
    for (int32_t i = 0; i < view->view.n_nodes; i++)
        if (view->view.nodes[i].id.number == node)
            return view->addresses[i];
    UNREACHABLE("the leader connects only to nodes of its view");
}

static void connect_link(struct replica_sender *s, const struct lead_effect *effect)
{
    struct replica_link *link = s->links;

    while (link->channel != NULL) {
        link++;
        ASSERT(link < s->links + CLUSTER_NODES_MAX);
    }
    *link = (struct replica_link){.sender = s, .node = effect->node, .open = effect->open};
    link->channel =
        peer_channel_dial(s->thread->channels, address_of(&s->thread->view, link->node), link);
}

// Frees the link, but does not close its channel.
static void forget_link(struct replica_link *link, const char *reason)
{
    struct replica_sender *s = link->sender;
    const struct replica_partitions *all = &s->thread->partitions;

    if (repeated_message_is_due(&s->messages[link->node % CLUSTER_NODES_MAX], reason))
        trace(TRACE_INFO, "nodes", "copying to node %d has stopped: %s", link->node, reason);
    for (size_t i = 0; link->is_described && i < all->n; i++)
        if (all->items[i] != NULL)
            all->items[i]->resets &= ~link_bit(link);
    buf_deinit(&link->have);
    buf_deinit(&link->out);
    link->channel = NULL;
}

static void close_link(struct replica_link *link, const char *reason)
{
    peer_channel_close(link->channel);
    forget_link(link, reason);
}

// --- effects ---

static void move_hw(struct replica_sender *s, struct replica_partition *part, int64_t offset)
{
    partition_move_hw(part->slot->partition, offset);
    if (part->sample_end > 0 && offset >= part->sample_end) {
        part->sample_end = 0;
        histogram_add(&s->thread->ack_wait,
                      (clock_mono_ns(clock_system()) - part->sample_ns) / 1000);
    }
}

static void change_role(struct replica_sender *s, const struct lead_effect *effect)
{
    struct broker_role role = {.kind = BROKER_FOLLOWING,
                               .epoch = effect->epoch,
                               .leader = effect->node != 0 ? effect->node : -1};

    if (effect->state != LEAD_FOLLOWING)
        role.kind = effect->state == LEAD_SERVING ? BROKER_SERVING : BROKER_LEADING;
    if (role.kind == BROKER_SERVING)
        trace(TRACE_INFO, "nodes", "this node serves as the leader of epoch %d", role.epoch);
    replica_request_role(s->thread, role);
}

static void carry_out_on_link(struct replica_link *link, const struct lead_effect *effect)
{
    if (link == NULL)
        return;
    if (effect->kind == LEAD_DO_CLOSE) {
        close_link(link, effect->reason);
        return;
    }
    if (effect->kind == LEAD_DO_TRUST) {
        replica_frame_encode(&(struct replica_frame){.type = REPLICA_TRUST}, &link->out);
        return;
    }
    struct replica_partition *part = partition_at(link->sender, effect->slot);

    if (effect->kind == LEAD_DO_RESET) // it is sent with the partition's first records
        part->resets |= link_bit(link);
    else
        replica_frame_encode(&(struct replica_frame){.type = REPLICA_CUT,
                                                     .key = part->key,
                                                     .offset = effect->offset},
                             &link->out);
}

static void carry_out(struct replica_sender *s, const struct lead_effect *effect)
{
    const struct replica_thread_config *config = &s->thread->config;

    switch (effect->kind) {
    case LEAD_DO_ROLE:
        change_role(s, effect);
        break;
    case LEAD_DO_OPEN:
        replica_await_barrier(s->thread, BARRIER_OPEN, (struct link_id){.epoch = effect->epoch});
        break;
    case LEAD_DO_PROPOSE:
        config->hooks->propose(config->arg, effect->in_sync);
        break;
    case LEAD_DO_TRANSFER:
        config->hooks->transfer(config->arg, s->thread->view.view.term, effect->node);
        break;
    case LEAD_DO_CONNECT:
        connect_link(s, effect);
        break;
    case LEAD_DO_CLOSE:
    case LEAD_DO_CUT:
    case LEAD_DO_RESET:
    case LEAD_DO_TRUST:
        carry_out_on_link(find_link(s, effect->link), effect);
        break;
    case LEAD_DO_MOVE_HW:
        move_hw(s, partition_at(s, effect->slot), effect->offset);
        break;
    case LEAD_DO_HOLD_CLEANER:
        partition_hold_cleaner(partition_at(s, effect->slot)->slot->partition,
                               effect->hold ? 0 : INT64_MAX);
        break;
    case LEAD_DO_LOG:
        if (effect->warn)
            warn_server(CODE("under-replicated"), "nodes", "node %d %s", effect->node,
                        effect->reason);
        else
            trace(TRACE_INFO, "nodes", "node %d %s", effect->node, effect->reason);
        break;
    }
}

static void carry_out_all(struct replica_sender *s)
{
    for (size_t i = 0; i < s->effects.n; i++)
        carry_out(s, &s->effects.items[i]);
    s->effects.n = 0;
}

void replica_sender_step(struct replica_sender *s, struct lead_event *event)
{
    ASSERT(s->effects.n == 0);
    event->now_ms = now_ms();
    lead_step(s->lead, event, &s->effects);
    carry_out_all(s);
}

static struct lead_event link_event(const struct replica_link *link, enum lead_event_kind kind)
{
    return (struct lead_event){.kind = kind, .node = link->node, .link = link->open.link};
}

static void fail_link(struct replica_link *link, const char *reason)
{
    struct lead_event event = link_event(link, LEAD_CLOSED);

    close_link(link, reason);
    replica_sender_step(link->sender, &event);
}

void replica_sender_reconnect(struct replica_sender *s, const char *reason)
{
    for (struct replica_link *link = s->links; link < s->links + CLUSTER_NODES_MAX; link++)
        if (link->channel != NULL)
            fail_link(link, reason);
}

// --- partitions ---

void replica_sender_changed(struct replica_sender *s, struct replica_partition *part)
{
    struct lead_positions at = {.metadata_index = part->metadata_index, .damaged = part->damaged};

    if (lead_state(s->lead) < LEAD_OPENING)
        return;
    if (part->slot != NULL) {
        const struct partition *p = part->slot->partition;

        // Reading the lower positions first keeps them in order while they move.
        at.cleanings = partition_swap_count(p);
        at.cleaned = partition_rewritten_below(p);
        at.start = partition_start(p);
        at.hw = partition_hw(p);
        at.synced = partition_flushed(p);
        at.end = partition_end(p);
        at.clean_limit = partition_clean_limit(p);
    }
    if (part->sample_end == 0 && at.end > at.hw && lead_state(s->lead) == LEAD_SERVING) {
        part->sample_end = at.end;
        part->sample_ns = clock_mono_ns(clock_system());
    }
    replica_sender_step(
        s, &(struct lead_event){.kind = LEAD_PARTITION, .slot = part->number, .positions = &at});
}

void replica_sender_removed(struct replica_sender *s, const struct replica_partition *part)
{
    replica_sender_step(s, &(struct lead_event){.kind = LEAD_REMOVED, .slot = part->number});
}

void replica_sender_opened(struct replica_sender *s, int32_t epoch)
{
    const struct replica_partitions *all = &s->thread->partitions;

    if (lead_state(s->lead) != LEAD_OPENING || epoch != s->thread->view.view.term)
        return;
    for (size_t i = 0; i < all->n; i++) {
        struct replica_partition *part = all->items[i];

        if (part == NULL)
            continue;
        part->sample_end = 0;
        replica_partition_check(part, epoch);
        replica_sender_changed(s, part);
    }
    replica_sender_step(s, &(struct lead_event){.kind = LEAD_OPENED, .link.epoch = epoch});
}

// --- matching ---

static void step_have(struct replica_link *link, struct lead_event event,
                      struct replica_partition *part)
{
    struct epochs ours = {0};

    if (part->slot != NULL)
        partition_epochs(part->slot->partition, &ours);
    event.slot = part->number;
    event.epochs = &ours;
    replica_sender_changed(link->sender, part);
    replica_sender_step(link->sender, &event);
    epochs_deinit(&ours);
}

// Steps the follower's entries. Each step may close the link, and the later ones are then ignored.
static void match(struct replica_link *link)
{
    struct replica_sender *s = link->sender;
    struct lead_event event = link_event(link, LEAD_HAVE);
    struct buf entries = link->have;
    struct bytes rest = buf_bytes(&entries);
    struct partition_key key;
    struct replica_have have;

    link->have = BUF_EMPTY;
    event.have = &have;
    event.health = link->health;
    // A full disk refuses the first batch. So each partition first gets a frame that can free
    // space: one with only the leader's start, or a reset.
    link->n_empty = link->health.disk_full ? s->thread->partitions.n : 0;
    while (replica_have_decode(&rest, &key, &have) == 1) {
        struct replica_partition *part = replica_partition_find(s->thread, key);

        if (part != NULL)
            step_have(link, event, part);
        epochs_deinit(&have.epochs);
    }
    buf_deinit(&entries);
    event.kind = LEAD_HAVE_END;
    replica_sender_step(s, &event);
}

// Opens the partitions in which a follower has records although the leader has no files.
struct opening {
    struct work work;
    struct replica_sender *sender;
    struct link_id link;
    struct partition_key *keys;
    size_t n, cap;
};

static void run_opening(struct work *work)
{
    const struct opening *o = container_of(work, struct opening, work);
    struct slots *slots = o->sender->thread->slots;
    struct slot *slot;

    for (size_t i = 0; i < o->n; i++) // this starts them all in parallel
        if (slot_try_get_by_id(slots, o->keys[i].topic, o->keys[i].index, &slot, NULL) == 0)
            slot_unref(slot);
    for (size_t i = 0; i < o->n; i++)
        if (slot_get_by_id(slots, o->keys[i].topic, o->keys[i].index, &slot, NULL) == 0)
            slot_unref(slot);
}

static void end_opening(struct work *work)
{
    struct opening *o = container_of(work, struct opening, work);
    struct replica_thread *t = o->sender->thread;

    for (size_t i = 0; i < o->n && find_link(o->sender, o->link) != NULL; i++)
        if (replica_partition_exists(t, o->keys[i]))
            replica_partitions_add_unopened(t, o->keys[i]);
    struct replica_link *link = find_link(o->sender, o->link);
    if (link != NULL)
        match(link);
    heap_free(o->keys);
    heap_free(o);
}

static void on_have_end(struct replica_link *link, struct replica_health health)
{
    struct replica_thread *t = link->sender->thread;
    struct opening o = {.work = {.run = run_opening, .done = end_opening},
                        .sender = link->sender,
                        .link = link->open.link};
    struct bytes rest = buf_bytes(&link->have);
    struct partition_key key;
    struct replica_have have;
    int rc;

    link->is_described = true;
    link->health = health;
    while ((rc = replica_have_decode(&rest, &key, &have)) == 1) {
        if (hashmap_get(&t->partitions.by_key, partition_key_bytes(&key)) == NULL)
            ARRAY_PUSH(o.keys, o.n, o.cap, key);
        epochs_deinit(&have.epochs);
    }
    if (rc < 0) {
        heap_free(o.keys);
        fail_link(link, "the node has sent a malformed list of partitions");
    } else if (o.n == 0) {
        match(link);
    } else {
        struct opening *pending = heap_alloc(sizeof *pending);

        *pending = o;
        worker_submit(&t->workers, &pending->work);
    }
}

// --- the hooks of channels ---

void replica_sender_connected(struct peer_channel *c)
{
    const struct replica_link *link = peer_channel_user(c);
    struct buf out = BUF_EMPTY;

    replica_frame_encode(&(struct replica_frame){.type = REPLICA_OPEN,
                                                 .cluster = link->sender->thread->config.cluster,
                                                 .open = link->open},
                         &out);
    peer_channel_send(c, &out);
}

void replica_sender_framed(struct peer_channel *c, struct frame *frame)
{
    struct replica_link *link = peer_channel_user(c);
    struct replica_frame f;

    if (replica_frame_decode(bytes_of(frame->bytes, frame->n), &f) != 0) {
        fail_link(link, "the node has sent a malformed frame");
    } else if (f.type == REPLICA_SYNCED) {
        struct lead_event event = link_event(link, LEAD_SYNCED);

        event.n_frames = f.n_frames;
        replica_sender_step(link->sender, &event);
    } else if (link->is_described || (f.type != REPLICA_HAVE && f.type != REPLICA_HAVE_END)) {
        fail_link(link, "the node has sent a frame out of order");
    } else if (f.type == REPLICA_HAVE_END) {
        on_have_end(link, f.health);
    } else if (link->have.n + f.body.n > HAVE_BYTES_MAX) {
        fail_link(link, "the node's list of partitions is too large");
    } else {
        buf_append_bytes(&link->have, f.body);
    }
    frame_free(frame);
}

void replica_sender_closed(struct peer_channel *c, const struct err *why)
{
    struct replica_link *link = peer_channel_user(c);
    struct lead_event event = link_event(link, LEAD_CLOSED);

    forget_link(link, why->text);
    replica_sender_step(link->sender, &event);
}

// --- sending ---

// Reports a read that has ended on a link that is still open, so that the log cannot have been
// truncated under it. Returns whether its frames are to be sent.
static bool end_read(struct replica_sender *s, const struct replica_read *read, int rc,
                     const struct err *e)
{
    if (rc == 0) {
        bool valid = lead_read_done(s->lead, &read->lead, now_ms(), &s->effects);

        carry_out_all(s);
        return valid;
    }
    if (rc == LEAT_ECORRUPT || rc == LEAT_EIO)
        partition_mark_damaged(read->partition, e);
    struct replica_partition *part = replica_partition_find(s->thread, read->key);
    if (part != NULL)
        replica_sender_changed(s, part);
    bool goes_on =
        rc == LEAT_ERANGE && lead_read_failed(s->lead, &read->lead, now_ms(), &s->effects);
    carry_out_all(s);
    struct replica_link *link = find_link(s, read->lead.link);
    if (link != NULL && !goes_on)
        fail_link(link, e->text);
    replica_wake(s->thread); // the partition may have been marked as damaged on this thread
    return false;
}

// A read that waits for the disk.
struct slow_read {
    struct work work;
    struct replica_sender *sender;
    struct slot *slot;
    struct replica_read read;
    struct buf out;
    int rc;
    struct err err;
};

static void run_slow_read(struct work *work)
{
    struct slow_read *r = container_of(work, struct slow_read, work);

    r->rc = replica_read_frames(&r->read, true, &r->out, &r->err);
}

static void end_slow_read(struct work *work)
{
    struct slow_read *r = container_of(work, struct slow_read, work);
    struct replica_link *link = find_link(r->sender, r->read.lead.link);

    if (link != NULL && end_read(r->sender, &r->read, r->rc, &r->err)) {
        if (link->out.n > 0) // only `trust` can be written during a read
            peer_channel_send(link->channel, &link->out);
        peer_channel_send(link->channel, &r->out);
    }
    buf_deinit(&r->out);
    slot_unref(r->slot);
    heap_free(r);
}

static void begin_read(struct replica_link *link, const struct lead_read *next)
{
    struct replica_sender *s = link->sender;
    struct replica_partition *part = partition_at(s, next->slot);
    struct replica_read read = {.partition = part->slot->partition,
                                .key = part->key,
                                .reset = (part->resets & link_bit(link)) != 0,
                                .lead = *next};
    size_t before = link->out.n;
    struct err e;

    err_clear(&e);
    part->resets &= ~link_bit(link);
    if (link->n_empty > 0) {
        link->n_empty--;
        if (!read.reset)
            read.lead.limit = next->records.offset;
    }
    int rc = replica_read_frames(&read, false, &link->out, &e);
    if (rc == LEAT_EBUSY) {
        struct slow_read *r = heap_alloc(sizeof *r);

        *r = (struct slow_read){.work = {.run = run_slow_read, .done = end_slow_read},
                                .sender = s,
                                .slot = slot_retain(part->slot),
                                .read = read};
        worker_submit(&s->thread->workers, &r->work);
    } else if (!end_read(s, &read, rc, &e) && find_link(s, next->link) != NULL) {
        link->out.n = before;
    }
}

static void send_on_link(struct replica_link *link)
{
    struct replica_sender *s = link->sender;
    struct lead_read next;

    while (link->channel != NULL && link->is_described && peer_channel_has_room(link->channel) &&
           lead_read_next(s->lead, link->node, &next)) {
        begin_read(link, &next);
        if (link->out.n >= SEND_BYTES)
            peer_channel_send(link->channel, &link->out);
    }
    if (link->out.n > 0)
        peer_channel_send(link->channel, &link->out);
}

void replica_sender_send(struct replica_sender *s)
{
    for (struct replica_link *link = s->links; link < s->links + CLUSTER_NODES_MAX; link++)
        send_on_link(link);
}

// --- status ---

// Adds a partition's size, and the share of it that each follower lacks.
static void add_sizes(const struct replica_sender *s, const struct replica_partition *part,
                      struct replica_thread_status *status)
{
    const struct partition *p = part->slot->partition;
    int64_t start = partition_start(p), end = partition_end(p), bytes = partition_bytes(p);

    status->stored_bytes += bytes;
    for (int32_t i = 0; i < status->n_followers && start < end; i++) {
        const struct lead_follower_status *follower = &status->followers[i];
        int64_t synced = lead_follower_synced(s->lead, follower->node, part->number);
        int64_t lacking = max_i64(end - max_i64(synced, start), 0);

        if (follower->behind_ms > 0 && follower->connected)
            status->behind_bytes[i] +=
                (int64_t)((double)bytes * (double)lacking / (double)(end - start));
    }
}

void replica_sender_status(struct replica_sender *s, struct replica_thread_status *status)
{
    const struct replica_partitions *all = &s->thread->partitions;
    bool any_behind = false;

    status->state = lead_state(s->lead);
    status->awaited = lead_awaited(s->lead);
    status->n_followers = lead_followers(s->lead, status->followers);
    for (int32_t i = 0; i < status->n_followers; i++)
        any_behind |= status->followers[i].behind_ms > 0 && status->followers[i].connected;
    if (any_behind && now_ms() - s->behind_at_ms < BEHIND_EVERY_MS)
        return;
    memset(status->behind_bytes, 0, sizeof status->behind_bytes);
    status->stored_bytes = 0;
    if (!any_behind)
        return;
    s->behind_at_ms = now_ms();
    for (size_t i = 0; i < all->n; i++)
        if (all->items[i] != NULL && all->items[i]->slot != NULL)
            add_sizes(s, all->items[i], status);
}

// --- life cycle ---

struct replica_sender *replica_sender_new(struct replica_thread *t)
{
    struct replica_sender *s = heap_zalloc(sizeof *s);

    s->thread = t;
    s->lead = lead_create(&(struct lead_config){.timeout_ms = t->config.timeout_ms,
                                                .lag_timeout_ms = t->config.lag_timeout_ms});
    for (struct replica_link *link = s->links; link < s->links + CLUSTER_NODES_MAX; link++)
        link->sender = s;
    return s;
}

void replica_sender_stop(struct replica_sender *s)
{
    for (struct replica_link *link = s->links; link < s->links + CLUSTER_NODES_MAX; link++)
        if (link->channel != NULL)
            close_link(link, "this node is stopping");
}

void replica_sender_free(struct replica_sender *s)
{
    lead_destroy(s->lead);
    heap_free(s->effects.items);
    heap_free(s);
}
