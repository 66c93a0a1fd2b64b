// SPDX-License-Identifier: Apache-2.0
//
// Requests through a whole broker, over a real connection: every api in every version, memory that
// runs out, stopping with requests held.
#include "tests/unit/broker/broker_fixture.h"

#include <stdio.h>
#include <unistd.h>

#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/db/db.h"
#include "runtime/broker/api/api_handlers.h"

// What the least a client can ask of an api looks like.
static void *least_request(struct fixture *f, int key)
{
    void *body = empty_request(f, key);

    if (key == 18) {
        ((struct api_versions_request *)body)->client_software_name = BYTES_LIT("test");
        ((struct api_versions_request *)body)->client_software_version = BYTES_LIT("1.0");
    }
    if (key == 0)
        ((struct produce_request *)body)->acks = -1;
    return body;
}

static void every_api_answers_in_every_version(void **state)
{
    // Each advertised version of each api is decoded, answered and can be decoded by a client, even
    // when nothing is asked.
    struct fixture *f = *state;

    when_connected(f);
    for (size_t i = 0; i < api_table.n; i++)
        for (int v = api_table.rows[i].min; v <= api_table.rows[i].max; v++)
            if (call(f, api_table.rows[i].key, v, least_request(f, api_table.rows[i].key)) == NULL)
                fail_msg("api %d version %d closes the connection", api_table.rows[i].key, v);
}

static void what_lies_behind_a_request_is_ignored(void **state)
{
    // As Kafka does, in each version of each api; librdkafka since 2.1 leaves three bytes there.
    struct fixture *f = *state;

    when_connected(f);
    for (size_t i = 0; i < api_table.n; i++)
        for (int v = api_table.rows[i].min; v <= api_table.rows[i].max; v++) {
            struct wire_request q = header(f, api_table.rows[i].key, v);
            struct buf b = BUF_EMPTY;

            encode(&q, least_request(f, api_table.rows[i].key), &b);
            buf_append(&b, "\1\0\xff", 3);
            store_be32(b.p, (uint32_t)b.n - 4);
            send_all(f, &b);
            buf_deinit(&b);
            if (read_response(f, &q) == NULL)
                fail_msg("api %d version %d closes the connection", api_table.rows[i].key, v);
        }
}

static void what_is_advertised_is_served(void **state)
{
    // ApiVersions lists exactly the table; Produce is told from 0 (KAFKA-18659).
    struct fixture *f = *state;
    struct api_versions_request q = {BYTES_LIT("test"), BYTES_LIT("1.0"), BYTES_NULL, -1};
    struct api_versions_response *r;

    when_connected(f);
    r = call(f, WIRE_API_VERSIONS, 4, &q);
    assert_int_equal(r->error_code, 0);
    assert_int_equal(r->api_keys.n, api_table.n);
    assert_int_equal(r->api_keys.items[0].api_key, 0);
    assert_int_equal(r->api_keys.items[0].min_version, 0);
    assert_int_equal(r->api_keys.items[0].max_version, 13);
    for (int v = 5; v < 100; v++) { // what clients of tomorrow ask first
        struct wire_request ahead = header(f, WIRE_API_VERSIONS, 4),
                            back = header(f, WIRE_API_VERSIONS, 0);
        struct buf b = BUF_EMPTY;

        encode(&ahead, &q, &b);
        store_be16(b.p + 6, (uint16_t)v);
        send_all(f, &b);
        buf_deinit(&b);
        back.correlation_id = ahead.correlation_id;
        r = read_response(f, &back);
        assert_non_null(r);
        assert_int_equal(r->error_code, 35);
        assert_int_equal(r->api_keys.items[0].max_version, 4);
    }
    q.client_software_name = BYTES_LIT("-bad");
    r = call(f, WIRE_API_VERSIONS, 4, &q);
    assert_int_equal(r->error_code, 42);
}

static int16_t create_error(struct fixture *f, const char *name)
{
    return create_topic(f, bytes_str(name));
}

static bool topic_exists(struct broker *b, void *name)
{
    return metadata_topic(&b->metadata, *(struct bytes *)name) != NULL;
}

static bool is_internal(struct fixture *f, struct bytes name)
{
    struct metadata_request *q = empty_request(f, WIRE_METADATA);
    struct metadata_response *r;

    q->topics.n = 1;
    q->topics.items = WIRE_NEW(&f->arena, metadata_request_topic, 1);
    q->topics.items[0].name = name;
    q->allow_auto_topic_creation = true;
    assert_non_null(call(f, WIRE_METADATA, 9, q)); // as in Kafka, this only has the topic made
    wait_until(f, topic_exists, &name);
    r = call(f, WIRE_METADATA, 9, q);
    assert_int_equal(r->topics.items[0].error_code, 0);
    return r->topics.items[0].is_internal;
}

