// SPDX-License-Identifier: Apache-2.0
//
// TLS sessions over GnuTLS's pull and push callbacks. A client certificate is verified inside the
// handshake, so that the client gets an alert that says what is wrong. A resumed session skips that
// callback, so its certificate is verified again afterwards: it may have expired since.
#include "runtime/io/tls_session.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/io/crypto.h"
#include "runtime/io/tls_credentials.h"
#include "runtime/io/x500_name.h"

// The longest user name that fits into a principal.
enum { CLIENT_NAME_MAX = TLS_NAME_SIZE - sizeof "User:" };

enum verdict { VERDICT_PENDING, VERDICT_ANONYMOUS, VERDICT_VERIFIED, VERDICT_REFUSED };

struct tls_session {
    gnutls_session_t native;
    struct tls_credentials *credentials;
    struct tls_client_certificate client; // its chain is set with VERDICT_VERIFIED
    enum tls_client_auth client_auth;
    enum verdict verdict;
    const char *refusal;       // the reason for VERDICT_REFUSED
    char name[TLS_NAME_SIZE];  // the client's user name, or the subject of a refused certificate
    char alias[TLS_NAME_SIZE]; // Kafka's spelling of `name`, or ""
    struct bytes *input;       // the source of ciphertext during a call
    struct buf *output;        // the destination of ciphertext during a call
    gnutls_packet_t packet;    // the record that tls_decrypt returned last, or NULL
    int fd;                    // the socket of an adopted session, or -1
    bool has_received;         // an adopted session has read its first bytes
    char peer[64];             // the address of an adopted session's client

    const struct tls_peer_proof *proof; // NULL unless the session is between peers
    gnutls_psk_client_credentials_t dialer_key;
    gnutls_psk_server_credentials_t listener_key;
    bool is_dialer;
    struct tls_peer_key_list keys; // the pre-shared keys that the session may use
    size_t key;                    // the index of the one that is in use, or is being tried
    bool has_answered;             // a listener with keys has answered the ClientHello
    struct buf hello;              // what that listener has read until then
};

// --- client certificates ---

// Reasons to refuse a certificate. The first row whose bits are in the verification status applies.
static const struct {
    unsigned status;
    gnutls_alert_description_t alert;
    const char *text;
} refusals[] = {
    {GNUTLS_CERT_SIGNER_NOT_FOUND | GNUTLS_CERT_SIGNER_NOT_CA | GNUTLS_CERT_SIGNATURE_FAILURE,
     GNUTLS_A_UNKNOWN_CA, "was not issued by an authority in tls.clients"},
    {GNUTLS_CERT_REVOKED, GNUTLS_A_CERTIFICATE_REVOKED,
     "is revoked in tls.revoked, or an issuer is"},
    {GNUTLS_CERT_EXPIRED, GNUTLS_A_CERTIFICATE_EXPIRED, "has expired, or its issuer has"},
    {GNUTLS_CERT_NOT_ACTIVATED, GNUTLS_A_CERTIFICATE_EXPIRED, "is not valid yet: check the clocks"},
    {GNUTLS_CERT_PURPOSE_MISMATCH, GNUTLS_A_UNSUPPORTED_CERTIFICATE,
     "is not for clients: its extended key usage must include clientAuth"},
    {GNUTLS_CERT_INSECURE_ALGORITHM, GNUTLS_A_BAD_CERTIFICATE,
     "has a weak key or signature: use ECDSA or 2048-bit RSA, and SHA-256"},
    {~0U, GNUTLS_A_BAD_CERTIFICATE, "is not valid"},
};

static void refuse(struct tls_session *s, gnutls_alert_description_t alert, const char *why)
{
    s->verdict = VERDICT_REFUSED;
    s->refusal = why;
    (void)gnu.alert_send(s->native, GNUTLS_AL_FATAL, alert);
}

// Returns the alert for a missing certificate. TLS 1.2 has none for this case, and clients know
// bad_certificate from Kafka.
static gnutls_alert_description_t missing_certificate_alert(const struct tls_session *s)
{
    return gnu.protocol_get_version(s->native) == GNUTLS_TLS1_2 ? GNUTLS_A_BAD_CERTIFICATE
                                                                : GNUTLS_A_CERTIFICATE_REQUIRED;
}

