// SPDX-License-Identifier: Apache-2.0
//
// Each record of a state log is one batch without a key or a producer id. A partition is held only
// during a call.
#include "runtime/server/failover/partition_state_log.h"

#include <stdatomic.h>
#include <stdio.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/thread_wakeup.h"
#include "runtime/broker/reserved_topics.h"
#include "runtime/cluster/cluster.h"
#include "runtime/jobs/broker_backend.h"
#include "runtime/log/partition_replication.h"
#include "runtime/log/transactions.h"
#include "runtime/peer/peer_client.h"
#include "runtime/server/failover/job_state_topic.h"
#include "runtime/server/failover/log_description.h"

enum {
    CALL_MS = 10000,    // the longest wait for the high watermark
    DESCRIBE_MS = 5000, // the longest wait for a leader that describes the log
    ASK_MS = 2000,      // the time for one request to the leader
    ANSWER_MS = 1000,   // the part of it that the leader may wait
    RETRY_MS = 50,
    UNHOSTED_RETRY_MS = 1000,
    UNREPLICATED_RECORDS_MAX = 32, // bounds what a shipment puts in front of clients' records
    READ_BYTES = 1024 * 1024,
    NO_EPOCH = -1,
};

struct partition_logs {
    struct broker *broker;
    pthread_mutex_t lock;    // guards the fields below, and `watcher` and `unhosted_at` of each log
    struct cluster *cluster; // NULL unless attached, like `port`
    struct peer_port *port;
    int32_t admitted;
    struct link logs;
};

struct partition_log {
    struct state_log log;
    struct partition_logs *all;
    struct link link;
    char *topic, *name;
    int32_t partition, n_partitions;
    struct wakeup wakeup; // for the thread that is in a blocking call
    struct flush_watch watch;
    const struct partition *_Atomic awaited; // is only compared
    atomic_bool is_interrupted;
    _Atomic int32_t epoch; // the epoch of the last fence, or NO_EPOCH after `release`

    void (*watcher)(void *arg);
    void *watcher_arg;
    char unhosted_at[STATE_LOG_PEER_SIZE]; // the leader that was last found to lack the job, or ""

    // These are for the thread that is in a blocking call.
    struct uuid id;         // the topic's id at the last `describe`, `exists` or `fence`
    int64_t end;            // the offset after the last record appended
    atomic_bool has_writer; // whether a shipper has appended since the last `release`
    struct batch_builder builder;
    struct buf batches; // the batches that were read ahead
    size_t position;    // the place in `batches` of the batch at `next`
    int64_t next;
    struct arena arena; // the memory of the last record read
};

static struct partition_log *own_of(struct state_log *log)
{
    return container_of(log, struct partition_log, log);
}

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

// --- leadership ---

static struct leadership leadership_of(struct partition_logs *all)
{
    struct leadership is = {.own_epoch = NO_EPOCH};
    struct cluster_role role = {0};

    ASSERT_LOCKED(&all->lock);
    if (all->cluster != NULL) {
        cluster_role_until_expiry(all->cluster, &role);
    }
    if (role.kind == BROKER_SERVING && role.epoch == all->admitted) {
        is.own_epoch = role.epoch;
    } else if (role.leader != role.node) {
        snprintf(is.other, sizeof is.other, "%.*s", (int)sizeof is.other - 1, role.leader_peer);
    }
    return is;
}

struct leadership partition_logs_leadership(struct partition_logs *all)
{
    pthread_mutex_lock(&all->lock);
    struct leadership is = leadership_of(all);
    pthread_mutex_unlock(&all->lock);
    return is;
}

void partition_logs_wake(struct partition_logs *all)
{
    pthread_mutex_lock(&all->lock);
    for (struct link *at = all->logs.next; at != &all->logs; at = at->next) {
        struct partition_log *l = container_of(at, struct partition_log, link);

        wakeup_signal(&l->wakeup);
        if (l->watcher != NULL) {
            l->watcher(l->watcher_arg);
        }
    }
    pthread_mutex_unlock(&all->lock);
}

