// SPDX-License-Identifier: Apache-2.0
//
// The fetcher thread moves messages from librdkafka's per-partition queues into the fetch buffers.
// For backpressure, it stops draining a partition whose buffer is full; that queue then fills, and
// librdkafka stops fetching the partition.
//
// The consumer is assigned once and never pauses or seeks, because up to librdkafka 2.0 that can
// make batch consumption skip offsets. Instead, a new consumer starts where the buffers end.
#include "runtime/connect/kafka/source_internal.h"

#include <stdio.h>

#include "runtime/base/array.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/memory_budget.h"

enum {
    ALL_BYTES = 16 << 20, // memory for all of librdkafka's queues; our buffers get half as much
    SHARE_MIN = 32 << 10,
    SHARE_MAX = 8 << 20,
    FETCH_MIN = 64 << 10,
    FETCH_MAX = 1 << 20,
    STEP_MIN = 1 << 20, // the range of step_bytes
    STEP_MAX = 256 << 20,
    BATCH_BYTES = 64 << 10,
    MESSAGE_BYTES = 256, // approximate overhead of a message in librdkafka
    TAKE_MAX = 256,
    TAKE_SINGLY = 4,
    POLL_MS = 100,   // must be below fetch.error.backoff.ms, to see every failed fetch
    PAUSE_MS = 1000, // if this thread stalls for longer, assume that it missed a failed fetch
    RETRY_MS = 3000, // delay before a new consumer retries an unreadable partition
};

struct assigned {
    struct kafka_source_part *part;
    int32_t partition;
    rd_kafka_queue_t *queue;
    int64_t position;  // messages below this offset are dropped
    int64_t from;      // the consumer's start offset
    int32_t epoch;     // the leader epoch of the record before `from`; -1: not known
    size_t take_max;   // messages to consume per call, adapted to their recent size
    bool failed;       // an error has arrived; later messages are ignored
    bool fetch_failed; // the last fetch failed
};

struct fetcher {
    struct kafka_source *in;
    const struct rdk *rdk;
    struct consumer_handle consumer;
    int64_t assignment;
    struct assigned *assigned;
    size_t n_assigned, cap_assigned;
    size_t share; // memory limit of each partition's queue, in bytes
    struct batch_builder batch;
    struct batch_record last; // the last record added to `batch`; points into a librdkafka message
    struct header *headers;
    size_t cap_headers;
    rd_kafka_topic_partition_list_t *drained; // partitions with an empty queue but more to fetch
    int64_t polled_ms, n_errors;
    int64_t renew_ms; // when to recreate the consumer; 0: not needed
    bool wake_job;
};

// Locks the source and returns the partition's state, or NULL if this consumer has been replaced.
static struct external_partition *lock_state(struct fetcher *f, const struct assigned *t)
{
    pthread_mutex_lock(&f->in->lock);
    return f->assignment == f->in->assignment ? &t->part->state : NULL;
}

static void unlock_state(struct fetcher *f)
{
    pthread_mutex_unlock(&f->in->lock);
}

static void fail(struct fetcher *f, struct assigned *t, const struct err *why)
{
    struct external_partition *state = lock_state(f, t);

    t->failed = f->wake_job = true;
    if (state != NULL && why->code == LEAT_EFORK) {
        state->trust = PARTITION_STATE_DIVERGED;
    } else if (state != NULL && why->code == LEAT_ERANGE) {
        state->out_of_range_ms = kafka_source_now();
    } else if (state != NULL && (why->code == LEAT_ECORRUPT || why->code == LEAT_ETOOBIG)) {
        (void)err_set_tagged(
            &state->fault, LEAT_ESTOPPED, ERR_TAG_INPUT_LOST,
            "input %s/%d cannot be read at offset %lld: %.200s. Make an intact replica the leader, "
            "and start the job again; or skip the damage with `leat inputs resume %s %s --from "
            "OFFSET --reason ...`, which moves every partition of the topic",
            state->topic, t->partition, (long long)state->buffer.position, why->text, f->in->job,
            state->topic);
    } else if (state != NULL) {
        state->error = *why;
        f->renew_ms = f->renew_ms != 0 ? f->renew_ms : kafka_source_now() + RETRY_MS;
    }
    kafka_source_refresh(f->in, POLL_ALL_NOW);
    unlock_state(f);
}