static int refusal_error(const struct tls_session *s, struct err *e)
{
    if (s->name[0] == 0)
        return err_set(e, LEAT_EFENCED, "the client certificate %s", s->refusal);
    return err_set(e, LEAT_EFENCED, "the client certificate \"%s\" %s", s->name, s->refusal);
}

// Writes the subject's common name. Returns false unless there is exactly one.
static bool common_name(gnutls_x509_crt_t cert, char out[TLS_NAME_SIZE])
{
    size_t n = TLS_NAME_SIZE, second = 0;

    return gnu.x509_crt_get_dn_by_oid(cert, GNUTLS_OID_X520_COMMON_NAME, 0, 0, out, &n) == 0 &&
           n < TLS_NAME_SIZE && strnlen(out, TLS_NAME_SIZE) == n &&
           gnu.x509_crt_get_dn_by_oid(cert, GNUTLS_OID_X520_COMMON_NAME, 1, 0, NULL, &second) ==
               GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE;
}

// Rejects names that have another meaning as a principal, and names that cannot be printed.
static bool is_user_name(const char *name)
{
    for (const char *c = name; *c != 0; c++)
        if ((unsigned char)*c < ' ' || *c == 0x7f)
            return false;
    return name[0] != 0 && strlen(name) <= CLIENT_NAME_MAX && strcmp(name, "leat") != 0 &&
           strcmp(name, "ANONYMOUS") != 0 && strcmp(name, "*") != 0;
}

// Writes Kafka's spelling of the subject, unless it is too long for any ACL to have it.
static void read_alias(gnutls_x509_crt_t cert, char out[TLS_NAME_SIZE])
{
    gnutls_datum_t der = {0};
    struct buf text = BUF_EMPTY;
    bool fits = gnu.x509_crt_get_raw_dn(cert, &der) == 0 &&
                x500_name_format(bytes_of(der.data, der.size), &text) && text.n <= CLIENT_NAME_MAX;

    snprintf(out, TLS_NAME_SIZE, "%s", fits ? buf_cstr(&text) : "");
    buf_deinit(&text);
    (*gnu.free)(der.data);
}

// Sets s->name and s->alias from the certificate. Returns false, and leaves the subject in
// s->name, if the certificate has no usable name.
static bool read_name(struct tls_session *s, const gnutls_datum_t *der)
{
    char name[TLS_NAME_SIZE] = "";
    gnutls_x509_crt_t cert;
    bool found = false;

    if (gnu.x509_crt_init(&cert) < 0)
        return false;
    if (gnu.x509_crt_import(cert, der, GNUTLS_X509_FMT_DER) == 0) {
        (void)tls_subject(cert, s->name);
        found = s->credentials->common_name ? common_name(cert, name) : tls_subject(cert, name);
        if (found && !s->credentials->common_name)
            read_alias(cert, s->alias);
    }
    gnu.x509_crt_deinit(cert);
    if (!found || !is_user_name(name))
        return false;
    memcpy(s->name, name, sizeof name);
    return true;
}

// Checks a verified chain against the revocation lists, and keeps its ids for later lists. GnuTLS
// checks a chain only below its first trusted certificate, which may itself be revoked.
static unsigned check_revocation(struct tls_session *s)
{
    unsigned n = 0;
    const gnutls_datum_t *sent = gnu.certificate_get_peers(s->native, &n);

    if (s->credentials->authorities == NULL)
        return 0;
    if (!tls_credentials_chain(s->credentials, sent, n, &s->client))
        return GNUTLS_CERT_INVALID;
    return tls_credentials_revoke(s->credentials, &s->client) ? GNUTLS_CERT_REVOKED : 0;
}

