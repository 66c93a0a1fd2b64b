// SPDX-License-Identifier: Apache-2.0
//
// TLS in connections: records, handshakes and their bounds, and client certificates.
#include <errno.h>
#include <unistd.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/io/tls_session.h"
#include "tests/support/tls_rig.h"
#include "tests/unit/io/io_tests.h"

enum { MIB = 1024 * 1024 };

static const char *const versions[] = {RIG_TLS_12, RIG_TLS_13};

static int set_up(void **state)
{
    *state = heap_alloc(sizeof(struct tls_rig));
    tls_rig_open(*state);
    return 0;
}

static int tear_down(void **state)
{
    failpoint_arm(NULL);
    tls_rig_close(*state);
    heap_free(*state);
    return 0;
}

static void given_client(struct rig_client *c, struct tls_rig *r, const char *priorities)
{
    rig_client_open(c, r, priorities, NULL);
    assert_int_equal(rig_client_handshake(c), 0);
}

// Returns whether the server has ended the stream. Bytes before the end are skipped.
static bool is_closed(int fd)
{
    char bytes[4096];
    ssize_t n;

    while ((n = read(fd, bytes, sizeof bytes)) > 0)
        continue;
    return n == 0 || errno != EAGAIN;
}

static int given_stalled_peer(struct tls_rig *r)
{
    int fd = rig_connect(r);

    assert_int_equal(write(fd, "\x16\x03\x01\x02\x00\x01", 6), 6);
    rig_settle(r);
    return fd;
}

// Runs the check of deadlines as if `ms` had passed.
static void check_deadlines(struct tls_rig *r, int64_t ms)
{
    handshakes_expire(r->net, loop_now_ms(r->loop) + ms);
    rig_settle(r);
}

// --- records ---

static void frames_of_any_size_come_back(void **state)
{
    static const uint32_t sizes[] = {8, 16379, 16380, 16381, 16384, 262140, 262141, 3 * MIB, 9};

    for (size_t v = 0; v < ARRAY_LEN(versions); v++) {
        struct rig_client c;

        given_client(&c, *state, versions[v]);
        for (size_t i = 0; i < ARRAY_LEN(sizes); i++) // the first arrives with the handshake's end
            assert_true(rig_client_echo(&c, sizes[i]));
        assert_int_equal(gnutls_cipher_get(c.session), GNUTLS_CIPHER_AES_128_GCM);
        rig_client_close(&c);
    }
}

static ssize_t push_slowly(gnutls_transport_ptr_t client, const void *p, size_t n)
{
    struct rig_client *c = client;

    (void)n;
    assert_int_equal(write(c->fd, p, 1), 1);
    rig_settle(c->rig);
    return 1;
}

static ssize_t pull_plainly(gnutls_transport_ptr_t client, void *p, size_t n)
{
    return read(((struct rig_client *)client)->fd, p, n);
}

static void ciphertext_may_arrive_byte_by_byte(void **state)
{
    struct rig_client c;

    rig_client_open(&c, *state, RIG_TLS_13, NULL);
    gnutls_transport_set_ptr(c.session, &c);
    gnutls_transport_set_push_function(c.session, push_slowly);
    gnutls_transport_set_pull_function(c.session, pull_plainly);
    assert_int_equal(rig_client_handshake(&c), 0);
    assert_true(rig_client_echo(&c, 100));
    rig_client_close(&c);
}

static void a_key_update_loses_no_frame(void **state)
{
    struct rig_client c;

    given_client(&c, *state, RIG_TLS_13);
    assert_true(rig_client_echo(&c, 100));
    assert_int_equal(gnutls_session_key_update(c.session, GNUTLS_KU_PEER), 0);
    assert_true(rig_client_echo(&c, 100000));
    assert_true(rig_client_echo(&c, 100));
    rig_client_close(&c);
}

static void a_large_reply_is_encrypted_only_as_it_is_read(void **state)
{
    struct tls_rig *r = *state;
    struct buf reply = BUF_EMPTY, got = BUF_EMPTY;
    struct rig_client c;

    given_client(&c, r, RIG_TLS_13);
    assert_true(rig_client_echo(&c, 8));
    for (uint32_t i = 0; i < MIB; i++)
        buf_append_be32(&reply, i);
    conn_send(r->conn, &reply);
    rig_settle(r);

    const struct piece *first = container_of(r->conn->out.next, struct piece, link);
    const struct piece *second = container_of(first->link.next, struct piece, link);
    assert_true(!first->needs_encryption && second->needs_encryption);
    assert_in_range(first->buf.n, 1, 257 * 1024);
    assert_int_equal(rig_client_receive(&c, (size_t)4 * MIB, &got), 1);
    assert_memory_equal(got.p + got.n - 4, "\x00\x0f\xff\xff", 4);
    rig_settle(r);
    assert_int_equal(net_unsent(r->net), 0);
    buf_deinit(&got);
    rig_client_close(&c);
}