// --- the consumer ---

// Drains and destroys a queue. An event left in the queue of a vanished partition would block
// librdkafka's shutdown forever. A destroyed queue drops its contents and anything forwarded to it.
static void close_queue(struct fetcher *f, rd_kafka_queue_t *queue)
{
    rd_kafka_queue_t *drain = f->rdk->rd_kafka_queue_new(f->consumer.rk);

    f->rdk->rd_kafka_queue_cb_event_enable(queue, NULL, NULL);
    f->rdk->rd_kafka_queue_forward(queue, drain);
    f->rdk->rd_kafka_queue_destroy(drain);
    f->rdk->rd_kafka_queue_destroy(queue);
}

// Stops the partitions before closing their queues, because stopping resets a queue's forwarding
// and adds events to it. rd_kafka_assign is called twice: the first call returns before the
// partitions have stopped, the second after.
static void close_consumer(struct fetcher *f)
{
    for (int i = 0; i < 2 && f->consumer.rk != NULL; i++)
        f->rdk->rd_kafka_assign(f->consumer.rk, NULL);
    for (size_t i = 0; i < f->n_assigned; i++)
        if (f->assigned[i].queue != NULL)
            close_queue(f, f->assigned[i].queue);
    f->n_assigned = 0;
    f->renew_ms = 0;
    consumer_handle_close(&f->consumer);
}

// Chooses the offset and leader epoch at which to fetch a partition. The leader validates the pair,
// so the epoch is sent only with the offset that directly follows a record of that epoch.
static struct assigned assigned_of(struct kafka_source_part *p)
{
    const struct fetch_buffer *s = &p->state.buffer;
    bool at_record = s->epoch >= 0 && s->last.sign != 0 && s->last.offset >= p->state.seen.start;

    return (struct assigned){.part = p,
                             .take_max = TAKE_SINGLY,
                             .partition = p->state.partition,
                             .position = s->position,
                             .from = at_record ? s->last.offset + 1 : s->position,
                             .epoch = at_record ? s->epoch : -1};
}

static void collect_assigned(struct fetcher *f, bool again)
{
    struct kafka_source *in = f->in;

    pthread_mutex_lock(&in->lock);
    for (size_t i = 0; i < in->n_parts && !in->assigning; i++) {
        if (!in->parts[i]->state.reading)
            continue;
        ARRAY_PUSH(f->assigned, f->n_assigned, f->cap_assigned, assigned_of(in->parts[i]));
        if (again)
            partition_state_suspect(&in->parts[i]->state);
    }
    if (!in->assigning)
        f->assignment = in->assignment;
    pthread_mutex_unlock(&in->lock);
}

static size_t clamp(size_t n, size_t least, size_t most)
{
    return n < least ? least : n > most ? most : n;
}

// Opens the consumer, sized so that each partition's queue holds several fetch responses. This
// matters because a partition with a full queue is left out of the next fetch, which may then block
// for fetch.wait.max.ms.
//
// fetch.max.bytes is kept small: a batch above the per-partition fetch size arrives whole only if
// it is first in a response, and is otherwise truncated and fetched again.
static int open_consumer(struct fetcher *f, struct err *e)
{
    char kbytes[24], messages[24], fetch_bytes[24], response_bytes[24];
    const struct kafka_property defaults[] = {{"queued.max.messages.kbytes", kbytes},
                                              {"queued.min.messages", messages},
                                              {"fetch.message.max.bytes", fetch_bytes},
                                              {"fetch.max.bytes", response_bytes},
                                              {"fetch.wait.max.ms", "100"},
                                              {"fetch.queue.backoff.ms", "5"},
                                              {"fetch.error.backoff.ms", "300"},
                                              {"metadata.recovery.strategy", "none"},
                                              {0}};

    size_t all = clamp((size_t)memory_budget_per_job() / 8, SHARE_MIN, ALL_BYTES);
    f->share = clamp(all / f->n_assigned, SHARE_MIN, SHARE_MAX);
    size_t fetch = clamp(f->share / 4, FETCH_MIN, FETCH_MAX);
    snprintf(kbytes, sizeof kbytes, "%zu", f->share / 1024);
    snprintf(messages, sizeof messages, "%zu", f->share / MESSAGE_BYTES);
    snprintf(fetch_bytes, sizeof fetch_bytes, "%zu", fetch);
    snprintf(response_bytes, sizeof response_bytes, "%zu", clamp(8 * fetch, FETCH_MAX, SHARE_MAX));
    return kafka_source_connect(f->in, &f->consumer, CONSUMER_READS, defaults, e);
}

