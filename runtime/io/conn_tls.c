// SPDX-License-Identifier: Apache-2.0
//
// The TLS record layer of a connection. Lengths, budgets and pauses work as without TLS:
//
//   in    ciphertext lands in the net's scratch buffer, and is decrypted completely at once, so no
//         whole record ever waits inside the session for a socket that has become quiet
//   out   replies queue as plain pieces. When the socket can take more, the front of the queue is
//         replaced by one piece of ciphertext, so a large reply is never held twice
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/io/conn.h"
#include "runtime/io/dial.h"
#include "runtime/io/tls_session.h"

enum { ENCRYPT_BYTES = 256 * 1024 }; // the most plain bytes in one piece of ciphertext

bool conn_is_encrypted(const struct conn *c)
{
    return c->tls != NULL;
}

const char *conn_client_name(const struct conn *c)
{
    return c->tls != NULL ? tls_client_name(c->tls) : NULL;
}

const char *conn_client_alias(const struct conn *c)
{
    return tls_client_alias(c->tls);
}

bool conn_client_is_revoked(const struct conn *c)
{
    struct tls_client_certificate certificate = tls_client_certificate(c->tls);

    return tls_client_is_revoked(&certificate);
}

bool conn_key_is_outdated(const struct conn *c)
{
    return c->tls != NULL && tls_peer_key_is_outdated(c->tls);
}

void conn_server_name(const struct conn *c, char *host, size_t size)
{
    if (c->tls != NULL)
        tls_server_name(c->tls, host, size);
}

int conn_decrypt(struct conn *c, struct bytes ciphertext)
{
    while (!c->closing && !c->finishing) {
        struct bytes plain;
        struct err e;
        int rc = tls_decrypt(c->tls, &ciphertext, &plain, &e);

        if (rc == LEAT_EAGAIN)
            return 0;
        if (rc == LEAT_EPROTO && !c->is_dialed)
            trace(TRACE_INFO, "net", "%s: closed: %s", c->peer, e.text);
        if (rc == 0)
            rc = conn_receive(c, plain);
        if (rc < 0)
            return rc;
    }
    return 0;
}

static struct piece *first_piece(const struct conn *c)
{
    return list_empty(&c->out) ? NULL : container_of(c->out.next, struct piece, link);
}

// Encrypts and removes the first `n` queued bytes. Small pieces are joined to fill a record.
static int encrypt_queued(struct conn *c, size_t n, struct buf *out)
{
    uint8_t joined[TLS_RECORD_BYTES];
    size_t n_joined = 0;
    int rc = 0;

    while (n > 0 && rc == 0) {
        const struct piece *p = first_piece(c);
        const uint8_t *from = p->buf.p + p->sent;
        size_t k = MIN(MIN(p->buf.n - p->sent, n), sizeof joined - n_joined);
        bool ends_record = n_joined + k == sizeof joined || k == n;

        ASSERT(p->needs_encryption);
        if (n_joined > 0 || !ends_record) {
            memcpy(joined + n_joined, from, k);
            from = joined;
        }
        n_joined += k;
        if (ends_record) {
            rc = tls_encrypt(c->tls, (struct bytes){from, n_joined}, out);
            n_joined = 0;
        }
        conn_dequeue(c, k);
        n -= k;
    }
    return rc;
}

int conn_encrypt(struct conn *c)
{
    const struct piece *first = first_piece(c);
    size_t n = MIN(c->out_bytes, (size_t)ENCRYPT_BYTES);
    struct buf out = BUF_EMPTY;

    if (first == NULL || !first->needs_encryption)
        return 0;
    int rc = buf_try_reserve(&out, n + (n / TLS_RECORD_BYTES + 1) * TLS_RECORD_OVERHEAD);
    if (rc == 0)
        rc = encrypt_queued(c, n, &out);
    if (rc < 0) {
        buf_deinit(&out);
        return rc;
    }

    struct piece *p = heap_zalloc(sizeof *p);
    p->buf = out;
    list_push(c->out.next, &p->link); // before the first piece
    c->out_bytes += out.n;
    c->net->unsent += out.n;
    return 0;
}

void conn_close_notify(struct conn *c)
{
    const struct piece *first = first_piece(c);
    struct buf alert = BUF_EMPTY;
    uv_os_fd_t fd;

    if ((first != NULL && !first->needs_encryption) || uv_fileno((uv_handle_t *)&c->uv, &fd) < 0)
        return;
    tls_close_notify(c->tls, &alert);
    if (alert.n > 0)
        (void)send(fd, alert.p, alert.n, MSG_DONTWAIT | MSG_NOSIGNAL);
    buf_deinit(&alert);
}
