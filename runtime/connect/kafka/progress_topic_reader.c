// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/kafka/progress_topic_reader.h"

#include "runtime/base/clock.h"
#include "runtime/client/kafka/consumer_destroy.h"
#include "runtime/client/kafka/librdkafka_common_config.h"
#include "runtime/connect/kafka/producer.h"
#include "runtime/connect/kafka/publish_progress.h"

enum { FIRST_SPAN = 100, POLL_MS = 20 };

static const struct kafka_property defaults[] = {{"fetch.error.backoff.ms", "50"}, {NULL, NULL}};

static const struct kafka_property fixed[] = {
    {"isolation.level", "read_committed"},
    {"enable.partition.eof", "true"},
    {"auto.offset.reset", "error"},
    {"enable.auto.commit", "false"},
    {"topic.auto.commit.enable", "false"},
    {"allow.auto.create.topics", "false"},
    {"check.crcs", "true"},
    {"client.rack", ""},
    {"fetch.min.bytes", "1"},
    {"fetch.wait.max.ms", "10"},
    {NULL, NULL},
};

static int open_consumer(struct progress_reader *t, struct err *e)
{
    rd_kafka_conf_t *conf;
    char text[256];

    t->rdk = external_rdk(t->external);
    int rc =
        kafka_conf_new(t->rdk, &external_config_of(t->external)->access, defaults, fixed, &conf, e);
    if (rc != 0)
        return rc;
    t->rk = t->rdk->rd_kafka_new(RD_KAFKA_CONSUMER, conf, text, sizeof text);
    if (t->rk != NULL)
        return 0;
    t->rdk->rd_kafka_conf_destroy(conf);
    return err_set(e, LEAT_EBUSY, "librdkafka: %s", text);
}

void progress_reader_deinit(struct progress_reader *t)
{
    if (t->topic != NULL)
        t->rdk->rd_kafka_topic_destroy(t->topic);
    if (t->rk != NULL)
        consumer_destroy(t->rdk, t->rk);
    buf_deinit(&t->record);
}

static int failed(const struct progress_reader *t, rd_kafka_resp_err_t code, struct err *e)
{
    if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED)
        return err_set(e, LEAT_EBUSY, "needs Read on topic %s", t->name);
    return err_set(e, code == RD_KAFKA_RESP_ERR__TIMED_OUT ? LEAT_EBUSY : LEAT_EIO,
                   "cannot read %s (%s): does it have a leader, and no hanging transaction?",
                   t->name, t->rdk->rd_kafka_err2str(code));
}

// Handles a partition EOF, which librdkafka reports at the last stable offset. If that is below the
// high watermark, a transaction is open and may hide newer progress records.
static int reach_end(struct progress_reader *t, int64_t offset, struct err *e)
{
    int64_t low, high = -1;

    t->rdk->rd_kafka_get_watermark_offsets(t->rk, t->name, t->partition, &low, &high);
    if (high < 0) // a failed fetch has reset librdkafka's cached high watermark
        return failed(t, RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE, e);
    t->end = offset;
    return offset >= high;
}

static int handle_message(struct progress_reader *t, const rd_kafka_message_t *m, struct err *e)
{
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR)
        return failed(t, m->err, e);
    t->end = m->offset + 1;
    if (bytes_eq_str(bytes_of(m->key, m->key_len), PROGRESS_KEY)) {
        buf_clear(&t->record);
        buf_append(&t->record, m->payload, m->len);
        t->found = m->len > 0;
    }
    return 0;
}

static int read_span(struct progress_reader *t, int64_t from, int64_t end, bool final,
                     struct err *e)
{
    int64_t until = clock_mono_ms(clock_system()) + RESPONSE_MS_MAX;
    int rc = 0;

    if (t->topic == NULL)
        t->topic = t->rdk->rd_kafka_topic_new(t->rk, t->name, NULL);
    if (t->topic == NULL || t->rdk->rd_kafka_consume_start(t->topic, t->partition, from) != 0)
        return failed(t, RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION, e);
    t->end = from;
    while (rc == 0) {
        rd_kafka_message_t *m = t->rdk->rd_kafka_consume(t->topic, t->partition, POLL_MS);

        if (m != NULL) {
            if (m->err != RD_KAFKA_RESP_ERR__PARTITION_EOF)
                rc = handle_message(t, m, e);
            else if (m->offset >= end)
                rc = reach_end(t, m->offset, e);
            t->rdk->rd_kafka_message_destroy(m);
        }
        // Do not wait for EOF: another process that runs this job may append faster than we fetch.
        if (rc == 0 && !final && t->end >= end)
            rc = 1;
        if (rc == 0 && (wakeup_ended(t->wakeup) || clock_mono_ms(clock_system()) > until))
            rc = failed(t, RD_KAFKA_RESP_ERR__TIMED_OUT, e);
    }
    t->rdk->rd_kafka_consume_stop(t->topic, t->partition);
    return rc < 0 ? rc : 0;
}

int progress_read(struct progress_reader *t, bool final, struct bytes *record, struct err *e)
{
    rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR__TIMED_OUT;
    int64_t start = 0, end = 0, from = INT64_MAX;
    int rc = t->rk == NULL ? open_consumer(t, e) : 0;

    if (rc != 0)
        return rc;
    for (int ms = REQUEST_FIRST_MS; code != 0 && ms <= REQUEST_LAST_MS && !wakeup_ended(t->wakeup);
         ms *= 2)
        code = t->rdk->rd_kafka_query_watermark_offsets(t->rk, t->name, t->partition, &start, &end,
                                                        ms);
    if (code != 0)
        return failed(t, code, e);
    t->found = false;
    for (int64_t span = FIRST_SPAN; rc == 0 && !t->found && from > start; span *= 2) {
        from = end - span > start ? end - span : start;
        if (final || from < end)
            rc = read_span(t, from, end, final, e);
    }
    *record = t->found ? buf_bytes(&t->record) : BYTES_NULL;
    return rc;
}
