// SPDX-License-Identifier: Apache-2.0
//
// The client of every broker figure: one librdkafka producer or consumer, acks=all, batches up to 1
// MB.
//
//   bench_client produce HOST:PORT TOPIC COUNT SIZE       records per second
//   bench_client flood HOST:PORT TOPIC COUNT PER_SECOND   produce 1 KB at a fixed rate
//   bench_client consume HOST:PORT TOPIC COUNT SIZE
//   bench_client latency HOST:PORT TOPIC COUNT SIZE       one record at a time: p50, p99 in µs
//   bench_client beside HOST:PORT TOPIC COUNT SIZE        latency, until stdin has something
//   bench_client through HOST:PORT TOPIC COUNT PER_SECOND until a job's copy is in TOPIC.out, in ms
//   bench_client scatter HOST:PORT TOPIC COUNT PARTITIONS produce 1 KB to each partition in turn
//   bench_client gather HOST:PORT TOPIC COUNT PARTITIONS  consume from all of them
//   bench_client telemetry HOST:PORT TOPIC COUNT KEYS     readings of KEYS devices, for the jobs
//   bench_client avro HOST:PORT TOPIC COUNT KEYS          the same readings as Avro
//   bench_client protobuf HOST:PORT TOPIC COUNT KEYS      the same readings as Protobuf
//   bench_client spread HOST:PORT TOPIC COUNT KEYS        small events: each key once, then random
//
// Prints one number per line, "name value", which the runner reads. The environment variable
// BENCH_CLIENT_FILE may name a file of further client properties, one NAME=VALUE per line.
#include <librdkafka/rdkafka.h>
#include <poll.h>
#include <stdbool.h>

#include "runtime/base/heap.h"
#include "tests/bench/bench.h"

static long delivered, failed;

static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque)
{
    (void)rk;
    (void)opaque;
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR)
        failed++;
    else
        delivered++;
}

static void set(rd_kafka_conf_t *c, const char *name, const char *value)
{
    char text[256];

    if (rd_kafka_conf_set(c, name, value, text, sizeof text) != RD_KAFKA_CONF_OK) {
        fprintf(stderr, "bench: %s\n", text);
        exit(1);
    }
}

static void set_from_file(rd_kafka_conf_t *c, const char *path)
{
    FILE *f = fopen(path, "re");
    char name[128], value[1024];

    if (f == NULL) {
        perror(path);
        exit(1);
    }
    while (fscanf(f, " %127[^=]=%1023[^\n]", name, value) == 2)
        set(c, name, value);
    fclose(f);
}

static rd_kafka_t *connect_as(rd_kafka_type_t type, const char *brokers, const char *linger_ms)
{
    rd_kafka_conf_t *c = rd_kafka_conf_new();
    char text[256];
    rd_kafka_t *rk;

    set(c, "bootstrap.servers", brokers);
    if (type == RD_KAFKA_PRODUCER) {
        set(c, "linger.ms", linger_ms);
        set(c, "socket.nagle.disable", strcmp(linger_ms, "0") == 0 ? "true" : "false");
        set(c, "batch.num.messages", "100000");
        set(c, "batch.size", "1000000");
        set(c, "queue.buffering.max.messages", "1000000");
        set(c, "queue.buffering.max.kbytes", "1000000");
        set(c, "acks", "all");
        rd_kafka_conf_set_dr_msg_cb(c, on_delivery);
    } else {
        set(c, "group.id", "bench");
        set(c, "enable.auto.commit", "false");
        set(c, "queued.min.messages", "1000000");
        set(c, "queued.max.messages.kbytes", "400000");
        set(c, "fetch.message.max.bytes", "4000000");
        set(c, "auto.offset.reset", "earliest");
        set(c, "isolation.level", "read_committed");
    }
    if (getenv("BENCH_CLIENT_FILE") != NULL)
        set_from_file(c, getenv("BENCH_CLIENT_FILE"));
    rk = rd_kafka_new(type, c, text, sizeof text);
    if (rk == NULL) {
        fprintf(stderr, "bench: %s\n", text);
        exit(1);
    }
    return rk;
}

