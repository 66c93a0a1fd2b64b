// SPDX-License-Identifier: Apache-2.0
#include "tests/unit/broker/broker_fixture.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "runtime/base/endian.h"
#include "runtime/base/heap.h"
#include "runtime/broker/api/api_handlers.h"

atomic_bool disk_full, disk_broken;

static int write_or_full(struct fs *fs, struct fs_file *file, const void *p, size_t n, int64_t pos,
                         struct err *e)
{
    if (atomic_load(&disk_full))
        return err_set(e, LEAT_ENOSPC, "no space left on device");
    return fs_posix()->write(fs, file, p, n, pos, e);
}

static int sync_or_broken(struct fs *fs, struct fs_file *file, struct err *e)
{
    if (atomic_load(&disk_broken))
        return err_set(e, LEAT_EIO, "broken disk");
    return fs_posix()->sync(fs, file, e);
}

static struct fs disk;

int rig_setup(void **state)
{
    struct fixture *f = heap_zalloc(sizeof *f);

    snprintf(f->dir, sizeof f->dir, "/tmp/leat-requests-XXXXXX");
    assert_non_null(mkdtemp(f->dir));
    disk = *fs_posix();
    disk.write = write_or_full;
    disk.sync = sync_or_broken;
    broker_config_default(&f->config);
    f->config.apis = &api_table;
    f->config.fs = &disk;
    f->config.data_dir = f->dir;
    f->config.listeners.at[0].port = 0;
    f->config.initial_rebalance_delay_ms = 0;
    assert_int_equal(broker_open(&f->b, &f->config, NULL), 0);
    assert_int_equal(broker_start(f->b, NULL), 0);
    f->fd = -1;
    arena_init(&f->arena);
    *state = f;
    return 0;
}

int rig_teardown(void **state)
{
    struct fixture *f = *state;
    char command[128];

    if (f->fd >= 0)
        close(f->fd);
    broker_free(f->b);
    arena_deinit(&f->arena);
    snprintf(command, sizeof command, "rm -r %s", f->dir);
    assert_int_equal(system(command), 0);
    heap_free(f);
    return 0;
}

void when_connected(struct fixture *f)
{
    when_connected_to(f, "127.0.0.1");
}

void when_connected_to(struct fixture *f, const char *address)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons((uint16_t)broker_port(f->b))};
    struct timeval limit = {120, 0};

    assert_int_equal(inet_pton(AF_INET, address, &a.sin_addr), 1);
    if (f->fd >= 0)
        close(f->fd);
    f->fd = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(f->fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    assert_int_equal(connect(f->fd, (void *)&a, sizeof a), 0);
}

void when_restarted(struct fixture *f)
{
    broker_free(f->b);
    assert_int_equal(broker_open(&f->b, &f->config, NULL), 0);
    assert_int_equal(broker_start(f->b, NULL), 0);
    when_connected(f);
}

struct watch {
    struct broker *broker;
    bool (*holds)(struct broker *b, void *arg);
    void *arg;
    struct loop_message begin, end;
    struct loop_hook hook;
    sem_t held, ended;
};

static void watch_begin(struct loop_message *m)
{
    struct watch *w = container_of(m, struct watch, begin);

    loop_hook_add(w->broker->loop, &w->hook);
}

static void watch_look(struct loop_hook *h)
{
    struct watch *w = container_of(h, struct watch, hook);

    if (w->holds(w->broker, w->arg))
        sem_post(&w->held);
}

static void watch_end(struct loop_message *m)
{
    struct watch *w = container_of(m, struct watch, end);

    loop_hook_remove(w->broker->loop, &w->hook);
    sem_post(&w->ended);
}

void wait_until(struct fixture *f, bool (*holds)(struct broker *b, void *arg), void *arg)
{
    struct watch w = {.broker = f->b,
                      .holds = holds,
                      .arg = arg,
                      .begin.run = watch_begin,
                      .end.run = watch_end,
                      .hook.turn_ended = watch_look};
    struct timespec give_up = {.tv_sec = time(NULL) + 120};

    sem_init(&w.held, 0, 0);
    sem_init(&w.ended, 0, 0);
    loop_post(f->b->loop, &w.begin);
    bool held = sem_timedwait(&w.held, &give_up) == 0;
    loop_post(f->b->loop, &w.end);
    sem_wait(&w.ended);
    sem_destroy(&w.held);
    sem_destroy(&w.ended);
    assert_true(held);
}

