// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/embedded_broker_adapter.h"

#include "runtime/base/heap.h"
#include "runtime/broker/owned_topics.h"
#include "runtime/broker/describe_topics_groups.h"
#include "runtime/log/cleaner.h"
#include "runtime/log/deferred_sync.h"
#include "runtime/log/partition_replication.h"
#include "runtime/log/producers.h"
#include "runtime/log/read_damage.h"
#include "runtime/log/transactions.h"

// An open partition of the embedded broker, which a job uses as either `reader` or `writer`.
struct handle {
    struct source_partition reader;
    struct publisher_partition writer;
    struct embedded *em;
    struct link link; // in embedded.handles
    const char *topic;
    struct uuid id;
    int32_t partition;
    struct slot *slot; // NULL before the first use, and after the topic was deleted
    struct source_hold hold;
    int64_t end;           // the offset after the last batch appended through `writer`
    int64_t owner_checked; // 1 more than broker_topic_changes when the job last could write
};

static struct handle *handle_new(struct embedded *em, const char *topic, struct uuid id,
                                 int32_t partition)
{
    struct handle *h = heap_alloc(sizeof *h);

    *h = (struct handle){.em = em, .topic = topic, .id = id, .partition = partition};
    pthread_mutex_lock(&em->lock);
    list_push(&em->handles, &h->link);
    pthread_mutex_unlock(&em->lock);
    return h;
}

static void handle_set_slot(struct handle *h, struct slot *slot)
{
    struct slot *old = h->slot;

    pthread_mutex_lock(&h->em->lock);
    h->slot = slot;
    pthread_mutex_unlock(&h->em->lock);
    if (old != NULL)
        broker_slot_release(old);
}

static void handle_free(struct handle *h)
{
    handle_set_slot(h, NULL);
    pthread_mutex_lock(&h->em->lock);
    list_remove(&h->link);
    pthread_mutex_unlock(&h->em->lock);
    heap_free(h);
}

// Releases the partitions of deleted topics, so that their files can be removed. It checks every
// handle, because the job may never use an output's handle again.
static void release_deleted(struct embedded *em)
{
    int64_t deletions = broker_deletions(em->broker);

    if (deletions == em->deletions)
        return;
    for (struct link *l = em->handles.next; l != &em->handles; l = l->next) {
        struct handle *h = container_of(l, struct handle, link);

        if (h->slot != NULL && broker_slot_deleted(h->slot))
            handle_set_slot(h, NULL);
    }
    em->deletions = deletions;
}

// Takes a reference to the broker's partition, unless the handle has one already.
static int handle_acquire(struct handle *h, struct err *e)
{
    struct slot *slot;

    release_deleted(h->em);
    if (h->slot != NULL)
        return 0;
    int rc = broker_partition(h->em->broker, bytes_str(h->topic), h->partition, &slot, e);
    if (rc != 0)
        return err_wrap(e, rc, "%s", h->topic);
    if (!uuid_eq(broker_slot_topic(slot), h->id)) {
        broker_slot_release(slot);
        return err_set(e, LEAT_ENOTFOUND, "topic %s was deleted and recreated", h->topic);
    }
    handle_set_slot(h, slot);
    if (h->reader.ops != NULL)
        partition_set_add(&h->em->read, broker_slot_partition(slot));
    return 0;
}

static struct partition *log_of(const struct handle *h)
{
    DEBUG_ASSERT(h->slot != NULL && uuid_eq(broker_slot_topic(h->slot), h->id));
    return broker_slot_partition(h->slot);
}

// --- source ---

// Returns the last stable offset, and stores in h->hold which open transaction blocks it. The high
// watermark is read first, so that a concurrent append cannot look like an open transaction.
static int64_t sample_stable_end(struct handle *h)
{
    struct partition *p = log_of(h);
    int64_t visible = partition_durable_hw(p), stable = partition_durable_lso(p);
    struct open_txn txn;

    h->hold =
        (struct source_hold){.offsets = visible > stable ? visible - stable : 0, .producer_id = -1};
    if (h->hold.offsets > 0 && partition_oldest_open(p, &txn) && txn.first_offset <= stable) {
        h->hold.producer_id = txn.producer_id;
        h->hold.first_offset = txn.first_offset;
        h->hold.age_ms = partition_txn_age_ms(p, &txn);
    }
    return stable;
}

static struct source_hold reader_hold(struct source_partition *p)
{
    return container_of(p, struct handle, reader)->hold;
}

