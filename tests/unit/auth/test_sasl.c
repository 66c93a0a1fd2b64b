// SPDX-License-Identifier: Apache-2.0
//
// Tests the SASL step function, SCRAM, the password cache and the login throttle.
#include "tests/support/unit.h"

#include <stdio.h>

#include "runtime/auth/authorizer_entries.h"
#include "runtime/auth/login_throttle.h"
#include "runtime/auth/sasl.h"
#include "runtime/base/base64.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/io/crypto.h"

// The example of RFC 7677, section 3.
#define PASSWORD "pencil"
#define CLIENT_NONCE "rOprNGfwEbeRWgbNEkqO"
#define SERVER_NONCE "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
#define SALT "W22ZaJ0SNY7soEsUEjb6gQ=="
#define FIRST "n,,n=user,r=" CLIENT_NONCE
#define UNPROVED "c=biws,r=" CLIENT_NONCE SERVER_NONCE
#define PROOF "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
#define SIGNATURE "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
// No RFC has an example for SHA-512. This is the same exchange, computed with Python's hashlib.
#define PROOF_512                                                                                  \
    "gMGXRcevScNtxZ6/8lQYpGtnsNAc3mGcmNomv+xnoOMw+3R2xNJdMNnzMlTN8PPC6wdp6dybEmDYXYTxwnYPJQ=="
#define SIGNATURE_512                                                                              \
    "ZQnYEgWQMFmmsM8aQMF0nDDCy/AgCzkwk8CmMZYcMg0vSVlKDanekLtifDSeVGT4+5ZxXnJq199RVG2rR7N7Zw=="

#define HOST "192.0.2.1"
#define ADMIN_TOKEN "0123456789abcdef"

struct fixture {
    struct authorizer *users;
    struct clock_fake clock;
    struct arena arena;
    struct sasl sasl;
    const char *bare, *challenge; // the messages of the current SCRAM exchange
};

static struct scram_credential credential_of(struct fixture *f, enum scram_mechanism mechanism,
                                             const char *password)
{
    struct scram_credential c = {.mechanism = mechanism, .iterations = SCRAM_ITERATIONS_MIN};
    struct bytes salt;

    assert_true(base64_read(BYTES_LIT(SALT), &f->arena, &salt));
    memcpy(c.salt, salt.p, salt.n);
    c.salt_size = salt.n;
    assert_int_equal(scram_credential_derive(&c, bytes_str(password), NULL), 0);
    return c;
}

// Stores a SCRAM-SHA-256 credential, or removes it if `password` is NULL.
static void set_password(struct fixture *f, const char *user, const char *password)
{
    struct access_changes changes;

    access_changes_init(&changes);
    if (password != NULL) {
        struct scram_credential c = credential_of(f, SCRAM_SHA_256, password);

        access_changes_put_credential(&changes, bytes_str(user), &c);
    } else {
        access_changes_remove_credential(&changes, bytes_str(user), SCRAM_SHA_256);
    }
    authorizer_apply(f->users, changes.items, changes.n);
    access_changes_deinit(&changes);
}

static int setup(void **state)
{
    struct fixture *f = heap_zalloc(sizeof *f);

    f->users = authorizer_new();
    clock_fake_init(&f->clock, 0);
    arena_init(&f->arena);
    set_password(f, "user", PASSWORD);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    failpoint_arm(NULL);
    sasl_deinit(&f->sasl);
    authorizer_free(f->users);
    arena_deinit(&f->arena);
    heap_free(f);
    return 0;
}

static void begin(struct fixture *f, enum sasl_mechanism mechanism, const char *host)
{
    sasl_deinit(&f->sasl);
    f->sasl = (struct sasl){
        .mechanism = mechanism, .users = f->users, .host = host, .admin_token = ADMIN_TOKEN};
}

// --- SCRAM ---

// Begins a SCRAM-SHA-256 exchange. `header` is the GS2 header.
static void send_first(struct fixture *f, const char *header, const char *name)
{
    f->bare = arena_printf(&f->arena, "n=%s,r=" CLIENT_NONCE, name);
    begin(f, SASL_SCRAM_SHA_256, HOST);
    assert_int_equal(
        sasl_step(&f->sasl, bytes_str(arena_printf(&f->arena, "%s%s", header, f->bare))),
        SASL_CHALLENGE);
    f->challenge = arena_strdup(&f->arena, buf_cstr(&f->sasl.reply));
}

