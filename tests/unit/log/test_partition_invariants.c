// SPDX-License-Identifier: Apache-2.0
//
// Tests the partition's invariant checks: corrupt in-memory state is detected, and a test build
// aborts at the next modification.
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "runtime/base/heap.h"
#include "runtime/log/partition_impl.h"
#include "tests/support/log_rig.h"
#include "tests/support/unit.h"

// Creates three segments, one producer, and one unsynced batch.
static int given_a_partition(void **state)
{
    struct rig *r = *state = heap_zalloc(sizeof *r);

    rig_init(r, 1);
    r->config.segment_bytes = 16 * 1024 + 4 * INDEX_INTERVAL_BYTES;
    assert_int_equal(rig_open(r), 0);
    while (r->p->n_segments < 3)
        assert_int_equal(rig_append(r), 0);
    assert_int_equal(rig_sync(r), 0);
    assert_int_equal(rig_append(r), 0);
    return 0;
}

static int tear_down(void **state)
{
    rig_deinit(*state);
    heap_free(*state);
    return 0;
}

// A macro, because the fields are of several types and a failure should name the caller's line.
#define EXPECT_DETECTED(p, field, wrong)                                                           \
    do {                                                                                           \
        typeof(field) right = (field);                                                             \
        (field) = (wrong);                                                                         \
        bool sound = partition_is_sound(p);                                                        \
        (field) = right;                                                                           \
        assert_false(sound);                                                                       \
        assert_true(partition_is_sound(p));                                                        \
    } while (0)

static void wrong_positions_are_noticed(void **state)
{
    struct partition *p = ((struct rig *)*state)->p;

    EXPECT_DETECTED(p, p->start, p->flushed + 1);
    EXPECT_DETECTED(p, p->flushed, p->end + 1);
    EXPECT_DETECTED(p, p->hw, p->flushed + 1);
    EXPECT_DETECTED(p, p->end, p->end + 1);
    EXPECT_DETECTED(p, p->bytes_flushed, p->bytes_appended);
}

static void a_wrong_checkpoint_is_noticed(void **state)
{
    struct partition *p = ((struct rig *)*state)->p;

    EXPECT_DETECTED(p, p->checkpoint.offset, p->end);
    EXPECT_DETECTED(p, p->checkpoint.pos, partition_active(p)->size);
    EXPECT_DETECTED(p, p->checkpoint.base, 0);
    EXPECT_DETECTED(p, p->checkpoint.start_offset, 1);
}

static void wrong_segments_and_indexes_are_noticed(void **state)
{
    struct partition *p = ((struct rig *)*state)->p;
    struct segment *s = p->segments[1];
    struct index_entry *last = &s->index.entries[s->index.n - 1];

    assert_true(s->index.n > 2);
    EXPECT_DETECTED(p, s->end_offset, s->end_offset - 1);
    EXPECT_DETECTED(p, s->end_offset, s->end_offset + 1);
    EXPECT_DETECTED(p, s->size, 0);
    EXPECT_DETECTED(p, s->refs, 0);
    EXPECT_DETECTED(p, last->pos, s->size);
    EXPECT_DETECTED(p, last->offset, s->base_offset);
    EXPECT_DETECTED(p, last->max_before, INT64_MIN);
}

static void a_wrong_producer_is_noticed(void **state)
{
    struct partition *p = ((struct rig *)*state)->p;
    struct bytes key;
    void *value;

    assert_true(hashmap_next(&p->roster->producers.map, &(size_t){0}, &key, &value));
    struct producer *known = value;
    EXPECT_DETECTED(p, known->id, known->id + 1);
    EXPECT_DETECTED(p, known->n, -1);
    EXPECT_DETECTED(p, known->batches[1].base_offset, known->batches[0].base_offset);
    EXPECT_DETECTED(p, known->batches[known->n - 1].base_offset, p->end);
    EXPECT_DETECTED(p, p->snapshot_at, p->end + 1);
}

// Calls `mistake` in a child process, which must abort and print the assertion.
static void expect_abort(struct rig *r, int (*mistake)(struct rig *r), const char *assertion)
{
    char said[1024] = "";
    int out[2], status;

    assert_int_equal(pipe(out), 0);
    pid_t child = fork();
    if (child == 0) {
        setrlimit(RLIMIT_CORE, &(struct rlimit){0});
        dup2(out[1], STDERR_FILENO);
        _exit(mistake(r) != 0);
    }
    close(out[1]);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    assert_true(read(out[0], said, sizeof said - 1) > 0);
    assert_non_null(strstr(said, assertion));
    close(out[0]);
}

static int append_with_unsynced_records_visible(struct rig *r)
{
    r->p->hw = partition_end(r->p);
    return rig_append(r);
}

static int retain_with_a_gap(struct rig *r)
{
    r->p->segments[0]->end_offset--;
    return partition_retain(r->p, &(int64_t){0}, &r->e);
}

static int roll_without_the_lock(struct rig *r)
{
    return partition_roll(r->p, &r->e);
}

static void a_test_build_aborts(void **state)
{
    if (!LEAT_TESTING)
        skip();
    expect_abort(*state, append_with_unsynced_records_visible, "partition_positions_are_sound");
    expect_abort(*state, retain_with_a_gap, "partition_is_sound");
    expect_abort(*state, roll_without_the_lock, "lock_is_held(&p->append_lock)");
}

int suite_log_invariants(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(wrong_positions_are_noticed),
        cmocka_unit_test(a_wrong_checkpoint_is_noticed),
        cmocka_unit_test(wrong_segments_and_indexes_are_noticed),
        cmocka_unit_test(a_wrong_producer_is_noticed),
        cmocka_unit_test(a_test_build_aborts),
    };
    return cmocka_run_group_tests(tests, given_a_partition, tear_down);
}
