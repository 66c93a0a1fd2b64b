// SPDX-License-Identifier: Apache-2.0
//
// Tests the frozen formats of a cluster's state logs: the leader's description, and a seed's mark.
#include "runtime/server/failover/job_state_topic.h"
#include "runtime/server/failover/log_description.h"
#include "tests/support/unit.h"

#define SEEDED_ID "3f1c9a52-7be0-4d11-9c3a-5e0173656564"

static const char sample[] =
    "{\"hosted\":true,\"id\":\"" SEEDED_ID "\",\"partitions\":6,\"start\":7,\"end\":4711}";

static void a_description_keeps_its_text(void **unused)
{
    struct log_description d;
    struct buf again = BUF_EMPTY;

    (void)unused;
    assert_int_equal(log_description_read(bytes_str(sample), &d, NULL), 0);
    assert_true(d.is_hosted && d.exists);
    assert_int_equal(d.n_partitions, 6);
    assert_int_equal(d.bounds.start, 7);
    assert_int_equal(d.bounds.end, 4711);
    log_description_write(&d, &again);
    assert_string_equal(buf_cstr(&again), sample);
    buf_deinit(&again);

    assert_int_equal(log_description_read(BYTES_LIT("{\"hosted\":false,\"new\":1}"), &d, NULL), 0);
    assert_false(d.is_hosted || d.exists);
}

static void a_malformed_description_is_refused(void **unused)
{
    static const char *const texts[] = {"[]", "{\"id\":\"x\"}",
                                        ("{\"id\":\"" SEEDED_ID "\",\"start\":2,\"end\":1}"),
                                        ("{\"id\":\"" SEEDED_ID "\",\"start\":-1}")};
    struct log_description d;

    (void)unused;
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        assert_int_equal(log_description_read(bytes_str(texts[i]), &d, NULL), LEAT_EIO);
    }
    for (size_t n = 0; n < sizeof sample - 1; n++) {
        assert_int_equal(log_description_read(bytes_of(sample, n), &d, NULL), LEAT_EIO);
    }
}

static void the_last_bytes_of_a_topic_id_mark_a_seed(void **unused)
{
    struct uuid id;

    (void)unused;
    assert_int_equal(uuid_parse(BYTES_LIT(SEEDED_ID), &id), 0);
    assert_true(job_state_topic_is_seeded(id));
    id.b[sizeof id.b - 1]++;
    assert_false(job_state_topic_is_seeded(id));
}

int suite_server_state_logs(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_description_keeps_its_text),
        cmocka_unit_test(a_malformed_description_is_refused),
        cmocka_unit_test(the_last_bytes_of_a_topic_id_mark_a_seed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
