// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/kafka/sender_thread.h"

#include "runtime/base/clock.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/thread_start.h"
#include "runtime/base/trace.h"
#include "runtime/connect/kafka/election.h"
#include "runtime/connect/kafka/job_resource_names.h"
#include "runtime/connect/kafka/progress_topic_reader.h"

enum {
    FLUSH_SLICE_MS = 100,
    STOP_MS = 1500, // how long a stopping job waits for its last records
    PAUSE_STEP_MS = 200,
    PAUSE_MAX_MS = 5000,
    RIVAL_MS = 1000,    // wait after being fenced, so that the other producer can commit
    QUIET_FAILURES = 2, // number of transient errors in a row that are not reported
};

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

static void pause_until(struct sender *s, int64_t ms)
{
    for (int64_t now = now_ms(); now < ms && wakeup_wait(&s->wakeup, ms - now);)
        now = now_ms();
}

static bool must_stop(struct sender *s)
{
    if (s->stop_ms == 0 && wakeup_ended(&s->wakeup))
        s->stop_ms = now_ms() + STOP_MS;
    return s->stop_ms != 0 && now_ms() > s->stop_ms;
}

static void report_error(struct sender *s, const struct err *error)
{
    pthread_mutex_lock(&s->lock);
    s->error = *error;
    pthread_mutex_unlock(&s->lock);
    s->job->wake(s->job->arg);
}

// --- one transaction ---

static void report_stall(struct sender *s)
{
    const char *topic = s->progress_topic;
    int32_t partition = s->job->shard;
    // librdkafka waits without an error if the cluster does not offer AddPartitionsToTxn.
    bool untried = s->id != NULL && !s->me.owns;
    struct err e;

    for (size_t i = 0; i < s->queue.n_shipment; i++) {
        const struct partition_queue *l = s->queue.shipment[i]->queue;

        if (l->published.rows + l->delivered < l->taken.rows) {
            topic = l->target->name;
            partition = l->partition;
        }
    }
    err_set(&e, LEAT_EBUSY,
            "%s/%d accepts no records: unless a quota or a slow link delays them, it lacks a "
            "leader or min.insync.replicas%s; check the cluster's brokers%s",
            topic, partition,
            s->id != NULL ? ", or the transaction coordinator does not respond" : "",
            untried ? ". If it has no transactions, " WITHOUT_TRANSACTIONS : "");
    report_error(s, &e);
}

// Waits for all delivery reports. Meanwhile checks whether a topic was deleted, because librdkafka
// would otherwise wait until the transaction times out.
static int await_reports(struct sender *s, struct err *e)
{
    static const struct err slow = {
        .code = LEAT_EBUSY,
        .text = "the cluster accepts records slowly: is there a quota, or a slow link?"};
    int64_t began = now_ms(), since = began, in_flight = s->producer.in_flight;
    int rc;

    while ((rc = job_producer_flush(&s->producer, FLUSH_SLICE_MS, e)) == LEAT_EAGAIN) {
        if (must_stop(s))
            return err_set(e, LEAT_ECANCELED, "the job is stopping");
        if (s->producer.in_flight < in_flight) {
            in_flight = s->producer.in_flight;
            since = now_ms();
            if (since - began >= RESPONSE_MS_MAX)
                report_error(s, &slow);
        }
        if (now_ms() - since < SENDER_CHECK_MS || now_ms() - s->checked_ms < SENDER_CHECK_MS)
            continue;
        if (sender_check_topics(s))
            return err_set(e, LEAT_EIO, "an output topic is gone");
        if (sender_lacks_progress_topic(s))
            return err_set(e, LEAT_EIO, "topic %s is gone", s->progress_topic);
        if (now_ms() - since >= RESPONSE_MS_MAX)
            report_stall(s);
    }
    return rc;
}

static int send_rows(struct sender *s, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < s->queue.n_shipment && rc == 0; i++)
        rc = job_producer_send(&s->producer, s->queue.shipment[i], e);
    return rc;
}

