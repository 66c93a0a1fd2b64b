// SPDX-License-Identifier: Apache-2.0
//
// The applier: an inbox that other threads fill, and that the loop works off one item at a time.
// A committed entry is never skipped. While it cannot be applied, the applier is stalled: it tries
// again every second, and commands fail instead of waiting.
#include "runtime/broker/metadata/metadata_log.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/base/trace.h"
#include "runtime/broker/core.h"
#include "runtime/broker/metadata/metadata_applier.h"
#include "runtime/broker/metadata/metadata_entry.h"
#include "runtime/io/timer.h"

enum { RETRY_MS = 1000, FORWARDING_TIMEOUT_MS = 3000 };

enum item_kind { ITEM_ENTRY, ITEM_FAILURE, ITEM_SNAPSHOT_REQUEST };

struct item {
    struct link link;
    enum item_kind kind;
    int64_t index;   // of an entry
    uint64_t ticket; // of a failure
    struct buf data; // the entry, or the snapshot that was taken
    bool is_planned;
    struct entry_plan plan;
    bool changes_cluster;
    struct err verdict; // the reason why the entry's command was rejected; code 0: it was not
};

struct metadata_applier {
    struct broker *broker;
    struct metadata_log *log;

    pthread_mutex_t lock; // guards the next four fields
    struct link inbox;
    bool is_posted; // whether `wake` is on its way
    bool is_stopped;
    struct err stall; // the reason why the current entry cannot be applied; code 0: none
    struct loop_message wake;

    struct item *current;
    struct work work; // one command of the current entry, or taking a snapshot
    struct metadata_commit commit;
    bool has_commit;
    int rc;
    struct err err;
    struct timer *retry;

    uint64_t ticket; // of the last proposal
    bool is_proposing;
    struct timer *timeout;
    bool is_raising_level;
};

// --- proposing ---

// Reports the result to the queue, if this is the ticket of the outstanding proposal.
static void end_proposal(struct metadata_applier *a, uint64_t ticket, const struct err *result)
{
    if (!a->is_proposing || ticket != a->ticket)
        return;
    a->is_proposing = false;
    timer_free(a->timeout);
    a->timeout = NULL;
    metadata_queue_finish(a->broker, result->code, result);
}

static void lose_proposal(struct metadata_applier *a, uint64_t ticket)
{
    struct err e;

    err_set(&e, LEAT_EFENCED,
            "no leader has confirmed the change, which may still take effect: try again");
    end_proposal(a, ticket, &e);
}

static void on_timeout(void *arg)
{
    struct metadata_applier *a = arg;

    lose_proposal(a, a->ticket);
}

int applier_check(struct metadata_applier *a, struct err *e)
{
    if (a->is_stopped)
        return err_set(e, LEAT_EFENCED, "the node is stopping: try again on another one");
    return a->stall.code != 0 ? err_set(e, a->stall.code, "%s", a->stall.text) : 0;
}

// Refuses a command that does not decode. Once committed, it would stall every node for ever.
static int check_decodes(struct bytes command, struct err *e)
{
    struct metadata_command decoded;
    struct arena arena;

    arena_init(&arena);
    int rc = metadata_decode(command, &arena, &decoded, e);

    arena_deinit(&arena);
    return rc;
}

int applier_propose(struct metadata_applier *a, struct bytes command, int32_t term, struct err *e)
{
    ASSERT(!a->is_proposing);
    struct buf entry = BUF_EMPTY;
    int rc = applier_check(a, e);

    if (rc == 0)
        rc = check_decodes(command, e);
    if (rc != 0)
        return rc;
    metadata_entry_encode(++a->ticket, command, &entry);
    if (entry.n > METADATA_ENTRY_BYTES_MAX) {
        rc = err_set(e, LEAT_ELIMIT,
                     "the change has %zu bytes, and a cluster accepts %d: split the request",
                     entry.n, METADATA_ENTRY_BYTES_MAX);
    } else {
        a->is_proposing = true;
        if (term == 0) {
            a->timeout = timer_new(a->broker->loop, on_timeout, a);
            timer_arm(a->timeout, FORWARDING_TIMEOUT_MS);
        }
        a->log->propose(a->log, &(struct metadata_proposal){buf_bytes(&entry), a->ticket, term});
    }
    buf_deinit(&entry);
    return rc;
}

// --- applying ---

static void item_free(struct item *item)
{
    if (item == NULL)
        return;
    buf_deinit(&item->data);
    buf_deinit(&item->plan.commands);
    heap_free(item);
}

