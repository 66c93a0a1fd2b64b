// SPDX-License-Identifier: Apache-2.0
#include "tests/support/tls_rig.h"

#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "runtime/base/clock.h"
#include "runtime/base/tmpdir.h"
#include "runtime/io/file.h"

enum { QUIET_TURNS = 8 }; // after this many turns without progress, the server has nothing to send

// --- the server ---

static int on_opened(void *arg, struct conn *c)
{
    struct tls_rig *r = arg;
    const char *name = conn_client_name(c);

    ASSERT(conn_is_encrypted(c) == (r->listener.tls != NULL));
    snprintf(r->client_name, sizeof r->client_name, "%s", name != NULL ? name : "");
    r->n_opened++;
    r->conn = c;
    conn_set_user(c, r);
    return 0;
}

// Echoes the frame as two pieces.
static int on_framed(void *arg, struct conn *c, struct frame *f)
{
    struct tls_rig *r = arg;
    struct buf length = BUF_EMPTY, body = BUF_EMPTY;

    r->n_frames++;
    buf_append_be32(&length, f->n);
    buf_append(&body, f->bytes, f->n);
    conn_send(c, &length);
    conn_send(c, &body);
    frame_free(f);
    if (r->closes_after_reply)
        conn_close_after_replies(c);
    return 0;
}

static void on_closed(void *arg, struct conn *c)
{
    struct tls_rig *r = arg;

    r->n_closed++;
    if (r->conn == c)
        r->conn = NULL;
}

static void on_refusal(void *arg, const char *address, const char *why)
{
    struct tls_rig *r = arg;

    (void)address;
    snprintf(r->refusal, sizeof r->refusal, "%s", why);
}

struct tls_request rig_request(const struct tls_rig *r, enum tls_role role, const char *name)
{
    static const struct tls_hosts hosts = {{"shop.example", "127.0.0.1"}, 2};
    int64_t now = clock_wall_ms(clock_system());

    return (struct tls_request){.role = role,
                                .common_name = name,
                                .hosts = role == TLS_SERVER ? &hosts : NULL,
                                .from_ms = now - 10 * RIG_DAY_MS,
                                .until_ms = now + 100 * RIG_DAY_MS,
                                .issuer = role == TLS_AUTHORITY ? NULL : &r->ca};
}

struct tls_pair rig_issue(struct tls_request request)
{
    struct tls_pair pair = {0};

    ASSERT(tls_issue(&request, &pair, NULL) == 0);
    return pair;
}

void rig_store(const char *path, struct bytes contents)
{
    (void)unlink(path);
    ASSERT(io_file_write(path, contents, PLAIN_PRIVATE));
}

static void create_files(struct tls_rig *r)
{
    struct buf revoked = BUF_EMPTY;

    ASSERT(tmpdir_create(&r->arena, &r->dir, NULL) == 0);
    r->ca = rig_issue(rig_request(r, TLS_AUTHORITY, "authority"));
    r->server = rig_issue(rig_request(r, TLS_SERVER, "first"));
    ASSERT(tls_revoke(&r->ca, BYTES_NULL, &revoked, NULL) == 0);
    r->files = (struct tls_files){.cert = arena_printf(&r->arena, "%s/server.pem", r->dir),
                                  .key = arena_printf(&r->arena, "%s/server.key", r->dir),
                                  .clients = arena_printf(&r->arena, "%s/ca.pem", r->dir),
                                  .revoked = arena_printf(&r->arena, "%s/revoked.pem", r->dir)};
    rig_store(r->files.cert, buf_bytes(&r->server.cert));
    rig_store(r->files.key, buf_bytes(&r->server.key));
    rig_store(r->files.clients, buf_bytes(&r->ca.cert));
    rig_store(r->files.revoked, buf_bytes(&revoked));
    buf_deinit(&revoked);
}

void tls_rig_open(struct tls_rig *r)
{
    static const struct net_hooks hooks = {
        .opened = on_opened, .framed = on_framed, .closed = on_closed};
    struct net_config config;

    (void)signal(SIGPIPE, SIG_IGN);
    *r = (struct tls_rig){.identities = tls_identities_new(), .loop = loop_new(NULL)};
    create_files(r);
    r->listener.tls_files = &r->files;
    ASSERT(tls_identity_open(r->identities, &r->files, &r->listener.tls, NULL) == 0);
    net_config_default(&config);
    config.handshake_ms = RIG_DAY_MS; // a slow machine must not reach the deadline
    r->net = net_new(r->loop, &config, &hooks, r);
    net_on_refusal(r->net, on_refusal);
}

void rig_hang_up(struct tls_rig *r)
{
    for (struct link *i = r->net->conns.next; i != &r->net->conns; i = i->next)
        conn_close(container_of(i, struct conn, link));
    while (net_count(r->net) > 0)
        rig_settle(r);
    ASSERT(r->n_closed == r->n_opened && net_inflight(r->net) == 0 && net_unsent(r->net) == 0);
    ASSERT(r->net->handshakes.n_slots == 0);
}