static void internal_topics_are_the_servers_own(void **state)
{
    // By their names, as in Kafka: whoever asks for the topic of the groups finds it as the server
    // makes it, and can do nothing with it but read.
    struct fixture *f = *state;
    static const struct bytes name = BYTES_LIT("__consumer_offsets");
    struct create_partitions_request *q = empty_request(f, WIRE_CREATE_PARTITIONS);
    struct create_partitions_response *added;
    struct broker_topic t;
    struct err e;

    f->config.auto_create = true;
    when_restarted(f);
    assert_int_equal(broker_topic_create(f->b, name, 5, NULL, 0, &e), LEAT_EINVAL);
    assert_int_equal(create_error(f, "__consumer.offsets"), 17); // would keep the real one out
    assert_true(is_internal(f, name));
    assert_int_equal(create_error(f, "__consumer_offsets"), 36);
    assert_int_equal(create_error(f, "__transaction_state"), 17);
    assert_int_equal(produce(f, name)->error_code, 17);
    q->topics.n = 1;
    q->topics.items = WIRE_NEW(&f->arena, create_partitions_request_topic, 1);
    q->topics.items[0].name = name;
    q->topics.items[0].count = 50;
    added = call(f, WIRE_CREATE_PARTITIONS, 3, q);
    assert_int_equal(added->results.items[0].error_code, 17);
    assert_int_equal(broker_topic_info(f->b, name, &t, &e), 0);
    assert_int_equal(t.n_partitions, 1);
}

static void a_topic_of_groups_that_a_client_made_is_internal(void **state)
{
    // Versions before this one let a client make it, with a retention that deleted commits.
    struct fixture *f = *state;
    struct db_options o = {.mode = DB_WRITER};
    struct broker_topic t;
    char path[128];
    struct err e;
    struct db *db;

    f->config.auto_create = true;
    when_restarted(f);
    assert_true(is_internal(f, BYTES_LIT("__consumer_offsets")));
    broker_free(f->b);
    snprintf(path, sizeof path, "%s/meta.db", f->dir);
    assert_int_equal(db_open(&db, path, &o, &e), 0);
    assert_int_equal(db_exec(db,
                             "update topics set internal = 0;"
                             "insert into configs select id, 'retention.ms', '1000' from topics",
                             &e),
                     0);
    db_close(db);
    assert_int_equal(broker_open(&f->b, &f->config, &e), 0);
    assert_int_equal(broker_topic_info(f->b, BYTES_LIT("__consumer_offsets"), &t, &e), 0);
    assert_true(t.internal);
    assert_int_equal(t.config.retention_ms, f->config.topic.retention_ms);
    assert_int_equal(t.config.cleanup_policy, CLEANUP_COMPACT);
}

static void produced_records_are_fetched(void **state)
{
    // What was acknowledged can be fetched, with its offset and bytes.
    struct fixture *f = *state;
    struct fetch_response *r;
    struct produce_response_partition *p;

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 36);
    for (int i = 0; i < 3; i++) {
        p = produce(f, BYTES_LIT("t"));
        assert_int_equal(p->error_code, 0);
        assert_int_equal(p->base_offset, i);
    }
    r = call(f, WIRE_FETCH, 12, fetch_request(f, BYTES_LIT("t"), 1));
    assert_int_equal(r->responses.items[0].partitions.items[0].high_watermark, 3);
    assert_int_equal(load_be64(r->responses.items[0].partitions.items[0].records.p), 1);
    r = call(f, WIRE_FETCH, 12, fetch_request(f, BYTES_LIT("t"), 4));
    assert_int_equal(r->responses.items[0].partitions.items[0].error_code, 1);
    r = call(f, WIRE_FETCH, 12, fetch_request(f, BYTES_LIT("none"), 0));
    assert_int_equal(r->responses.items[0].partitions.items[0].error_code, 3);
}

