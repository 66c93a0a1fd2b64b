// SPDX-License-Identifier: Apache-2.0
//
// Blocking TCP connections from a command to a running server.
#ifndef LEAT_CLIENT_TCP_H
#define LEAT_CLIENT_TCP_H

#include "runtime/base/host_port_address.h"
#include "runtime/base/bytes.h"
#include "runtime/base/err.h"
#include "runtime/io/tls_client.h"

// Connects a socket whose operations time out after `ms`. Returns LEAT_ECONNECT if connecting
// fails. `option` (the command-line flag) and `scheme` (the URL prefix) are used only in error
// messages.
int tcp_connect(const char *authority, const char *option, const char *scheme, int64_t ms, int *out,
                struct err *e) LEAT_CHECKED;
// Sends all the bytes, or returns -1 with errno.
int tcp_send(int fd, struct bytes b) LEAT_CHECKED;

// A connected socket, with or without TLS.
struct tcp_stream {
    int fd;                 // -1 if it is closed
    struct tls_client *tls; // NULL: plain text
};

// Performs the TLS handshake with the server at `authority`. `ca_option` is the option that the
// error for an unknown authority suggests.
int tcp_stream_start_tls(struct tcp_stream *s, const char *authority,
                         const struct tls_client_config *config, const char *ca_option,
                         struct err *e) LEAT_CHECKED;
// Sends all the bytes, or returns -1 with errno.
int tcp_stream_send(const struct tcp_stream *s, struct bytes b) LEAT_CHECKED;
// Receives up to `n` bytes, as recv(2) does.
ssize_t tcp_stream_receive(const struct tcp_stream *s, void *p, size_t n);
void tcp_stream_close(struct tcp_stream *s);

#endif
