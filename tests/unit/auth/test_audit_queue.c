// SPDX-License-Identifier: Apache-2.0
//
// The audit queue with a simulated clock: coalescing, bounds, and text from strangers.
#include "tests/support/unit.h"

#include <pthread.h>
#include <stdio.h>

#include "runtime/auth/audit_queue.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/record/json_get.h"

struct fixture {
    struct clock_fake clock;
    struct audit *audit;
    struct arena arena;
};

// The records that one call of drain has removed.
struct drained {
    int64_t records, changes;
    int64_t counted, lost; // the sums of `count` in the other records, and in those of lost events
    struct value last;
};

static int setup(void **state)
{
    struct fixture *f = *state = heap_zalloc(sizeof *f);

    clock_fake_init(&f->clock, INT64_C(1767225600000));
    f->audit = audit_new(&f->clock.base);
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    failpoint_arm(NULL);
    audit_free(f->audit);
    arena_deinit(&f->arena);
    heap_free(f);
    return 0;
}

static void deny(struct fixture *f, const char *principal, int topic)
{
    char name[32];

    snprintf(name, sizeof name, "t%d", topic);
    audit_record(f->audit, &(struct audit_event){.verdict = AUDIT_DENIED,
                                                 .principal = principal,
                                                 .address = "10.0.0.1",
                                                 .operation = "Write",
                                                 .resource_type = "topic",
                                                 .resource = bytes_str(name),
                                                 .detail = "Produce"});
}

static void change(struct fixture *f, struct bytes resource)
{
    audit_record(f->audit, &(struct audit_event){.verdict = AUDIT_CHANGED,
                                                 .operation = "CreateTopics",
                                                 .resource = resource});
}

static struct drained drain(struct fixture *f)
{
    struct drained d = {0};
    struct audit_entry entry;

    while (audit_peek(f->audit, &entry, 1) == 1) {
        assert_true(bytes_is_utf8(entry.json));
        assert_int_equal(
            value_decode(FORMAT_JSON, arena_copy(&f->arena, entry.json), &f->arena, &d.last, NULL),
            0);
        bool is_lost = strcmp(json_get_text(&d.last, "verdict", "", &f->arena), "lost") == 0;
        *(is_lost ? &d.lost : &d.counted) += json_get_int(&d.last, "count", -1, &f->arena);
        d.records++;
        d.changes += entry.is_change;
        audit_remove(f->audit, 1);
    }
    return d;
}

static void a_record_has_every_field_and_stays_until_it_is_removed(void **state)
{
    struct fixture *f = *state;
    struct audit_entry entries[2];

    audit_record(NULL, &(struct audit_event){.operation = "Login"});
    deny(f, "User:alice", 1);
    assert_int_equal(audit_peek(f->audit, entries, 2), 1);
    assert_int_equal(audit_peek(f->audit, entries, 2), 1);
    assert_string_equal(
        (const char *)arena_copy(&f->arena, entries[0].json).p,
        "{\"time\":\"2026-01-01T00:00:00.000Z\",\"count\":1,\"verdict\":\"denied\","
        "\"via\":\"kafka\",\"address\":\"10.0.0.1\",\"operation\":\"Write\","
        "\"principal\":\"User:alice\",\"resource_type\":\"topic\",\"resource\":\"t1\","
        "\"detail\":\"Produce\",\"reason\":null}");
}

static void repetitions_give_one_record_a_minute(void **state)
{
    struct fixture *f = *state;

    deny(f, "User:alice", 1);
    assert_int_equal(drain(f).records, 1);
    for (int minute = 0; minute < 3; minute++) {
        for (int i = 0; i < 50; i++)
            deny(f, "User:alice", 1);
        clock_fake_advance(&f->clock, AUDIT_WINDOW_MS - 1);
        assert_int_equal(drain(f).records, 0);
        clock_fake_advance(&f->clock, 1);

        struct drained d = drain(f);
        assert_int_equal(d.records, 1);
        assert_int_equal(d.counted, 50);
    }
    clock_fake_advance(&f->clock, AUDIT_WINDOW_MS);
    assert_int_equal(drain(f).records, 0);
    deny(f, "User:alice", 1); // after a quiet minute it is reported at once again
    deny(f, "User:alice", 2);
    deny(f, "User:bob", 1);
    assert_int_equal(drain(f).records, 3);
}

