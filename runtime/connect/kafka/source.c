// SPDX-License-Identifier: Apache-2.0
//
// Kafka consumer with manual assignment, whose offsets are stored only in the job database. The
// job's calls are served from memory, which two threads fill:
//
//   poller    requests end offsets from the leaders, describes the topics, refetches single
//             records (input_partition_state.c says why), and commits the offsets to a consumer
//             group for dashboards
//   fetcher   takes messages from librdkafka and appends them as batches to each fetch_buffer
//
// The job reads each partition only up to the last stable offset from the latest ListOffsets poll,
// which covers all partitions at once. The job therefore knows which partitions have records, and
// can merge them in time order. A record fetched beyond that offset is held back until the next
// poll, which it triggers. Otherwise it could overtake older records from a slower partition.
//
// While any partition's leader does not respond, the whole job waits. Otherwise the other
// partitions could advance the event-time watermark past that partition's unread records.
//
// No thread uses a librdkafka handle or wakes the job while holding the lock.
#include "runtime/connect/kafka/source.h"

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/thread_start.h"
#include "runtime/connect/kafka/job_resource_names.h"
#include "runtime/connect/kafka/source_internal.h"

enum { END_MS = 500 };

// --- for the threads ---

void kafka_source_wake(struct kafka_source *in)
{
    pthread_mutex_lock(&in->wake_lock);
    if (in->wake != NULL)
        in->wake(in->wake_arg);
    pthread_mutex_unlock(&in->wake_lock);
}

void kafka_source_refresh(struct kafka_source *in, enum poll_urgency urgency)
{
    ASSERT_LOCKED(&in->lock);
    if (urgency <= in->urgency)
        return;
    in->urgency = urgency;
    wakeup_signal(&in->poller.wakeup);
}

int kafka_source_connect(struct kafka_source *in, struct consumer_handle *l,
                         enum consumer_role role, const struct kafka_property *defaults,
                         struct err *e)
{
    bool committed = role == CONSUMER_READS && !fail_switch("ext_read_uncommitted");
    const struct kafka_property fixed[] = {
        {"group.id", role == CONSUMER_READS ? in->group : ""},
        {"enable.auto.commit", "false"},
        {"enable.auto.offset.store", "false"},
        {"enable.partition.eof", "true"},
        {"auto.offset.reset", "error"},
        {"allow.auto.create.topics", "false"},
        {"message.max.bytes", "1000000"}, // must not exceed fetch.max.bytes
        {"check.crcs", "true"},
        {"isolation.level", committed ? "read_committed" : "read_uncommitted"},
        {0}};

    l->rdk = in->rdk;
    l->access = &external_config_of(in->x)->access;
    return consumer_handle_open(l, defaults, fixed, e);
}

void kafka_source_on_queue(rd_kafka_t *rk, void *wakeup)
{
    (void)rk;
    wakeup_signal(wakeup);
}

struct batch_record kafka_source_record(const struct rdk *rdk, const rd_kafka_message_t *m)
{
    return (struct batch_record){.offset = m->offset,
                                 .timestamp = rdk->rd_kafka_message_timestamp(m, NULL),
                                 .key = bytes_of(m->key, m->key_len),
                                 .value = bytes_of(m->payload, m->len)};
}

int kafka_source_error(const struct kafka_source_part *p, const rd_kafka_message_t *m,
                       struct err *e)
{
    enum { LOG_TRUNCATION = -139 }; // librdkafka's error code, which headers before 2.1 lack
    const char *text = p->in->rdk->rd_kafka_message_errstr(m);

    switch ((int)m->err) {
    case LOG_TRUNCATION:
        return err_set(e, LEAT_EFORK, "%s", text);
    case RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET: // the cause is only in the message text
    case RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE:
        return err_set(e, strstr(text, "truncation") ? LEAT_EFORK : LEAT_ERANGE, "%s", text);
    case RD_KAFKA_RESP_ERR_INVALID_MSG:
    case RD_KAFKA_RESP_ERR_UNSUPPORTED_COMPRESSION_TYPE:
    case RD_KAFKA_RESP_ERR__BAD_MSG:
    case RD_KAFKA_RESP_ERR__BAD_COMPRESSION:
    case RD_KAFKA_RESP_ERR__NOT_IMPLEMENTED:
        return err_set(e, LEAT_ECORRUPT, "%s", text);
    case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED:
        return err_set(e, LEAT_EBUSY, "needs Read on topic %s", p->topic->name);
    default:
        return err_set(e, LEAT_EBUSY, "cannot read topic %s at present: %s", p->topic->name, text);
    }
}