static void forged_records_and_renegotiation_close_the_connection(void **state)
{
    static const uint8_t forged[5 + 40] = {0x17, 3, 3, 0, 40};
    struct tls_rig *r = *state;
    struct rig_client c;

    given_client(&c, r, RIG_TLS_13);
    assert_true(rig_client_echo(&c, 8));
    assert_int_equal(write(c.fd, forged, sizeof forged), sizeof forged);
    rig_settle(r);
    assert_int_equal(r->n_closed, 1);
    rig_client_close(&c);

    given_client(&c, r, RIG_TLS_12);
    assert_true(rig_client_echo(&c, 8));
    assert_true(rig_client_handshake(&c) < 0);
    assert_int_equal(r->n_closed, 2);
    assert_int_equal(r->n_frames, 2);
    rig_client_close(&c);
}

static void the_last_reply_is_written_before_the_connection_closes(void **state)
{
    struct tls_rig *r = *state;
    struct buf got = BUF_EMPTY;
    struct rig_client c;

    r->closes_after_reply = true;
    given_client(&c, r, RIG_TLS_13);
    assert_true(rig_client_echo(&c, 2 * MIB));
    assert_int_equal(rig_client_receive(&c, 1, &got), 0);
    rig_client_close(&c);
    rig_settle(r);
    assert_int_equal(r->n_closed, 1);

    static const char two_frames[] = "\0\0\0\x08requests\0\0\0\x08too many";
    char reply[sizeof two_frames];
    r->listener = (struct listener_config){0};
    int fd = rig_connect(r);
    assert_int_equal(write(fd, two_frames, 24), 24);
    rig_settle(r);
    assert_int_equal(read(fd, reply, sizeof reply), 12);
    assert_int_equal(read(fd, reply, sizeof reply), 0);
    assert_int_equal(r->n_frames, 2);
    close(fd);
    buf_deinit(&got);
}

static void frame_limits_last_until_the_peer_is_trusted(void **state)
{
    struct tls_rig *r = *state;

    for (int trusted = 0; trusted < 2; trusted++) {
        struct rig_client c;

        given_client(&c, r, RIG_TLS_12);
        conn_limit_frames(r->conn, 1, 100);
        assert_true(rig_client_echo(&c, 1) && rig_client_echo(&c, 100));
        if (trusted)
            conn_trust(r->conn);
        assert_int_equal(rig_client_echo(&c, 101), trusted);
        rig_client_close(&c);
    }
}

// --- handshakes ---

static void weak_versions_and_ciphers_are_refused(void **state)
{
    static const char *const weak[] = {"NORMAL:-VERS-ALL:+VERS-TLS1.1:+VERS-TLS1.0",
                                       RIG_TLS_12 ":-CIPHER-ALL:+AES-128-CBC:+AES-256-CBC"};
    struct tls_rig *r = *state;

    for (size_t i = 0; i < ARRAY_LEN(weak); i++) {
        struct rig_client c;

        rig_client_open(&c, r, weak[i], NULL);
        assert_int_equal(rig_client_handshake(&c), GNUTLS_E_FATAL_ALERT_RECEIVED);
        rig_client_close(&c);
    }
    assert_int_equal(r->n_opened, 0);
}

static void other_protocols_are_closed_at_their_first_byte(void **state)
{
    struct tls_rig *r = *state;

    for (const char *first = "\0G\x17"; *first != 0x17; first++) {
        int fd = rig_connect(r);

        assert_int_equal(write(fd, first, 1), 1);
        rig_settle(r);
        assert_true(is_closed(fd));
        close(fd);
    }
    assert_int_equal(r->net->handshakes.workers.crew.n_threads, 0);
}

