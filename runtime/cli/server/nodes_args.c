// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/server/nodes_args.h"

#include <signal.h>
#include <strings.h>
#include <unistd.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/host_port_address.h"
#include "runtime/broker/metadata/cluster_state.h"
#include "runtime/cli/server/signals.h"
#include "runtime/io/dial.h"

enum { RESOLVE_EVERY_MS = 500 };

static int refuse_without_peers(const struct args *a, struct err *e)
{
    static const char *const names[] = {"--rack", "--node-timeout", "--lag-timeout"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (args_has(a, names[i])) {
            return err_set(e, LEAT_EUSAGE, "%s is for a cluster: name its nodes with --peer",
                           names[i]);
        }
    }
    return 0;
}

static int refuse_contradictions(const struct args *a, bool development,
                                 const struct serve_settings *s, struct err *e)
{
    static const char *const external[] = {"--replicate", "--standby", "--session-timeout"};

    if (development) {
        return err_set(e, LEAT_EUSAGE,
                       "`leat run` does not join a cluster, because it would deploy every saved "
                       "edit to all nodes: use `leat serve`, or remove the peers");
    }
    if (s->config.cluster != NULL) {
        return err_set(e, LEAT_EUSAGE,
                       "peers replicate the embedded broker, which is not started with an "
                       "external Kafka cluster: remove the peers, and use --replicate for the "
                       "failover of jobs");
    }
    if (args_has(a, "--page-cache-acks")) {
        return err_set(e, LEAT_EUSAGE,
                       "--page-cache-acks cannot be used with peers, because a failover relies on "
                       "every copy being on disk: remove it, and let producers use acks=1");
    }
    for (size_t i = 0; i < ARRAY_LEN(external); i++) {
        if (args_has(a, external[i])) {
            return err_set(e, LEAT_EUSAGE,
                           "%s is for jobs on an external Kafka cluster. With peers, every job is "
                           "replicated to every node: remove it",
                           external[i]);
        }
    }
    return 0;
}

static int add_peer(struct serve_settings *s, const char *text, struct err *e)
{
    struct nodes_config *c = &s->config.nodes;
    char host[ADDRESS_HOST_SIZE];
    int port;

    if (address_parse(text, host, &port, PEER_PORT_DEFAULT) != 0 || port == 0 ||
        address_is_wildcard(host)) {
        return err_set(e, LEAT_EUSAGE,
                       "--peer and nodes.peers expect the HOST or HOST:PORT at which the other "
                       "nodes reach a node, not \"%s\"",
                       text);
    }
    if (c->n_peers == NODES_PEERS_MAX) {
        return err_set(e, LEAT_EUSAGE, "a cluster has at most %d nodes: list fewer peers",
                       NODES_PEERS_MAX);
    }
    const char *address = arena_strdup(&s->arena, address_text(host, port).text);
    for (size_t i = 0; i < c->n_peers; i++) {
        if (strcmp(c->peers[i], address) == 0) {
            return err_set(e, LEAT_EUSAGE, "the peer %s is listed twice: list each node once",
                           address);
        }
    }
    c->peers[c->n_peers++] = address;
    return 0;
}

// Returns the i-th peer, or NULL. Peers on the command line replace those of leat.lua.
static const char *nth_peer(const struct args *a, const struct settings_nodes *file, size_t i)
{
    if (args_has(a, "--peer")) {
        return args_nth(a, "--peer", i);
    }
    return i < file->n_peers ? file->peers[i] : NULL;
}

static int read_timeout(const struct args *a, const char *option, int64_t *ms, struct err *e)
{
    const char *text = args_get(a, option, NULL);

    if (text != NULL && settings_parse_node_timeout(bytes_str(text), ms, e) != 0) {
        return err_set(e, LEAT_EUSAGE, "%s expects a duration from 50ms to 1h, not \"%s\"", option,
                       text);
    }
    return 0;
}

int nodes_args_merge(const struct args *a, bool development, struct serve_settings *s,
                     struct err *e)
{
    const struct settings_nodes *file = &s->file.nodes;
    struct nodes_config *c = &s->config.nodes;
    const char *text;

