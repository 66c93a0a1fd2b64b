// SPDX-License-Identifier: Apache-2.0
//
// Tests the row cache and the time-ordered heap that stateful operators share.
#include "operators/cache/due_time_heap.h"
#include "operators/cache/keyed.h"
#include "operators/cache/state_rowcache.h"
#include "tests/support/unit.h"

#define ITEMS 200
#define ITEM_BYTES 100
#define HEAP_ITEMS 7    // three levels
#define HEAP_CASES 2187 // 3^HEAP_ITEMS: all ways to give each item one of three times
#define ABSENT (-1)

struct item {
    uint8_t id;
    int64_t at; // the item's expected time in the heap, or ABSENT
    int drops;
    struct cached cached;
    struct due_link due;
};

// --- the cache ---

static struct item *item_of(struct cached *c)
{
    return container_of(c, struct item, cached);
}

static struct cached *find(struct rowcache *c, const struct item *x)
{
    return rowcache_find(c, bytes_of(&x->id, 1));
}

static void drop(void *owner, struct cached *entry)
{
    ((struct rowcache *)owner)->bytes -= ITEM_BYTES;
    item_of(entry)->drops++;
}

static void given_cache(struct rowcache *c, struct item *items)
{
    for (int i = 0; i < ITEMS; i++) {
        items[i] = (struct item){.id = (uint8_t)i};
        assert_null(find(c, &items[i]));
        rowcache_add(c, bytes_of(&items[i].id, 1), &items[i].cached);
        c->bytes += ITEM_BYTES;
    }
}

static int by_id(const void *a, const void *b)
{
    return item_of(*(struct cached *const *)a)->id - item_of(*(struct cached *const *)b)->id;
}

// An entry is on the dirty list once however often it changes, and can be added again in the next
// batch.
static void test_dirty_list(void **state)
{
    struct rowcache c = {0};
    struct item items[ITEMS];

    (void)state;
    given_cache(&c, items);
    for (int step = 0; step < 2; step++) {
        for (int i = 0; i < 3 * ITEMS; i++)
            rowcache_list(&c, &items[i * 7 % ITEMS].cached);
        assert_int_equal(c.n_dirty, ITEMS);
        rowcache_sort(&c, by_id);
        for (int i = 0; i < ITEMS; i++)
            assert_ptr_equal(c.dirty[i], &items[i].cached);
        rowcache_unlist_all(&c);
        assert_int_equal(c.n_dirty, 0);
    }
    rowcache_clear(&c, drop, &c);
}

// A wrong hash would change no result, and only make the prefetches useless.
static void test_a_workers_hash_finds_the_entry(void **state)
{
    struct value parts[] = {value_text(BYTES_LIT("a")), value_float(2), value_bool(true)};
    struct value whole = {.type = VALUE_ARRAY, .array = &(struct value_array){3, parts}};
    struct value keys[] = {parts[0], parts[1], parts[2], whole};
    struct rowcache c = {0};
    struct item items[ARRAY_LEN(keys)] = {0};
    struct buf key = BUF_EMPTY;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        assert_int_equal(keyed_encode(&key, i < 3 ? &parts[i] : parts, i < 3 ? 1 : 3, NULL), 0);
        rowcache_add(&c, buf_bytes(&key), &items[i].cached);
        c.bytes += ITEM_BYTES;
    }
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        assert_ptr_equal(rowcache_guess_hash(&c, keyed_hash_key(&keys[i], &key)), &items[i].cached);
    assert_null(rowcache_guess_hash(&c, keyed_hash_key(&VALUE_OF_MISSING, &key)));
    rowcache_clear(&c, drop, &c);
    buf_deinit(&key);
}

// Eviction reaches every entry, the rest can still be found, and all bytes are released.
static void test_evict_all(void **state)
{
    struct rowcache c = {0};
    struct item items[ITEMS];

    (void)state;
    given_cache(&c, items);
    for (int n = 0; n < ITEMS; n++) {
        drop(&c, rowcache_evict(&c));
        for (int i = 0; i < ITEMS; i++)
            assert_ptr_equal(find(&c, &items[i]), items[i].drops > 0 ? NULL : &items[i].cached);
    }
    assert_null(rowcache_evict(&c));
    assert_int_equal(c.bytes, 0);
    rowcache_clear(&c, drop, &c);
}

// Eviction removes unused entries before recently used entries.
static void test_used_entries_stay(void **state)
{
    struct rowcache c = {0};
    struct item items[ITEMS];

    (void)state;
    given_cache(&c, items);
    drop(&c, rowcache_evict(&c)); // this first eviction clears every entry's CLOCK reference bit
    for (int n = 1; n < ITEMS / 2; n++) {
        struct cached *evicted;

        for (int i = 0; i < ITEMS; i += 2)
            (void)find(&c, &items[i]);
        evicted = rowcache_evict(&c);
        assert_int_equal(item_of(evicted)->id % 2, 1);
        drop(&c, evicted);
    }
    rowcache_clear(&c, drop, &c);
}