// Returns whether a new client is served while stalled peers hold every slot and more of them wait.
static bool is_served_among_stalled_peers(struct tls_rig *r)
{
    struct rig_client c;
    int stalled[8];

    r->net->config.handshakes_max = 2;
    for (size_t i = 0; i < ARRAY_LEN(stalled); i++)
        stalled[i] = given_stalled_peer(r);
    assert_int_equal(r->net->handshakes.n_slots, 2);
    rig_client_open(&c, r, RIG_TLS_13, NULL);
    assert_int_equal(rig_client_handshake(&c), GNUTLS_E_AGAIN);

    check_deadlines(r, RIG_DAY_MS / 10);
    assert_false(is_closed(stalled[0]));
    check_deadlines(r, RIG_DAY_MS / 2);

    bool served = rig_client_handshake(&c) == 0 && rig_client_echo(&c, 8);
    assert_int_equal(is_closed(stalled[0]), served);
    assert_false(is_closed(stalled[1])); // one is evicted at a time
    assert_false(is_closed(stalled[2])); // it still waits, because the newest went first
    rig_client_close(&c);
    for (size_t i = 0; i < ARRAY_LEN(stalled); i++)
        close(stalled[i]);
    return served;
}

static void stalled_peers_do_not_lock_out_a_new_client(void **state)
{
    assert_true(is_served_among_stalled_peers(*state));
    rig_hang_up(*state);
    failpoint_arm("tls_keeps_slow_handshakes");
    assert_false(is_served_among_stalled_peers(*state));
}

static void a_slow_peer_has_until_the_deadline_if_nobody_waits(void **state)
{
    int silent = rig_connect(*state), stalled = given_stalled_peer(*state);

    check_deadlines(*state, RIG_DAY_MS / 2);
    assert_false(is_closed(silent) || is_closed(stalled));
    check_deadlines(*state, RIG_DAY_MS + 1);
    assert_true(is_closed(silent) && is_closed(stalled));
    close(silent);
    close(stalled);
}

static void at_the_limit_of_connections_the_oldest_handshake_makes_room(void **state)
{
    struct tls_rig *r = *state;
    struct rig_client first, second;

    r->net->config.conn_max = 3;
    given_client(&first, r, RIG_TLS_12);
    int oldest = rig_connect(r), newer = given_stalled_peer(r);
    given_client(&second, r, RIG_TLS_12);
    assert_true(is_closed(oldest) && !is_closed(newer));
    assert_true(rig_client_echo(&first, 8) && rig_client_echo(&second, 8));
    rig_client_close(&first);
    rig_client_close(&second);
    close(oldest);
    close(newer);
}

static void a_handshake_is_bounded_in_size(void **state)
{
    // A ClientHello of 60,000 bytes, in records that carry one byte each.
    static const uint8_t begin[] = {0x16, 3, 1, 0, 4, 1, 0, 0xea, 0x60};
    static const uint8_t record[] = {0x16, 3, 1, 0, 1, 0};
    struct buf all = BUF_EMPTY;
    int fd = rig_connect(*state);

    buf_append(&all, begin, sizeof begin);
    while (all.n <= TLS_HANDSHAKE_BYTES_MAX)
        buf_append(&all, record, sizeof record);
    assert_int_equal(write(fd, all.p, all.n), all.n);
    rig_settle(*state);
    assert_true(is_closed(fd));
    close(fd);
    buf_deinit(&all);
}

static void a_connection_may_close_at_any_turn_of_its_handshake(void **state)
{
    struct tls_rig *r = *state;

    for (int turns = 0; turns < 8; turns++) {
        struct rig_client c;

        rig_client_open(&c, r, RIG_TLS_13, NULL);
        for (int i = 0; i < turns; i++) {
            (void)gnutls_handshake(c.session);
            thread_pool_drain(&r->net->handshakes.workers.crew);
            loop_turn(r->loop);
        }
        rig_hang_up(r); // asserts that nothing is left
        assert_true(is_closed(c.fd));
        rig_client_close(&c);
    }
}

static void the_requested_host_name_counts_if_the_certificate_has_it(void **state)
{
    static const char *const asked[] = {"shop.example", "other.example"};
    struct tls_rig *r = *state;

    for (size_t i = 0; i < ARRAY_LEN(asked); i++) {
        char host[64] = "10.0.0.5";
        struct rig_client c;

        rig_client_open(&c, r, RIG_TLS_12, NULL);
        gnutls_server_name_set(c.session, GNUTLS_NAME_DNS, asked[i], strlen(asked[i]));
        assert_int_equal(rig_client_handshake(&c), 0);
        conn_server_name(r->conn, host, sizeof host);
        assert_string_equal(host, i == 0 ? "shop.example" : "10.0.0.5");
        rig_client_close(&c);
    }
}

// --- client certificates ---

static void expect_admitted(struct tls_rig *r, const struct tls_pair *pair, const char *name)
{
    for (size_t v = 0; v < ARRAY_LEN(versions); v++) {
        struct rig_client c;

        rig_client_open(&c, r, versions[v], pair);
        assert_int_equal(rig_client_handshake(&c), 0);
        assert_true(rig_client_echo(&c, 8));
        assert_string_equal(r->client_name, name);
        rig_client_close(&c);
    }
}

