// SPDX-License-Identifier: Apache-2.0
//
// Tests the transaction coordinator in a complete broker: timeouts, restarts, compaction and
// deleted topics.
#include "tests/unit/broker/broker_fixture.h"

#include <stdio.h>
#include <unistd.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/broker/core.h"
#include "runtime/wire/errors.h"

#define T BYTES_LIT("t")
#define G BYTES_LIT("g")
#define MINUTE_MS (60 * INT64_C(1000))

struct client {
    struct fixture *f;
    struct bytes id;
    struct txn_producer producer;
};

// The system's wall and monotonic clocks, both advanced by ahead_ms.
struct shifted_clock {
    struct clock clock;
    _Atomic int64_t ahead_ms;
};

static int64_t shifted_wall_ms(struct clock *c)
{
    return clock_wall_ms(clock_system()) + container_of(c, struct shifted_clock, clock)->ahead_ms;
}

static int64_t shifted_mono_ns(struct clock *c)
{
    return clock_mono_ns(clock_system()) +
           container_of(c, struct shifted_clock, clock)->ahead_ms * 1000000;
}

static int setup(void **state)
{
    rig_setup(state);
    when_connected(*state);
    return create_topic(*state, T);
}

static void when_freed(struct fixture *f)
{
    broker_free(f->b);
    f->b = NULL;
}

// --- requests ---
static struct client begin(struct fixture *f, struct bytes id)
{
    struct init_producer_id_request q = {id, f->config.transaction_max_timeout_ms, -1, -1};
    struct init_producer_id_response *r = call(f, WIRE_INIT_PRODUCER_ID, 4, &q);

    assert_int_equal(r->error_code, KAFKA_OK);
    return (struct client){f, id, {r->producer_id, r->producer_epoch}};
}

// Adds the topic's partition to the transaction, listing it `n` times in one request.
static void add_partition(const struct client *c, int32_t n)
{
    struct add_partitions_to_txn_request_topic topic = {
        .name = T, .partitions = {n, arena_zalloc(&c->f->arena, (size_t)n * sizeof(int32_t))}};
    struct add_partitions_to_txn_request q = {.v3_and_below_transactional_id = c->id,
                                              .v3_and_below_producer_id = c->producer.id,
                                              .v3_and_below_producer_epoch = c->producer.epoch,
                                              .v3_and_below_topics = {1, &topic}};
    struct add_partitions_to_txn_response *r = call(c->f, WIRE_ADD_PARTITIONS_TO_TXN, 3, &q);

    assert_int_equal(
        r->results_by_topic_v3_and_below.items->results_by_partition.items->partition_error_code,
        KAFKA_OK);
}

static int16_t try_offset(const struct client *c, struct bytes group, int64_t offset)
{
    struct txn_offset_commit_request_partition partition = {.committed_offset = offset};
    struct txn_offset_commit_request_topic topic = {.name = T, .partitions = {1, &partition}};
    struct txn_offset_commit_request q = {.transactional_id = c->id,
                                          .group_id = group,
                                          .producer_id = c->producer.id,
                                          .producer_epoch = c->producer.epoch,
                                          .generation_id_or_member_epoch = -1,
                                          .member_id = BYTES_LIT(""),
                                          .topics = {1, &topic}};
    struct txn_offset_commit_response *r = call(c->f, WIRE_TXN_OFFSET_COMMIT, 5, &q);

    return r->topics.items->partitions.items->error_code;
}

static void add_offset(const struct client *c, struct bytes group, int64_t offset)
{
    assert_int_equal(try_offset(c, group, offset), KAFKA_OK);
}

static void end(struct client *c, bool commits)
{
    struct end_txn_request q = {c->id, c->producer.id, c->producer.epoch, commits};
    struct end_txn_response *r = call(c->f, WIRE_END_TXN, 5, &q);

    assert_int_equal(r->error_code, KAFKA_OK);
    c->producer = (struct txn_producer){r->producer_id, r->producer_epoch};
}

static int64_t offset_of(struct fixture *f, struct bytes group)
{
    struct offset_fetch_response_group *g = fetch_offsets(f, group);

    return g->topics.n > 0 ? g->topics.items->partitions.items->committed_offset : -1;
}

// --- the tests ---
static bool is_forgotten(struct broker *b, void *client)
{
    txns_tick(&b->txns);
    return txns_find(&b->txns, ((struct client *)client)->id) == NULL;
}

