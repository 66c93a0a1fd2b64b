// SPDX-License-Identifier: Apache-2.0
//
// Tests the roles of a broker in a cluster. The broker is node 1 of three. The test stands in for
// Raft, which commits every proposal at once, and for replication, by moving the high watermarks.
#include <poll.h>
#include <semaphore.h>
#include <stdio.h>

#include "runtime/base/failpoint.h"
#include "runtime/broker/api/api_handlers.h"
#include "runtime/broker/broker_role.h"
#include "runtime/broker/metadata/metadata_log.h"
#include "runtime/broker/reserved_topics.h"
#include "runtime/log/partition_replication.h"
#include "tests/unit/broker/broker_fixture.h"

#define T BYTES_LIT("t")
#define G BYTES_LIT("g")

enum { SELF = 1, OTHER = 2, N_NODES = 3, OTHER_PORT = 1002, LONG_MS = 600000 };

static struct {
    struct metadata_log log;
    struct broker *broker;
    pthread_mutex_t lock; // guards `index`
    int64_t index;
    int32_t epoch;
    sem_t reached;
    pthread_t replicator;
    atomic_bool replicates, ends;
    struct buf *_Atomic missed; // a committed entry, which arrives before the next proposal
} cluster = {.lock = PTHREAD_MUTEX_INITIALIZER};

// --- the stand-in for the cluster ---

static int64_t deliver(struct bytes entry)
{
    pthread_mutex_lock(&cluster.lock);
    int64_t index = ++cluster.index;

    metadata_log_deliver(cluster.broker, index, entry);
    pthread_mutex_unlock(&cluster.lock);
    return index;
}

static void propose(struct metadata_log *log, const struct metadata_proposal *p)
{
    struct buf *missed = atomic_exchange(&cluster.missed, NULL);

    (void)log;
    if (missed != NULL)
        (void)deliver(buf_bytes(missed));
    (void)deliver(p->entry);
}

static void applied(struct metadata_log *log, int64_t index, const struct cluster_state *state)
{
    (void)log;
    (void)index;
    (void)state;
}

static bool has_applied(struct broker *b, void *index)
{
    return metadata_log_applied(b) >= *(int64_t *)index;
}

static void when_committed(struct fixture *f, const struct cluster_command *c)
{
    struct buf entry = BUF_EMPTY;

    metadata_entry_encode_cluster(c, &entry);
    int64_t index = deliver(buf_bytes(&entry));

    buf_deinit(&entry);
    wait_until(f, has_applied, &index);
}

static struct node_identity identity(int32_t number)
{
    return (struct node_identity){number, {{(uint8_t)number}}};
}

// Commits an in-sync set of the first `n` nodes.
static void when_in_sync(struct fixture *f, int32_t leader, int32_t n)
{
    struct cluster_command c = {
        .kind = CLUSTER_IN_SYNC,
        .in_sync = {.epoch = cluster.epoch, .leader = leader, .n_members = n}};

    for (int32_t i = 0; i < n; i++)
        c.in_sync.members[i] = identity(i + 1);
    when_committed(f, &c);
}

static void move_high_watermarks(void)
{
    struct slots *slots = &cluster.broker->slots;

    pthread_mutex_lock(&slots->lock);
    for (struct link *l = slots->open.next; l != &slots->open; l = l->next)
        partition_move_hw(container_of(l, struct slot, link)->partition, INT64_MAX);
    pthread_mutex_unlock(&slots->lock);
}

static void *replicate(void *arg)
{
    while (!cluster.ends) {
        pthread_mutex_lock(&cluster.lock);
        if (cluster.replicates)
            move_high_watermarks();
        pthread_mutex_unlock(&cluster.lock);
        (void)poll(NULL, 0, 1);
    }
    return arg;
}

static void set_replicating(bool replicates)
{
    pthread_mutex_lock(&cluster.lock);
    cluster.replicates = replicates;
    pthread_mutex_unlock(&cluster.lock);
}

static void on_reached(void *arg, struct broker_role role, int rc, const struct err *e)
{
    (void)arg;
    (void)role;
    (void)e;
    ASSERT(rc == 0);
    sem_post(&cluster.reached);
}

