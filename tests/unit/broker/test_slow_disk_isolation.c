// SPDX-License-Identifier: Apache-2.0
//
// Tests isolation from slow I/O: while the disk blocks the topic "slow" or a metadata commit,
// requests for the topic "fast" are still served.
#include <poll.h>
#include <unistd.h>

#include "runtime/broker/local_call.h"
#include "runtime/wire/errors.h"
#include "tests/unit/broker/broker_fixture.h"

enum { SLOW_PARTITIONS = 8, FILES_MAX = 64 };

// A gate that, while shut, blocks syncs of the slow topic's segments and directories.
static struct {
    struct fs fs;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    char id[UUID_TEXT_SIZE];
    struct fs_file *files[FILES_MAX];
    bool shut;
    int n_held;
} gate = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

static void pass_gate(void)
{
    pthread_mutex_lock(&gate.lock);
    gate.n_held++;
    pthread_cond_broadcast(&gate.changed);
    while (gate.shut)
        pthread_cond_wait(&gate.changed, &gate.lock);
    gate.n_held--;
    pthread_mutex_unlock(&gate.lock);
}

static void set_shut(bool shut)
{
    pthread_mutex_lock(&gate.lock);
    gate.shut = shut;
    pthread_cond_broadcast(&gate.changed);
    pthread_mutex_unlock(&gate.lock);
}

static void wait_until_held(int n)
{
    pthread_mutex_lock(&gate.lock);
    while (gate.n_held < n)
        pthread_cond_wait(&gate.changed, &gate.lock);
    pthread_mutex_unlock(&gate.lock);
}

// Replaces `old` in the list of files whose syncs block; returns whether it was listed.
static bool replace_file(struct fs_file *old, struct fs_file *with)
{
    int i = 0;

    pthread_mutex_lock(&gate.lock);
    while (i < FILES_MAX && gate.files[i] != old)
        i++;
    if (i < FILES_MAX)
        gate.files[i] = with;
    pthread_mutex_unlock(&gate.lock);
    return i < FILES_MAX;
}

static int gate_open(struct fs *fs, const char *path, enum fs_mode mode, struct fs_file **out,
                     struct err *e)
{
    int rc = fs_posix()->open(fs, path, mode, out, e);

    if (rc == 0 && strstr(path, gate.id) != NULL && strstr(path, ".log") != NULL)
        replace_file(NULL, *out);
    return rc;
}

static void gate_close(struct fs *fs, struct fs_file *file)
{
    replace_file(file, NULL);
    fs_posix()->close(fs, file);
}

// Skips the real sync, so that the test does not depend on the disk's speed.
static int gate_sync(struct fs *fs, struct fs_file *file, struct err *e)
{
    (void)fs;
    (void)e;
    if (replace_file(file, file))
        pass_gate();
    return 0;
}

static int gate_sync_dir(struct fs *fs, const char *dir, struct err *e)
{
    (void)fs;
    (void)e;
    if (strstr(dir, gate.id) != NULL)
        pass_gate();
    return 0;
}

static int setup(void **state)
{
    struct broker_topic slow;

    rig_setup(state);
    struct fixture *f = *state;
    assert_int_equal(broker_topic_create(f->b, BYTES_LIT("slow"), SLOW_PARTITIONS, NULL, 0, NULL),
                     0);
    assert_int_equal(broker_topic_create(f->b, BYTES_LIT("fast"), 1, NULL, 0, NULL), 0);
    assert_int_equal(broker_topic_info(f->b, BYTES_LIT("slow"), &slow, NULL), 0);
    uuid_text(slow.id, gate.id);
    gate.fs = *fs_posix();
    gate.fs.open = gate_open;
    gate.fs.close = gate_close;
    gate.fs.sync = gate_sync;
    gate.fs.sync_dir = gate_sync_dir;
    f->config.fs = &gate.fs;
    when_restarted(f);
    return 0;
}

static int teardown(void **state)
{
    set_shut(false);
    return rig_teardown(state);
}

static struct slot *hold(struct fixture *f, const char *topic, int32_t partition)
{
    struct slot *s;

    assert_int_equal(broker_partition(f->b, bytes_str(topic), partition, &s, NULL), 0);
    return s;
}

