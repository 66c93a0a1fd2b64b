// SPDX-License-Identifier: Apache-2.0
#include "runtime/peer/peer_port.h"

#include <stdio.h>
#include <sys/stat.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/thread_start.h"
#include "runtime/base/trace.h"
#include "runtime/io/crypto.h"
#include "runtime/io/listener.h"
#include "runtime/io/timer.h"
#include "runtime/peer/peer_internal.h"
#include "runtime/peer/peer_secret.h"

enum {
    TICK_MS = 100,
    WARN_AGAIN_MS = 60 * 1000,
    RESOLVERS_MAX = 4,
    CONNECTIONS_MAX = 16384,
    QUEUE_BYTES = 64 * 1024,              // an exchange has no room while more bytes are unsent
    FRAMES_BYTES_MAX = 256 * 1024 * 1024, // all frames that are being received
    PATIENCE_MS = 150 * 1000,             // longer than the dialer keeps an idle or a paused link
};

// --- links ---

void link_send(struct peer_link *l, const struct peer_frame *frame)
{
    struct buf out = BUF_EMPTY;

    peer_frame_encode(frame, &out);
    conn_send(l->conn, &out);
}

int link_authenticate(struct peer_link *l, struct err *e)
{
    int rc = l->port->uses_tls ? 0 : conn_check_same_user(l->conn, e);

    if (rc == 0 && fail_switch("peer_is_remote") && !l->port->uses_tls)
        rc = err_set(e, LEAT_EFENCED, "it is not a process on this machine: use --secret");
    l->is_authenticated = rc == 0;
    return l->port->insecure ? 0 : rc;
}

// Logs a refused peer, at most once a minute.
static void port_note_refusal(void *arg, const char *address, const char *why)
{
    struct peer_port *port = arg;
    int64_t now = loop_now_ms(port->loop);

    if (port->warned_ms != 0 && now - port->warned_ms < WARN_AGAIN_MS)
        return;
    port->warned_ms = now;
    warn_server(CODE("access-refused"), "peer", "refused a connection from %s: %s", address, why);
}

static int on_opened(void *arg, struct conn *c)
{
    struct peer_link *l = conn_user(c);
    struct err e;

    conn_limit_frames(c, 1, PEER_HELLO_BYTES_MAX);
    if (l != NULL) {
        link_send(l, &(struct peer_frame){.type = PEER_HELLO,
                                          .oldest = PEER_VERSION_OLDEST,
                                          .newest = PEER_VERSION,
                                          .service = PEER_SERVICE_REQUESTS});
        return 0;
    }
    l = heap_zalloc(sizeof *l);
    l->port = arg;
    l->conn = c;
    if (link_authenticate(l, &e) < 0) {
        if (e.code != LEAT_ECLOSED)
            port_note_refusal(arg, conn_peer(c), e.text);
        heap_free(l);
        conn_close(c); // returning an error would make the listener log it again
        return 0;
    }
    conn_set_user(c, l);
    return 0;
}

static int on_frame(void *arg, struct conn *c, struct frame *f)
{
    struct peer_link *l = conn_user(c);
    struct peer_frame frame;
    int rc = peer_frame_decode(bytes_of(f->bytes, f->n), &frame);

    (void)arg;
    if (rc == 0)
        rc = l->is_dialed ? dialed_on_frame(l, &frame) : accepted_on_frame(l, &frame);
    frame_free(f);
    return rc;
}

static void on_released(void *arg, struct conn *c)
{
    (void)arg;
    accepted_on_room(conn_user(c));
}

static void on_closed(void *arg, struct conn *c)
{
    struct peer_link *l = conn_user(c);

    (void)arg;
    if (l->is_dialed)
        dialed_on_close(l);
    else
        accepted_on_close(l);
    heap_free(l);
}

static void on_tick(void *arg)
{
    struct peer_port *port = arg;

    exchanges_send_heartbeats(port);
    calls_check_deadlines(port);
    timer_arm(port->tick, TICK_MS);
}

// --- secrets ---

