// SPDX-License-Identifier: Apache-2.0
//
// Tests committed group offsets: what is stored, when it expires, and how the journal replays it.
#include "tests/unit/broker/broker_fixture.h"

#include <stdio.h>

#include "runtime/broker/core.h"

#define DAY_MS (24 * 3600 * INT64_C(1000))

// How far the test's wall clock is ahead of the system clock.
static _Atomic int64_t ahead_ms;

static int64_t later_wall_ms(struct clock *c)
{
    (void)c;
    return clock_wall_ms(clock_system()) + atomic_load(&ahead_ms);
}

static int64_t same_mono_ns(struct clock *c)
{
    (void)c;
    return clock_mono_ns(clock_system());
}

static struct clock later = {later_wall_ms, same_mono_ns};

static bool group_is_gone(struct broker *b, void *id)
{
    return groups_find(&b->groups, *(struct bytes *)id) == NULL;
}

static bool one_offset_is_left(struct broker *b, void *arg)
{
    (void)arg;
    return b->groups.n_offsets == 1;
}

// Returns the group's offset for the first partition of its only topic.
static int64_t committed(struct fixture *f, struct bytes group)
{
    struct offset_fetch_response_group *g = fetch_offsets(f, group);

    assert_int_equal(g->topics.n, 1);
    return g->topics.items[0].partitions.items[0].committed_offset;
}

static void old_commits_are_discarded_and_offsets_are_kept(void **state)
{
    // However often a group commits, the journal to replay stays small and no current offset is
    // lost.
    struct fixture *f = *state;
    struct offset_fetch_response_group *g;

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(commit(f, BYTES_LIT("other"), BYTES_LIT("t"), 42), 0);
    for (int64_t i = 0; i < 700; i++)
        assert_int_equal(commit(f, BYTES_LIT("g"), BYTES_LIT("t"), i), 0);
    for (int i = 0; i < 2; i++) {
        when_restarted(f);
        g = fetch_offsets(f, BYTES_LIT("g"));
        assert_int_equal(g->topics.n, 1);
        assert_int_equal(g->topics.items[0].partitions.items[0].committed_offset, 699);
        assert_int_equal(g->topics.items[0].partitions.items[0].committed_leader_epoch, 7);
        g = fetch_offsets(f, BYTES_LIT("other"));
        assert_int_equal(g->topics.items[0].partitions.items[0].committed_offset, 42);
    }
}

static void offsets_of_a_deleted_topic_are_forgotten(void **state)
{
    // A recreated topic is a different topic: the group starts from its reset policy.
    struct fixture *f = *state;
    struct delete_topics_request *q = empty_request(f, WIRE_DELETE_TOPICS);

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(create_topic(f, BYTES_LIT("u")), 0);
    assert_int_equal(commit(f, BYTES_LIT("g"), BYTES_LIT("t"), 5), 0);
    assert_int_equal(commit(f, BYTES_LIT("g"), BYTES_LIT("u"), 6), 0);
    assert_int_equal(commit(f, BYTES_LIT("g"), BYTES_LIT("none"), 6), 3);
    q->topic_names.n = 1;
    q->topic_names.items = arena_alloc(&f->arena, sizeof *q->topic_names.items);
    q->topic_names.items[0] = BYTES_LIT("t");
    assert_non_null(call(f, WIRE_DELETE_TOPICS, 5, q));
    assert_int_equal(fetch_offsets(f, BYTES_LIT("g"))->topics.n, 1);
    when_restarted(f);
    assert_int_equal(fetch_offsets(f, BYTES_LIT("g"))->topics.n, 1);
    assert_int_equal(fetch_offsets(f, BYTES_LIT("unknown"))->topics.n, 0);
    assert_int_equal(fetch_offsets(f, BYTES_LIT("unknown"))->error_code, 0);
}

static void any_offset_is_kept(void **state)
{
    // kafkajs resets a group by committing -2 or -1, and expects to read that value back.
    struct fixture *f = *state;
    static const int64_t offsets[] = {7, -1, -2, -5, INT64_MIN, INT64_MAX};

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    for (size_t i = 0; i < ARRAY_LEN(offsets); i++) {
        assert_int_equal(commit(f, BYTES_LIT("g"), BYTES_LIT("t"), offsets[i]), 0);
        assert_int_equal(committed(f, BYTES_LIT("g")), offsets[i]);
        when_restarted(f);
        assert_int_equal(committed(f, BYTES_LIT("g")), offsets[i]);
    }
}

