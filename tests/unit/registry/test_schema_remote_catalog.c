// SPDX-License-Identifier: Apache-2.0
//
// Tests what the catalog of an external registry caches, and for how long. The REST client and the
// clock are fakes.
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>

#include "runtime/registry/remote_catalog.h"
#include "runtime/registry/remote_fetch.h"
#include "tests/support/unit.h"

// The fake client. The clock is the first field, so that its callback can find the struct.
struct remote {
    struct clock clock;
    _Atomic int64_t now_ms;
    atomic_int answer, n_requests, n_answers;
    atomic_int newest; // the id of every subject's latest version
    pthread_mutex_t gate;
    struct catalog *catalog;
    struct arena arena;
};

int remote_fetch(struct remote *r, const struct remote_query *q, const struct remote_result *before,
                 struct remote_result *out, struct err *e)
{
    (void)before;
    pthread_mutex_lock(&r->gate);
    pthread_mutex_unlock(&r->gate);
    r->n_requests++;
    out->entry.id = q->call == REMOTE_BY_ID ? q->number : r->newest;
    return r->answer == 0 ? 0 : err_set(e, r->answer, "the registry says no");
}

const char *remote_url(const struct remote *r)
{
    (void)r;
    return "http://registry";
}

void remote_cancel(struct remote *r)
{
    (void)r;
}

static int64_t mono_ns(struct clock *c)
{
    return ((struct remote *)c)->now_ms * 1000000;
}

static void given(struct remote *r, enum remote_mode manner, int answer)
{
    *r = (struct remote){.clock.mono_ns = mono_ns, .answer = answer};
    pthread_mutex_init(&r->gate, NULL);
    arena_init(&r->arena);
    r->catalog = remote_catalog_new(r, manner, &r->clock);
}

static void done(struct remote *r)
{
    remote_catalog_free(r->catalog);
    arena_deinit(&r->arena);
}

static int by_id(struct remote *r, int32_t id)
{
    struct catalog_entry entry;

    return r->catalog->ops->by_id(r->catalog, BYTES_NULL, id, &r->arena, &entry, NULL);
}

// Waits for all pending requests by queueing one more request after them. The extra request is not
// counted.
static void settle(struct remote *r)
{
    const char *subject = arena_printf(&r->arena, "last-%d", r->n_answers++);
    struct catalog_entry entry;

    while (r->catalog->ops->by_subject(r->catalog, subject, 1, &r->arena, &entry, NULL) ==
           LEAT_EAGAIN)
        sched_yield();
    r->n_requests--;
}

static int32_t latest(struct remote *r)
{
    struct catalog_entry entry;

    assert_int_equal(
        r->catalog->ops->by_subject(r->catalog, "s", CATALOG_LATEST, &r->arena, &entry, NULL), 0);
    return entry.id;
}

static void an_unknown_id_is_requested_again_after_a_second(void **state)
{
    struct remote r;

    (void)state;
    given(&r, REMOTE_IN_BACKGROUND, LEAT_ENOTFOUND);
    assert_int_equal(by_id(&r, 7), LEAT_EAGAIN);
    assert_int_equal(by_id(&r, 8), LEAT_EAGAIN);
    settle(&r);
    r.now_ms += 999;
    assert_int_equal(by_id(&r, 7), LEAT_EAGAIN);
    settle(&r);
    assert_int_equal(r.n_requests, 2);
    r.now_ms += 1;
    assert_int_equal(by_id(&r, 7), LEAT_EAGAIN);
    settle(&r);
    assert_int_equal(by_id(&r, 7), LEAT_ENOTFOUND);
    r.answer = 0; // the fake registry now finds the schemas
    assert_int_equal(by_id(&r, 8), LEAT_EAGAIN);
    settle(&r);
    assert_int_equal(by_id(&r, 8), 0);
    assert_int_equal(by_id(&r, -1), LEAT_ENOTFOUND);
    assert_int_equal(r.n_requests, 4);
    done(&r);
}