// Assigns the partitions. Each keeps its own queue, because forwarding is disabled beforehand.
static int assign(struct fetcher *f, struct err *e)
{
    const struct rdk *rdk = f->rdk;
    rd_kafka_topic_partition_list_t *list =
        rdk->rd_kafka_topic_partition_list_new((int)f->n_assigned);

    for (struct assigned *t = f->assigned; t < f->assigned + f->n_assigned; t++) {
        const char *topic = t->part->topic->name;
        rd_kafka_topic_partition_t *at =
            rdk->rd_kafka_topic_partition_list_add(list, topic, t->partition);

        t->queue = rdk->rd_kafka_queue_get_partition(f->consumer.rk, topic, t->partition);
        ASSERT(t->queue != NULL);
        rdk->rd_kafka_queue_forward(t->queue, NULL);
        rdk->rd_kafka_queue_cb_event_enable(t->queue, kafka_source_on_queue,
                                            &f->in->fetcher.wakeup);
        at->offset = t->from;
        if (rdk->rd_kafka_topic_partition_set_leader_epoch != NULL)
            rdk->rd_kafka_topic_partition_set_leader_epoch(at, t->epoch);
    }
    rd_kafka_resp_err_t code = rdk->rd_kafka_assign(f->consumer.rk, list);
    rdk->rd_kafka_topic_partition_list_destroy(list);
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR)
        return err_set(e, LEAT_EBUSY, "cannot start reading: %s", rdk->rd_kafka_err2str(code));
    return 0;
}

static void renew(struct fetcher *f)
{
    bool again = f->assignment != 0;
    struct err e;

    close_consumer(f);
    collect_assigned(f, again);
    if (f->n_assigned > 0 && (open_consumer(f, &e) != 0 || assign(f, &e) != 0))
        for (size_t i = 0; i < f->n_assigned; i++)
            fail(f, &f->assigned[i], &e);
    f->polled_ms = kafka_source_now();
}

// --- messages ---

static void flush_batch(struct fetcher *f, struct assigned *t)
{
    struct bytes batch;
    struct err e;

    if (f->batch.h.n_records == 0)
        return;
    if (batch_builder_finish(&f->batch, CODEC_NONE, &batch, &e) != 0) {
        fail(f, t, &e);
    } else {
        struct source_mark last = fetch_buffer_mark_of(&f->last);
        struct external_partition *state = lock_state(f, t);

        if (state != NULL)
            partition_state_put(state, batch, last, f->batch.h.leader_epoch);
        unlock_state(f);
    }
    batch_builder_reset(&f->batch);
}

static void skip_to(struct fetcher *f, struct assigned *t, int64_t offset)
{
    struct external_partition *state = lock_state(f, t);

    if (state != NULL && !t->failed)
        partition_state_skip(state, offset);
    unlock_state(f);
    if (offset > t->position)
        t->position = offset;
}

static int read_headers(struct fetcher *f, const rd_kafka_message_t *m, size_t *n, struct err *e)
{
    rd_kafka_headers_t *headers;
    rd_kafka_resp_err_t code = f->rdk->rd_kafka_message_headers(m, &headers);
    const char *name;
    const void *value;
    size_t size;

    if (code == RD_KAFKA_RESP_ERR__NOENT)
        return 0;
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR)
        return err_set(e, LEAT_ECORRUPT, "its headers: %s", f->rdk->rd_kafka_err2str(code));
    while (f->rdk->rd_kafka_header_get_all(headers, *n, &name, &value, &size) == 0) {
        struct header h = {bytes_str(name), bytes_of(value, size)};
        ARRAY_PUSH(f->headers, *n, f->cap_headers, h);
    }
    return 0;
}

