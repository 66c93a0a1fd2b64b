// SPDX-License-Identifier: Apache-2.0
//
// The verifier of JWTs with a simulated clock: when keys are fetched, and how long tokens last.
// PyJWT has created the keys and the tokens, which are valid from NOT_BEFORE_MS to EXPIRES_MS.
#include "tests/support/unit.h"

#include <stdio.h>

#include "runtime/auth/jwt_verifier.h"
#include "runtime/base/clock.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/listener_config.h"
#include "runtime/base/thread_wakeup.h"

enum { NOT_BEFORE_MS = 1000000000, EXPIRES_MS = 2000000000 };

static const char keys_a[] =
    "{\"keys\":[{\"x\":\"dxJHwaCv6VH-4dBArty48MUUFzU9xsm3nPNBCzVYLFA\",\"kty\":\"OKP\",\"crv\":\"E"
    "d25519\",\"kid\":\"a\"}]}";
static const char keys_b[] =
    "{\"keys\":[{\"x\":\"GunQGt2KJsTdwGc2-vt4dPuw8CvxtaCw1CaEqtJZUEU\",\"kty\":\"OKP\",\"crv\":\"E"
    "d25519\",\"kid\":\"b\"}]}";
static const char token_a[] =
    "eyJhbGciOiJFZERTQSIsImtpZCI6ImEiLCJ0eXAiOiJKV1QifQ.eyJpc3MiOiJpIiwiYXVkIjoiYSIsI"
    "nN1YiI6ImFubiIsImV4cCI6MjAwMDAwMCwibmJmIjoxMDAwMDAwfQ.rQhIR83v49iUTCeyy5ac4FCt7T"
    "5PJITotmzhQ1Xf26fNE77n267gCWYbZBpHotMn0cV7XtN6qS7FmfmDYkyICg";
static const char token_b[] =
    "eyJhbGciOiJFZERTQSIsImtpZCI6ImIiLCJ0eXAiOiJKV1QifQ.eyJpc3MiOiJpIiwiYXVkIjoiYSIsI"
    "nN1YiI6ImFubiIsImV4cCI6MjAwMDAwMCwibmJmIjoxMDAwMDAwfQ.0szxHljHnTdYDlLM0w9ux4MN6g"
    "iqbHsauUv_kwSH4rsw8mvHWCroJS2E3FHaNbzgMzWhIG1_UKOiCWsYO67pCQ";

struct jwt_rig {
    struct clock_fake clock;
    struct wakeup wakeup;
    struct jwt_verifier *verifier;
    struct arena arena;
    struct jwt_user user;
};

static int jwt_rig_open(void **state)
{
    static const struct jwt_settings settings = {"i", "a", .keys_url = "url"};
    static struct jwt_rig x;

    x = (struct jwt_rig){0};
    clock_fake_init(&x.clock, NOT_BEFORE_MS);
    wakeup_init(&x.wakeup);
    x.verifier = jwt_verifier_new(&settings, &x.clock.base, &x.wakeup);
    *state = &x;
    return 0;
}

static int jwt_rig_close(void **state)
{
    struct jwt_rig *x = *state;

    jwt_verifier_free(x->verifier);
    wakeup_deinit(&x->wakeup);
    arena_deinit(&x->arena);
    return 0;
}

// Returns the time of a request that arrives between the previous event and the next.
static int64_t arrival(struct jwt_rig *x)
{
    clock_fake_advance(&x->clock, 2);
    return clock_mono_ms(&x->clock.base) - 1;
}

static int verdict(struct jwt_rig *x, const char *token, int64_t arrived_ms)
{
    arena_reset(&x->arena);
    return jwt_verify(x->verifier, bytes_str(token), arrived_ms, &x->arena, &x->user, NULL);
}

