// SPDX-License-Identifier: Apache-2.0
//
// The schedule of session keys against a plain heap, and the slab allocator of sessions, with
// seeded operations.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "operators/windows/session.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"

enum { KEYS = 300, STEPS = 20000, SEEDS = 8, OBJECTS = 2000 };

struct side {
    struct due_queue schedule;
    struct session_key keys[KEYS];
    uint8_t names[KEYS][8];
};

static struct side *side_new(bool with_queue)
{
    struct side *s = heap_zalloc(sizeof(*s));

    session_schedule_init(&s->schedule, with_queue);
    for (size_t i = 0; i < KEYS; i++) {
        store_be64(s->names[i], i);
        s->keys[i].k.key = bytes_of(s->names[i], 8);
        s->keys[i].at = DUE_NEVER;
    }
    return s;
}

static void side_free(struct side *s)
{
    due_queue_clear(&s->schedule);
    heap_free(s);
}

static ptrdiff_t first_of(const struct side *s)
{
    const struct session_key *k = session_schedule_first(&s->schedule);

    return k != NULL ? k - s->keys : -1;
}

// Sets times that mostly rise, with ties and disorder, and removes keys. Returns whether the
// schedule with a queue always has the same first key as the one without.
static bool agrees_with_heap(uint64_t seed)
{
    struct side *fast = side_new(true), *plain = side_new(false);
    struct random rnd;
    int64_t now = 0;
    bool same = true;

    random_seed(&rnd, seed);
    for (int i = 0; i < STEPS && same; i++) {
        uint64_t what = random_below(&rnd, 100), key = random_below(&rnd, KEYS);
        int64_t at = now - (int64_t)random_below(&rnd, what % 4 == 0 ? 1 + seed * seed : 1);

        now += random_below(&rnd, 1 + seed) == 0;
        if (what < (i / 2000 % 2 == 0 ? 20 : 60) && first_of(plain) >= 0) {
            key = (uint64_t)first_of(plain);
            at = DUE_NEVER;
        } else if (what >= 95) {
            at = DUE_NEVER;
        }
        session_schedule_set(&fast->schedule, &fast->keys[key], at);
        session_schedule_set(&plain->schedule, &plain->keys[key], at);
        same = first_of(fast) == first_of(plain) &&
               due_queue_first_at(&fast->schedule) == due_queue_first_at(&plain->schedule);
        assert_true(fast->schedule.cap <= (size_t)4 * KEYS);
    }
    side_free(fast);
    side_free(plain);
    return same;
}

static void test_queue_orders_like_heap(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        assert_true(agrees_with_heap(seed));
    failpoint_arm("session_queue_ignores_keys");
    assert_false(agrees_with_heap(1));
    failpoint_arm(NULL);
}

struct object {
    uint8_t *p;
    size_t n;
};

static void check_and_free(struct slabs *slabs, struct object *o, uint8_t fill)
{
    for (size_t i = 0; i < o->n; i++)
        assert_true(o->p[i] == fill);
    slab_free(slabs, o->p, o->n);
    o->p = NULL;
}

// Objects of any size are aligned and do not overlap, and the last one takes its slab with it.
static void test_slabs(void **state)
{
    static struct object objects[OBJECTS];
    struct slabs slabs = {0};
    struct random rnd;

    (void)state;
    random_seed(&rnd, 1);
    for (int step = 0; step < STEPS; step++) {
        size_t i = random_below(&rnd, OBJECTS);
        struct object *o = &objects[i];

        if (o->p != NULL) {
            check_and_free(&slabs, o, (uint8_t)i);
            continue;
        }
        o->n = step % 2 == 0 ? 104 : 1 + random_below(&rnd, 600);
        o->p = slab_alloc(&slabs, o->n);
        assert_int_equal((uintptr_t)o->p % 16, 0);
        memset(o->p, (uint8_t)i, o->n);
    }
    for (size_t i = 0; i < OBJECTS; i++)
        if (objects[i].p != NULL)
            check_and_free(&slabs, &objects[i], (uint8_t)i);
    for (size_t i = 0; i < SLAB_CLASSES; i++)
        assert_null(slabs.room[i]);
}

int suite_operators_session_schedule(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_queue_orders_like_heap),
                                       cmocka_unit_test(test_slabs)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
