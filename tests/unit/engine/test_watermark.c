// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "runtime/engine/input/watermark.h"

struct rig {
    struct watermark m;
    struct watermark_part parts[3];
    bool drained[3];
};

static void given(struct rig *r, int n, int64_t disorder, int64_t idle)
{
    *r = (struct rig){.m = watermark_new(disorder, idle)};
    r->m.n = n;
    r->m.parts = r->parts;
    for (int i = 0; i < n; i++)
        r->parts[i] = watermark_part_new(WATERMARK_NONE);
}

// Read at the wall clock 1000.
static bool record(struct watermark *m, int i, int64_t t)
{
    return watermark_record(m, i, t, 1000);
}

static bool clock_at(struct watermark *m, const bool *drained, int64_t now)
{
    watermark_look(m, drained, now);
    return watermark_clock(m, now, watermark_quiet(m, now) && watermark_waits(m));
}

// W is the newest event time minus the disorder, and never goes back.
static void test_record(void **state)
{
    struct rig r;

    (void)state;
    given(&r, 1, 5, 100);
    assert_true(record(&r.m, 0, 50));
    assert_int_equal(r.m.w, 45);
    assert_false(record(&r.m, 0, 40));
    assert_int_equal(r.m.w, 45);
    assert_true(record(&r.m, 0, 60));
    assert_int_equal(r.m.w, 55);
}

// A source stands where its slowest partition stands; one that was never heard of holds it.
static void test_minimum(void **state)
{
    struct rig r;

    (void)state;
    given(&r, 2, 0, 100);
    assert_false(record(&r.m, 0, 50));
    assert_int_equal(r.m.w, WATERMARK_NONE);
    assert_true(record(&r.m, 1, 30));
    assert_int_equal(r.m.w, 30);
    assert_true(record(&r.m, 1, 70));
    assert_int_equal(r.m.w, 50);
}

// A partition that is drained for idle_ms holds nobody back; coming back with older records it
// moves nothing backwards.
static void test_idle(void **state)
{
    struct rig r;

    (void)state;
    given(&r, 2, 0, 100);
    (void)record(&r.m, 0, 50);
    (void)record(&r.m, 1, 10);
    r.drained[1] = true;
    assert_false(clock_at(&r.m, r.drained, 1000));
    assert_int_equal(watermark_next(&r.m, 1000), 1100);
    assert_false(clock_at(&r.m, r.drained, 1099));
    assert_true(clock_at(&r.m, r.drained, 1100));
    assert_int_equal(r.m.w, 50);
    assert_false(record(&r.m, 1, 20));
    assert_int_equal(r.m.w, 50);
    (void)record(&r.m, 0, 90);
    assert_int_equal(r.m.w, 50); // now partition 1 counts again
    assert_true(record(&r.m, 1, 80));
    assert_int_equal(r.m.w, 80);
}

// When everything has been drained for idle_ms, W goes on at the pace of the clock from where event
// time stands, never to the clock itself; idle = false turns that off.
static void test_clock(void **state)
{
    struct rig r;

    (void)state;
    given(&r, 1, 5, 100);
    (void)record(&r.m, 0, 500);
    r.drained[0] = true;
    (void)clock_at(&r.m, r.drained, 1000);
    assert_int_equal(r.m.w, 495);
    assert_int_equal(watermark_at(&r.m, 1150), 545); // 500 + 150 - 100 - 5
    assert_false(clock_at(&r.m, r.drained, 1100));
    assert_true(clock_at(&r.m, r.drained, 1150));
    assert_int_equal(r.m.w, 545);
    assert_int_equal(watermark_reaches(&r.m, 1150, 700), 1305);
    assert_true(clock_at(&r.m, r.drained, 1305));
    assert_int_equal(r.m.w, 700);
    given(&r, 1, 5, -1);
    (void)record(&r.m, 0, 500);
    r.drained[0] = true;
    assert_false(clock_at(&r.m, r.drained, 1000));
    assert_false(clock_at(&r.m, r.drained, 1000000));
    assert_int_equal(watermark_next(&r.m, 1000), INT64_MAX);
    assert_int_equal(watermark_reaches(&r.m, 1000, 2000), INT64_MAX);
}

// The newest record counts, not the last; a source that never had one stays without a time.
static void test_newest(void **state)
{
    struct rig r;

    (void)state;
    given(&r, 2, 0, 100);
    r.drained[0] = r.drained[1] = true;
    (void)clock_at(&r.m, r.drained, 1000);
    assert_false(clock_at(&r.m, r.drained, 9000));
    assert_int_equal(r.m.w, WATERMARK_NONE);
    assert_true(watermark_silent(&r.m, 9000));
    assert_int_equal(watermark_lets(&r.m, 9000), 8900); // it holds up nobody else
    (void)watermark_record(&r.m, 0, 500, 9000);
    (void)watermark_record(&r.m, 0, 200, 9050);
    (void)clock_at(&r.m, r.drained, 9060);
    (void)clock_at(&r.m, r.drained, 9200);
    assert_int_equal(r.m.w, 600);
    assert_false(watermark_silent(&r.m, 9200));
}

// A clock that has been set back says nothing about the time since.
static void test_clock_back(void **state)
{
    struct rig r;

    (void)state;
    given(&r, 1, 0, 100);
    (void)record(&r.m, 0, 500);
    r.drained[0] = true;
    (void)clock_at(&r.m, r.drained, 400);
    (void)clock_at(&r.m, r.drained, 500);
    assert_int_equal(r.m.w, 500);
    (void)clock_at(&r.m, r.drained, 650);
    assert_int_equal(r.m.w, 650);
}