struct wire_request header(struct fixture *f, int key, int version)
{
    return (struct wire_request){.api = wire_api(key),
                                 .key = (int16_t)key,
                                 .version = (int16_t)version,
                                 .correlation_id = ++f->correlation,
                                 .client_id = BYTES_LIT("test")};
}

void encode(const struct wire_request *q, const void *body, struct buf *out)
{
    struct err e;
    int rc = wire_request_encode(q, body, out, &e);

    if (rc < 0)
        print_message("%s v%d: %s\n", q->api->name, q->version, e.text);
    assert_int_equal(rc, 0);
}

void send_all(struct fixture *f, const struct buf *b)
{
    ssize_t n = send(f->fd, b->p, b->n, MSG_NOSIGNAL);
    (void)n; // a closed connection is detected when the response is read
}

void when_sent(struct fixture *f, const struct wire_request *q, const void *body)
{
    struct buf b = BUF_EMPTY;

    encode(q, body, &b);
    send_all(f, &b);
    buf_deinit(&b);
}

static bool read_all(int fd, uint8_t *p, size_t n)
{
    while (n > 0) {
        ssize_t k = TEMP_FAILURE_RETRY(recv(fd, p, n, 0));
        if (k <= 0) {
            assert_true(k == 0 || errno == ECONNRESET);
            return false;
        }
        p += k;
        n -= (size_t)k;
    }
    return true;
}

struct bytes receive(struct fixture *f)
{
    uint8_t head[4], *frame;

    if (!read_all(f->fd, head, 4))
        return BYTES_NULL;
    frame = arena_alloc(&f->arena, load_be32(head));
    if (!read_all(f->fd, frame, load_be32(head)))
        return BYTES_NULL;
    return bytes_of(frame, load_be32(head));
}

void *decode(struct fixture *f, const struct wire_request *q, struct bytes frame)
{
    struct bytes body;
    struct err e;
    void *out = arena_alloc(&f->arena, q->api->response->size);
    int rc;

    if (bytes_is_null(frame))
        return NULL;
    assert_int_equal(load_be32(frame.p), q->correlation_id);
    rc = wire_response_decode(q, frame, &body, &e);
    if (rc == 0)
        rc = wire_decode(q->api->response, q->version, body, &f->arena, out, &e);
    if (rc < 0)
        print_message("%s v%d: %s\n", q->api->name, q->version, e.text);
    assert_int_equal(rc, 0);
    return out;
}

void *read_response(struct fixture *f, const struct wire_request *q)
{
    return decode(f, q, receive(f));
}

void *call(struct fixture *f, int key, int version, const void *body)
{
    struct wire_request q = header(f, key, version);

    when_sent(f, &q, body);
    return read_response(f, &q);
}

void *empty_request(struct fixture *f, int key)
{
    return wire_new(&f->arena, wire_api(key)->request, 1);
}

int16_t create_topic(struct fixture *f, struct bytes name)
{
    struct create_topics_request *q = empty_request(f, WIRE_CREATE_TOPICS);
    struct create_topics_response *r;

    q->topics.n = 1;
    q->topics.items = WIRE_NEW(&f->arena, create_topics_request_topic, 1);
    q->topics.items[0].name = name;
    q->topics.items[0].num_partitions = -1;
    q->topics.items[0].replication_factor = -1;
    q->timeout_ms = 1000;
    r = call(f, WIRE_CREATE_TOPICS, 7, q);
    return r != NULL ? r->topics.items[0].error_code : -1;
}

struct produce_request *produce_request_of(struct fixture *f, struct bytes topic,
                                           struct bytes value)
{
    struct produce_request *q = empty_request(f, WIRE_PRODUCE);
    struct batch_builder b;
    struct bytes batch;
    struct err e;

