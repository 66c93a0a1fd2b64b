// SPDX-License-Identifier: Apache-2.0
//
// Tests client quotas: the arithmetic with a fake clock, and throttling in a complete broker. The
// broker tests use a quota of one byte per second, so that a client stays throttled however slowly
// the test runs.
#include "tests/unit/broker/broker_fixture.h"

#include <math.h>
#include <unistd.h>

#include "runtime/broker/local_call.h"

#define TOPIC BYTES_LIT("t")
#define PRODUCER "producer_byte_rate"
#define CONSUMER "consumer_byte_rate"
#define BY_ID(name) ((struct quota_client){.id = (name)})

static void given_rate(struct resources *rs, struct quotas *q, const char *client, const char *rate)
{
    struct topic_setting s = {BYTES_LIT(PRODUCER), bytes_str(rate)};
    struct quota_entity entity = {.has[QUOTA_CLIENT_ID] = true,
                                  .names[QUOTA_CLIENT_ID] = bytes_str(client)};
    enum config_resource kind = quota_resource(&entity, &q->name);

    resources_apply(rs, &(struct resource_change){kind, buf_bytes(&q->name), &s, 1, true});
    quotas_refresh(q);
}

static void a_client_that_honours_throttling_gets_its_rate(void **state)
{
    struct resources rs;
    struct quotas q;
    int64_t now = 0;

    (void)state;
    resources_init(&rs);
    quotas_init(&q, &rs, 1);
    assert_int_equal(quotas_take(&q, QUOTA_PRODUCE, BY_ID(BYTES_LIT("a")), 1 << 30, now), 0);
    assert_int_equal(q.clients.n, 0);
    given_rate(&rs, &q, NULL, "1000");
    given_rate(&rs, &q, "a", "30000");
    // Each request causes less than 1 ms of throttling. These fractions must add up.
    for (int i = 0; i < 30000; i++)
        now += quotas_take(&q, QUOTA_PRODUCE, BY_ID(BYTES_LIT("a")), 11, now);
    assert_int_equal(now, 11000 - 1000);
    now += 3600 * 1000; // at most one second of credit accumulates
    assert_int_equal(quotas_take(&q, QUOTA_PRODUCE, BY_ID(BYTES_LIT("a")), 90000, now), 2000);
    assert_int_equal(quotas_take(&q, QUOTA_FETCH, BY_ID(BYTES_LIT("a")), 90000, now), 0);
    assert_int_equal(quotas_take(&q, QUOTA_PRODUCE, BY_ID(BYTES_NULL), 1500, now), 500);
    for (int id = 0; id <= QUOTA_CLIENTS_MAX; id++) { // the default quota applies per client
        struct quota_client client = BY_ID(bytes_of(&id, sizeof id));

        assert_int_equal(quotas_take(&q, QUOTA_PRODUCE, client, 1500, now), 500);
        assert_int_equal(quotas_take(&q, QUOTA_PRODUCE, BY_ID(BYTES_LIT("a")), 0, now), 2000);
    }
    assert_int_equal(q.clients.n, QUOTA_CLIENTS_MAX);
    quotas_deinit(&q);
    resources_deinit(&rs);
}

enum how { SET, REMOVE, VALIDATE };

static int16_t alter(struct fixture *f, const char *type, const char *name, const char *key,
                     double value, enum how how)
{
    struct alter_client_quotas_request_entity entity = {bytes_str(type), bytes_str(name)};
    struct alter_client_quotas_request_op op = {bytes_str(key), value, how == REMOVE};
    struct alter_client_quotas_request_entry entry = {{1, &entity}, {1, &op}};
    struct alter_client_quotas_request q = {{1, &entry}, how == VALIDATE};
    struct alter_client_quotas_response *r = call(f, WIRE_ALTER_CLIENT_QUOTAS, 1, &q);

    return r->entries.items[0].error_code;
}

// Returns the sum of the rates that match a filter, or the negated error code.
static int described(struct fixture *f, const char *type, int8_t match_type, const char *name)
{
    struct describe_client_quotas_request_component c = {bytes_str(type), match_type,
                                                         bytes_str(name)};
    struct describe_client_quotas_request q = {{type != NULL, &c}, false};
    struct describe_client_quotas_response *r = call(f, WIRE_DESCRIBE_CLIENT_QUOTAS, 1, &q);
    int sum = -r->error_code;

    for (int i = 0; i < r->entries.n; i++)
        for (int k = 0; k < r->entries.items[i].values.n; k++)
            sum += (int)r->entries.items[i].values.items[k].value;
    return sum;
}