static const char *challenge_nonce(struct fixture *f)
{
    return arena_printf(&f->arena, "%.*s", (int)strcspn(f->challenge, ",") - 2, f->challenge + 2);
}

// Sends a final message with a proof that is right for `password` and for what the message says.
static enum sasl_result send_final(struct fixture *f, const char *binding, const char *nonce,
                                   const char *password)
{
    struct scram_credential c = credential_of(f, SCRAM_SHA_256, password);
    const char *unproved = arena_printf(&f->arena, "c=%s,r=%s", binding, nonce);
    const char *all = arena_printf(&f->arena, "%s,%s,%s", f->bare, f->challenge, unproved);
    uint8_t salted[CRYPTO_SHA256_BYTES];
    uint8_t key[sizeof salted];
    uint8_t proof[sizeof salted];
    struct buf message = BUF_EMPTY;

    crypto_pbkdf2(CRYPTO_SHA256, bytes_str(password), bytes_of(c.salt, c.salt_size),
                  SCRAM_ITERATIONS_MIN, salted);
    crypto_hmac(CRYPTO_SHA256, bytes_of(salted, sizeof salted), BYTES_LIT("Client Key"), key);
    crypto_hmac(CRYPTO_SHA256, bytes_of(c.stored_key, sizeof key), bytes_str(all), proof);
    for (size_t i = 0; i < sizeof proof; i++)
        proof[i] ^= key[i];
    buf_printf(&message, "%s,p=", unproved);
    base64_append(&message, bytes_of(proof, sizeof proof));
    return sasl_step(&f->sasl, arena_move(&f->arena, &message));
}

// Runs the RFC's exchange with `final`. Returns the server's final message, or why it refused.
static const char *finish_example(struct fixture *f, const struct scram_credential *c,
                                  const char *final)
{
    struct scram x = {0};
    struct buf out = BUF_EMPTY;

    assert_null(scram_read_first(&x, BYTES_LIT(FIRST)));
    scram_write_challenge(&x, c, BYTES_LIT(SERVER_NONCE), &out);
    assert_string_equal(buf_cstr(&out), "r=" CLIENT_NONCE SERVER_NONCE ",s=" SALT ",i=4096");
    buf_clear(&out);
    const char *reason = scram_verify(&x, c, bytes_str(final), &out);
    const char *reply = arena_move_str(&f->arena, &out);

    scram_deinit(&x);
    assert_true(reason == NULL || reply[0] == 0);
    return reason != NULL ? reason : reply;
}

static void the_published_exchange_succeeds(void **state)
{
    struct fixture *f = *state;
    struct scram_credential sha256 = credential_of(f, SCRAM_SHA_256, PASSWORD);
    struct scram_credential sha512 = credential_of(f, SCRAM_SHA_512, PASSWORD);

    assert_string_equal(finish_example(f, &sha256, UNPROVED ",p=" PROOF), "v=" SIGNATURE);
    assert_string_equal(finish_example(f, &sha512, UNPROVED ",p=" PROOF_512), "v=" SIGNATURE_512);
}

static void bad_final_messages_are_refused(void **state)
{
    static const struct {
        const char *message, *reason;
    } cases[] = {
        {"", "malformed"},
        {",", "malformed"},
        {UNPROVED, "malformed"},
        {UNPROVED ",p=", "malformed"},
        {"p=" PROOF, "malformed"},
        {"c=biws,p=" PROOF, "malformed"},
        {UNPROVED ",p=" PROOF ",", "malformed"},
        {UNPROVED ",,p=" PROOF, "malformed"},
        {UNPROVED ",p====", "wrong password"},
        {UNPROVED ",p=dHzb", "wrong password"},
        {UNPROVED ",p=!" PROOF, "wrong password"},
        {UNPROVED ",p=" PROOF_512, "wrong password"},
        {UNPROVED ",p=" SIGNATURE, "wrong password"},
        {UNPROVED ",x=unsigned,p=" PROOF, "wrong password"},
        {"c=eSws,r=" CLIENT_NONCE SERVER_NONCE ",p=" PROOF, "header"},
    };
    struct fixture *f = *state;
    struct scram_credential c = credential_of(f, SCRAM_SHA_256, PASSWORD);

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        if (strstr(finish_example(f, &c, cases[i].message), cases[i].reason) == NULL)
            fail_msg("%s: %s", cases[i].message, finish_example(f, &c, cases[i].message));
}