void partition_logs_admit(struct partition_logs *all, int32_t epoch)
{
    pthread_mutex_lock(&all->lock);
    all->admitted = epoch;
    pthread_mutex_unlock(&all->lock);
    partition_logs_wake(all);
}

static int explain_unhosted(const char *leader, struct err *e)
{
    return err_set(e, LEAT_EAGAIN,
                   "the leader at %s has no file for this job that loads: copy the job file there "
                   "and send SIGHUP, or choose another leader with `leat nodes lead`",
                   leader);
}

static void log_watch(struct state_log *log, void (*changed)(void *arg), void *arg)
{
    struct partition_log *l = own_of(log);

    pthread_mutex_lock(&l->all->lock);
    l->watcher = changed;
    l->watcher_arg = arg;
    pthread_mutex_unlock(&l->all->lock);
}

static void log_assignment(struct state_log *log, struct state_log_assignment *out)
{
    struct partition_log *l = own_of(log);

    pthread_mutex_lock(&l->all->lock);
    struct leadership is = leadership_of(l->all);
    *out = (struct state_log_assignment){.claim = is.own_epoch != NO_EPOCH ? STATE_LOG_ASSIGNED
                                                                           : STATE_LOG_UNASSIGNED,
                                         .generation = is.own_epoch};
    memcpy(out->owner, is.other, sizeof out->owner);
    if (is.other[0] != 0 && strcmp(is.other, l->unhosted_at) == 0) {
        (void)explain_unhosted(is.other, &out->problem);
    }
    pthread_mutex_unlock(&l->all->lock);
}

// Leadership does not move for one job, which would interrupt all clients and all other jobs.
static void log_volunteer(struct state_log *log, enum state_log_readiness readiness)
{
    (void)log, (void)readiness;
}

static void log_release(struct state_log *log)
{
    own_of(log)->epoch = NO_EPOCH;
    own_of(log)->has_writer = false;
}

static void log_interrupt(struct state_log *log)
{
    own_of(log)->is_interrupted = true;
    wakeup_signal(&own_of(log)->wakeup);
}

// --- waiting ---

static void on_moved(struct flush_watch *watch, const struct partition *p)
{
    struct partition_log *l = container_of(watch, struct partition_log, watch);

    if (l->awaited != NULL && (p == NULL || p == l->awaited)) {
        wakeup_signal(&l->wakeup);
    }
}

static int check_interrupt(const struct partition_log *l, struct err *e)
{
    return l->is_interrupted ? err_set(e, LEAT_ECANCELED, "the server is stopping") : 0;
}

// Turns an error of the local replica into a transient one, since the cluster repairs damage.
static int as_transient(int rc, struct err *e)
{
    return rc == 0 || rc == LEAT_ERANGE || rc == LEAT_ENOTFOUND ? rc : (e->code = LEAT_EIO);
}

// Holds the partition, which must be that of the last description.
static int hold(struct partition_log *l, struct slot **slot, struct err *e)
{
    int rc = check_interrupt(l, e);

    if (rc == 0) {
        rc = as_transient(
            broker_partition(l->all->broker, bytes_str(l->topic), l->partition, slot, e), e);
    }
    if (rc != 0) {
        return rc;
    }
    if (!uuid_eq(broker_slot_topic(*slot), l->id)) {
        broker_slot_release(*slot);
        return err_set(e, LEAT_EFORK, "the topic was deleted and created again");
    }
    l->awaited = broker_slot_partition(*slot);
    return 0;
}

static void let_go(struct partition_log *l, struct slot *slot)
{
    l->awaited = NULL;
    broker_slot_release(slot);
}

struct replication_wait {
    int32_t epoch;
    int64_t offset;
    int64_t deadline_ms;
};

