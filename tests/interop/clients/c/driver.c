// SPDX-License-Identifier: Apache-2.0
//
// The driver of librdkafka's C API. It has only the steps that secure_client_matrix.py uses;
// ../client_driver_control.py describes them.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <librdkafka/rdkafka.h>

enum { TEXT_SIZE = 1024, POLL_MS = 100, WORDS_MAX = 8 };

struct driver {
    const char *address;
    rd_kafka_t *producer, *consumer;
    bool answered; // whether the current step has printed its answer
};

static void on_error(rd_kafka_t *client, int code, const char *reason, void *opaque)
{
    struct driver *d = opaque;

    (void)client;
    if (code != RD_KAFKA_RESP_ERR__AUTHENTICATION || d->answered)
        return;
    printf("error %s: %s\n", rd_kafka_err2name(code), reason);
    d->answered = true;
}

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *m, void *opaque)
{
    struct driver *d = opaque;

    (void)client;
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR)
        printf("error %s\n", rd_kafka_err2str(m->err));
    else
        printf("ok %lld\n", (long long)m->offset);
    d->answered = true;
}

// Sets an option, unless `value` is NULL.
static void set(rd_kafka_conf_t *conf, const char *name, const char *value)
{
    char text[TEXT_SIZE];

    if (value != NULL && rd_kafka_conf_set(conf, name, value, text, sizeof text) != 0)
        abort();
}

// Creates a consumer of `group`, or a producer if that is NULL.
static rd_kafka_t *create_client(struct driver *d, const char *group)
{
    static const char *const protocols[2][2] = {{"plaintext", "ssl"},
                                                {"sasl_plaintext", "sasl_ssl"}};
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    char text[TEXT_SIZE];

    set(conf, "bootstrap.servers", d->address);
    set(conf, "security.protocol",
        protocols[getenv("CLIENT_USER") != NULL][getenv("CLIENT_CA") != NULL]);
    set(conf, "ssl.ca.location", getenv("CLIENT_CA"));
    set(conf, "ssl.certificate.location", getenv("CLIENT_CERT"));
    set(conf, "ssl.key.location", getenv("CLIENT_KEY"));
    set(conf, "sasl.mechanism", getenv("CLIENT_MECHANISM"));
    set(conf, "sasl.username", getenv("CLIENT_USER"));
    set(conf, "sasl.password", getenv("CLIENT_PASSWORD"));
    set(conf, "group.id", group);
    set(conf, "auto.offset.reset", group != NULL ? "earliest" : NULL);
    rd_kafka_conf_set_opaque(conf, d);
    rd_kafka_conf_set_error_cb(conf, on_error);
    if (group == NULL)
        rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    return rd_kafka_new(group != NULL ? RD_KAFKA_CONSUMER : RD_KAFKA_PRODUCER, conf, text,
                        sizeof text);
}

static void send_record(struct driver *d, const char *topic, const char *partition, char *pair)
{
    size_t key_size = strcspn(pair, ":");
    char *value = pair + key_size + 1;
    rd_kafka_resp_err_t error = rd_kafka_producev(
        d->producer, RD_KAFKA_V_TOPIC(topic),
        RD_KAFKA_V_PARTITION((int32_t)strtol(partition, NULL, 0)), RD_KAFKA_V_KEY(pair, key_size),
        RD_KAFKA_V_VALUE(value, strlen(value)), RD_KAFKA_V_HEADER("h", "v", 1),
        RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_END);

    if (error != RD_KAFKA_RESP_ERR_NO_ERROR)
        on_delivery(d->producer, &(rd_kafka_message_t){.err = error}, d);
    while (!d->answered)
        rd_kafka_poll(d->producer, POLL_MS);
}

static void subscribe(struct driver *d, const char *topic, const char *group)
{
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);

    d->consumer = create_client(d, group);
    rd_kafka_topic_partition_list_add(topics, topic, RD_KAFKA_PARTITION_UA);
    if (rd_kafka_subscribe(d->consumer, topics) != 0)
        abort();
    rd_kafka_topic_partition_list_destroy(topics);
}

static void poll_record(struct driver *d)
{
    rd_kafka_message_t *m = rd_kafka_consumer_poll(d->consumer, POLL_MS);
    rd_kafka_headers_t *headers = NULL;
    const void *header = NULL;
    size_t size = 0;

    if (m == NULL)
        return;
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR)
        printf("error %s\n", rd_kafka_err2str(m->err));
    else if (rd_kafka_message_headers(m, &headers) != 0 ||
             rd_kafka_header_get_last(headers, "h", &header, &size) != 0)
        puts("error the record has no header");
    else
        printf("ok %d:%lld:%.*s:%.*s:h=%.*s\n", m->partition, (long long)m->offset, (int)m->key_len,
               (const char *)m->key, (int)m->len, (const char *)m->payload, (int)size,
               (const char *)header);
    d->answered = true;
    rd_kafka_message_destroy(m);
}

static void run_step(struct driver *d, char **words)
{
    d->answered = strcmp(words[0], "version") == 0;
    if (d->answered)
        printf("ok %s\n", rd_kafka_version_str());
    else if (strcmp(words[0], "producer") == 0)
        d->producer = create_client(d, NULL);
    else if (strcmp(words[0], "send") == 0)
        send_record(d, words[1], words[2], words[3]);
    else if (strcmp(words[0], "subscribe") == 0)
        subscribe(d, words[1], words[2]);
    else if (strcmp(words[0], "poll") == 0)
        poll_record(d);
    else
        abort();
    if (!d->answered)
        puts("ok");
}

int main(int argc, char **argv)
{
    struct driver d = {.address = argv[argc - 1]};
    char line[TEXT_SIZE];

    while (fflush(stdout) == 0 && fgets(line, sizeof line, stdin) != NULL) {
        char *words[WORDS_MAX];
        char *rest = line;

        for (int i = 0; i < WORDS_MAX; i++)
            words[i] = rest != NULL ? strsep(&rest, " \n") : line;
        run_step(&d, words);
    }
    return 0;
}
