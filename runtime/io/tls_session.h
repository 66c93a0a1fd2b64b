// SPDX-License-Identifier: Apache-2.0
//
// The server's side of one TLS connection, or either side of one between peers, without I/O:
// ciphertext goes in and comes out as bytes.
// One thread at a time may use a session. After any error but LEAT_EAGAIN it can only be freed.
//
// Kernel TLS is not used: records are read into buffers anyway, so sendfile would save no copy.
#ifndef LEAT_IO_TLS_SESSION_H
#define LEAT_IO_TLS_SESSION_H

#include "runtime/base/buf.h"
#include "runtime/io/tls.h"
#include "runtime/io/tls_peer_keys.h"

enum {
    TLS_RECORD_BYTES = 16 * 1024,        // the most plain bytes in one record
    TLS_RECORD_OVERHEAD = 64,            // a bound on what encryption adds to a record
    TLS_HANDSHAKE_BYTES_MAX = 64 * 1024, // the most that a client may send in a handshake
    TLS_FIRST_BYTE = 0x16,               // the record type with which a handshake begins
};

enum tls_client_auth {
    TLS_CLIENT_NONE,     // no client certificate is requested
    TLS_CLIENT_OPTIONAL, // a client may send none, but one that it sends must be valid
    TLS_CLIENT_REQUIRED,
};

// What two peers prove to each other in TLS 1.3: a pre-shared key, or a server certificate
// from the authorities that the identity has for clients.
struct tls_peer_proof {
    struct tls_identity *identity; // NULL: `keys` is used
    struct tls_peer_keys *keys;
};

struct tls_session;

// Creates a session with the current certificate of `identity`.
int tls_session_open(struct tls_session **out, struct tls_identity *identity,
                     enum tls_client_auth client_auth, struct err *e) LEAT_CHECKED;
// Creates a session between peers, after crypto_load. `proof` must outlive it. Its handshake fails
// with LEAT_EFENCED unless both sides prove themselves. The dialer calls it first, without input.
int tls_session_open_peer(struct tls_session **out, const struct tls_peer_proof *proof,
                          bool is_dialer, struct err *e) LEAT_CHECKED;
// Configures the GnuTLS session `native`, which libmicrohttpd runs on the socket `fd`, in the same
// way. Only tls_client_name and tls_session_free apply to the result. `peer` is copied for the log.
int tls_session_adopt(struct tls_session **out, const struct listener_config *listener,
                      void *native, int fd, const char *peer, struct err *e) LEAT_CHECKED;
// Frees the session. `s` may be NULL.
void tls_session_free(struct tls_session *s);

// Continues the handshake: takes bytes from the front of `input`, and appends to `output` what must
// be sent, which after a failure is the alert. Returns 0 when the handshake is complete, and
// LEAT_EAGAIN when it needs more input. Fails with LEAT_EFENCED if the client's certificate is
// missing or refused, and otherwise with LEAT_EPROTO. One call may take milliseconds.
int tls_handshake(struct tls_session *s, struct bytes *input, struct buf *output,
                  struct err *e) LEAT_CHECKED;
// Returns the user name of the verified client certificate, or NULL. Call it after the handshake.
const char *tls_client_name(struct tls_session *s);
// Returns Kafka's spelling of the subject that tls_client_name has returned (x500_name.h), or "".
const char *tls_client_alias(const struct tls_session *s);
// Returns the certificate for which tls_client_name has returned a name.
struct tls_client_certificate tls_client_certificate(const struct tls_session *s);
// Writes the host name that the client asked for, if it fits and the certificate is valid for it.
void tls_server_name(const struct tls_session *s, char *host, size_t size);

// Returns whether a dialed peer's session has a pre-shared key that a new one would not offer.
bool tls_peer_key_is_outdated(const struct tls_session *s);

// Decrypts the next record of `input`. `plain` is valid until the next call. Returns LEAT_EAGAIN
// when all input is consumed, and LEAT_ECLOSED after the peer's closing alert.
int tls_decrypt(struct tls_session *s, struct bytes *input, struct bytes *plain,
                struct err *e) LEAT_CHECKED;
// Appends the records for `plain` to `output`.
int tls_encrypt(struct tls_session *s, struct bytes plain, struct buf *output) LEAT_CHECKED;
// Appends the closing alert to `output`.
void tls_close_notify(struct tls_session *s, struct buf *output);

#endif