// Waits until the records before the offset are replicated under the epoch. After a change of
// leaders the high watermark may pass other records at the same offsets, so it is read first.
static int await_replication(struct partition_log *l, struct partition *p,
                             struct replication_wait until, struct err *e)
{
    for (;;) {
        bool is_covered =
            partition_durable_hw(p) >= until.offset || fail_switch("confirm_unreplicated");
        int64_t left_ms = until.deadline_ms - now_ms();

        if (!partition_leads_in(p, until.epoch)) {
            return err_set(e, LEAT_EFENCED, "this node is no longer the leader");
        }
        if (is_covered) {
            return 0;
        }
        if (check_interrupt(l, e) != 0) {
            return LEAT_ECANCELED;
        }
        if (left_ms <= 0) {
            return err_set(e, LEAT_ETIMEDOUT,
                           "the nodes in sync have not stored offset %lld: see `leat nodes status`",
                           (long long)until.offset - 1);
        }
        (void)wakeup_wait(&l->wakeup, min_i64(left_ms, RETRY_MS));
    }
}

// --- describing ---

// Describes the log as the leader in `until.epoch`, up to the end that it has now.
static int describe_here(struct partition_log *l, struct replication_wait until,
                         struct log_description *out, struct err *e)
{
    struct broker_topic topic;
    struct slot *slot;

    *out = (struct log_description){.is_hosted = true};
    if (broker_topic_info(l->all->broker, bytes_str(l->topic), &topic, NULL) != 0) {
        return 0;
    }
    out->exists = true;
    out->n_partitions = topic.internal ? topic.n_partitions : 0;
    out->bounds.id = l->id = topic.id;
    if (l->partition >= out->n_partitions) {
        return 0;
    }
    int rc = hold(l, &slot, e);
    if (rc != 0) {
        return rc;
    }
    struct partition *p = broker_slot_partition(slot);
    out->bounds.start = partition_start(p); // first, so that the last snapshot lies after it
    out->bounds.end = until.offset = partition_end(p);
    rc = await_replication(l, p, until, e);
    let_go(l, slot);
    return rc;
}

// A request to the leader. The asker waits for its end.
struct question {
    struct partition_log *log;
    struct log_description *answer;
    struct err *e;
    int rc;
    bool is_done; // guarded by the lock of all logs
};

static void on_answer(void *arg, int rc, struct peer_response *response, const struct err *e)
{
    struct question *q = arg;
    struct partition_log *l = q->log;

    if (rc != 0) {
        q->rc = err_set(q->e, LEAT_ECONNECT, "the leader does not respond: %s", e->text);
    } else if (response->status != 200) {
        q->rc = err_set(q->e, LEAT_EAGAIN, "the leader does not serve yet (status %d)",
                        response->status);
    } else {
        q->rc = log_description_read(buf_bytes(&response->body), q->answer, q->e);
    }
    pthread_mutex_lock(&l->all->lock);
    q->is_done = true;
    wakeup_signal(&l->wakeup);
    pthread_mutex_unlock(&l->all->lock);
}

// Asks the leader, and gives up as soon as there is another, since this node may have to take over.
static int ask(struct partition_log *l, const char *leader, struct log_description *out,
               struct err *e)
{
    static const struct peer_handler handler = {.done = on_answer};
    struct partition_logs *all = l->all;
    struct question q = {.log = l, .answer = out, .e = e, .rc = LEAT_ECONNECT};
    char *target = heap_printf(PEER_STATE_LOG_PATH "?name=%s&partition=%d", l->topic, l->partition);
    struct peer_request request = {.address = leader, .target = target, .timeout_ms = ASK_MS};

    pthread_mutex_lock(&all->lock);
    struct peer_call *call =
        all->port != NULL ? peer_call_start(all->port, &request, &handler, &q) : NULL;
    while (call != NULL && !q.is_done) {
        if (all->port != NULL &&
            (l->is_interrupted || strcmp(leadership_of(all).other, leader) != 0)) {
            peer_call_cancel(call);
        }
        pthread_mutex_unlock(&all->lock);
        (void)wakeup_wait(&l->wakeup, ASK_MS);
        pthread_mutex_lock(&all->lock);
    }
    if (q.rc == 0) {
        snprintf(l->unhosted_at, sizeof l->unhosted_at, "%s", out->is_hosted ? "" : leader);
    }
    pthread_mutex_unlock(&all->lock);
    peer_call_release(call);
    heap_free(target);
    return q.rc;
}