static bool set_hold(struct broker *b, void *until_ms)
{
    b->role.hold_until_ms = *(int64_t *)until_ms;
    return true;
}

// Changes the role within the epoch. No request is held afterwards.
static void when_role(struct fixture *f, enum broker_role_kind kind, int32_t leader)
{
    broker_request_role(f->b, (struct broker_role){kind, cluster.epoch, leader, SELF}, on_reached,
                        NULL);
    sem_wait(&cluster.reached);
    wait_until(f, set_hold, &(int64_t){0});
}

// Begins a new epoch, in which `leader` announces itself unless it is NO_LEADER.
static void when_elected(struct fixture *f, enum broker_role_kind kind, int32_t leader)
{
    cluster.epoch++;
    when_role(f, kind, leader);
    if (leader != NO_LEADER)
        when_in_sync(f, leader, N_NODES);
}

static int setup(void **state)
{
    (void)rig_setup(state);
    struct fixture *f = *state;

    broker_free(f->b);
    f->config.replicated = true;
    f->config.offsets_partitions = 1;
    assert_int_equal(broker_open(&f->b, &f->config, NULL), 0);
    cluster.log = (struct metadata_log){.propose = propose, .applied = applied};
    cluster.broker = f->b;
    cluster.index = cluster.epoch = 0;
    cluster.replicates = true;
    cluster.ends = false;
    sem_init(&cluster.reached, 0, 0);
    metadata_log_attach(f->b, &cluster.log);
    assert_int_equal(broker_start(f->b, NULL), 0);
    assert_int_equal(pthread_create(&cluster.replicator, NULL, replicate, NULL), 0);
    for (int32_t i = 1; i <= N_NODES; i++) {
        struct cluster_command c = {
            .kind = CLUSTER_NODE,
            .node = {identity(i), .starts = 1, .kafka = {{"node", 1000 + i}}, .level = 1}};

        (void)snprintf(c.node.rack, sizeof c.node.rack, "rack%d", i);
        when_committed(f, &c);
    }
    when_elected(f, BROKER_SERVING, SELF);
    when_connected(f);
    assert_int_equal(create_topic(f, T), KAFKA_OK);
    assert_int_equal(produce(f, T)->error_code, KAFKA_OK);
    return 0;
}

static int teardown(void **state)
{
    failpoint_arm(NULL);
    cluster.ends = true;
    pthread_join(cluster.replicator, NULL);
    sem_destroy(&cluster.reached);
    return rig_teardown(state);
}

// --- requests ---

static struct metadata_response *metadata(struct fixture *f)
{
    struct metadata_request *q = empty_request(f, WIRE_METADATA);

    q->topics.n = 1;
    q->topics.items = WIRE_NEW(&f->arena, metadata_request_topic, 1);
    q->topics.items->name = T;
    return call(f, WIRE_METADATA, 12, q);
}

static struct fetch_response_partition *fetch(struct fixture *f, int64_t offset, const char *rack,
                                              int32_t epoch)
{
    struct fetch_request *q = fetch_request(f, T, offset);

    q->rack_id = bytes_str(rack);
    q->topics.items->partitions.items->current_leader_epoch = epoch;
    struct fetch_response *r = call(f, WIRE_FETCH, 12, q);

    return r->responses.items->partitions.items;
}

static int16_t list_latest(struct fixture *f, int version)
{
    struct list_offsets_request *q = empty_request(f, WIRE_LIST_OFFSETS);

    q->topics.n = 1;
    q->topics.items = WIRE_NEW(&f->arena, list_offsets_request_topic, 1);
    q->topics.items->name = T;
    q->topics.items->partitions.n = 1;
    q->topics.items->partitions.items = WIRE_NEW(&f->arena, list_offsets_request_partition, 1);
    q->topics.items->partitions.items->timestamp = -1;
    struct list_offsets_response *r = call(f, WIRE_LIST_OFFSETS, version, q);

    return r->topics.items->partitions.items->error_code;
}

static struct find_coordinator_response *find_coordinator(struct fixture *f)
{
    struct find_coordinator_request *q = empty_request(f, WIRE_FIND_COORDINATOR);

    q->key = G;
    return call(f, WIRE_FIND_COORDINATOR, 3, q);
}