// Advances the clock and restarts the broker, which runs offset expiry immediately.
static void when_days_later(struct fixture *f, int days)
{
    f->config.clock = &later;
    atomic_store(&ahead_ms, atomic_load(&ahead_ms) + days * DAY_MS);
    when_restarted(f);
}

static bool group_is_listed(struct fixture *f, struct bytes group)
{
    struct list_groups_response *r =
        call(f, WIRE_LIST_GROUPS, 4, empty_request(f, WIRE_LIST_GROUPS));

    for (int32_t i = 0; i < r->groups.n; i++)
        if (bytes_eq(r->groups.items[i].group_id, group))
            return true;
    return false;
}

static void assert_gone(struct fixture *f, struct bytes group)
{
    wait_until(f, group_is_gone, &group);
    assert_false(group_is_listed(f, group));
    assert_int_equal(fetch_offsets(f, group)->topics.n, 0);
}

static void unused_offsets_expire(void **state)
{
    // A group and its offsets expire seven days after the last commit, or later if so configured. A
    // restart does not reset that period. Old clients may request a different retention time.
    struct fixture *f = *state;

    atomic_store(&ahead_ms, 0);
    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(commit(f, BYTES_LIT("old"), BYTES_LIT("t"), 1), 0);
    assert_int_equal(commit_for(f, BYTES_LIT("brief"), BYTES_LIT("t"), 1, DAY_MS), 0);
    assert_int_equal(commit_for(f, BYTES_LIT("long"), BYTES_LIT("t"), 1, 30 * DAY_MS), 0);
    when_days_later(f, 4);
    assert_int_equal(commit(f, BYTES_LIT("new"), BYTES_LIT("t"), 2), 0);
    assert_gone(f, BYTES_LIT("brief"));
    assert_int_equal(committed(f, BYTES_LIT("old")), 1);
    when_days_later(f, 4);
    assert_gone(f, BYTES_LIT("old"));
    assert_int_equal(committed(f, BYTES_LIT("new")), 2);
    assert_int_equal(committed(f, BYTES_LIT("long")), 1);
    f->config.offsets_retention_ms = -1;
    when_days_later(f, 50);
    assert_gone(f, BYTES_LIT("long"));
    assert_int_equal(committed(f, BYTES_LIT("new")), 2);
    when_restarted(f);
    assert_false(group_is_listed(f, BYTES_LIT("old")));
}

static bool run_expiry(struct broker *b, void *arg)
{
    (void)arg;
    groups_expire(&b->groups);
    return true;
}

static void offsets_outlive_a_jump_of_the_clock(void **state)
{
    struct fixture *f = *state;
    struct broker_storage storage;

    atomic_store(&ahead_ms, 0);
    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    when_days_later(f, 0);
    assert_int_equal(commit(f, BYTES_LIT("g"), BYTES_LIT("t"), 1), 0);
    atomic_store(&ahead_ms, 365 * DAY_MS);
    wait_until(f, run_expiry, NULL);
    assert_int_equal(committed(f, BYTES_LIT("g")), 1);
    broker_storage(f->b, &storage);
    assert_true(storage.clock.ahead_ms > 364 * DAY_MS);
}

// Checks that the offset of group "g" expires a week from now. The group must have just become
// empty, and its offset must be 1.
static void expect_kept_for_a_week_from_now(struct fixture *f)
{
    assert_int_equal(commit_for(f, BYTES_LIT("brief"), BYTES_LIT("t"), 1, DAY_MS), 0);
    when_days_later(f, 6);
    assert_gone(f, BYTES_LIT("brief")); // proves that expiry has run
    assert_int_equal(committed(f, BYTES_LIT("g")), 1);
    when_days_later(f, 2);
    assert_gone(f, BYTES_LIT("g"));
}

