// SPDX-License-Identifier: Apache-2.0
//
// Tests the server-side partition assignors, and topic subscription by pattern.
#include "tests/unit/broker/broker_tests.h"

#include <stdio.h>

#include "runtime/base/assert.h"
#include "runtime/broker/groups/assignors.h"
#include "runtime/broker/topic_list_snapshot.h"

enum { TOPICS = 3, MEMBERS = 12, PARTITIONS = 40 };

struct table {
    int32_t sizes[TOPICS];
    int owners[TOPICS][PARTITIONS];
    int shares[MEMBERS];
};

// Assigns partitions to the first n_members members, which subscribe to all topics. Returns how
// many partitions were taken away from one of them.
static int when_assigned(struct table *t, const char *assignor, int n_members)
{
    struct table before = *t;
    struct assignor_topic topics[TOPICS];
    bool all[MEMBERS];
    struct arena arena;
    int moved = 0;

    memset(all, true, sizeof all);
    memset(t->shares, 0, sizeof t->shares);
    for (int i = 0; i < TOPICS; i++) {
        topics[i] = (struct assignor_topic){t->sizes[i], all, t->owners[i]};
        for (int p = 0; p < t->sizes[i]; p++)
            if (t->owners[i][p] >= n_members)
                t->owners[i][p] = NO_OWNER;
    }
    arena_init(&arena);
    assignor_named(bytes_str(assignor))
        ->assign(&(struct assignor_input){topics, TOPICS, n_members, &arena});
    arena_deinit(&arena);
    for (int i = 0; i < TOPICS; i++)
        for (int p = 0; p < t->sizes[i]; p++) {
            assert_in_range(t->owners[i][p], 0, (unsigned)n_members - 1);
            t->shares[t->owners[i][p]]++;
            moved += before.owners[i][p] < n_members && before.owners[i][p] != t->owners[i][p];
        }
    return moved;
}

static void expect_balanced(const struct table *t, int total, int n_members)
{
    for (int m = 0; m < n_members; m++)
        assert_true(t->shares[m] == total / n_members || t->shares[m] == total / n_members + 1);
}

static void uniform_is_balanced_and_moves_the_minimum(void **state)
{
    (void)state;
    for (int size = 1; size <= PARTITIONS; size++) {
        struct table t = {.sizes = {size, 1, 1 + size / 3}};
        int total = t.sizes[0] + t.sizes[1] + t.sizes[2];

        for (int n = 2; n <= MEMBERS; n++) {
            assert_int_equal(when_assigned(&t, "uniform", n), total / n);
            expect_balanced(&t, total, n);
        }
        for (int n = MEMBERS; n > 0; n--) {
            assert_int_equal(when_assigned(&t, "uniform", n), 0);
            expect_balanced(&t, total, n);
        }
    }
}

static void range_splits_equally_sized_topics_identically(void **state)
{
    static const int of_eight[] = {0, 0, 0, 1, 1, 1, 2, 2}, of_two[] = {0, 1};
    struct table t = {.sizes = {8, 2, 8}};

    (void)state;
    when_assigned(&t, "range", 3);
    assert_memory_equal(t.owners[0], of_eight, sizeof of_eight);
    assert_memory_equal(t.owners[1], of_two, sizeof of_two);
    assert_memory_equal(t.owners[2], of_eight, sizeof of_eight);
}

// Returns the number of matching topics, or the error.
static int matches(const char *pattern, const struct topic_list *l)
{
    struct topic_names found = {0};
    struct topic_visibility all = {0};
    int rc = topic_pattern_match(bytes_str(pattern), l, &all, &found, NULL), n = found.n;

    topic_names_clear(&found);
    return rc < 0 ? rc : n;
}

static void patterns_match_whole_names_in_the_syntax_of_re2(void **state)
{
    static const char *const names[] = {"Shop", "shop", "shop.1", "shop.22", "workshop"};
    static const struct {
        const char *pattern;
        int result;
    } cases[] = {{"shop", 1},
                 {"sho", 0},
                 {"shop.*", 3},
                 {"shop.*?", 3},
                 {"shop|shop\\.1", 2},
                 {"(^shop\\..*)|(^work.*$)", 3},
                 {"(?i)shop", 2},
                 {"(?-i:shop)", 1},
                 {"\\Qshop.\\E\\d{2}", 1},
                 {"(?P<n>[[:lower:]]+)", 2},
                 {"\\p{Lu}\\w+\\z", 1},
                 {"[(?=]*shop", 1},
                 {"(", LEAT_EINVAL},
                 {"*", LEAT_EINVAL},
                 {"(s)*+", LEAT_EINVAL},
                 {"(?!work).*", LEAT_EINVAL},
                 {".*(?<=p)", LEAT_EINVAL},
                 {"(.)\\1", LEAT_EINVAL},
                 {"(s(?1)?)", LEAT_EINVAL},
                 {"(*UTF)shop", LEAT_EINVAL}};
    struct topic_list l;

    (void)state;
    topic_list_init(&l, 1, ARRAY_LEN(names));
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        topic_list_add(&l, bytes_str(names[i]), uuid_random(), 1);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        if (matches(cases[i].pattern, &l) != cases[i].result)
            fail_msg("%s gives %d", cases[i].pattern, matches(cases[i].pattern, &l));
    topic_list_deinit(&l);
}

static void the_cost_of_a_pattern_is_bounded(void **state)
{
    struct topic_list l;
    char name[64];

    (void)state;
    topic_list_init(&l, 1, 10000);
    for (int i = 0; i < 10000; i++) {
        snprintf(name, sizeof name, "company.department.service.events.v1.%05d", i);
        topic_list_add(&l, bytes_str(name), (struct uuid){{0}}, 1);
        if (i > 0)
            continue;
        assert_int_equal(matches("(.|.)*[xy]", &l), 0); // would hang a backtracking regex engine
        assert_int_equal(matches("(.|.)*[xy]|.*0", &l), 1);
    }
    assert_int_equal(matches(".*\\.(events|orders)\\..*7", &l), 1000);
    assert_int_equal(matches("(.*.?){100}[xy]", &l), LEAT_ELIMIT);
    assert_int_equal(matches("(.+)+[xy]", &l), LEAT_ELIMIT);
    topic_list_deinit(&l);
}

int assignor_tests(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(uniform_is_balanced_and_moves_the_minimum),
        cmocka_unit_test(range_splits_equally_sized_topics_identically),
        cmocka_unit_test(patterns_match_whole_names_in_the_syntax_of_re2),
        cmocka_unit_test(the_cost_of_a_pattern_is_bounded),
    };

    return cmocka_run_group_tests_name("assignors", tests, NULL, NULL);
}
