// SPDX-License-Identifier: Apache-2.0
//
// Producing. librdkafka sends and asks again by itself, and never gives up here; what ends it is
// that no record was acknowledged for a while. Then the cause and the count are told: which records
// are in the topic, and which may be.
#include "runtime/client/kafka/client.h"

#include "runtime/base/clock.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/client/kafka/handle.h"

enum { LEDGER_OPEN_MAX = 4 * 1000 * 1000, CHECK_RECORDS = 16 };
#define OUTCOME_WAIT_NS INT64_C(2000000000)

static rd_kafka_headers_t *make_headers(struct kafka_client *c, const struct kafka_record *r)
{
    rd_kafka_headers_t *h;

    if (r->n_headers == 0)
        return NULL;
    h = c->rdk.rd_kafka_headers_new(r->n_headers);
    for (size_t i = 0; i < r->n_headers; i++)
        c->rdk.rd_kafka_header_add(h, (const char *)r->headers[i].name.p,
                                   (ssize_t)r->headers[i].name.n, r->headers[i].value.p,
                                   (ssize_t)r->headers[i].value.n);
    return h;
}

// The queue takes a copy of key and value, and owns the headers once it has accepted them.
static rd_kafka_resp_err_t enqueue(struct kafka_client *c, const char *topic,
                                   const struct kafka_record *r, int64_t number)
{
    rd_kafka_headers_t *h = make_headers(c, r);
    void *opaque = (void *)(uintptr_t)number;
    int32_t partition = r->partition < 0 ? RD_KAFKA_PARTITION_UA : r->partition;
    void *key = (void *)(uintptr_t)r->key.p, *value = (void *)(uintptr_t)r->value.p;
    rd_kafka_resp_err_t code;

    if (h == NULL)
        return c->rdk.rd_kafka_producev(
            c->rk, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_PARTITION(partition),
            RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_KEY(key, r->key.n),
            RD_KAFKA_V_VALUE(value, r->value.n), RD_KAFKA_V_TIMESTAMP(r->timestamp),
            RD_KAFKA_V_OPAQUE(opaque), RD_KAFKA_V_END);
    code = c->rdk.rd_kafka_producev(
        c->rk, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_PARTITION(partition),
        RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_KEY(key, r->key.n),
        RD_KAFKA_V_VALUE(value, r->value.n), RD_KAFKA_V_TIMESTAMP(r->timestamp),
        RD_KAFKA_V_OPAQUE(opaque), RD_KAFKA_V_HEADERS(h), RD_KAFKA_V_END);
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR)
        c->rdk.rd_kafka_headers_destroy(h);
    return code;
}

// --- answers ---

static struct kafka_ack *ack_of(struct kafka_client *c, int32_t partition)
{
    if (partition >= c->n_acks) {
        c->acks = heap_realloc(c->acks, (size_t)(partition + 1) * sizeof *c->acks);
        while (c->n_acks <= partition)
            c->acks[c->n_acks++] = (struct kafka_ack){.last_offset = -1};
    }
    return &c->acks[partition];
}

void kafka_delivered(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque)
{
    struct kafka_client *c = opaque;
    int64_t number = (int64_t)(uintptr_t)m->_private;
    bool purged =
        m->err == RD_KAFKA_RESP_ERR__PURGE_QUEUE || m->err == RD_KAFKA_RESP_ERR__PURGE_INFLIGHT;

    (void)rk;
    c->progress_ns = clock_mono_ns(c->clock);
    if (m->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        struct kafka_ack *ack = ack_of(c, m->partition);
        deliveries_arrived(&c->ledger, number);
        if (m->offset > ack->last_offset)
            ack->last_offset = m->offset;
        return;
    }
    if (m->partition >= 0 &&
        c->rdk.rd_kafka_message_status(m) == RD_KAFKA_MSG_STATUS_POSSIBLY_PERSISTED)
        ack_of(c, m->partition)->unknown++;
    if (!purged && c->delivery.code == 0) {
        kafka_topic_error(c, m->err, c->rdk.rd_kafka_err2str(m->err), "Write", &c->delivery);
        c->failed = deliveries_mark(&c->ledger, number);
    }
}

static const char *likely_cause(const char *refusal)
{
    if (strstr(refusal, "Disk error") != NULL)
        return " (its disk is full or failing, or the partition is damaged and read-only: "
               "`leat status` or the broker's log shows which)";
    if (strstr(refusal, KAFKA_NO_PRODUCER_ID) != NULL)
        return " (its disk is full or failing, or it is still starting: `leat status` or the "
               "broker's log shows which)";
    return "";
}

// Returns whether a record awaits its acknowledgement; only then does the timeout run. The length
// of librdkafka's queue cannot tell, since it also counts events, such as a lost connection.
static bool awaits_ack(struct kafka_client *c)
{
    if (fail_switch("events_count_as_records"))
        return c->rdk.rd_kafka_outq_len(c->rk) > 0;
    return deliveries_open(&c->ledger) > 0;
}