// Clearing drops each entry once, dirty or not, and leaves the cache usable.
static void test_clear(void **state)
{
    struct rowcache c = {0};
    struct item items[ITEMS];

    (void)state;
    for (int round = 0; round < 2; round++) {
        given_cache(&c, items);
        rowcache_list(&c, &items[3].cached);
        rowcache_clear(&c, drop, &c);
        assert_null(rowcache_evict(&c));
        for (int i = 0; i < ITEMS; i++)
            assert_int_equal(items[i].drops, 1);
    }
}

// --- the heap ---

static bool is_before(struct due_link *a, struct due_link *b)
{
    return container_of(a, struct item, due)->id < container_of(b, struct item, due)->id;
}

// Fills the heap, not in id order. The base-3 digits of `times` are the items' times.
static void given_heap(struct dueheap *h, struct item *items, int times)
{
    for (int n = 0; n < HEAP_ITEMS; n++, times /= 3) {
        int i = (3 * n + 2) % HEAP_ITEMS;

        items[i] = (struct item){.id = (uint8_t)i, .at = times % 3};
        dueheap_set(h, &items[i].due, items[i].at);
    }
}

// Empties the heap, which must give exactly the items that are not ABSENT, by time and then by id.
static void expect_in_order(struct dueheap *h, struct item *items, int n)
{
    for (int i = 0; i < n; i++)
        assert_int_equal(dueheap_has(&items[i].due), items[i].at != ABSENT);
    for (int64_t at = 0; at < 3; at++)
        for (int i = 0; i < n; i++) {
            if (items[i].at != at)
                continue;
            assert_ptr_equal(dueheap_first(h), &items[i].due);
            assert_int_equal(dueheap_first_at(h), at);
            dueheap_remove(h, &items[i].due);
        }
    assert_null(dueheap_first(h));
    assert_int_equal(dueheap_first_at(h), DUE_NEVER);
}

// In every small heap, the order holds after any item is removed or moved to any time.
static void test_move_and_remove(void **state)
{
    struct dueheap h = {.is_before = is_before};
    struct item items[HEAP_ITEMS];

    (void)state;
    for (int n = 0; n < HEAP_CASES * HEAP_ITEMS; n++)
        for (int64_t at = ABSENT; at < 3; at++) {
            struct item *x = &items[n % HEAP_ITEMS];

            given_heap(&h, items, n / HEAP_ITEMS);
            x->at = at;
            if (at == ABSENT)
                dueheap_remove(&h, &x->due);
            else
                dueheap_set(&h, &x->due, at);
            expect_in_order(&h, items, HEAP_ITEMS);
        }
    dueheap_clear(&h);
}

// The last item of a deeper heap may have to rise after it has filled a hole in another subtree.
static void test_random_changes_of_a_deep_heap(void **state)
{
    struct dueheap h = {.is_before = is_before};
    uint64_t seed = 1;

    (void)state;
    for (int round = 0; round < 100; round++) {
        struct item items[ITEMS];

        for (int i = 0; i < ITEMS; i++)
            items[i] = (struct item){.id = (uint8_t)i, .at = ABSENT};
        for (int change = 0; change < 4 * ITEMS; change++) {
            uint64_t bits = bytes_hash(BYTES_LIT("heap"), seed++);
            struct item *x = &items[(bits >> 2) % ITEMS];

            x->at = (int64_t)(bits % 4) + ABSENT;
            if (x->at == ABSENT)
                dueheap_remove(&h, &x->due);
            else
                dueheap_set(&h, &x->due, x->at);
        }
        expect_in_order(&h, items, ITEMS);
    }
    dueheap_clear(&h);
}

// Removing the items later than a given time keeps the items at exactly that time, and keeps the
// heap ordered.
static void test_remove_after(void **state)
{
    struct dueheap h = {.is_before = is_before};
    struct item items[HEAP_ITEMS];

    (void)state;
    for (int times = 0; times < HEAP_CASES; times++)
        for (int64_t at = -1; at < 3; at++) {
            given_heap(&h, items, times);
            dueheap_remove_after(&h, at);
            for (int i = 0; i < HEAP_ITEMS; i++)
                items[i].at = items[i].at > at ? ABSENT : items[i].at;
            expect_in_order(&h, items, HEAP_ITEMS);
        }
    dueheap_clear(&h);
}

// Clearing a heap unlinks its items, so that they can be inserted again.
static void test_heap_clear(void **state)
{
    struct dueheap h = {.is_before = is_before};
    struct item items[HEAP_ITEMS];

    (void)state;
    given_heap(&h, items, 0);
    dueheap_clear(&h);
    for (int i = 0; i < HEAP_ITEMS; i++) {
        assert_false(dueheap_has(&items[i].due));
        dueheap_remove(&h, &items[i].due);
        dueheap_set(&h, &items[i].due, 0);
    }
    expect_in_order(&h, items, HEAP_ITEMS);
    dueheap_clear(&h);
}

int suite_operators_cache(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_dirty_list),
        cmocka_unit_test(test_evict_all),
        cmocka_unit_test(test_used_entries_stay),
        cmocka_unit_test(test_clear),
        cmocka_unit_test(test_move_and_remove),
        cmocka_unit_test(test_random_changes_of_a_deep_heap),
        cmocka_unit_test(test_remove_after),
        cmocka_unit_test(test_heap_clear),
        cmocka_unit_test(test_a_workers_hash_finds_the_entry),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