// Expects an alert, and the reason in the server's sentence. `alert` 0 stands for any. In TLS 1.2,
// bad_certificate stands in for certificate_required.
static void expect_refused(struct tls_rig *r, const struct tls_pair *pair, int alert,
                           const char *reason)
{
    int n_opened = r->n_opened;

    for (size_t v = 0; v < ARRAY_LEN(versions); v++) {
        struct buf got = BUF_EMPTY;
        struct rig_client c;

        r->refusal[0] = 0;
        rig_client_open(&c, r, versions[v], pair);
        int rc = rig_client_handshake(&c);
        if (rc == 0)
            rc = rig_client_receive(&c, 1, &got);
        assert_int_equal(rc, GNUTLS_E_FATAL_ALERT_RECEIVED);
        if (alert == GNUTLS_A_CERTIFICATE_REQUIRED && strcmp(versions[v], RIG_TLS_12) == 0)
            assert_int_equal(gnutls_alert_get(c.session), GNUTLS_A_BAD_CERTIFICATE);
        else if (alert != 0)
            assert_int_equal(gnutls_alert_get(c.session), alert);
        if (strstr(r->refusal, reason) == NULL)
            fail_msg("\"%s\" lacks \"%s\"", r->refusal, reason);
        rig_client_close(&c);
        buf_deinit(&got);
    }
    assert_int_equal(r->n_opened, n_opened);
}

static void expect_request_refused(struct tls_rig *r, struct tls_request request, int alert,
                                   const char *reason)
{
    struct tls_pair pair = rig_issue(request);

    expect_refused(r, &pair, alert, reason);
    tls_pair_deinit(&pair);
}

static void the_listeners_methods_decide_whether_a_certificate_is_needed(void **state)
{
    struct tls_rig *r = *state;
    struct tls_request request = rig_request(r, TLS_CLIENT, "billing");

    request.organization = "Shop, Inc";
    struct tls_pair pair = rig_issue(request);
    r->listener.methods = AUTH_SCRAM;
    expect_admitted(r, &pair, "");
    r->listener.methods = AUTH_SCRAM | AUTH_CERT;
    expect_admitted(r, &pair, "CN=billing,O=Shop\\, Inc");
    expect_admitted(r, NULL, "");
    r->listener.methods = AUTH_CERT;
    expect_admitted(r, &pair, "CN=billing,O=Shop\\, Inc");
    expect_refused(r, NULL, GNUTLS_A_CERTIFICATE_REQUIRED, "sent no certificate");
    tls_pair_deinit(&pair);
}

static void each_bad_client_certificate_has_its_alert_and_its_sentence(void **state)
{
    struct tls_rig *r = *state;
    const struct tls_request good = rig_request(r, TLS_CLIENT, "billing");
    struct tls_pair same_name = rig_issue(rig_request(r, TLS_AUTHORITY, "authority"));
    struct tls_pair client = rig_issue(good);
    struct tls_request bad = good;

    r->listener.methods = AUTH_SCRAM | AUTH_CERT;
    bad.until_ms = good.from_ms + RIG_DAY_MS;
    expect_request_refused(r, bad, GNUTLS_A_CERTIFICATE_EXPIRED, "\"CN=billing\" has expired");
    bad = good;
    bad.from_ms = good.until_ms - RIG_DAY_MS;
    expect_request_refused(r, bad, GNUTLS_A_CERTIFICATE_EXPIRED, "is not valid yet");
    expect_refused(r, &r->server, GNUTLS_A_UNSUPPORTED_CERTIFICATE, "is not for clients");

    const struct tls_pair *const issuers[] = {NULL, &same_name, &client};
    for (size_t i = 0; i < ARRAY_LEN(issuers); i++) {
        bad = good;
        bad.common_name = "admin";
        bad.issuer = issuers[i];
        struct tls_pair forged = rig_issue(bad);
        if (issuers[i] != NULL)
            buf_append_bytes(&forged.cert, buf_bytes(&issuers[i]->cert));
        failpoint_arm(NULL);
        expect_refused(r, &forged, GNUTLS_A_UNKNOWN_CA, "was not issued by an authority");
        failpoint_arm("tls_trusts_any_client");
        expect_admitted(r, &forged, "CN=admin");
        tls_pair_deinit(&forged);
    }
    tls_pair_deinit(&same_name);
    tls_pair_deinit(&client);
}

