// SPDX-License-Identifier: Apache-2.0
#include "runtime/client/kafka/client.h"

#include <stdio.h>

#include "runtime/base/clock.h"
#include "runtime/base/heap.h"
#include "runtime/client/kafka/consumer_destroy.h"
#include "runtime/client/kafka/librdkafka_common_config.h"
#include "runtime/client/kafka/handle.h"

enum { ANSWER_MS_MIN = 100, ANSWER_MS_MAX = 1600 };

int kafka_error(const struct kafka_client *c, rd_kafka_resp_err_t code, const char *text,
                struct err *e)
{
    const char *detail = strstr(text, " (after "); // for who looks into librdkafka
    int n = detail != NULL ? (int)(detail - text) : (int)strlen(text);

    if (code == RD_KAFKA_RESP_ERR__AUTHENTICATION || code == RD_KAFKA_RESP_ERR__SSL)
        return kafka_connect_error(&c->access, code, text, e);
    if (code == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT ||
        kafka_connect_error(&c->access, code, text, NULL) != 0)
        return err_set(e, LEAT_ECONNECT,
                       "cannot reach a Kafka broker at %s (%.*s); is the server running?",
                       c->access.brokers, n, text);
    switch (code) {
    case RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART:
    case RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC:
    case RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION:
        return err_set(e, LEAT_ENOTFOUND, "%s", text);
    case RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS:
        return err_set(e, LEAT_EEXISTS, "%s", text);
    case RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE:
        return err_set(e, LEAT_EUNSUPPORTED, "%s", text);
    case RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE:
        return err_set(e, LEAT_ETOOBIG, "%s", text);
    default:
        return err_set(e, LEAT_EIO, "%s", text);
    }
}

int kafka_topic_error(const struct kafka_client *c, rd_kafka_resp_err_t code, const char *text,
                      const char *right, struct err *e)
{
    if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED)
        return err_set(e, LEAT_EBUSY, "needs %s on the topic", right);
    // librdkafka does not pass on the broker's own sentence.
    if (code == RD_KAFKA_RESP_ERR_INVALID_RECORD)
        return err_wrap(e, kafka_error(c, code, text, e),
                        "the topic may require a schema (--schema) or a key (--key)");
    return kafka_error(c, code, text, e);
}

// A broker that answers a batch with an error which may pass is asked again without a word to us;
// only the log tells why nothing goes on.
static void note_refusal(struct kafka_client *c, const char *text)
{
    static const char says[] = "encountered error: Broker: ";
    const char *why = strstr(text, says);
    int n = 0;

    if (why == NULL && strstr(text, "delivered") == NULL)
        return; // a lost connection, which is told otherwise
    if (why != NULL) {
        const char *end = strstr(why, " (actions");
        why += sizeof says - 1;
        n = end != NULL ? (int)(end - why) : (int)strlen(why);
    }
    pthread_mutex_lock(&c->refusal_lock);
    snprintf(c->refusal, sizeof c->refusal, "%.*s", n, why != NULL ? why : "");
    pthread_mutex_unlock(&c->refusal_lock);
}

// librdkafka also retries a refused producer id without end, and reports that only in its log.
static void note_producer_id(struct kafka_client *c, const char *text)
{
    static const char says[] = ": Broker: ";
    const char *why = strstr(text, says);

    if (why == NULL)
        return;
    why += sizeof says - 1;
    pthread_mutex_lock(&c->refusal_lock);
    snprintf(c->refusal, sizeof c->refusal, KAFKA_NO_PRODUCER_ID ": %.*s", (int)strcspn(why, ":"),
             why);
    pthread_mutex_unlock(&c->refusal_lock);
}

static void on_log(const rd_kafka_t *rk, int level, const char *facility, const char *text)
{
    struct kafka_client *c = consumer_opaque_lock(rk);

    if (c != NULL && strcmp(facility, "MSGSET") == 0)
        note_refusal(c, text);
    if (c != NULL && strcmp(facility, "GETPID") == 0)
        note_producer_id(c, text);
    if (c != NULL)
        auth_error_note(&c->hindrance, facility, text);
    consumer_opaque_unlock();
    kafka_conf_log(rk, level, facility, text);
}

