// SPDX-License-Identifier: Apache-2.0
//
// The listeners of an HTTP server. Each is a libmicrohttpd daemon with its own polling thread, and
// all of them share the server's routes, jobs, sessions and workers.
//
// libmicrohttpd runs TLS handshakes itself, on sessions that get the listener's current certificate
// when they are accepted. A stalled handshake holds memory and one of the connections, so only the
// newest NEWCOMERS_MAX connections may be without their first request.
#include <netdb.h>
#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/limits.h"
#include "runtime/http/http_internal.h"
#include "runtime/io/tls_session.h"

// Limit NEWCOMERS_MAX (Security, count): TLS connections to the HTTP port, and likewise to the
// registry, that have not yet sent a request. The oldest of them is closed to admit another.
enum { NEWCOMERS_MAX = 1024 };

// The state of a connection with TLS. One without TLS has none.
struct tls_connection {
    struct link link; // in http_listener.newcomers until the first request
    int fd;
    struct tls_session *session; // NULL if it could not be set up, which fails the handshake
};

void listeners_init(struct http_server *s)
{
    const struct listener_list *list = s->config.listeners;

    s->n_listeners = list != NULL ? list->n : 1;
    ASSERT(s->n_listeners >= 1 && s->n_listeners <= LISTENERS_MAX);
    for (size_t i = 0; i < s->n_listeners; i++) {
        struct http_listener *l = &s->listeners[i];

        l->server = s;
        l->config = list != NULL
                        ? list->at[i]
                        : (struct listener_config){.host = s->config.host, .port = s->config.port};
        l->port = l->config.port;
        list_init(&l->newcomers);
    }
}

// Resolves the address to listen on. A name with several addresses gives the first.
static int bind_address(const struct listener_config *c, struct sockaddr_storage *out,
                        struct err *e)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE}, *found;
    char port[16];

    memset(out, 0, sizeof *out);
    snprintf(port, sizeof port, "%d", c->port);
    int rc = getaddrinfo(c->host, port, &hints, &found);
    if (rc != 0)
        return err_set(e, LEAT_EINVAL, "cannot resolve the address %s to listen on for HTTP: %s",
                       c->host, gai_strerror(rc));
    memcpy(out, found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
    return 0;
}

// Stands in for the daemon's own certificate, which libmicrohttpd insists on. It is reached only if
// start_tls has failed, and then fails the handshake.
static int no_certificate(void)
{
    return -1;
}