static void assert_refused(struct fixture *f, enum sasl_mechanism mechanism, struct bytes token,
                           const char *reason)
{
    begin(f, mechanism, HOST);
    if (sasl_step(&f->sasl, token) != SASL_REFUSED || strstr(f->sasl.reason, reason) == NULL)
        fail_msg("not refused as \"%s\": %.*s", reason, BYTES_FMT(token));
    assert_int_equal(f->sasl.reply.n, 0);
    assert_string_equal(f->sasl.principal.name, "");
}

static void bad_first_messages_are_refused(void **state)
{
    enum { HUGE_NAME = 1024 * 1024 };
    static const struct {
        const char *message, *reason;
    } cases[] = {
        {NULL, "malformed"},
        {"n", "malformed"},
        {"n,,", "malformed"},
        {"x,,n=user,r=a", "malformed"},
        {"n,,n=,r=a", "malformed"},
        {"n,,n=user", "malformed"},
        {"n,,n=user,r=", "malformed"},
        {"n,,n=user,r=a b", "malformed"},
        {"n,,r=a,n=user", "malformed"},
        {"n,,n=us=er,r=a", "malformed"},
        {"n,,n=user=2,r=a", "malformed"},
        {"n,,m=x,n=user,r=a", "malformed"},
        {"n,,n=user,r=a,", "malformed"},
        {"n,,n=user,r=a,m=x", "mandatory"},
        {"n,,n=user,r=a,tokenauth=true", "delegation"},
        {"p=tls-unique,,n=user,r=a", "channel binding"},
        {"n,a=admin,n=user,r=a", "authorization id"},
        {"n,user,n=user,r=a", "authorization id"},
    };
    struct fixture *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_refused(f, SASL_SCRAM_SHA_256, bytes_str(cases[i].message), cases[i].reason);
    assert_refused(f, SASL_SCRAM_SHA_256, BYTES_LIT("n,,n=user\0x,r=a"), "malformed");
    assert_refused(f, SASL_SCRAM_SHA_256,
                   bytes_str(arena_printf(&f->arena, "n,,n=%0*d,r=a", HUGE_NAME, 0)), "malformed");
}

static void every_valid_header_logs_in(void **state)
{
    static const struct {
        const char *header, *binding;
    } cases[] = {{"n,,", "biws"}, {"y,,", "eSws"}, {"n,a=a=2Cb=3D,", "bixhPWE9MkNiPTNELA=="}};
    struct fixture *f = *state;

    set_password(f, "a,b=", PASSWORD);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        send_first(f, cases[i].header, "a=2Cb=3D");
        assert_int_equal(send_final(f, cases[i].binding, challenge_nonce(f), PASSWORD),
                         SASL_ACCEPTED);
        assert_string_equal(f->sasl.principal.name, "User:a,b=");
        assert_string_equal(f->sasl.principal.host, HOST);
    }
    assert_true(authorizer_login_valid(f->users, &f->sasl.principal, 0));
    set_password(f, "a,b=", NULL);
    assert_false(authorizer_login_valid(f->users, &f->sasl.principal, 0));
}

static void a_password_that_has_changed_since_the_challenge_is_refused(void **state)
{
    struct fixture *f = *state;

    send_first(f, "n,,", "user");
    set_password(f, "user", "pen");
    assert_int_equal(send_final(f, "biws", challenge_nonce(f), PASSWORD), SASL_REFUSED);
}

static bool accepts_nonce(struct fixture *f, const char *before, bool ours, const char *after)
{
    send_first(f, "n,,", "user");
    const char *nonce =
        arena_printf(&f->arena, "%s%s%s", before, ours ? challenge_nonce(f) : "", after);

    return send_final(f, "biws", nonce, PASSWORD) == SASL_ACCEPTED;
}

static int count_accepted_foreign_nonces(struct fixture *f)
{
    return accepts_nonce(f, CLIENT_NONCE, false, "") +
           accepts_nonce(f, CLIENT_NONCE, false, SERVER_NONCE) + accepts_nonce(f, "", true, "x") +
           accepts_nonce(f, "x", true, "") + accepts_nonce(f, "xxxxxxxxxxxxxxxxxxxx", true, "");
}

