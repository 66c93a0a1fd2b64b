// SPDX-License-Identifier: Apache-2.0
//
// The follower's side of log shipping: the shell that carries out the effects of follow_step.
// Frames are applied in order within a partition, in parallel across partitions, and are reported
// to the step function in the order of their arrival, as by a reorder buffer.
//
//   a frame is   on the list                until
//   waiting      `waiting`                  the metadata that it relies on is applied
//   queued       `admitted`, and its lane   the lane's earlier frames are applied
//   running      `admitted`, and its lane   the lane's worker returns
//   applied      `admitted`                 all earlier frames are applied
//
// Most frames are appended to the page cache on the loop, and skip the two middle states. A lane
// exists only while its partition needs a worker: to be opened, truncated, reset, rolled or synced.
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/base/trace.h"
#include "runtime/cluster/follow_step.h"
#include "runtime/cluster/replica_internal.h"
#include "runtime/cluster/replica_write.h"
#include "runtime/log/partition_replication.h"

enum { HAVE_FRAME_BYTES = 256 * 1024 };

struct write {
    struct link in_order, in_lane;
    struct frame *bytes; // what `frame` points into; NULL once it is applied
    struct replica_frame frame;
};

struct lane {
    struct work work;
    struct replica_writer *writer;
    struct partition_key key;
    struct write *running;
    struct link queued;
    atomic_bool is_canceled; // whether the connection has closed
    int rc;
    struct err err;
};

struct replica_writer {
    struct replica_thread *thread;
    struct follow *follow;
    struct follow_effects effects;
    struct peer_channel *channel; // the leader's connection, or NULL
    struct replica_open open;
    struct peer_channel *newcomer; // a connection whose `open` is being stepped, or NULL
    bool is_described;             // whether `have` has been sent
    struct replica_health health;  // as it was described
    bool may_have_synced;
    struct link waiting, admitted;
    struct hashmap lanes;
    struct repeated_message message;
};

static void write_free(struct write *write)
{
    list_remove(&write->in_order);
    list_remove(&write->in_lane);
    if (write->bytes != NULL)
        frame_free(write->bytes);
    heap_free(write);
}

static void mark_applied(struct write *write)
{
    frame_free(write->bytes);
    write->bytes = NULL;
}

// --- the connection ---

// Drops the frames of the connection, except those that are running.
static void forget_connection(struct replica_writer *w)
{
    struct bytes key;
    void *value;

    for (size_t i = 0; hashmap_next(&w->lanes, &i, &key, &value);) {
        struct lane *lane = value;

        lane->is_canceled = true;
        if (lane->running != NULL)
            list_remove(&lane->running->in_order);
    }
    for (struct link *l; (l = list_pop(&w->admitted)) != NULL;)
        write_free(container_of(l, struct write, in_order));
    for (struct link *l; (l = list_pop(&w->waiting)) != NULL;)
        write_free(container_of(l, struct write, in_order));
    w->channel = NULL;
    w->is_described = false;
}

enum closing { CLOSING_QUIET, CLOSING_NORMAL, CLOSING_FAILED };

static void log_closing(struct replica_writer *w, enum closing how, const struct peer_channel *c,
                        const char *reason)
{
    const char *peer = peer_channel_address(c);

    if (!repeated_message_is_due(&w->message, reason))
        return;
    if (how == CLOSING_FAILED)
        warn_server(CODE("under-replicated"), "nodes", "copying from %s has stopped: %s", peer,
                    reason);
    else
        trace(how == CLOSING_QUIET ? TRACE_DEBUG : TRACE_INFO, "nodes",
              "copying from %s has stopped: %s", peer, reason);
}

static void close_connection(struct replica_writer *w, enum closing how, const char *reason)
{
    log_closing(w, how, w->channel, reason);
    peer_channel_close(w->channel);
    forget_connection(w);
}

// --- effects ---

static void advance(const struct replica_writer *w, const struct follow_effect *effect)
{
    struct partition *p = w->thread->partitions.items[effect->slot]->slot->partition;

    partition_move_hw(p, effect->hw);
    partition_request_start(p, effect->start);
    partition_set_clean_limit(p, effect->clean_limit);
}

static void send_frame(struct replica_writer *w, const struct replica_frame *frame)
{
    struct buf out = BUF_EMPTY;

    replica_frame_encode(frame, &out);
    peer_channel_send(w->channel, &out);
}

