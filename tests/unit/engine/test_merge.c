// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/random.h"
#include "runtime/engine/input/merge.h"

enum { PARTS = 7, LENGTH = 40 };

struct lists {
    int64_t time[PARTS][LENGTH], sent[PARTS][LENGTH];
    int n[PARTS], at[PARTS];
    uint32_t rank[PARTS];
    bool timed[PARTS], table[PARTS];
};

static void given_lists(struct lists *l, struct random *r, bool mixed)
{
    for (int p = 0; p < PARTS; p++) {
        l->n[p] = (int)random_below(r, LENGTH);
        l->at[p] = 0;
        l->rank[p] = (uint32_t)((p * 3 + 5) % PARTS);
        l->timed[p] = !mixed || random_below(r, 3) > 0;
        l->table[p] = mixed && random_below(r, 3) == 0;
        for (int i = 0; i < l->n[p]; i++) { // many equal times, out of order within a partition
            l->sent[p][i] = (int64_t)random_below(r, 20);
            l->time[p][i] = l->timed[p] ? (int64_t)random_below(r, 20) : l->sent[p][i];
        }
    }
}

static struct merge_head head(const struct lists *l, int p, int64_t shift)
{
    return (struct merge_head){.time = l->time[p][l->at[p]] + (l->timed[p] ? shift : 0),
                               .sent = l->sent[p][l->at[p]],
                               .rank = l->rank[p],
                               .timed = l->timed[p],
                               .table = l->table[p],
                               .part = p};
}

static void fill(struct merge *m, const struct lists *l, int64_t shift)
{
    merge_clear(m);
    for (int p = PARTS - 1; p >= 0; p--)
        if (l->at[p] < l->n[p])
            merge_push(m, head(l, p, shift));
}

static void advance(struct merge *m, struct lists *l, int p)
{
    if (++l->at[p] < l->n[p])
        merge_replace(m, l->time[p][l->at[p]], l->sent[p][l->at[p]]);
    else
        merge_pop(m);
}

static int smallest_head(const struct lists *l)
{
    int best = -1;

    for (int p = 0; p < PARTS; p++) {
        if (l->at[p] == l->n[p])
            continue;
        if (best < 0 || l->time[p][l->at[p]] < l->time[best][l->at[best]] ||
            (l->time[p][l->at[p]] == l->time[best][l->at[best]] && l->rank[p] < l->rank[best]))
            best = p;
    }
    return best;
}

static void seed_from_environment(struct random *r)
{
    uint64_t seed = getenv("SEED") != NULL ? strtoull(getenv("SEED"), NULL, 10) : 42;

    printf("seed %llu\n", (unsigned long long)seed);
    random_seed(r, seed);
}

// Among timed streams the smallest (event time, rank) goes next, whatever the heap's history.
static void test_order(void **state)
{
    struct random r;

    (void)state;
    seed_from_environment(&r);
    for (int round = 0; round < 500; round++) {
        struct merge_head heap[PARTS];
        struct merge m = {.heads = heap};
        struct lists l;

        given_lists(&l, &r, false);
        fill(&m, &l, 0);
        for (int p; (p = smallest_head(&l)) >= 0; advance(&m, &l, p))
            assert_int_equal(merge_top(&m)->part, p);
        assert_int_equal(m.n, 0);
    }
}

// Checks the three invariants of merge.c. A fresh merge of the same heads, with all event times
// shifted against the send times, must choose the same head.
static void test_tables_and_two_clocks(void **state)
{
    struct random r;

    (void)state;
    seed_from_environment(&r);
    for (int round = 0; round < 500; round++) {
        struct merge_head heap[PARTS], other[PARTS];
        struct merge m = {.heads = heap}, fresh = {.heads = other};
        struct lists l;

        given_lists(&l, &r, true);
        for (fill(&m, &l, 0); m.n > 0; advance(&m, &l, merge_top(&m)->part)) {
            const struct merge_head *next = merge_top(&m);

            fill(&fresh, &l, round % 2 ? 1000 : -1000);
            assert_int_equal(merge_top(&fresh)->part, next->part);
            for (int i = 0; i < m.n; i++)
                assert_false(!next->table && heap[i].table && heap[i].sent < next->sent);
        }
        assert_int_equal(smallest_head(&l), -1);
    }
}

static void test_table_sent_after_its_events(void **state)
{
    struct merge_head heap[2];
    struct merge m = {.heads = heap};

    (void)state;
    merge_push(&m, (struct merge_head){.time = 20, .sent = 100, .rank = 1, .timed = true});
    merge_push(&m, (struct merge_head){10, 200, 0, .timed = true, .table = true, .part = 1});
    assert_int_equal(merge_top(&m)->part, 1);
    merge_replace(&m, 30, 201);
    assert_int_equal(merge_top(&m)->part, 0);
}

int suite_engine_merge(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_order),
                                       cmocka_unit_test(test_tables_and_two_clocks),
                                       cmocka_unit_test(test_table_sent_after_its_events)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
