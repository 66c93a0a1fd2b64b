// SPDX-License-Identifier: Apache-2.0
//
// Tests of admin requests, on a handle without brokers. tests/e2e covers the responses.
#include "runtime/client/kafka/admin_request.h"
#include "tests/support/unit.h"

// A request fails as a whole, whether the wait or librdkafka's own timeout ends first.
static void test_timeouts(void **state)
{
    const rd_kafka_ConfigEntry_t **entries;
    struct rdk rdk = {0};
    char text[128];

    (void)state;
    assert_int_equal(rdk_load(&rdk, NULL), 0);
    rd_kafka_t *rk = rdk.rd_kafka_new(RD_KAFKA_PRODUCER, NULL, text, sizeof text);
    for (int own = 0; own < 2; own++) {
        struct admin_request r = admin_request_begin(&rdk, rk, own ? 30000 : 1);

        rdk.rd_kafka_AdminOptions_set_request_timeout(r.options, own ? 1 : 200, text, sizeof text);
        assert_int_equal(admin_request_settings(&r, "t", &entries), 0);
        assert_int_equal(r.code, RD_KAFKA_RESP_ERR__TIMED_OUT);
        assert_false(r.answered);
        assert_non_null(r.why);
        assert_true(!own || r.response != NULL);
        admin_request_end(&r);
    }
    rdk.rd_kafka_destroy(rk);
}

int suite_client_admin_request(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_timeouts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
