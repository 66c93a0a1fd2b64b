// SPDX-License-Identifier: Apache-2.0
//
// Tests the limits in docs/reference/limits.md: what a client sees when it reaches one, and that
// other clients are still served.
#include "tests/unit/broker/broker_fixture.h"

#include <unistd.h>

#include "runtime/log/producers.h"

#define TOPIC BYTES_LIT("t")

// Opens another connection, and returns the previous one's descriptor.
static int when_another_connects(struct fixture *f)
{
    int before = dup(f->fd);

    when_connected(f);
    return before;
}

static bool is_served(struct fixture *f)
{
    return call(f, WIRE_API_VERSIONS, 0, empty_request(f, WIRE_API_VERSIONS)) != NULL;
}

static bool nobody_is_connected(struct broker *b, void *arg)
{
    (void)arg;
    return net_count(b->net) == 0;
}

static void a_new_connection_limit_applies_immediately(void **state)
{
    static const char *const names[] = {"max.connections", "max.connections.per.ip"};
    struct fixture *f = *state;
    struct alter_configs_request *q = empty_request(f, WIRE_ALTER_CONFIGS);
    struct alter_configs_request_config config = {.value = BYTES_LIT("1")};

    q->resources.n = 1;
    q->resources.items = &(struct alter_configs_request_resource){
        .resource_type = RESOURCE_BROKER, .resource_name = BYTES_LIT(""), .configs = {1, &config}};
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        when_connected(f);
        config.name = bytes_str(names[i]);
        assert_non_null(call(f, WIRE_ALTER_CONFIGS, 2, q));
        int first = when_another_connects(f);
        assert_false(is_served(f));
        close(first);
        wait_until(f, nobody_is_connected, NULL);
    }
}

static struct session *first_session(struct broker *b)
{
    return container_of(b->sessions.next, struct session, link);
}

static bool requests_are_held(struct broker *b, void *unsent)
{
    *(size_t *)unsent = net_unsent(b->net);
    return conn_is_held(first_session(b)->conn) && first_session(b)->n_requests > 0;
}

static void fetches_wait_while_their_client_reads_no_responses(void **state)
{
    enum { RECORD_BYTES = 1000 * 1000, FETCHES = 60 };
    struct fixture *f = *state;
    struct wire_request asked = header(f, WIRE_FETCH, 12);
    struct buf all = BUF_EMPTY;
    size_t unsent;

    when_connected(f);
    assert_int_equal(create_topic(f, TOPIC), 0);
    produce_value(f, TOPIC, bytes_of(arena_zalloc(&f->arena, RECORD_BYTES), RECORD_BYTES));
    for (int i = 0; i < FETCHES; i++)
        encode(&asked, fetch_request(f, TOPIC, 0), &all);
    send_all(f, &all);
    buf_deinit(&all);
    wait_until(f, requests_are_held, &unsent);
    assert_true(unsent < REPLY_BYTES_MAX + 2 * RECORD_BYTES);
    for (int i = 0; i < FETCHES; i++) {
        assert_true(receive(f).n > RECORD_BYTES);
        arena_reset(&f->arena);
    }
}

static bool decoded_requests_pause_their_connection(struct broker *b, void *arg)
{
    (void)arg;
    return first_session(b)->paused && net_inflight(b->net) > SESSION_BYTES_MAX;
}

static void a_request_is_charged_its_decoded_size(void **state)
{
    enum { TOPICS = SESSION_BYTES_MAX / sizeof(struct fetch_request_topic) };
    struct fixture *f = *state;
    struct wire_request asked = header(f, WIRE_FETCH, 12);
    struct fetch_request *q = fetch_request(f, TOPIC, 0);

    when_connected(f);
    assert_int_equal(create_topic(f, TOPIC), 0);
    q->max_wait_ms = INT32_MAX;
    when_sent(f, &asked, q);
    q->topics.n = TOPICS; // an empty topic entry is 3 bytes encoded, but far larger decoded
    q->topics.items = WIRE_NEW(&f->arena, fetch_request_topic, TOPICS);
    when_sent(f, &asked, q);
    wait_until(f, decoded_requests_pause_their_connection, NULL);
    int paused = when_another_connects(f);
    assert_true(is_served(f));
    close(paused);
}

static void an_unlimited_fetch_gets_a_bounded_response(void **state)
{
    enum { RECORD_BYTES = 100 * 1000, PARTITIONS = 1000 };
    struct fixture *f = *state;
    struct wire_request asked = header(f, WIRE_FETCH, 12);
    struct fetch_request *q = fetch_request(f, TOPIC, 0);

    when_connected(f);
    assert_int_equal(create_topic(f, TOPIC), 0);
    produce_value(f, TOPIC, bytes_of(arena_zalloc(&f->arena, RECORD_BYTES), RECORD_BYTES));
    q->max_bytes = q->min_bytes = q->max_wait_ms = INT32_MAX;
    q->topics.items->partitions.n = PARTITIONS;
    q->topics.items->partitions.items = WIRE_NEW(&f->arena, fetch_request_partition, PARTITIONS);
    for (int i = 0; i < PARTITIONS; i++)
        q->topics.items->partitions.items[i].partition_max_bytes = INT32_MAX;
    when_sent(f, &asked, q);
    assert_in_range(receive(f).n, REPLY_BYTES_MAX - RECORD_BYTES, REPLY_BYTES_MAX + RECORD_BYTES);
}