    if (nth_peer(a, file, 0) == NULL) {
        return refuse_without_peers(a, e);
    }
    *c = (struct nodes_config){
        .rack = args_get(a, "--rack", file->rack),
        .timeout_ms = file->timeout_ms != 0 ? file->timeout_ms : NODES_TIMEOUT_DEFAULT_MS,
        .lag_timeout_ms =
            file->lag_timeout_ms != 0 ? file->lag_timeout_ms : NODES_LAG_TIMEOUT_DEFAULT_MS,
        .wait_for_stop = signals_wait_for_stop};

    TRY(refuse_contradictions(a, development, s, e));
    for (size_t i = 0; (text = nth_peer(a, file, i)) != NULL; i++) {
        TRY(add_peer(s, text, e));
    }
    if (c->n_peers < 3) {
        return err_set(e, LEAT_EUSAGE,
                       "a cluster needs at least three peers, this node included, but has %zu: "
                       "with two nodes, the loss of either one stops writes. List three, or none",
                       c->n_peers);
    }
    if (c->rack != NULL && (c->rack[0] == 0 || strlen(c->rack) >= NODE_RACK_SIZE)) {
        return err_set(e, LEAT_EUSAGE, "--rack and nodes.rack expect a name of 1 to %d bytes",
                       NODE_RACK_SIZE - 1);
    }
    TRY(read_timeout(a, "--node-timeout", &c->timeout_ms, e));
    return read_timeout(a, "--lag-timeout", &c->lag_timeout_ms, e);
}

// --- finding this node ---

static struct node_address split_peer(const char *peer)
{
    struct node_address at;
    int port;
    int rc = address_parse(peer, at.host, &port, -1);

    ASSERT(rc == 0);
    at.port = port;
    return at;
}

