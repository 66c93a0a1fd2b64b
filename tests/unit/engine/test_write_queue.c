// SPDX-License-Identifier: Apache-2.0
//
// Tests the write-behind queue of the pipelined commit, with and without its thread.
#include "tests/support/unit.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <string.h>

#include "runtime/base/assert.h"
#include "runtime/base/heap.h"
#include "runtime/engine/pipeline/write_queue.h"

// The sizes in write_queue.c, in test builds and in others.
enum {
    CHUNK_BYTES = LEAT_TESTING ? 1024 : 60 * 1024,
    QUEUE_BYTES = LEAT_TESTING ? 64 * 1024 : 32 * 1024 * 1024,
};

struct fixture {
    struct write_queue *queue;
    bool threaded;
    pthread_t producer;
    int added;
    sem_t entered, released; // a blocking write posts the first, and waits for the second

    // Only the queue orders the accesses to these fields, so ThreadSanitizer checks that it does.
    int last;        // the number of the last write that ran
    int wrong;       // the writes that ran out of order, or with a damaged payload
    int on_producer; // the writes that ran on the producer's thread
    // The number of writes that ran. It is accessed with relaxed order, which orders nothing.
    atomic_int ran;
};

struct test_write {
    struct queued_write write;
    struct fixture *fixture;
    int number, result;
    bool blocks;
    uint8_t *payload;
    size_t size;
};

static int run_write(struct queued_write *queued, struct err *e)
{
    const struct test_write *w = container_of(queued, struct test_write, write);
    struct fixture *f = w->fixture;
    uint8_t mark = (uint8_t)w->number;

    if (w->blocks) {
        sem_post(&f->entered);
        sem_wait(&f->released);
    }
    f->wrong += w->number <= f->last || w->payload[0] != mark || w->payload[w->size - 1] != mark;
    f->last = w->number;
    f->on_producer += pthread_equal(pthread_self(), f->producer) != 0;
    atomic_fetch_add_explicit(&f->ran, 1, memory_order_relaxed);
    return w->result != 0 ? err_set(e, w->result, "write %d", w->number) : 0;
}

static struct test_write *add(struct fixture *f, size_t size)
{
    struct test_write *w = write_queue_add(f->queue, sizeof *w, run_write);

    *w = (struct test_write){.write = w->write, .fixture = f, .number = ++f->added, .size = size};
    w->payload = arena_alloc(write_queue_arena(f->queue), size);
    memset(w->payload, (uint8_t)w->number, size);
    return w;
}

static int ran(struct fixture *f)
{
    return atomic_load_explicit(&f->ran, memory_order_relaxed);
}

static void expect_drained(struct fixture *f, int n)
{
    assert_int_equal(write_queue_drain(f->queue, NULL), 0);
    assert_false(write_queue_is_busy(f->queue));
    assert_int_equal(ran(f), n);
    assert_int_equal(f->last, f->added);
    assert_int_equal(f->wrong, 0);
}

static int set_up(void **state, bool threaded)
{
    struct fixture *f = heap_zalloc(sizeof *f);

    f->queue = write_queue_new(threaded);
    f->threaded = threaded;
    f->producer = pthread_self();
    sem_init(&f->entered, 0, 0);
    sem_init(&f->released, 0, 0);
    *state = f;
    return 0;
}

static int with_thread(void **state)
{
    return set_up(state, true);
}

static int without_thread(void **state)
{
    return set_up(state, false);
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    sem_post(&f->released); // in case a failed test has left the writer blocked
    write_queue_free(f->queue);
    sem_destroy(&f->entered);
    sem_destroy(&f->released);
    heap_free(f);
    return 0;
}

// Mixes all calls, so that the producer and the writer take turns in running the writes.
static void test_writes_run_once_and_in_order(void **state)
{
    struct fixture *f = *state;
    uint32_t seed = 1;

    for (int i = 0; i < 20000; i++) {
        seed = (seed * 1664525U) + 1013904223U;

        uint32_t choice = (seed >> 8) % 200;
        (void)add(f, choice == 0 ? (size_t)3 * CHUNK_BYTES : 1 + (seed >> 24));
        if (choice % 20 == 1)
            (void)write_queue_submit(f->queue);
        if (choice == 2) {
            assert_true(write_queue_wait(f->queue, write_queue_submit(f->queue)));
            assert_int_equal(f->last, f->added);
        }
        if (choice >= 3 && choice <= 6)
            expect_drained(f, f->added);
        if (choice == 6)
            write_queue_trim(f->queue);
    }
    expect_drained(f, f->added);
}