static void run_item(struct work *w)
{
    struct metadata_applier *a = container_of(w, struct metadata_applier, work);
    struct broker *b = a->broker;
    struct item *item = a->current;

    a->rc = 0;
    a->has_commit = false;
    a->commit.rejected = false;
    if (item->kind == ITEM_SNAPSHOT_REQUEST) {
        metadata_snapshot(&b->metadata, &item->data);
        return;
    }
    if (!item->is_planned) {
        buf_deinit(&item->plan.commands);
        a->rc = entry_plan_init(&item->plan, &b->metadata, item->index, buf_bytes(&item->data),
                                &a->err);
        item->is_planned = a->rc == 0;
    }
    if (a->rc != 0 || entry_plan_is_done(&item->plan))
        return;
    a->rc = failpoint("metadata_apply");
    if (a->rc != 0) {
        err_set(&a->err, a->rc, "injected");
        return;
    }
    do
        a->rc = entry_plan_commit(&item->plan, &b->metadata, &a->commit, &a->err);
    while (a->rc == LEAT_ENOSPC && disk_space_free_reserve(&b->storage));
    a->has_commit = a->rc == 0;
}

static void set_stall(struct metadata_applier *a, const struct err *why)
{
    if (why->code != 0 && a->stall.code == 0)
        trace(TRACE_ERROR, "metadata", "%s", why->text);
    else if (why->code == 0 && a->stall.code != 0)
        trace(TRACE_INFO, "metadata", "the cluster's metadata changes are applied again");
    pthread_mutex_lock(&a->lock);
    a->stall = *why;
    pthread_mutex_unlock(&a->lock);
}

static void stall(struct metadata_applier *a)
{
    struct err why;
    struct err result;

    err_set(&why, a->rc, "this node cannot apply entry %lld of the cluster's metadata: %s%s",
            (long long)a->current->index, a->err.text,
            a->rc == LEAT_EPROTO ? "; install the release that the other nodes run" : "");
    set_stall(a, &why);
    err_set(&result, why.code, "the change may still take effect, but %s", why.text);
    end_proposal(a, a->ticket, &result);
    if (!a->is_stopped)
        timer_arm(a->retry, RETRY_MS);
}

static void on_level_raised(void *arg, int rc, const struct err *e)
{
    struct metadata_applier *a = arg;

    (void)e;
    a->is_raising_level = false;
    if (rc == 0)
        trace(TRACE_INFO, "metadata", "all nodes support feature level %d, which is now in use",
              a->broker->metadata.cluster->level);
}

// Proposes the highest level that all nodes know. After a failure, the next change of the cluster's
// state proposes it again.
static void raise_level(struct metadata_applier *a)
{
    const struct cluster_state *s = a->broker->metadata.cluster;
    struct cluster_command c = {.kind = CLUSTER_LEVEL_RAISED,
                                .level = cluster_state_common_level(s)};
    struct buf encoded = BUF_EMPTY;

    if (a->is_raising_level || s->in_sync.leader != a->broker->config.node_id || s->n_invited > 0 ||
        c.level <= cluster_state_level(s) || a->broker->config.holds_level)
        return;
    a->is_raising_level = true;
    cluster_command_encode(&c, &encoded);
    metadata_submit(
        a->broker,
        &(struct metadata_command){.kind = METADATA_CLUSTER, .name = buf_bytes(&encoded)},
        on_level_raised, a);
    buf_deinit(&encoded);
}

static void finish_entry(struct metadata_applier *a, const struct item *item)
{
    struct metadata *m = &a->broker->metadata;

    if (item->index > m->log_index)
        m->log_index = item->index;
    if (a->is_stopped)
        return;
    a->log->applied(a->log, m->log_index, item->changes_cluster ? m->cluster : NULL);
    end_proposal(a, item->plan.ticket, &item->verdict);
    if (item->changes_cluster && m->cluster->in_sync.leader != 0) {
        producer_ids_prefetch(a->broker);
        raise_level(a);
    }
}

// Starts on the next item that needs the writer's thread, and handles those before it.
static void next_item(struct metadata_applier *a)
{
    while (a->current == NULL && !a->is_stopped) {
        pthread_mutex_lock(&a->lock);
        struct link *first = list_pop(&a->inbox);
        pthread_mutex_unlock(&a->lock);

        if (first == NULL)
            return;
        struct item *item = container_of(first, struct item, link);

        if (item->kind == ITEM_FAILURE) {
            lose_proposal(a, item->ticket);
        } else if (item->kind == ITEM_ENTRY && item->data.n == 0) {
            finish_entry(a, item);
        } else {
            a->current = item;
            worker_submit(&a->broker->changes.writer, &a->work);
            return;
        }
        item_free(item);
    }
}

static void on_item_ran(struct work *w)
{
    struct metadata_applier *a = container_of(w, struct metadata_applier, work);
    struct item *item = a->current;

    if (a->rc != 0 && !a->commit.rejected) {
        stall(a);
        return;
    }
    set_stall(a, &(struct err){0});
    if (a->rc != 0)
        err_set(&item->verdict, a->rc, "%s", a->err.text);
    if (a->has_commit || a->rc != 0)
        item->changes_cluster |= a->commit.cluster != NULL;
    if (a->has_commit)
        metadata_queue_publish(a->broker, &a->commit);
    if (!entry_plan_is_done(&item->plan)) {
        if (!a->is_stopped)
            worker_submit(&a->broker->changes.writer, &a->work);
        return;
    }
    if (item->kind == ITEM_ENTRY)
        finish_entry(a, item);
    else if (!a->is_stopped)
        a->log->snapshot_taken(a->log, a->broker->metadata.log_index, buf_bytes(&item->data));
    item_free(item);
    a->current = NULL;
    next_item(a);
}