static int load_secrets(struct peer_port *port, const char *path, struct err *e)
{
    struct tls_peer_key_list list;
    struct stat st;
    int rc = peer_secret_load(path, &list, e);

    if (rc != 0)
        return rc;
    port->proof.keys = tls_peer_keys_new(&list);
    trace(TRACE_INFO, "peer", "loaded the secrets in %s: %s", path, peer_secret_names(&list).text);
    crypto_wipe(&list, sizeof list);
    if (stat(path, &st) != 0)
        return 0;
    port->secret_file = S_ISREG(st.st_mode) ? path : NULL; // a pipe can be read only once
    if ((st.st_mode & S_IROTH) != 0)
        warn_server(CODE("key-readable"), "peer",
                    "every user of this machine may read the secret %s, and so administer the "
                    "server: run chmod o-r on it",
                    path);
    return 0;
}

void peer_port_reload(struct peer_port *port)
{
    struct tls_peer_key_list list;
    struct err e = {0};

    if (port == NULL || port->secret_file == NULL)
        return;
    pthread_mutex_lock(&port->reload_lock);
    int rc = peer_secret_load(port->secret_file, &list, &e);

    if (rc != 0 && !port->has_reload_failed)
        trace(TRACE_ERROR, "peer", "the previous secrets stay in use: %s", e.text);
    if (rc == 0 && (tls_peer_keys_replace(port->proof.keys, &list) || port->has_reload_failed))
        trace(TRACE_INFO, "peer", "reloaded the secrets in %s: %s", port->secret_file,
              peer_secret_names(&list).text);
    port->has_reload_failed = rc != 0;
    pthread_mutex_unlock(&port->reload_lock);
    crypto_wipe(&list, sizeof list);
}

// --- opening ---

static int load_proof(struct peer_port *port, const struct peer_config *c,
                      struct tls_identity *identity, struct err *e)
{
    if (c->secret_file != NULL && identity != NULL)
        return err_set(e, LEAT_EUSAGE,
                       "the peer port has both a secret and certificates: remove one of them");
    port->uses_tls = c->secret_file != NULL || identity != NULL;
    port->proof.identity = identity;
    return c->secret_file != NULL ? load_secrets(port, c->secret_file, e) : 0;
}

static void create_net(struct peer_port *port)
{
    static const struct net_hooks hooks = {on_opened, on_frame, on_closed, on_released};
    struct net_config bounds;

    net_config_default(&bounds);
    bounds.frame_min = 1;
    bounds.frame_max = PEER_FRAME_BYTES_MAX;
    bounds.inflight_max = FRAMES_BYTES_MAX;
    bounds.out_max = QUEUE_BYTES;
    bounds.idle_ms = bounds.stall_ms = PATIENCE_MS;
    bounds.conn_max = CONNECTIONS_MAX;
    port->net = net_new(port->loop, &bounds, &hooks, port);
    net_on_refusal(port->net, port_note_refusal);
    if (port->uses_tls)
        net_require_proof(port->net, &port->proof);
    workers_init(&port->resolvers, port->loop, RESOLVERS_MAX);
    port->tick = timer_new(port->loop, on_tick, port);
    timer_arm(port->tick, TICK_MS);
}

static int start_listener(struct peer_port *port, const struct peer_config *c, struct err *e)
{
    struct listener_config *at = &port->listening;

    at->host = c->host != NULL ? c->host : port->uses_tls ? "0.0.0.0" : "127.0.0.1";
    at->port = c->port_given ? c->port : PEER_PORT_DEFAULT;
    if (!port->uses_tls && !c->insecure && !address_is_loopback(at->host))
        return err_set(e, LEAT_EUSAGE,
                       "the peer port %s would be open to other machines without authentication: "
                       "create a secret with `leat nodes secret FILE`, and start every process "
                       "with --secret FILE; or allow it with --insecure",
                       address_text(at->host, at->port).text);

    int rc = listener_open(&port->listener, port->loop, port->net, at, e);
    if (rc == LEAT_EBUSY && !c->port_given) {
        err_clear(e);
        at->port = 0;
        rc = listener_open(&port->listener, port->loop, port->net, at, e);
    }
    if (rc < 0)
        return err_wrap(e, rc, "the peer port (--peer-listen)");
    at->port = listener_port(port->listener);
    return 0;
}