// All of them are told to be passing but a fatal one. The last reason stays until a broker answers.
static void on_error(rd_kafka_t *rk, int code, const char *reason, void *opaque)
{
    struct kafka_client *c = opaque;
    bool summary = code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN;

    (void)rk;
    c->all_down = c->all_down || summary || strchr(c->access.brokers, ',') == NULL;
    if (code == RD_KAFKA_RESP_ERR__FATAL && c->delivery.code == 0) {
        // Only a user who may write to some topic gets a producer id.
        bool forbidden = strstr(reason, "Cluster authorization failed") != NULL;
        kafka_topic_error(
            c, forbidden ? RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED : RD_KAFKA_RESP_ERR__FATAL,
            reason, "Write", &c->delivery);
        c->gone = c->delivery;
    } else if (!summary || c->gone.code == 0) {
        // "1/1 brokers are down" says less than the error that came before it.
        kafka_error(c, (rd_kafka_resp_err_t)code, reason, &c->gone);
    }
}

// --- settings ---

// Nothing times out by itself: a slow broker takes as long as it takes, and whether it goes on is
// looked at in produce.c. The queue holds what a second sends, not a gigabyte of a file.
static const struct kafka_property producer_settings[] = {
    {"linger.ms", "5"},
    {"message.max.bytes", "1000000000"}, // the topic has a limit
    {"queue.buffering.max.messages", "200000"},
    {"queue.buffering.max.kbytes", "131072"},
    {"message.timeout.ms", "0"},
    {"socket.timeout.ms", "30000"},
    {"partitioner", "murmur2_random"},
    {"topic.metadata.propagation.max.ms", "5000"},
    {"debug", "msg"}, // for note_refusal
    {NULL, NULL},
};

static const struct kafka_property consumer_settings[] = {
    {"enable.auto.commit", "false"},
    {"enable.auto.offset.store", "false"},
    {"auto.offset.reset", "error"},
    {"fetch.wait.max.ms", "100"},
    {"allow.auto.create.topics", "false"},
    {"socket.timeout.ms", "10000"},
    {"enable.partition.eof", "true"},
    {"check.crcs", "true"},
    {NULL, NULL},
};

static int configure(struct kafka_client *c, const struct kafka_options *o, rd_kafka_conf_t **out,
                     struct err *e)
{
    bool produces = o->role != KAFKA_CONSUMER;
    char bytes[32];
    const struct kafka_property fixed[] = {
        {"isolation.level", o->uncommitted ? "read_uncommitted" : "read_committed"},
        {"batch.size", bytes},
        {"group.id", o->group != NULL ? o->group : "leat-consume"},
        {"enable.idempotence", o->role == KAFKA_PRODUCER ? "true" : "false"},
        {NULL, NULL},
    };
    int rc;

    snprintf(bytes, sizeof bytes, "%lld",
             (long long)(o->batch_bytes > 0 ? o->batch_bytes : KAFKA_BATCH_BYTES));
    rc = kafka_conf_new(&c->rdk, &c->access, produces ? producer_settings : consumer_settings,
                        fixed, out, e);
    if (rc != 0)
        return rc;
    c->rdk.rd_kafka_conf_set_opaque(*out, c);
    c->rdk.rd_kafka_conf_set_log_cb(*out, on_log);
    c->rdk.rd_kafka_conf_set_error_cb(*out, on_error);
    if (produces)
        c->rdk.rd_kafka_conf_set_dr_msg_cb(*out, kafka_delivered);
    return 0;
}

// --- life ---

static int64_t now_ms(void)
{
    return clock_mono_ns(clock_system()) / 1000000;
}

void kafka_serve(struct kafka_client *c, int ms)
{
    rd_kafka_message_t *m;

    if (c->assignment == NULL) {
        c->rdk.rd_kafka_poll(c->rk, ms);
    } else if ((m = c->rdk.rd_kafka_consumer_poll(c->rk, ms)) != NULL) {
        c->group_forbidden |= m->err == RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED;
        c->rdk.rd_kafka_message_destroy(m);
    }
}

bool kafka_answers(struct kafka_client *c, int ms)
{
    const struct rd_kafka_metadata *md;
    rd_kafka_resp_err_t code = c->rdk.rd_kafka_metadata(c->rk, 0, NULL, &md, ms);

    if (code == RD_KAFKA_RESP_ERR__TIMED_OUT && c->answer_ms < ANSWER_MS_MAX)
        c->answer_ms *= 2; // there is a connection, but the broker may be far away
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR)
        return false;
    c->rdk.rd_kafka_metadata_destroy(md);
    c->gone = (struct err){0};
    auth_error_passed(&c->hindrance);
    return true;
}

