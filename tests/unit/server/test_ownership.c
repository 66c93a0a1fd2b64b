// SPDX-License-Identifier: Apache-2.0
//
// Tests the state machine by which the server follows a replica's role, and the admission of
// readers on which its last transition relies.
#include <unistd.h>

#include "runtime/base/heap.h"
#include "runtime/db/db.h"
#include "runtime/db/db_reader_admission.h"
#include "runtime/server/failover/ownership.h"
#include "tests/support/unit.h"

static void a_failed_start_is_retried_after_a_pause(void **unused)
{
    struct ownership o = {0};
    struct ownership_facts f = {.now_ms = 5, .role = REPLICA_OWNER};

    (void)unused;
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_ACQUIRE);
    f.acquired = true;
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_OPEN);
    f.now_ms += OWNERSHIP_RETRY_MS - 1;
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_WAIT);
    f.now_ms++;
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_OPEN);
    f.opened = true;
    f.now_ms += OWNERSHIP_RETRY_MS;
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_WAIT);
    assert_int_equal(o.state, OWNERSHIP_SERVING);
}

static void a_slow_handover_is_dropped_but_readers_are_awaited(void **unused)
{
    struct ownership o = {.state = OWNERSHIP_SERVING};
    struct ownership_facts f = {
        .now_ms = 5, .role = REPLICA_HANDING_OVER, .acquired = true, .opened = true, .readers = 1};

    (void)unused;
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_CLOSE);
    f.now_ms += OWNERSHIP_HANDOVER_MS - 1;
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_WAIT);
    f.now_ms++;
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_DROP);
    f.role = REPLICA_DEPOSED;
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_WAIT);
    f.readers = 0;
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_RELEASE);
}

static void a_lost_job_is_closed_only_once_the_disk_responds(void **unused)
{
    struct ownership o = {.state = OWNERSHIP_SERVING};
    struct ownership_facts f = {
        .role = REPLICA_OWNER, .acquired = true, .opened = true, .is_disk_slow = true};

    (void)unused;
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_WAIT);
    f.role = REPLICA_DEPOSED;
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_SUSPEND);
    f.role = REPLICA_OWNER;
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_WAIT);
    f.is_disk_slow = false;
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_CLOSE);
    assert_int_equal(ownership_step(&o, &f), OWNERSHIP_RELEASE);
}

// Checks an action against the contract of replica.h, and applies it to the facts.
static void apply(enum ownership_action action, struct ownership_facts *f, bool *is_open, bool luck)
{
    if (action == OWNERSHIP_ACQUIRE) {
        assert_true(!f->acquired && f->role == REPLICA_OWNER);
        f->acquired = luck;
    } else if (action == OWNERSHIP_OPEN) {
        assert_true(f->acquired && !f->opened && f->role == REPLICA_OWNER);
        *is_open = true;
        f->opened = luck;
    } else if (action == OWNERSHIP_CLOSE) {
        assert_true(f->acquired);
        *is_open = f->opened = false;
    } else if (action == OWNERSHIP_RELEASE) {
        assert_true(f->acquired && !*is_open && f->readers == 0);
        f->acquired = false;
    } else if (action == OWNERSHIP_DROP) {
        assert_int_equal(f->role, REPLICA_HANDING_OVER);
        f->role = REPLICA_DEPOSED;
    }
}

static void random_histories_keep_the_contract(void **unused)
{
    static const enum replica_role roles[] = {REPLICA_STANDBY, REPLICA_OWNER, REPLICA_OWNER,
                                              REPLICA_HANDING_OVER, REPLICA_DEPOSED};
    struct ownership o = {0};
    struct ownership_facts f = {0};
    unsigned seed = 1;
    bool is_open = false;
    int releases = 0;

    (void)unused;
    for (int i = 0; i < 20000; i++) {
        enum ownership_action action;

        f.now_ms += rand_r(&seed) % 7000;
        f.role = roles[(size_t)rand_r(&seed) % ARRAY_LEN(roles)];
        f.readers = rand_r(&seed) % 2;
        do {
            action = ownership_step(&o, &f);
            apply(action, &f, &is_open, rand_r(&seed) % 4 != 0);
            releases += action == OWNERSHIP_RELEASE;
        } while (action != OWNERSHIP_WAIT);
        assert_true(!is_open || f.role == REPLICA_OWNER);
        assert_true(!f.acquired || f.role == REPLICA_OWNER || f.readers > 0);
    }
    assert_true(releases > 1000);
}

static void readers_are_counted_and_refused_by_directory(void **unused)
{
    char directory[] = "/tmp/leat-admission-XXXXXX";
    const struct db_options reading = {.mode = DB_READER};
    struct db *writer = NULL;
    struct db *reader = NULL;
    struct db *late = NULL;
    struct err e = {0};

    (void)unused;
    assert_non_null(mkdtemp(directory));
    char *path = heap_printf("%s/1.db", directory);
    struct reader_admission *a = reader_admission_new(directory);
    assert_int_equal(
        db_open(&writer, path, &(struct db_options){.mode = DB_WRITER, .create = true}, &e), 0);
    assert_int_equal(db_open(&late, path, &reading, &e), LEAT_ECLOSED);
    reader_admission_set(a, true);
    assert_int_equal(db_open(&reader, path, &reading, &e), 0);
    reader_admission_set(a, false);
    assert_int_equal(db_open(&late, path, &reading, &e), LEAT_ECLOSED);
    assert_int_equal(reader_admission_count(a), 1);
    db_close(reader);
    assert_int_equal(reader_admission_count(a), 0);
    reader_admission_free(a);
    assert_int_equal(db_open(&late, path, &reading, &e), 0);
    db_close(late);
    db_close(writer);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(directory), 0);
    heap_free(path);
}

int suite_server_ownership(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_failed_start_is_retried_after_a_pause),
        cmocka_unit_test(a_slow_handover_is_dropped_but_readers_are_awaited),
        cmocka_unit_test(a_lost_job_is_closed_only_once_the_disk_responds),
        cmocka_unit_test(random_histories_keep_the_contract),
        cmocka_unit_test(readers_are_counted_and_refused_by_directory),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