static int add_record(struct fetcher *f, struct assigned *t, const rd_kafka_message_t *m,
                      struct err *e)
{
    const struct rdk *rdk = f->rdk;
    int32_t epoch = rdk->rd_kafka_message_leader_epoch ? rdk->rd_kafka_message_leader_epoch(m) : -1;
    size_t n_headers = 0;
    int rc = read_headers(f, m, &n_headers, e);

    if (rc != 0 || m->offset < t->position)
        return rc;
    while (f->batch.buf.n >= BATCH_BYTES || !batch_builder_place(&f->batch, m->offset, epoch))
        flush_batch(f, t);
    if (t->failed)
        return 0;
    f->last = kafka_source_record(rdk, m);
    batch_builder_add(&f->batch, f->last.timestamp, f->last.key, f->last.value, f->headers,
                      n_headers);
    t->position = m->offset + 1;
    return 0;
}

static void add_message(struct fetcher *f, struct assigned *t, const rd_kafka_message_t *m)
{
    struct err e;

    if (m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        flush_batch(f, t);
        skip_to(f, t, m->offset);
    } else if ((m->err != 0 ? kafka_source_error(t->part, m, &e) : add_record(f, t, m, &e)) != 0) {
        flush_batch(f, t);
        fail(f, t, &e);
    }
}

// Moves messages to the fetch buffer. The last few are consumed singly, because in some librdkafka
// versions a batch call does not advance the consumer's position past a transaction marker.
static void take(struct fetcher *f, struct assigned *t, size_t queued)
{
    rd_kafka_message_t *messages[TAKE_MAX];
    ssize_t n = 0;
    size_t bytes = 1;

    if (queued > TAKE_SINGLY)
        n = f->rdk->rd_kafka_consume_batch_queue(
            t->queue, 0, messages,
            queued - TAKE_SINGLY < t->take_max ? queued - TAKE_SINGLY : t->take_max);
    n = n < 0 ? 0 : n;
    while ((size_t)n < t->take_max && (size_t)n < queued &&
           (messages[n] = f->rdk->rd_kafka_consume_queue(t->queue, 0)) != NULL)
        n++;
    for (ssize_t i = 0; i < n && !t->failed; i++)
        add_message(f, t, messages[i]);
    flush_batch(f, t);
    for (ssize_t i = 0; i < n; i++) {
        bytes += messages[i]->key_len + messages[i]->len;
        f->rdk->rd_kafka_message_destroy(messages[i]);
    }
    t->take_max = clamp(f->share / 4 * (size_t)n / bytes, TAKE_SINGLY, TAKE_MAX);
    f->wake_job = true;
}

// Advances past trailing transaction markers now, since the EOF event waits for the next fetch.
static void skip_markers(struct fetcher *f, struct assigned *t)
{
    rd_kafka_topic_partition_list_t *list = f->rdk->rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_t *at =
        f->rdk->rd_kafka_topic_partition_list_add(list, t->part->topic->name, t->partition);

    if (f->rdk->rd_kafka_position(f->consumer.rk, list) == 0 && at->offset > t->position)
        skip_to(f, t, at->offset);
    f->rdk->rd_kafka_topic_partition_list_destroy(list);
}

// --- polling ---

// Returns the most bytes per partition that the job may have read but not committed.
static size_t step_bytes(const struct fetcher *f)
{
    return clamp((size_t)memory_budget_per_job() / 4 / f->n_assigned, STEP_MIN, STEP_MAX);
}

static bool may_take(struct fetcher *f, struct assigned *t, bool queued, bool interrupted)
{
    struct external_partition *state = lock_state(f, t);
    bool may = false;

    if (state != NULL)
        state->oversized = f->consumer.oversized;
    if (state != NULL && interrupted)
        partition_state_suspect(state);
    if (state != NULL && queued && state->buffer.fresh_bytes < f->share / 2 &&
        state->buffer.bytes < f->share + step_bytes(f)) {
        if (state->trust == PARTITION_STATE_SUSPECT)
            wakeup_signal(&f->in->poller.wakeup);
        may = partition_state_accepts(state);
    }
    unlock_state(f);
    return may;
}