static void drop_aborted(struct buf *batches, size_t from, const struct aborted_list *aborted)
{
    struct batch_header h;
    size_t kept = from;

    for (size_t pos = from; pos < batches->n; pos += batch_size(&h)) {
        struct bytes rest = bytes_of(batches->p + pos, batches->n - pos);
        int rc = batch_read(rest, &h, NULL);
        ASSERT(rc == 0); // partition_read returns whole batches
        // A batch with a bad CRC may only look aborted. Keep it, so that the job reports the
        // corruption.
        if (aborted_list_covers(aborted, &h) && batch_check_crc(rest, &h, NULL) == 0)
            continue;
        memmove(batches->p + kept, rest.p, batch_size(&h));
        kept += batch_size(&h);
    }
    batches->n = kept;
}

static int reader_bounds(struct source_partition *p, int64_t *start, int64_t *stable, struct err *e)
{
    struct handle *h = container_of(p, struct handle, reader);
    int rc = handle_acquire(h, e);

    if (rc != 0)
        return rc;
    *start = partition_start(log_of(h));
    *stable = sample_stable_end(h);
    return 0;
}

static int reader_fetch(struct source_partition *p, int64_t offset, size_t bytes_max,
                        struct buf *out, int64_t *next, struct err *e)
{
    struct handle *h = container_of(p, struct handle, reader);
    int rc = handle_acquire(h, e);

    if (rc != 0)
        return rc;
    struct stable_read r = {
        .offset = offset, .limit = partition_durable_lso(log_of(h)), .bytes_max = bytes_max};
    size_t from = out->n;
    rc = partition_read_stable(log_of(h), &r, out, e);
    if (r.aborted.n > 0)
        drop_aborted(out, from, &r.aborted);
    aborted_list_deinit(&r.aborted);
    *next = r.next;
    return rc;
}

static int64_t reader_past_damage(struct source_partition *p, int64_t offset)
{
    struct handle *h = container_of(p, struct handle, reader);

    return h->slot != NULL ? partition_past_damage(log_of(h), offset) : offset;
}

static bool reader_is_replica(struct source_partition *p)
{
    struct handle *h = container_of(p, struct handle, reader);

    return h->slot != NULL && partition_is_replica(log_of(h));
}

static int64_t reader_cleaned(struct source_partition *p)
{
    struct handle *h = container_of(p, struct handle, reader);

    return h->slot != NULL ? partition_cleaned(log_of(h)) : 0;
}

// Detects log truncation: returns the first offset below `next` that was rewritten after leader
// epoch `epoch`, or else `next`. Markers and aborted records do not count, as jobs skip them.
static int64_t reader_forked_at(struct source_partition *p, int32_t epoch, int64_t next)
{
    struct handle *h = container_of(p, struct handle, reader);
    struct buf batches = BUF_EMPTY;
    struct batch_header b;
    struct epochs epochs;

    if (h->slot == NULL || epoch < 0 || epoch >= partition_leader_epoch(log_of(h)))
        return next;
    int64_t end = partition_epochs(log_of(h), &epochs), after;
    int64_t at = epochs_end(&epochs, epoch, end, &(int32_t){0}), start = partition_start(log_of(h));
    for (at = at > start ? at : start; at < next; at = after) {
        buf_clear(&batches);
        if (reader_fetch(p, at, 1, &batches, &after, NULL) != 0 || after <= at)
            break;
        for (size_t pos = 0; pos < batches.n &&
                             batch_read(bytes_of(batches.p + pos, batches.n - pos), &b, NULL) == 0;
             pos += batch_size(&b))
            if (b.leader_epoch > epoch && b.n_records > 0 && !(b.attributes & BATCH_CONTROL) &&
                b.base_offset < next)
                next = b.base_offset > at ? b.base_offset : at;
    }
    epochs_deinit(&epochs);
    buf_deinit(&batches);
    return next;
}

static int32_t reader_epoch(struct source_partition *p, bool *is_writable)
{
    struct handle *h = container_of(p, struct handle, reader);

    *is_writable = h->slot != NULL && partition_state(log_of(h), NULL) == PARTITION_READY;
    return h->slot != NULL ? partition_leader_epoch(log_of(h)) : -1;
}

static void reader_close(struct source_partition *p)
{
    handle_free(container_of(p, struct handle, reader));
}

static const struct source_partition_ops reader_ops = {.bounds = reader_bounds,
                                                       .fetch = reader_fetch,
                                                       .past_damage = reader_past_damage,
                                                       .is_replica = reader_is_replica,
                                                       .forked_at = reader_forked_at,
                                                       .epoch = reader_epoch,
                                                       .cleaned = reader_cleaned,
                                                       .hold = reader_hold,
                                                       .in_process = true,
                                                       .fetch_ahead = reader_fetch,
                                                       .close = reader_close};

static int source_topic(struct source *s, const char *topic, struct source_topic *out,
                        struct err *e)
{
    struct embedded *em = container_of(s, struct embedded, source);
    struct broker_topic info;