static struct wire_request add_produce(struct fixture *f, int32_t partition, size_t size,
                                       struct buf *out)
{
    struct wire_request q = header(f, WIRE_PRODUCE, 11);
    struct produce_request *body =
        produce_request_of(f, BYTES_LIT("slow"), bytes_of(arena_zalloc(&f->arena, size), size));

    body->timeout_ms = INT32_MAX;
    body->topic_data.items[0].partition_data.items[0].index = partition;
    encode(&q, body, out);
    return q;
}

static struct wire_request send_produce(struct fixture *f, int32_t partition)
{
    struct buf out = BUF_EMPTY;
    struct wire_request q = add_produce(f, partition, 1, &out);

    send_all(f, &out);
    buf_deinit(&out);
    return q;
}

static void expect_produced(struct fixture *f, const struct wire_request *q, int16_t error,
                            int64_t offset)
{
    const struct produce_response *r = read_response(f, q);

    assert_int_equal(r->responses.items[0].partition_responses.items[0].error_code, error);
    assert_int_equal(r->responses.items[0].partition_responses.items[0].base_offset, offset);
}

static struct fixture another_client(const struct fixture *f)
{
    struct fixture other = {.b = f->b, .fd = -1};

    arena_init(&other.arena);
    when_connected(&other);
    return other;
}

static void client_end(struct fixture *other)
{
    close(other->fd);
    arena_deinit(&other->arena);
}

// Checks that another client can open, write and read "fast" while the fixture's client still
// waits.
static void expect_only_others_answered(struct fixture *f)
{
    struct fixture other = another_client(f);
    const struct fetch_response *r;

    assert_int_equal(produce(&other, BYTES_LIT("fast"))->error_code, KAFKA_OK);
    r = call(&other, WIRE_FETCH, 12, fetch_request(&other, BYTES_LIT("fast"), 0));
    assert_true(r->responses.items[0].partitions.items[0].records.n > 0);
    assert_int_equal(poll(&(struct pollfd){.fd = f->fd, .events = POLLIN}, 1, 0), 0);
    client_end(&other);
}

static void partitions_are_synced_in_parallel(void **state)
{
    struct fixture *f = *state;
    struct wire_request q[SLOW_PARTITIONS];
    struct slot *slots[SLOW_PARTITIONS];

    for (int i = 0; i < SLOW_PARTITIONS; i++)
        slots[i] = hold(f, "slow", i);
    set_shut(true);
    for (int i = 0; i < SLOW_PARTITIONS; i++)
        q[i] = send_produce(f, i);
    wait_until_held(SLOW_PARTITIONS);
    expect_only_others_answered(f);
    set_shut(false);
    for (int i = 0; i < SLOW_PARTITIONS; i++) {
        expect_produced(f, &q[i], KAFKA_OK, 0);
        slot_unref(slots[i]);
    }
}

struct sending {
    struct fixture *f;
    struct buf out;
};

static void *send_meanwhile(void *arg)
{
    struct sending *s = arg;

    send_all(s->f, &s->out);
    return NULL;
}

static bool a_session_is_stalled(struct broker *b, void *arg)
{
    (void)arg;
    for (struct link *i = b->sessions.next; i != &b->sessions; i = i->next) {
        const struct session *s = container_of(i, struct session, link);
        if (s->stalled != NULL && s->paused)
            return true;
    }
    return false;
}

static void a_busy_partition_pauses_its_connection_and_keeps_its_order(void **state)
{
    // Large and small batches alternate. A small batch would fit under UNSYNCED_BYTES_MAX while the
    // large batch before it is still waiting, but must not overtake it.
    enum { LARGE = 900 * 1000, N = 2 * (UNSYNCED_BYTES_MAX / LARGE + 2) };
    struct fixture *f = *state;
    struct slot *slot = hold(f, "slow", 0);
    struct sending sending = {f, BUF_EMPTY};
    struct wire_request q[N];
    pthread_t sender;

    for (int i = 0; i < N; i++)
        q[i] = add_produce(f, 0, i % 2 == 0 ? LARGE : 1, &sending.out);
    set_shut(true);
    assert_int_equal(pthread_create(&sender, NULL, send_meanwhile, &sending), 0);
    wait_until(f, a_session_is_stalled, NULL);
    expect_only_others_answered(f);
    assert_true(partition_bytes(slot->partition) <= UNSYNCED_BYTES_MAX);
    set_shut(false);
    for (int i = 0; i < N; i++)
        expect_produced(f, &q[i], KAFKA_OK, i);
    pthread_join(sender, NULL);
    buf_deinit(&sending.out);
    slot_unref(slot);
}

