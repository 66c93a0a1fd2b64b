// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/kafka/producer.h"

#include <stdlib.h>

#include "runtime/base/clock.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/number.h"
#include "runtime/client/kafka/librdkafka_common_config.h"
#include "runtime/connect/kafka/publish_progress.h"

enum { END_TXN_KEY = 26 };

// --- errors ---

const char *rejection_advice(int code)
{
    switch (code) {
    case RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE:
        return "a record or its batch is too large: raise max.message.bytes of topic";
    case RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE:
        return "a batch is larger than a segment: raise segment.bytes of topic";
    case RD_KAFKA_RESP_ERR_INVALID_RECORD:
    case RD_KAFKA_RESP_ERR_INVALID_MSG:
        return "a record is rejected as invalid, for example a record without a key in a compacted "
               "topic: see cleanup.policy of topic";
    case RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP:
        return "a record's event time is too far from now: raise message.timestamp.before.max.ms "
               "or message.timestamp.after.max.ms of topic";
    case RD_KAFKA_RESP_ERR_POLICY_VIOLATION:
        return "a cluster policy rejects a record: ask the cluster's administrator about topic";
    case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED:
        return "needs Write on topic";
    default:
        return NULL;
    }
}

static bool is_unsupported(rd_kafka_resp_err_t code)
{
    return code == RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE ||
           code == RD_KAFKA_RESP_ERR_UNSUPPORTED_VERSION ||
           code == RD_KAFKA_RESP_ERR_UNSUPPORTED_FOR_MESSAGE_FORMAT;
}

static int explain(struct job_producer *p, rd_kafka_resp_err_t code, const char *text,
                   struct err *e)
{
    if (rejection_advice(code) != NULL) {
        // This message blames the progress topic. The sender replaces it if an output topic is at
        // fault.
        p->rejection = code;
        return err_set(e, LEAT_EBUSY, "%s %s", rejection_advice(code), p->progress_topic);
    }
    if (is_unsupported(code) && p->replicates)
        return err_set(e, LEAT_ESTOPPED,
                       "this cluster has no transactions, which replication needs: start without "
                       "--replicate");
    if (is_unsupported(code) && !p->has_committed)
        return err_set(e, LEAT_ESTOPPED, "%s",
                       p->id != NULL ? "this cluster has no transactions; " WITHOUT_TRANSACTIONS
                                     : "this cluster has no idempotent producers: a job that "
                                       "publishes needs Kafka 0.11 or newer");
    switch (code) {
    case RD_KAFKA_RESP_ERR__FENCED:
    case RD_KAFKA_RESP_ERR_PRODUCER_FENCED:
    case RD_KAFKA_RESP_ERR_INVALID_PRODUCER_EPOCH:
        return err_set(e, LEAT_EFENCED,
                       "the transaction took longer than the cluster allows: if this persists, "
                       "raise the client property transaction.timeout.ms");
    case RD_KAFKA_RESP_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
        return err_set(e, LEAT_EBUSY, "needs Write and Describe on the transactional id %s", p->id);
    case RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED:
        return err_set(e, LEAT_EBUSY,
                       "needs Write on its output topics, and before Kafka 2.8 IdempotentWrite on "
                       "the cluster");
    case RD_KAFKA_RESP_ERR_INVALID_TRANSACTION_TIMEOUT:
        return err_set(e, LEAT_ESTOPPED,
                       "the cluster allows less than %lld ms for a transaction: set the client "
                       "property transaction.timeout.ms to its transaction.max.timeout.ms or less",
                       (long long)job_producer_timeout_ms(p));
    default:
        return err_set(e, LEAT_EIO, "%s", text);
    }
}

static int outcome(struct job_producer *p, rd_kafka_error_t *error, struct err *e)
{
    char fatal[256];
    int rc;

    if (error == NULL)
        return 0;
    rd_kafka_resp_err_t code = p->rdk->rd_kafka_fatal_error(p->rk, fatal, sizeof fatal);
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR)
        rc = explain(p, code, fatal, e);
    else if (p->rdk->rd_kafka_error_is_retriable(error) &&
             !is_unsupported(p->rdk->rd_kafka_error_code(error)))
        rc = err_set(e, LEAT_ETIMEDOUT,
                     "the transaction coordinator does not respond: are as many brokers up as "
                     "transaction.state.log.replication.factor and .min.isr require?");
    else
        rc =
            explain(p, p->rdk->rd_kafka_error_code(error), p->rdk->rd_kafka_error_string(error), e);
    p->rdk->rd_kafka_error_destroy(error);
    return rc;
}

