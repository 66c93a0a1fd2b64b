// SPDX-License-Identifier: Apache-2.0
//
// Fault injection into a complete broker on the simulated disk. A client runs transactions over two
// topics and a group's offset, mixed with plain records, rolls and compaction, with a fault at the
// n-th call, for every n. After a power cut, each transaction must be in all three places or in
// none, in agreement with the response that the client received.
//
// Runs are not deterministic, because the broker's threads decide the order of calls. meta.db is a
// real file and gets no faults.
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/log/cleaner.h"
#include "runtime/log/transactions.h"
#include "runtime/wire/errors.h"
#include "tests/support/fs_fake.h"
#include "tests/unit/broker/broker_fixture.h"
#include "runtime/broker/api/api_handlers.h"

// Transaction i writes the value i; the plain record after it has the value TXNS + i.
enum { TXNS = 8, VALUES = 2 * TXNS, KEYS = 2, POLL_MS = 20, POLLS_MAX = 3000 };
enum outcome { MUST_NOT, MAY, MUST };

#define ID BYTES_LIT("id") // used as both the transactional id and the group id
#define WHOLE BYTES_LIT("whole")
#define COMPACTED BYTES_LIT("compacted")

struct client {
    struct fixture *f;
    struct fs_fake *disk;
    int64_t id;
    int16_t epoch;
    enum outcome there[VALUES];
};

// Sends a request and returns the response. Returns NULL if no response arrives after the injected
// fault, which can happen while the broker waits for disk space.
static void *try_call(struct client *c, int key, int version, const void *body)
{
    struct wire_request q = header(c->f, key, version);
    struct pollfd readable = {.fd = c->f->fd, .events = POLLIN};

    when_sent(c->f, &q, body);
    for (int polls = 0; poll(&readable, 1, POLL_MS) == 0; polls++) {
        assert_true(polls < POLLS_MAX);
        if (fs_fake_fired(c->disk))
            return NULL;
    }
    return read_response(c->f, &q);
}

// Retries a request that the coordinator may defer. Without a fault it must eventually succeed.
static bool retry(struct client *c, bool (*request)(struct client *c))
{
    for (int polls = 0; !request(c); polls++) {
        if (polls == POLLS_MAX || fs_fake_fired(c->disk))
            return false;
        poll(NULL, 0, polls < POLL_MS ? polls : POLL_MS);
    }
    return true;
}

static bool init_producer(struct client *c)
{
    struct init_producer_id_request *q = empty_request(c->f, WIRE_INIT_PRODUCER_ID);

    q->transactional_id = ID;
    q->transaction_timeout_ms = 600000;
    struct init_producer_id_response *r = try_call(c, WIRE_INIT_PRODUCER_ID, 4, q);
    if (r == NULL || r->error_code != KAFKA_OK)
        return false;
    c->id = r->producer_id;
    c->epoch = r->producer_epoch;
    return true;
}

static bool add_group(struct client *c)
{
    struct add_offsets_to_txn_request q = {
        .transactional_id = ID, .producer_id = c->id, .producer_epoch = c->epoch, .group_id = ID};
    struct add_offsets_to_txn_response *r = try_call(c, WIRE_ADD_OFFSETS_TO_TXN, 3, &q);

    return r != NULL && r->error_code == KAFKA_OK;
}

// Produce 12 adds the partition to the transaction, and each transaction has a new epoch (KIP-890).
static bool send_value(struct client *c, struct bytes topic, uint8_t value)
{
    struct produce_request *q = produce_request(c->f, topic);
    struct bytes *records = &q->topic_data.items[0].partition_data.items[0].records;
    uint8_t key = value % KEYS;
    struct batch_builder b;

    batch_builder_init(&b);
    if (value < TXNS) {
        q->transactional_id = ID;
        batch_builder_producer(&b, c->id, c->epoch, 0);
        b.h.attributes = BATCH_TRANSACTIONAL;
    }
    batch_builder_add(&b, clock_wall_ms(clock_system()), bytes_of(&key, 1), bytes_of(&value, 1),
                      NULL, 0);
    assert_int_equal(batch_builder_finish(&b, CODEC_NONE, records, NULL), 0);
    struct produce_response *r = try_call(c, WIRE_PRODUCE, 12, q);
    batch_builder_deinit(&b);
    return r != NULL && r->responses.items[0].partition_responses.items[0].error_code == KAFKA_OK;
}