// Describes the log as a follower whose metadata has caught up with the leader's answer.
static int describe_remotely(struct partition_log *l, const char *leader,
                             struct log_description *out, struct err *e)
{
    struct broker_topic topic = {0};
    struct slot *slot;
    int64_t start = 0;

    // An earlier leader may have truncated more. The start is read first, as on the leader.
    if (broker_topic_info(l->all->broker, bytes_str(l->topic), &topic, NULL) == 0 &&
        l->partition < topic.n_partitions) {
        l->id = topic.id;
        int held = hold(l, &slot, e);

        if (held != 0) {
            return held;
        }
        bool is_intact = partition_state(broker_slot_partition(slot), NULL) == PARTITION_READY;
        start = partition_start(broker_slot_partition(slot));
        let_go(l, slot);
        if (!is_intact) { // a damaged copy may start beyond the last snapshot
            return err_set(e, LEAT_EAGAIN, "this node's copy of the topic awaits its repair");
        }
    }
    int rc = ask(l, leader, out, e);
    if (rc != 0 || !out->exists) {
        return rc;
    }
    if (!uuid_eq(out->bounds.id, topic.id) || start > out->bounds.end) {
        return err_set(e, LEAT_EAGAIN, "this node has not copied the topic yet");
    }
    if (job_state_topic_is_seeded(topic.id) && out->bounds.end == 0) {
        if (!out->is_hosted) {
            return explain_unhosted(leader, e);
        }
        return err_set(
            e, LEAT_EAGAIN,
            "the leader has not shipped the job's earlier state: see `leat status` there");
    }
    out->bounds.start = max_i64(out->bounds.start, start);
    return 0;
}

// Makes one attempt. With `create`, a missing topic is an error.
static int describe_once(struct partition_log *l, bool create, struct log_description *out,
                         struct err *e)
{
    struct leadership is = partition_logs_leadership(l->all);
    struct replication_wait until = {is.own_epoch, .deadline_ms = now_ms() + DESCRIBE_MS};

    if (is.own_epoch == NO_EPOCH && is.other[0] == 0) {
        return err_set(e, LEAT_EAGAIN, "the cluster has no leader: see `leat nodes status`");
    }
    int rc = is.own_epoch != NO_EPOCH ? describe_here(l, until, out, e)
                                      : describe_remotely(l, is.other, out, e);
    if (rc == 0 && !out->exists && create && is.own_epoch != NO_EPOCH) {
        rc = job_state_topic_create(l->all->broker, l->topic, l->n_partitions, e);
        rc = rc == 0 ? describe_here(l, until, out, e) : rc;
    }
    if (rc != 0 || out->exists || !create) {
        return rc;
    }
    return out->is_hosted ? err_set(e, LEAT_EAGAIN, "the leader has not created the topic yet")
                          : explain_unhosted(is.other, e);
}

// Describes the log, and waits through an election for that.
static int describe(struct partition_log *l, bool create, struct log_description *out,
                    struct err *e)
{
    int64_t deadline_ms = now_ms() + DESCRIBE_MS;

    for (;;) {
        *out = (struct log_description){.is_hosted = true};
        int rc = describe_once(l, create, out, e);

        if (check_interrupt(l, e) != 0) {
            return LEAT_ECANCELED;
        }
        if (rc == 0 || rc == LEAT_EINVAL) {
            return rc;
        }
        if (now_ms() >= deadline_ms) {
            return e->code = LEAT_EAGAIN;
        }
        (void)wakeup_wait(&l->wakeup, out->is_hosted ? RETRY_MS : UNHOSTED_RETRY_MS);
    }
}

