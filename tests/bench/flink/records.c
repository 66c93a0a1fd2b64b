// SPDX-License-Identifier: Apache-2.0
//
// A deterministic generator of the JSON records that leat and Flink read.
//
//     bench_flink_records BROKER TOPIC KIND RECORDS KEYS HOLD_MS
//
// Every field is a hash of the record's number. The topic has two partitions; all records of a key
// are in one partition, in the order of their event times. HOLD_MS is how long the job keeps a key
// after a record. The program prints three lines of a name and a number:
//
//     watermark  the event time that both partitions reach
//     live       the devices or orders with a record in the last HOLD_MS
//     live_ok    the same, without the readings that are faults
#include <inttypes.h>
#include <librdkafka/rdkafka.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define START_MS INT64_C(1767225600000) // 2026-01-01

enum {
    LINES = 3,          // the lines of an order
    LINE_DELAY_MS = 10, // the time between them
    PAID_DELAY_MS = 1000,
    STRIDE = 15485863, // a prime above any number of devices, so its multiples reach them all
};

// The event times of the last reading of a device, and of the last that was not a fault.
struct device {
    int64_t seen, seen_ok;
};

struct generator {
    rd_kafka_t *producer;
    const char *topic;
    uint64_t keys;     // the number of devices or customers
    int64_t remaining; // the records still to be sent
    int64_t failed;    // the records that the broker did not acknowledge
    int64_t newest[2]; // the last event time of each partition
    char key[32];      // the key of the next record
    int partition;     // the partition of the next record
    int64_t hold_ms;
    struct device *devices;
};

// Hashes a number with SplitMix64.
static uint64_t hash(uint64_t x)
{
    x += 0x9e3779b97f4a7c15U;
    x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9U;
    x = (x ^ (x >> 27)) * 0x94d049bb133111ebU;
    return x ^ (x >> 31);
}

// Returns a number below `limit` from the bits above `shift`.
static int pick(uint64_t bits, int shift, uint64_t limit)
{
    return (int)((bits >> shift) % limit);
}

static _Noreturn void die(const char *message)
{
    fprintf(stderr, "bench_flink_records: %s\n", message);
    exit(1);
}

// Sends a record with the current key and partition, unless enough records have been sent.
__attribute__((format(printf, 3, 4))) static void send_record(struct generator *g, int64_t time,
                                                              const char *format, ...)
{
    char value[256];
    va_list arguments;
    rd_kafka_resp_err_t error;
    int size;

    if (g->remaining == 0)
        return;
    va_start(arguments, format);
    size = vsnprintf(value, sizeof value, format, arguments);
    va_end(arguments);
    do {
        error = rd_kafka_producev(
            g->producer, RD_KAFKA_V_TOPIC(g->topic), RD_KAFKA_V_PARTITION(g->partition),
            RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_KEY(g->key, strlen(g->key)),
            RD_KAFKA_V_VALUE(value, (size_t)size), RD_KAFKA_V_TIMESTAMP(time), RD_KAFKA_V_END);
        if (error != RD_KAFKA_RESP_ERR_NO_ERROR || g->remaining % 1024 == 0)
            rd_kafka_poll(g->producer, error != RD_KAFKA_RESP_ERR_NO_ERROR ? 5 : 0);
    } while (error == RD_KAFKA_RESP_ERR__QUEUE_FULL);
    if (error != RD_KAFKA_RESP_ERR_NO_ERROR)
        die(rd_kafka_err2str(error));
    g->newest[g->partition] = time;
    g->remaining--;
}

// Sets the key and the partition to those of an order.
static void select_order(struct generator *g, int64_t order, bool random_id)
{
    uint64_t bits = hash((uint64_t)order);

    if (random_id)
        snprintf(g->key, sizeof g->key, "o-%012" PRIx64, bits >> 16);
    else
        snprintf(g->key, sizeof g->key, "o-%012" PRId64, order);
    g->partition = pick(bits, 0, 2);
}

// Sets the key and the partition to those of a device.
static void select_device(struct generator *g, int device, bool hashed)
{
    snprintf(g->key, sizeof g->key, "sensor-%07d", device);
    g->partition = device % 2;
    if (hashed)
        g->partition =
            rd_kafka_msg_partitioner_murmur2(NULL, g->key, strlen(g->key), 2, NULL, NULL);
}