static void unused_ids_are_forgotten(void **state)
{
    static struct shifted_clock clock = {{shifted_wall_ms, shifted_mono_ns}, 0};
    struct fixture *f = *state;

    f->config.clock = &clock.clock;
    f->config.transactional_id_expiration_ms = 100 * MINUTE_MS;
    f->config.transaction_max_timeout_ms = 1000 * MINUTE_MS;
    when_restarted(f);
    struct client idle = begin(f, BYTES_LIT("idle")), open = begin(f, BYTES_LIT("open")),
                  used = begin(f, BYTES_LIT("used"));
    add_offset(&open, G, 1);
    clock.ahead_ms += 60 * MINUTE_MS;
    when_restarted(f);
    end(&used, false);
    clock.ahead_ms += 60 * MINUTE_MS;
    wait_until(f, is_forgotten, &idle);
    when_restarted(f);
    assert_int_equal(try_offset(&idle, G, 2), KAFKA_INVALID_PRODUCER_ID_MAPPING);
    assert_int_not_equal(begin(f, idle.id).producer.id, idle.producer.id);
    end(&used, false);
    end(&open, true);
    assert_int_equal(offset_of(f, G), 1);
}

static bool run_forgetting(struct broker *b, void *arg)
{
    (void)arg;
    b->txns.forgot_ms = INT64_MIN / 2;
    txns_tick(&b->txns);
    return true;
}

static void ids_outlive_a_jump_of_the_clock(void **state)
{
    static struct shifted_clock clock = {{shifted_wall_ms, shifted_mono_ns}, 0};
    struct fixture *f = *state;
    struct broker_storage storage;

    clock.clock.mono_ns = clock_system()->mono_ns;
    f->config.clock = &clock.clock;
    when_restarted(f);
    struct client idle = begin(f, BYTES_LIT("idle"));
    clock.ahead_ms = INT64_C(365) * 24 * 60 * MINUTE_MS;
    wait_until(f, run_forgetting, NULL);
    broker_storage(f->b, &storage);
    assert_true((storage.clock.held & (1U << HELD_TRANSACTIONAL_IDS)) != 0);
    assert_int_equal(begin(f, idle.id).producer.id, idle.producer.id);
}

static bool all_end_without_a_tick(struct broker *b, void *arg)
{
    (void)arg;
    timer_arm(b->housekeeping, 60 * MINUTE_MS);
    return list_empty(&b->txns.open);
}

static void markers_are_written_at_startup(void **state)
{
    struct fixture *f = *state;

    when_freed(f);
    failpoint_arm("before_marker=enospc");
    when_restarted(f);
    struct client c = begin(f, BYTES_LIT("p"));
    add_offset(&c, G, 7);
    end(&c, true);
    assert_int_equal(offset_of(f, G), -1);
    when_freed(f);
    failpoint_arm(NULL);
    when_restarted(f);
    wait_until(f, all_end_without_a_tick, NULL);
    assert_int_equal(offset_of(f, G), 7);
}

static void a_marker_waits_for_unavailable_files(void **state)
{
    // The partition's directory is a link to an unmounted disk, which is not a deleted topic.
    struct fixture *f = *state;
    struct client c = begin(f, BYTES_LIT("p"));

    assert_int_equal(produce(f, T)->error_code, KAFKA_OK);
    add_partition(&c, 1);
    broker_stop(f->b);
    char *dir = slot_dir(&f->b->slots, metadata_topic(&f->b->metadata, T)->id, 0);
    const char *away = arena_printf(&f->arena, "%s/away", f->dir);
    const char *mounted = arena_printf(&f->arena, "%s/mounted", f->dir);
    when_freed(f);
    assert_true(rename(dir, away) == 0 && symlink(mounted, dir) == 0);
    heap_free(dir);
    when_restarted(f);
    end(&c, true);
    when_freed(f);
    assert_int_equal(rename(away, mounted), 0);
    when_restarted(f);
    begin(f, c.id); // InitProducerId returns only after the old transaction's markers are written
    assert_int_equal(produce(f, T)->base_offset, 2);
}

// Compacts a stopped broker's journal until no tombstone or obsolete marker remains.
static void compact(struct fixture *f, const char *topic)
{
    struct clean_request q = {.key_bytes_max = CLEANER_KEY_BYTES_MAX};
    struct clean_result r;
    struct slot *s;
    int64_t removed = 0;

    assert_int_equal(broker_partition(f->b, bytes_str(topic), 0, &s, NULL), 0);
    do {
        assert_int_equal(partition_clean(s->partition, &q, &r, NULL), 0);
        removed += r.removed_records;
    } while (r.cleaned);
    slot_unref(s);
    assert_true(removed > 0);
}