static int take_bounds(const struct partition_log *l, const struct log_description *d,
                       struct state_log_bounds *out, struct err *e)
{
    if (!d->exists) {
        return err_set(e, LEAT_ENOTFOUND, "the topic does not exist");
    }
    if (d->n_partitions == 0) {
        return err_set(e, LEAT_EINVAL, "a client has created a topic of this name: delete it");
    }
    if (d->n_partitions != l->n_partitions) {
        return err_set(e, LEAT_EINVAL,
                       "the job has run with %lld shards, not %d: give all nodes the same "
                       "--shards, or use a new job name",
                       (long long)d->n_partitions, l->n_partitions);
    }
    *out = d->bounds;
    return 0;
}

static int log_describe(struct state_log *log, bool create, struct state_log_bounds *out,
                        struct err *e)
{
    struct log_description d;
    int rc = describe(own_of(log), create, &d, e);

    return rc != 0 ? rc : take_bounds(own_of(log), &d, out, e);
}

// Asks the leader too, because a new node's metadata lacks even the topics of seeds.
static int log_exists(struct state_log *log, struct err *e)
{
    struct log_description d;
    int rc = describe(own_of(log), false, &d, e);

    if (rc == 0 && !d.exists) {
        own_of(log)->id = (struct uuid){0};
    }
    return rc != 0 ? rc : d.exists;
}

static int log_find_earlier_run(struct state_log *log, struct buf *evidence, struct err *e)
{
    (void)e;
    if (!job_state_topic_is_seeded(own_of(log)->id)) {
        return 0;
    }
    buf_append_str(evidence, "on the node that formed the cluster, which must be the leader once: "
                             "see `leat nodes lead`");
    return 1;
}

// --- writing ---

static int log_fence(struct state_log *log, struct state_log_bounds *out, struct err *e)
{
    struct partition_log *l = own_of(log);
    struct replication_wait until = {partition_logs_leadership(l->all).own_epoch,
                                     .deadline_ms = now_ms() + CALL_MS};
    struct log_description d;

    // A shipper must not continue in a later epoch: its job may have marked outputs as published
    // that were truncated in between.
    if (until.epoch == NO_EPOCH || (l->has_writer && until.epoch != l->epoch)) {
        return err_set(e, LEAT_EFENCED, "this node is no longer the leader");
    }
    l->epoch = until.epoch;
    int rc = describe_here(l, until, &d, e);
    l->end = d.bounds.end;
    return rc != 0 ? rc : take_bounds(l, &d, out, e);
}

static int append_to(struct partition_log *l, struct partition *p, struct bytes record,
                     struct err *e)
{
    struct append_result result;
    struct batch_header header;
    struct bytes batch;

    batch_builder_reset(&l->builder);
    batch_builder_add(&l->builder, clock_wall_ms(clock_system()), BYTES_NULL, record, NULL, 0);
    int rc = batch_builder_finish(&l->builder, CODEC_NONE, &batch, e);
    if (rc == 0) {
        rc = batch_read(batch, &header, e);
    }
    if (rc == 0) {
        rc = partition_append_in_epoch(p, (struct epoch_append){.epoch = l->epoch},
                                       l->builder.buf.p, &header, &result, e);
    }
    if (rc == 0) {
        l->end = result.end_offset;
    }
    return as_transient(rc, e);
}

// Waits until at most `n_unreplicated` of the appended records are not replicated, and then appends
// `record` unless it is null.
static int write_after(struct partition_log *l, int64_t n_unreplicated, struct bytes record,
                       struct err *e)
{
    struct replication_wait until = {l->epoch, l->end - n_unreplicated, now_ms() + CALL_MS};
    struct slot *slot;
    int rc = hold(l, &slot, e);

    if (rc != 0) {
        return rc;
    }
    rc = await_replication(l, broker_slot_partition(slot), until, e);
    if (rc == 0 && !bytes_is_null(record)) {
        rc = append_to(l, broker_slot_partition(slot), record, e);
    }
    let_go(l, slot);
    return rc;
}

