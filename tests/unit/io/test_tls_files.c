// SPDX-License-Identifier: Apache-2.0
//
// The files of a TLS identity: their validation and reload. Also the test vectors of crypto.h.
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/base/heap.h"
#include "runtime/io/crypto.h"
#include "runtime/io/file.h"
#include "tests/support/tls_rig.h"
#include "tests/unit/io/io_tests.h"

static int set_up(void **state)
{
    *state = heap_alloc(sizeof(struct tls_rig));
    tls_rig_open(*state);
    return 0;
}

static int tear_down(void **state)
{
    tls_rig_close(*state);
    heap_free(*state);
    return 0;
}

static struct tls_status reload(struct tls_rig *r)
{
    struct tls_status status;

    tls_identities_reload(r->identities);
    assert_true(tls_identities_status(r->identities, 0, &status));
    return status;
}

// Expects that the present files stop a start, and that a running server keeps its certificate.
static void expect_rejected(struct tls_rig *r, const char *path, const char *reason)
{
    struct tls_identities *fresh = tls_identities_new();
    struct tls_status status = reload(r);
    struct tls_identity *identity;
    struct rig_client c;
    struct err e;

    assert_int_equal(tls_identity_open(fresh, &r->files, &identity, &e), LEAT_ELOAD);
    if (strstr(e.text, reason) == NULL || strstr(e.text, path) == NULL)
        fail_msg("\"%s\" lacks \"%s\" or the path", e.text, reason);
    assert_string_equal(status.reload_error, e.text);
    assert_string_equal(status.subject, "CN=first");
    rig_client_open(&c, r, RIG_TLS_13, NULL);
    assert_true(rig_client_handshake(&c) == 0 && rig_client_echo(&c, 8));
    rig_client_close(&c);
    tls_identities_free(fresh);
}

// Tries other contents in one file, and then restores it.
static void try_file(struct tls_rig *r, const char *path, struct bytes contents, const char *reason)
{
    struct buf old = BUF_EMPTY;

    assert_int_equal(io_file_load(path, SIZE_MAX, &old, NULL), 0);
    rig_store(path, contents);
    expect_rejected(r, path, reason);
    rig_store(path, buf_bytes(&old));
    assert_string_equal(reload(r).reload_error, "");
    buf_deinit(&old);
}

static void try_certificate(struct tls_rig *r, struct tls_request request, const char *reason)
{
    assert_int_equal(tls_issue(&request, &r->server, NULL), 0);
    try_file(r, r->files.cert, buf_bytes(&r->server.cert), reason);
}

static void each_bad_certificate_has_its_sentence(void **state)
{
    struct tls_rig *r = *state;
    const struct tls_request good = rig_request(r, TLS_SERVER, "second");
    struct tls_request bad = good;
    struct buf reversed = BUF_EMPTY;

    buf_append_bytes(&reversed, buf_bytes(&r->ca.cert));
    buf_append_bytes(&reversed, buf_bytes(&r->server.cert));
    try_file(r, r->files.cert, buf_bytes(&reversed), "put the server's first");
    try_file(r, r->files.cert, buf_bytes(&r->server.key), "is not a certificate in PEM format");
    try_file(r, r->files.cert, bytes_of(r->server.cert.p, 200), "is not a certificate");
    try_file(r, r->files.cert, BYTES_LIT(""), "(tls.cert): the file is empty");
    bad.from_ms = 0;
    bad.until_ms = 1000000000000;
    try_certificate(r, bad, "expired on 2001-09-09T01:46:40Z: renew it");
    bad = good;
    bad.from_ms = good.until_ms - RIG_DAY_MS;
    try_certificate(r, bad, "is not valid before");
    try_certificate(r, rig_request(r, TLS_CLIENT, "billing"), "is not for servers");
    buf_deinit(&reversed);
}

static void each_bad_key_has_its_sentence(void **state)
{
    struct tls_rig *r = *state;

    try_file(r, r->files.key, buf_bytes(&r->ca.key), "does not match the certificate");
    try_file(r, r->files.key, buf_bytes(&r->server.cert), "is not a private key");
    try_file(r, r->files.key, BYTES_LIT("-----BEGIN ENCRYPTED PRIVATE KEY-----\n"), "is encrypted");
    assert_int_equal(chmod(r->files.key, 0640), 0);
    assert_false(reload(r).key_is_public);
    assert_int_equal(chmod(r->files.key, 0644), 0);
    assert_true(reload(r).key_is_public);
    assert_int_equal(chmod(r->files.key, 0666), 0);
    expect_rejected(r, r->files.key, "every user may write the key");
    assert_int_equal(unlink(r->files.key), 0);
    expect_rejected(r, r->files.key, "(tls.key): No such file");
    assert_int_equal(mkfifo(r->files.key, 0600), 0);
    expect_rejected(r, r->files.key, "must be a regular file");
}