// Returns the GNUTLS_CERT_ bits that speak against the chain of a client or peer, or 0.
static unsigned verify_chain(struct tls_session *s)
{
    unsigned char purpose[] = GNUTLS_KP_TLS_WWW_CLIENT;
    gnutls_typed_vdata_st expected = {.type = GNUTLS_DT_KEY_PURPOSE_OID, .data = purpose};
    unsigned status = 0;

    if (gnu.certificate_verify_peers(s->native, &expected, s->proof == NULL ? 1 : 0, &status) < 0)
        return GNUTLS_CERT_INVALID;
    if (fail_switch("tls_trusts_any_client"))
        return 0;
    return status != 0 ? status : check_revocation(s);
}

// Decides who the client is, unless that is known, and sends an alert if it is refused.
static void authenticate(struct tls_session *s)
{
    unsigned n = 0;

    if (s->verdict != VERDICT_PENDING)
        return;
    const gnutls_datum_t *chain = gnu.certificate_get_peers(s->native, &n);
    if (s->client_auth == TLS_CLIENT_NONE || chain == NULL || n == 0) {
        s->verdict = VERDICT_ANONYMOUS;
        if (s->client_auth == TLS_CLIENT_REQUIRED)
            refuse(s, missing_certificate_alert(s), "is missing");
        return;
    }

    bool named = read_name(s, &chain[0]);
    unsigned status = verify_chain(s);
    for (size_t i = 0; i < ARRAY_LEN(refusals); i++) {
        if ((status & refusals[i].status) != 0) {
            refuse(s, refusals[i].alert, refusals[i].text);
            return;
        }
    }
    if (named)
        s->verdict = VERDICT_VERIFIED;
    else
        refuse(s, GNUTLS_A_ACCESS_DENIED,
               "has no usable name: it needs a printable one of 1 to 250 bytes, and with "
               "tls.names = \"cn\" exactly one common name that is not leat, ANONYMOUS or *");
}

static struct tls_session *session_of(gnutls_session_t native)
{
    gnutls_transport_ptr_t receiver, sender;

    gnu.transport_get_ptr2(native, &receiver, &sender);
    return receiver;
}

static int on_verify(gnutls_session_t native)
{
    struct tls_session *s = session_of(native);
    struct err e;

    s->verdict = VERDICT_PENDING;
    authenticate(s);
    if (s->verdict != VERDICT_REFUSED)
        return 0;
    if (s->fd >= 0 && refusal_error(s, &e) < 0)
        trace(TRACE_INFO, "http", "%s: closed: %s", s->peer, e.text);
    return GNUTLS_E_CERTIFICATE_ERROR;
}

const char *tls_client_name(struct tls_session *s)
{
    authenticate(s);
    return s->verdict == VERDICT_VERIFIED ? s->name : NULL;
}

const char *tls_client_alias(const struct tls_session *s)
{
    return s->alias;
}

struct tls_client_certificate tls_client_certificate(const struct tls_session *s)
{
    ASSERT(s->verdict == VERDICT_VERIFIED);
    return s->client;
}

void tls_server_name(const struct tls_session *s, char *host, size_t size)
{
    char name[TLS_NAME_SIZE];
    size_t n = sizeof name - 1;
    unsigned type;

    if (gnu.server_name_get(s->native, name, &n, &type, 0) < 0 || n >= MIN(size, sizeof name))
        return;
    name[n] = 0;
    if (gnu.x509_crt_check_hostname(s->credentials->chain[0], name))
        memcpy(host, name, n + 1);
}

// --- transports ---

static ssize_t transport_error(const struct tls_session *s, int errnum)
{
    gnu.transport_set_errno(s->native, errnum);
    return -1;
}

static ssize_t pull_input(gnutls_transport_ptr_t session, void *to, size_t size)
{
    struct tls_session *s = session;

    if (s->input == NULL || s->input->n == 0)
        return transport_error(s, EAGAIN);
    size_t n = MIN(size, s->input->n);
    memcpy(to, s->input->p, n);
    s->input->p += n;
    s->input->n -= n;
    return (ssize_t)n;
}

// Takes ciphertext. Decrypting has no output: GnuTLS defers its reply to a key update until the
// next record is sent.
static ssize_t push_output(gnutls_transport_ptr_t session, const void *from, size_t n)
{
    struct tls_session *s = session;

    if (s->output == NULL)
        return transport_error(s, EIO);
    buf_append(s->output, from, n);
    return (ssize_t)n;
}