    release_deleted(em);
    int rc = broker_topic_info(em->broker, bytes_str(topic), &info, e);
    if (rc == 0)
        *out = (struct source_topic){.id = info.id, .n_partitions = info.n_partitions};
    return rc;
}

static struct source_partition *source_open(struct source *s, const char *topic, struct uuid id,
                                            int32_t partition)
{
    struct handle *h = handle_new(container_of(s, struct embedded, source), topic, id, partition);

    h->reader.ops = &reader_ops;
    return &h->reader;
}

static const struct source_ops source_ops = {.topic = source_topic, .open = source_open};

bool embedded_wakes(const struct embedded *em, const struct partition *p)
{
    return p == em->awaited || partition_set_has(&em->read, p);
}

int64_t embedded_stable_ends(struct embedded *em)
{
    int64_t sum = 0;

    pthread_mutex_lock(&em->lock);
    for (struct link *l = em->handles.next; l != &em->handles; l = l->next) {
        const struct handle *h = container_of(l, struct handle, link);

        if (h->slot != NULL && h->reader.ops != NULL)
            sum += partition_durable_lso(log_of(h));
    }
    pthread_mutex_unlock(&em->lock);
    return sum;
}

// --- publisher ---

static int check_owner(const struct embedded *em, const struct broker_topic *t, struct err *e)
{
    if (t->config.owner == 0 || t->config.owner == em->writer)
        return 0;
    return err_set(e, LEAT_EINVAL,
                   "topic %s holds the events of another job, which alone may write to it: send "
                   "that job commands instead",
                   t->name);
}

// Fails if the topic has got an owner since the handle was opened.
static int recheck_owner(struct handle *h, struct err *e)
{
    int64_t now = broker_topic_changes(h->em->broker) + 1;
    struct broker_topic info;

    if (now != h->owner_checked &&
        broker_topic_info(h->em->broker, bytes_str(h->topic), &info, NULL) == 0 &&
        check_owner(h->em, &info, e) != 0)
        return LEAT_EINVAL;
    h->owner_checked = now;
    return 0;
}

static int append(struct publisher_partition *p, struct bytes batch, bool deferred, int64_t *end,
                  struct err *e)
{
    struct handle *h = container_of(p, struct handle, writer);
    struct append_result result;
    struct batch_header header;
    int rc = handle_acquire(h, e);

    if (rc == 0)
        rc = recheck_owner(h, e);
    if (rc != 0)
        return rc;
    buf_clear(&h->em->batch);
    buf_append_bytes(&h->em->batch, batch);
    rc = batch_read(batch, &header, e);
    ASSERT(rc == 0); // leat built this batch itself, so it is well-formed
    rc = deferred ? partition_append_deferred(log_of(h), h->em->batch.p, &header, &result, e)
                  : partition_append(log_of(h), h->em->batch.p, &header, &result, e);
    if (rc != 0)
        return rc;
    *end = result.end_offset;
    h->end = *end > h->end ? *end : h->end;
    return 0;
}

static int writer_append(struct publisher_partition *p, struct bytes batch, int64_t *end,
                         struct err *e)
{
    return append(p, batch, false, end, e);
}

static int writer_append_deferred(struct publisher_partition *p, struct bytes batch, int64_t *end,
                                  struct err *e)
{
    return append(p, batch, true, end, e);
}

static void writer_hurry(struct publisher_partition *p)
{
    struct handle *h = container_of(p, struct handle, writer);

    if (h->slot != NULL)
        partition_request_sync(log_of(h));
}

// Gets the partition's flushed offset. `awaited` is set before the offset is read, so that the
// wake-up from a concurrent fsync is not lost.
static int writer_durable(struct publisher_partition *p, int64_t *offset, struct err *e)
{
    struct handle *h = container_of(p, struct handle, writer);
    int rc = handle_acquire(h, e);

    if (rc != 0)
        return rc;
    if (partition_durable_hw(log_of(h)) < h->end)
        h->em->awaited = log_of(h);
    *offset = partition_durable_hw(log_of(h));
    return 0;
}

static void writer_close(struct publisher_partition *p)
{
    writer_hurry(p);
    handle_free(container_of(p, struct handle, writer));
}

static const struct publisher_partition_ops writer_ops = {.append = writer_append,
                                                          .append_deferred = writer_append_deferred,
                                                          .hurry = writer_hurry,
                                                          .durable = writer_durable,
                                                          .close = writer_close};

static int publisher_topic(struct publisher *p, const char *topic, struct publisher_topic *out,
                           struct err *e)
{
    struct broker *b = container_of(p, struct embedded, publisher)->broker;
    struct broker_topic info;
    int rc = broker_topic_info(b, bytes_str(topic), &info, e);