static void carry_out(struct replica_writer *w, const struct follow_effect *effect)
{
    bool is_current = w->channel != NULL && link_id_eq(effect->link, w->open.link);

    switch (effect->kind) {
    case FOLLOW_DO_DESCRIBE:
        replica_await_barrier(w->thread, BARRIER_DESCRIBE, effect->link);
        break;
    case FOLLOW_DO_CLOSE:
        if (is_current) {
            close_connection(w, CLOSING_NORMAL, effect->reason);
        } else if (w->newcomer != NULL) {
            log_closing(w, CLOSING_NORMAL, w->newcomer, effect->reason);
            peer_channel_close(w->newcomer);
            w->newcomer = NULL;
        }
        break;
    case FOLLOW_DO_REPORT:
        if (is_current)
            send_frame(
                w, &(struct replica_frame){.type = REPLICA_SYNCED, .n_frames = effect->n_frames});
        break;
    case FOLLOW_DO_ADVANCE:
        advance(w, effect);
        break;
    }
}

static void step(struct replica_writer *w, const struct follow_event *event)
{
    ASSERT(w->effects.n == 0);
    follow_step(w->follow, event, &w->effects);
    for (size_t i = 0; i < w->effects.n; i++)
        carry_out(w, &w->effects.items[i]);
    w->effects.n = 0;
}

static void fail_connection(struct replica_writer *w, enum closing how, const char *reason)
{
    step(w, &(struct follow_event){.kind = FOLLOW_SYNCED}); // earlier frames may free space
    close_connection(w, how, reason);
    step(w, &(struct follow_event){.kind = FOLLOW_CLOSED, .link = w->open.link});
}

// --- writing ---

// Steps the frames that are applied and follow no other.
static void report_applied(struct replica_writer *w)
{
    while (!list_empty(&w->admitted)) {
        struct write *write = container_of(w->admitted.next, struct write, in_order);

        if (write->bytes != NULL)
            return;
        struct replica_frame f = write->frame;
        write_free(write);
        if (f.type != REPLICA_RECORDS)
            continue;
        const struct replica_partition *part = replica_partition_find(w->thread, f.key);
        bool is_open = part != NULL && part->slot != NULL;
        if (!is_open && w->channel != NULL && replica_partition_exists(w->thread, f.key)) {
            fail_connection(w, CLOSING_FAILED,
                            "a partition was created after its records had arrived");
            return;
        }
        step(w, &(struct follow_event){.kind = FOLLOW_WROTE,
                                       .link = w->open.link,
                                       .slot = is_open ? part->number : FOLLOW_NO_SLOT,
                                       .records = &f.records});
        w->may_have_synced = true;
    }
}

// Applies a frame on the loop. Returns LEAT_EBUSY if it needs a worker. After any other failure,
// the connection is closed and the frame freed.
static int try_write(struct replica_writer *w, struct write *write)
{
    const struct replica_partition *part =
        hashmap_get(&w->thread->partitions.by_key, partition_key_bytes(&write->frame.key));
    struct err e;

    if (part == NULL || part->slot == NULL)
        return LEAT_EBUSY;
    err_clear(&e);
    int rc = replica_try_write(part->slot->partition, &write->frame, &e);
    if (rc == 0)
        mark_applied(write);
    else if (rc != LEAT_EBUSY)
        fail_connection(w, CLOSING_FAILED, e.text);
    return rc;
}

static void run_lane(struct work *work)
{
    struct lane *lane = container_of(work, struct lane, work);

    if (!lane->is_canceled)
        lane->rc = replica_write(lane->writer->thread, &lane->running->frame, &lane->err);
}

static void submit_lane(struct lane *lane, struct write *write)
{
    lane->running = write;
    worker_submit(&lane->writer->thread->workers, &lane->work);
}

static void end_lane(struct work *work)
{
    struct lane *lane = container_of(work, struct lane, work);
    struct replica_writer *w = lane->writer;
    struct write *ended = lane->running;

    lane->running = NULL;
    if (lane->is_canceled)
        write_free(ended);
    else if (lane->rc != 0)
        fail_connection(w, CLOSING_FAILED, lane->err.text);
    else
        mark_applied(ended);
    if (!lane->is_canceled) // the worker may have opened the partition
        replica_partitions_update(w->thread);
    for (struct link *l; lane->running == NULL && (l = list_pop(&lane->queued)) != NULL;) {
        struct write *write = container_of(l, struct write, in_lane);

        if (try_write(w, write) == LEAT_EBUSY)
            submit_lane(lane, write);
    }
    if (lane->running == NULL) {
        hashmap_remove(&w->lanes, partition_key_bytes(&lane->key));
        heap_free(lane);
    }
    report_applied(w);
}