// --- partitions ---

static struct kafka_source_part *lock_part(struct source_partition *handle)
{
    struct kafka_source_part *p = container_of(handle, struct kafka_source_part, handle);

    pthread_mutex_lock(&p->in->lock);
    return p;
}

static void unlock_part(struct kafka_source_part *p)
{
    pthread_mutex_unlock(&p->in->lock);
}

static int topic_status(const struct kafka_source *in, const struct kafka_source_topic *t,
                        struct err *e)
{
    const struct err *why = in->error.code != 0 ? &in->error : &t->status;

    return why->code != 0 ? err_set(e, why->code, "%s", why->text) : 0;
}

static int part_bounds(struct source_partition *handle, int64_t *start, int64_t *stable,
                       struct err *e)
{
    struct kafka_source_part *p = lock_part(handle);
    int rc = topic_status(p->in, p->topic, e);

    if (p->in->assigning && p->state.reading) {
        p->in->assigning = false;
        wakeup_signal(&p->in->fetcher.wakeup);
    }
    if (rc == 0)
        rc = partition_state_bounds(&p->state, kafka_source_now(), start, stable, e);
    if (rc == 0)
        p->hold = partition_state_hold(&p->state, kafka_source_now());
    unlock_part(p);
    return rc;
}

static int part_fetch(struct source_partition *handle, int64_t offset, size_t bytes_max,
                      struct buf *out, int64_t *next, struct err *e)
{
    struct kafka_source_part *p = lock_part(handle);
    struct external_partition *f = &p->state;
    int rc = 0;

    ASSERT(f->reading && offset >= p->committed && offset <= f->buffer.position);
    *next = fetch_buffer_read(&f->buffer, offset, bytes_max, out);
    if (*next > offset)
        f->starved_ms = 0;
    else
        rc = partition_state_starved(f, kafka_source_now(), e);
    if (rc == 0 && f->high > f->buffer.position)
        wakeup_signal(&p->in->fetcher.wakeup);
    unlock_part(p);
    return rc;
}

// Buffered records stay as they are until the job commits them or releases the partition, whatever
// happens to the log. Records that have not arrived do not count as overdue: the buffer may be full
// until the job's next commit.
static int part_fetch_ahead(struct source_partition *handle, int64_t offset, size_t bytes_max,
                            struct buf *out, int64_t *next, struct err *e)
{
    struct kafka_source_part *p = lock_part(handle);
    struct external_partition *f = &p->state;

    (void)e;
    ASSERT(f->reading && offset >= p->committed && offset <= f->buffer.position);
    *next = fetch_buffer_read(&f->buffer, offset, bytes_max, out);
    if (out->n > 0)
        f->starved_ms = 0;
    if (out->n > 0 && f->high > f->buffer.position)
        wakeup_signal(&p->in->fetcher.wakeup);
    unlock_part(p);
    return 0;
}

static struct source_hold part_hold(struct source_partition *handle)
{
    struct kafka_source_part *p = lock_part(handle);
    struct source_hold hold = p->hold;

    unlock_part(p);
    return hold;
}

static void part_committed(struct source_partition *handle, int64_t next)
{
    struct kafka_source_part *p = lock_part(handle);

    p->committed = next;
    fetch_buffer_trim(&p->state.buffer, next);
    if (p->state.high > p->state.buffer.position)
        wakeup_signal(&p->in->fetcher.wakeup);
    unlock_part(p);
}

static void part_confirmed(struct source_partition *handle, int64_t next)
{
    struct kafka_source_part *p = lock_part(handle);

    p->confirmed = next;
    unlock_part(p);
}

static struct source_mark part_mark(struct source_partition *handle, int64_t next)
{
    struct kafka_source_part *p = lock_part(handle);
    struct source_mark mark = partition_state_mark(&p->state, next);

    unlock_part(p);
    return mark;
}