// Tells a client that sent plain HTTP what is wrong. The rest of its request is read first, because
// closing a socket with unread bytes resets the connection.
static void answer_plain_http(const struct tls_session *s)
{
    static const char response[] = "HTTP/1.1 400 Bad Request\r\n"
                                   "Content-Type: text/plain\r\n"
                                   "Content-Length: 34\r\n"
                                   "Connection: close\r\n\r\n"
                                   "This port uses TLS: use https://.\n";
    char rest[4096];

    (void)recv(s->fd, rest, sizeof rest, MSG_DONTWAIT);
    (void)send(s->fd, response, sizeof response - 1, MSG_DONTWAIT | MSG_NOSIGNAL);
    crypto_wipe(rest, sizeof rest); // it may have an Authorization header
    trace(TRACE_INFO, "http", "%s: closed: this listener uses TLS, but the client sent plain HTTP",
          s->peer);
}

static ssize_t pull_socket(gnutls_transport_ptr_t session, void *to, size_t size)
{
    struct tls_session *s = session;
    ssize_t n = recv(s->fd, to, size, 0);
    const char *first = to;

    if (n < 0)
        return transport_error(s, errno);
    if (n > 0 && !s->has_received && *first >= 'A' && *first <= 'Z') {
        answer_plain_http(s);
        return transport_error(s, EPROTO);
    }
    s->has_received = true;
    return n;
}

// --- life cycle ---

static struct tls_session *session_new(struct tls_identity *identity,
                                       enum tls_client_auth client_auth, int fd)
{
    struct tls_session *s = heap_zalloc(sizeof *s);

    s->credentials = tls_identity_credentials(identity);
    s->client.identity = identity;
    s->client_auth = client_auth;
    s->fd = fd;
    return s;
}

// Applies the identity. The credentials come last, so a session that fails here has none.
static int configure(struct tls_session *s)
{
    static const gnutls_certificate_request_t requests[] = {
        [TLS_CLIENT_NONE] = GNUTLS_CERT_IGNORE,
        [TLS_CLIENT_OPTIONAL] = GNUTLS_CERT_REQUEST,
        [TLS_CLIENT_REQUIRED] = GNUTLS_CERT_REQUIRE,
    };
    const struct tls_credentials *c = s->credentials;
    gnutls_datum_t ticket_key = gnu_datum(c->ticket_key, sizeof c->ticket_key);
    int rc = gnu.priority_set(s->native, c->priorities);

    if (rc == 0)
        rc = gnu.session_ticket_enable_server(s->native, &ticket_key);
    if (rc == 0)
        rc = gnu.credentials_set(s->native, GNUTLS_CRD_CERTIFICATE, c->native);
    if (rc < 0)
        return rc;
    gnu.handshake_set_max_packet_length(s->native, TLS_HANDSHAKE_BYTES_MAX);
    gnu.certificate_server_set_request(s->native, requests[s->client_auth]);
    gnu.session_set_verify_function(s->native, on_verify);
    return 0;
}

static int setup_failed(struct tls_session *s, int rc, struct err *e)
{
    tls_session_free(s);
    return err_set(e, LEAT_ENOMEM, "cannot start a TLS session: %s", gnu.strerror(rc));
}

static void use_buffers(struct tls_session *s)
{
    gnu.handshake_set_timeout(s->native, 0); // the connection has its own deadline
    gnu.transport_set_ptr2(s->native, s, s);
    gnu.transport_set_pull_function(s->native, pull_input);
    gnu.transport_set_push_function(s->native, push_output);
}

int tls_session_open(struct tls_session **out, struct tls_identity *identity,
                     enum tls_client_auth client_auth, struct err *e)
{
    struct tls_session *s = session_new(identity, client_auth, -1);
    gnutls_session_t native;
    int rc = gnu.init(&native, GNUTLS_SERVER | GNUTLS_NONBLOCK);

    if (rc == 0) {
        s->native = native;
        rc = configure(s);
    }
    if (rc < 0)
        return setup_failed(s, rc, e);
    use_buffers(s);
    *out = s;
    return 0;
}