// A refused connection will be refused again, but a name may have two addresses, and a server that
// has just been started needs a moment.
static int64_t patience_ms(const struct kafka_client *c, enum auth_error_kind hindrance)
{
    if (c->wait_ms > 0 && hindrance != AUTH_ERROR_CERTAIN)
        return c->wait_ms;
    if (c->all_down && hindrance != AUTH_ERROR_CERTAIN && strchr(c->access.brokers, ',') != NULL)
        return KAFKA_FAILOVER_MS;
    return c->all_down || hindrance != AUTH_ERROR_NONE ? KAFKA_REFUSED_MS : KAFKA_TIMEOUT_MS;
}

static int connect_to(struct kafka_client *c, struct err *e)
{
    int64_t start = now_ms();

    while (!kafka_answers(c, c->answer_ms)) {
        int64_t waited = now_ms() - start;
        if (kafka_stopped(c))
            return err_set(e, LEAT_ECANCELED, "stopped");
        kafka_serve(c, 0);
        if (waited >= patience_ms(c, auth_error_get(&c->hindrance, &c->gone)))
            return c->gone.code != 0
                       ? err_set(e, c->gone.code, "%s", c->gone.text)
                       : kafka_error(c, RD_KAFKA_RESP_ERR__TIMED_OUT, "no response", e);
    }
    kafka_serve(c, 0); // errors from before
    c->gone = (struct err){0};
    return 0;
}

bool kafka_stopped(const struct kafka_client *c)
{
    return c->stop != NULL && atomic_load(c->stop);
}

int kafka_gone(struct kafka_client *c, struct err *e)
{
    if (c->gone.code == 0 || kafka_answers(c, c->answer_ms))
        return 0;
    auth_error_get(&c->hindrance, &c->gone);
    return err_set(e, c->gone.code, "%s", c->gone.text);
}

static int make_handle(struct kafka_client *c, const struct kafka_options *o, struct err *e)
{
    rd_kafka_conf_t *conf;
    int rc = configure(c, o, &conf, e);
    char text[256];

    if (rc != 0)
        return rc;
    c->rk = c->rdk.rd_kafka_new(o->role != KAFKA_CONSUMER ? RD_KAFKA_PRODUCER : RD_KAFKA_CONSUMER,
                                conf, text, sizeof text);
    if (c->rk == NULL) {
        c->rdk.rd_kafka_conf_destroy(conf);
        return err_set(e, LEAT_EIO, "librdkafka: %s", text);
    }
    if (o->role == KAFKA_CONSUMER) {
        c->rdk.rd_kafka_poll_set_consumer(c->rk);
        c->assignment = c->rdk.rd_kafka_topic_partition_list_new(8);
    }
    return 0;
}

int kafka_open(struct kafka_client **out, const struct kafka_options *o, struct err *e)
{
    struct kafka_client *c = heap_zalloc(sizeof *c);
    int rc;

    c->clock = clock_system();
    c->access = o->access;
    c->wait_ms = o->wait_ms;
    c->stop = o->stop;
    c->failed = -1;
    c->answer_ms = ANSWER_MS_MIN;
    auth_error_init(&c->hindrance, &c->rdk, &c->access, false);
    deliveries_init(&c->ledger);
    pthread_mutex_init(&c->refusal_lock, NULL);
    rc = rdk_load(&c->rdk, e);
    if (rc == 0)
        rc = make_handle(c, o, e);
    if (rc == 0)
        rc = connect_to(c, e);
    if (rc == 0)
        rc = kafka_reach(c, e);
    if (rc == 0)
        *out = c;
    else
        kafka_close(c);
    return rc;
}

static void close_handle(struct kafka_client *c)
{
    bool consumes = c->assignment != NULL;

    if (c->message != NULL)
        c->rdk.rd_kafka_message_destroy(c->message);
    if (consumes) {
        c->rdk.rd_kafka_topic_partition_list_destroy(c->assignment);
        c->rdk.rd_kafka_consumer_close(c->rk);
    } else {
        c->rdk.rd_kafka_purge(c->rk, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
    }
    if (c->topic != NULL)
        c->rdk.rd_kafka_topic_destroy(c->topic);
    if (consumes)
        consumer_destroy(&c->rdk, c->rk);
    else
        c->rdk.rd_kafka_destroy(c->rk);
}

void kafka_close(struct kafka_client *c)
{
    if (c == NULL)
        return;
    if (c->rk != NULL)
        close_handle(c);
    pthread_mutex_destroy(&c->refusal_lock);
    auth_error_deinit(&c->hindrance);
    deliveries_deinit(&c->ledger);
    heap_free(c->acks);
    heap_free(c);
}