static void admit(struct replica_writer *w, struct write *write)
{
    struct partition_key key = write->frame.key;
    struct lane *lane = w->lanes.n > 0 ? hashmap_get(&w->lanes, partition_key_bytes(&key)) : NULL;

    list_push(&w->admitted, &write->in_order);
    if (lane != NULL) {
        ASSERT(!lane->is_canceled); // the barrier has waited for the lanes of earlier connections
        list_push(&lane->queued, &write->in_lane);
    } else if (try_write(w, write) == LEAT_EBUSY) {
        lane = heap_alloc(sizeof *lane);
        *lane = (struct lane){.work = {.run = run_lane, .done = end_lane}, .writer = w, .key = key};
        list_init(&lane->queued);
        hashmap_put(&w->lanes, partition_key_bytes(&key), lane);
        submit_lane(lane, write);
    }
}

// Admits the waiting frames as far as the metadata allows. The channel bounds their bytes.
static void admit_waiting(struct replica_writer *w)
{
    while (!list_empty(&w->waiting)) {
        struct write *write = container_of(w->waiting.next, struct write, in_order);
        enum follow_verdict verdict =
            follow_admit(w->follow, w->open.link, write->frame.records.metadata_index);

        if (verdict == FOLLOW_WAIT)
            break;
        if (verdict == FOLLOW_DROP) {
            fail_connection(w, CLOSING_NORMAL, "a newer connection has replaced it");
            return;
        }
        list_remove(&write->in_order);
        admit(w, write);
    }
    report_applied(w);
}

// --- the hooks of channels ---

static const char *check_open(const struct replica_writer *w, int rc, const struct replica_frame *f)
{
    if (rc == LEAT_EUNSUPPORTED)
        return "it uses a newer protocol; upgrade this node";
    if (rc != 0 || f->type != REPLICA_OPEN)
        return "its first frame is malformed";
    if (!uuid_eq(f->cluster, w->thread->config.cluster))
        return "it comes from another cluster";
    if (w->channel != NULL && link_id_eq(f->open.link, w->open.link))
        return "it has the number of the current connection";
    return NULL;
}

static void on_first_frame(struct replica_writer *w, struct peer_channel *c, struct bytes bytes)
{
    struct replica_frame f;
    const char *refusal = check_open(w, replica_frame_decode(bytes, &f), &f);

    if (refusal != NULL) {
        log_closing(w, CLOSING_FAILED, c, refusal);
        peer_channel_close(c);
        return;
    }
    w->newcomer = c;
    step(w, &(struct follow_event){.kind = FOLLOW_OPEN, .open = &f.open});
    if (w->newcomer == NULL)
        return;
    if (w->channel != NULL) // only a negative control leaves it open
        close_connection(w, CLOSING_NORMAL, "a newer connection has replaced it");
    w->newcomer = NULL;
    w->channel = c;
    w->open = f.open;
}

static void accept_trust(struct replica_writer *w, struct write *write)
{
    write_free(write);
    replica_sender_step(w->thread->sender, &(struct lead_event){.kind = LEAD_TRUSTED});
}

void replica_writer_framed(struct replica_writer *w, struct peer_channel *c, struct frame *frame)
{
    struct bytes bytes = bytes_of(frame->bytes, frame->n);

    if (w->thread->is_stopped) {
        peer_channel_close(c);
        frame_free(frame);
        return;
    }
    if (c != w->channel) {
        on_first_frame(w, c, bytes);
        frame_free(frame);
        return;
    }
    struct write *write = heap_alloc(sizeof *write);

    write->bytes = frame;
    list_init(&write->in_lane);
    list_push(&w->waiting, &write->in_order);
    int rc = replica_frame_decode(bytes, &write->frame);
    enum replica_frame_type type = write->frame.type;
    if (rc != 0)
        fail_connection(w, CLOSING_FAILED, "the leader has sent a malformed frame");
    else if (w->is_described && type == REPLICA_TRUST)
        accept_trust(w, write);
    else if (!w->is_described ||
             (type != REPLICA_RECORDS && type != REPLICA_CUT && type != REPLICA_RESET))
        fail_connection(w, CLOSING_FAILED, "the leader has sent a frame out of order");
    else
        admit_waiting(w);
}