static void await(rd_kafka_t *rk, long n)
{
    uint64_t limit = bench_now_ns() + 120000000000u;

    while (delivered + failed < n && bench_now_ns() < limit)
        rd_kafka_poll(rk, 20);
    if (failed > 0 || delivered < n) {
        fprintf(stderr, "bench: %ld of %ld records were acknowledged, %ld failed\n", delivered, n,
                failed);
        exit(1);
    }
}

// Connects and learns the metadata before the clock starts.
static void warm_up(rd_kafka_t *rk, rd_kafka_topic_t *t, const char *payload, size_t size)
{
    rd_kafka_produce(t, 0, RD_KAFKA_MSG_F_COPY, (void *)(uintptr_t)payload, size, NULL, 0, NULL);
    await(rk, 1);
    delivered = 0;
}

static void enqueue(rd_kafka_t *rk, rd_kafka_topic_t *t, int32_t partition, const char *payload,
                    size_t size)
{
    while (rd_kafka_produce(t, partition, RD_KAFKA_MSG_F_COPY, (void *)(uintptr_t)payload, size,
                            NULL, 0, NULL) == -1)
        rd_kafka_poll(rk, 5);
}

static void sleep_until(uint64_t ns)
{
    struct timespec t = {.tv_sec = (time_t)(ns / 1000000000u), .tv_nsec = (long)(ns % 1000000000u)};

    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &t, NULL);
}

// Produces at full speed if `per_second` is 0.
static void produce(const char *brokers, const char *topic, long n, size_t size, int32_t partitions,
                    uint64_t per_second)
{
    rd_kafka_t *rk = connect_as(RD_KAFKA_PRODUCER, brokers, "5");
    rd_kafka_topic_t *t = rd_kafka_topic_new(rk, topic, NULL);
    char *payload = heap_alloc(size);
    uint64_t seed = 4, start;

    for (size_t i = 0; i < size; i++)
        payload[i] = (char)('a' + bench_random(&seed) % 26);
    warm_up(rk, t, payload, size);
    start = bench_now_ns();
    for (long i = 0; i < n; i++) {
        if (per_second > 0 && i % 64 == 0)
            sleep_until(start + (uint64_t)i * 1000000000u / per_second);
        enqueue(rk, t, (int32_t)(i % partitions), payload, size);
        if (i % 256 == 0)
            rd_kafka_poll(rk, 0);
    }
    await(rk, n);
    printf("rate %.0f\n", (double)n * 1e9 / (double)(bench_now_ns() - start));
    heap_free(payload);
    rd_kafka_topic_destroy(t);
    rd_kafka_destroy(rk);
}

static void consume(const char *brokers, const char *topic, long n, int32_t partitions)
{
    rd_kafka_t *rk = connect_as(RD_KAFKA_CONSUMER, brokers, NULL);
    rd_kafka_topic_t *t = rd_kafka_topic_new(rk, topic, NULL);
    rd_kafka_queue_t *q = rd_kafka_queue_new(rk);
    static rd_kafka_message_t *messages[10000];
    uint64_t start = 0, limit = bench_now_ns() + 120000000000u;
    long got = 0;

    for (int32_t p = 0; p < partitions; p++)
        rd_kafka_consume_start_queue(t, p, RD_KAFKA_OFFSET_BEGINNING, q);
    while (got < n && bench_now_ns() < limit) {
        ssize_t k = rd_kafka_consume_batch_queue(q, 200, messages, 10000);
        if (k > 0 && start == 0)
            start = bench_now_ns();
        for (ssize_t i = 0; i < k; i++) {
            got += messages[i]->err == RD_KAFKA_RESP_ERR_NO_ERROR;
            rd_kafka_message_destroy(messages[i]);
        }
    }
    printf("rate %.0f\n", got < n ? 0.0 : (double)got * 1e9 / (double)(bench_now_ns() - start));
    for (int32_t p = 0; p < partitions; p++)
        rd_kafka_consume_stop(t, p);
    rd_kafka_queue_destroy(q);
    rd_kafka_topic_destroy(t);
    rd_kafka_destroy(rk);
}

