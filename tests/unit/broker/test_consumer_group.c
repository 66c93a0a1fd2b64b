// SPDX-License-Identifier: Apache-2.0
//
// Tests the timeouts and limits of a consumer group, with a fake clock. See tests/fault/sim for
// randomized schedules, and tests/interop/clients/kip848_raw_requests.py for request sequences.
#include "tests/unit/broker/broker_tests.h"

#include "runtime/base/heap.h"
#include "runtime/broker/groups/consumer_group.h"
#include "runtime/wire/wire.h"

enum { SESSION_MS = 1000, REBALANCE_MS = 1500, MEMBERS_MAX = 30 };

struct fixture {
    struct consumer_group *g;
    struct topic_list topics;
    struct arena arena;
    struct consumer_env w;
};

static int setup(void **state)
{
    struct fixture *f = *state = heap_zalloc(sizeof *f);

    f->g = consumer_group_new();
    arena_init(&f->arena);
    topic_list_init(&f->topics, 1, 2);
    topic_list_add(&f->topics, BYTES_LIT("t"), (struct uuid){{1}}, 4);
    topic_list_add(&f->topics, BYTES_LIT("vast"), (struct uuid){{2}}, CONSUMER_PARTITIONS_MAX - 3);
    f->w = (struct consumer_env){.topics = &f->topics,
                                 .session_ms = SESSION_MS,
                                 .heartbeat_ms = 100,
                                 .members_max = MEMBERS_MAX,
                                 .arena = &f->arena};
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    consumer_group_free(f->g);
    topic_list_deinit(&f->topics);
    arena_deinit(&f->arena);
    heap_free(f);
    return 0;
}

static struct consumer_heartbeat beat(const char *id, int32_t epoch)
{
    struct consumer_heartbeat h = {0};

    wire_defaults(&wire_consumer_group_heartbeat_request, &h.q);
    h.q.member_id = bytes_str(id);
    h.q.member_epoch = epoch;
    return h;
}

static struct consumer_heartbeat join(const char *id, const char *pattern)
{
    struct consumer_heartbeat h = beat(id, EPOCH_JOIN);

    h.q.rebalance_timeout_ms = REBALANCE_MS;
    h.q.subscribed_topic_regex = bytes_str(pattern);
    h.q.topic_partitions.n = 0;
    return h;
}

static int16_t when(struct fixture *f, int64_t now, struct consumer_heartbeat h)
{
    struct consumer_group_heartbeat_response out = {0};

    f->w.now = now;
    if (consumer_group_deadline(f->g) <= now)
        consumer_step_tick(f->g, now);
    consumer_step_heartbeat(f->g, &h, &f->w, &out);
    return out.error_code;
}

static size_t n_assigned(struct fixture *f, const char *id)
{
    return consumer_find(f->g, bytes_str(id))->assigned.n;
}

// Sets up member a with all partitions, and member b waiting for two of them.
static void given_two_members(struct fixture *f)
{
    assert_int_equal(when(f, 0, join("a", "t")), 0);
    assert_int_equal(when(f, 0, join("b", "t")), 0);
}

static void expect_a_removed_at(struct fixture *f, int64_t at)
{
    assert_int_equal(when(f, at - 1, beat("b", 2)), 0);
    assert_int_equal(n_assigned(f, "b"), 0);
    assert_int_equal(when(f, at, beat("b", 2)), 0);
    assert_int_equal(n_assigned(f, "b"), 4);
    assert_int_equal(when(f, at, beat("a", 1)), KAFKA_UNKNOWN_MEMBER_ID);
}

static void a_silent_member_is_removed_after_its_session(void **state)
{
    given_two_members(*state);
    expect_a_removed_at(*state, SESSION_MS);
}

static void a_member_that_never_revokes_is_removed_in_spite_of_its_heartbeats(void **state)
{
    given_two_members(*state);
    for (int64_t now = 100; now <= REBALANCE_MS; now += 100) {
        assert_int_equal(when(*state, now, beat("a", 1)), 0);
        assert_int_equal(when(*state, now, beat("b", 2)), 0);
    }
    expect_a_removed_at(*state, 100 + REBALANCE_MS);
}

static void an_absent_member_keeps_its_partitions_for_one_session(void **state)
{
    given_two_members(*state);
    assert_int_equal(when(*state, 500, beat("a", EPOCH_AWAY)), 0);
    assert_int_equal(when(*state, 900, beat("a", 1)), KAFKA_FENCED_MEMBER_EPOCH);
    assert_int_equal(when(*state, 900, beat("b", 2)), 0);
    expect_a_removed_at(*state, 500 + SESSION_MS);
}

static void members_and_patterns_are_limited(void **state)
{
    struct fixture *f = *state;

    for (int i = 0; i < MEMBERS_MAX; i++) {
        const char *name = arena_printf(&f->arena, "m%d", i);

        assert_int_equal(when(f, 0, join(name, name)),
                         i < CONSUMER_PATTERNS_MAX ? 0 : KAFKA_GROUP_MAX_SIZE_REACHED);
        if (i >= CONSUMER_PATTERNS_MAX)
            assert_int_equal(when(f, 0, join(name, "m0")), 0);
    }
    assert_int_equal(when(f, 0, join("late", "m0")), KAFKA_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(when(f, 0, beat("m1", EPOCH_LEAVE)), 0);
    assert_int_equal(when(f, 0, join("late", "t")), 0);
}

static void subscriptions_are_limited_together(void **state)
{
    struct fixture *f = *state;
    size_t n = GROUP_BYTES_MAX / 2;
    struct bytes name = bytes_of(arena_zalloc(&f->arena, n), n);
    struct consumer_heartbeat h = join("a", NULL);

    h.q.subscribed_topic_names.n = 1;
    h.q.subscribed_topic_names.items = &name;
    assert_int_equal(when(f, 0, h), 0);
    assert_int_equal(when(f, 0, h), 0);
    h.q.member_id = BYTES_LIT("b");
    assert_int_equal(when(f, 0, h), KAFKA_GROUP_MAX_SIZE_REACHED);
}

static void a_topic_beyond_the_limit_of_partitions_is_left_out_and_reported(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(when(f, 0, join("a", ".*")), 0);
    assert_int_equal(n_assigned(f, "a"), 4);
    assert_true(f->g->too_large);
}

int consumer_group_tests(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_silent_member_is_removed_after_its_session),
        TEST(a_member_that_never_revokes_is_removed_in_spite_of_its_heartbeats),
        TEST(an_absent_member_keeps_its_partitions_for_one_session),
        TEST(members_and_patterns_are_limited),
        TEST(subscriptions_are_limited_together),
        TEST(a_topic_beyond_the_limit_of_partitions_is_left_out_and_reported),
    };

    return cmocka_run_group_tests_name("consumer group", tests, NULL, NULL);
}
