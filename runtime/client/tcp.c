// SPDX-License-Identifier: Apache-2.0
#include "runtime/client/tcp.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "runtime/io/blocking_socket.h"

static int parse_authority(const char *text, const char *option, char host[ADDRESS_HOST_SIZE],
                           int *port, struct err *e)
{
    if (address_parse(text, host, port, -1) != 0)
        return err_set(e, LEAT_EUSAGE, "%s expects HOST:PORT, not \"%s\"", option, text);
    return 0;
}

int tcp_connect(const char *authority, const char *option, const char *scheme, int64_t ms, int *out,
                struct err *e)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list;
    char host[ADDRESS_HOST_SIZE], service[16];
    int port, fd = -1, rc = parse_authority(authority, option, host, &port, e);

    if (rc != 0)
        return rc;
    snprintf(service, sizeof service, "%d", port);
    if (getaddrinfo(host, service, &hints, &list) != 0)
        return err_set(e, LEAT_ECONNECT, "cannot resolve host %s", host);
    for (struct addrinfo *ai = list; ai != NULL && fd < 0; ai = ai->ai_next) {
        fd = blocking_socket_connect(ai, ms);
        if (fd < 0 && errno == EINTR)
            break;
    }
    if (fd < 0)
        rc = err_set(e, LEAT_ECONNECT, "cannot connect to %s%s (%s); is `leat serve` running?",
                     scheme, authority, strerror(errno));
    freeaddrinfo(list);
    *out = fd;
    return rc;
}

int tcp_send(int fd, struct bytes b)
{
    return blocking_socket_send(fd, b) < 0 ? -1 : 0;
}

int tcp_stream_start_tls(struct tcp_stream *s, const char *authority,
                         const struct tls_client_config *config, const char *ca_option,
                         struct err *e)
{
    char host[ADDRESS_HOST_SIZE];
    struct err why = {0};
    int port, rc = parse_authority(authority, "TLS", host, &port, e);

    if (rc != 0)
        return rc;
    rc = tls_client_open(&s->tls, s->fd, host, config, &why);
    if (rc == LEAT_EFENCED)
        return err_set(e, LEAT_ECONNECT, "cannot connect to %s: %s; name its authority with %s",
                       authority, why.text, ca_option);
    return rc == 0 ? 0 : err_set(e, rc, "cannot connect to %s: %s", authority, why.text);
}

int tcp_stream_send(const struct tcp_stream *s, struct bytes b)
{
    if (s->tls == NULL)
        return tcp_send(s->fd, b);
    while (b.n > 0) {
        ssize_t n = tls_client_send(s->tls, b);
        if (n <= 0)
            return -1;
        b = bytes_of(b.p + n, b.n - (size_t)n);
    }
    return 0;
}

ssize_t tcp_stream_receive(const struct tcp_stream *s, void *p, size_t n)
{
    return s->tls != NULL ? tls_client_receive(s->tls, p, n) : blocking_socket_receive(s->fd, p, n);
}

void tcp_stream_close(struct tcp_stream *s)
{
    tls_client_close(s->tls);
    if (s->fd >= 0)
        close(s->fd);
    *s = (struct tcp_stream){.fd = -1};
}
