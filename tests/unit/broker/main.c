// SPDX-License-Identifier: Apache-2.0
#include "tests/unit/broker/broker_tests.h"

int suite_broker(void)
{
    int failed = 0;

    failed += assignor_tests();
    failed += config_tests();
    failed += consumer_group_tests();
    failed += fetch_session_tests();
    failed += fetch_tests();
    failed += group_tests();
    failed += limit_tests();
    failed += metadata_tests();
    failed += offset_tests();
    failed += quota_tests();
    failed += request_tests();
    failed += slot_tests();
    return failed;
}