// Returns the error that made a delivery fail. If the transaction has failed, delivery reports only
// say "purged", so the cause is taken from a call to the transactional API.
static int cause(struct job_producer *p, struct err *e)
{
    char fatal[256];
    rd_kafka_resp_err_t code = p->rdk->rd_kafka_fatal_error(p->rk, fatal, sizeof fatal);
    int rc = 0;

    if (code != RD_KAFKA_RESP_ERR_NO_ERROR)
        return explain(p, code, fatal, e);
    if (p->failure.code != 0)
        return err_set(e, p->failure.code, "%s", p->failure.text);
    if (p->id != NULL)
        rc = outcome(p, p->rdk->rd_kafka_begin_transaction(p->rk), e);
    return rc != 0 ? rc : err_set(e, LEAT_EIO, "librdkafka has dropped records");
}

// Records a failed delivery in partition queue `l`. `l` is NULL for the job's progress record.
static void record_failure(struct job_producer *p, struct partition_queue *l,
                           rd_kafka_resp_err_t code)
{
    p->failed = true;
    if (l != NULL) {
        l->failed = true;
        if (rejection_advice(code) != NULL)
            l->reported_rejection = code;
    }
    if (p->failure.code != 0 || code == RD_KAFKA_RESP_ERR__PURGE_QUEUE ||
        code == RD_KAFKA_RESP_ERR__PURGE_INFLIGHT || code == RD_KAFKA_RESP_ERR__STATE)
        return;
    if (explain(p, code, p->rdk->rd_kafka_err2str(code), &p->failure) == LEAT_EIO)
        err_wrap(&p->failure, LEAT_EIO, "%s/%d %s The delivery report",
                 l != NULL ? l->target->name : p->progress_topic,
                 l != NULL ? l->partition : p->shard,
                 l != NULL && l->delivered > 0
                     ? "has accepted only some of the records."
                     : "accepts no records; does it have a leader and min.insync.replicas?");
    if (l == NULL)
        p->rejection = 0;
}

// --- lifecycle ---

static void on_report(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque)
{
    struct job_producer *p = opaque;
    struct partition_queue *l = m->_private;

    (void)rk;
    p->in_flight--;
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR)
        record_failure(p, l, m->err);
    else if (l == NULL)
        p->progress_offset = m->offset;
    else if (!l->failed)
        l->delivered++;
}