static void test_a_ticket_stands_for_the_writes_before_it(void **state)
{
    struct fixture *f = *state;

    assert_true(write_queue_is_done(f->queue, write_queue_submit(f->queue)));
    assert_false(write_queue_is_busy(f->queue));
    (void)add(f, 1);
    assert_true(write_queue_is_busy(f->queue));

    int64_t first = write_queue_submit(f->queue);
    assert_int_equal(write_queue_submit(f->queue), first);
    add(f, 1)->blocks = true;

    int64_t second = write_queue_submit(f->queue);
    assert_true(write_queue_wait(f->queue, first));
    if (f->threaded)
        sem_wait(&f->entered);
    assert_int_equal(ran(f), 1);
    assert_true(write_queue_is_done(f->queue, first));
    assert_false(write_queue_is_done(f->queue, second));
    sem_post(&f->released);
    assert_true(write_queue_wait(f->queue, second));
    assert_true(write_queue_is_done(f->queue, second));
    expect_drained(f, 2);
}

static void test_the_first_error_is_sticky(void **state)
{
    struct fixture *f = *state;
    struct err e = {0};

    (void)add(f, 1);
    int64_t before = write_queue_submit(f->queue);
    add(f, 1)->result = LEAT_ENOSPC;
    (void)add(f, 1);
    int64_t failing = write_queue_submit(f->queue);
    add(f, 1)->result = LEAT_EIO;
    int64_t after = write_queue_submit(f->queue);

    assert_false(write_queue_wait(f->queue, after));
    assert_false(write_queue_wait(f->queue, failing));
    assert_true(write_queue_wait(f->queue, before));
    assert_int_equal(write_queue_error(f->queue, NULL), LEAT_ENOSPC);
    for (int i = 0; i < 3; i++) {
        (void)add(f, CHUNK_BYTES);
        assert_int_equal(write_queue_drain(f->queue, &e), LEAT_ENOSPC);
        assert_string_equal(e.text, "write 2");
        write_queue_trim(f->queue);
    }
    assert_int_equal(ran(f), 2);

    write_queue_clear(f->queue);
    assert_int_equal(write_queue_error(f->queue, NULL), 0);
    (void)add(f, 1);
    assert_true(write_queue_wait(f->queue, write_queue_submit(f->queue)));
    expect_drained(f, 3);
}

static void test_a_drain_reports_a_write_that_was_not_submitted(void **state)
{
    struct fixture *f = *state;

    add(f, 1)->result = LEAT_EIO;
    assert_int_equal(write_queue_error(f->queue, NULL), 0);
    assert_int_equal(write_queue_drain(f->queue, NULL), LEAT_EIO);
    assert_int_equal(f->on_producer, 1);
}

// Without a thread nothing but the bound makes a write run, so the queue must also become full.
static void test_the_queue_is_bounded(void **state)
{
    struct fixture *f = *state;
    int limit = (QUEUE_BYTES / CHUNK_BYTES) + 1, most = 0; // the open chunk is not counted

    for (int i = 0; i < 4 * limit; i++) {
        (void)add(f, CHUNK_BYTES);

        int waiting = f->added - ran(f);
        most = waiting > most ? waiting : most;
    }
    assert_in_range(most, f->threaded ? 1 : limit / 2, limit);
    (void)add(f, (size_t)2 * QUEUE_BYTES);
    assert_true(write_queue_is_done(f->queue, write_queue_submit(f->queue)));
    expect_drained(f, f->added);
}

// The thread also comes back after a trim.
static void test_only_the_writer_runs_submitted_writes(void **state)
{
    struct fixture *f = *state;

    for (int i = 1; i <= 100; i++) {
        (void)add(f, 1);
        (void)write_queue_submit(f->queue);
        expect_drained(f, i);
        if (i % 2 == 0)
            write_queue_trim(f->queue);
    }
    assert_int_equal(f->on_producer, f->threaded ? 0 : 100);
}

static void test_free_runs_what_is_queued(void **state)
{
    struct fixture *f = *state;

    for (int i = 0; i < 10; i++)
        (void)add(f, CHUNK_BYTES / 3);
    write_queue_free(f->queue);
    f->queue = write_queue_new(false);
    expect_drained(f, 10);
}

#define BOTH_WAYS(test)                                                                            \
    {#test " with a thread", test, with_thread, tear_down, NULL},                                  \
        cmocka_unit_test_setup_teardown(test, without_thread, tear_down)

int suite_engine_write_queue(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_WAYS(test_writes_run_once_and_in_order),
        BOTH_WAYS(test_a_ticket_stands_for_the_writes_before_it),
        BOTH_WAYS(test_the_first_error_is_sticky),
        BOTH_WAYS(test_a_drain_reports_a_write_that_was_not_submitted),
        BOTH_WAYS(test_the_queue_is_bounded),
        BOTH_WAYS(test_only_the_writer_runs_submitted_writes),
        BOTH_WAYS(test_free_runs_what_is_queued),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