static int fill_transaction(struct sender *s, struct err *e)
{
    int rc = job_producer_begin(&s->producer, e);

    buf_clear(&s->record);
    progress_write(&s->me, &s->queue, &s->record);
    if (rc == 0)
        rc = send_rows(s, e);
    if (rc == 0 && s->queue.n_shipment > 0 && fail_switch("ext_progress_apart")) {
        rc = await_reports(s, e);
        rc = rc == 0 ? job_producer_commit(&s->producer, e) : rc;
        rc = rc == 0 ? job_producer_begin(&s->producer, e) : rc;
    }
    if (rc == 0)
        rc = job_producer_send_progress(&s->producer, buf_bytes(&s->record), e);
    return rc == 0 ? await_reports(s, e) : rc;
}

static int transact(struct sender *s, struct err *e)
{
    int rc = fill_transaction(s, e);

    send_queue_pace(&s->queue, now_ms() - s->began_ms, job_producer_timeout_ms(&s->producer));
    return rc == 0 ? job_producer_commit(&s->producer, e) : rc;
}

// --- claiming ---

static int reconcile(struct sender *s, struct progress_reader *reader, bool final, struct err *e)
{
    struct bytes record;
    int rc = progress_read(reader, final, &record, e);

    if (rc != 0)
        return rc;
    pthread_mutex_lock(&s->lock);
    rc = progress_reconcile(&s->me, record, final, &s->queue, e);
    buf_clear(&s->conflict);
    if (rc == LEAT_ESTOPPED)
        buf_append_bytes(&s->conflict, record);
    pthread_mutex_unlock(&s->lock);
    return rc;
}

// Detects a stale leader of the progress topic. Writes a record and checks that its offset is
// `read_to`, the end of the topic when it was last read. One extra offset is allowed, because some
// clusters log the start of a transaction. A missed transaction would add at least two.
static int send_claim(struct sender *s, int64_t read_to, struct err *e)
{
    int rc = fill_transaction(s, e);

    if (rc == 0 && s->producer.progress_offset > read_to + 1)
        return err_set(e, LEAT_EIO,
                       "%s has more records than its leader reported: is a broker cut off from the "
                       "others, or does something else write there?",
                       s->progress_topic);
    return rc;
}

// Reads the job's progress record after older producers are fenced. A stale partition leader can
// make records seem lost. So before a conflict stops the job, an uncommitted test write
// (send_claim) verifies that the leader is current.
static int reconcile_final(struct sender *s, struct progress_reader *reader, struct err *e)
{
    struct err verify_error = {0};
    int rc = reconcile(s, reader, true, e);
    int tested = rc == LEAT_ESTOPPED ? send_claim(s, reader->end, &verify_error) : 0;

    return tested != 0 ? err_set(e, tested, "%s", verify_error.text) : rc;
}

static int take_ownership(struct sender *s, struct err *e)
{
    struct progress_reader reader = {.external = s->external,
                                     .name = s->progress_topic,
                                     .partition = s->job->shard,
                                     .wakeup = &s->wakeup};
    int rc = sender_ensure_progress_topic(s, e);

    if (rc == 0)
        sender_check_versions(s);
    if (rc == 0)
        rc = reconcile(s, &reader, false, e);
    if (rc == 0)
        rc = job_producer_fence(&s->producer, e);
    if (rc == 0)
        rc = reconcile_final(s, &reader, e);
    progress_reader_deinit(&reader);
    if (rc == 0)
        rc = sender_find_outputs(s, e);
    if (rc == 0)
        rc = send_claim(s, reader.end, e);
    if (rc == 0)
        rc = job_producer_commit(&s->producer, e);
    if (rc != 0)
        return rc;
    if (s->fenced)
        warn_job(CODE("transaction-aborted"), s->job->name,
                 "the transaction took longer than the cluster allows, and is sent again; if this "
                 "persists, raise the client property transaction.timeout.ms");
    s->me.owns = true;
    s->me.accepts = s->fenced = false;
    return failpoint("ext_after_claim");
}