static rd_kafka_resp_err_t on_request(rd_kafka_t *rk, int fd, const char *broker, int32_t node,
                                      int16_t key, int16_t version, int32_t number, size_t size,
                                      void *opaque)
{
    struct job_producer *p = opaque;

    (void)rk, (void)fd, (void)broker, (void)node, (void)version, (void)number, (void)size;
    if (key == END_TXN_KEY)
        atomic_fetch_add(&p->ends_sent, 1);
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

static rd_kafka_resp_err_t on_new(rd_kafka_t *rk, const rd_kafka_conf_t *conf, void *opaque,
                                  char *text, size_t size)
{
    struct job_producer *p = opaque;

    (void)conf, (void)text, (void)size;
    return p->rdk->rd_kafka_interceptor_add_on_request_sent(rk, "leat", on_request, p);
}

static int configure(struct job_producer *p, rd_kafka_conf_t **conf, struct err *e)
{
    const struct kafka_property defaults[] = {
        {"batch.size", p->small_batches ? "16384" : "1000000"},
        {"message.max.bytes", "1000000000"}, // leave the size limit to the broker
        {"retry.backoff.ms", "20"},
        {"topic.metadata.propagation.max.ms", "5000"},
        {"metadata.recovery.strategy", "none"}, // on errors, leat replaces the producer
        {NULL, NULL},
    };
    struct kafka_property fixed[] = {
        // Without a transaction, no record may be written after one that has failed.
        {"enable.gapless.guarantee", "true"},
        {"max.in.flight.requests.per.connection", "1"},
        {"enable.idempotence", "true"},
        {"allow.auto.create.topics", "false"},
        {"delivery.report.only.error", "false"},
        {"queue.buffering.max.messages", "10000000"}, // send_queue.c limits the backlog
        {"queue.buffering.max.kbytes", "2097151"},
        {NULL, NULL},
    };

    if (p->id != NULL)
        fixed[1] = (struct kafka_property){"transactional.id", p->id};
    return kafka_conf_new(p->rdk, &external_config_of(p->external)->access, defaults,
                          p->id != NULL ? &fixed[1] : fixed, conf, e);
}

int job_producer_open(struct job_producer *p, struct err *e)
{
    rd_kafka_conf_t *conf;
    char text[256];

    p->rdk = external_rdk(p->external);
    int rc = configure(p, &conf, e);
    if (rc != 0)
        return rc;
    p->rdk->rd_kafka_conf_set_opaque(conf, p);
    p->rdk->rd_kafka_conf_set_dr_msg_cb(conf, on_report);
    p->rdk->rd_kafka_conf_interceptor_add_on_new(conf, "leat", on_new, p);
    p->rk = p->rdk->rd_kafka_new(RD_KAFKA_PRODUCER, conf, text, sizeof text);
    if (p->rk == NULL) {
        p->rdk->rd_kafka_conf_destroy(conf);
        return err_set(e, LEAT_EBUSY, "librdkafka cannot create a producer: %s", text);
    }
    hashmap_init(&p->topics, 0);
    arena_init(&p->arena);
    return 0;
}

void job_producer_close(struct job_producer *p)
{
    struct bytes name;
    void *topic;

    if (p->rk == NULL)
        return;
    // The purge must block: librdkafka can crash if a response fences it during rd_kafka_destroy.
    p->rdk->rd_kafka_purge(p->rk, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
    p->rdk->rd_kafka_poll(p->rk, 0);
    for (size_t i = 0; hashmap_next(&p->topics, &i, &name, &topic);)
        p->rdk->rd_kafka_topic_destroy(topic);
    p->rdk->rd_kafka_destroy(p->rk);
    p->rk = NULL;
    hashmap_deinit(&p->topics);
    arena_deinit(&p->arena);
}

// --- records ---

// Returns a cached topic handle, with which librdkafka looks up the leaders immediately. Given only
// a name, it would wait for its next metadata refresh.
static rd_kafka_topic_t *topic_of(struct job_producer *p, const char *name)
{
    rd_kafka_topic_t *topic = hashmap_get(&p->topics, bytes_str(name));

    if (topic == NULL) {
        topic = p->rdk->rd_kafka_topic_new(p->rk, name, NULL);
        ASSERT(topic != NULL); // the name is valid: the cluster has returned metadata for it
        hashmap_put(&p->topics, bytes_str(name), topic);
    }
    return topic;
}

static int headers_of(struct job_producer *p, const struct batch_record *r, int64_t row,
                      rd_kafka_headers_t **out, struct err *e)
{
    char digits[NUMBER_TEXT_SIZE];
    struct header *h;

    arena_reset(&p->arena);
    int rc = batch_record_headers(r, &p->arena, &h, e);
    if (rc != 0)
        return rc;
    *out = p->rdk->rd_kafka_headers_new((size_t)r->n_headers + 2);
    for (int32_t i = 0; i < r->n_headers; i++)
        if (p->id != NULL ||
            !(bytes_eq_str(h[i].name, "leat.job") || bytes_eq_str(h[i].name, "leat.seq")))
            p->rdk->rd_kafka_header_add(*out, (const char *)h[i].name.p, (ssize_t)h[i].name.n,
                                        h[i].value.p, (ssize_t)h[i].value.n);
    if (p->id == NULL) {
        p->rdk->rd_kafka_header_add(*out, "leat.job", -1, p->job, -1);
        p->rdk->rd_kafka_header_add(*out, "leat.seq", -1, digits,
                                    (ssize_t)number_format_int(row, digits));
    }
    return 0;
}

// Produces one record. Takes ownership of `headers`, which may be NULL. The value is not copied,
// except for a state log.
static int produce(struct job_producer *p, rd_kafka_topic_t *topic, struct partition_queue *l,
                   const struct batch_record *r, rd_kafka_headers_t *headers, struct err *e)
{
    // librdkafka treats timestamp 0 as "now", so 1 is sent instead.
    rd_kafka_resp_err_t code = p->rdk->rd_kafka_producev(
        p->rk, RD_KAFKA_VTYPE_RKT, topic, RD_KAFKA_VTYPE_PARTITION,
        l != NULL ? l->partition : p->shard, RD_KAFKA_VTYPE_KEY, r->key.p, r->key.n,
        RD_KAFKA_VTYPE_VALUE, r->value.p, r->value.n, RD_KAFKA_VTYPE_TIMESTAMP,
        r->timestamp != 0 ? r->timestamp : (int64_t)1, RD_KAFKA_VTYPE_OPAQUE, l,
        RD_KAFKA_VTYPE_HEADERS, headers, RD_KAFKA_VTYPE_MSGFLAGS,
        p->replicates ? RD_KAFKA_MSG_F_COPY : 0, RD_KAFKA_VTYPE_END);

    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) {
        p->in_flight++;
        return 0;
    }
    if (headers != NULL)
        p->rdk->rd_kafka_headers_destroy(headers);
    p->rdk->rd_kafka_poll(p->rk, 0);
    record_failure(p, l, code);
    return cause(p, e);
}

int job_producer_send(struct job_producer *p, const struct queued_batch *batch, struct err *e)
{
    rd_kafka_topic_t *topic = topic_of(p, batch->queue->target->name);
    struct batch_iter it;
    struct batch_record r;
    int rc = batch_iter_init(&it, bytes_of(batch->batch, batch->n), batch->n, &p->arena, e);

    for (int64_t row = batch->first; rc == 0 && (rc = batch_iter_next(&it, &r, e)) == 1; row++) {
        rd_kafka_headers_t *headers = NULL;

        rc = 0;
        if (row < batch->queue->published.rows)
            continue;
        if (r.n_headers > 0 || p->id == NULL)
            rc = headers_of(p, &r, row, &headers, e);
        if (rc == 0)
            rc = produce(p, topic, batch->queue, &r, headers, e);
    }
    return rc == 0 ? failpoint("ext_between_rows") : rc;
}

int job_producer_send_progress(struct job_producer *p, struct bytes record, struct err *e)
{
    struct batch_record r = {.timestamp = clock_wall_ms(clock_system()),
                             .key = BYTES_LIT(PROGRESS_KEY),
                             .value = record};
    int rc = failpoint("ext_before_progress");

    return rc == 0 ? produce(p, topic_of(p, p->progress_topic), NULL, &r, NULL, e) : rc;
}

int job_producer_send_copy(struct job_producer *p, struct bytes key, struct bytes value,
                           struct err *e)
{
    struct batch_record r = {
        .timestamp = clock_wall_ms(clock_system()), .key = key, .value = value};

    ASSERT(p->replicates);
    return produce(p, topic_of(p, p->progress_topic), NULL, &r, NULL, e);
}

static int delivery_state(struct job_producer *p, struct err *e)
{
    return p->failed ? cause(p, e) : p->in_flight > 0 ? LEAT_EAGAIN : 0;
}

int job_producer_poll(struct job_producer *p, int ms, struct err *e)
{
    p->rdk->rd_kafka_poll(p->rk, ms);
    return delivery_state(p, e);
}

int job_producer_flush(struct job_producer *p, int ms, struct err *e)
{
    p->rdk->rd_kafka_flush(p->rk, ms);
    return delivery_state(p, e);
}

// --- transactions ---

int64_t job_producer_timeout_ms(const struct job_producer *p)
{
    char text[32] = "";
    size_t size = sizeof text;

    p->rdk->rd_kafka_conf_get(p->rdk->rd_kafka_conf(p->rk), "transaction.timeout.ms", text, &size);
    return strtoll(text, NULL, 10);
}

int job_producer_fence(struct job_producer *p, struct err *e)
{
    int rc = failpoint("ext_before_init"), waited = 0;

    if (rc != 0)
        return rc;
    do {
        rc = outcome(p, p->rdk->rd_kafka_init_transactions(p->rk, REQUEST_FIRST_MS), e);
        waited += REQUEST_FIRST_MS;
    } while (rc == LEAT_ETIMEDOUT && waited < RESPONSE_MS_MAX && !wakeup_ended(p->wakeup));
    return rc == 0 ? failpoint("ext_after_init") : rc;
}

int job_producer_begin(struct job_producer *p, struct err *e)
{
    atomic_store(&p->ends_sent, 0);
    int rc = outcome(p, p->rdk->rd_kafka_begin_transaction(p->rk), e);
    return rc == 0 ? failpoint("ext_after_begin") : rc;
}

// A commit that times out is not retried, because librdkafka may have lost track of the
// transaction's state. Until the timeout, librdkafka retries EndTxn itself.
int job_producer_commit(struct job_producer *p, struct err *e)
{
    int rc = failpoint("ext_before_commit");

    ASSERT(p->in_flight == 0 && !p->failed);
    if (rc == 0)
        rc = outcome(p, p->rdk->rd_kafka_commit_transaction(p->rk, RESPONSE_MS_MAX), e);
    if (rc == 0 && atomic_load(&p->ends_sent) > 1 && !fail_switch("ext_keep_producer"))
        return err_set(e, LEAT_EIO, "the EndTxn request had to be sent again");
    return rc == 0 ? failpoint("ext_after_commit") : rc;
}