// A certificate is never required on HTTP, because tokens and health checks come without one.
int tls_session_adopt(struct tls_session **out, const struct listener_config *listener,
                      void *native, int fd, const char *peer, struct err *e)
{
    bool asks = (listener->methods & AUTH_CERT) != 0;
    struct tls_session *s =
        session_new(listener->tls, asks ? TLS_CLIENT_OPTIONAL : TLS_CLIENT_NONE, fd);
    gnutls_transport_ptr_t receiver, sender;

    ASSERT(fd >= 0);
    s->native = native;
    snprintf(s->peer, sizeof s->peer, "%s", peer);
    int rc = configure(s);
    if (rc < 0)
        return setup_failed(s, rc, e);
    gnu.transport_get_ptr2(s->native, &receiver, &sender);
    gnu.transport_set_ptr2(s->native, s, sender);
    gnu.transport_set_pull_function(s->native, pull_socket);
    *out = s;
    return 0;
}

static void drop_packet(struct tls_session *s)
{
    if (s->packet != NULL)
        gnu.packet_deinit(s->packet);
    s->packet = NULL;
}

static void free_native(struct tls_session *s)
{
    if (s->fd < 0 && s->native != NULL)
        gnu.deinit(s->native);
    if (s->dialer_key != NULL)
        gnu.psk_free_client_credentials(s->dialer_key);
    if (s->listener_key != NULL)
        gnu.psk_free_server_credentials(s->listener_key);
    s->native = NULL;
    s->dialer_key = NULL;
    s->listener_key = NULL;
}

void tls_session_free(struct tls_session *s)
{
    if (s == NULL)
        return;
    drop_packet(s);
    free_native(s);
    tls_credentials_release(s->credentials);
    crypto_wipe(&s->keys, sizeof s->keys);
    buf_deinit(&s->hello);
    heap_free(s);
}

// --- peers ---

#define PEER_PRIORITIES "SECURE128:-VERS-ALL:+VERS-TLS1.3"
#define PEER_KEY_NAME "leat-peer"
#define PEER_REVOKED "is revoked in nodes.tls.revoked, or an issuer is"

static int on_key_request(gnutls_session_t native, const char *name, gnutls_datum_t *key)
{
    const struct tls_session *s = session_of(native);
    gnutls_datum_t digits = gnu_datum(s->keys.at[s->key].digits, TLS_PEER_KEY_DIGITS);

    return strcmp(name, PEER_KEY_NAME) == 0 && gnu.hex_decode2(&digits, key) == 0 ? 0 : -1;
}

static int use_peer_key(struct tls_session *s, bool is_dialer)
{
    gnutls_datum_t digits = gnu_datum(s->keys.at[s->key].digits, TLS_PEER_KEY_DIGITS);
    int rc = gnu.priority_set_direct(s->native, PEER_PRIORITIES ":-KX-ALL:+ECDHE-PSK", NULL);

    if (rc == 0)
        rc = is_dialer ? gnu.psk_allocate_client_credentials(&s->dialer_key)
                       : gnu.psk_allocate_server_credentials(&s->listener_key);
    if (rc < 0)
        return rc;
    if (!is_dialer) {
        gnu.psk_set_server_credentials_function(s->listener_key, on_key_request);
        return gnu.credentials_set(s->native, GNUTLS_CRD_PSK, s->listener_key);
    }
    rc = gnu.psk_set_client_credentials(s->dialer_key, PEER_KEY_NAME, &digits, GNUTLS_PSK_KEY_HEX);
    return rc < 0 ? rc : gnu.credentials_set(s->native, GNUTLS_CRD_PSK, s->dialer_key);
}

// Returns whether the certificate lists serverAuth. One that lists no usage at all would pass the
// verification of its chain, and may have been issued to a user.
static bool is_for_servers(const gnutls_datum_t *der)
{
    gnutls_x509_crt_t cert;
    bool found = false;

    if (gnu.x509_crt_init(&cert) < 0)
        return false;
    int rc = gnu.x509_crt_import(cert, der, GNUTLS_X509_FMT_DER);
    for (unsigned i = 0; rc == 0 && !found; i++) {
        char usage[TLS_NAME_SIZE];
        size_t n = sizeof usage;

        rc = gnu.x509_crt_get_key_purpose_oid(cert, i, usage, &n, NULL);
        found = rc == 0 && strcmp(usage, GNUTLS_KP_TLS_WWW_SERVER) == 0;
    }
    gnu.x509_crt_deinit(cert);
    return found;
}