// Writes this machine's address on the route to `toward`.
static int find_own_host(const char *toward, char host[ADDRESS_HOST_SIZE], struct err *e)
{
    struct socket_address to;
    int port;

    if (toward == NULL || address_parse(toward, host, &port, PEER_PORT_DEFAULT) < 0)
        return err_set(e, LEAT_EUSAGE, "no other server is known");

    int rc = socket_address_resolve(&to, host, port, true, e);
    return rc < 0 ? rc : socket_address_route(&to, host, e);
}

static int choose_address(struct peer_port *port, const struct peer_config *c, const char *toward,
                          struct err *e)
{
    const char *host = c->advertised_host != NULL ? c->advertised_host : port->listening.host;
    char found[ADDRESS_HOST_SIZE];

    if (address_is_wildcard(host)) {
        int rc = find_own_host(toward, found, e);

        if (rc < 0)
            return err_wrap(e, rc,
                            "name this machine with --peer-advertise HOST, since its address "
                            "cannot be found");
        host = found;
    }
    port->is_local = address_is_loopback(host);
    snprintf(port->address, sizeof port->address, "%s",
             address_text(host, c->advertised_port != 0 ? c->advertised_port : port->listening.port)
                 .text);
    return 0;
}

static void *run_loop(void *arg)
{
    struct peer_port *port = arg;

    loop_run(port->loop);
    return NULL;
}

// Frees a port whose thread does not run.
static void port_free(struct peer_port *port)
{
    port->closing = true;
    if (port->net != NULL) {
        listener_close(port->listener);
        timer_free(port->tick);
        net_close(port->net);
        do {
            calls_check_deadlines(port);
            (void)workers_finish(&port->resolvers);
            loop_turn(port->loop);
        } while (net_count(port->net) > 0 || port->n_calls > 0);
        loop_turn(port->loop); // messages about calls that have just ended
        workers_deinit(&port->resolvers);
        net_free(port->net);
    }
    loop_free(port->loop);
    pthread_mutex_destroy(&port->lock);
    pthread_mutex_destroy(&port->answer_lock);
    pthread_cond_destroy(&port->service_set);
    pthread_mutex_destroy(&port->reload_lock);
    tls_peer_keys_free(port->proof.keys);
    heap_free(port);
}

int peer_port_open(struct peer_port **out, const struct peer_config *config,
                   struct tls_identity *identity, const char *toward, struct err *e)
{
    struct peer_port *port = heap_zalloc(sizeof *port);
    int rc = load_proof(port, config, identity, e);

    port->insecure = config->insecure;
    pthread_mutex_init(&port->lock, NULL);
    pthread_mutex_init(&port->answer_lock, NULL);
    pthread_mutex_init(&port->reload_lock, NULL);
    pthread_cond_init(&port->service_set, NULL);
    list_init(&port->exchanges);
    list_init(&port->calls);
    list_init(&port->idle);
    if (rc == 0 && (port->loop = loop_new(e)) == NULL)
        rc = LEAT_EIO;
    if (rc == 0) {
        create_net(port);
        rc = start_listener(port, config, e);
    }
    if (rc == 0)
        rc = choose_address(port, config, toward, e);
    if (rc == 0 && thread_start(&port->thread, "peer", run_loop, port) != 0)
        rc = err_set(e, LEAT_ELIMIT, "cannot start the thread of the peer port");
    if (rc < 0) {
        port_free(port);
        return rc;
    }
    *out = port;
    return 0;
}

void peer_port_close(struct peer_port *port)
{
    if (port == NULL)
        return;
    loop_stop(port->loop);
    pthread_join(port->thread, NULL);
    ASSERT(port->service == NULL && list_empty(&port->exchanges));
    port_free(port);
}

// --- names ---

const char *peer_port_address(const struct peer_port *port)
{
    return port->address;
}

bool peer_port_is_local(const struct peer_port *port)
{
    return port->is_local;
}

void peer_port_set_cluster(struct peer_port *port, const char *name)
{
    pthread_mutex_lock(&port->lock);
    snprintf(port->cluster, sizeof port->cluster, "%s", name);
    pthread_mutex_unlock(&port->lock);
}

void port_get_cluster(struct peer_port *port, char name[PEER_CLUSTER_SIZE])
{
    pthread_mutex_lock(&port->lock);
    memcpy(name, port->cluster, sizeof port->cluster);
    pthread_mutex_unlock(&port->lock);
}
