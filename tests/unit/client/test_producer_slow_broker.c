// SPDX-License-Identifier: Apache-2.0
//
// Tests that a producer times out when the broker stops responding, never because sending is slow.
// The client's librdkafka function table is replaced by a small queue that acknowledges records at
// a fixed rate; waiting advances a fake clock.
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/client/kafka/handle.h"
#include "tests/support/unit.h"

enum { QUEUE_MAX = 8, RECORDS = 40, HOUR_MS = 3600 * 1000 };

struct fixture {
    struct kafka_client client;
    struct clock_fake clock;
    int64_t answer_ms; // how long the broker takes for one record
    int64_t busy_ms;   // time spent on the oldest record
    int n_queued, n_acked;
    int n_acked_max; // the broker stops responding after this many records
    int n_events;    // errors, such as a lost connection, that the next poll takes
    struct err e;
};

static int queue_length(rd_kafka_t *rk)
{
    struct fixture *fx = (struct fixture *)rk;

    return fx->n_queued + fx->n_events;
}

static rd_kafka_resp_err_t queue_add(rd_kafka_t *rk, ...)
{
    struct fixture *fx = (struct fixture *)rk;

    if (fx->n_queued == QUEUE_MAX)
        return RD_KAFKA_RESP_ERR__QUEUE_FULL;
    fx->n_queued++;
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

static int queue_poll(rd_kafka_t *rk, int ms)
{
    struct fixture *fx = (struct fixture *)rk;
    rd_kafka_message_t ack = {.offset = fx->n_acked, ._private = (void *)(uintptr_t)fx->n_acked};

    fx->n_events = 0;
    clock_fake_advance(&fx->clock, ms);
    fx->busy_ms += ms;
    assert_true(fx->busy_ms < HOUR_MS); // otherwise the producer would wait forever
    if (fx->n_queued == 0 || fx->busy_ms < fx->answer_ms || fx->n_acked == fx->n_acked_max)
        return 0;
    fx->busy_ms = 0;
    fx->n_queued--;
    fx->n_acked++;
    kafka_delivered(rk, &ack, &fx->client);
    return 1;
}

static int set_up(void **state)
{
    struct fixture *fx = *state = heap_zalloc(sizeof *fx);

    clock_fake_init(&fx->clock, 0);
    fx->answer_ms = 29000;
    fx->n_acked_max = -1;
    fx->client = (struct kafka_client){.rdk = {.rd_kafka_outq_len = queue_length,
                                               .rd_kafka_producev = queue_add,
                                               .rd_kafka_poll = queue_poll},
                                       .clock = &fx->clock.base,
                                       .rk = (rd_kafka_t *)fx,
                                       .topic = (rd_kafka_topic_t *)fx,
                                       .access.brokers = "slow:1",
                                       .failed = -1};
    deliveries_init(&fx->client.ledger);
    return pthread_mutex_init(&fx->client.refusal_lock, NULL);
}

static int tear_down(void **state)
{
    struct fixture *fx = *state;

    failpoint_arm(NULL);
    pthread_mutex_destroy(&fx->client.refusal_lock);
    deliveries_deinit(&fx->client.ledger);
    heap_free(fx->client.acks);
    heap_free(fx);
    return 0;
}

static int send_all(struct fixture *fx)
{
    int rc = 0;

    for (int i = 0; i < RECORDS && rc == 0; i++)
        rc = kafka_produce(&fx->client, "t", &(struct kafka_record){.mark = i}, &fx->e);
    return rc == 0 ? kafka_flush(&fx->client, &fx->e) : rc;
}

static void a_slow_broker_causes_no_timeout(void **state)
{
    struct fixture *fx = *state;

    assert_int_equal(send_all(fx), 0);
    assert_int_equal(fx->client.ledger.delivered, RECORDS);
    assert_int_equal(fx->clock.wall, RECORDS * fx->answer_ms);
}

static void the_timeout_counts_from_the_last_response(void **state)
{
    struct fixture *fx = *state;

    fx->n_acked_max = RECORDS - 1;
    assert_int_equal(send_all(fx), LEAT_ECONNECT);
    assert_string_equal(fx->e.text, "the broker at slow:1 has not responded for 30 s");
    assert_int_equal(fx->busy_ms, 30000);
    assert_int_equal(fx->client.ledger.delivered, RECORDS - 1);
}

static void a_timeout_replaces_the_default(void **state)
{
    struct fixture *fx = *state;

    fx->client.wait_ms = 5000;
    assert_int_equal(send_all(fx), LEAT_ECONNECT);
    assert_int_equal(fx->clock.wall, 5000);
}

static void idle_input_causes_no_timeout(void **state)
{
    struct fixture *fx = *state;

    assert_int_equal(send_all(fx), 0);
    clock_fake_advance(&fx->clock, HOUR_MS);
    assert_int_equal(send_all(fx), 0);
}

static void lose_connection_while_idle(struct fixture *fx)
{
    clock_fake_advance(&fx->clock, HOUR_MS);
    fx->n_events++;
}

static void a_lost_connection_does_not_start_the_timeout(void **state)
{
    struct fixture *fx = *state;

    lose_connection_while_idle(fx); // with empty input
    assert_int_equal(kafka_flush(&fx->client, &fx->e), 0);
    lose_connection_while_idle(fx); // before the first record
    assert_int_equal(send_all(fx), 0);
    lose_connection_while_idle(fx); // between two records
    assert_int_equal(send_all(fx), 0);
    lose_connection_while_idle(fx); // after the last record
    assert_int_equal(kafka_flush(&fx->client, &fx->e), 0);

    failpoint_arm("events_count_as_records");
    lose_connection_while_idle(fx);
    assert_int_equal(send_all(fx), LEAT_ECONNECT);
}

int suite_client_slow_broker(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_slow_broker_causes_no_timeout, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_timeout_counts_from_the_last_response, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_timeout_replaces_the_default, set_up, tear_down),
        cmocka_unit_test_setup_teardown(idle_input_causes_no_timeout, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_lost_connection_does_not_start_the_timeout, set_up,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
