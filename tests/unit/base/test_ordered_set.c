// SPDX-License-Identifier: Apache-2.0
//
// Tests that the ordered set and the keyed hash stay fast for keys that a client has chosen.
#include <stdlib.h>

#include "runtime/base/endian.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/keyed_hash.h"
#include "runtime/base/ordered_set.h"
#include "runtime/base/random.h"
#include "tests/support/unit.h"

struct item {
    struct ordered_node node;
    uint8_t key[4];
    bool present;
};

static struct item *items_new(size_t n)
{
    struct item *items = calloc(n, sizeof *items);

    assert_non_null(items);
    for (size_t i = 0; i < n; i++)
        store_be32(items[i].key, (uint32_t)i);
    return items;
}

static struct bytes key_of(const struct item *x)
{
    return bytes_of(x->key, sizeof x->key);
}

static void test_agrees_with_an_array(void **state)
{
    enum { N = 300 };
    struct item *items = items_new(N);
    struct ordered_set set = {0};
    struct random r;

    (void)state;
    random_seed(&r, 1);
    for (int step = 0; step < 20000; step++) {
        struct item *x = &items[random_below(&r, N)], *next = x + 1, *first = items;

        if (!x->present && random_below(&r, 2) == 0) {
            ordered_set_add(&set, &x->node, key_of(x));
            x->present = true;
        } else {
            ordered_set_remove(&set, &x->node); // also when it is absent
            x->present = false;
        }
        while (next < items + N && !next->present)
            next++;
        while (first < items + N && !first->present)
            first++;
        assert_ptr_equal(ordered_set_find(&set, key_of(x)), x->present ? x : NULL);
        assert_ptr_equal(ordered_set_after(&set, key_of(x)), next < items + N ? next : NULL);
        assert_ptr_equal(ordered_set_after(&set, BYTES_NULL), first < items + N ? first : NULL);
    }
    free(items);
}

static void test_sorted_keys_give_a_shallow_tree(void **state)
{
    enum { N = 20000 };
    struct item *items = items_new(N);
    struct ordered_set set = {0};
    size_t steps = 0;

    (void)state;
    for (size_t i = 0; i < N; i++)
        ordered_set_add(&set, &items[i].node, key_of(&items[i]));
    for (size_t i = 0; i < N; i++)
        for (const struct ordered_node *at = set.root; at != &items[i].node; steps++)
            at = bytes_cmp(key_of(&items[i]), at->key) < 0 ? at->left : at->right;
    assert_in_range(steps / N, 10, 40); // 2 ln N is 20, and a list would need 10,000
    free(items);
}

// These keys zero a factor of bytes_hash, which is the control: there they all collide.
static void test_chosen_keys_do_not_collide_in_a_map(void **state)
{
    enum { N = 1000 };
    uint64_t key[2] = {0, 0x9e3779b97f4a7c15u};
    struct bytes k = bytes_of(key, sizeof key);
    uint64_t plain = bytes_hash(k, 12345);
    size_t displaced = 0;
    struct hashmap m;

    (void)state;
    hashmap_init(&m, 12345);
    for (key[0] = 0; key[0] < N; key[0]++) {
        assert_int_equal(bytes_hash(k, 12345), plain);
        assert_int_equal(bytes_hash_keyed(k, 0), bytes_hash(k, 0));
        hashmap_put(&m, k, &m);
    }
    for (size_t i = 0; i < m.cap; i++)
        if (m.slots[i].key.p != NULL)
            displaced += (i - m.slots[i].hash) & (m.cap - 1);
    assert_in_range(displaced, 0, 3 * N);
    hashmap_deinit(&m);
}

int suite_base_ordered_set(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_agrees_with_an_array),
        cmocka_unit_test(test_sorted_keys_give_a_shallow_tree),
        cmocka_unit_test(test_chosen_keys_do_not_collide_in_a_map),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
