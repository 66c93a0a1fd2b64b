// SPDX-License-Identifier: Apache-2.0
//
// A test fixture for TLS: an echo server on a loop that the test turns, with its certificate files
// in a temporary directory, and GnuTLS clients that reach it over socket pairs.
#ifndef LEAT_TESTS_SUPPORT_TLS_RIG_H
#define LEAT_TESTS_SUPPORT_TLS_RIG_H

#include <gnutls/gnutls.h>

#include "runtime/io/conn.h"
#include "runtime/io/tls.h"
#include "runtime/io/tls_issue.h"

#define RIG_DAY_MS (INT64_C(86400) * 1000)
#define RIG_TLS_12 "NORMAL:-VERS-ALL:+VERS-TLS1.2"
#define RIG_TLS_13 "NORMAL:-VERS-ALL:+VERS-TLS1.3"

struct tls_rig {
    struct arena arena;
    const char *dir;
    struct tls_pair ca, server;
    struct tls_files files;
    struct tls_identities *identities;
    struct listener_config listener;
    struct loop *loop;
    struct net *net;

    struct conn *conn; // the connection that was opened last, until it closes
    int n_opened, n_frames, n_closed;
    char client_name[TLS_NAME_SIZE]; // the name of the last opened connection, or ""
    char refusal[ERR_TEXT_MAX];      // the reason for the last refused certificate
    bool closes_after_reply;
};

struct rig_client {
    struct tls_rig *rig;
    int fd;
    gnutls_session_t session;
    gnutls_certificate_credentials_t credentials;
};

// Creates an authority and the server's files, and starts the server.
void tls_rig_open(struct tls_rig *r);
void tls_rig_close(struct tls_rig *r);
// Closes every connection, and waits until the net is empty.
void rig_hang_up(struct tls_rig *r);
// Returns a request for a certificate of the rig's authority that is valid now.
struct tls_request rig_request(const struct tls_rig *r, enum tls_role role, const char *name);
struct tls_pair rig_issue(struct tls_request request);
// Replaces a file of the rig, with mode 0600.
void rig_store(const char *path, struct bytes contents);
// Turns the loop until no handshake step runs, and its output is written.
void rig_settle(struct tls_rig *r);
// Opens a connection, and returns the client's socket.
int rig_connect(struct tls_rig *r);

// Connects without starting the handshake. `pair` may be NULL; it is sent whoever issued it.
void rig_client_open(struct rig_client *c, struct tls_rig *r, const char *priorities,
                     const struct tls_pair *pair);
void rig_client_close(struct rig_client *c);
// Runs the client's part of the handshake, and returns the result of GnuTLS. The server has not yet
// seen the last message of TLS 1.3.
int rig_client_handshake(struct rig_client *c);
// Sends bytes, turning the loop while the socket is full. Returns false if that fails.
bool rig_client_send(struct rig_client *c, struct bytes plain);
// Appends `n` bytes to `out`. Returns 1, or 0 after the closing alert, or an error of GnuTLS, which
// is GNUTLS_E_AGAIN if the server sends nothing more.
int rig_client_receive(struct rig_client *c, size_t n, struct buf *out);
// Sends a frame of `n` bytes, and returns whether it comes back.
bool rig_client_echo(struct rig_client *c, uint32_t n);

#endif