static int16_t list_groups(struct fixture *f)
{
    struct list_groups_response *r =
        call(f, WIRE_LIST_GROUPS, 4, empty_request(f, WIRE_LIST_GROUPS));

    return r->error_code;
}

static int16_t init_producer(struct fixture *f, struct bytes transactional_id)
{
    struct init_producer_id_request *q = empty_request(f, WIRE_INIT_PRODUCER_ID);

    q->transactional_id = transactional_id;
    q->transaction_timeout_ms = LONG_MS;
    struct init_producer_id_response *r = call(f, WIRE_INIT_PRODUCER_ID, 4, q);

    return r->error_code;
}

static struct create_topics_response_topic *create(struct fixture *f,
                                                   struct create_topics_request_topic topic)
{
    struct create_topics_request *q = empty_request(f, WIRE_CREATE_TOPICS);

    q->topics.n = 1;
    q->topics.items = &topic;
    struct create_topics_response *r = call(f, WIRE_CREATE_TOPICS, 7, q);

    return r->topics.items;
}

static int16_t create_with(struct fixture *f, const char *name, const char *setting,
                           const char *value)
{
    struct create_topics_request_config config = {bytes_str(setting), bytes_str(value)};

    return create(f, (struct create_topics_request_topic){bytes_str(name), 1, -1,
                                                          .configs = {1, &config}})
        ->error_code;
}

static struct produce_request *sequenced(struct fixture *f, int64_t producer, int32_t sequence)
{
    struct produce_request *q = produce_request(f, T);
    struct batch_builder b;
    struct bytes batch;

    batch_builder_init(&b);
    batch_builder_producer(&b, producer, 0, sequence);
    batch_builder_add(&b, clock_wall_ms(clock_system()), BYTES_NULL, T, NULL, 0);
    assert_int_equal(batch_builder_finish(&b, CODEC_NONE, &batch, NULL), 0);
    q->topic_data.items->partition_data.items->records = arena_copy(&f->arena, batch);
    batch_builder_deinit(&b);
    return q;
}

static struct produce_response_partition *first_partition(struct produce_response *r)
{
    return r->responses.items->partition_responses.items;
}

static bool has_unreplicated(struct broker *b, void *topic)
{
    struct slot *s;

    if (slot_try_get(&b->slots, bytes_str(topic), 0, &s, NULL) < 0)
        return false;
    bool has = partition_flushed(s->partition) > partition_hw(s->partition);

    slot_unref(s);
    return has;
}

// Sends a request whose records reach this node's disk, and no other.
static struct wire_request when_unreplicated(struct fixture *f, int key, int version, void *body,
                                             const char *topic)
{
    struct wire_request q = header(f, key, version);
    char name[TOPIC_NAME_MAX];

    (void)snprintf(name, sizeof name, "%s", topic);
    set_replicating(false);
    when_sent(f, &q, body);
    wait_until(f, has_unreplicated, name);
    return q;
}

// --- tests ---