static void fetches_by_topic_id(void **state)
{
    // From version 13 topics are known by id: a wrong one is UNKNOWN_TOPIC_ID, and a session that
    // we never gave is refused.
    struct fixture *f = *state;
    struct broker_topic t;
    struct fetch_request *q;
    struct fetch_response *r;

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(produce(f, BYTES_LIT("t"))->error_code, 0);
    assert_int_equal(broker_topic_info(f->b, BYTES_LIT("t"), &t, NULL), 0);
    for (int v = 13; v <= 17; v++) {
        q = fetch_request(f, bytes_str(""), 0);
        q->replica_state = WIRE_NEW(&f->arena, fetch_request, 1)->replica_state;
        q->topics.items[0].topic_id = t.id;
        r = call(f, WIRE_FETCH, v, q);
        assert_int_equal(r->error_code, 0);
        assert_int_equal(r->responses.items[0].partitions.items[0].error_code, 0);
        assert_true(r->responses.items[0].partitions.items[0].records.n > 61);
        q->topics.items[0].topic_id = uuid_random();
        r = call(f, WIRE_FETCH, v, q);
        assert_int_equal(r->responses.items[0].partitions.items[0].error_code, 100);
        q->session_id = 5;
        q->session_epoch = 1;
        assert_int_equal(((struct fetch_response *)call(f, WIRE_FETCH, v, q))->error_code, 70);
    }
}

static struct delete_records_response_partition *delete_records(struct fixture *f, int64_t offset)
{
    struct delete_records_request *q = empty_request(f, WIRE_DELETE_RECORDS);
    struct delete_records_response *r;

    q->topics.n = 1;
    q->topics.items = WIRE_NEW(&f->arena, delete_records_request_topic, 1);
    q->topics.items[0].name = BYTES_LIT("t");
    q->topics.items[0].partitions.n = 1;
    q->topics.items[0].partitions.items = WIRE_NEW(&f->arena, delete_records_request_partition, 1);
    q->topics.items[0].partitions.items[0].offset = offset;
    r = call(f, WIRE_DELETE_RECORDS, 2, q);
    return &r->topics.items[0].partitions.items[0];
}

static void deleted_records_stay_deleted(void **state)
{
    // DeleteRecords moves the start, -1 to the high watermark, never above it; a restart keeps it.
    struct fixture *f = *state;
    struct fetch_response *r;

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    for (int i = 0; i < 5; i++)
        assert_int_equal(produce(f, BYTES_LIT("t"))->error_code, 0);
    assert_int_equal(delete_records(f, 6)->error_code, 1);
    assert_int_equal(delete_records(f, 3)->low_watermark, 3);
    assert_int_equal(delete_records(f, 2)->low_watermark, 3);
    when_restarted(f);
    r = call(f, WIRE_FETCH, 12, fetch_request(f, BYTES_LIT("t"), 2));
    assert_int_equal(r->responses.items[0].partitions.items[0].error_code, 1);
    assert_int_equal(delete_records(f, -1)->low_watermark, 5);
    assert_int_equal(produce(f, BYTES_LIT("t"))->base_offset, 5);
}

static void a_fetch_waits_for_min_bytes(void **state)
{
    // With too little to give, a fetch answers at max_wait_ms with what there is, and not before.
    struct fixture *f = *state;
    struct fetch_request *q = fetch_request(f, BYTES_LIT("t"), 0);
    struct fetch_response *r;
    int64_t start;

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(produce(f, BYTES_LIT("t"))->error_code, 0);
    q->min_bytes = 100000;
    q->max_wait_ms = 100;
    start = clock_mono_ms(clock_system());
    r = call(f, WIRE_FETCH, 12, q);
    assert_true(clock_mono_ms(clock_system()) - start >= 99);
    assert_true(r->responses.items[0].partitions.items[0].records.n > 0);
    assert_int_equal(r->throttle_time_ms, 0);
    q->min_bytes = 0;
    q->max_wait_ms = INT32_MAX; // longer than the rig waits for an answer
    q->topics.items[0].partitions.items[0].fetch_offset = 1;
    r = call(f, WIRE_FETCH, 12, q);
    assert_int_equal(r->responses.items[0].partitions.items[0].records.n, 0);
}