static bool send_offset(struct client *c, int64_t offset)
{
    struct txn_offset_commit_request *q = empty_request(c->f, WIRE_TXN_OFFSET_COMMIT);
    struct txn_offset_commit_request_partition part = {.committed_offset = offset};
    struct txn_offset_commit_request_topic topic = {.name = WHOLE,
                                                    .partitions = {.items = &part, .n = 1}};

    q->transactional_id = q->group_id = ID;
    q->producer_id = c->id;
    q->producer_epoch = c->epoch;
    q->topics.items = &topic;
    q->topics.n = 1;
    struct txn_offset_commit_response *r = try_call(c, WIRE_TXN_OFFSET_COMMIT, 5, q);
    return r != NULL && r->topics.items[0].partitions.items[0].error_code == KAFKA_OK;
}

static bool transact(struct client *c, uint8_t i, bool commits)
{
    struct end_txn_request q = {.transactional_id = ID,
                                .producer_id = c->id,
                                .producer_epoch = c->epoch,
                                .committed = commits};

    if (!retry(c, add_group) || !send_value(c, WHOLE, i) || !send_value(c, COMPACTED, i) ||
        !send_offset(c, i))
        return false;
    c->there[i] = commits ? MAY : MUST_NOT;
    struct end_txn_response *r = try_call(c, WIRE_END_TXN, 5, &q);
    if (r == NULL || r->error_code != KAFKA_OK)
        return false;
    c->there[i] = commits ? MUST : MUST_NOT;
    c->epoch = r->producer_epoch;
    return true;
}

// The script calls the cleaner itself, so that each run compacts at the same places.
static int64_t compact(struct client *c)
{
    struct clean_request q = {.rule.max_lag_ms = INT64_MAX, .key_bytes_max = CLEANER_KEY_BYTES_MAX};
    struct clean_result result = {0};
    struct slot *s;
    struct err e;

    if (broker_partition(c->f->b, COMPACTED, 0, &s, &e) == 0) {
        (void)!partition_clean(broker_slot_partition(s), &q, &result, &e);
        broker_slot_release(s);
    }
    return result.removed_records;
}

// Runs the workload until a request fails; returns whether it completed.
static bool run_workload(struct client *c)
{
    int64_t removed = 0;

    if (!retry(c, init_producer))
        return false;
    for (int i = 0; i < TXNS; i++) {
        if (!transact(c, (uint8_t)i, i % 3 != 1))
            return false;
        c->there[TXNS + i] = MAY;
        if (!send_value(c, WHOLE, (uint8_t)(TXNS + i)))
            return false;
        c->there[TXNS + i] = MUST;
        if (i % 2 == 1)
            removed += compact(c);
    }
    return removed > 0;
}

// Counts how often each value is read. Returns false if the topic cannot be read to its end.
static bool count_values(struct client *c, struct bytes topic, int counts[VALUES])
{
    struct stable_read read = {.bytes_max = 1};
    struct buf batch = BUF_EMPTY;
    struct batch_record record;
    struct batch_iter it = {0};
    struct slot *s;
    struct err e;

    if (broker_partition(c->f->b, topic, 0, &s, &e) != 0)
        return false;
    struct partition *p = broker_slot_partition(s);
    read.limit = partition_lso(p);
    bool good = read.limit == partition_end(p) && partition_state(p, NULL) == PARTITION_READY;
    for (; good && read.offset < read.limit; read.offset = batch_last_offset(&it.header) + 1) {
        buf_clear(&batch);
        good = partition_read_stable(p, &read, &batch, &e) == 0 &&
               batch_iter_init(&it, buf_bytes(&batch), 0, NULL, &e) == 0;
        if (!good || it.header.attributes & BATCH_CONTROL ||
            aborted_list_covers(&read.aborted, &it.header))
            continue;
        while (batch_iter_next(&it, &record, &e) == 1)
            counts[record.value.p[0]]++;
    }
    aborted_list_deinit(&read.aborted);
    buf_deinit(&batch);
    broker_slot_release(s);
    return good;
}