static void each_role_responds_as_its_row_says(void **state)
{
    static const struct {
        enum broker_role_kind kind;
        int32_t leader;
        int16_t metadata, produce, fetch, latest, old_latest, find, coordinator, list, change;
    } rows[] = {
        {BROKER_FOLLOWING, NO_LEADER, 5, 6, 6, 6, 6, 15, 16, 15, 41},
        {BROKER_FOLLOWING, OTHER, 0, 6, 6, 6, 6, 0, 16, 0, 0},
        {BROKER_LEADING, SELF, 0, 19, 0, 78, 5, 0, 14, 14, 0},
        {BROKER_SERVING, SELF, 0, 0, 0, 0, 0, 0, 0, 0, 0},
    };
    struct fixture *f = *state;

    assert_int_equal(init_producer(f, BYTES_NULL), KAFKA_OK);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        when_elected(f, rows[i].kind, rows[i].leader);
        const struct metadata_response *m = metadata(f);
        const struct metadata_response_partition *p = m->topics.items->partitions.items;

        assert_int_equal(m->brokers.n, N_NODES);
        assert_int_equal(m->controller_id, rows[i].leader);
        assert_int_equal(p->error_code, rows[i].metadata);
        assert_int_equal(p->leader_id, rows[i].leader);
        assert_true(rows[i].leader == NO_LEADER || p->leader_epoch == cluster.epoch);
        assert_true(p->replica_nodes.n == N_NODES && p->isr_nodes.n == N_NODES);
        assert_int_equal(produce(f, T)->error_code, rows[i].produce);
        assert_int_equal(fetch(f, 0, "", -1)->error_code, rows[i].fetch);
        assert_int_equal(list_latest(f, 5), rows[i].latest);
        assert_int_equal(list_latest(f, 4), rows[i].old_latest);
        assert_int_equal(find_coordinator(f)->error_code, rows[i].find);
        assert_int_equal(find_coordinator(f)->node_id, rows[i].leader);
        assert_int_equal(commit(f, G, T, 1), rows[i].coordinator);
        assert_int_equal(init_producer(f, G), rows[i].coordinator);
        assert_int_equal(init_producer(f, BYTES_NULL), KAFKA_OK);
        assert_int_equal(list_groups(f), rows[i].list);
        assert_int_equal(create_topic(f, bytes_str(arena_printf(&f->arena, "u%zu", i))),
                         rows[i].change);
        assert_int_equal(broker_serving_epoch(f->b),
                         rows[i].kind == BROKER_SERVING ? cluster.epoch : -1);
    }
    assert_int_equal(fetch(f, 0, "", cluster.epoch - 1)->error_code, KAFKA_FENCED_LEADER_EPOCH);
    assert_int_equal(fetch(f, 0, "", cluster.epoch + 1)->error_code, KAFKA_UNKNOWN_LEADER_EPOCH);
}

static void every_version_of_every_api_gets_a_response(void **state)
{
    static const int32_t leaders[] = {NO_LEADER, OTHER, SELF};
    struct fixture *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(leaders); i++) {
        when_elected(f, leaders[i] == SELF ? BROKER_LEADING : BROKER_FOLLOWING, leaders[i]);
        for (const struct api *a = api_table.rows; a < api_table.rows + api_table.n; a++)
            for (int version = a->min; version <= a->max; version++) {
                void *q = a->key == WIRE_PRODUCE ? produce_request(f, T) : empty_request(f, a->key);

                when_connected(f);
                assert_non_null(call(f, a->key, version, q));
            }
    }
}

static void clients_are_sent_to_the_leader_and_not_to_missing_nodes(void **state)
{
    struct fixture *f = *state;

    when_elected(f, BROKER_FOLLOWING, OTHER);
    when_in_sync(f, OTHER, 2);
    const struct metadata_response *m = metadata(f);
    const struct metadata_response_partition *p = m->topics.items->partitions.items;
    struct produce_response *r = call(f, WIRE_PRODUCE, 11, produce_request(f, T));

    assert_int_equal(m->brokers.n, 2);
    assert_int_equal(m->brokers.items[0].port, OTHER_PORT);
    assert_true(bytes_eq_str(m->brokers.items[0].rack, "rack2"));
    assert_int_equal(m->brokers.items[1].port, broker_port(f->b));
    assert_true(p->replica_nodes.n == N_NODES && p->replica_nodes.items[0] == OTHER);
    assert_true(p->isr_nodes.n == 2 && p->offline_replicas.n == 1);
    assert_int_equal(find_coordinator(f)->port, OTHER_PORT);
    assert_int_equal(first_partition(r)->current_leader.leader_id, OTHER);
    assert_int_equal(first_partition(r)->current_leader.leader_epoch, cluster.epoch);
    assert_int_equal(r->node_endpoints.items->port, OTHER_PORT);
}

// Returns the response to a Produce that waits while another leader's records pass its offset.
static int16_t produce_across_an_election(struct fixture *f)
{
    struct wire_request q = when_unreplicated(f, WIRE_PRODUCE, 11, produce_request(f, T), "t");

    when_elected(f, BROKER_FOLLOWING, OTHER);
    set_replicating(true);
    return first_partition(read_response(f, &q))->error_code;
}

static void a_deposed_leader_acknowledges_nothing(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(produce_across_an_election(f), KAFKA_NOT_LEADER);
    when_elected(f, BROKER_SERVING, SELF);
    assert_int_equal(produce(f, T)->error_code, KAFKA_OK);
    failpoint_arm("deposed_leader_acks");
    assert_int_equal(produce_across_an_election(f), KAFKA_OK);
}

