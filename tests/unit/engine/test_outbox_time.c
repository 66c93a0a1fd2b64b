// SPDX-License-Identifier: Apache-2.0
//
// The time of an outbox row that was read while the server's clock was fast.
#include "runtime/engine/input/input.h"
#include "tests/support/unit.h"

#define NOW INT64_C(1700000000000)

enum { HOUR_MS = 3600 * 1000 };

// Returns the event time of a record with this timestamp, or the class of its error.
static int64_t time_of(const struct plan_source *plan, int64_t timestamp)
{
    struct arena arena = {0};
    struct input_source source = {.plan = plan};
    struct batch_record record = {.value = BYTES_LIT("{}"), .timestamp = timestamp};
    struct input_raw raw = {.record = &record, .now = NOW, .near = INT64_MIN, .arena = &arena};
    struct event ev;
    int rc = input_decode(&source, &raw, &ev, &(struct err){0});

    arena_deinit(&arena);
    return rc != 0 ? rc : ev.time;
}

static void only_a_time_that_this_server_has_given_is_corrected(void **state)
{
    struct plan_source plan = {.format = FORMAT_JSON, .ahead_ms = HOUR_MS};

    (void)state;
    assert_int_equal(time_of(&plan, NOW + HOUR_MS + 1), LEAT_EAHEAD);
    plan.outbox.table = "outbox";
    assert_int_equal(time_of(&plan, NOW + HOUR_MS), NOW + HOUR_MS);
    assert_int_equal(time_of(&plan, NOW + HOUR_MS + 1), NOW);
    plan.postgres.address = "postgresql:///app";
    assert_int_equal(time_of(&plan, NOW + HOUR_MS + 1), LEAT_EAHEAD);
}

int suite_engine_outbox_time(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_time_that_this_server_has_given_is_corrected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