// Sends a sensor reading. There are two per millisecond, and one in twenty is a fault.
static void reading(struct generator *g, int64_t i, int device, bool hashed, bool may_fail)
{
    uint64_t bits = hash(hash((uint64_t)i));
    bool ok = !may_fail || pick(bits, 32, 20) != 0;
    int64_t time = START_MS + i / 2;

    g->devices[device].seen = time;
    if (ok)
        g->devices[device].seen_ok = time;
    select_device(g, device, hashed);
    send_record(g, time,
                "{\"device\":\"%s\",\"site\":\"site-%02d\",\"ts\":%" PRId64 ",\"temp\":%.2f,"
                "\"humidity\":%.1f,\"status\":\"%s\",\"seq\":%" PRId64 ",\"firmware\":\"2.4.1\","
                "\"rssi\":%d}",
                g->key, device % 40, time, pick(bits, 0, 5000) / 100.0 - 10,
                pick(bits, 16, 1000) / 10.0, ok ? "ok" : "fault", i, -pick(bits, 40, 90));
}

static void reading_by_parity(struct generator *g, int64_t i)
{
    reading(g, i, pick(hash((uint64_t)i), 0, g->keys), false, true);
}

// Sends a reading to the partition that Kafka's Java client chooses, as shards require.
static void reading_by_hash(struct generator *g, int64_t i)
{
    reading(g, i, pick(hash((uint64_t)i), 0, g->keys), true, true);
}

// Sends a good reading of every device, in a scattered order, and then readings of random devices.
static void reading_of_fleet(struct generator *g, int64_t i)
{
    if ((uint64_t)i < g->keys)
        reading(g, i, pick((uint64_t)i * STRIDE, 0, g->keys), false, false);
    else
        reading_by_parity(g, i);
}

// Sends a fault to each partition, so much later that every timer fires.
static void pass_time(struct generator *g)
{
    int64_t time = g->newest[g->newest[1] > g->newest[0]] + 2 * g->hold_ms;

    g->remaining = 2;
    for (int device = 0; device < 2; device++) {
        select_device(g, device, false);
        send_record(g, time,
                    "{\"device\":\"%s\",\"ts\":%" PRId64 ",\"temp\":0,\"status\":\"fault\"}",
                    g->key, time);
    }
}

// Sends one more record, if that is needed for both partitions to reach the same event time.
static void align_partitions(struct generator *g)
{
    int lagging = g->newest[1] < g->newest[0];
    int64_t time = g->newest[1 - lagging];

    g->remaining = g->newest[lagging] < time;
    for (int device = 0; g->remaining > 0; device++) {
        select_device(g, device, true);
        if (g->partition == lagging)
            send_record(g, time, "{\"device\":\"%s\",\"ts\":%" PRId64 ",\"temp\":0}", g->key, time);
    }
}

// Sends the order of millisecond `i`.
static void order(struct generator *g, int64_t i)
{
    uint64_t bits = hash(hash((uint64_t)i));

    select_order(g, i, true);
    send_record(g, START_MS + i,
                "{\"id\":\"%s\",\"customer\":\"c-%07d\",\"region\":\"r%02d\",\"cents\":%d,"
                "\"ts\":%" PRId64 "}",
                g->key, pick(bits, 0, g->keys), pick(bits, 24, 20), pick(bits, 32, 10000),
                START_MS + i);
}

// Sends the payment of millisecond `i`, for a random recent order. One in eleven is too late.
static void payment(struct generator *g, int64_t i)
{
    uint64_t longest = (uint64_t)g->hold_ms * 11 / 10;
    int64_t delay = pick(hash((uint64_t)i + (UINT64_C(1) << 40)), 0, longest);

    select_order(g, delay <= i ? i - delay : i, true);
    send_record(g, START_MS + i,
                "{\"ref\":\"%s\",\"method\":\"card\",\"paid\":%d,\"ts\":%" PRId64 "}", g->key,
                pick(hash(hash((uint64_t)i)), 32, 10000), START_MS + i);
}

// Sends the events of millisecond `i`: a new order, a line of each of three recent orders, and the
// payment of an older order.
static void shop_events(struct generator *g, int64_t i, bool random_ids)
{
    int64_t time = START_MS + i;

    select_order(g, i, random_ids);
    send_record(g, time,
                "{\"type\":\"Placed\",\"id\":\"%s\",\"customer\":\"c-%07d\",\"ts\":%" PRId64 "}",
                g->key, pick(hash(hash((uint64_t)i)), 0, g->keys), time);
    for (int64_t line = 1; line <= LINES && line * LINE_DELAY_MS <= i; line++) {
        int64_t number = i - line * LINE_DELAY_MS;
        uint64_t bits = hash(hash((uint64_t)number) + (uint64_t)line);

        select_order(g, number, random_ids);
        send_record(g, time,
                    "{\"type\":\"Line\",\"id\":\"%s\",\"line\":%" PRId64 ",\"sku\":\"sku-%05d\","
                    "\"qty\":%d,\"price\":%d,\"ts\":%" PRId64 "}",
                    g->key, line, pick(bits, 0, 10000), pick(bits, 20, 5) + 1, pick(bits, 30, 5000),
                    time);
    }
    if (i >= PAID_DELAY_MS) {
        select_order(g, i - PAID_DELAY_MS, random_ids);
        send_record(g, time, "{\"type\":\"Paid\",\"id\":\"%s\",\"ts\":%" PRId64 "}", g->key, time);
    }
}