// Begins the next fetch, which must be due in exactly `ms`.
static void fetch_begins_in(struct jwt_rig *x, int64_t ms)
{
    if (ms > 0)
        assert_int_equal(jwt_keys_begin_fetch(x->verifier), ms);
    clock_fake_advance(&x->clock, ms);
    assert_int_equal(jwt_keys_begin_fetch(x->verifier), 0);
}

// Ends the fetch with this text, or with a failure if it is NULL.
static int fetch_ends(struct jwt_rig *x, const char *text)
{
    return jwt_keys_end_fetch(x->verifier, bytes_str(text),
                              &(struct err){.code = LEAT_ECONNECT, .text = "down"});
}

static void fetch_in(struct jwt_rig *x, int64_t ms, const char *text)
{
    fetch_begins_in(x, ms);
    assert_int_equal(fetch_ends(x, text), text != NULL ? 0 : LEAT_ECONNECT);
}

static void a_token_lasts_from_nbf_to_exp_with_the_leeway(void **state)
{
    struct jwt_rig *x = *state;

    fetch_in(x, 0, keys_a);
    x->clock.wall = NOT_BEFORE_MS - JWT_LEEWAY_MS - 1;
    assert_int_equal(verdict(x, token_a, 0), LEAT_EINVAL);
    x->clock.wall++;
    assert_int_equal(verdict(x, token_a, 0), 0);
    x->clock.wall = EXPIRES_MS + JWT_LEEWAY_MS - 1;
    assert_int_equal(verdict(x, token_a, 0), 0);
    assert_string_equal((const char *)x->user.subject.p, "ann");
    assert_true(jwt_login_is_valid(x->verifier, &x->user.login));
    x->clock.wall++;
    assert_false(jwt_login_is_valid(x->verifier, &x->user.login));
    assert_int_equal(verdict(x, token_a, 0), LEAT_EINVAL);
}

static int verdict_after_withdrawal(struct jwt_rig *x)
{
    fetch_in(x, 0, keys_a);
    assert_int_equal(verdict(x, token_a, 0), 0);
    fetch_in(x, JWT_FETCH_PERIOD_MS, keys_a);
    assert_true(jwt_login_is_valid(x->verifier, &x->user.login));
    int64_t arrived_ms = arrival(x);

    fetch_in(x, JWT_FETCH_PERIOD_MS - 2, keys_b);
    assert_false(jwt_login_is_valid(x->verifier, &x->user.login));
    return verdict(x, token_a, arrived_ms);
}

static void the_regular_fetch_ends_the_tokens_of_a_withdrawn_key(void **state)
{
    assert_int_equal(verdict_after_withdrawal(*state), LEAT_EINVAL);
}

static void an_empty_set_withdraws_all_keys(void **state)
{
    struct jwt_rig *x = *state;

    fetch_in(x, 0, keys_a);
    assert_int_equal(verdict(x, token_a, 0), 0);
    int64_t arrived_ms = arrival(x);

    fetch_begins_in(x, JWT_FETCH_PERIOD_MS - 2);
    assert_int_equal(fetch_ends(x, "{\"keys\":[]}"), LEAT_EINVAL);
    assert_int_equal(verdict(x, token_a, arrived_ms), LEAT_ECONNECT);
    assert_non_null(jwt_keys_problem(x->verifier, &x->arena));
}

static void an_unknown_key_waits_for_a_fetch_that_begins_later(void **state)
{
    struct jwt_rig *x = *state;

    fetch_begins_in(x, 0);
    int64_t arrived_ms = arrival(x);

    assert_int_equal(verdict(x, token_b, arrived_ms), LEAT_EAGAIN);
    assert_int_equal(fetch_ends(x, keys_a), 0);
    assert_int_equal(verdict(x, token_b, arrived_ms), LEAT_EAGAIN);
    fetch_begins_in(x, JWT_FETCH_GAP_MS - 2);
    assert_int_equal(verdict(x, token_b, arrived_ms), LEAT_EAGAIN);
    assert_int_equal(fetch_ends(x, keys_a), 0);
    assert_int_equal(verdict(x, token_b, arrived_ms), LEAT_EINVAL);
    assert_int_equal(jwt_keys_begin_fetch(x->verifier), JWT_FETCH_PERIOD_MS);
    assert_false(x->wakeup.signaled);

    clock_fake_advance(&x->clock, JWT_FETCH_GAP_MS);
    arrived_ms = arrival(x);
    assert_int_equal(verdict(x, token_b, arrived_ms), LEAT_EAGAIN);
    assert_true(x->wakeup.signaled);
    fetch_in(x, 0, keys_b);
    assert_int_equal(verdict(x, token_b, arrived_ms), 0);
}

