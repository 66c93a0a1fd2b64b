// SPDX-License-Identifier: Apache-2.0
//
// Shared console sessions with a simulated clock: expiry, renewal, eviction and the stored form.
#include "tests/support/unit.h"

#include "runtime/auth/authorizer_entries.h"
#include "runtime/auth/shared_session.h"
#include "runtime/io/crypto.h"
#include "runtime/io/file.h"

#define GOLDEN "tests/golden/access/session-1/"
#define NOW INT64_C(1000000000)

static const struct shared_login admin = {SHARED_ADMIN, .principal = "User:leat"};
static const struct shared_login ann = {SHARED_USER, .principal = "User:ann"};

static int setup(void **state)
{
    *state = authorizer_new();
    return crypto_load(NULL);
}

static int teardown(void **state)
{
    authorizer_free(*state);
    return 0;
}

static int commit(struct authorizer *a, struct shared_change *c)
{
    struct access_changes changes;

    access_changes_init(&changes);
    int rc = shared_session_plan(c, a, &changes, NULL);

    if (rc == 0) {
        assert_int_equal(authorizer_check(a, changes.items, changes.n, NULL), 0);
        authorizer_apply(a, changes.items, changes.n);
    }
    access_changes_deinit(&changes);
    return rc;
}

static struct shared_change offer(struct authorizer *a, struct shared_login login, int64_t now)
{
    struct shared_change c = {SHARED_OFFER, now, .login = login};

    assert_int_equal(commit(a, &c), 0);
    return c;
}

static struct shared_change log_in(struct authorizer *a, const char *cookie, int64_t now)
{
    struct shared_change code = offer(a, admin, now);
    struct shared_change c = {SHARED_REDEEM, now, .code = code.secret, .cookie = cookie};

    assert_int_equal(commit(a, &c), 0);
    assert_int_equal(commit(a, &(struct shared_change){SHARED_REDEEM, now, .code = code.secret}),
                     LEAT_ENOTFOUND);
    c.code = NULL;
    return c;
}

static int find(struct authorizer *a, const char *cookie, int64_t now)
{
    struct shared_session s;

    return shared_session_find(a, cookie, SHARED_OPEN, now, &s);
}

static void codes_and_idle_sessions_expire(void **state)
{
    struct shared_change code = offer(*state, admin, NOW), open = log_in(*state, NULL, NOW);
    struct shared_change late = {SHARED_REDEEM, NOW + SESSION_CODE_MS, .code = code.secret};

    assert_int_equal(commit(*state, &late), LEAT_ENOTFOUND);
    assert_int_equal(find(*state, open.secret, NOW + SESSION_IDLE_MS - 1), 0);
    assert_int_equal(find(*state, open.secret, NOW + SESSION_IDLE_MS), LEAT_ENOTFOUND);
    (void)offer(*state, admin, NOW + SESSION_IDLE_MS);
    assert_int_equal(authorizer_count(*state, ACCESS_SESSION), 1);
}

static void renewals_end_after_twelve_hours_and_reopen_nothing(void **state)
{
    struct shared_change open = log_in(*state, NULL, NOW);
    struct shared_session s;

    for (int64_t now = NOW; now < NOW + SESSION_MS; now += SESSION_IDLE_MS / 2) {
        assert_int_equal(shared_session_find(*state, open.secret, SHARED_OPEN, now, &s), 0);
        assert_int_equal(commit(*state, &(struct shared_change){SHARED_RENEW, now, .id = s.id}), 0);
    }
    assert_int_equal(find(*state, open.secret, NOW + SESSION_MS), LEAT_ENOTFOUND);
    assert_int_equal(commit(*state, &(struct shared_change){SHARED_CLOSE, NOW, .id = s.id}), 0);
    assert_int_equal(commit(*state, &(struct shared_change){SHARED_RENEW, NOW, .id = s.id}), 0);
    assert_int_equal(find(*state, open.secret, NOW), LEAT_ENOTFOUND);
}