static void only_the_first_partition_may_exceed_the_limits(void **state)
{
    // The others give what fits: a client may refuse to read an answer larger than it asked for.
    // What is held back counts as enough.
    struct fixture *f = *state;
    struct fetch_request *q = fetch_request(f, BYTES_LIT("t"), 0);
    struct fetch_request_topic *topics = WIRE_NEW(&f->arena, fetch_request_topic, 3);
    struct fetch_response *r;
    int32_t one;

    when_connected(f);
    for (int i = 0; i < 3; i++) {
        topics[i] = q->topics.items[0];
        topics[i].topic = i == 0 ? BYTES_LIT("empty") : i == 1 ? BYTES_LIT("t") : BYTES_LIT("u");
        assert_int_equal(create_topic(f, topics[i].topic), 0);
        if (i > 0)
            assert_int_equal(produce(f, topics[i].topic)->error_code, 0);
    }
    q->topics.n = 3;
    q->topics.items = topics;
    q->max_wait_ms = 10000;
    r = call(f, WIRE_FETCH, 12, q);
    one = (int32_t)r->responses.items[1].partitions.items[0].records.n;
    assert_true(one > 0);
    assert_int_equal(r->responses.items[2].partitions.items[0].records.n, one);
    for (q->max_bytes = 0; q->max_bytes <= 2 * one; q->max_bytes++) {
        r = call(f, WIRE_FETCH, 12, q);
        assert_int_equal(r->responses.items[1].partitions.items[0].records.n, one);
        assert_int_equal(r->responses.items[2].partitions.items[0].records.n,
                         q->max_bytes < 2 * one ? 0 : one);
        assert_int_equal(r->responses.items[2].partitions.items[0].high_watermark, 1);
    }
    topics[1].partitions.items[0].partition_max_bytes = one - 1; // all three have the same item
    r = call(f, WIRE_FETCH, 12, q);
    assert_int_equal(r->responses.items[1].partitions.items[0].records.n, one);
    assert_int_equal(r->responses.items[2].partitions.items[0].records.n, 0);
}

static int32_t fetched_bytes(struct fixture *f, const struct fetch_request *q)
{
    struct fetch_response *r = call(f, WIRE_FETCH, 12, q);

    return (int32_t)r->responses.items[0].partitions.items[0].records.n;
}

// Unsent replies leave no room for two batches of a megabyte.
static bool replies_pile_up(struct broker *b, void *arg)
{
    (void)arg;
    return net_unsent(b->net) + 2000 * 1000 > REPLY_BYTES_MAX;
}

static bool replies_are_gone(struct broker *b, void *arg)
{
    (void)arg;
    return net_unsent(b->net) == 0;
}