static void only_the_servers_nonce_is_accepted(void **state)
{
    struct fixture *f = *state;

    assert_true(accepts_nonce(f, "", true, ""));
    const char *earlier = f->challenge;

    assert_true(accepts_nonce(f, CLIENT_NONCE, true, "")); // as old librdkafka sends it
    assert_string_not_equal(f->challenge, earlier);
    assert_int_equal(count_accepted_foreign_nonces(f), 0);
    failpoint_arm("scram_no_nonce_check");
    assert_int_equal(count_accepted_foreign_nonces(f), 5);
}

// Returns the part of a user's challenge after the nonce.
static const char *salt_and_iterations(struct fixture *f, const char *name)
{
    send_first(f, "n,,", name);
    return strchr(f->challenge, ',');
}

static bool unknown_users_have_salts_of_their_own(struct fixture *f)
{
    const char *first = salt_and_iterations(f, "nobody");

    assert_string_equal(first, salt_and_iterations(f, "nobody"));
    return strcmp(first, salt_and_iterations(f, "somebody")) != 0;
}

static void an_unknown_user_fails_only_at_the_proof(void **state)
{
    struct fixture *f = *state;
    const char *ours = salt_and_iterations(f, "nobody");

    assert_non_null(strstr(ours, ",i=16384"));
    assert_int_equal(send_final(f, "biws", challenge_nonce(f), PASSWORD), SASL_REFUSED);
    authorizer_free(f->users);
    f->users = authorizer_new(); // another server
    assert_string_not_equal(ours, salt_and_iterations(f, "nobody"));
    assert_true(unknown_users_have_salts_of_their_own(f));
    failpoint_arm("scram_constant_salt");
    assert_false(unknown_users_have_salts_of_their_own(f));
}

// --- PLAIN ---

static void plain_messages_are_parsed(void **state)
{
    const struct bytes malformed[] = {
        BYTES_NULL,          BYTES_LIT("user"),     BYTES_LIT("\0user"),
        BYTES_LIT("\0\0pw"), BYTES_LIT("\0user\0"), BYTES_LIT("\0user\0pw\0")};
    // The first is the example of RFC 4616, section 4.
    const struct bytes valid[] = {BYTES_LIT("\0tim\0tanstaaftanstaaf"),
                                  BYTES_LIT("tim\0tim\0tanstaaftanstaaf")};
    struct fixture *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(valid); i++) {
        begin(f, SASL_PLAIN, HOST);
        assert_int_equal(sasl_step(&f->sasl, valid[i]), SASL_CHECK_PASSWORD);
        assert_true(bytes_eq_str(f->sasl.password.user, "tim"));
        assert_true(bytes_eq_str(f->sasl.password.password, "tanstaaftanstaaf"));
    }
    for (size_t i = 0; i < ARRAY_LEN(malformed); i++)
        assert_refused(f, SASL_PLAIN, malformed[i], "malformed");
    assert_refused(f, SASL_PLAIN, BYTES_LIT("Ursel\0Kurt\0xipj3plmq"), "authorization id");
}

static void the_admin_token_is_accepted_only_from_loopback(void **state)
{
    const struct bytes token = BYTES_LIT("\0leat\0" ADMIN_TOKEN);
    struct fixture *f = *state;

    assert_refused(f, SASL_PLAIN, token, "loopback");
    begin(f, SASL_PLAIN, "::1");
    assert_int_equal(sasl_step(&f->sasl, token), SASL_ACCEPTED);
    assert_string_equal(f->sasl.principal.name, "User:leat");
    assert_true(f->sasl.principal.super);
    begin(f, SASL_PLAIN, "::1");
    assert_int_equal(sasl_step(&f->sasl, bytes_of(token.p, token.n - 1)), SASL_REFUSED);
    begin(f, SASL_PLAIN, "::1");
    f->sasl.admin_token = NULL;
    assert_int_equal(sasl_step(&f->sasl, token), SASL_REFUSED);
    begin(f, SASL_PLAIN, "::1");
    f->sasl.token_only = true;
    assert_int_equal(sasl_step(&f->sasl, BYTES_LIT("\0user\0" PASSWORD)), SASL_REFUSED);
}