static void only_acks_all_waits_for_the_high_watermark(void **state)
{
    struct fixture *f = *state;
    struct produce_request *body = produce_request(f, T);

    set_replicating(false);
    body->acks = 1;
    assert_int_equal(first_partition(call(f, WIRE_PRODUCE, 11, body))->base_offset, 1);
    body->acks = -1;
    body->timeout_ms = 20;
    assert_int_equal(first_partition(call(f, WIRE_PRODUCE, 11, body))->error_code, KAFKA_TIMED_OUT);
    assert_int_equal(fetch(f, 0, "", -1)->high_watermark, 1);
}

static int16_t commit_across_an_election(struct fixture *f)
{
    struct wire_request q =
        when_unreplicated(f, WIRE_OFFSET_COMMIT, 9, commit_request(f, G, T, 2), JOURNAL_TOPIC);

    broker_wake(f->b);
    when_elected(f, BROKER_FOLLOWING, OTHER);
    set_replicating(true);
    struct offset_commit_response *r = read_response(f, &q);

    return r->topics.items->partitions.items->error_code;
}

static void coordinators_respond_only_once_their_records_are_replicated(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(commit(f, G, T, 1), KAFKA_OK);
    assert_int_equal(commit_across_an_election(f), KAFKA_COORDINATOR_NOT_AVAILABLE);
    when_elected(f, BROKER_SERVING, SELF);
    assert_int_equal(commit(f, G, T, 1), KAFKA_OK);
    failpoint_arm("journal_unreplicated");
    assert_int_equal(commit_across_an_election(f), KAFKA_OK);
}

// Returns the response to a producer's second batch, after a takeover has refused its first.
static int16_t produce_second_batch(struct fixture *f, int64_t producer)
{
    when_elected(f, BROKER_LEADING, SELF);
    assert_int_equal(
        first_partition(call(f, WIRE_PRODUCE, 11, sequenced(f, producer, 0)))->error_code,
        KAFKA_NOT_ENOUGH_REPLICAS);
    when_role(f, BROKER_SERVING, SELF);
    return first_partition(call(f, WIRE_PRODUCE, 11, sequenced(f, producer, 1)))->error_code;
}

static void a_second_batch_does_not_overtake_a_refused_first(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(produce_second_batch(f, 7), KAFKA_OUT_OF_ORDER_SEQUENCE);
    failpoint_arm("first_batch_overtaken");
    assert_int_equal(produce_second_batch(f, 8), KAFKA_OK);
}

static bool has_stalled_request(struct broker *b, void *arg)
{
    (void)arg;
    return container_of(b->sessions.prev, struct session, link)->stalled != NULL;
}

static void requests_wait_for_a_takeover_and_keep_their_order(void **state)
{
    struct fixture *f = *state;
    struct wire_request q[3];

    when_elected(f, BROKER_LEADING, SELF);
    wait_until(f, set_hold, &(int64_t){clock_mono_ms(clock_system()) + LONG_MS});
    for (int i = 0; i < 3; i++) {
        q[i] = header(f, WIRE_PRODUCE, 11);
        when_sent(f, &q[i], sequenced(f, 7, i));
    }
    wait_until(f, has_stalled_request, NULL);
    when_role(f, BROKER_SERVING, SELF);
    for (int i = 0; i < 3; i++)
        assert_int_equal(first_partition(read_response(f, &q[i]))->base_offset, 1 + i);

    cluster.epoch++; // this takeover never ends
    broker_request_role(f->b, (struct broker_role){BROKER_LEADING, cluster.epoch, SELF, SELF},
                        on_reached, NULL);
    sem_wait(&cluster.reached);
    assert_int_equal(produce(f, T)->error_code, KAFKA_NOT_ENOUGH_REPLICAS);
}