static void unread_answers_do_not_fill_the_memory(void **state)
{
    // While a client asks and does not read, the others get one batch at a time.
    struct fixture *f = *state;
    struct fetch_request *q = fetch_request(f, BYTES_LIT("t"), 0);
    char *large = heap_zalloc(1000 * 1000);
    struct wire_request asked;
    int deaf;

    f->config.topic.segment_bytes = 64 * 1024 * 1024; // one read does not go beyond a segment
    when_restarted(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    for (int i = 0; i < 4; i++)
        assert_int_equal(produce_value(f, BYTES_LIT("t"), bytes_of(large, 1000 * 1000))->error_code,
                         0);
    q->max_bytes = q->topics.items[0].partitions.items[0].partition_max_bytes = 3500 * 1000;
    assert_true(fetched_bytes(f, q) > 3000 * 1000);
    for (int i = 0; i < 20; i++) {
        asked = header(f, WIRE_FETCH, 12);
        when_sent(f, &asked, q);
    }
    deaf = f->fd;
    f->fd = -1;
    when_connected(f);
    wait_until(f, replies_pile_up, NULL);
    assert_in_range(fetched_bytes(f, q), 1000 * 1000, 1100 * 1000);
    close(deaf);
    wait_until(f, replies_are_gone, NULL);
    assert_true(fetched_bytes(f, q) > 3000 * 1000);
    heap_free(large);
}

static void a_full_disk_is_waited_out(void **state)
{
    // KAFKA_STORAGE_ERROR while there is no space, reads go on, writes work again without
    // a restart.
    struct fixture *f = *state;
    struct fetch_response *r;

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(produce(f, BYTES_LIT("t"))->error_code, 0);
    atomic_store(&disk_full, true);
    assert_int_equal(produce(f, BYTES_LIT("t"))->error_code, 56);
    r = call(f, WIRE_FETCH, 12, fetch_request(f, BYTES_LIT("t"), 0));
    assert_int_equal(r->responses.items[0].partitions.items[0].high_watermark, 1);
    atomic_store(&disk_full, false);
    assert_int_equal(produce(f, BYTES_LIT("t"))->base_offset, 1);
}

static void a_producer_id_that_cannot_be_stored_is_asked_for_again(void **state)
{
    // COORDINATOR_LOADING is the code after which every client simply asks again.
    struct fixture *f = *state;
    struct init_producer_id_request q = {.producer_id = -1, .producer_epoch = -1};
    const struct init_producer_id_response *res;

    when_connected(f);
    failpoint_arm("db_before_commit=eio");
    res = call(f, WIRE_INIT_PRODUCER_ID, 4, &q);
    failpoint_arm(NULL);
    assert_int_equal(res->error_code, 14);
    assert_int_equal(res->producer_id, -1);
    res = call(f, WIRE_INIT_PRODUCER_ID, 4, &q);
    assert_int_equal(res->error_code, 0);
    assert_true(res->producer_id >= 0);
}

static void a_failed_sync_is_never_acknowledged(void **state)
{
    // D11: what could not be synced is an error to its producer, now and until the restart.
    struct fixture *f = *state;

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(produce(f, BYTES_LIT("t"))->error_code, 0);
    atomic_store(&disk_broken, true);
    assert_int_equal(produce(f, BYTES_LIT("t"))->error_code, 56);
    atomic_store(&disk_broken, false);
    assert_int_equal(produce(f, BYTES_LIT("t"))->error_code, 56);
}

static void memory_may_run_out(void **state)
{
    // Whichever allocation fails, a client gets a right answer or a closed connection, and the next
    // one is served.
    struct fixture *f = *state;
    bool fired = true;

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    for (int64_t n = 0; fired; n++) {
        struct wire_request q = header(f, WIRE_PRODUCE, 11);
        struct produce_response_partition *p;
        struct buf b = BUF_EMPTY;
        struct bytes frame;

        when_connected(f);
        encode(&q, produce_request(f, BYTES_LIT("t")), &b);
        heap_fault_arm(n, false);
        send_all(f, &b);
        frame = receive(f);
        fired = heap_fault_fired();
        heap_fault_arm(-1, false);
        buf_deinit(&b);
        assert_true(fired || !bytes_is_null(frame));
        if (!bytes_is_null(frame))
            (void)decode(f, &q, frame);
        when_connected(f);
        p = produce(f, BYTES_LIT("t"));
        assert_non_null(p);
        assert_int_equal(p->error_code, 0);
    }
}

static bool requests_are_held(struct broker *b, void *count)
{
    int n = 0;

    for (struct link *i = b->sessions.next; i != &b->sessions; i = i->next)
        n += container_of(i, struct session, link)->n_requests;
    return n == *(int *)count;
}

static void stopping_answers_or_drops_what_is_held(void **state)
{
    // A broker stops at once with a long poll, a held join and a queued request behind it, and can
    // be opened again.
    struct fixture *f = *state;
    struct join_group_request *j = empty_request(f, WIRE_JOIN_GROUP);
    struct wire_request q;

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    q = header(f, WIRE_FETCH, 12);
    when_sent(f, &q, fetch_request(f, BYTES_LIT("t"), 0));
    int poll_fd = f->fd;
    f->fd = -1;
    when_connected(f);
    j->group_id = BYTES_LIT("g");
    j->session_timeout_ms = j->rebalance_timeout_ms = 300000;
    j->protocol_type = BYTES_LIT("consumer");
    j->protocols.n = 1;
    j->protocols.items = WIRE_NEW(&f->arena, join_group_request_protocol, 1);
    j->protocols.items[0].name = BYTES_LIT("range");
    j->protocols.items[0].metadata = BYTES_LIT("m");
    struct join_group_response *first = call(f, WIRE_JOIN_GROUP, 3, j);
    assert_int_equal(first->error_code, 0);
    q = header(f, WIRE_JOIN_GROUP, 3);
    when_sent(f, &q, j); // a second member: held until the first comes again
    q = header(f, WIRE_HEARTBEAT, 0);
    when_sent(f, &q, empty_request(f, WIRE_HEARTBEAT));
    struct offset_commit_request *c = commit_request(f, BYTES_LIT("other"), BYTES_LIT("t"), 1);
    q = header(f, WIRE_OFFSET_COMMIT, 8);
    when_sent(f, &q, c); // queued: it must not start while the broker stops
    wait_until(f, requests_are_held, &(int){4});
    broker_free(f->b);
    close(poll_fd);
    assert_int_equal(broker_open(&f->b, &f->config, NULL), 0);
    assert_int_equal(broker_start(f->b, NULL), 0);
}

static void topics_for_the_engine(void **state)
{
    // The face for the rest of the process: topics by name, partitions that are held, deletion that
    // is noticed.
    struct fixture *f = *state;
    struct delete_topics_request *q = empty_request(f, WIRE_DELETE_TOPICS);
    struct delete_topics_response *r;
    struct broker_topic t;
    struct slot *s;

    assert_int_equal(broker_topic_info(f->b, BYTES_LIT("e"), &t, NULL), LEAT_ENOTFOUND);
    assert_int_equal(broker_topic_create(f->b, BYTES_LIT("e"), 2, NULL, 0, NULL), 0);
    assert_int_equal(broker_topic_create(f->b, BYTES_LIT("e"), 2, NULL, 0, NULL), LEAT_EEXISTS);
    assert_int_equal(broker_topic_info(f->b, BYTES_LIT("e"), &t, NULL), 0);
    assert_int_equal(t.n_partitions, 2);
    assert_int_equal(broker_partition(f->b, BYTES_LIT("e"), 2, &s, NULL), LEAT_ENOTFOUND);
    assert_int_equal(broker_partition(f->b, BYTES_LIT("e"), 1, &s, NULL), 0);
    assert_int_equal(partition_end(broker_slot_partition(s)), 0);
    when_connected(f);
    q->topic_names.n = 1;
    q->topic_names.items = arena_alloc(&f->arena, sizeof *q->topic_names.items);
    q->topic_names.items[0] = BYTES_LIT("e");
    r = call(f, WIRE_DELETE_TOPICS, 5, q);
    assert_int_equal(r->responses.items[0].error_code, 0);
    assert_true(broker_slot_deleted(s));
    broker_slot_release(s);
}

// Where the client is told to go, by each api that says so.
static void assert_told(struct fixture *f, const char *host, int port)
{
    struct metadata_response *m = call(f, WIRE_METADATA, 13, empty_request(f, WIRE_METADATA));
    struct describe_cluster_response *d =
        call(f, WIRE_DESCRIBE_CLUSTER, 1, empty_request(f, WIRE_DESCRIBE_CLUSTER));
    struct find_coordinator_request *q = empty_request(f, WIRE_FIND_COORDINATOR);
    struct find_coordinator_response *c;

    q->key = BYTES_LIT("g");
    c = call(f, WIRE_FIND_COORDINATOR, 1, q);
    assert_true(bytes_eq_str(m->brokers.items[0].host, host));
    assert_int_equal(m->brokers.items[0].port, port);
    assert_true(bytes_eq_str(d->brokers.items[0].host, host));
    assert_int_equal(d->brokers.items[0].port, port);
    assert_true(bytes_eq_str(c->host, host));
    assert_int_equal(c->port, port);
}

static void clients_are_told_where_they_came_to(void **state)
{
    // A server on all addresses tells each client the one it reached; a setting has the last word.
    struct fixture *f = *state;

    f->config.listeners.at[0].host = "0.0.0.0";
    when_restarted(f);
    assert_told(f, "127.0.0.1", broker_port(f->b));
    when_connected_to(f, "127.0.0.2");
    assert_told(f, "127.0.0.2", broker_port(f->b));
    if (access("/proc/net/if_inet6", F_OK) == 0) {
        f->config.listeners.at[0].host = "::"; // takes IPv4 as well
        when_restarted(f);
        assert_told(f, "127.0.0.1", broker_port(f->b));
    }
    f->config.listeners.at[0].advertised_host = "broker.example";
    when_restarted(f);
    assert_told(f, "broker.example", broker_port(f->b));
    f->config.listeners.at[0].advertised_port = 29092;
    when_restarted(f);
    assert_told(f, "broker.example", 29092);
}

int request_tests(void)
{
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
        T(every_api_answers_in_every_version),
        T(what_lies_behind_a_request_is_ignored),
        T(what_is_advertised_is_served),
        T(clients_are_told_where_they_came_to),
        T(internal_topics_are_the_servers_own),
        T(a_topic_of_groups_that_a_client_made_is_internal),
        T(produced_records_are_fetched),
        T(fetches_by_topic_id),
        T(deleted_records_stay_deleted),
        T(a_fetch_waits_for_min_bytes),
        T(only_the_first_partition_may_exceed_the_limits),
        T(unread_answers_do_not_fill_the_memory),
        T(a_full_disk_is_waited_out),
        T(a_producer_id_that_cannot_be_stored_is_asked_for_again),
        T(a_failed_sync_is_never_acknowledged),
        T(memory_may_run_out),
        T(stopping_answers_or_drops_what_is_held),
        T(topics_for_the_engine),
#undef T
    };

    return cmocka_run_group_tests_name("requests", tests, NULL, NULL);
}