    batch_builder_init(&b);
    batch_builder_add(&b, clock_wall_ms(clock_system()), BYTES_LIT("k"), value, NULL, 0);
    assert_int_equal(batch_builder_finish(&b, CODEC_NONE, &batch, &e), 0);
    q->acks = -1;
    q->timeout_ms = 120000;
    q->topic_data.n = 1;
    q->topic_data.items = WIRE_NEW(&f->arena, produce_request_topic, 1);
    q->topic_data.items[0].name = topic;
    q->topic_data.items[0].partition_data.n = 1;
    q->topic_data.items[0].partition_data.items = WIRE_NEW(&f->arena, produce_request_partition, 1);
    q->topic_data.items[0].partition_data.items[0].records = arena_copy(&f->arena, batch);
    batch_builder_deinit(&b);
    return q;
}

struct produce_request *produce_request(struct fixture *f, struct bytes topic)
{
    return produce_request_of(f, topic, BYTES_LIT("v"));
}

struct produce_response_partition *produce(struct fixture *f, struct bytes topic)
{
    return produce_value(f, topic, BYTES_LIT("v"));
}

struct produce_response_partition *produce_value(struct fixture *f, struct bytes topic,
                                                 struct bytes value)
{
    struct produce_response *r = call(f, WIRE_PRODUCE, 11, produce_request_of(f, topic, value));

    return r != NULL ? &r->responses.items[0].partition_responses.items[0] : NULL;
}

struct fetch_request *fetch_request(struct fixture *f, struct bytes topic, int64_t offset)
{
    struct fetch_request *q = empty_request(f, WIRE_FETCH);

    q->replica_id = -1;
    q->replica_state.replica_id = -1;
    q->max_wait_ms = 60000;
    q->min_bytes = 1;
    q->max_bytes = 1 << 20;
    q->session_epoch = -1;
    q->topics.n = 1;
    q->topics.items = WIRE_NEW(&f->arena, fetch_request_topic, 1);
    q->topics.items[0].topic = topic;
    q->topics.items[0].partitions.n = 1;
    q->topics.items[0].partitions.items = WIRE_NEW(&f->arena, fetch_request_partition, 1);
    q->topics.items[0].partitions.items[0].fetch_offset = offset;
    q->topics.items[0].partitions.items[0].partition_max_bytes = 1 << 20;
    return q;
}

int16_t commit(struct fixture *f, struct bytes group, struct bytes topic, int64_t offset)
{
    return commit_for(f, group, topic, offset, -1);
}

struct offset_commit_request *commit_request(struct fixture *f, struct bytes group,
                                             struct bytes topic, int64_t offset)
{
    struct offset_commit_request *q = empty_request(f, WIRE_OFFSET_COMMIT);

    q->group_id = group;
    q->generation_id_or_member_epoch = -1;
    q->topics.n = 1;
    q->topics.items = WIRE_NEW(&f->arena, offset_commit_request_topic, 1);
    q->topics.items[0].name = topic;
    q->topics.items[0].partitions.n = 1;
    q->topics.items[0].partitions.items = WIRE_NEW(&f->arena, offset_commit_request_partition, 1);
    q->topics.items[0].partitions.items[0].committed_offset = offset;
    q->topics.items[0].partitions.items[0].committed_leader_epoch = 7;
    return q;
}

int16_t commit_for(struct fixture *f, struct bytes group, struct bytes topic, int64_t offset,
                   int64_t keep_ms)
{
    struct offset_commit_request *q = commit_request(f, group, topic, offset);
    struct offset_commit_response *r;

    q->retention_time_ms = keep_ms;
    r = call(f, WIRE_OFFSET_COMMIT, keep_ms >= 0 ? 4 : 9, q);
    return r != NULL ? r->topics.items[0].partitions.items[0].error_code : -1;
}

struct offset_fetch_response_group *fetch_offsets(struct fixture *f, struct bytes group)
{
    struct offset_fetch_request *q = empty_request(f, WIRE_OFFSET_FETCH);
    struct offset_fetch_response *r;

    q->groups.n = 1;
    q->groups.items = WIRE_NEW(&f->arena, offset_fetch_request_group, 1);
    q->groups.items[0].group_id = group;
    q->groups.items[0].topics.n = -1;
    r = call(f, WIRE_OFFSET_FETCH, 9, q);
    assert_non_null(r);
    return &r->groups.items[0];
}