static void an_outage_keeps_the_keys_and_bounds_the_wait(void **state)
{
    struct jwt_rig *x = *state;
    int64_t arrived_ms = arrival(x);

    fetch_in(x, 0, NULL);
    assert_int_equal(verdict(x, token_a, arrived_ms), LEAT_ECONNECT);
    assert_non_null(jwt_keys_problem(x->verifier, &x->arena));
    fetch_in(x, JWT_FETCH_GAP_MS, keys_a);
    fetch_in(x, JWT_FETCH_PERIOD_MS, NULL);
    assert_null(jwt_keys_problem(x->verifier, &x->arena)); // one failure is no problem yet
    fetch_in(x, JWT_FETCH_GAP_MS, NULL);
    assert_non_null(jwt_keys_problem(x->verifier, &x->arena));
    arrived_ms = arrival(x);
    assert_int_equal(verdict(x, token_a, arrived_ms), 0);
    assert_int_equal(verdict(x, token_b, arrived_ms), LEAT_EAGAIN);
    clock_fake_advance(&x->clock, JWT_WAIT_MS);
    assert_int_equal(verdict(x, token_b, arrived_ms), LEAT_ECONNECT);
}

#if LEAT_TESTING
static void a_cache_that_outlives_the_keys_accepts_a_withdrawn_one(void **state)
{
    failpoint_arm("jwt_cache_outlives_keys");
    int rc = verdict_after_withdrawal(*state);

    failpoint_arm("");
    assert_int_equal(rc, 0);
}

// Presents a large token with a wrong signature, which only the cache or the switch accepts.
static int verdict_of_forgery(struct jwt_rig *x, int number)
{
    char token[JWT_BYTES_MAX];

    snprintf(token, sizeof token, "%.*s.%04000d", (int)(strrchr(token_a, '.') - token_a), token_a,
             number);
    return verdict(x, token, 0);
}

static void tokens_are_cached_up_to_the_limit(void **state)
{
    struct jwt_rig *x = *state;
    int last = JWT_CACHE_BYTES_MAX / 4000;

    fetch_in(x, 0, keys_a);
    failpoint_arm("jwt_ignores_signature");
    for (int i = 0; i <= last; i++)
        assert_int_equal(verdict_of_forgery(x, i), 0);
    failpoint_arm("");
    assert_int_equal(verdict_of_forgery(x, last), 0);
    assert_int_equal(verdict_of_forgery(x, 0), LEAT_EINVAL);
}
#endif

#define JWT_TEST(name) cmocka_unit_test_setup_teardown(name, jwt_rig_open, jwt_rig_close)

int suite_auth_jwt_verifier(void)
{
    const struct CMUnitTest tests[] = {
        JWT_TEST(a_token_lasts_from_nbf_to_exp_with_the_leeway),
        JWT_TEST(the_regular_fetch_ends_the_tokens_of_a_withdrawn_key),
        JWT_TEST(an_empty_set_withdraws_all_keys),
        JWT_TEST(an_unknown_key_waits_for_a_fetch_that_begins_later),
        JWT_TEST(an_outage_keeps_the_keys_and_bounds_the_wait),
#if LEAT_TESTING
        JWT_TEST(a_cache_that_outlives_the_keys_accepts_a_withdrawn_one),
        JWT_TEST(tokens_are_cached_up_to_the_limit),
#endif
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