static int log_append(struct state_log *log, struct bytes record, struct err *e)
{
    own_of(log)->has_writer = true;
    return write_after(own_of(log), UNREPLICATED_RECORDS_MAX, record, e);
}

static int log_confirm(struct state_log *log, int64_t *trailer, struct err *e)
{
    *trailer = own_of(log)->end - 1;
    return write_after(own_of(log), 0, BYTES_NULL, e);
}

// The offset is that of a confirmed snapshot, so it is right under any leader.
static int log_truncate(struct state_log *log, int64_t offset, struct err *e)
{
    struct partition_log *l = own_of(log);
    struct slot *slot;
    int rc = hold(l, &slot, e);

    if (rc != 0) {
        return rc;
    }
    if (partition_leads_in(broker_slot_partition(slot), l->epoch)) {
        rc = partition_delete_before(broker_slot_partition(slot), offset, e);
    }
    let_go(l, slot);
    return rc;
}

// --- reading ---

// Reads ahead from `l->next`, and waits once for the high watermark if there is nothing to read.
static int read_ahead(struct partition_log *l, int64_t wait_ms, struct err *e)
{
    struct slot *slot;
    int64_t after;
    int rc = hold(l, &slot, e);

    buf_clear(&l->batches);
    l->position = 0;
    if (rc != 0) {
        return rc;
    }
    struct partition *p = broker_slot_partition(slot);
    if (partition_durable_hw(p) <= l->next && wait_ms > 0) {
        (void)wakeup_wait(&l->wakeup, wait_ms);
    }
    int64_t limit = partition_durable_hw(p);
    if (limit > l->next) {
        rc = partition_read(p, l->next, limit, READ_BYTES, &l->batches, &after, e);
    }
    let_go(l, slot);
    return as_transient(rc, e);
}

static int take_record(struct partition_log *l, struct state_log_record *out, struct err *e)
{
    struct bytes rest = bytes_of(l->batches.p + l->position, l->batches.n - l->position);
    struct batch_header header;
    struct batch_record record;
    struct batch_iter it;
    int rc = batch_read(rest, &header, e);

    arena_deinit(&l->arena);
    arena_init(&l->arena);
    if (rc == 0) {
        rc = batch_iter_init(&it, bytes_of(rest.p, batch_size(&header)), READ_BYTES, &l->arena, e);
    }
    if (rc == 0 && (batch_iter_next(&it, &record, e) != 1 || record.offset != l->next)) {
        rc = err_set(e, LEAT_ECORRUPT, "the batch is not that of a state log");
    }
    if (rc != 0) {
        buf_clear(&l->batches);
        return as_transient(err_wrap(e, rc, "offset %lld on this node", (long long)l->next), e);
    }
    *out = (struct state_log_record){l->next++, record.value};
    l->position += batch_size(&header);
    return 1;
}

static int log_read(struct state_log *log, int64_t offset, int64_t wait_ms,
                    struct state_log_record *out, struct err *e)
{
    struct partition_log *l = own_of(log);
    int rc = check_interrupt(l, e);

    *out = (struct state_log_record){.offset = offset};
    if (rc == 0 && (offset != l->next || l->position >= l->batches.n)) {
        l->next = offset;
        rc = read_ahead(l, wait_ms, e);
    }
    if (rc != 0) {
        buf_clear(&l->batches);
    }
    return rc != 0 || l->batches.n == 0 ? rc : take_record(l, out, e);
}

static void log_stop_reading(struct state_log *log)
{
    buf_deinit(&own_of(log)->batches);
    own_of(log)->position = 0;
}

// --- opening and closing ---

// Creates a log that is not listed. It takes over `topic`.
static struct partition_log *log_new(struct partition_logs *all, char *topic, int32_t partition)
{
    struct partition_log *l = heap_zalloc(sizeof *l);

    l->all = all;
    l->topic = topic;
    l->partition = partition;
    l->epoch = NO_EPOCH;
    l->watch.moved = on_moved;
    wakeup_init(&l->wakeup);
    batch_builder_init(&l->builder);
    flusher_watch(broker_flusher(all->broker), &l->watch);
    return l;
}

