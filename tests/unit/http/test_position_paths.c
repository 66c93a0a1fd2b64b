// SPDX-License-Identifier: Apache-2.0
//
// Read-your-writes across jobs: the search over paths and the jobs' progress logs, with a simulated
// clock. A job is written as its inputs, ">" and its outputs, with a letter for each topic.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "runtime/http/position_paths.h"

enum { JOBS_MAX = 40, TOPICS_MAX = 4 };

struct world {
    struct arena arena;
    struct path_job jobs[JOBS_MAX];
    int wakes[JOBS_MAX];
    int n;
    int64_t now;
};

static void count_wake(void *wakes)
{
    ++*(int *)wakes;
}

// The job's log has two columns for each input: partition 0 and the time.
static struct plan *add_job(struct world *w, const char *shape)
{
    struct plan *p = arena_zalloc(&w->arena, sizeof *p);
    struct progress_column columns[2 * TOPICS_MAX];
    bool is_output = false;
    int n = 0;

    p->job = arena_printf(&w->arena, "job%d", w->n);
    p->shard.count = 1;
    p->nodes = arena_zalloc(&w->arena, strlen(shape) * sizeof *p->nodes);
    for (const char *c = shape; *c != 0; c++) {
        const char *topic = arena_printf(&w->arena, "%c", *c);

        if (*c == '>') {
            is_output = true;
        } else if (is_output) {
            p->nodes[p->n_nodes++] = (struct plan_node){.kind = NODE_TO, .to.topic = topic};
        } else {
            p->nodes[p->n_nodes++] = (struct plan_node){.kind = NODE_SOURCE, .source.topic = topic};
            columns[n++] = (struct progress_column){topic, 0};
            columns[n++] = (struct progress_column){topic, PROGRESS_BY_TIME};
        }
    }
    w->jobs[w->n] = (struct path_job){p, job_progress_new(count_wake, &w->wakes[w->n])};
    job_progress_reset(w->jobs[w->n++].progress, columns, n);
    return p;
}

// Lets a job commit offset `next` and all that its inputs have now, with outputs up to that row.
static void commit(struct world *w, int job, int64_t next)
{
    int64_t numbers[2 * TOPICS_MAX];

    w->now++;
    for (int i = 0; i < 2 * TOPICS_MAX; i++)
        numbers[i] = i % 2 == 0 ? next : w->now;
    job_progress_add(w->jobs[job].progress, numbers, next);
}

static void publish(struct world *w, int job, int64_t row)
{
    (void)job_progress_publish(w->jobs[job].progress, row, ++w->now);
}

static void run(struct world *w, int job)
{
    commit(w, job, 10);
    publish(w, job, INT64_MAX);
}

enum { REACHED = -1, NO_PATH = -2, TOO_MANY = -3 };

// Follows a:0@offset to job 0. Returns the job that lags, or one of the above.
static int follow(struct world *w, int64_t offset)
{
    struct path_search s = {.jobs = w->jobs, .n_jobs = w->n};
    enum path_result r = position_paths_follow(&s, &(struct progress_goal){{"a", 0}, offset});

    return r == PATH_LAGS      ? s.lagging
           : r == PATH_NONE    ? NO_PATH
           : r == PATH_REACHED ? REACHED
                               : TOO_MANY;
}

static int set_up(void **state)
{
    *state = test_calloc(1, sizeof(struct world));
    return 0;
}

static int tear_down(void **state)
{
    struct world *w = *state;

    for (int i = 0; i < w->n; i++)
        job_progress_free(w->jobs[i].progress);
    arena_deinit(&w->arena);
    test_free(w);
    return 0;
}

static void test_each_hop_reads_after_the_one_before_has_published(void **state)
{
    struct world *w = *state;

    add_job(w, "c>");
    add_job(w, "a>b");
    add_job(w, "b>c");
    assert_int_equal(follow(w, 4), 1);
    assert_int_equal(w->wakes[1], 1);
    commit(w, 1, 4);
    publish(w, 1, 4);
    assert_int_equal(follow(w, 4), 1);
    commit(w, 1, 5);
    run(w, 2);
    run(w, 0);
    assert_int_equal(follow(w, 4), 1);
    publish(w, 1, 5);
    assert_int_equal(follow(w, 4), 2);
    assert_int_equal(follow(w, 4), 2);
    assert_int_equal(w->wakes[2], 1);
    run(w, 2);
    assert_int_equal(follow(w, 4), 0);
    commit(w, 0, 10); // the queried job need not publish
    assert_int_equal(follow(w, 4), REACHED);
    run(w, 1); // later commits do not move the goal
    assert_int_equal(follow(w, 4), REACHED);
    assert_int_equal(follow(w, 9), 2);
}