static void changes_are_never_coalesced(void **state)
{
    change(*state, BYTES_LIT("t"));
    change(*state, BYTES_LIT("t"));
    assert_int_equal(drain(*state).changes, 2);
}

static struct drained flood_with_names(struct fixture *f)
{
    for (int i = 0; i < 5000; i++)
        deny(f, "User:mallory", i);
    audit_close_windows(f->audit);
    return drain(f);
}

static void one_caller_gets_a_bounded_number_of_records(void **state)
{
    struct fixture *f = *state;
    struct drained d = flood_with_names(f);

    assert_int_equal(d.records, AUDIT_NAMES_MAX + 2);
    assert_int_equal(d.counted, 5000);
    assert_int_equal(json_get(&d.last, "resource", &f->arena).type, VALUE_NULL);
    assert_string_equal(json_get_text(&d.last, "principal", "", &f->arena), "User:mallory");
    assert_int_equal(flood_with_names(f).records, AUDIT_NAMES_MAX + 2);
    failpoint_arm("audit_no_coalescing");
    assert_int_equal(flood_with_names(f).records, 5000);
}

static void refusals_do_not_displace_changes_and_every_event_is_counted(void **state)
{
    struct fixture *f = *state;
    struct audit_entry first;
    int64_t events = 0;
    char user[32];

    for (int minute = 0; minute < 7; minute++) { // nothing is written meanwhile
        for (int i = 0; i < 2 * AUDIT_WINDOWS_MAX; i++, events++) {
            snprintf(user, sizeof user, "User:%lld", (long long)events);
            deny(f, user, 0);
        }
        clock_fake_advance(&f->clock, AUDIT_WINDOW_MS);
        assert_int_equal(audit_peek(f->audit, &first, 1), 1);
    }
    for (int i = 0; i < AUDIT_QUEUE_MAX; i++, events++)
        change(f, BYTES_LIT("t"));
    clock_fake_advance(&f->clock, AUDIT_WINDOW_MS);

    struct drained d = drain(f);
    assert_int_equal(d.records, AUDIT_QUEUE_MAX + 1); // the last is the count of lost events
    assert_in_range(d.changes, AUDIT_QUEUE_MAX - AUDIT_REFUSALS_MAX - 7, AUDIT_QUEUE_MAX);
    assert_int_equal(d.lost, audit_lost(f->audit));
    assert_int_equal(d.counted + d.lost, events);
}

static const char *stored_name(struct fixture *f, struct bytes name)
{
    change(f, name);

    struct drained d = drain(f);
    assert_string_equal(json_get_text(&d.last, "verdict", "", &f->arena), "changed");
    return json_get_text(&d.last, "resource", "", &f->arena);
}

static void names_from_strangers_stay_short_text(void **state)
{
    static const char injection[] = "\",\"verdict\":\"lost\\";
    struct fixture *f = *state;
    size_t n = 1 << 20;
    uint8_t *huge = memset(arena_alloc(&f->arena, n), 0xff, n);

    assert_string_equal(stored_name(f, bytes_str(injection)), injection);
    assert_string_equal(stored_name(f, BYTES_LIT("a\0\n\x1b\xc2\x9b\xffü")), "a�����ü");
    assert_in_range(strlen(stored_name(f, bytes_of(huge, n))), 256, 263);
    assert_non_null(strstr(stored_name(f, bytes_of(huge, n)), "…"));
}

static void *deny_many(void *arg)
{
    for (int i = 0; i < 1000; i++)
        deny(arg, "User:alice", i % 7);
    return NULL;
}

static void threads_lose_no_count(void **state)
{
    struct fixture *f = *state;
    pthread_t threads[4];

    for (size_t i = 0; i < ARRAY_LEN(threads); i++)
        assert_int_equal(pthread_create(&threads[i], NULL, deny_many, f), 0);
    int64_t counted = drain(f).counted;
    for (size_t i = 0; i < ARRAY_LEN(threads); i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    audit_close_windows(f->audit);
    assert_int_equal(counted + drain(f).counted, 4000);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int suite_auth_audit_queue(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_record_has_every_field_and_stays_until_it_is_removed),
        CASE(repetitions_give_one_record_a_minute),
        CASE(changes_are_never_coalesced),
        CASE(one_caller_gets_a_bounded_number_of_records),
        CASE(refusals_do_not_displace_changes_and_every_event_is_counted),
        CASE(names_from_strangers_stay_short_text),
        CASE(threads_lose_no_count),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