void replica_writer_closed(struct replica_writer *w, struct peer_channel *c)
{
    if (c != w->channel)
        return;
    forget_connection(w);
    step(w, &(struct follow_event){.kind = FOLLOW_CLOSED, .link = w->open.link});
}

// --- describing and reporting ---

static void describe_partition(struct replica_partition *part, int32_t epoch, struct buf *entries)
{
    replica_partition_check(part, epoch);
    struct replica_have have = {.damaged = part->damaged};

    if (!have.damaged) {
        struct partition *p = part->slot->partition;

        have.start = partition_start(p);
        have.hw = partition_hw(p);
        have.end = partition_epochs(p, &have.epochs);
    }
    if (have.damaged || have.end > 0)
        replica_have_encode(part->key, &have, entries);
    epochs_deinit(&have.epochs);
}

void replica_writer_describe(struct replica_writer *w, struct link_id link)
{
    const struct replica_partitions *all = &w->thread->partitions;
    struct buf entries = BUF_EMPTY;

    if (w->channel == NULL || !link_id_eq(link, w->open.link))
        return;
    for (size_t i = 0; i < all->n; i++) {
        if (all->items[i] != NULL)
            describe_partition(all->items[i], link.epoch, &entries);
        if (entries.n >= HAVE_FRAME_BYTES || (i + 1 == all->n && entries.n > 0)) {
            send_frame(w,
                       &(struct replica_frame){.type = REPLICA_HAVE, .body = buf_bytes(&entries)});
            buf_clear(&entries);
        }
    }
    buf_deinit(&entries);
    w->health =
        (struct replica_health){.disk_full = replica_disk_is_full(w->thread), .takes_trust = true};
    w->is_described = true;
    send_frame(w, &(struct replica_frame){.type = REPLICA_HAVE_END, .health = w->health});
}

void replica_writer_report(struct replica_writer *w)
{
    if (w->may_have_synced && w->is_described)
        step(w, &(struct follow_event){.kind = FOLLOW_SYNCED});
    w->may_have_synced = false;
}

void replica_writer_check_disk(struct replica_writer *w)
{
    if (w->is_described && w->health.disk_full != replica_disk_is_full(w->thread))
        fail_connection(w, CLOSING_NORMAL,
                        w->health.disk_full ? "the disk has space again" : "the disk is full");
}

void replica_writer_changed(struct replica_writer *w, const struct replica_partition *part,
                            bool damaged)
{
    w->may_have_synced = true;
    if (w->is_described && damaged && !part->damaged)
        fail_connection(w, CLOSING_FAILED, "a partition is damaged, and must be copied again");
}

void replica_writer_removed(struct replica_writer *w, const struct replica_partition *part)
{
    step(w, &(struct follow_event){.kind = FOLLOW_REMOVED, .slot = part->number});
}

void replica_writer_view(struct replica_writer *w, const struct cluster_view *view)
{
    step(w, &(struct follow_event){.kind = FOLLOW_VIEW, .view = view});
    admit_waiting(w);
}

bool replica_writer_is_idle(const struct replica_writer *w)
{
    return w->lanes.n == 0;
}

bool replica_writer_is_copying(const struct replica_writer *w)
{
    return w->is_described;
}

// --- life cycle ---

static int64_t synced_offset(void *arg, uint32_t slot)
{
    const struct replica_thread *t = arg;

    return partition_flushed(t->partitions.items[slot]->slot->partition);
}

struct replica_writer *replica_writer_new(struct replica_thread *t)
{
    struct replica_writer *w = heap_zalloc(sizeof *w);

    w->thread = t;
    w->follow = follow_create(&(struct follow_config){.synced = synced_offset, .arg = t});
    list_init(&w->waiting);
    list_init(&w->admitted);
    hashmap_init(&w->lanes, random_entropy_u64());
    return w;
}

void replica_writer_stop(struct replica_writer *w)
{
    if (w->channel != NULL)
        close_connection(w, CLOSING_QUIET, "this node is stopping");
}

void replica_writer_free(struct replica_writer *w)
{
    ASSERT(w->channel == NULL && replica_writer_is_idle(w));
    follow_destroy(w->follow);
    hashmap_deinit(&w->lanes);
    heap_free(w->effects.items);
    heap_free(w);
}