// Checks the outcome. A new producer gets its id only once the old transaction has fully ended.
static const char *check_outcome(struct client *c)
{
    int whole[VALUES] = {0}, compacted[VALUES] = {0};
    bool replaced[KEYS] = {false};
    int64_t last = -1, offset = -1;

    if (!retry(c, init_producer) || !count_values(c, WHOLE, whole) ||
        !count_values(c, COMPACTED, compacted))
        return "a topic is damaged, or a transaction hangs";
    for (int v = 0; v < VALUES; v++)
        if (whole[v] < (c->there[v] == MUST) || whole[v] > (c->there[v] != MUST_NOT))
            return whole[v] == 0 ? "an acknowledged record is lost" : "a record too many is read";
    for (int v = TXNS - 1; v >= 0; v--) {
        if (compacted[v] > whole[v] || (compacted[v] < whole[v] && !replaced[v % KEYS]))
            return "the topics disagree";
        replaced[v % KEYS] |= whole[v] > 0;
        if (whole[v] > 0 && last < 0)
            last = v;
    }
    struct offset_fetch_response_group *g = fetch_offsets(c->f, ID);
    if (g->topics.n > 0)
        offset = g->topics.items[0].partitions.items[0].committed_offset;
    return offset == last ? NULL : "the group's offset disagrees with the topics";
}

static const char *run(enum fs_fault fault, int64_t n, bool *fired)
{
    struct client c = {.disk = fs_fake_new()};
    void *state = c.f = heap_zalloc(sizeof *c.f);
    struct err e;

    *c.f = (struct fixture){.dir = "/dev/shm/leat-history-XXXXXX", .fd = -1};
    arena_init(&c.f->arena);
    broker_config_default(&c.f->config);
    c.f->config.apis = &api_table;
    c.f->config.data_dir = mkdtemp(c.f->dir);
    assert_non_null(c.f->config.data_dir);
    c.f->config.listeners.at[0].port = 0;
    c.f->config.fs = fs_fake_fs(c.disk);
    c.f->config.topic.segment_bytes = 320;
    when_restarted(c.f);
    assert_int_equal(broker_topic_create(c.f->b, WHOLE, 1, NULL, 0, &e), 0);
    assert_int_equal(broker_topic_create(c.f->b, COMPACTED, 1, NULL, 0, &e), 0);
    fs_fake_arm(c.disk, n, fault);
    assert_true(run_workload(&c) || fs_fake_fired(c.disk));
    *fired = fs_fake_fired(c.disk);
    fs_fake_arm(c.disk, 0, FS_FAULT_POWER);
    broker_free(c.f->b);
    c.f->b = NULL;
    fs_fake_crash(c.disk, n % 2 == 0 ? 0 : (uint64_t)n);
    when_restarted(c.f);
    const char *wrong = check_outcome(&c);
    assert_int_equal(rig_teardown(&state), 0);
    fs_fake_free(c.disk);
    return wrong;
}

static bool survives_all(const char *name, enum fs_fault fault)
{
    const char *wrong = NULL;
    bool fired = true;
    int n = 0;

    for (; fired && wrong == NULL; n++)
        wrong = run(fault, n, &fired);
    printf("%-22s %4d faults survived%s%s\n", name, n - 1, wrong ? ", then " : "",
           wrong ? wrong : "");
    fflush(stdout);
    return wrong == NULL;
}

static void test_faults(void **state)
{
    // No fault breaks atomicity, loses acknowledged records or exposes aborted ones.
    (void)state;
    assert_true(survives_all("power cut", FS_FAULT_POWER));
    assert_true(survives_all("EIO", FS_FAULT_EIO));
    assert_true(survives_all("ENOSPC once", FS_FAULT_SHORT));
    assert_true(survives_all("ENOSPC from then on", FS_FAULT_FULL));
}

static void test_controls(void **state)
{
    // Each injected bug is detected.
    static const char *const controls[] = {"nosync", "txn_outcome_unwritten", "snapshot_no_aborted",
                                           "clean_nosync"};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(controls); i++) {
        failpoint_arm(controls[i]);
        assert_false(survives_all(controls[i], FS_FAULT_POWER));
    }
}

int suite_broker_history(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_faults),
                                       cmocka_unit_test(test_controls)};

    trace_level_set(TRACE_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