static int on_verify_peer(gnutls_session_t native)
{
    struct tls_session *s = session_of(native);
    unsigned n = 0;
    const gnutls_datum_t *chain = gnu.certificate_get_peers(native, &n);
    unsigned status = verify_chain(s);

    if (chain == NULL || n == 0)
        refuse(s, GNUTLS_A_CERTIFICATE_REQUIRED, "is missing");
    else if ((status & GNUTLS_CERT_REVOKED) != 0)
        refuse(s, GNUTLS_A_CERTIFICATE_REVOKED, PEER_REVOKED);
    else if (status != 0)
        refuse(s, GNUTLS_A_BAD_CERTIFICATE,
               "has expired, or was not issued by an authority in nodes.tls.ca");
    else if (!is_for_servers(&chain[0]) && !fail_switch("peer_trusts_user_certificates"))
        refuse(s, GNUTLS_A_UNSUPPORTED_CERTIFICATE,
               "is not a server's: its extended key usage must include serverAuth");
    else
        s->verdict = VERDICT_VERIFIED;
    return s->verdict == VERDICT_VERIFIED ? 0 : GNUTLS_E_CERTIFICATE_ERROR;
}

static int use_peer_certificate(struct tls_session *s, bool is_dialer)
{
    int rc = gnu.priority_set_direct(s->native, PEER_PRIORITIES, NULL);

    s->credentials = tls_identity_credentials(s->proof->identity);
    s->client.identity = s->proof->identity;
    gnu.session_set_verify_function(s->native, on_verify_peer);
    if (!is_dialer)
        gnu.certificate_server_set_request(s->native, GNUTLS_CERT_REQUIRE);
    return rc < 0 ? rc
                  : gnu.credentials_set(s->native, GNUTLS_CRD_CERTIFICATE, s->credentials->native);
}

static int open_native_peer(struct tls_session *s)
{
    unsigned role = s->is_dialer ? GNUTLS_CLIENT : GNUTLS_SERVER;
    gnutls_session_t native;
    int rc = gnu.init(&native, role | GNUTLS_NONBLOCK | GNUTLS_NO_TICKETS);

    if (rc < 0)
        return rc;
    s->native = native;
    gnu.handshake_set_max_packet_length(s->native, TLS_HANDSHAKE_BYTES_MAX);
    use_buffers(s);
    return s->proof->identity != NULL ? use_peer_certificate(s, s->is_dialer)
                                      : use_peer_key(s, s->is_dialer);
}

int tls_session_open_peer(struct tls_session **out, const struct tls_peer_proof *proof,
                          bool is_dialer, struct err *e)
{
    struct tls_session *s = heap_zalloc(sizeof *s);

    s->fd = -1;
    s->proof = proof;
    s->is_dialer = is_dialer;
    if (proof->identity == NULL)
        tls_peer_keys_select(proof->keys, is_dialer, &s->keys);
    int rc = open_native_peer(s);

    if (rc < 0)
        return setup_failed(s, rc, e);
    *out = s;
    return 0;
}

// Turns GnuTLS's result into that of tls_handshake. A handshake counts only if it has used the
// expected proof.
static int end_peer_handshake(struct tls_session *s, int rc, struct err *e)
{
    bool by_key = s->proof->identity == NULL;

    if (by_key && (rc == 0) != s->is_dialer)
        tls_peer_keys_note(s->proof->keys, &s->keys.at[s->key], rc == 0);
    if (rc == 0 &&
        (by_key ? gnu.auth_get_type(s->native) == GNUTLS_CRD_PSK : s->verdict == VERDICT_VERIFIED))
        return 0;
    if (s->verdict == VERDICT_REFUSED)
        return err_set(e, LEAT_EFENCED, "the peer's certificate %s", s->refusal);
    if (rc < 0 && rc != GNUTLS_E_FATAL_ALERT_RECEIVED && s->native != NULL)
        (void)gnu.alert_send_appropriate(s->native, rc);
    return err_set(e, LEAT_EFENCED, "the TLS handshake failed: all processes need %s",
                   by_key ? "the same --secret" : "server certificates of one authority");
}