// Returns whether a socket can be bound to the host. It sends nothing to that host.
static bool is_of_this_machine(const char *host)
{
    struct socket_address at;

    if (socket_address_resolve(&at, host, 0, true, NULL) != 0) {
        return false;
    }
    int fd = socket(at.storage.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool is_bound = fd >= 0 && bind(fd, (const struct sockaddr *)&at.storage, at.size) == 0;
    if (fd >= 0) {
        close(fd);
    }
    return is_bound;
}

static bool is_same_host(const char *a, const char *b)
{
    struct socket_address x, y;

    return strcmp(a, b) == 0 || (socket_address_resolve(&x, a, 0, true, NULL) == 0 &&
                                 socket_address_resolve(&y, b, 0, true, NULL) == 0 &&
                                 x.size == y.size && memcmp(&x.storage, &y.storage, x.size) == 0);
}

// Returns whether the settings of the peer port allow that `peer` is this node.
static bool may_be_self(const struct peer_config *c, const char *peer)
{
    struct node_address at = split_peer(peer);
    int port = c->advertised_port != 0 ? c->advertised_port : c->port_given ? c->port : at.port;

    if (port != at.port) {
        return false;
    }
    if (c->advertised_host != NULL) {
        return strcmp(c->advertised_host, at.host) == 0;
    }
    return c->host != NULL && !address_is_wildcard(c->host) ? is_same_host(c->host, at.host)
                                                            : is_of_this_machine(at.host);
}

// Returns whether the first label of `host` is that of this machine's name.
static bool is_named_like_this_machine(const char *host)
{
    char own[ADDRESS_HOST_SIZE] = "";
    size_t n = strcspn(host, ".");

    return gethostname(own, sizeof own - 1) == 0 && strcspn(own, ".") == n &&
           strncasecmp(own, host, n) == 0;
}

// Returns a peer that DNS may yet show to be this node, or NULL if there is none or the node is
// known. The name of a new container resolves late, or at first to its predecessor's address.
static const char *find_awaited_name(const struct serve_settings *s)
{
    const struct nodes_config *nodes = &s->config.nodes;
    const struct peer_config *c = &s->config.peer;
    const char *awaited = NULL;

    if (c->advertised_host != NULL || (c->host != NULL && !address_is_wildcard(c->host))) {
        return NULL;
    }
    for (size_t i = 0; i < nodes->n_peers; i++) {
        struct node_address at = split_peer(nodes->peers[i]);
        struct socket_address resolved;

        if (c->port_given && c->port != at.port) {
            continue;
        }
        // In this order, a name that appears between the two lookups is not taken for another's.
        bool is_unknown = socket_address_resolve(&resolved, at.host, 0, true, NULL) != 0;
        if (may_be_self(c, nodes->peers[i])) {
            return NULL;
        }
        if (is_named_like_this_machine(at.host) || (is_unknown && awaited == NULL)) {
            awaited = nodes->peers[i];
        }
    }
    return awaited;
}

static int wait_for_own_name(const struct serve_settings *s, struct err *e)
{
    const char *awaited, *logged = NULL;

    while ((awaited = find_awaited_name(s)) != NULL && !fail_switch("no_wait_for_own_name")) {
        if (awaited != logged) {
            warn_server(CODE("peer-unreachable"), "nodes",
                        "waiting for a peer such as %s to resolve to an address of this machine; "
                        "if none will, name this node's entry with --peer-advertise HOST:PORT",
                        awaited);
            logged = awaited;
        }
        if (signals_wait_for_stop(RESOLVE_EVERY_MS)) {
            return err_set(e, LEAT_ECANCELED, "stopped while waiting for the name %s", awaited);
        }
    }
    return 0;
}

int nodes_args_find_self(struct serve_settings *s, struct err *e)
{
    struct nodes_config *nodes = &s->config.nodes;
    struct peer_config *c = &s->config.peer;
    const char *found = NULL;

    TRY(wait_for_own_name(s, e));
    for (size_t i = 0; i < nodes->n_peers; i++) {
        if (!may_be_self(c, nodes->peers[i])) {
            continue;
        }
        if (found != NULL) {
            return err_set(e, LEAT_EUSAGE,
                           "the peers %s and %s are both addresses of this machine: choose this "
                           "node's with --peer-listen",
                           found, nodes->peers[i]);
        }
        found = nodes->peers[i];
        nodes->own_peer = i;
    }
    if (found == NULL) {
        return err_set(e, LEAT_EUSAGE,
                       "none of the peers is %s: add this node to the list, or name its entry "
                       "with --peer-advertise HOST:PORT",
                       c->advertised_host != NULL ? "the advertised address"
                       : c->port_given            ? "the address of the peer port"
                                                  : "an address of this machine");
    }
    struct node_address own = split_peer(found);
    c->advertised_host = arena_strdup(&s->arena, own.host);
    c->advertised_port = own.port;
    if (!c->port_given) {
        c->host = is_of_this_machine(own.host) ? c->advertised_host : "0.0.0.0";
        c->port = own.port;
        c->port_given = true;
    }
    return 0;
}

// --- the other settings ---

static bool allows_unclean_election(const struct broker_setting *list, int n)
{
    for (int i = 0; i < n; i++) {
        if (strcmp(list[i].name, "unclean.leader.election.enable") == 0 &&
            strcasecmp(list[i].value, "true") == 0) {
            return true;
        }
    }
    return false;
}

int nodes_args_check(const struct serve_settings *s, struct err *e)
{
    const struct server_config *c = &s->config;

    if (c->nodes.n_peers == 0) {
        return 0;
    }
    bool is_unclean = allows_unclean_election(c->broker_settings, c->n_broker_settings);
    for (size_t i = 0; i < c->n_topics && !is_unclean; i++) {
        is_unclean = allows_unclean_election(s->topics[i].settings, s->topics[i].n_settings);
    }
    if (is_unclean) {
        return err_set(e, LEAT_EUSAGE,
                       "leat.lua sets unclean.leader.election.enable, but only a node that is in "
                       "sync may lead: remove it. After the loss of most nodes, use `leat nodes "
                       "recover`");
    }
    if (c->kafka.n > 0 && !address_is_loopback(c->peer.advertised_host) &&
        address_is_loopback(c->kafka.at[0].host) && c->kafka.at[0].advertised_host == NULL) {
        warn_server(CODE("setting-unworkable"), "server",
                    "Kafka clients cannot reach a leader on another machine, because this node "
                    "listens on %s: set listen.kafka, as `leat docs cluster` shows",
                    c->kafka.at[0].host);
    }
    return 0;
}