static int claim(struct sender *s, struct err *e)
{
    struct external_status cluster;

    external_status(s->external, &cluster);
    if (cluster.why[0] != 0)
        return err_set(e, LEAT_ECONNECT, "%s", cluster.why);
    if (s->job->candidate != NULL && !candidate_term(s->job->candidate, &s->me.term))
        return err_set(e, LEAT_ELOCKED, "publishes nothing while this process is not the owner");
    s->producer = (struct job_producer){.external = s->external,
                                        .job = s->job->name,
                                        .progress_topic = s->progress_topic,
                                        .id = s->id,
                                        .shard = s->job->shard,
                                        .small_batches = s->small_batches,
                                        .has_committed = s->me.owns,
                                        .wakeup = &s->wakeup};
    int rc = job_producer_open(&s->producer, e);
    if (rc == 0)
        rc = s->id != NULL ? take_ownership(s, e) : sender_find_outputs(s, e);
    if (rc == LEAT_ELOCKED)
        candidate_superseded(s->job->candidate);
    if (rc != 0)
        return rc;
    s->checked_ms = 0;
    for (size_t i = 0; i < s->queue.n_targets; i++)
        s->queue.targets[i]->describe_at = 0;
    pthread_mutex_lock(&s->lock);
    s->ready = true;
    if (send_queue_due(&s->queue) > now_ms())
        s->error.code = s->failures = 0;
    pthread_mutex_unlock(&s->lock);
    s->job->wake(s->job->arg);
    return 0;
}

// --- shipping ---

// Returns the time of the sender's next task: sending batches, or rechecking a missing topic.
static int64_t work_due(struct sender *s)
{
    pthread_mutex_lock(&s->lock);
    int64_t due = send_queue_due(&s->queue);
    int64_t check_at = s->queue.bytes > 0 ? s->checked_ms + SENDER_CHECK_MS : INT64_MAX;
    pthread_mutex_unlock(&s->lock);
    return min_i64(due, check_at);
}

static void await_work(struct sender *s)
{
    int64_t ms;

    if (s->id != NULL && !s->queue.full)
        pause_until(s, s->began_ms + external_config_of(s->external)->every_ms);
    while ((ms = work_due(s) - now_ms()) > 0 &&
           wakeup_wait(&s->wakeup, min_i64(ms, RESPONSE_MS_MAX)))
        s->producer.rdk->rd_kafka_poll(s->producer.rk, 0); // drains librdkafka's events
}

static int ship(struct sender *s, struct err *e)
{
    await_work(s);
    bool stopping = wakeup_ended(&s->wakeup);
    pthread_mutex_lock(&s->lock);
    bool taken = !must_stop(s) && send_queue_take(&s->queue, stopping ? 0 : now_ms());
    pthread_mutex_unlock(&s->lock);
    if (!stopping && sender_check_topics(s)) {
        pthread_mutex_lock(&s->lock);
        (void)send_queue_failed(&s->queue, 0, false, now_ms()); // puts the unsent batches back
        pthread_mutex_unlock(&s->lock);
        return 0;
    }
    if (!taken)
        return stopping ? err_set(e, LEAT_ECANCELED, "the job is stopping") : 0;
    sender_warn_of_old_times(s);
    s->began_ms = now_ms();
    int rc = s->id != NULL ? transact(s, e) : send_rows(s, e);
    if (rc == 0 && s->id == NULL)
        rc = await_reports(s, e);
    if (rc != 0)
        return rc;
    pthread_mutex_lock(&s->lock);
    send_queue_shipped(&s->queue);
    s->error.code = s->failures = 0;
    pthread_mutex_unlock(&s->lock);
    s->job->wake(s->job->arg);
    return 0;
}

