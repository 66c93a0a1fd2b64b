// SPDX-License-Identifier: Apache-2.0
#include "runtime/io/tls_client.h"

#include <errno.h>

#include "runtime/base/heap.h"
#include "runtime/base/ip_address.h"
#include "runtime/io/blocking_socket.h"
#include "runtime/io/gnutls_loader.h"

struct tls_client {
    gnutls_certificate_credentials_t credentials;
    gnutls_session_t session;
    int fd;
    int errnum; // why the socket has failed, or 0; GnuTLS may report that as GNUTLS_E_AGAIN
};

static int load_files(struct tls_client *c, const struct tls_client_config *config, struct err *e)
{
    int rc = config->ca != NULL ? gnu.certificate_set_x509_trust_file(c->credentials, config->ca,
                                                                      GNUTLS_X509_FMT_PEM)
                                : gnu.certificate_set_x509_system_trust(c->credentials);

    if (config->ca != NULL && rc <= 0)
        return err_set(e, LEAT_EUSAGE, "cannot read a PEM certificate from %s", config->ca);
    if (config->cert == NULL)
        return 0;
    const char *key = config->key != NULL ? config->key : config->cert;
    rc = gnu.certificate_set_x509_key_file2(c->credentials, config->cert, key, GNUTLS_X509_FMT_PEM,
                                            config->key_password, 0);
    if (rc < 0)
        return err_set(e, LEAT_EUSAGE, "cannot use the client certificate %s with the key %s: %s",
                       config->cert, key, gnu.strerror(rc));
    return 0;
}

static bool is_ip_address(const char *host)
{
    struct in6_addr unused;

    return ip_address_parse(host, &unused);
}

static ssize_t note_result(struct tls_client *c, ssize_t result)
{
    c->errnum = result < 0 ? errno : 0;
    return result;
}

static ssize_t pull(gnutls_transport_ptr_t client, void *to, size_t size)
{
    struct tls_client *c = client;

    return note_result(c, blocking_socket_receive(c->fd, to, size));
}

static ssize_t push(gnutls_transport_ptr_t client, const void *from, size_t n)
{
    struct tls_client *c = client;

    return note_result(c, blocking_socket_send(c->fd, bytes_of(from, n)));
}

static int start_session(struct tls_client *c, int fd, const char *host)
{
    int rc = gnu.init(&c->session, GNUTLS_CLIENT);

    if (rc < 0) {
        c->session = NULL;
        return rc;
    }
    c->fd = fd;
    gnu.handshake_set_timeout(c->session, 0); // the socket's timeouts apply
    gnu.transport_set_ptr2(c->session, c, c);
    gnu.transport_set_pull_function(c->session, pull);
    gnu.transport_set_push_function(c->session, push);
    gnu.session_set_verify_cert(c->session, host, 0);
    rc = gnu.priority_set_direct(c->session, "NORMAL:-VERS-TLS1.1:-VERS-TLS1.0", NULL);
    if (rc == 0)
        rc = gnu.credentials_set(c->session, GNUTLS_CRD_CERTIFICATE, c->credentials);
    if (rc == 0 && !is_ip_address(host))
        rc = gnu.server_name_set(c->session, GNUTLS_NAME_DNS, host, strlen(host));
    return rc == 0 ? gnu.handshake(c->session) : rc;
}

static int refuse_certificate(const struct tls_client *c, const char *host, struct err *e)
{
    unsigned status = gnu.session_get_verify_cert_status(c->session);

    if (status & GNUTLS_CERT_SIGNER_NOT_FOUND)
        return err_set(e, LEAT_EFENCED, "its certificate is not signed by a trusted authority");
    if (status & GNUTLS_CERT_UNEXPECTED_OWNER)
        return err_set(e, LEAT_ECONNECT, "its certificate is not valid for the name %s", host);
    if (status & (GNUTLS_CERT_EXPIRED | GNUTLS_CERT_NOT_ACTIVATED))
        return err_set(e, LEAT_ECONNECT, "its certificate %s",
                       status & GNUTLS_CERT_EXPIRED ? "has expired" : "is not valid yet");
    return err_set(e, LEAT_EFENCED, "its certificate does not verify (status 0x%x)", status);
}

static int shake_hands(struct tls_client *c, int fd, const char *host, struct err *e)
{
    int rc = start_session(c, fd, host);

    if (rc == GNUTLS_E_CERTIFICATE_VERIFICATION_ERROR)
        return refuse_certificate(c, host, e);
    if (rc < 0 && c->errnum == EAGAIN)
        return err_set(e, LEAT_ECONNECT, "the TLS handshake timed out; does that port use TLS?");
    if (rc < 0)
        return err_set(e, LEAT_ECONNECT, "the TLS handshake failed (%s); does that port use TLS?",
                       c->errnum != 0 ? strerror(c->errnum) : gnu.strerror(rc));
    return 0;
}

int tls_client_open(struct tls_client **out, int fd, const char *host,
                    const struct tls_client_config *config, struct err *e)
{
    int rc = gnu_load(e);

    *out = NULL;
    if (rc != 0)
        return rc;
    struct tls_client *c = heap_zalloc(sizeof *c);
    if (gnu.certificate_allocate_credentials(&c->credentials) < 0) {
        heap_free(c);
        return err_set(e, LEAT_ENOMEM, "out of memory");
    }
    rc = load_files(c, config, e);
    if (rc == 0)
        rc = shake_hands(c, fd, host, e);
    if (rc != 0)
        tls_client_close(c);
    *out = rc == 0 ? c : NULL;
    return rc;
}

void tls_client_close(struct tls_client *c)
{
    if (c == NULL)
        return;
    if (c->session != NULL)
        gnu.deinit(c->session);
    gnu.certificate_free_credentials(c->credentials);
    heap_free(c);
}

// Converts a result of GnuTLS into that of a system call.
static ssize_t as_system_call(const struct tls_client *c, ssize_t rc)
{
    if (rc >= 0)
        return rc;
    errno = c->errnum != 0 ? c->errnum : EPROTO;
    return -1;
}

ssize_t tls_client_send(struct tls_client *c, struct bytes data)
{
    return as_system_call(c, gnu.record_send(c->session, data.p, data.n));
}

ssize_t tls_client_receive(struct tls_client *c, void *p, size_t n)
{
    ssize_t rc;

    // GnuTLS also returns GNUTLS_E_AGAIN after a session ticket.
    do
        rc = gnu.record_recv(c->session, p, n);
    while (rc == GNUTLS_E_AGAIN && c->errnum == 0);
    // Kafka's frames and JSON bodies show by themselves whether they were cut off.
    return rc == GNUTLS_E_PREMATURE_TERMINATION ? 0 : as_system_call(c, rc);
}