static void quotas_are_stored_and_those_without_effect_are_refused(void **state)
{
    static const double bad[] = {0, -1, 0.5, 1.5, 1e19, INFINITY, NAN};
    struct fixture *f = *state;

    when_connected(f);
    assert_int_equal(alter(f, "client-id", NULL, PRODUCER, 1, SET), 0);
    assert_int_equal(alter(f, "client-id", "a", PRODUCER, 20, SET), 0);
    assert_int_equal(alter(f, "client-id", "a", CONSUMER, 300, SET), 0);
    assert_int_equal(alter(f, "client-id", "b", CONSUMER, 0x1p63, VALIDATE), 0);
    assert_int_equal(alter(f, "client-id", "a", "request_percentage", 50, SET), 42);
    assert_int_equal(alter(f, "ip", "127.0.0.1", PRODUCER, 50, SET), 42);
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_int_equal(alter(f, "client-id", "a", PRODUCER, bad[i], SET), 42);
    when_restarted(f);
    assert_true(produce(f, TOPIC) != NULL && atomic_load(&f->b->n_throttled) == 1);
    when_connected(f);
    assert_int_equal(described(f, NULL, 0, NULL), 321);
    assert_int_equal(described(f, "client-id", 0, "a"), 320);
    assert_int_equal(described(f, "client-id", 0, ""), 0);
    assert_int_equal(described(f, "client-id", 1, NULL), 1);
    assert_int_equal(described(f, "client-id", 0, NULL), -42);
    assert_int_equal(described(f, "user", 2, NULL), 0);
    assert_int_equal(described(f, "team", 2, NULL), -35);
    assert_int_equal(alter(f, "client-id", "a", PRODUCER, 0, REMOVE), 0);
    assert_int_equal(described(f, "client-id", 2, NULL), 301);
}

static void given_a_large_record(struct fixture *f, const char *limited)
{
    when_connected(f);
    assert_int_equal(create_topic(f, TOPIC), 0);
    assert_int_equal(alter(f, "client-id", "test", limited, 1, SET), 0);
    struct bytes value = bytes_of(arena_zalloc(&f->arena, 100000), 100000);
    assert_int_equal(produce_value(f, TOPIC, value)->error_code, 0);
}

static void a_producer_that_ignores_throttling_is_muted_while_limited(void **state)
{
    struct fixture *f = *state;
    struct wire_request first = header(f, WIRE_PRODUCE, 11), second = header(f, WIRE_PRODUCE, 11),
                        other = header(f, WIRE_PRODUCE, 11);
    struct buf both = BUF_EMPTY;
    struct produce_response *r;

    given_a_large_record(f, PRODUCER);
    when_connected(f);
    encode(&first, produce_request(f, TOPIC), &both);
    encode(&second, produce_request(f, TOPIC), &both);
    send_all(f, &both);
    buf_deinit(&both);
    r = read_response(f, &first);
    assert_int_equal(r->throttle_time_ms, QUOTA_PAUSE_MS_MAX);

    int muted = dup(f->fd);
    when_connected(f);
    other.client_id = BYTES_LIT("other");
    when_sent(f, &other, produce_request(f, TOPIC));
    r = read_response(f, &other);
    assert_int_equal(r->throttle_time_ms, 0);
    assert_int_equal(alter(f, "client-id", "test", PRODUCER, 0, REMOVE), 0);
    close(f->fd);
    f->fd = muted;
    r = read_response(f, &second);
    assert_int_equal(r->throttle_time_ms, 0);
    assert_int_equal(r->responses.items[0].partition_responses.items[0].base_offset, 3);
}

static void a_throttled_consumer_gains_nothing_by_reconnecting(void **state)
{
    struct fixture *f = *state;

    given_a_large_record(f, CONSUMER);
    for (int i = 0; i < 2; i++) {
        when_connected(f);
        struct fetch_response *r = call(f, WIRE_FETCH, 12, fetch_request(f, TOPIC, 0));
        assert_int_equal(r->throttle_time_ms, QUOTA_PAUSE_MS_MAX);
        assert_int_equal(r->responses.items[0].partitions.items[0].records.n > 0, i == 0);
    }
}

static void a_throttled_local_caller_sends_no_further_request(void **state)
{
    struct fixture *f = *state;
    struct local_call local = {.broker = f->b, .arena = &f->arena, .timeout_ms = 30000};
    struct produce_response r;

    when_connected(f);
    assert_int_equal(create_topic(f, TOPIC), 0);
    assert_int_equal(alter(f, "client-id", "leat", PRODUCER, 1, SET), 0);
    for (int i = 0; i < 2; i++) {
        struct produce_request *q = produce_request(f, TOPIC);

        assert_int_equal(local_call_prepare(&local, WIRE_PRODUCE, 9, q, &r, NULL), 0);
        local_call_run(&local);
        assert_int_equal(local.rc, i == 0 ? 0 : LEAT_ECONNECT);
    }
    assert_int_equal(atomic_load(&f->b->n_throttled), 1);
    assert_int_equal(produce(f, TOPIC)->base_offset, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

int quota_tests(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_that_honours_throttling_gets_its_rate),
        TEST(quotas_are_stored_and_those_without_effect_are_refused),
        TEST(a_producer_that_ignores_throttling_is_muted_while_limited),
        TEST(a_throttled_local_caller_sends_no_further_request),
        TEST(a_throttled_consumer_gains_nothing_by_reconnecting),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