static void latency(const char *brokers, const char *topic, long n, size_t size, bool beside)
{
    rd_kafka_t *rk = connect_as(RD_KAFKA_PRODUCER, brokers, "0");
    rd_kafka_topic_t *t = rd_kafka_topic_new(rk, topic, NULL);
    char *payload = heap_zalloc(size);
    double *us = heap_alloc((size_t)n * sizeof *us);

    warm_up(rk, t, payload, size);
    for (long i = beside ? 0 : -200; i < n; i++) {
        uint64_t start = bench_now_ns();
        delivered = 0;
        enqueue(rk, t, 0, payload, size);
        while (delivered == 0 && failed == 0)
            rd_kafka_poll(rk, 100);
        if (i >= 0)
            us[i] = (double)(bench_now_ns() - start) / 1e3;
        if (beside && poll(&(struct pollfd){.fd = 0, .events = POLLIN}, 1, 0) > 0)
            n = i + 1;
    }
    printf("p50_us %.1f\n", bench_quantile(us, (size_t)n, 0.5));
    printf("p99_us %.1f\n", bench_quantile(us, (size_t)n, 0.99));
    heap_free(us);
    heap_free(payload);
    rd_kafka_topic_destroy(t);
    rd_kafka_destroy(rk);
}

// Records that go through a job. The value of each is the time at which it was due to be sent, so
// a client that falls behind does not hide a delay.
struct passage {
    uint64_t start_ns; // when the first record is due; copies of earlier records are skipped
    uint64_t gap_ns;
    long n_sent, n_seen;
    double *ms; // for each record seen, how long it took
};

static uint64_t passage_due(const struct passage *p, long i)
{
    return p->start_ns + (uint64_t)i * p->gap_ns;
}

static void passage_saw(struct passage *p, const rd_kafka_message_t *m)
{
    uint64_t due;

    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR || m->len < sizeof due)
        return;
    memcpy(&due, m->payload, sizeof due);
    if (due < p->start_ns)
        return;
    if (due != passage_due(p, p->n_seen)) {
        fprintf(stderr, "bench: copy %ld is not that of record %ld\n", p->n_seen, p->n_seen);
        exit(1);
    }
    p->ms[p->n_seen++] = (double)(bench_now_ns() - due) / 1e6;
}

static void passage_run(struct passage *p, rd_kafka_t *rk, rd_kafka_topic_t *in,
                        rd_kafka_topic_t *out, long n)
{
    char payload[150] = {0};

    *p = (struct passage){.start_ns = bench_now_ns() + p->gap_ns, .gap_ns = p->gap_ns, .ms = p->ms};
    while (p->n_seen < n) {
        uint64_t due = passage_due(p, p->n_sent), now = bench_now_ns();
        rd_kafka_message_t *m;

        if (p->n_sent < n && due <= now) {
            memcpy(payload, &due, sizeof due);
            enqueue(rk, in, 0, payload, sizeof payload);
            rd_kafka_poll(rk, 0);
            p->n_sent++;
        } else if (now > due + 120000000000u) {
            fprintf(stderr, "bench: %ld of %ld copies have come\n", p->n_seen, n);
            exit(1);
        } else if ((m = rd_kafka_consume(out, 0, 1)) != NULL) {
            passage_saw(p, m);
            rd_kafka_message_destroy(m);
        }
    }
}

// One record shows that the job runs, and those of the next second warm it up. Neither counts.
static void through(const char *brokers, const char *topic, long n, long per_second)
{
    rd_kafka_t *producer = connect_as(RD_KAFKA_PRODUCER, brokers, "0");
    rd_kafka_t *consumer = connect_as(RD_KAFKA_CONSUMER, brokers, NULL);
    struct passage p = {.gap_ns = 1000000000u / (uint64_t)per_second,
                        .ms = heap_alloc((size_t)(n + per_second) * sizeof *p.ms)};
    rd_kafka_topic_t *in = rd_kafka_topic_new(producer, topic, NULL), *out;
    char name[256];

    snprintf(name, sizeof name, "%s.out", topic);
    out = rd_kafka_topic_new(consumer, name, NULL);
    rd_kafka_consume_start(out, 0, RD_KAFKA_OFFSET_BEGINNING);
    passage_run(&p, producer, in, out, 1);
    passage_run(&p, producer, in, out, per_second);
    passage_run(&p, producer, in, out, n);
    printf("p50 %.1f\n", bench_quantile(p.ms, (size_t)n, 0.5));
    printf("p99 %.1f\n", bench_quantile(p.ms, (size_t)n, 0.99));
    heap_free(p.ms);
    rd_kafka_poll(producer, 0);
    rd_kafka_consume_stop(out, 0);
    rd_kafka_topic_destroy(out);
    rd_kafka_topic_destroy(in);
    rd_kafka_destroy(consumer);
    rd_kafka_destroy(producer);
}