void tls_rig_close(struct tls_rig *r)
{
    rig_hang_up(r);
    net_free(r->net);
    loop_free(r->loop);
    tls_identities_free(r->identities);
    tls_pair_deinit(&r->ca);
    tls_pair_deinit(&r->server);
    tmpdir_remove(r->dir);
    arena_deinit(&r->arena);
}

void rig_settle(struct tls_rig *r)
{
    // Looks after every turn: on a busy machine, a step that one turn starts ends in the next.
    for (int n_quiet = 0; n_quiet < 2;) {
        loop_turn(r->loop);
        n_quiet = workers_finish(&r->net->handshakes.workers) ? 0 : n_quiet + 1;
    }
}

int rig_connect(struct tls_rig *r)
{
    int fds[2];

    ASSERT(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
    ASSERT(conn_open(r->net, fds[0], &r->listener, NULL) == 0);
    return fds[1];
}

// --- clients ---

void rig_client_open(struct rig_client *c, struct tls_rig *r, const char *priorities,
                     const struct tls_pair *pair)
{
    gnutls_datum_t ca = {r->ca.cert.p, (unsigned)r->ca.cert.n};

    *c = (struct rig_client){.rig = r, .fd = rig_connect(r)};
    ASSERT(gnutls_certificate_allocate_credentials(&c->credentials) == 0);
    ASSERT(gnutls_certificate_set_x509_trust_mem(c->credentials, &ca, GNUTLS_X509_FMT_PEM) == 1);
    if (pair != NULL) {
        gnutls_datum_t cert = {pair->cert.p, (unsigned)pair->cert.n};
        gnutls_datum_t key = {pair->key.p, (unsigned)pair->key.n};

        ASSERT(gnutls_certificate_set_x509_key_mem(c->credentials, &cert, &key,
                                                   GNUTLS_X509_FMT_PEM) >= 0);
    }
    ASSERT(gnutls_init(&c->session, GNUTLS_CLIENT | GNUTLS_NONBLOCK | GNUTLS_FORCE_CLIENT_CERT) ==
           0);
    ASSERT(gnutls_priority_set_direct(c->session, priorities, NULL) == 0);
    ASSERT(gnutls_credentials_set(c->session, GNUTLS_CRD_CERTIFICATE, c->credentials) == 0);
    gnutls_session_set_verify_cert(c->session, "shop.example", 0);
    gnutls_handshake_set_timeout(c->session, 0);
    gnutls_transport_set_int(c->session, c->fd);
}

void rig_client_close(struct rig_client *c)
{
    gnutls_deinit(c->session);
    gnutls_certificate_free_credentials(c->credentials);
    close(c->fd);
}

int rig_client_handshake(struct rig_client *c)
{
    int rc = gnutls_handshake(c->session);

    for (int i = 0; i < QUIET_TURNS && rc == GNUTLS_E_AGAIN; i++) {
        rig_settle(c->rig);
        rc = gnutls_handshake(c->session);
    }
    return rc;
}

bool rig_client_send(struct rig_client *c, struct bytes plain)
{
    for (size_t at = 0, quiet = 0; at < plain.n;) {
        ssize_t n = gnutls_record_send(c->session, plain.p + at, plain.n - at);

        if (n > 0) {
            at += (size_t)n;
            quiet = 0;
        } else if (n == GNUTLS_E_AGAIN && quiet++ < QUIET_TURNS) {
            rig_settle(c->rig);
        } else {
            return false;
        }
    }
    return true;
}

int rig_client_receive(struct rig_client *c, size_t n, struct buf *out)
{
    buf_reserve(out, n);
    for (size_t end = out->n + n, quiet = 0; out->n < end;) {
        ssize_t got = gnutls_record_recv(c->session, out->p + out->n, end - out->n);

        if (got > 0) {
            out->n += (size_t)got;
            quiet = 0;
        } else if (got == GNUTLS_E_AGAIN && quiet++ < QUIET_TURNS) {
            rig_settle(c->rig);
        } else {
            return (int)got;
        }
    }
    return 1;
}

bool rig_client_echo(struct rig_client *c, uint32_t n)
{
    struct buf sent = BUF_EMPTY, got = BUF_EMPTY;

    buf_append_be32(&sent, n);
    for (uint32_t i = 0; i < n; i++)
        buf_append_byte(&sent, (uint8_t)(i % 251));

    bool same = rig_client_send(c, buf_bytes(&sent)) && rig_client_receive(c, sent.n, &got) == 1 &&
                bytes_eq(buf_bytes(&sent), buf_bytes(&got));
    buf_deinit(&sent);
    buf_deinit(&got);
    return same;
}