static void when_compacted_and_restarted(struct fixture *f)
{
    broker_stop(f->b);
    compact(f, "__transaction_state");
    compact(f, JOURNAL_TOPIC);
    when_restarted(f);
}

static void compacted_journals_replay_to_the_same_state(void **state)
{
    struct fixture *f = *state;
    struct bytes plain = BYTES_LIT("plain"), crossed = BYTES_LIT("crossed");
    struct client fenced = begin(f, BYTES_LIT("p")), p = begin(f, fenced.id),
                  q = begin(f, BYTES_LIT("q"));

    for (int64_t offset = 1; offset <= 3; offset++) {
        add_offset(&p, G, offset);
        end(&p, offset < 3);
    }
    add_offset(&p, plain, 10);
    assert_int_equal(commit(f, plain, T, 11), KAFKA_OK);
    add_offset(&p, crossed, 20);
    add_offset(&q, crossed, 21);
    end(&q, true);
    end(&p, true);
    when_compacted_and_restarted(f);
    assert_int_equal(try_offset(&fenced, G, 0), KAFKA_INVALID_PRODUCER_EPOCH);

    add_offset(&p, G, 4); // this transaction stays open during the next compaction
    broker_stop(f->b);
    compact(f, "__transaction_state");
    when_restarted(f);
    assert_int_equal(offset_of(f, G), 2);
    end(&p, true);
    add_offset(&q, G, 5);
    end(&q, false);
    when_compacted_and_restarted(f);
    assert_int_equal(offset_of(f, G), 4);
    assert_int_equal(offset_of(f, plain), 11);
    assert_int_equal(offset_of(f, crossed), 21);
}

static void an_offset_does_not_apply_to_a_recreated_topic(void **state)
{
    // Deleting a topic writes a record that cancels the topic's uncommitted group offset. The test
    // fills the disk so that this record is lost, as it could be in a crash.
    struct fixture *f = *state;
    struct client c = begin(f, BYTES_LIT("p"));
    struct bytes name = T;
    struct delete_topics_request q = {.topic_names = {1, &name}, .timeout_ms = 120000};

    add_offset(&c, G, 7);
    disk_full = true;
    assert_non_null(call(f, WIRE_DELETE_TOPICS, 5, &q));
    disk_full = false;
    assert_int_equal(create_topic(f, T), KAFKA_OK);
    end(&c, true);
    assert_int_equal(offset_of(f, G), -1);

    add_offset(&c, G, 1); // the cleanup of the stale offset at startup must keep this new one
    when_restarted(f);
    end(&c, true);
    assert_int_equal(offset_of(f, G), 1);
}

static void pending_offsets_are_bounded(void **state)
{
    struct fixture *f = *state;
    struct client c = begin(f, BYTES_LIT("p"));
    int n = 0;

    while (n < 50 &&
           try_offset(&c, bytes_str(arena_printf(&f->arena, "%30000d", n)), 1) == KAFKA_OK)
        n++;
    assert_int_equal(try_offset(&c, G, 1), KAFKA_COORDINATOR_NOT_AVAILABLE);
    end(&c, false);
    add_offset(&c, G, 1);
}

static void duplicate_partitions_use_no_memory(void **state)
{
    struct fixture *f = *state;
    struct client c = begin(f, BYTES_LIT("p"));

    add_partition(&c, 1000);
    broker_stop(f->b);
    assert_in_range(txns_find(&f->b->txns, c.id)->arena.used, 1, 100);
}

static void the_cleaner_survives_a_canceled_request_to_the_loop(void **state)
{
    // A leader change stops the cleaner's thread, which cancels its pending call to the event loop.
    struct fixture *f = *state;
    const struct position *list;
    size_t n;

    broker_stop(f->b);
    for (int i = 0; i < 2; i++)
        assert_int_equal(
            positions_of(&f->b->keeper.compaction.positions, uuid_random(), 0, &list, &n, NULL),
            LEAT_ECANCELED);
    loop_turn(f->b->loop);
}

int suite_broker_txns(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
        TEST(unused_ids_are_forgotten),
        TEST(ids_outlive_a_jump_of_the_clock),
        TEST(markers_are_written_at_startup),
        TEST(a_marker_waits_for_unavailable_files),
        TEST(compacted_journals_replay_to_the_same_state),
        TEST(an_offset_does_not_apply_to_a_recreated_topic),
        TEST(pending_offsets_are_bounded),
        TEST(duplicate_partitions_use_no_memory),
        TEST(the_cleaner_survives_a_canceled_request_to_the_loop),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