static void tabs_share_a_session(void **state)
{
    struct shared_change first = log_in(*state, NULL, NOW);
    struct shared_change second = log_in(*state, first.secret, NOW + 1);

    assert_string_equal(first.secret, second.secret);
    assert_string_equal(first.token, second.token);
}

static void an_unknown_session_is_expected_only_while_it_is_new(void **state)
{
    struct authorizer *late = authorizer_new();
    struct shared_change open = log_in(*state, NULL, NOW);

    assert_int_equal(find(late, open.secret, NOW + SHARED_ARRIVAL_MS - 1), LEAT_EAGAIN);
    assert_int_equal(find(late, open.secret, NOW + SHARED_ARRIVAL_MS), LEAT_ENOTFOUND);
    assert_int_equal(find(late, open.secret, NOW - SHARED_ARRIVAL_MS), LEAT_ENOTFOUND);
    authorizer_free(late);
}

static void sessions_are_bounded_and_a_principal_evicts_its_own(void **state)
{
    struct shared_change open = log_in(*state, NULL, NOW);

    for (int64_t i = 0; i < 2 * (int64_t)SHARED_SESSIONS_MAX; i++)
        (void)offer(*state, ann, NOW + i * SHARED_EVICTION_MS);
    assert_int_equal(authorizer_count(*state, ACCESS_SESSION), 1 + SESSIONS_PER_PRINCIPAL);
    for (int i = 0; i < 2 * SHARED_SESSIONS_MAX; i++)
        (void)offer(*state, admin, NOW + i);
    assert_int_equal(authorizer_count(*state, ACCESS_SESSION), SHARED_SESSIONS_MAX);
    assert_int_equal(find(*state, open.secret, NOW), 0);
}

static void a_principal_cannot_flood_the_log(void **state)
{
    int n_shared = 0;

    for (int now = 0; now < 3 * SHARED_EVICTION_MS; now++)
        n_shared +=
            commit(*state, &(struct shared_change){SHARED_OFFER, NOW + now, .login = ann}) == 0;
    assert_int_equal(n_shared, 3 * SESSIONS_PER_PRINCIPAL);
    (void)offer(*state, ann, NOW - SESSION_CODE_MS); // on a node whose clock is behind
}

static void the_golden_session_opens(void **state)
{
    struct buf key = BUF_EMPTY, value = BUF_EMPTY, cookie = BUF_EMPTY;
    struct shared_session s;

    assert_int_equal(io_file_load(GOLDEN "key", 1024, &key, NULL), 0);
    assert_int_equal(io_file_load(GOLDEN "value", 1024, &value, NULL), 0);
    assert_int_equal(io_file_load(GOLDEN "cookie", 1024, &cookie, NULL), 0);
    struct access_entry entry = {buf_bytes(&key), buf_bytes(&value)};

    assert_int_equal(access_entry_check(entry, NULL), 0);
    authorizer_apply(*state, &entry, 1);
    assert_int_equal(shared_session_find(*state, buf_cstr(&cookie), SHARED_OPEN, NOW, &s), 0);
    assert_string_equal(s.login.principal, "User:leat");
    assert_int_equal(s.expires_max_ms - s.expires_ms, SESSION_MS - SESSION_IDLE_MS);
    value.p[0]++;
    assert_int_equal(access_entry_check(entry, NULL), LEAT_EINVAL);
    buf_deinit(&key);
    buf_deinit(&value);
    buf_deinit(&cookie);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int suite_auth_shared_session(void)
{
    const struct CMUnitTest tests[] = {
        TEST(codes_and_idle_sessions_expire),
        TEST(renewals_end_after_twelve_hours_and_reopen_nothing),
        TEST(tabs_share_a_session),
        TEST(an_unknown_session_is_expected_only_while_it_is_new),
        TEST(sessions_are_bounded_and_a_principal_evicts_its_own),
        TEST(a_principal_cannot_flood_the_log),
        TEST(the_golden_session_opens),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