static void a_verified_password_is_cached_until_it_expires_or_changes(void **state)
{
    struct fixture *f = *state;
    struct password_checker *c = password_checker_new(f->users, &f->clock.base);
    const struct password_login right = {BYTES_LIT("user"), BYTES_LIT(PASSWORD), HOST};
    const struct password_login wrong[] = {{BYTES_LIT("user"), BYTES_LIT("pen"), HOST},
                                           {BYTES_LIT("user"), BYTES_LIT(PASSWORD "\0"), HOST},
                                           {BYTES_LIT("user"), BYTES_NULL, HOST},
                                           {BYTES_LIT("nobody"), BYTES_LIT(PASSWORD), HOST}};
    struct principal p;

    assert_false(password_is_cached(c, &right, &p));
    assert_true(password_verify(c, &right, &p));
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
        assert_false(password_verify(c, &wrong[i], &p) || password_is_cached(c, &wrong[i], &p));
        assert_string_equal(p.name, "");
    }
    clock_fake_advance(&f->clock, PASSWORD_CACHE_MS - 1);
    assert_true(password_is_cached(c, &right, &p));
    assert_string_equal(p.name, "User:user");
    assert_int_not_equal(p.credential, 0);
    clock_fake_advance(&f->clock, 1);
    assert_false(password_is_cached(c, &right, &p));
    assert_true(password_verify(c, &right, &p));
    set_password(f, "user", "pen");
    assert_false(password_is_cached(c, &right, &p) || password_verify(c, &right, &p));
    assert_true(password_verify(c, &wrong[0], &p));
    set_password(f, "user", NULL);
    assert_false(password_is_cached(c, &wrong[0], &p));
    password_checker_free(c);
}

// --- the throttle ---

static void fail_often(struct login_throttle *t, const char *address)
{
    for (int i = 0; i < LOGIN_FAILURES_MAX; i++)
        assert_int_equal(login_throttle_record(t, address, false), LOGIN_FAILURE_DELAY_MS);
}

static void an_address_that_fails_often_waits_for_every_result(void **state)
{
    struct fixture *f = *state;
    struct login_throttle *t = login_throttle_new(&f->clock.base);

    fail_often(t, HOST);
    clock_fake_advance(&f->clock, LOGIN_WINDOW_MS - 1);
    assert_int_equal(login_throttle_record(t, HOST, true), LOGIN_THROTTLED_DELAY_MS);
    assert_int_equal(login_throttle_record(t, HOST, false), LOGIN_THROTTLED_DELAY_MS);
    assert_true(login_is_throttled(t, "::ffff:" HOST));
    assert_int_equal(login_throttle_record(t, "192.0.2.2", true), 0);
    clock_fake_advance(&f->clock, 1);
    assert_int_equal(login_throttle_record(t, HOST, true), 0);
    fail_often(t, "2001:db8::1");
    assert_true(login_is_throttled(t, "2001:db8::2"));
    assert_false(login_is_throttled(t, "2001:db8:0:1::1"));
    login_throttle_free(t);
}

static void the_oldest_address_is_evicted(void **state)
{
    struct fixture *f = *state;
    struct login_throttle *t = login_throttle_new(&f->clock.base);

    fail_often(t, "192.0.2.2");
    fail_often(t, HOST);
    (void)login_throttle_record(t, "192.0.2.2", false);
    for (int i = 1; i < LOGIN_ADDRESSES_MAX; i++) {
        assert_true(login_is_throttled(t, HOST));
        (void)login_throttle_record(t, arena_printf(&f->arena, "2001:db8:1:%x::", i), false);
    }
    assert_false(login_is_throttled(t, HOST));
    assert_true(login_is_throttled(t, "192.0.2.2"));
    login_throttle_free(t);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int suite_auth_sasl(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_published_exchange_succeeds),
        TEST(bad_final_messages_are_refused),
        TEST(bad_first_messages_are_refused),
        TEST(every_valid_header_logs_in),
        TEST(a_password_that_has_changed_since_the_challenge_is_refused),
        TEST(only_the_servers_nonce_is_accepted),
        TEST(an_unknown_user_fails_only_at_the_proof),
        TEST(plain_messages_are_parsed),
        TEST(the_admin_token_is_accepted_only_from_loopback),
        TEST(a_verified_password_is_cached_until_it_expires_or_changes),
        TEST(an_address_that_fails_often_waits_for_every_result),
        TEST(the_oldest_address_is_evicted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