static void test_both_sides_of_a_diamond_count_and_nothing_else(void **state)
{
    struct world *w = *state;

    add_job(w, "bc>");
    add_job(w, "a>b");
    add_job(w, "a>c");
    add_job(w, "a>x");
    run(w, 1);
    run(w, 0);
    assert_int_equal(follow(w, 0), 2);
    run(w, 2);
    assert_int_equal(follow(w, 0), 0);
    run(w, 0);
    assert_int_equal(follow(w, 0), REACHED);
    assert_int_equal(w->wakes[3], 0);
}

static void test_cycles_are_cut(void **state)
{
    struct world *w = *state;

    add_job(w, "b>y");
    add_job(w, "axyz>bz");
    add_job(w, "b>x"); // leads to the queried job only through job 1 again
    run(w, 1);
    run(w, 0);
    assert_int_equal(follow(w, 0), REACHED);
}

static void test_only_the_shard_of_the_partition_counts_at_first(void **state)
{
    struct world *w = *state;

    add_job(w, "c>");
    for (int i = 0; i < 4; i++) {
        struct plan *p = add_job(w, i < 2 ? "a>b" : "b>c");

        p->job = i < 2 ? "first" : "second";
        p->shard = (struct plan_shard){i % 2, 2};
    }
    run(w, 1);
    run(w, 3);
    assert_int_equal(follow(w, 0), 4);
    run(w, 4);
    run(w, 0);
    assert_int_equal(follow(w, 0), REACHED);
}

static void test_a_missing_path_and_a_job_that_does_not_run(void **state)
{
    struct world *w = *state;

    add_job(w, "b>a");
    add_job(w, "a>c");
    assert_int_equal(follow(w, 0), NO_PATH);
    add_job(w, "c>*");
    job_progress_free(w->jobs[2].progress);
    w->jobs[2].progress = NULL;
    run(w, 1);
    assert_int_equal(follow(w, 0), 2);
}

static void test_the_number_of_hops_is_bounded(void **state)
{
    struct world *w = *state;

    add_job(w, "n>");
    for (int i = 0; i < 26; i++) // thirteen diamonds in a row
        add_job(w, arena_printf(&w->arena, "%c>%c", 'a' + i / 2, 'b' + i / 2));
    for (int i = 1; i <= w->n; i++)
        run(w, i % w->n);
    assert_int_equal(follow(w, 0), TOO_MANY);
}

static void test_a_full_log_is_conservative_and_keeps_advancing(void **state)
{
    enum { MANY = 3 * PROGRESS_ENTRIES_MAX };
    struct world *w = *state;
    int64_t at = 0;

    add_job(w, "a>b");
    struct job_progress *p = w->jobs[0].progress;
    for (int64_t next = 1; next <= MANY; next++)
        commit(w, 0, next);
    publish(w, 0, 7); // the outputs lag by more commits than the log holds
    assert_true(job_progress_reached(p, &(struct progress_goal){{"a", 0}, 6}, &at));
    assert_false(job_progress_reached(p, &(struct progress_goal){{"a", 0}, 7}, &at));
    int64_t first_at = at;
    for (int64_t next = MANY + 1; next <= MANY + MANY; next++) {
        commit(w, 0, next);
        publish(w, 0, next);
    }
    assert_true(job_progress_reached(p, &(struct progress_goal){{"a", 0}, 6}, &at));
    assert_in_range(at, first_at + 1, w->now - PROGRESS_ENTRIES_MAX);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int suite_http_position_paths(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_each_hop_reads_after_the_one_before_has_published),
        TEST(test_both_sides_of_a_diamond_count_and_nothing_else),
        TEST(test_cycles_are_cut),
        TEST(test_only_the_shard_of_the_partition_counts_at_first),
        TEST(test_a_missing_path_and_a_job_that_does_not_run),
        TEST(test_the_number_of_hops_is_bounded),
        TEST(test_a_full_log_is_conservative_and_keeps_advancing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