static void on_retry(void *arg)
{
    struct metadata_applier *a = arg;

    worker_submit(&a->broker->changes.writer, &a->work);
}

static void on_wake(struct loop_message *m)
{
    struct metadata_applier *a = container_of(m, struct metadata_applier, wake);

    pthread_mutex_lock(&a->lock);
    a->is_posted = false;
    pthread_mutex_unlock(&a->lock);
    next_item(a);
}

// --- other threads ---

static void post_item(struct broker *b, struct item contents, struct bytes data)
{
    struct metadata_applier *a = b->changes.applier;
    struct item *item = heap_alloc(sizeof *item);

    *item = contents;
    buf_append_bytes(&item->data, data);
    pthread_mutex_lock(&a->lock);
    if (a->is_stopped) {
        item_free(item);
    } else {
        list_push(&a->inbox, &item->link);
        if (!a->is_posted)
            loop_post(b->loop, &a->wake);
        a->is_posted = true;
    }
    pthread_mutex_unlock(&a->lock);
}

void metadata_log_deliver(struct broker *b, int64_t index, struct bytes entry)
{
    ASSERT(index > 0);
    post_item(b, (struct item){.kind = ITEM_ENTRY, .index = index}, entry);
}

void metadata_log_failed(struct broker *b, uint64_t ticket)
{
    post_item(b, (struct item){.kind = ITEM_FAILURE, .ticket = ticket}, BYTES_NULL);
}

void metadata_log_request_snapshot(struct broker *b)
{
    post_item(b, (struct item){.kind = ITEM_SNAPSHOT_REQUEST}, BYTES_NULL);
}

int applier_post(struct metadata_applier *a, struct loop_message *m, struct err *e)
{
    pthread_mutex_lock(&a->lock);
    bool runs = !a->is_stopped && a->broker->started;

    if (runs)
        loop_post(a->broker->loop, m);
    pthread_mutex_unlock(&a->lock);
    return runs ? 0 : err_set(e, LEAT_EFENCED, "the node is starting or stopping: try again");
}

int64_t metadata_log_applied(struct broker *b)
{
    return b->metadata.log_index;
}

int32_t metadata_log_access_version(struct broker *b)
{
    return b->metadata.access_version;
}

int64_t metadata_log_state(struct broker *b, struct cluster_state *out)
{
    struct metadata *m = &b->metadata;

    pthread_mutex_lock(&m->lock);
    int64_t index = m->log_index;

    *out = m->cluster != NULL ? *m->cluster : (struct cluster_state){0};
    pthread_mutex_unlock(&m->lock);
    return index;
}

bool metadata_log_is_stalled(struct broker *b, struct err *why)
{
    struct metadata_applier *a = b->changes.applier;

    pthread_mutex_lock(&a->lock);
    bool stalled = a->stall.code != 0;

    if (stalled)
        err_set(why, a->stall.code, "%s", a->stall.text);
    pthread_mutex_unlock(&a->lock);
    return stalled;
}

// --- life cycle ---

struct metadata_log *metadata_log_attached(const struct broker *b)
{
    return b->changes.applier != NULL ? b->changes.applier->log : NULL;
}

void metadata_log_attach(struct broker *b, struct metadata_log *log)
{
    ASSERT(!b->started && b->changes.applier == NULL);
    struct metadata_applier *a = heap_zalloc(sizeof *a);

    a->broker = b;
    a->log = log;
    pthread_mutex_init(&a->lock, NULL);
    list_init(&a->inbox);
    a->wake.run = on_wake;
    a->work = (struct work){.run = run_item, .done = on_item_ran};
    a->retry = timer_new(b->loop, on_retry, a);
    a->ticket = random_entropy_u64() >> 1; // never wraps to 0, which entries without a ticket have
    if (b->metadata.cluster == NULL)
        b->metadata.cluster = heap_zalloc(sizeof *b->metadata.cluster);
    b->changes.applier = a;
}

void metadata_queue_stop(struct broker *b)
{
    struct metadata_applier *a = b->changes.applier;

    if (a == NULL || a->is_stopped)
        return;
    pthread_mutex_lock(&a->lock);
    a->is_stopped = true;
    pthread_mutex_unlock(&a->lock);
    lose_proposal(a, a->ticket);
    timer_free(a->retry);
    a->retry = NULL;
    loop_turn(b->loop); // runs the messages that were posted before
}

void metadata_queue_close(struct broker *b)
{
    struct metadata_applier *a = b->changes.applier;
    struct link *first;

    if (a == NULL)
        return;
    metadata_queue_stop(b);
    (void)workers_finish(&b->changes.writer);
    item_free(a->current);
    while ((first = list_pop(&a->inbox)) != NULL)
        item_free(container_of(first, struct item, link));
    pthread_mutex_destroy(&a->lock);
    heap_free(a);
    b->changes.applier = NULL;
}