static void a_common_name_cannot_be_a_reserved_principal(void **state)
{
    static const char *const unusable[] = {"leat", "ANONYMOUS", "*", "a\nb", NULL};
    struct tls_rig *r = *state;
    struct tls_files files = r->files;
    struct tls_request request = rig_request(r, TLS_CLIENT, "billing");

    files.common_name = true;
    assert_int_equal(tls_identity_open(r->identities, &files, &r->listener.tls, NULL), 0);
    r->listener.methods = AUTH_CERT;
    request.organization = "Shop";
    struct tls_pair pair = rig_issue(request);
    expect_admitted(r, &pair, "billing");
    for (size_t i = 0; i < ARRAY_LEN(unusable); i++) {
        request.common_name = unusable[i];
        expect_request_refused(r, request, GNUTLS_A_ACCESS_DENIED, "has no usable name");
    }
    tls_pair_deinit(&pair);
}

// Connects with the ticket, and without a certificate. Returns whether the session was resumed.
static bool resume(struct tls_rig *r, const char *version, gnutls_datum_t ticket)
{
    struct rig_client c;

    rig_client_open(&c, r, version, NULL);
    assert_int_equal(gnutls_session_set_data(c.session, ticket.data, ticket.size), 0);
    assert_int_equal(rig_client_handshake(&c), 0);
    assert_true(rig_client_echo(&c, 8));

    bool resumed = gnutls_session_is_resumed(c.session) != 0;
    assert_string_equal(r->client_name, resumed ? "CN=billing" : "");
    rig_client_close(&c);
    return resumed;
}

static void revocation_refuses_new_connections_and_tickets(void **state)
{
    struct tls_rig *r = *state;
    struct tls_pair other = rig_issue(rig_request(r, TLS_CLIENT, "other"));
    struct buf list = BUF_EMPTY;

    r->listener.methods = AUTH_SCRAM | AUTH_CERT;
    for (size_t v = 0; v < ARRAY_LEN(versions); v++) {
        struct tls_pair pair = rig_issue(rig_request(r, TLS_CLIENT, "billing"));
        gnutls_datum_t ticket;
        struct rig_client c;

        rig_client_open(&c, r, versions[v], &pair);
        assert_true(rig_client_handshake(&c) == 0 && rig_client_echo(&c, 8));
        assert_int_equal(gnutls_session_get_data2(c.session, &ticket), 0);
        assert_true(resume(r, versions[v], ticket));

        assert_int_equal(tls_revoke(&r->ca, buf_bytes(&pair.cert), &list, NULL), 0);
        assert_int_equal(tls_revoke(&r->ca, buf_bytes(&pair.cert), &list, NULL), LEAT_EEXISTS);
        rig_store(r->files.revoked, buf_bytes(&list));
        tls_identities_reload(r->identities);
        expect_refused(r, &pair, GNUTLS_A_CERTIFICATE_REVOKED, "is revoked");
        assert_false(resume(r, versions[v], ticket));
        expect_admitted(r, &other, "CN=other");
        assert_true(rig_client_echo(&c, 8)); // an open connection keeps its credentials
        gnutls_free(ticket.data);
        rig_client_close(&c);
        tls_pair_deinit(&pair);
    }
    tls_pair_deinit(&other);
    buf_deinit(&list);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int suite_io_tls(void)
{
    const struct CMUnitTest tests[] = {
        TEST(frames_of_any_size_come_back),
        TEST(ciphertext_may_arrive_byte_by_byte),
        TEST(a_key_update_loses_no_frame),
        TEST(a_large_reply_is_encrypted_only_as_it_is_read),
        TEST(forged_records_and_renegotiation_close_the_connection),
        TEST(the_last_reply_is_written_before_the_connection_closes),
        TEST(frame_limits_last_until_the_peer_is_trusted),
        TEST(weak_versions_and_ciphers_are_refused),
        TEST(other_protocols_are_closed_at_their_first_byte),
        TEST(stalled_peers_do_not_lock_out_a_new_client),
        TEST(a_slow_peer_has_until_the_deadline_if_nobody_waits),
        TEST(at_the_limit_of_connections_the_oldest_handshake_makes_room),
        TEST(a_handshake_is_bounded_in_size),
        TEST(a_connection_may_close_at_any_turn_of_its_handshake),
        TEST(the_requested_host_name_counts_if_the_certificate_has_it),
        TEST(the_listeners_methods_decide_whether_a_certificate_is_needed),
        TEST(each_bad_client_certificate_has_its_alert_and_its_sentence),
        TEST(a_common_name_cannot_be_a_reserved_principal),
        TEST(revocation_refuses_new_connections_and_tickets),
    };

    return cmocka_run_group_tests_name("tls", tests, NULL, NULL);
}