static void log_free(struct partition_log *l)
{
    flusher_unwatch(broker_flusher(l->all->broker), &l->watch);
    batch_builder_deinit(&l->builder);
    wakeup_deinit(&l->wakeup);
    buf_deinit(&l->batches);
    arena_deinit(&l->arena);
    heap_free(l->topic);
    heap_free(l->name);
    heap_free(l);
}

struct state_log *partition_log_open(struct partition_logs *all, const struct backend_shard *shard)
{
    struct partition_log *l =
        log_new(all, heap_printf(JOB_STATE_TOPIC_PREFIX "%s", shard->job), shard->index);

    l->n_partitions = shard->count;
    l->name = heap_printf("topic %s, partition %d", l->topic, l->partition);
    l->log = (struct state_log){.name = l->name,
                                .watch = log_watch,
                                .assignment = log_assignment,
                                .volunteer = log_volunteer,
                                .release = log_release,
                                .interrupt = log_interrupt,
                                .describe = log_describe,
                                .exists = log_exists,
                                .find_earlier_run = log_find_earlier_run,
                                .fence = log_fence,
                                .append = log_append,
                                .confirm = log_confirm,
                                .read = log_read,
                                .stop_reading = log_stop_reading,
                                .truncate = log_truncate};
    pthread_mutex_lock(&all->lock);
    list_push(&all->logs, &l->link);
    pthread_mutex_unlock(&all->lock);
    return &l->log;
}

void partition_log_close(struct state_log *log)
{
    struct partition_log *l = own_of(log);

    pthread_mutex_lock(&l->all->lock);
    list_remove(&l->link);
    pthread_mutex_unlock(&l->all->lock);
    log_free(l);
}

bool partition_logs_use(struct partition_logs *all, const char *topic)
{
    bool found = false;

    pthread_mutex_lock(&all->lock);
    for (struct link *at = all->logs.next; at != &all->logs && !found; at = at->next) {
        found = strcmp(container_of(at, struct partition_log, link)->topic, topic) == 0;
    }
    pthread_mutex_unlock(&all->lock);
    return found;
}

int partition_logs_describe(struct partition_logs *all, const char *topic, int32_t partition,
                            struct buf *json, struct err *e)
{
    struct replication_wait until = {partition_logs_leadership(all).own_epoch,
                                     .deadline_ms = now_ms() + ANSWER_MS};
    struct log_description d;

    if (until.epoch == NO_EPOCH) {
        return err_set(e, LEAT_EFENCED, "this node is not the leader");
    }
    struct partition_log *l = log_new(all, heap_strdup(topic), partition);
    int rc = describe_here(l, until, &d, e);
    log_free(l);
    d.is_hosted = partition_logs_use(all, topic);
    if (rc == 0) {
        log_description_write(&d, json);
    }
    return rc;
}

struct partition_logs *partition_logs_new(void)
{
    struct partition_logs *all = heap_zalloc(sizeof *all);

    all->admitted = NO_EPOCH;
    pthread_mutex_init(&all->lock, NULL);
    list_init(&all->logs);
    return all;
}

void partition_logs_attach(struct partition_logs *all, struct broker *broker,
                           struct cluster *cluster, struct peer_port *port)
{
    pthread_mutex_lock(&all->lock);
    all->broker = broker;
    all->cluster = cluster;
    all->port = port;
    pthread_mutex_unlock(&all->lock);
}

void partition_logs_detach(struct partition_logs *all)
{
    pthread_mutex_lock(&all->lock);
    all->cluster = NULL;
    all->port = NULL;
    pthread_mutex_unlock(&all->lock);
    partition_logs_wake(all);
}

void partition_logs_free(struct partition_logs *all)
{
    ASSERT(list_empty(&all->logs));
    pthread_mutex_destroy(&all->lock);
    heap_free(all);
}