static void each_bad_authority_and_list_has_its_sentence(void **state)
{
    struct tls_rig *r = *state;
    struct tls_pair other = rig_issue(rig_request(r, TLS_AUTHORITY, "other"));
    struct buf list = BUF_EMPTY;

    assert_int_equal(tls_revoke(&other, buf_bytes(&r->server.cert), &list, NULL), LEAT_EINVAL);
    assert_int_equal(tls_revoke(&other, BYTES_NULL, &list, NULL), 0);
    try_file(r, r->files.clients, buf_bytes(&r->ca.key), "has no certificate");
    try_file(r, r->files.revoked, buf_bytes(&r->ca.cert), "is not a revocation list");
    try_file(r, r->files.revoked, buf_bytes(&list), "comes from an authority that is not in");
    tls_pair_deinit(&other);
    buf_deinit(&list);
}

static void the_status_follows_the_certificate_in_use(void **state)
{
    static const struct tls_hosts hosts = {{"*.shop.example", "127.0.0.1"}, 2};
    struct tls_rig *r = *state;
    struct tls_request request = rig_request(r, TLS_SERVER, "second");
    struct tls_files equal = r->files;
    struct tls_identity *shared;

    assert_int_equal(tls_identity_open(r->identities, &equal, &shared, NULL), 0);
    assert_ptr_equal(shared, r->listener.tls);
    tls_identity_advertise(shared, "127.0.0.1");
    tls_identity_advertise(shared, "kafka.shop.example");
    assert_string_equal(reload(r).uncovered_host, "kafka.shop.example");

    request.hosts = &hosts;
    assert_int_equal(tls_issue(&request, &r->server, NULL), 0);
    buf_append_bytes(&r->server.cert, buf_bytes(&r->ca.cert));
    rig_store(r->files.cert, buf_bytes(&r->server.cert));
    struct tls_status status = reload(r);
    assert_string_equal(status.subject, "CN=second");
    assert_string_equal(status.uncovered_host, "");
    assert_in_range(status.expires_ms, request.until_ms - RIG_DAY_MS, request.until_ms);
    assert_false(tls_identities_status(r->identities, 1, &status));
}

static void expect_prefix(const uint8_t *digest, const char *hex)
{
    char text[17];

    for (size_t i = 0; i < 8; i++)
        snprintf(text + 2 * i, 3, "%02x", digest[i]);
    assert_string_equal(text, hex);
}

// The expected values were computed with Python's hashlib and hmac.
static void the_primitives_match_another_implementation(void **state)
{
    uint8_t out[CRYPTO_DIGEST_BYTES_MAX], again[CRYPTO_DIGEST_BYTES_MAX];

    (void)state;
    crypto_digest(CRYPTO_SHA256, BYTES_NULL, out);
    expect_prefix(out, "e3b0c44298fc1c14");
    crypto_digest(CRYPTO_SHA512, BYTES_LIT("abc"), out);
    expect_prefix(out + 56, "2a9ac94fa54ca49f");
    crypto_hmac(CRYPTO_SHA256, BYTES_LIT("key"), BYTES_LIT("data"), out);
    expect_prefix(out, "5031fe3d989c6d15");
    crypto_hmac(CRYPTO_SHA512, BYTES_NULL, BYTES_NULL, out);
    expect_prefix(out, "b936cee86c9f87aa");
    crypto_pbkdf2(CRYPTO_SHA256, BYTES_LIT("pencil"), BYTES_LIT("salt"), 4096, out);
    expect_prefix(out, "0997564f29292327");
    crypto_pbkdf2(CRYPTO_SHA512, BYTES_NULL, BYTES_NULL, 2, out);
    expect_prefix(out + 56, "03d2bc5a5f4f4ad3");

    crypto_pbkdf2(CRYPTO_SHA256, BYTES_LIT("a"), BYTES_LIT("b"), 0, out); // fails closed
    crypto_pbkdf2(CRYPTO_SHA256, BYTES_LIT("a"), BYTES_LIT("b"), 0, again);
    assert_false(crypto_equal(bytes_of(out, 32), bytes_of(again, 32)));
    assert_true(crypto_equal(BYTES_LIT("secret"), BYTES_LIT("secret")));
    assert_false(crypto_equal(BYTES_LIT("secret"), BYTES_LIT("secreT")));
    assert_false(crypto_equal(BYTES_LIT("secret"), BYTES_LIT("secre")));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int suite_io_tls_files(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_bad_certificate_has_its_sentence),
        TEST(each_bad_key_has_its_sentence),
        TEST(each_bad_authority_and_list_has_its_sentence),
        TEST(the_status_follows_the_certificate_in_use),
        cmocka_unit_test(the_primitives_match_another_implementation),
    };

    return cmocka_run_group_tests_name("tls_files", tests, NULL, NULL);
}