static void offsets_of_active_groups_are_kept(void **state)
{
    // A group with members keeps its offsets regardless of age, except for topics that no member
    // subscribes to any more. The retention period starts when the group becomes empty.
    struct fixture *f = *state;
    struct join_group_request *j = empty_request(f, WIRE_JOIN_GROUP);
    struct join_group_response *joined;
    struct sync_group_request *s = empty_request(f, WIRE_SYNC_GROUP);
    struct leave_group_request *l = empty_request(f, WIRE_LEAVE_GROUP);

    atomic_store(&ahead_ms, 0);
    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(create_topic(f, BYTES_LIT("u")), 0);
    assert_int_equal(commit(f, BYTES_LIT("g"), BYTES_LIT("t"), 1), 0);
    assert_int_equal(commit(f, BYTES_LIT("g"), BYTES_LIT("u"), 2), 0);
    j->group_id = s->group_id = l->group_id = BYTES_LIT("g");
    j->session_timeout_ms = j->rebalance_timeout_ms = 60000;
    j->protocol_type = BYTES_LIT("consumer");
    j->protocols.n = 1;
    j->protocols.items = WIRE_NEW(&f->arena, join_group_request_protocol, 1);
    j->protocols.items[0].name = BYTES_LIT("range");
    j->protocols.items[0].metadata = BYTES_LIT("\0\1\0\0\0\1\0\1t\0\0\0\0");
    joined = call(f, WIRE_JOIN_GROUP, 3, j);
    s->member_id = joined->member_id;
    s->generation_id = joined->generation_id;
    assert_int_equal(((struct sync_group_response *)call(f, WIRE_SYNC_GROUP, 2, s))->error_code, 0);
    when_days_later(f, 8);
    wait_until(f, one_offset_is_left, NULL);
    assert_int_equal(committed(f, BYTES_LIT("g")), 1);
    l->member_id = joined->member_id;
    assert_int_equal(((struct leave_group_response *)call(f, WIRE_LEAVE_GROUP, 2, l))->error_code,
                     0);
    expect_kept_for_a_week_from_now(f);
}

static void when_consumer_beats(struct fixture *f, int32_t epoch)
{
    struct consumer_group_heartbeat_request *q = empty_request(f, WIRE_CONSUMER_GROUP_HEARTBEAT);
    struct consumer_group_heartbeat_response *r;

    q->group_id = q->member_id = BYTES_LIT("g");
    q->member_epoch = epoch;
    q->rebalance_timeout_ms = 60000;
    q->subscribed_topic_regex = BYTES_LIT("t");
    q->topic_partitions.n = 0;
    r = call(f, WIRE_CONSUMER_GROUP_HEARTBEAT, 1, q);
    assert_int_equal(r->error_code, 0);
}

static void offsets_expire_alike_with_the_consumer_protocol(void **state)
{
    struct fixture *f = *state;

    f->config.consumer_session_ms = INT32_MAX;
    when_days_later(f, 0);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(create_topic(f, BYTES_LIT("unread")), 0);
    assert_int_equal(commit(f, BYTES_LIT("g"), BYTES_LIT("t"), 1), 0);
    assert_int_equal(commit(f, BYTES_LIT("g"), BYTES_LIT("unread"), 2), 0);
    when_consumer_beats(f, 0);
    when_days_later(f, 8);
    wait_until(f, one_offset_is_left, NULL);
    when_consumer_beats(f, -1);
    expect_kept_for_a_week_from_now(f);
}

static void append_to_journal(struct fixture *f, int32_t partition, struct journal_batch *b)
{
    struct append_result result;
    struct batch_header h;
    struct bytes batch;
    struct slot *s;

    assert_int_equal(batch_builder_finish(&b->builder, CODEC_NONE, &batch, NULL), 0);
    assert_int_equal(batch_read(batch, &h, NULL), 0);
    assert_int_equal(broker_partition(f->b, BYTES_LIT("__consumer_offsets"), partition, &s, NULL),
                     0);
    assert_int_equal(partition_append(broker_slot_partition(s), (uint8_t *)(uintptr_t)batch.p, &h,
                                      &result, NULL),
                     0);
    broker_slot_release(s);
    journal_batch_deinit(b);
}