struct reading {
    char device[16], site[16], firmware[16];
    int64_t time;
    double temp, humidity;
    const char *status;
    unsigned seq;
    int rssi;
};

static struct reading reading_of(uint64_t *seed, unsigned device, int64_t time)
{
    static const char *const states[] = {"ok", "ok", "ok", "warn", "fault"};
    struct reading r = {.time = time};

    r.temp = (double)(1500 + bench_random(seed) % 2000) / 100;
    r.humidity = (double)(3000 + bench_random(seed) % 5000) / 100;
    r.status = states[bench_random(seed) % 5];
    r.seq = (unsigned)(bench_random(seed) % 1000000);
    r.rssi = -(int)(40 + bench_random(seed) % 50);
    snprintf(r.firmware, sizeof r.firmware, "2.14.%u", (unsigned)(bench_random(seed) % 10));
    snprintf(r.device, sizeof r.device, "sensor-%07u", device % 10000000);
    snprintf(r.site, sizeof r.site, "plant-%02u", device % 50);
    return r;
}

// The two encodings of a reading return their lengths. JSON has about 150 bytes.
static size_t reading_json(const struct reading *r, char *out, size_t cap)
{
    return (size_t)snprintf(out, cap,
                            "{\"device\":\"%s\",\"site\":\"%s\",\"ts\":%lld,\"temp\":%.2f,"
                            "\"hum\":%.2f,\"status\":\"%s\",\"seq\":%u,\"fw\":\"%s\",\"rssi\":%d}",
                            r->device, r->site, (long long)r->time, r->temp, r->humidity, r->status,
                            r->seq, r->firmware, r->rssi);
}

static char *varint(char *at, uint64_t v)
{
    for (; v >= 0x80; v >>= 7)
        *at++ = (char)(v | 0x80);
    *at++ = (char)v;
    return at;
}

static char *avro_long(char *at, int64_t v)
{
    return varint(at, (uint64_t)v << 1 ^ (uint64_t)(v >> 63));
}

static char *avro_string(char *at, const char *s)
{
    return mempcpy(avro_long(at, (int64_t)strlen(s)), s, strlen(s));
}

// The schema is that of avro_vs_json.py, which registers it with the id 1.
static size_t reading_avro(const struct reading *r, char *out, size_t cap)
{
    char *at = mempcpy(out, "\0\0\0\0\1", 5);

    (void)cap;
    at = avro_long(avro_string(avro_string(at, r->device), r->site), r->time);
    at = mempcpy(mempcpy(at, &r->temp, sizeof r->temp), &r->humidity, sizeof r->humidity);
    at = avro_long(avro_string(at, r->status), r->seq);
    return (size_t)(avro_long(avro_string(at, r->firmware), r->rssi) - out);
}

static char *protobuf_number(char *at, unsigned field, int64_t v)
{
    return varint(varint(at, field << 3), (uint64_t)v);
}

static char *protobuf_double(char *at, unsigned field, double v)
{
    return mempcpy(varint(at, field << 3 | 1), &v, sizeof v);
}

static char *protobuf_string(char *at, unsigned field, const char *s)
{
    return mempcpy(varint(varint(at, field << 3 | 2), strlen(s)), s, strlen(s));
}

// The message is that of avro_vs_json.py, which registers its schema with the id 2.
static size_t reading_protobuf(const struct reading *r, char *out, size_t cap)
{
    char *at = mempcpy(out, "\0\0\0\0\2\0", 6);

    (void)cap;
    at = protobuf_string(protobuf_string(at, 1, r->device), 2, r->site);
    at = protobuf_double(protobuf_number(at, 3, r->time), 4, r->temp);
    at = protobuf_string(protobuf_double(at, 5, r->humidity), 6, r->status);
    at = protobuf_string(protobuf_number(at, 7, r->seq), 8, r->firmware);
    return (size_t)(protobuf_number(at, 9, r->rssi) - out);
}

typedef size_t (*encode_cb)(const struct reading *r, char *out, size_t cap);