// Whether the broker has stopped taking records. It may only be slow, so any answer counts.
static int check_progress(struct kafka_client *c, struct err *e)
{
    int64_t limit = c->wait_ms > 0 ? c->wait_ms : KAFKA_STALL_MS;
    int64_t silent_ms = (clock_mono_ns(c->clock) - c->progress_ns) / 1000000;

    if (c->delivery.code != 0)
        return err_set(e, c->delivery.code, "%s", c->delivery.text);
    if (kafka_stopped(c))
        return err_set(e, LEAT_ECANCELED, "stopped");
    if (silent_ms < limit || !awaits_ack(c))
        return 0;
    pthread_mutex_lock(&c->refusal_lock);
    if (strstr(c->refusal, "Unknown topic") != NULL)
        err_set(&c->delivery, LEAT_ENOTFOUND, "%s", c->refusal);
    else if (c->refusal[0] != 0)
        err_set(&c->delivery, LEAT_EIO, "the broker at %s has accepted nothing for %lld s: %s%s",
                c->access.brokers, (long long)silent_ms / 1000, c->refusal,
                likely_cause(c->refusal));
    pthread_mutex_unlock(&c->refusal_lock);
    if (c->delivery.code == 0 && c->gone.code != 0)
        c->delivery = c->gone;
    if (c->delivery.code == 0)
        err_set(&c->delivery, LEAT_ECONNECT, "the broker at %s has not responded for %lld s",
                c->access.brokers, (long long)silent_ms / 1000);
    return err_set(e, c->delivery.code, "%s", c->delivery.text);
}

// --- sending ---

int kafka_produce(struct kafka_client *c, const char *topic, const struct kafka_record *r,
                  struct err *e)
{
    rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR__QUEUE_FULL;
    int rc = 0;

    if (c->topic == NULL)
        c->topic = c->rdk.rd_kafka_topic_new(c->rk, topic, NULL);
    if (!awaits_ack(c))
        c->progress_ns = clock_mono_ns(c->clock);
    int64_t number = deliveries_add(&c->ledger, r->mark);

    while (deliveries_open(&c->ledger) > LEDGER_OPEN_MAX && rc == 0) {
        c->rdk.rd_kafka_poll(c->rk, 100);
        rc = check_progress(c, e);
    }
    while (rc == 0 && (code = enqueue(c, topic, r, number)) == RD_KAFKA_RESP_ERR__QUEUE_FULL) {
        c->rdk.rd_kafka_poll(c->rk, 100);
        rc = check_progress(c, e);
    }
    c->rdk.rd_kafka_poll(c->rk, 0);
    if (rc == 0 && number % CHECK_RECORDS == 0)
        rc = check_progress(c, e);
    if (c->delivery.code != 0)
        return err_set(e, c->delivery.code, "%s", c->delivery.text);
    if (rc == 0 && code != RD_KAFKA_RESP_ERR_NO_ERROR) {
        c->failed = r->mark;
        return kafka_topic_error(c, code, c->rdk.rd_kafka_err2str(code), "Write", e);
    }
    return rc;
}

void kafka_poll(struct kafka_client *c, int ms)
{
    c->rdk.rd_kafka_poll(c->rk, ms);
}

int kafka_flush(struct kafka_client *c, struct err *e)
{
    int rc = 0;

    while (c->rdk.rd_kafka_outq_len(c->rk) > 0 && rc == 0) {
        c->rdk.rd_kafka_poll(c->rk, 50);
        rc = check_progress(c, e);
    }
    return c->delivery.code != 0 ? err_set(e, c->delivery.code, "%s", c->delivery.text) : rc;
}

// --- what has become of them ---

// The end of a partition tells whether what was sent without an answer has arrived: nothing has
// where it stands right after the last record that was acknowledged.
// The question is only asked where there is a broker: librdkafka waits for one without end.
static int64_t count_unknown(struct kafka_client *c, const char *topic)
{
    int64_t n = 0, low, high;
    bool answers = kafka_answers(c, 1000);

    for (int32_t p = 0; p < c->n_acks; p++) {
        struct kafka_ack *ack = &c->acks[p];
        if (ack->unknown == 0)
            continue;
        if (answers &&
            c->rdk.rd_kafka_query_watermark_offsets(c->rk, topic, p, &low, &high, 1000) ==
                RD_KAFKA_RESP_ERR_NO_ERROR &&
            high == ack->last_offset + 1)
            ack->unknown = 0;
        n += ack->unknown;
    }
    return n;
}

void kafka_outcome(struct kafka_client *c, const char *topic, struct kafka_outcome *out)
{
    int64_t start = clock_mono_ns(c->clock);

    c->rdk.rd_kafka_purge(c->rk, RD_KAFKA_PURGE_F_QUEUE);
    while (c->rdk.rd_kafka_outq_len(c->rk) > 0 && clock_mono_ns(c->clock) - start < OUTCOME_WAIT_NS)
        c->rdk.rd_kafka_poll(c->rk, 50);
    c->rdk.rd_kafka_purge(c->rk, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
    while (c->rdk.rd_kafka_outq_len(c->rk) > 0 &&
           clock_mono_ns(c->clock) - start < 2 * OUTCOME_WAIT_NS)
        c->rdk.rd_kafka_poll(c->rk, 50);
    *out = (struct kafka_outcome){.delivered = c->ledger.delivered,
                                  .first = c->ledger.first,
                                  .mark = c->ledger.mark,
                                  .unknown = count_unknown(c, topic),
                                  .failed = c->failed};
}

void kafka_position(const struct kafka_client *c, const char *topic, struct buf *out)
{
    char separator = ':';

    buf_append_str(out, topic);
    for (int32_t p = 0; p < c->n_acks; p++) {
        if (c->acks[p].last_offset < 0)
            continue;
        buf_printf(out, "%c%d@%lld", separator, p, (long long)c->acks[p].last_offset);
        separator = ',';
    }
}