static void offsets_from_before_expiry_support_age_from_startup(void **state)
{
    struct fixture *f = *state;
    struct committed c = {.topic = BYTES_LIT("t"),
                          .offset = 7,
                          .metadata = BYTES_LIT(""),
                          .expire_ms = -1,
                          .commit_ms = clock_wall_ms(f->config.clock)};
    struct journal_batch b;

    atomic_store(&ahead_ms, 0);
    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(commit(f, BYTES_LIT("witness"), BYTES_LIT("t"), 1), 0);
    journal_batch_init(&b, c.commit_ms);
    group_records_add_offset(&b, BYTES_LIT("resting"), &c);
    append_to_journal(f, 0, &b);
    when_days_later(f, 30);
    assert_gone(f, BYTES_LIT("witness"));
    assert_int_equal(committed(f, BYTES_LIT("resting")), 7);
}

static void offsets_of_a_deleted_topic_are_removed_at_startup(void **state)
{
    // A crash can come between the deletion of a topic and the removal of its offsets.
    struct fixture *f = *state;
    struct committed c = {.topic = BYTES_LIT("gone"),
                          .metadata = BYTES_LIT(""),
                          .expire_ms = -1,
                          .commit_ms = clock_wall_ms(f->config.clock)};
    struct journal_batch b;

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(create_topic(f, BYTES_LIT("again")), 0);
    assert_int_equal(commit(f, BYTES_LIT("g"), BYTES_LIT("t"), 5), 0);
    journal_batch_init(&b, c.commit_ms);
    group_records_add_offset(&b, BYTES_LIT("g"), &c);
    c.topic = BYTES_LIT("again");
    c.topic_id = uuid_random();
    group_records_add_offset(&b, BYTES_LIT("g"), &c);
    append_to_journal(f, 0, &b);
    when_restarted(f);
    assert_int_equal(committed(f, BYTES_LIT("g")), 5);
    // This commit is written after the startup has cleaned up the deleted topic's offsets.
    assert_int_equal(commit(f, BYTES_LIT("g"), BYTES_LIT("t"), 6), 0);
    assert_int_equal(create_topic(f, BYTES_LIT("gone")), 0);
    when_restarted(f);
    assert_int_equal(committed(f, BYTES_LIT("g")), 6);
}

// Returns the number of journal records that would be replayed at startup.
static int64_t journal_records(struct fixture *f)
{
    const struct journal *j = &f->b->groups.journal;
    int64_t n = 0;

    for (int32_t i = 0; i < j->n_partitions; i++)
        n += partition_end(j->slots[i]->partition) - partition_start(j->slots[i]->partition);
    return n;
}

static void client_records_in_the_offsets_topic_are_ignored(void **state)
{
    // Earlier releases let clients write arbitrary records to __consumer_offsets. The broker skips
    // and removes such records at startup.
    struct fixture *f = *state;
    static const struct {
        struct bytes key, value;
    } rubbish[] = {
        {{0}, BYTES_LIT("x")},
        {BYTES_LIT("x"), BYTES_LIT("x")},
        {BYTES_LIT("\0\1\0\1g\0"), BYTES_LIT("\0\3")},
        {BYTES_LIT("\0\1\0\1g\0\1t\0\0\0\0"), BYTES_LIT("\0\3\0\0")},
        {BYTES_LIT("\0\2\0\1g"), BYTES_LIT("\0\143")},
        {BYTES_LIT("order 17"), BYTES_NULL},
    };
    struct journal_batch b;

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(commit(f, BYTES_LIT("g"), BYTES_LIT("t"), 3), 0);
    journal_batch_init(&b, 0);
    for (size_t i = 0; i < ARRAY_LEN(rubbish); i++)
        batch_builder_add(&b.builder, 0, rubbish[i].key, rubbish[i].value, NULL, 0);
    append_to_journal(f, 0, &b);
    for (int i = 0; i < 2; i++) {
        when_restarted(f);
        assert_int_equal(journal_records(f), 2); // only the group's record and its offset remain
        assert_int_equal(committed(f, BYTES_LIT("g")), 3);
    }
}