static void a_segment_roll_blocks_no_other_client(void **state)
{
    struct fixture *f = *state;
    struct slot *slot = hold(f, "slow", 0);
    struct wire_request q = send_produce(f, 0);

    expect_produced(f, &q, KAFKA_OK, 0);
    partition_configure(
        slot->partition,
        &(struct partition_config){.segment_bytes = 1, .retention_bytes = -1, .retention_ms = -1});
    set_shut(true);
    q = send_produce(f, 0);
    wait_until_held(1);
    assert_int_equal(partition_end(slot->partition), 1);
    expect_only_others_answered(f);
    set_shut(false);
    expect_produced(f, &q, KAFKA_OK, 1);
    slot_unref(slot);
}

static void a_topic_may_be_deleted_while_its_partition_opens(void **state)
{
    struct fixture *f = *state, other = another_client(f);
    struct delete_topics_request *deletion = empty_request(f, WIRE_DELETE_TOPICS);
    const struct delete_topics_response *r;
    struct bytes name = BYTES_LIT("slow");
    struct wire_request q;

    set_shut(true);
    q = send_produce(f, 0);
    wait_until_held(1);
    expect_only_others_answered(f);
    deletion->topic_names.n = 1;
    deletion->topic_names.items = &name;
    r = call(&other, WIRE_DELETE_TOPICS, 5, deletion);
    assert_int_equal(r->responses.items[0].error_code, KAFKA_OK);
    expect_produced(f, &q, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, -1);
    client_end(&other);
}

static bool has_reached(struct broker *b, void *slot)
{
    (void)b;
    return partition_hw(((struct slot *)slot)->partition) == 3;
}

static void unacknowledged_records_outlive_their_connection(void **state)
{
    struct fixture *f = *state, other = another_client(f);
    struct produce_request *body = produce_request(f, BYTES_LIT("slow"));
    struct wire_request q = header(f, WIRE_PRODUCE, 11);
    struct slot *slot;

    set_shut(true);
    body->acks = 0;
    for (int i = 0; i < 3; i++)
        when_sent(&other, &q, body);
    client_end(&other);
    wait_until_held(1);
    expect_only_others_answered(f);
    set_shut(false);
    slot = hold(f, "slow", 0);
    wait_until(f, has_reached, slot);
    slot_unref(slot);
}

static bool a_change_is_under_way(struct broker *b, void *arg)
{
    (void)arg;
    return !list_empty(&b->changes.queue);
}

static void a_metadata_commit_blocks_no_other_client(void **state)
{
    struct fixture *f = *state;
    struct create_partitions_request *body = empty_request(f, WIRE_CREATE_PARTITIONS);
    struct wire_request q = header(f, WIRE_CREATE_PARTITIONS, 3);
    const struct create_partitions_response *r;

    body->topics.n = 1;
    body->topics.items = WIRE_NEW(&f->arena, create_partitions_request_topic, 1);
    body->topics.items[0].name = BYTES_LIT("fast");
    body->topics.items[0].count = 2;
    pthread_mutex_lock(&f->b->metadata.db_lock);
    when_sent(f, &q, body);
    wait_until(f, a_change_is_under_way, NULL);
    expect_only_others_answered(f);
    pthread_mutex_unlock(&f->b->metadata.db_lock);
    r = read_response(f, &q);
    assert_int_equal(r->results.items[0].error_code, KAFKA_OK);
    slot_unref(hold(f, "fast", 1));
}

// An in-process Produce to the slow topic.
struct local_produce {
    struct local_call call;
    struct arena arena;
    struct produce_response response;
    _Atomic int n_ends;
};

static void count_end(struct local_call *call)
{
    container_of(call, struct local_produce, call)->n_ends++;
}

