// SPDX-License-Identifier: Apache-2.0
//
// Listeners are written as in Kafka, PROTOCOL://HOST:PORT, and named by their security protocol.
#include "runtime/broker/api/location_settings.h"

#include <limits.h>
#include <unistd.h>

#include "runtime/base/host_port_address.h"
#include "runtime/broker/metadata/cluster_state.h"

static void put_listener(const struct listener_config *l, const char *host, int port,
                         struct buf *out)
{
    bool sasl = (l->methods & (AUTH_SCRAM | AUTH_PLAIN)) != 0;

    buf_printf(out, "%s%s%s://%s", out->n > 0 ? "," : "", sasl ? "SASL_" : "",
               l->tls_files != NULL ? "SSL" : "PLAINTEXT", address_text(host, port).text);
}

static void put_listeners(const struct request *r, struct buf *out)
{
    const struct listener_list *all = &r->broker->config.listeners;

    for (const struct listener_config *l = all->at; l < all->at + all->n; l++)
        if (!l->token_only)
            put_listener(l, l->host, l->port, out);
}

// A listener on all interfaces advertises the address that the client has connected to.
static void put_advertised(const struct request *r, struct buf *out)
{
    const struct listener_list *all = &r->broker->config.listeners;

    for (const struct listener_config *l = all->at; l < all->at + all->n; l++)
        if (!l->token_only)
            put_listener(l,
                         l->advertised_host != NULL ? l->advertised_host : r->session->local_host,
                         l->advertised_port > 0 ? l->advertised_port : l->port, out);
}

// Writes auth.session of the client's listener. Local commands get that of the first listener.
static void put_login_lifetime(const struct request *r, struct buf *out)
{
    const struct listener_config *l = r->session->listener;

    if (l->token_only)
        l = &r->broker->config.listeners.at[0];
    buf_printf(out, "%lld", (long long)l->session_ms);
}

static void put_rack(const struct request *r, struct buf *out)
{
    const struct broker *b = r->broker;
    const struct node_record *node = b->config.replicated && b->metadata.cluster != NULL
                                         ? cluster_state_node(b->metadata.cluster, b->role.node)
                                         : NULL;

    if (node != NULL)
        buf_append_str(out, node->rack);
}

static void put_directory(const struct request *r, struct buf *out)
{
    const char *dir = r->broker->config.data_dir;
    char cwd[PATH_MAX];

    if (dir[0] != '/' && getcwd(cwd, sizeof cwd) != NULL)
        buf_printf(out, "%s/", strcmp(cwd, "/") != 0 ? cwd : "");
    buf_append_str(out, dir);
}

struct location_setting location_setting(struct request *r, size_t i)
{
    static const struct {
        const char *name, *about;
        void (*put)(const struct request *r, struct buf *out);
        bool is_number;
    } all[N_LOCATION_SETTINGS] = {
        {"advertised.listeners", "The addresses that clients are told to connect to.",
         put_advertised, false},
        {"broker.rack", "The rack of this node of a cluster.", put_rack, false},
        {"connections.max.reauth.ms", "How long a SASL login on this listener lasts; 0: forever.",
         put_login_lifetime, true},
        {"listeners", "The addresses on which the server accepts Kafka clients.", put_listeners,
         false},
        {"log.dirs", "The data directory.", put_directory, false},
    };
    struct buf value = BUF_EMPTY;

    ASSERT(i < N_LOCATION_SETTINGS);
    all[i].put(r, &value);
    struct bytes text = arena_move(&r->arena, &value);

    return (struct location_setting){
        .entry = {.name = all[i].name,
                  .type = all[i].is_number ? CONFIG_LONG : CONFIG_STRING,
                  .about = all[i].about},
        .value = text.n > 0 ? text : BYTES_NULL};
}