static struct source_mark part_anchor(struct source_partition *handle)
{
    struct kafka_source_part *p = lock_part(handle);
    struct source_mark mark = {0};

    if (uuid_is_zero(p->topic->info.id) && p->state.trust != PARTITION_STATE_DIVERGED)
        mark = p->state.anchor;
    unlock_part(p);
    return mark;
}

static int part_resume(struct source_partition *handle, struct source_mark m, struct err *e)
{
    struct kafka_source_part *p = lock_part(handle);
    int rc = topic_status(p->in, p->topic, e);

    if (rc == 0)
        rc = partition_state_resume(&p->state, m, e);
    if (p->state.check.open && !p->probed)
        wakeup_signal(&p->in->poller.wakeup);
    unlock_part(p);
    return rc;
}

static int64_t part_cleaned(struct source_partition *handle)
{
    struct kafka_source_part *p = lock_part(handle);
    int64_t offset = p->state.cleaned;

    unlock_part(p);
    return offset;
}

// Does nothing, so that the buffered records survive when the job reopens the partition.
static void part_close(struct source_partition *handle)
{
    (void)handle;
}

static void part_read_from(struct source_partition *handle, const struct source_place *at)
{
    struct kafka_source_part *p = lock_part(handle);

    partition_state_read_from(&p->state, at);
    p->committed = at->next;
    p->confirmed = -1;
    p->aside = at->aside;
    p->in->assignment++;
    p->in->assigning = true;
    unlock_part(p);
}

static void forget_topic(struct kafka_source_topic *t)
{
    t->wanted = false;
    (void)err_set(&t->status, LEAT_EAGAIN, "the cluster has not responded yet for topic %s",
                  t->name);
}

static void part_release(struct source_partition *handle)
{
    struct kafka_source_part *p = lock_part(handle);

    partition_state_reset(&p->state);
    forget_topic(p->topic);
    p->in->era++;
    p->in->assignment++;
    p->in->assigning = true;
    unlock_part(p);
}

static int64_t part_seen_ms(struct source_partition *handle)
{
    struct kafka_source_part *p = lock_part(handle);
    int64_t ms = p->state.listed_high.sent_ms; // the last stable offset is never older

    unlock_part(p);
    return ms;
}

static int64_t part_polls(struct source_partition *handle)
{
    struct kafka_source_part *p = lock_part(handle);
    int64_t n = p->in->n_polls;

    unlock_part(p);
    return n;
}

static void part_refresh(struct source_partition *handle)
{
    struct kafka_source_part *p = lock_part(handle);

    kafka_source_refresh(p->in, POLL_ENDS_NOW);
    unlock_part(p);
}

static const struct source_remote_ops remote_ops = {
    .read_from = part_read_from,
    .anchor = part_anchor,
    .release = part_release,
    .seen_ms = part_seen_ms,
    .polls = part_polls,
    .look = part_refresh,
};

static const struct source_partition_ops part_ops = {
    .bounds = part_bounds,
    .fetch = part_fetch,
    .fetch_ahead = part_fetch_ahead,
    .cleaned = part_cleaned,
    .hold = part_hold,
    .committed = part_committed,
    .confirmed = part_confirmed,
    .mark = part_mark,
    .resume = part_resume,
    .close = part_close,
    .remote = &remote_ops,
};

struct kafka_source_part *kafka_source_part_of(struct kafka_source *in,
                                               struct kafka_source_topic *t, int32_t partition)
{
    ASSERT_LOCKED(&in->lock);
    while (t->n_parts <= (size_t)partition) {
        struct kafka_source_part *p = heap_alloc(sizeof *p);

        *p = (struct kafka_source_part){
            .handle = {&part_ops}, .in = in, .topic = t, .committed = -1, .confirmed = -1};
        partition_state_init(&p->state, t->name, (int32_t)t->n_parts);
        ARRAY_PUSH(t->parts, t->n_parts, t->cap_parts, p);
        ARRAY_PUSH(in->parts, in->n_parts, in->cap_parts, p);
    }
    return t->parts[partition];
}

// --- topics ---