static void recover(struct sender *s, const struct err *e)
{
    int64_t pause_ms = (int64_t)s->failures * PAUSE_STEP_MS;

    trace_job(TRACE_DEBUG, s->job->name, "closing the producer: %s", e->text);
    job_producer_close(&s->producer);
    // max.message.bytes applies to whole batches, so the next producer tries smaller batches.
    if (s->producer.rejection == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE)
        s->small_batches = true;
    pthread_mutex_lock(&s->lock);
    bool blamed = send_queue_failed(&s->queue, s->producer.rejection, s->id == NULL, now_ms());
    pthread_mutex_unlock(&s->lock);
    if (blamed && e->code != LEAT_ESTOPPED) {
        s->job->wake(s->job->arg);
        return;
    }
    if (++s->failures > QUIET_FAILURES || (e->code != LEAT_EIO && e->code != LEAT_EFENCED))
        report_error(s, e);
    if (e->code == LEAT_EFENCED && s->me.owns) {
        s->fenced = true;
        pause_ms += RIVAL_MS;
    }
    pause_until(s, now_ms() + min_i64(pause_ms, PAUSE_MAX_MS));
}

static void *run(void *arg)
{
    struct sender *s = arg;
    int rc = 0;

    while (rc != LEAT_ESTOPPED && !wakeup_ended(&s->wakeup)) {
        struct err e = {0};

        rc = claim(s, &e);
        while (rc == 0)
            rc = ship(s, &e);
        e.code = rc;
        recover(s, &e);
    }
    return NULL;
}

// --- lifecycle ---

static void init_names(struct sender *s, const struct publisher_claim *c)
{
    const struct external_config *config = external_config_of(s->external);
    const struct external_job *job = s->job;

    s->progress_topic =
        heap_printf(NAME_OF_PROGRESS_TOPIC, config->prefix, job->name, job->version);
    s->me = (struct progress_author){.job = job->name,
                                     .version = job->version,
                                     .topic = s->progress_topic,
                                     .host = job->host,
                                     .since = clock_wall_ms(clock_system()),
                                     .accepts = c->accepts};
    uuid_text(c->incarnation, s->me.incarnation);
    uuid_text(uuid_random(), s->me.owner);
    if (!config->at_least_once)
        s->id = heap_printf(NAME_OF_TRANSACTIONS "%s", config->prefix, job->name, job->version,
                            job->shard, fail_switch("ext_new_txn_id") ? s->me.owner : "");
    s->n_outputs = c->n_outputs;
    s->outputs = heap_zalloc((c->n_outputs + 1) * sizeof *s->outputs);
    for (size_t i = 0; i < c->n_outputs; i++)
        s->outputs[i] = (struct sender_output){.name = heap_strdup(c->outputs[i].topic),
                                               .rebind = c->outputs[i].ruled};
}

static void sender_free(struct sender *s)
{
    for (size_t i = 0; i < s->n_outputs; i++)
        heap_free(s->outputs[i].name);
    heap_free(s->outputs);
    heap_free(s->progress_topic);
    heap_free(s->id);
    buf_deinit(&s->record);
    buf_deinit(&s->conflict);
    send_queue_deinit(&s->queue);
    wakeup_deinit(&s->wakeup);
    pthread_mutex_destroy(&s->lock);
    heap_free(s);
}

int sender_start(struct sender **out, struct external *x, const struct external_job *job,
                 const struct publisher_claim *c, struct err *e)
{
    struct sender *s = heap_zalloc(sizeof *s);

    s->external = x;
    s->job = job;
    init_names(s, c);
    send_queue_init(&s->queue, c->marks, c->n_marks);
    pthread_mutex_init(&s->lock, NULL);
    wakeup_init(&s->wakeup);
    if (thread_start(&s->thread, "kafka-send", run, s) != 0) {
        sender_free(s);
        return err_set(e, LEAT_ENOMEM, "cannot start the sender thread");
    }
    *out = s;
    return 0;
}

void sender_end(struct sender *s)
{
    wakeup_end(&s->wakeup);
    pthread_join(s->thread, NULL);
    sender_free(s);
}
