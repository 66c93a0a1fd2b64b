// SPDX-License-Identifier: Apache-2.0
//
// Tests how often the idle predictor's lock collides with writers that have no busy timeout. Each
// write pattern is simulated for an hour: a poll every 20 ms, and a 12 ms lock when the predictor
// allows it, at most every 3 s (the server locks far less often).
#include "runtime/connect/sqlite/writer_idle_predictor.h"
#include "runtime/base/random.h"
#include "tests/support/unit.h"

enum { HOUR_MS = 3600 * 1000, LOCK_MS = 12, PAUSE_MS = 3000, PROGRAMS = 3 };

struct program {
    int every_ms;  // 0: unused entry
    int jitter_ms; // maximum random delay of each commit
    int64_t next_ms;
};

struct outcome {
    int commits, met, locked;
};

static int64_t first_of(const struct program *p)
{
    int64_t first = INT64_MAX;

    for (int i = 0; i < PROGRAMS; i++)
        if (p[i].every_ms > 0 && p[i].next_ms < first)
            first = p[i].next_ms;
    return first;
}

static void schedule_next(struct program *p, int64_t at, struct random *r)
{
    for (int i = 0; i < PROGRAMS; i++)
        if (p[i].every_ms > 0 && p[i].next_ms == at)
            p[i].next_ms += p[i].every_ms + (int64_t)random_below(r, 1 + (uint64_t)p[i].jitter_ms);
}

static struct outcome simulate_hour(struct program *p)
{
    struct idle_predictor rhythm = {0};
    struct outcome o = {0};
    int64_t newest = 0, locked_until = 0;
    struct random r;

    random_seed(&r, 1);
    for (int i = 0; i < PROGRAMS; i++)
        p[i].next_ms = 1 + 7 * i;
    for (int64_t now = 20; now < HOUR_MS; now += 20) {
        int before = o.commits;
        for (int64_t at = first_of(p); at <= now; at = first_of(p)) {
            // The first three commits are not counted as collisions, because the predictor needs
            // them to learn.
            o.met += at <= locked_until && o.commits > 2;
            o.commits++;
            newest = at;
            schedule_next(p, at, &r);
        }
        if (o.commits > before)
            idle_predictor_commit(&rhythm, newest, (uint32_t)o.commits);
        if (now < locked_until + PAUSE_MS || !idle_predictor_is_good(&rhythm, now, 3 * LOCK_MS))
            continue;
        locked_until = now + LOCK_MS;
        o.locked++;
    }
    return o;
}

// A periodic writer never finds the database locked by leat, whatever its period, and leat still
// gets to delete rows.
static void test_periodic_writers_never_collide(void **state)
{
    (void)state;
    for (int every = 10; every <= 5000; every += (every < 200 ? 10 : 23) * slice_factor()) {
        struct program p[PROGRAMS] = {{.every_ms = every}};
        struct outcome o = simulate_hour(p);
        if (o.met > 0 || (every >= 150 && o.locked < 300))
            fail_msg("every %d ms: %d of %d met a lock of %d", every, o.met, o.commits, o.locked);
    }
}

static void test_some_jitter_changes_nothing(void **state)
{
    (void)state;
    for (int every = 10; every <= 5000; every += (every < 200 ? 10 : 23) * slice_factor()) {
        struct program p[PROGRAMS] = {{.every_ms = every, .jitter_ms = 1 + every / 5}};
        struct outcome o = simulate_hour(p);
        if (o.met > 0 || (every >= 150 && o.locked < 300))
            fail_msg("every %d ms: %d of %d met a lock of %d", every, o.met, o.commits, o.locked);
    }
}

// The combined commits of several writers are not periodic, so some collide with leat's lock. Such
// collisions must be rare.
static void test_several_writers_rarely_collide(void **state)
{
    (void)state;
    for (int every = 50; every <= 5000; every += 50 * slice_factor()) {
        struct program p[PROGRAMS] = {{.every_ms = every},
                                      {.every_ms = every * 137 / 100},
                                      {.every_ms = every * 211 / 100, .jitter_ms = every}};
        struct outcome o = simulate_hour(p);
        if (o.met * 10 > o.locked + 30)
            fail_msg("every %d ms: %d of %d met a lock of %d", every, o.met, o.commits, o.locked);
    }
}

// A database file becomes safe to lock some time after its last write. A file that is written to
// continuously never becomes safe to lock.
static void test_writes_stop(void **state)
{
    struct idle_predictor r = {0};

    (void)state;
    for (int i = 1; i <= 100; i++)
        idle_predictor_commit(&r, i * 2000, (uint32_t)i);
    assert_true(idle_predictor_is_good(&r, 200100, 20));
    assert_false(idle_predictor_is_good(&r, 201990, 20));
    assert_false(idle_predictor_is_good(&r, 203000, 20));
    assert_true(idle_predictor_is_good(&r, 204100, 20));
    r = (struct idle_predictor){0};
    for (int i = 1; i <= 100; i++)
        idle_predictor_commit(&r, i * 10, (uint32_t)i);
    assert_false(idle_predictor_is_good(&r, 1001, 20));
    assert_false(idle_predictor_is_fair(&r, 1001, 20));
    assert_false(idle_predictor_is_good(&r, 2000, 20));
    assert_true(idle_predictor_is_good(&r, 3700, 20));
}

int suite_idle_predictor(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_periodic_writers_never_collide),
        cmocka_unit_test(test_some_jitter_changes_nothing),
        cmocka_unit_test(test_several_writers_rarely_collide),
        cmocka_unit_test(test_writes_stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