static void enqueue_reading(rd_kafka_t *rk, const char *topic, uint64_t *seed, unsigned keys,
                            int64_t time, encode_cb encode)
{
    struct reading r = reading_of(seed, (unsigned)(bench_random(seed) % keys), time);
    char text[512];
    size_t n = encode(&r, text, sizeof text);

    while (rd_kafka_producev(rk, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_PARTITION(0),
                             RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
                             RD_KAFKA_V_KEY(r.device, strlen(r.device)), RD_KAFKA_V_VALUE(text, n),
                             RD_KAFKA_V_TIMESTAMP(time),
                             RD_KAFKA_V_END) != RD_KAFKA_RESP_ERR_NO_ERROR)
        rd_kafka_poll(rk, 5);
}

// The same bytes for every server: 2,000 readings per second of event time, from yesterday's
// midnight on, so that no server's retention takes them.
static void telemetry(const char *brokers, const char *topic, long n, unsigned keys,
                      encode_cb encode)
{
    rd_kafka_t *rk = connect_as(RD_KAFKA_PRODUCER, brokers, "5");
    int64_t start = ((int64_t)time(NULL) / 86400 - 1) * 86400000;
    uint64_t seed = 77;

    for (long i = 0; i < n; i++) {
        enqueue_reading(rk, topic, &seed, keys, start + i / 2, encode);
        if (i % 256 == 0)
            rd_kafka_poll(rk, 0);
    }
    await(rk, n);
    printf("records %ld\n", n);
    rd_kafka_destroy(rk);
}

// A prime takes the keys out of order: neighbours in time are none in a table.
static void spread(const char *brokers, const char *topic, long n, unsigned keys)
{
    rd_kafka_t *rk = connect_as(RD_KAFKA_PRODUCER, brokers, "5");
    rd_kafka_topic_t *t = rd_kafka_topic_new(rk, topic, NULL);
    uint64_t seed = 7;
    char text[128];

    for (long i = 0; i < n; i++) {
        uint64_t next = i < (long)keys ? (uint64_t)i * 6180339887u : bench_random(&seed);
        int size = snprintf(text, sizeof text, "{\"device\":\"sensor-%08u\",\"ts\":%lld,\"v\":%u}",
                            (unsigned)(next % keys), 1767225600000LL + i / 1000,
                            (unsigned)(next >> 40 & 1023));

        enqueue(rk, t, 0, text, (size_t)size);
        if (i % 256 == 0)
            rd_kafka_poll(rk, 0);
    }
    await(rk, n);
    printf("records %ld\n", n);
    rd_kafka_topic_destroy(t);
    rd_kafka_destroy(rk);
}

int main(int argc, char **argv)
{
    if (argc != 6) {
        fprintf(stderr, "usage: bench_client VERB HOST:PORT TOPIC COUNT SIZE|KEYS|PARTITIONS\n");
        return 2;
    }
    long n = strtol(argv[4], NULL, 10);
    size_t size = (size_t)strtol(argv[5], NULL, 10);
    if (strcmp(argv[1], "produce") == 0)
        produce(argv[2], argv[3], n, size, 1, 0);
    else if (strcmp(argv[1], "flood") == 0)
        produce(argv[2], argv[3], n, 1000, 1, size);
    else if (strcmp(argv[1], "scatter") == 0)
        produce(argv[2], argv[3], n, 1000, (int32_t)size, 0);
    else if (strcmp(argv[1], "consume") == 0)
        consume(argv[2], argv[3], n, 1);
    else if (strcmp(argv[1], "gather") == 0)
        consume(argv[2], argv[3], n, (int32_t)size);
    else if (strcmp(argv[1], "latency") == 0)
        latency(argv[2], argv[3], n, size, false);
    else if (strcmp(argv[1], "beside") == 0)
        latency(argv[2], argv[3], n, size, true);
    else if (strcmp(argv[1], "through") == 0)
        through(argv[2], argv[3], n, (long)size);
    else if (strcmp(argv[1], "spread") == 0)
        spread(argv[2], argv[3], n, (unsigned)size);
    else if (strcmp(argv[1], "protobuf") == 0)
        telemetry(argv[2], argv[3], n, (unsigned)size, reading_protobuf);
    else
        telemetry(argv[2], argv[3], n, (unsigned)size,
                  strcmp(argv[1], "avro") == 0 ? reading_avro : reading_json);
    return 0;
}