// Looking at the clock moves nothing and makes nothing idle; it says what a step would do.
static void test_look(void **state)
{
    struct rig r;

    (void)state;
    given(&r, 1, 5, 100);
    (void)record(&r.m, 0, 500);
    r.drained[0] = true;
    watermark_look(&r.m, r.drained, 1000);
    watermark_look(&r.m, r.drained, 1200);
    assert_int_equal(watermark_at(&r.m, 1200), 595);
    assert_int_equal(r.m.w, 495);
    assert_false(r.parts[0].idle);
    r.drained[0] = false; // something came: as if nobody had looked
    watermark_look(&r.m, r.drained, 1300);
    assert_int_equal(watermark_at(&r.m, 1300), 495);
    assert_false(watermark_clock(&r.m, 1300, false));
    assert_int_equal(r.m.w, 495);
}

// The clock does not overtake what waits to be read (the job was down); a quiet source wakes as a
// whole, so that the first partition's records do not make the next one's late.
static void test_wake(void **state)
{
    struct rig r;

    (void)state;
    given(&r, 2, 5, 100);
    (void)record(&r.m, 0, 500);
    r.drained[0] = r.drained[1] = true;
    (void)clock_at(&r.m, r.drained, 1000);
    assert_true(clock_at(&r.m, r.drained, 1150)); // both are idle
    assert_int_equal(r.m.w, 545);
    r.drained[1] = false;
    assert_false(clock_at(&r.m, r.drained, 1200));
    assert_int_equal(r.m.w, 545);
    assert_true(watermark_record(&r.m, 1, 990000, 1200));
    assert_int_equal(r.m.w, 595); // the other one's silence until now
    r.drained[1] = true;
    assert_false(clock_at(&r.m, r.drained, 1210));
    assert_false(watermark_record(&r.m, 0, 600, 1210)); // not late
    assert_true(watermark_record(&r.m, 0, 700000, 1210));
    assert_int_equal(r.m.w, 699995);
    (void)clock_at(&r.m, r.drained, 1220);
    assert_true(clock_at(&r.m, r.drained, 1320)); // silent for idle_ms again
    assert_int_equal(r.m.w, 990015);
}

// What the partitions keep is enough: a restart in between changes no W that comes after.
static void test_restart(void **state)
{
    static const int64_t times[][2] = {{0, 10}, {1, 40}, {0, 60}, {1, 20}, {0, 90}, {1, 95}};
    struct rig a, b;

    (void)state;
    given(&a, 2, 3, 100);
    given(&b, 2, 3, 100);
    for (size_t i = 0; i < 6; i++) {
        bool drained[2] = {i != 2, i == 3};
        (void)record(&a.m, (int)times[i][0], times[i][1]);
        (void)record(&b.m, (int)times[i][0], times[i][1]);
        (void)clock_at(&a.m, drained, 1000 + 60 * (int64_t)i);
        (void)clock_at(&b.m, drained, 1000 + 60 * (int64_t)i);
        b.m.w = WATERMARK_NONE;
        watermark_loaded(&b.m);
        assert_int_equal(a.m.w, b.m.w);
    }
}

// Event times near the ends of int64 saturate instead of wrapping.
static void test_extremes(void **state)
{
    struct rig r;

    (void)state;
    given(&r, 1, 1000, 100);
    (void)record(&r.m, 0, INT64_MIN + 5);
    assert_true(r.m.w < INT64_MIN + 10);
    (void)record(&r.m, 0, INT64_MAX);
    assert_int_equal(r.m.w, INT64_MAX - 1000);
}

// An idle partition counts again while a transaction holds its records, and no longer after that.
static void test_held(void **state)
{
    struct rig r;

    (void)state;
    given(&r, 2, 0, 100);
    r.drained[1] = true;
    record(&r.m, 0, 50);
    clock_at(&r.m, r.drained, 1000);
    clock_at(&r.m, r.drained, 2000);
    assert_true(r.parts[1].idle);
    r.drained[1] = false;
    r.parts[1].held = true;
    clock_at(&r.m, r.drained, 3000);
    record(&r.m, 0, 900);
    clock_at(&r.m, r.drained, 9000);
    assert_int_equal(r.m.w, 50);
    r.drained[1] = true;
    r.parts[1].held = false;
    clock_at(&r.m, r.drained, 9001);
    assert_int_equal(r.m.w, 900);
}

// A late record that is the newest one does not move the time at which the clock passed it.
static void test_clock_at_is_not_in_the_future(void **state)
{
    struct rig r;

    (void)state;
    given(&r, 1, 0, 100);
    record(&r.m, 0, 50);
    r.drained[0] = true;
    clock_at(&r.m, r.drained, 1000);
    assert_int_equal(watermark_clock_at(&r.m, 1000), WATERMARK_NONE);
    assert_true(clock_at(&r.m, r.drained, 1500));
    assert_int_equal(watermark_clock_at(&r.m, 1500), 1500);
    assert_false(watermark_record(&r.m, 0, 60, 1500));
    assert_int_equal(watermark_clock_at(&r.m, 1500), 1500);
    assert_int_equal(watermark_clock_at(&r.m, 1550), 1500);
}

int suite_engine_watermark(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_record),  cmocka_unit_test(test_minimum),
        cmocka_unit_test(test_idle),    cmocka_unit_test(test_clock),
        cmocka_unit_test(test_newest),  cmocka_unit_test(test_clock_back),
        cmocka_unit_test(test_look),    cmocka_unit_test(test_wake),
        cmocka_unit_test(test_restart), cmocka_unit_test(test_extremes),
        cmocka_unit_test(test_held),    cmocka_unit_test(test_clock_at_is_not_in_the_future),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