static void shop_ascending(struct generator *g, int64_t i)
{
    shop_events(g, i, false);
}

static void shop_random(struct generator *g, int64_t i)
{
    shop_events(g, i, true);
}

static const struct kind {
    const char *name;
    void (*send)(struct generator *g, int64_t i);
    bool has_orders; // each millisecond has a new order
} kinds[] = {
    {"readings", reading_by_parity, false}, {"readings-hashed", reading_by_hash, false},
    {"fleet", reading_of_fleet, false},     {"orders", order, true},
    {"payments", payment, false},           {"shop", shop_ascending, true},
    {"shop-random", shop_random, true},
};

static const struct kind *find_kind(const char *name)
{
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        if (strcmp(kinds[i].name, name) == 0)
            return &kinds[i];
    die("KIND must be readings, readings-hashed, fleet, orders, payments, shop or shop-random");
}

static void count_failure(rd_kafka_t *producer, const rd_kafka_message_t *message, void *generator)
{
    struct generator *g = generator;

    (void)producer;
    g->failed += message->err != RD_KAFKA_RESP_ERR_NO_ERROR;
}

static void open_producer(struct generator *g, const char *broker)
{
    const char *settings[][2] = {
        {"bootstrap.servers", broker},
        {"enable.idempotence", "true"},
        {"linger.ms", "200"},
        {"batch.size", "1000000"},
        {"batch.num.messages", "100000"},
        {"queue.buffering.max.messages", "300000"},
    };
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    char error[256];

    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++)
        if (rd_kafka_conf_set(conf, settings[i][0], settings[i][1], error, sizeof error) !=
            RD_KAFKA_CONF_OK)
            die(error);
    rd_kafka_conf_set_opaque(conf, g);
    rd_kafka_conf_set_dr_msg_cb(conf, count_failure);
    g->producer = rd_kafka_new(RD_KAFKA_PRODUCER, conf, error, sizeof error);
    if (g->producer == NULL)
        die(error);
}

static void print_live_keys(const struct generator *g, const struct kind *kind)
{
    int64_t end = g->newest[g->newest[1] > g->newest[0]], since = end - g->hold_ms;
    int64_t live = 0, live_ok = 0;

    for (uint64_t i = 0; i < g->keys; i++) {
        live += g->devices[i].seen >= START_MS && g->devices[i].seen > since;
        live_ok += g->devices[i].seen_ok >= START_MS && g->devices[i].seen_ok > since;
    }
    if (kind->has_orders && end >= START_MS)
        live = live_ok = since < START_MS ? end - START_MS + 1 : g->hold_ms;
    printf("live %" PRId64 "\nlive_ok %" PRId64 "\n", live, live_ok);
}

int main(int argc, char **argv)
{
    struct generator g = {0};
    const struct kind *kind;

    if (argc != 7)
        die("usage: BROKER TOPIC KIND RECORDS KEYS HOLD_MS");
    g.topic = argv[2];
    kind = find_kind(argv[3]);
    g.remaining = strtoll(argv[4], NULL, 10);
    g.keys = strtoull(argv[5], NULL, 10);
    g.hold_ms = strtoll(argv[6], NULL, 10);
    if (g.remaining < 0 || g.keys == 0 || g.keys >= STRIDE || g.hold_ms < 1)
        die("RECORDS must be at least 0, KEYS from 1 to 15 million, and HOLD_MS at least 1");
    g.devices = calloc(g.keys, sizeof *g.devices);
    if (g.devices == NULL)
        die("out of memory");
    open_producer(&g, argv[1]);
    for (int64_t i = 0; g.remaining > 0; i++)
        kind->send(&g, i);
    print_live_keys(&g, kind);
    free(g.devices);
    if (kind->send == reading_of_fleet && g.newest[0] >= START_MS)
        pass_time(&g);
    // Each shard has its own watermark, so both partitions must end at the same event time.
    if (kind->send == reading_by_hash)
        align_partitions(&g);
    if (rd_kafka_flush(g.producer, 120000) != RD_KAFKA_RESP_ERR_NO_ERROR || g.failed > 0)
        die("the broker did not acknowledge every record");
    rd_kafka_destroy(g.producer);
    printf("watermark %" PRId64 "\n", g.newest[0] < g.newest[1] ? g.newest[0] : g.newest[1]);
    return 0;
}