static struct kafka_source_topic *topic_named(struct kafka_source *in, const char *name)
{
    for (size_t i = 0; i < in->n_topics; i++)
        if (strcmp(in->topics[i]->name, name) == 0)
            return in->topics[i];
    struct kafka_source_topic *t = heap_zalloc(sizeof *t);
    t->name = heap_strdup(name);
    forget_topic(t);
    ARRAY_PUSH(in->topics, in->n_topics, in->cap_topics, t);
    return t;
}

static bool start(struct kafka_source *in, struct thread *t, const char *name, void *(*run)(void *))
{
    if (t->started)
        return true;
    in->refs++;
    t->started = thread_start(&t->id, name, run, in) == 0;
    in->refs -= !t->started;
    return t->started;
}

static int source_topic(struct source *s, const char *name, struct source_topic *out, struct err *e)
{
    struct kafka_source *in = container_of(s, struct kafka_source, source);

    if (!start(in, &in->poller, "kafka-poll", poller_run) ||
        !start(in, &in->fetcher, "kafka-fetch", fetcher_run))
        return err_set(e, LEAT_ENOMEM, "cannot start a thread to read topic %s", name);
    pthread_mutex_lock(&in->lock);
    struct kafka_source_topic *t = topic_named(in, name);
    if (!t->wanted)
        kafka_source_refresh(in, POLL_ALL_NOW);
    t->wanted = true;
    *out = t->info;
    out->remote = true;
    int rc = topic_status(in, t, e);
    pthread_mutex_unlock(&in->lock);
    return rc;
}

static struct source_partition *source_open(struct source *s, const char *name, struct uuid id,
                                            int32_t partition)
{
    struct kafka_source *in = container_of(s, struct kafka_source, source);

    (void)id; // the job checks the topic id itself before each batch
    pthread_mutex_lock(&in->lock);
    struct kafka_source_part *p = kafka_source_part_of(in, topic_named(in, name), partition);
    pthread_mutex_unlock(&in->lock);
    return &p->handle;
}

static const struct source_ops ops = {.topic = source_topic, .open = source_open};

static char *lag_group_name(const char *prefix, const struct external_job *job)
{
    if (job->n_shards > 1)
        return heap_printf(NAME_OF_SHARD_LAG_GROUP, prefix, job->name, job->version, job->shard);
    return heap_printf(NAME_OF_LAG_GROUP, prefix, job->name, job->version);
}

struct source *external_source_new(struct external *x, const struct external_job *job)
{
    struct kafka_source *in = heap_alloc(sizeof *in);

    *in = (struct kafka_source){.source = {&ops},
                                .x = external_ref(x),
                                .refs = 1,
                                .rdk = external_rdk(x),
                                .job = heap_strdup(job->name),
                                .group = lag_group_name(external_config_of(x)->prefix, job),
                                .wake = job->wake,
                                .wake_arg = job->arg,
                                .assigning = true};
    pthread_mutex_init(&in->lock, NULL);
    pthread_mutex_init(&in->wake_lock, NULL);
    wakeup_init(&in->fetcher.wakeup);
    wakeup_init(&in->poller.wakeup);
    return &in->source;
}

void external_source_free(struct source *s)
{
    if (s == NULL)
        return;
    struct kafka_source *in = container_of(s, struct kafka_source, source);
    pthread_mutex_lock(&in->wake_lock);
    in->wake = NULL;
    pthread_mutex_unlock(&in->wake_lock);
    wakeup_end(&in->fetcher.wakeup);
    thread_end(&in->poller, END_MS);
    thread_end(&in->fetcher, END_MS);
    kafka_source_unref(in);
}

void kafka_source_unref(struct kafka_source *in)
{
    if (--in->refs > 0)
        return;
    for (size_t i = 0; i < in->n_parts; i++) {
        ASSERT(!in->parts[i]->state.reading);
        heap_free(in->parts[i]);
    }
    for (size_t i = 0; i < in->n_topics; i++) {
        heap_free(in->topics[i]->name);
        heap_free(in->topics[i]->parts);
        heap_free(in->topics[i]);
    }
    wakeup_deinit(&in->fetcher.wakeup);
    wakeup_deinit(&in->poller.wakeup);
    pthread_mutex_destroy(&in->lock);
    pthread_mutex_destroy(&in->wake_lock);
    external_unref(in->x);
    heap_free(in->parts);
    heap_free(in->topics);
    heap_free(in->job);
    heap_free(in->group);
    heap_free(in);
}