static struct tls_connection *tls_of(const struct mhd *mhd, struct MHD_Connection *c)
{
    return mhd->get_connection_info(c, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

static void forget_newcomer(struct http_listener *l, struct tls_connection *t)
{
    l->n_newcomers -= !list_empty(&t->link);
    list_remove(&t->link);
}

// Makes libmicrohttpd close the oldest newcomer. Its descriptor is still open, since the library
// reports the end of a connection before it closes the socket.
static void evict_newcomer(struct http_listener *l)
{
    struct tls_connection *oldest = container_of(l->newcomers.next, struct tls_connection, link);

    (void)shutdown(oldest->fd, SHUT_RDWR);
    forget_newcomer(l, oldest);
}

// Gives a new connection the listener's current certificate.
static struct tls_connection *start_tls(struct http_listener *l, struct MHD_Connection *c)
{
    const struct mhd *mhd = &l->server->mhd;
    void *native = mhd->get_connection_info(c, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session;
    struct tls_connection *t = heap_zalloc(sizeof *t);
    struct sockaddr_storage peer;
    socklen_t size = sizeof peer;
    char host[64] = "unknown";
    struct err e;

    t->fd = mhd->get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    if (getpeername(t->fd, (struct sockaddr *)&peer, &size) == 0)
        (void)getnameinfo((struct sockaddr *)&peer, size, host, sizeof host, NULL, 0,
                          NI_NUMERICHOST);
    if (tls_session_adopt(&t->session, &l->config, native, t->fd, host, &e) < 0)
        warn_server(CODE("access-refused"), "http", "%s: closed: %s", host, e.text);
    list_push(&l->newcomers, &t->link);
    if (++l->n_newcomers > NEWCOMERS_MAX)
        evict_newcomer(l);
    return t;
}

static void on_connection(void *cls, struct MHD_Connection *c, void **state,
                          enum MHD_ConnectionNotificationCode what)
{
    struct http_listener *l = cls;

    l->server->n_connections += what == MHD_CONNECTION_NOTIFY_STARTED ? 1 : -1;
    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
        *state = l->config.tls != NULL ? start_tls(l, c) : NULL;
    } else if (*state != NULL) {
        struct tls_connection *t = *state;

        forget_newcomer(l, t);
        tls_session_free(t->session);
        heap_free(t);
    }
}

static void *on_target(void *cls, const char *target, struct MHD_Connection *c)
{
    struct http_listener *l = cls;

    if (l->config.tls != NULL)
        forget_newcomer(l, tls_of(&l->server->mhd, c));
    return request_on_target(l, target, c);
}

static int listener_start(struct http_listener *l, struct err *e)
{
    unsigned flags = MHD_USE_AUTO_INTERNAL_THREAD | MHD_ALLOW_SUSPEND_RESUME;
    struct http_server *s = l->server;
    struct sockaddr_storage addr;
    int rc = bind_address(&l->config, &addr, e);

    if (rc != 0)
        return rc;
    if (l->config.tls_files != NULL && l->config.tls == NULL)
        return err_set(e, LEAT_EINVAL,
                       "cannot listen for HTTP on %s: its certificate is not loaded",
                       address_text(l->config.host, l->config.port).text);
    if (l->config.tls != NULL)
        flags |= MHD_USE_TLS;
    if (addr.ss_family == AF_INET6) // [::] is every address, also those of IPv4
        flags |= MHD_USE_DUAL_STACK;
    l->daemon = s->mhd.start_daemon(
        flags, 0, NULL, NULL, request_on_data, l, MHD_OPTION_SOCK_ADDR, (struct sockaddr *)&addr,
        MHD_OPTION_CONNECTION_LIMIT, (unsigned)(HTTP_CONN_MAX + s->streams_max),
        MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)(HTTP_REQUEST_MS_MAX / 1000),
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)HTTP_CONN_BYTES, MHD_OPTION_NOTIFY_COMPLETED,
        request_on_completed, NULL, MHD_OPTION_NOTIFY_CONNECTION, on_connection, l,
        MHD_OPTION_URI_LOG_CALLBACK, on_target, l, MHD_OPTION_STRICT_FOR_CLIENT, 1,
        l->config.tls != NULL ? MHD_OPTION_HTTPS_CERT_CALLBACK : MHD_OPTION_END, no_certificate,
        MHD_OPTION_END);
    if (l->daemon == NULL)
        return err_set(e, LEAT_EIO,
                       "cannot listen for HTTP on %s; is another server using it? Choose another "
                       "port with --http-listen",
                       address_text(l->config.host, l->config.port).text);
    const union MHD_DaemonInfo *info = s->mhd.get_daemon_info(l->daemon, MHD_DAEMON_INFO_BIND_PORT);
    if (info != NULL)
        l->port = info->port;
    return 0;
}

int http_start(struct http_server *s, struct err *e)
{
    int rc = mhd_load(&s->mhd, e);

    for (size_t i = 0; i < s->n_listeners && rc == 0; i++)
        rc = listener_start(&s->listeners[i], e);
    if (rc != 0)
        http_stop(s);
    else if (s->peers.port != NULL && s->config.registry == NULL)
        peer_port_serve(s->peers.port, &peer_requests_service, s);
    return rc;
}

void listeners_stop(struct http_server *s)
{
    for (struct http_listener *l = s->listeners; l < s->listeners + s->n_listeners; l++) {
        if (l->daemon != NULL)
            s->mhd.stop_daemon(l->daemon);
        l->daemon = NULL;
    }
}

int http_listener_port(const struct http_server *s, size_t i)
{
    ASSERT(i < s->n_listeners);
    return s->listeners[i].port;
}

int http_port(const struct http_server *s)
{
    return http_listener_port(s, 0);
}

bool request_certificate_user(const struct request *r, struct buf *user, const char **alias,
                              struct tls_client_certificate *certificate)
{
    const struct tls_connection *t = tls_of(mhd_of(r), r->connection);
    const char *name = t != NULL && t->session != NULL ? tls_client_name(t->session) : NULL;

    if (name == NULL)
        return false;
    buf_append_str(user, name);
    *alias = tls_client_alias(t->session);
    *certificate = tls_client_certificate(t->session);
    return true;
}
