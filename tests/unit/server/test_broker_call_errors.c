// SPDX-License-Identifier: Apache-2.0
//
// Tests how the HTTP API reports the errors that only a cluster's broker returns.
#include "runtime/api/broker_call.h"
#include "runtime/wire/errors.h"
#include "tests/support/unit.h"

static void errors_of_a_cluster_are_not_blamed_on_the_request(void **unused)
{
    struct err e;

    (void)unused;
    assert_int_equal(broker_call_error(KAFKA_NOT_ENOUGH_REPLICAS, BYTES_NULL, &e), LEAT_EBUSY);
    assert_int_equal(broker_call_error(KAFKA_COORDINATOR_LOADING, BYTES_NULL, &e), LEAT_EBUSY);
    // Only this code tells the caller that the records may be stored.
    assert_int_equal(broker_call_error(KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND, BYTES_NULL, &e),
                     LEAT_EIO);
}

int suite_server_broker_errors(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(errors_of_a_cluster_are_not_blamed_on_the_request),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