// --- the handshake ---

static int alert_error(const struct tls_session *s, struct err *e)
{
    gnutls_alert_description_t alert = gnu.alert_get(s->native);
    const char *name = gnu.alert_get_name(alert);

    switch (alert) {
    case GNUTLS_A_UNKNOWN_CA:
        return err_set(e, LEAT_EPROTO,
                       "the client does not trust the authority of the server's certificate: give "
                       "it that authority's certificate");
    case GNUTLS_A_CERTIFICATE_EXPIRED:
        return err_set(e, LEAT_EPROTO,
                       "the client reports that the server's certificate has expired: renew it, or "
                       "check the client's clock");
    case GNUTLS_A_BAD_CERTIFICATE:
    case GNUTLS_A_CERTIFICATE_UNKNOWN:
        return err_set(e, LEAT_EPROTO,
                       "the client refused the server's certificate: check that it names the host "
                       "that the client connects to, and that the client trusts its authority");
    default:
        return err_set(e, LEAT_EPROTO, "the client sent the TLS alert %d (%s)", (int)alert,
                       name != NULL ? name : "unknown");
    }
}

// Sends the alert for a failed handshake, and explains the failure.
static int handshake_error(struct tls_session *s, int rc, struct err *e)
{
    if (s->verdict == VERDICT_REFUSED)
        return refusal_error(s, e);
    if (rc == GNUTLS_E_FATAL_ALERT_RECEIVED || rc == GNUTLS_E_WARNING_ALERT_RECEIVED)
        return alert_error(s, e);
    if (rc == GNUTLS_E_CERTIFICATE_REQUIRED || rc == GNUTLS_E_NO_CERTIFICATE_FOUND) {
        (void)gnu.alert_send(s->native, GNUTLS_AL_FATAL, missing_certificate_alert(s));
        return err_set(e, LEAT_EFENCED,
                       "the client sent no certificate, and this listener requires one from an "
                       "authority in tls.clients");
    }
    (void)gnu.alert_send_appropriate(s->native, rc);
    switch (rc) {
    case GNUTLS_E_UNSUPPORTED_VERSION_PACKET:
    case GNUTLS_E_NO_CIPHER_SUITES:
    case GNUTLS_E_NO_COMMON_KEY_SHARE:
        return err_set(e, LEAT_EPROTO,
                       "the client has no TLS version or cipher in common with the server: it "
                       "needs TLS 1.2 or 1.3, ECDHE, and AES-GCM or ChaCha20-Poly1305");
    case GNUTLS_E_DECRYPTION_FAILED: // OpenSSL does not encrypt its alert in TLS 1.3
    case GNUTLS_E_UNEXPECTED_PACKET:
        return err_set(e, LEAT_EPROTO,
                       "the client broke off the TLS handshake: check that it trusts the server's "
                       "authority, and that the certificate names the host that it connects to");
    default:
        return err_set(e, LEAT_EPROTO, "the TLS handshake failed: %s", gnu.strerror(rc));
    }
}

static int continue_handshake(struct tls_session *s, struct bytes *input)
{
    size_t before;
    int rc;

    s->input = input;
    do { // GnuTLS also asks to be called again after a record that it skips
        before = input->n;
        rc = gnu.handshake(s->native);
    } while ((rc == GNUTLS_E_AGAIN || rc == GNUTLS_E_INTERRUPTED) && input->n > 0 &&
             input->n < before);
    s->input = NULL;
    return rc;
}

