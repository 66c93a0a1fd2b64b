// SPDX-License-Identifier: Apache-2.0
//
// Tests fault schedules: generated ones are feasible and round-trip as text, and shrinking works.
#include "runtime/testkit/shrink_fault_schedule.h"
#include "tests/support/unit.h"

static const int lanes[] = {0, 1, 2, 0, 1, 2, 0, 1, 2, 2, 2, 2};
static const struct schedule_space all = {.partitions = lanes, .n_records = 12, .n_partitions = 3};

static void note_disturbances(const struct schedule *s, bool seen[DISTURBANCES])
{
    unsigned sent = 0;

    for (size_t i = 0; i < s->n; i++) {
        const struct schedule_event *m = &s->events[i];

        seen[DISTURB_KILLS] |= m->kind == SCHEDULE_KILL || m->kind == SCHEDULE_RESTART;
        seen[DISTURB_POWER] |= m->kind == SCHEDULE_POWER;
        seen[DISTURB_BATCHES] |= m->kind == SCHEDULE_COMMIT || schedule_joins(s, i);
        if (m->kind != SCHEDULE_SEND)
            continue;
        if (sent >> m->n != 0)
            seen[(sent >> m->n & 1) != 0 ? DISTURB_DUPLICATES : DISTURB_ORDER] = true;
        sent |= 1u << m->n;
    }
    assert_int_equal(sent, (1u << ARRAY_LEN(lanes)) - 1);
}

static void seeds_have_every_disturbance_but_those_left_out(void **state)
{
    struct schedule s = {0}, read = {0};
    struct buf text = BUF_EMPTY;

    (void)state;
    for (int without = 0; without < 1 << DISTURBANCES; without++) {
        struct schedule_space space = all;
        bool seen[DISTURBANCES] = {false};

        for (int k = 0; k < DISTURBANCES; k++)
            space.without[k] = (without >> k & 1) != 0;
        for (int seed = 0; seed < 100; seed++) {
            schedule_generate(&s, &space, seed);
            note_disturbances(&s, seen);
            buf_clear(&text);
            schedule_write(&s, &text);
            assert_int_equal(schedule_read(&read, &space, buf_cstr(&text), NULL), 0);
            assert_true(schedule_eq(&s, &read));
        }
        for (int k = 0; k < DISTURBANCES; k++)
            assert_int_equal(seen[k], !space.without[k]);
    }
    schedule_deinit(&s);
    schedule_deinit(&read);
    buf_deinit(&text);
}

static void invalid_schedule_strings_are_rejected(void **state)
{
    static const char *const texts[] = {"",          "0",        "13",     "1+",
                                        "1,2",       "kill",     "kill:0", "power:1",
                                        "restart:1", "1+kill:1", "4 1",    "commit:99999999999"};
    struct schedule s = {0};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        assert_int_equal(schedule_read(&s, &all, texts[i], NULL), LEAT_EUSAGE);
    schedule_deinit(&s);
}

// Returns whether record 1 is sent after record 4. They share a partition, so only a duplicate of
// record 1 can do that.
static bool one_follows_four(void *arg, const struct schedule *s)
{
    bool four = false;

    (void)arg;
    for (size_t i = 0; i < s->n; i++) {
        if (s->events[i].kind == SCHEDULE_SEND && s->events[i].n == 0 && four)
            return true;
        four |= s->events[i].kind == SCHEDULE_SEND && s->events[i].n == 3;
    }
    return false;
}

static void shrinking_finds_the_smallest_feasible_schedule(void **state)
{
    struct shrink_config c = {.space = &all, .fails = one_follows_four, .events_max = 20};
    struct schedule s = {0};
    struct buf text = BUF_EMPTY;

    (void)state;
    assert_int_equal(schedule_read(&s, &all, "3+1+2 kill:3 6+4+5+1+7 commit:2 9+8+3", NULL), 0);
    assert_false(shrink(&s, &c));
    c.events_max = 10000;
    assert_true(shrink(&s, &c));
    schedule_write(&s, &text);
    assert_string_equal(buf_cstr(&text), "1 4 1");
    schedule_deinit(&s);
    buf_deinit(&text);
}

int suite_schedule(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(seeds_have_every_disturbance_but_those_left_out),
        cmocka_unit_test(invalid_schedule_strings_are_rejected),
        cmocka_unit_test(shrinking_finds_the_smallest_feasible_schedule),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