    if (rc == LEAT_ENOTFOUND) {
        rc = broker_topic_recreate(b, topic, e);
        if (rc == 0 || rc == LEAT_EEXISTS)
            rc = broker_topic_info(b, bytes_str(topic), &info, e);
    }
    if (rc == 0 && info.internal)
        rc =
            err_set(e, LEAT_EINVAL, "topic %s is internal: only the server can write to it", topic);
    if (rc == 0)
        rc = check_owner(container_of(p, struct embedded, publisher), &info, e);
    if (rc == 0)
        *out = (struct publisher_topic){info.id, info.n_partitions};
    return rc;
}

static int64_t publisher_bytes_max(struct publisher *p, const char *topic)
{
    struct broker *b = container_of(p, struct embedded, publisher)->broker;
    struct broker_topic info;

    if (broker_topic_info(b, bytes_str(topic), &info, NULL) != 0)
        return 0;
    return info.config.max_message_bytes > 0 ? info.config.max_message_bytes : 1;
}

static int publisher_check_name(struct publisher *p, const char *topic, struct err *e)
{
    const struct embedded *em = container_of(p, struct embedded, publisher);
    struct broker_topic info;

    if (broker_topic_info(em->broker, bytes_str(topic), &info, NULL) == 0 &&
        check_owner(em, &info, e) != 0)
        return LEAT_EINVAL;
    return describe_check_output(em->broker, bytes_str(topic), e);
}

static void publisher_list(struct publisher *p,
                           void (*each)(void *arg, const char *topic, struct publisher_topic t),
                           void *arg)
{
    struct arena a = {0};
    struct broker_topic *all;
    size_t n = describe_all_topics(container_of(p, struct embedded, publisher)->broker, &a, &all);

    for (size_t i = 0; i < n; i++)
        each(arg, all[i].name, (struct publisher_topic){all[i].id, all[i].n_partitions});
    arena_deinit(&a);
}

static struct publisher_partition *publisher_open(struct publisher *p, const char *topic,
                                                  struct uuid id, int32_t partition)
{
    struct handle *h =
        handle_new(container_of(p, struct embedded, publisher), topic, id, partition);

    h->writer.ops = &writer_ops;
    return &h->writer;
}

// Returns how many records the producer has written to a partition. Kafka sequence numbers wrap at
// 2^31, so the record count in the job database is used to work out how often they wrapped.
static int64_t publisher_count(struct publisher *p, int64_t producer_id,
                               const struct publisher_mark *m)
{
    struct embedded *em = container_of(p, struct embedded, publisher);
    const int64_t ring = INT64_C(1) << 31;
    struct producer_state known;
    int64_t rows = -1;

    if (m->published == 0 && !broker_partition_has_files(em->broker, m->id, m->partition))
        return 0;
    struct handle *h = handle_new(em, m->topic, m->id, m->partition);
    if (handle_acquire(h, NULL) == 0 && partition_state(log_of(h), NULL) == PARTITION_READY)
        rows = 0;
    if (rows == 0 && partition_producer_state(log_of(h), producer_id, &known)) {
        rows = (int64_t)known.last_sequence + 1;
        rows += (m->made - rows + ring / 2) / ring * ring;
    }
    handle_free(h);
    return rows;
}

static bool publisher_has_rows(struct publisher *p, const struct publisher_mark *m)
{
    struct embedded *em = container_of(p, struct embedded, publisher);
    struct producer_state *known = NULL;
    bool found = false;
    size_t n = 0;

    if (!broker_partition_has_files(em->broker, m->id, m->partition))
        return false;
    struct handle *h = handle_new(em, m->topic, m->id, m->partition);
    if (handle_acquire(h, NULL) == 0 && partition_state(log_of(h), NULL) == PARTITION_READY)
        n = partition_producers(log_of(h), &known);
    for (size_t i = 0; i < n; i++)
        found = found || known[i].id >= PRODUCER_ID_RESERVED;
    heap_free(known);
    handle_free(h);
    return found;
}

static const struct publisher_ops publisher_ops = {.count = publisher_count,
                                                   .has_rows = publisher_has_rows,
                                                   .topic = publisher_topic,
                                                   .batch_bytes_max = publisher_bytes_max,
                                                   .check_name = publisher_check_name,
                                                   .list = publisher_list,
                                                   .open = publisher_open};

void embedded_init(struct embedded *em, struct broker *b)
{
    *em = (struct embedded){.source = {&source_ops}, .publisher = {&publisher_ops}, .broker = b};
    list_init(&em->handles);
    pthread_mutex_init(&em->lock, NULL);
}

void embedded_deinit(struct embedded *em)
{
    ASSERT(list_empty(&em->handles));
    buf_deinit(&em->batch);
    pthread_mutex_destroy(&em->lock);
}