// Continues a listener's handshake until it answers. All keys have the same name, as earlier
// releases require, so a ClientHello that fails with one key is replayed with the next.
static int find_peer_key(struct tls_session *s, struct bytes *input)
{
    struct bytes given = *input;
    size_t n_output = s->output->n;
    int rc = continue_handshake(s, input);

    buf_append(&s->hello, given.p, given.n - input->n);
    while (rc == GNUTLS_E_RECEIVED_ILLEGAL_PARAMETER && s->output->n == n_output &&
           s->key + 1 < s->keys.n) {
        struct bytes hello = buf_bytes(&s->hello);

        s->key++;
        free_native(s);
        if ((rc = open_native_peer(s)) < 0)
            return rc;
        rc = continue_handshake(s, &hello);
    }
    s->has_answered = s->output->n > n_output;
    return rc == GNUTLS_E_AGAIN && input->n > 0 ? continue_handshake(s, input) : rc;
}

int tls_handshake(struct tls_session *s, struct bytes *input, struct buf *output, struct err *e)
{
    s->output = output;
    int rc =
        s->keys.n > 1 && !s->has_answered ? find_peer_key(s, input) : continue_handshake(s, input);

    if (rc == 0 && s->proof == NULL)
        authenticate(s);
    if (rc == GNUTLS_E_AGAIN && input->n == 0)
        rc = LEAT_EAGAIN;
    else if (s->proof != NULL)
        rc = end_peer_handshake(s, rc, e);
    else if (rc < 0 || s->verdict == VERDICT_REFUSED)
        rc = handshake_error(s, rc, e);
    s->output = NULL;
    return rc;
}

// --- records ---

bool tls_peer_key_is_outdated(const struct tls_session *s)
{
    return s->keys.n > 0 && !tls_peer_keys_offer(s->proof->keys, &s->keys.at[s->key]);
}

// Returns whether the session is with a peer whose key or certificate is no longer accepted.
static bool is_revoked_peer(const struct tls_session *s)
{
    if (s->keys.n > 0)
        return !tls_peer_keys_accept(s->proof->keys, &s->keys.at[s->key]);
    return s->proof != NULL && s->client.n_chain > 0 && tls_client_is_revoked(&s->client);
}

int tls_decrypt(struct tls_session *s, struct bytes *input, struct bytes *plain, struct err *e)
{
    gnutls_packet_t packet = NULL;
    gnutls_datum_t data;
    size_t before;
    ssize_t rc;

    if (is_revoked_peer(s))
        return err_set(e, LEAT_EPROTO, "%s",
                       s->keys.n > 0 ? "the connection's secret has been removed from --secret"
                                     : "the peer's certificate " PEER_REVOKED);
    drop_packet(s);
    s->input = input;
    do { // a record without data, such as a key update, also ends with GNUTLS_E_AGAIN
        before = input->n;
        rc = gnu.record_recv_packet(s->native, &packet);
    } while (rc == GNUTLS_E_AGAIN && input->n > 0 && input->n < before);
    s->input = NULL;
    if (rc == GNUTLS_E_AGAIN && input->n == 0)
        return LEAT_EAGAIN;
    if (rc == 0 || rc == GNUTLS_E_WARNING_ALERT_RECEIVED) // Java closes with user_canceled
        return LEAT_ECLOSED;
    if (rc == GNUTLS_E_FATAL_ALERT_RECEIVED)
        return alert_error(s, e);
    if (rc == GNUTLS_E_REHANDSHAKE)
        return err_set(e, LEAT_EPROTO, "the client asked for TLS renegotiation, which is refused");
    if (rc < 0)
        return err_set(e, LEAT_EPROTO, "cannot decrypt a TLS record: %s", gnu.strerror((int)rc));
    s->packet = packet;
    gnu.packet_get(packet, &data, NULL);
    *plain = (struct bytes){data.data, data.size};
    return 0;
}

int tls_encrypt(struct tls_session *s, struct bytes plain, struct buf *output)
{
    ssize_t n = 1;

    if (is_revoked_peer(s))
        return LEAT_EPROTO;
    s->output = output;
    for (size_t at = 0; at < plain.n && n > 0; at += (size_t)n) // a client may limit the records
        n = gnu.record_send(s->native, plain.p + at, plain.n - at);
    s->output = NULL;
    return n > 0 ? 0 : LEAT_EPROTO;
}

void tls_close_notify(struct tls_session *s, struct buf *output)
{
    s->output = output;
    (void)gnu.bye(s->native, GNUTLS_SHUT_WR);
    s->output = NULL;
}
