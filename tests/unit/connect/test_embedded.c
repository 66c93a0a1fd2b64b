// SPDX-License-Identifier: Apache-2.0
//
// The embedded broker as a job sees it.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/connect/embedded_broker_adapter.h"
#include "runtime/broker/core.h"
#include "runtime/log/flusher.h"
#include "runtime/broker/api/api_handlers.h"

struct fixture {
    char dir[64];
    struct broker *broker;
    struct embedded em;
    struct err e;
};

static int given(void **state, bool durable)
{
    static struct fixture f;
    struct broker_config c;

    f = (struct fixture){.dir = "/tmp/leat-embedded-XXXXXX"};
    assert_non_null(mkdtemp(f.dir));
    broker_config_default(&c);
    c.apis = &api_table;
    c.fs = fs_posix();
    c.clock = clock_system();
    c.data_dir = f.dir;
    c.durable = durable;
    assert_int_equal(broker_open(&f.broker, &c, &f.e), 0);
    embedded_init(&f.em, f.broker);
    *state = &f;
    return 0;
}

static int given_broker(void **state)
{
    return given(state, true);
}

// One that shows records before they are on disk.
static int given_hasty_broker(void **state)
{
    return given(state, false);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st, (void)type, (void)ftw;
    return remove(path);
}

static int after(void **state)
{
    struct fixture *f = *state;

    embedded_deinit(&f->em);
    broker_free(f->broker);
    return nftw(f->dir, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void make_topic(struct fixture *f)
{
    assert_int_equal(broker_topic_create(f->broker, BYTES_LIT("t"), 1, NULL, 0, &f->e), 0);
}

static void make_again(struct fixture *f)
{
    struct topic *t = metadata_topic(&f->broker->metadata, BYTES_LIT("t"));
    struct metadata_command c = {.kind = METADATA_TOPIC_DELETE, .id = t->id};

    assert_int_equal(broker_configure(f->broker, &c, &f->e), 0);
    make_topic(f);
}

static struct source_partition *open_reader(struct fixture *f)
{
    struct source *s = &f->em.source;
    struct source_topic topic;

    assert_int_equal(s->ops->topic(s, "t", &topic, &f->e), 0);
    return s->ops->open(s, "t", topic.id, 0);
}

// Makes the topic if it is not there.
static struct publisher_partition *open_writer(struct fixture *f)
{
    struct publisher *p = &f->em.publisher;
    struct publisher_topic topic;

    assert_int_equal(p->ops->topic(p, "t", &topic, &f->e), 0);
    return p->ops->open(p, "t", topic.id, 0);
}

// A topic that was deleted and made again in the middle of a step is not read as if it were the one
// that the step began with, whether its partition was open or not.
static void test_source_holds_on_to_the_id(void **state)
{
    struct fixture *f = *state;
    struct source_partition *used, *unused, *fresh;
    struct buf out = BUF_EMPTY;
    int64_t start, stable, next;

    make_topic(f);
    used = open_reader(f);
    unused = open_reader(f);
    assert_int_equal(used->ops->bounds(used, &start, &stable, &f->e), 0);
    make_again(f);
    assert_int_equal(used->ops->fetch(used, 0, 1000, &out, &next, &f->e), LEAT_ENOTFOUND);
    fresh = open_reader(f);
    assert_int_equal(fresh->ops->bounds(fresh, &start, &stable, &f->e), 0);
    assert_int_equal(unused->ops->bounds(unused, &start, &stable, &f->e), LEAT_ENOTFOUND);
    used->ops->close(used);
    unused->ops->close(unused);
    fresh->ops->close(fresh);
    buf_deinit(&out);
}

// Rows are published to the topic they were written for, not to another of its name.
static void test_publisher_holds_on_to_the_id(void **state)
{
    struct fixture *f = *state;
    struct publisher_partition *p = open_writer(f);
    int64_t offset;

    assert_int_equal(p->ops->durable(p, &offset, &f->e), 0);
    make_again(f);
    assert_int_equal(p->ops->durable(p, &offset, &f->e), LEAT_ENOTFOUND);
    p->ops->close(p);
}

static int64_t append_to(struct fixture *f, struct publisher_partition *p)
{
    struct batch_builder b;
    struct bytes batch;
    int64_t end;

    batch_builder_init(&b);
    batch_builder_reset(&b);
    batch_builder_add(&b, 1700000000000, BYTES_NULL, BYTES_LIT("x"), NULL, 0);
    assert_int_equal(batch_builder_finish(&b, CODEC_NONE, &batch, &f->e), 0);
    assert_int_equal(p->ops->append(p, batch, &end, &f->e), 0);
    batch_builder_deinit(&b);
    return end;
}

static int64_t append_one(struct fixture *f)
{
    struct publisher_partition *p = open_writer(f);
    int64_t end = append_to(f, p);

    p->ops->close(p);
    return end;
}

// The sync of an output partition wakes the job once the job has found records there not durable.
static void test_an_awaited_output_wakes(void **state)
{
    struct fixture *f = *state;
    struct publisher_partition *p = open_writer(f);
    struct slot *slot;
    int64_t offset;

    flusher_stop(broker_flusher(f->broker)); // nothing reaches the disk by itself any more
    assert_int_equal(broker_partition(f->broker, BYTES_LIT("t"), 0, &slot, &f->e), 0);
    assert_int_equal(p->ops->durable(p, &offset, &f->e), 0);
    assert_false(embedded_wakes(&f->em, broker_slot_partition(slot)));
    assert_int_equal(append_to(f, p), 1);
    assert_int_equal(p->ops->durable(p, &offset, &f->e), 0);
    assert_int_equal(offset, 0);
    assert_true(embedded_wakes(&f->em, broker_slot_partition(slot)));
    p->ops->close(p);
    broker_slot_release(slot);
}

// A job sees no record that a power cut could still take back, though the topic shows it to others:
// its offsets would point beyond the log's end, and what took their place would be skipped.
static void test_source_ends_where_the_disk_does(void **state)
{
    struct fixture *f = *state;
    struct source_partition *s;
    struct slot *slot;
    struct partition *log;
    struct buf out = BUF_EMPTY;
    int64_t start, stable, next;

    flusher_stop(broker_flusher(f->broker)); // nothing reaches the disk by itself any more
    make_topic(f);
    s = open_reader(f);
    assert_int_equal(broker_partition(f->broker, BYTES_LIT("t"), 0, &slot, &f->e), 0);
    assert_int_equal(append_one(f), 1);
    log = broker_slot_partition(slot);
    assert_int_equal(partition_hw(log), 1);
    assert_int_equal(s->ops->bounds(s, &start, &stable, &f->e), 0);
    assert_int_equal(stable, 0);
    assert_int_equal(s->ops->fetch(s, 0, 1000, &out, &next, &f->e), 0);
    assert_int_equal(out.n, 0);
    assert_int_equal(partition_sync(log, &f->e), 0);
    assert_int_equal(s->ops->bounds(s, &start, &stable, &f->e), 0);
    assert_int_equal(stable, 1);
    assert_int_equal(s->ops->fetch(s, 0, 1000, &out, &next, &f->e), 0);
    assert_true(out.n > 0);
    s->ops->close(s);
    broker_slot_release(slot);
    buf_deinit(&out);
}

int suite_embedded(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_source_holds_on_to_the_id, given_broker, after),
        cmocka_unit_test_setup_teardown(test_publisher_holds_on_to_the_id, given_broker, after),
        cmocka_unit_test_setup_teardown(test_an_awaited_output_wakes, given_hasty_broker, after),
        cmocka_unit_test_setup_teardown(test_source_ends_where_the_disk_does, given_hasty_broker,
                                        after),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
