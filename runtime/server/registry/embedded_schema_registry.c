// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/registry/embedded_schema_registry.h"

#include "runtime/server/access/http_logins.h"
#include "runtime/server/server.h"
#include "runtime/backup/restore/restored_ids.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/http/forwarding.h"
#include "runtime/http/server.h"
#include "runtime/registry/id_gap.h"

int embedded_registry_open(struct embedded_registry **out, const struct server_config *c,
                           struct broker *b, struct err *e)
{
    struct embedded_registry *r = *out = heap_zalloc(sizeof *r);

    schemas_topic_init(&r->topic,
                       b == NULL ? "a server on an external Kafka cluster has no embedded registry"
                                 : "it is disabled in the server's settings");
    r->registry = registry_new(c->registry.rules, &r->topic.log);
    if (b == NULL || c->registry.listeners.n == 0)
        return 0;
    registry_set_id_gap(r->registry, id_gap_of_restore(restored_at_ms(b)));

    int rc = schemas_topic_open(&r->topic, b, c->registry.asked, r->registry, e);
    if (rc == 0 && r->topic.off.code == LEAT_ENOTFOUND)
        warn_server(CODE("setting-unworkable"), "registry", "%s", r->topic.off.text);
    else if (rc == 0 && r->topic.off.code != 0)
        trace(TRACE_ERROR, "registry", "%s", r->topic.off.text);
    return rc;
}

static bool listen_on(struct embedded_registry *r, const struct server_config *c,
                      struct http_server *api, int port)
{
    static const struct http_route *const no_routes[] = {NULL};
    struct listener_list listeners = c->registry.listeners;

    listeners.at[0].port = port;
    struct http_server *s = http_new(&(struct http_config){.listeners = &listeners,
                                                           .hosts = c->http_hosts,
                                                           .n_hosts = c->n_http_hosts,
                                                           .token = c->auth.admin_token,
                                                           .audit = c->audit,
                                                           .routes = no_routes,
                                                           .registry = r->registry});

    http_logins_of_broker(s, r->topic.broker);
    if (c->nodes.n_peers > 0)
        http_share_peers(api, s);
    if (http_start(s, NULL) != 0) {
        http_free(s);
        return false;
    }
    if (c->nodes.n_peers > 0)
        http_serve_registry_to_peers(api, s);
    r->port = s;
    r->address = address_text(c->registry.listeners.at[0].host, http_port(s));
    r->listening = r->address.text;
    return true;
}

int embedded_registry_listen(struct embedded_registry *r, const struct server_config *c,
                             struct http_server *api, struct err *e)
{
    bool is_off = !r->topic.log.is_replicated && r->topic.log.check(&r->topic.log, NULL) != 0;

    if (is_off || listen_on(r, c, api, c->registry.listeners.at[0].port))
        return 0;

    struct address wanted =
        address_text(c->registry.listeners.at[0].host, c->registry.listeners.at[0].port);
    if (c->registry.port_given || !listen_on(r, c, api, 0))
        return err_set(e, LEAT_EIO,
                       "the registry cannot listen on %s; is another server there? Choose another "
                       "port with --registry-listen",
                       wanted.text);
    warn_server(
        CODE("setting-without-effect"), "registry",
        "%s is taken, so the registry listens on %s; --registry-listen chooses a port, or none",
        wanted.text, r->address.text);
    return 0;
}

void embedded_registry_stop(struct embedded_registry *r)
{
    if (r != NULL && r->port != NULL)
        http_stop(r->port);
}

void embedded_registry_free(struct embedded_registry *r)
{
    if (r == NULL)
        return;
    if (r->port != NULL)
        http_free(r->port);
    registry_free(r->registry);
    schemas_topic_deinit(&r->topic);
    heap_free(r);
}