// Writes topics into meta.db in one transaction, while the broker is closed.
static void given_topics(struct fixture *f, int n, int n_partitions)
{
    struct db_options o = {.mode = DB_WRITER};
    struct db *db;
    char *sql = arena_printf(&f->arena,
                             "WITH k(i) AS (SELECT 1 UNION SELECT i + 1 FROM k WHERE i < %d) "
                             "INSERT INTO topics(id, name, n_partitions, internal, deleted) "
                             "SELECT randomblob(16), 'many' || i, %d, 0, 0 FROM k",
                             n, n_partitions);

    broker_free(f->b);
    f->b = NULL;
    assert_int_equal(db_open(&db, arena_printf(&f->arena, "%s/meta.db", f->dir), &o, NULL), 0);
    assert_int_equal(db_exec(db, sql, NULL), 0);
    db_close(db);
    when_restarted(f);
}

static void the_topic_limit_exempts_the_offsets_topic(void **state)
{
    struct fixture *f = *state;

    given_topics(f, TOPICS_MAX - 1, 1);
    assert_int_equal(create_topic(f, TOPIC), 0);
    assert_int_equal(create_topic(f, BYTES_LIT("more")), 44);
    assert_int_equal(commit(f, BYTES_LIT("g"), TOPIC, 0), 0);
}

static void the_total_partition_count_is_limited(void **state)
{
    struct fixture *f = *state;
    struct create_partitions_request_topic more = {.name = BYTES_LIT("many1"), .count = 1001};
    struct create_partitions_request q = {.topics = {1, &more}};

    given_topics(f, PARTITIONS_MAX / 1000, 1000);
    assert_int_equal(create_topic(f, TOPIC), 44);
    struct create_partitions_response *r = call(f, WIRE_CREATE_PARTITIONS, 3, &q);
    assert_int_equal(r->results.items[0].error_code, 44);
}

static void auto_created_topics_are_limited(void **state)
{
    struct fixture *f = *state;
    struct metadata_request *q = empty_request(f, WIRE_METADATA);

    f->config.auto_create = true;
    broker_free(f->b);
    assert_int_equal(broker_open(&f->b, &f->config, NULL), 0);
    f->b->n_auto_topics = TOPICS_AUTO_MAX - 1;
    assert_int_equal(broker_start(f->b, NULL), 0);
    when_connected(f);
    q->topics.n = 1;
    q->allow_auto_topic_creation = true;
    for (size_t i = 0; i < 2; i++) {
        q->topics.items = &(struct metadata_request_topic){.name = bytes_of("tt", i + 1)};
        struct metadata_response *r = call(f, WIRE_METADATA, 9, q);
        assert_int_equal(r->topics.items[0].error_code, i == 0 ? 0 : 44);
    }
}

static void the_group_limit_does_not_affect_existing_groups(void **state)
{
    struct fixture *f = *state;

    f->config.groups_max = 1;
    when_restarted(f);
    assert_int_equal(create_topic(f, TOPIC), 0);
    assert_int_equal(commit(f, BYTES_LIT("first"), TOPIC, 0), 0);
    assert_int_equal(commit(f, BYTES_LIT("second"), TOPIC, 0), 15);
    assert_int_equal(commit(f, BYTES_LIT("first"), TOPIC, 1), 0);
}

static void the_producer_limit_exempts_known_producers_and_jobs(void **state)
{
    struct batch_header h = {.n_records = 1};
    struct producer_batch original;
    struct producers all;

    (void)state;
    producers_init(&all);
    for (; h.producer_id < PRODUCERS_PER_PARTITION_MAX; h.producer_id++)
        producers_note(&all, &h, h.producer_id, 0);
    assert_int_equal(producers_check(&all, &h, &original, NULL), LEAT_ELIMIT);
    h.producer_id = PRODUCER_ID_RESERVED;
    assert_int_equal(producers_check(&all, &h, &original, NULL), PRODUCER_APPEND);
    h.producer_id = h.base_sequence = 1;
    assert_int_equal(producers_check(&all, &h, &original, NULL), PRODUCER_APPEND);
    producers_deinit(&all);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

int limit_tests(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_new_connection_limit_applies_immediately),
        TEST(fetches_wait_while_their_client_reads_no_responses),
        TEST(a_request_is_charged_its_decoded_size),
        TEST(an_unlimited_fetch_gets_a_bounded_response),
        TEST(the_topic_limit_exempts_the_offsets_topic),
        TEST(the_total_partition_count_is_limited),
        TEST(auto_created_topics_are_limited),
        TEST(the_group_limit_does_not_affect_existing_groups),
        cmocka_unit_test(the_producer_limit_exempts_known_producers_and_jobs),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