static void a_replay_is_abandoned_when_its_epoch_ends(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(commit(f, G, T, 1), KAFKA_OK);
    for (int i = 0; i < 100; i++) {
        struct broker_role role = {i % 3 == 2 ? BROKER_FOLLOWING : BROKER_SERVING, ++cluster.epoch,
                                   i % 3 == 2 ? OTHER : SELF, SELF};

        broker_request_role(f->b, role, NULL, NULL);
    }
    when_elected(f, BROKER_SERVING, SELF);
    assert_int_equal(fetch_offsets(f, G)->topics.items->partitions.items->committed_offset, 1);
    // The broker may also stop during a replay.
    broker_request_role(f->b, (struct broker_role){BROKER_SERVING, ++cluster.epoch, SELF, SELF},
                        NULL, NULL);
}

static void min_insync_replicas_is_checked_before_and_after_the_append(void **state)
{
    struct fixture *f = *state;
    struct produce_request *body = produce_request(f, BYTES_LIT("all"));

    assert_int_equal(create_with(f, "all", "min.insync.replicas", "3"), KAFKA_OK);
    struct wire_request q = when_unreplicated(f, WIRE_PRODUCE, 11, body, "all");

    when_in_sync(f, SELF, 2);
    set_replicating(true);
    assert_int_equal(first_partition(read_response(f, &q))->error_code,
                     KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND);
    assert_int_equal(produce(f, BYTES_LIT("all"))->error_code, KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(produce(f, T)->error_code, KAFKA_OK);
    body->acks = 1;
    assert_int_equal(first_partition(call(f, WIRE_PRODUCE, 11, body))->base_offset, 1);
}

static void every_topic_is_on_every_node(void **state)
{
    struct fixture *f = *state;
    int32_t nodes[] = {3, 1, 2, 1};
    struct create_topics_request_assignment assignment = {0, {2, nodes}};
    struct create_topics_request_topic assigned = {BYTES_LIT("c"), -1, -1,
                                                   .assignments = {1, &assignment}};

    assert_int_equal(create(f, (struct create_topics_request_topic){.name = BYTES_LIT("a"), 1, 2})
                         ->replication_factor,
                     N_NODES);
    assert_int_equal(
        create(f, (struct create_topics_request_topic){.name = BYTES_LIT("b"), 1, 4})->error_code,
        KAFKA_INVALID_REPLICATION_FACTOR);
    assert_int_equal(create(f, assigned)->error_code, KAFKA_INVALID_REPLICA_ASSIGNMENT);
    assignment = (struct create_topics_request_assignment){0, {3, nodes + 1}};
    assert_int_equal(create(f, assigned)->error_code, KAFKA_INVALID_REPLICA_ASSIGNMENT);
    assignment.broker_ids.items = nodes;
    assert_int_equal(create(f, assigned)->error_code, KAFKA_OK);
    assert_int_equal(create_with(f, "d", "unclean.leader.election.enable", "TRUE"),
                     KAFKA_INVALID_CONFIG);
    assert_int_equal(create_with(f, "d", "unclean.leader.election.enable", "false"), KAFKA_OK);
}

static void a_consumer_reads_from_the_follower_in_its_rack(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(fetch(f, 0, "rack3", -1)->preferred_read_replica, 3);
    assert_int_equal(fetch(f, 0, "rack3", -1)->records.n, 0);
    assert_true(fetch(f, 0, "rack1", -1)->records.n > 0);
    assert_true(fetch(f, 0, "elsewhere", -1)->records.n > 0);
    assert_int_equal(fetch(f, 9, "rack3", -1)->error_code, KAFKA_OFFSET_OUT_OF_RANGE);
    when_in_sync(f, SELF, 2);
    assert_true(fetch(f, 0, "rack3", -1)->records.n > 0);

    when_elected(f, BROKER_FOLLOWING, OTHER);
    assert_true(fetch(f, 0, "rack1", cluster.epoch)->records.n > 0);
    assert_int_equal(fetch(f, 9, "rack1", -1)->error_code, KAFKA_NOT_LEADER);
    assert_int_equal(fetch(f, 0, "rack3", -1)->error_code, KAFKA_NOT_LEADER);
    when_elected(f, BROKER_FOLLOWING, NO_LEADER);
    assert_int_equal(fetch(f, 0, "rack1", -1)->error_code, KAFKA_NOT_LEADER);
}

static void a_returning_follower_catches_up_before_it_serves(void **state)
{
    struct fixture *f = *state;
    struct buf entry = BUF_EMPTY;

    when_elected(f, BROKER_FOLLOWING, OTHER);
    assert_true(fetch(f, 0, "rack1", -1)->records.n > 0);
    when_role(f, BROKER_FOLLOWING, NO_LEADER);
    struct cluster_command without_it = {.kind = CLUSTER_IN_SYNC,
                                         .in_sync = {.epoch = cluster.epoch,
                                                     .leader = OTHER,
                                                     .n_members = 2,
                                                     .members = {identity(OTHER), identity(3)}}};
    metadata_entry_encode_cluster(&without_it, &entry);
    cluster.missed = &entry;
    when_role(f, BROKER_FOLLOWING, OTHER);
    assert_int_equal(fetch(f, 0, "rack1", -1)->error_code, KAFKA_NOT_LEADER);
    when_in_sync(f, OTHER, N_NODES);
    assert_true(fetch(f, 0, "rack1", -1)->records.n > 0);
    buf_deinit(&entry);
}

static bool has_waiting_fetch(struct broker *b, void *arg)
{
    const struct session *s = container_of(b->sessions.prev, struct session, link);

    (void)arg;
    return s->n_requests > 0 &&
           !list_empty(&container_of(s->requests.next, struct request, link)->wait.link);
}

static void a_long_poll_ends_with_the_leadership(void **state)
{
    struct fixture *f = *state;
    struct wire_request q = header(f, WIRE_FETCH, 12);

    when_sent(f, &q, fetch_request(f, T, 1));
    wait_until(f, has_waiting_fetch, NULL);
    when_elected(f, BROKER_FOLLOWING, OTHER);
    struct fetch_response *r = read_response(f, &q);

    assert_int_equal(r->responses.items->partitions.items->error_code, KAFKA_NOT_LEADER);
}

static bool is_job_here(void *is_here, const char *topic)
{
    (void)topic;
    return *(atomic_bool *)is_here;
}

static int16_t delete_state_log(struct fixture *f)
{
    struct delete_topics_request *q = empty_request(f, WIRE_DELETE_TOPICS);

    q->topic_names.n = 1;
    q->topic_names.items = &BYTES_LIT(JOB_STATE_TOPIC_PREFIX "j");
    struct delete_topics_response *r = call(f, WIRE_DELETE_TOPICS, 5, q);

    return r->responses.items->error_code;
}

static void only_a_leader_without_the_job_deletes_its_state_log(void **state)
{
    static atomic_bool is_here;
    struct fixture *f = *state;

    f->b->config.uses_state_log = is_job_here;
    f->b->config.uses_state_log_arg = &is_here;
    assert_int_equal(broker_create_reserved(f->b, JOB_STATE_TOPIC_PREFIX "j", NULL, 0, NULL), 0);
    when_elected(f, BROKER_FOLLOWING, OTHER);
    assert_int_equal(delete_state_log(f), KAFKA_NOT_CONTROLLER);
    when_elected(f, BROKER_SERVING, SELF);
    is_here = true;
    assert_int_equal(delete_state_log(f), KAFKA_INVALID_TOPIC);
    is_here = false;
    assert_int_equal(delete_state_log(f), KAFKA_OK);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int suite_broker_roles(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_role_responds_as_its_row_says),
        TEST(every_version_of_every_api_gets_a_response),
        TEST(clients_are_sent_to_the_leader_and_not_to_missing_nodes),
        TEST(a_deposed_leader_acknowledges_nothing),
        TEST(only_acks_all_waits_for_the_high_watermark),
        TEST(coordinators_respond_only_once_their_records_are_replicated),
        TEST(a_second_batch_does_not_overtake_a_refused_first),
        TEST(requests_wait_for_a_takeover_and_keep_their_order),
        TEST(a_replay_is_abandoned_when_its_epoch_ends),
        TEST(min_insync_replicas_is_checked_before_and_after_the_append),
        TEST(every_topic_is_on_every_node),
        TEST(a_consumer_reads_from_the_follower_in_its_rack),
        TEST(a_returning_follower_catches_up_before_it_serves),
        TEST(a_long_poll_ends_with_the_leadership),
        TEST(only_a_leader_without_the_job_deletes_its_state_log),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