// Stores the high watermark. If there are new records, requests a new last stable offset.
static void update_high(struct fetcher *f, struct assigned *t, int64_t high, bool took)
{
    struct external_partition *state = lock_state(f, t);

    high = high > t->position ? high : t->position;
    if (state != NULL && (took || high != state->high)) {
        state->high = high;
        f->wake_job = true;
        if (high > state->seen.stable && t->position >= state->seen.stable)
            kafka_source_refresh(f->in, POLL_ENDS_SOON);
    }
    unlock_state(f);
}

// Drains one partition's queue, and returns whether it had messages. librdkafka does not report
// every failed fetch, but it resets its cached high watermark to -1, which is checked here.
static bool serve(struct fetcher *f, struct assigned *t, bool interrupted)
{
    const char *topic = t->part->topic->name;
    size_t queued = f->rdk->rd_kafka_queue_length(t->queue);
    int64_t low, high = RD_KAFKA_OFFSET_INVALID;

    f->rdk->rd_kafka_get_watermark_offsets(f->consumer.rk, topic, t->partition, &low, &high);
    bool fetch_failed = high == -1;
    bool takes = may_take(f, t, queued > 0, interrupted || fetch_failed != t->fetch_failed);
    bool empties = queued <= t->take_max;
    t->fetch_failed = fetch_failed;
    if (takes)
        take(f, t, queued);
    if (takes && empties && t->position < high) {
        skip_markers(f, t);
        if (t->position < high && f->rdk->version < RDK_VERSION(2, 2, 0))
            f->rdk->rd_kafka_topic_partition_list_add(f->drained, topic, t->partition)->offset =
                RD_KAFKA_OFFSET_END;
    }
    update_high(f, t, high, takes);
    return takes;
}

// Sends a dummy request to wake librdkafka. Before 2.2, a broker thread that finds all its queues
// full sleeps for a second unless it has a request to send.
static void wake_library(struct fetcher *f)
{
    if (f->drained->cnt == 0)
        return;
    f->rdk->rd_kafka_offsets_for_times(f->consumer.rk, f->drained, 1);
    f->rdk->rd_kafka_topic_partition_list_destroy(f->drained);
    f->drained = f->rdk->rd_kafka_topic_partition_list_new(0);
}

static bool poll_queues(struct fetcher *f)
{
    int64_t now = kafka_source_now();
    bool took = false;

    consumer_handle_poll(&f->consumer);
    bool interrupted = f->consumer.n_errors != f->n_errors || now - f->polled_ms > PAUSE_MS;
    f->n_errors = f->consumer.n_errors;
    f->polled_ms = now;
    for (size_t i = 0; i < f->n_assigned; i++)
        if (!f->assigned[i].failed && serve(f, &f->assigned[i], interrupted))
            took = true;
    if (f->wake_job)
        kafka_source_wake(f->in);
    f->wake_job = false;
    wake_library(f);
    return took;
}

static bool is_outdated(struct fetcher *f)
{
    pthread_mutex_lock(&f->in->lock);
    bool outdated = f->assignment != f->in->assignment;
    pthread_mutex_unlock(&f->in->lock);
    return outdated || (f->renew_ms != 0 && kafka_source_now() >= f->renew_ms);
}

void *fetcher_run(void *arg)
{
    struct kafka_source *in = arg;
    struct fetcher f = {
        .in = in, .rdk = in->rdk, .drained = in->rdk->rd_kafka_topic_partition_list_new(0)};

    batch_builder_init(&f.batch);
    while (wakeup_wait(&in->fetcher.wakeup, poll_queues(&f) ? 0 : POLL_MS))
        if (is_outdated(&f))
            renew(&f);
    close_consumer(&f);
    f.rdk->rd_kafka_topic_partition_list_destroy(f.drained);
    batch_builder_deinit(&f.batch);
    heap_free(f.assigned);
    heap_free(f.headers);
    kafka_source_unref(in);
    return NULL;
}