static void prepare_local(struct fixture *f, struct local_produce *p, int64_t timeout_ms)
{
    struct produce_request *body = produce_request(f, BYTES_LIT("slow"));

    body->timeout_ms = INT32_MAX;
    *p = (struct local_produce){
        .call = {.broker = f->b, .arena = &p->arena, .timeout_ms = timeout_ms, .done = count_end}};
    assert_int_equal(local_call_prepare(&p->call, WIRE_PRODUCE, 9, body, &p->response, NULL), 0);
}

static void a_local_call_that_times_out_is_dropped_and_not_repeated(void **state)
{
    struct fixture *f = *state;
    struct local_produce p;

    set_shut(true); // the partition cannot be opened
    prepare_local(f, &p, 0);
    local_call_run(&p.call);
    assert_int_equal(p.call.rc, LEAT_ECONNECT);
    set_shut(false);
    prepare_local(f, &p, INT32_MAX);
    local_call_run(&p.call);
    assert_int_equal(p.call.rc, 0);
    assert_int_equal(p.response.responses.items->partition_responses.items->base_offset, 0);
    arena_deinit(&p.arena);
}

static void a_local_call_ends_once_when_the_broker_stops(void **state)
{
    struct fixture *f = *state;
    struct local_produce p;

    slot_unref(hold(f, "slow", 0));
    set_shut(true);
    prepare_local(f, &p, INT32_MAX);
    local_call_post(&p.call);
    wait_until_held(1);
    assert_int_equal(p.n_ends, 0);
    broker_stop(f->b);
    assert_int_equal(p.n_ends, 1);
    assert_int_equal(p.call.rc, LEAT_ECONNECT);
    set_shut(false);
    when_restarted(f);
    assert_int_equal(p.n_ends, 1);
}

struct counted {
    struct wait wait;
    int checks;
};

static bool count_check(struct wait *w, bool expired)
{
    container_of(w, struct counted, wait)->checks++;
    return expired;
}

struct listening {
    struct flush_watch watch;
    struct partition_set moved;
};

static void note_moved(struct flush_watch *w, const struct partition *p)
{
    partition_set_add(&container_of(w, struct listening, watch)->moved, p);
}

static void a_flush_wakes_only_its_own_waiters(void **state)
{
    struct fixture *f = *state;
    struct slot *slots[] = {hold(f, "fast", 0), hold(f, "slow", 0)};
    struct listening heard = {.watch.moved = note_moved};
    struct loop *loop = loop_new(NULL);
    struct counted counted[3]; // three waiters: on topic "fast", on "slow", and on any partition
    struct waits waits;

    flusher_watch(f->b->flusher, &heard.watch);
    assert_int_equal(produce(f, BYTES_LIT("fast"))->error_code, KAFKA_OK);
    flusher_stop(f->b->flusher);
    flusher_unwatch(f->b->flusher, &heard.watch);
    waits_init(&waits, loop);
    for (int i = 0; i < 3; i++) {
        counted[i] = (struct counted){.wait = {.deadline = INT64_MAX, .check = count_check}};
        waits_add(&waits, &counted[i].wait);
        if (i < 2)
            wait_on(&counted[i].wait, slots[i]->partition);
    }
    waits_wake(&waits, &heard.moved);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(counted[i].checks, i != 1);
        waits_remove(&counted[i].wait);
    }
    waits_deinit(&waits);
    loop_free(loop);
    slot_unref(slots[0]);
    slot_unref(slots[1]);
}

int suite_broker_slow_disk_isolation(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(partitions_are_synced_in_parallel, setup, teardown),
        cmocka_unit_test_setup_teardown(a_busy_partition_pauses_its_connection_and_keeps_its_order,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_local_call_that_times_out_is_dropped_and_not_repeated,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_local_call_ends_once_when_the_broker_stops, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_segment_roll_blocks_no_other_client, setup, teardown),
        cmocka_unit_test_setup_teardown(a_topic_may_be_deleted_while_its_partition_opens, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(unacknowledged_records_outlive_their_connection, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_metadata_commit_blocks_no_other_client, setup, teardown),
        cmocka_unit_test_setup_teardown(a_flush_wakes_only_its_own_waiters, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
