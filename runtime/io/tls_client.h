// SPDX-License-Identifier: Apache-2.0
//
// A TLS client on a blocking socket, for commands. It always verifies the server's certificate and
// host name. The socket's timeouts apply.
#ifndef LEAT_IO_TLS_CLIENT_H
#define LEAT_IO_TLS_CLIENT_H

#include <sys/types.h>

#include "runtime/base/bytes.h"
#include "runtime/base/err.h"

// The PEM files of a client. Every field may be NULL.
struct tls_client_config {
    const char *ca;         // the authorities to trust instead of the system's
    const char *cert, *key; // the client's own certificate
    const char *key_password;
};

struct tls_client;

// Performs the handshake with `host` on `fd`, which stays the caller's. Returns LEAT_EUSAGE for an
// unusable file, LEAT_EFENCED for a certificate that is not trusted, and LEAT_ECONNECT otherwise.
int tls_client_open(struct tls_client **out, int fd, const char *host,
                    const struct tls_client_config *config, struct err *e) LEAT_CHECKED;
// Frees the client. `c` may be NULL.
void tls_client_close(struct tls_client *c);

// These two behave like send(2) and recv(2). A failure of TLS itself is EPROTO.
ssize_t tls_client_send(struct tls_client *c, struct bytes data);
ssize_t tls_client_receive(struct tls_client *c, void *p, size_t n);

#endif