static void cached_ids_work_while_the_registry_is_down(void **state)
{
    struct remote r;

    (void)state;
    given(&r, REMOTE_IN_BACKGROUND, 0);
    assert_int_equal(by_id(&r, 1), LEAT_EAGAIN);
    assert_int_equal(r.catalog->ops->has_id(r.catalog, "s", 1, NULL), LEAT_EAGAIN);
    settle(&r);
    r.answer = LEAT_ECONNECT;
    assert_int_equal(by_id(&r, 2), LEAT_EAGAIN);
    for (int i = 0; i < 30; i++) {
        settle(&r);
        assert_int_equal(by_id(&r, 2), LEAT_ECONNECT);
        r.now_ms += 1000;
        assert_int_equal(by_id(&r, 1), 0);
        assert_int_equal(r.catalog->ops->has_id(r.catalog, "s", 1, NULL), 0);
    }
    settle(&r);
    r.answer = 0;
    r.now_ms += 60000;
    assert_int_equal(by_id(&r, 2), LEAT_EAGAIN); // an old failure is not reported again
    settle(&r);
    assert_int_equal(by_id(&r, 2), 0);
    done(&r);
}

static void a_failure_to_reach_a_former_server_is_not_reported(void **state)
{
    struct remote r;

    (void)state;
    given(&r, REMOTE_IN_BACKGROUND, LEAT_ECONNECT);
    assert_int_equal(by_id(&r, 1), LEAT_EAGAIN);
    settle(&r);
    r.answer = 0;
    assert_int_equal(by_id(&r, 1), LEAT_ECONNECT);
    remote_catalog_set_server(r.catalog, 2);
    assert_int_equal(by_id(&r, 1), LEAT_EAGAIN);
    settle(&r);
    assert_int_equal(by_id(&r, 1), 0);
    done(&r);
}

static void the_latest_version_is_cached_briefly(void **state)
{
    struct remote r;

    (void)state;
    given(&r, REMOTE_BLOCKING, 0);
    r.newest = 1;
    assert_int_equal(latest(&r), 1);
    r.newest = 2;
    assert_int_equal(latest(&r), 1);
    r.now_ms += 250;
    assert_int_equal(latest(&r), 2);
    done(&r);
}

static void a_flood_of_unknown_ids_stays_bounded(void **state)
{
    struct remote r;

    (void)state;
    given(&r, REMOTE_IN_BACKGROUND, LEAT_ENOTFOUND);
    pthread_mutex_lock(&r.gate);
    for (int32_t id = 1; id <= 10000; id++)
        assert_int_equal(by_id(&r, id), LEAT_EAGAIN);
    pthread_mutex_unlock(&r.gate);
    settle(&r);
    assert_int_equal(r.n_requests, 256);
    done(&r);
}

static void the_least_recently_used_entry_is_evicted(void **state)
{
    struct remote r;

    (void)state;
    given(&r, REMOTE_BLOCKING, 0);
    for (int32_t id = 2; id <= 4097; id++) {
        assert_int_equal(by_id(&r, 1), 0);
        assert_int_equal(by_id(&r, id), 0);
    }
    assert_int_equal(by_id(&r, 3), 0);
    assert_int_equal(r.n_requests, 4097);
    assert_int_equal(by_id(&r, 2), 0);
    assert_int_equal(r.n_requests, 4098);
    done(&r);
}

int suite_remote_catalog(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_unknown_id_is_requested_again_after_a_second),
        cmocka_unit_test(cached_ids_work_while_the_registry_is_down),
        cmocka_unit_test(a_failure_to_reach_a_former_server_is_not_reported),
        cmocka_unit_test(the_latest_version_is_cached_briefly),
        cmocka_unit_test(a_flood_of_unknown_ids_stays_bounded),
        cmocka_unit_test(the_least_recently_used_entry_is_evicted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