static void groups_are_found_where_they_were_written(void **state)
{
    // Earlier releases hashed groups to other partitions of __consumer_offsets. Records there stay
    // valid until the group is next written, and are soon moved to the correct partition.
    struct fixture *f = *state;
    struct committed c = {.topic = BYTES_LIT("t"),
                          .metadata = BYTES_LIT(""),
                          .partition = 0,
                          .offset = 0,
                          .leader_epoch = -1,
                          .commit_ms = 0,
                          .expire_ms = -1};
    static const struct bytes groups[] = {BYTES_LIT("a"), BYTES_LIT("b"), BYTES_LIT("c"),
                                          BYTES_LIT("d"), BYTES_LIT("e"), BYTES_LIT("f")};
    struct journal_batch b;

    f->config.offsets_partitions = 4;
    when_restarted(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    for (size_t i = 0; i < ARRAY_LEN(groups); i += 2)
        assert_int_equal(commit(f, groups[i], BYTES_LIT("t"), 100 + (int64_t)i), 0);
    for (size_t i = 0; i < ARRAY_LEN(groups); i++) {
        int32_t home = journal_partition(&f->b->groups.journal, groups[i]);
        c.offset = (int64_t)i;
        c.commit_ms = clock_wall_ms(clock_system());
        journal_batch_init(&b, 0);
        group_records_add_offset(&b, groups[i], &c);
        append_to_journal(f, (home + 1 + (int32_t)i % 3) % 4, &b);
    }
    for (int round = 0; round < 3; round++) {
        when_restarted(f);
        assert_int_equal(journal_records(f), 2 * ARRAY_LEN(groups));
        for (size_t i = 0; i < ARRAY_LEN(groups); i++)
            assert_int_equal(committed(f, groups[i]), i % 2 == 0 ? 100 + i : i);
    }
}

static void groups_map_to_the_same_partition_as_in_kafka(void **state)
{
    // The expected partitions are those of Kafka's Utils.abs(group.hashCode()) % 50.
    static const struct {
        const char *group;
        int32_t partition;
    } known[] = {{"", 0},           {"g", 3},
                 {"inventory", 10}, {"polygenelubricants", 0},
                 {"grüße", 23},     {"\xf0\x9f\x98\x80", 49}};
    struct journal j = {.n_partitions = 50};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(known); i++)
        assert_int_equal(journal_partition(&j, bytes_str(known[i].group)), known[i].partition);
}

static void the_server_starts_with_more_groups_than_the_limit(void **state)
{
    struct fixture *f = *state;
    struct journal_batch b;
    char name[16];

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(commit(f, BYTES_LIT("g"), BYTES_LIT("t"), 3), 0);
    for (int i = 0; i < 12000; i++) {
        struct committed c = {.topic = BYTES_LIT("t"),
                              .metadata = BYTES_LIT(""),
                              .partition = 0,
                              .offset = i,
                              .leader_epoch = -1,
                              .commit_ms = clock_wall_ms(clock_system()),
                              .expire_ms = -1};

        if (i % 1000 == 0)
            journal_batch_init(&b, 0);
        snprintf(name, sizeof name, "run-%d", i);
        group_records_add_offset(&b, bytes_str(name), &c);
        if (i % 1000 == 999)
            append_to_journal(f, 0, &b);
    }
    when_restarted(f);
    assert_int_equal(committed(f, BYTES_LIT("run-11999")), 11999);
    assert_int_equal(commit(f, BYTES_LIT("one more"), BYTES_LIT("t"), 3), 0);
}

int offset_tests(void)
{
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
        T(old_commits_are_discarded_and_offsets_are_kept),
        T(offsets_of_a_deleted_topic_are_forgotten),
        T(any_offset_is_kept),
        T(unused_offsets_expire),
        T(offsets_outlive_a_jump_of_the_clock),
        T(offsets_from_before_expiry_support_age_from_startup),
        T(offsets_of_active_groups_are_kept),
        T(offsets_of_a_deleted_topic_are_removed_at_startup),
        T(offsets_expire_alike_with_the_consumer_protocol),
        T(client_records_in_the_offsets_topic_are_ignored),
        T(groups_are_found_where_they_were_written),
        T(groups_map_to_the_same_partition_as_in_kafka),
        T(the_server_starts_with_more_groups_than_the_limit),
#undef T
    };

    return cmocka_run_group_tests_name("offsets", tests, NULL, NULL);
}
