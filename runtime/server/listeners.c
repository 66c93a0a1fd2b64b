// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/listeners.h"

#include "runtime/base/trace.h"
#include "runtime/datadir/admin.h"
#include "runtime/io/tls.h"
#include "runtime/record/json_put.h"
#include "runtime/server/registry/embedded_schema_registry.h"
#include "runtime/server/server_internal.h"

enum protocol { KAFKA, HTTP, REGISTRY, PROTOCOLS };

static const char *const protocol_names[] = {"kafka", "http", "registry"};
static const struct {
    enum auth_method bit;
    const char *name;
} methods[] = {{AUTH_SCRAM, "scram"}, {AUTH_PLAIN, "plain"}, {AUTH_CERT, "cert"}};

static const struct listener_list *configured(const struct server *s, enum protocol p)
{
    if (p == REGISTRY)
        return &s->config.registry.listeners;
    return p == KAFKA ? &s->config.kafka : &s->config.http;
}

// Returns the number of open listeners. The registry's stay closed while the registry is off.
static size_t count(struct server *s, enum protocol p)
{
    return p == REGISTRY && server_registry_address(s) == NULL ? 0 : configured(s, p)->n;
}

static struct address address_of(struct server *s, enum protocol p, size_t i)
{
    int port = p == KAFKA ? broker_listeners(s->backend->broker)->at[i].port
                          : http_listener_port(p == HTTP ? s->http : s->registry->port, i);

    return address_text(configured(s, p)->at[i].host, port);
}

static bool has_token_listener(struct server *s, enum protocol p)
{
    size_t n = count(s, p);

    return n > 0 && configured(s, p)->at[n - 1].token_only;
}

// Returns the address that local commands connect to. It is empty if the protocol has no listener.
static struct address local_address(struct server *s, enum protocol p)
{
    if (count(s, p) == 0)
        return (struct address){""};
    return address_of(s, p, has_token_listener(s, p) ? count(s, p) - 1 : 0);
}

int server_write_admin(struct server *s, struct err *e)
{
    struct address kafka = local_address(s, KAFKA), http = local_address(s, HTTP);
    struct address registry = local_address(s, REGISTRY), public_http = address_of(s, HTTP, 0);
    struct admin admin = {.http = http.text,
                          .kafka = count(s, KAFKA) > 0 ? kafka.text : s->backend->address,
                          .registry = count(s, REGISTRY) > 0 ? registry.text : NULL,
                          .public_http = has_token_listener(s, HTTP) ? public_http.text : NULL,
                          .public_kafka = has_token_listener(s, KAFKA) ? s->backend->address : NULL,
                          .other_registry = s->config.other_registry,
                          .token = s->token,
                          .cluster = s->config.cluster_files};
    int rc = admin_write(s->config.data_dir, &admin, e);

    s->admin = rc == 0;
    return rc;
}

static bool are_worth_listing(const struct server *s)
{
    return s->config.auth.enabled || s->config.kafka.n > 1 || s->config.http.n > 1 ||
           s->config.registry.listeners.n > 1;
}

static void log_listener(struct server *s, enum protocol p, size_t i)
{
    const struct listener_config *l = &configured(s, p)->at[i];
    struct buf login = BUF_EMPTY;

    for (size_t k = 0; k < ARRAY_LEN(methods); k++)
        if (l->methods & methods[k].bit)
            buf_printf(&login, "%s%s", login.n == 0 ? "login by " : ", ", methods[k].name);
    trace(l->token_only ? TRACE_DEBUG : TRACE_INFO, "server", "%s listens on %s: %s, %s",
          protocol_names[p], address_of(s, p, i).text, l->tls_files != NULL ? "TLS" : "no TLS",
          l->token_only ? "for local commands only"
          : login.n > 0 ? buf_cstr(&login)
                        : "no login");
    buf_deinit(&login);
}

void server_log_listeners(struct server *s)
{
    for (enum protocol p = KAFKA; p < PROTOCOLS && are_worth_listing(s); p++)
        for (size_t i = 0; i < count(s, p); i++)
            log_listener(s, p, i);
}

static void put_listener(struct server *s, enum protocol p, size_t i, struct buf *json)
{
    const struct listener_config *l = &configured(s, p)->at[i];

    json_put_open(json, NULL, '{');
    json_put_text(json, "protocol", protocol_names[p]);
    json_put_text(json, "address", address_of(s, p, i).text);
    json_put_bool(json, "tls", l->tls_files != NULL);
    json_put_open(json, "auth", '[');
    for (size_t k = 0; k < ARRAY_LEN(methods) && !l->token_only; k++)
        if (l->methods & methods[k].bit)
            json_put_text(json, NULL, methods[k].name);
    if (l->token_only)
        json_put_text(json, NULL, "admin-token");
    json_put_close(json, ']');
    json_put_close(json, '}');
}

static void put_certificates(const struct server *s, struct buf *json)
{
    struct tls_status c;

    json_put_open(json, "certificates", '[');
    for (size_t i = 0; tls_identities_status(s->config.certificates, i, &c); i++) {
        json_put_open(json, NULL, '{');
        json_put_text(json, "file", c.cert);
        json_put_text(json, "subject", c.subject);
        json_put_time(json, "expires", c.expires_ms);
        json_put_time(json, "loaded", c.loaded_ms);
        json_put_text(json, "reload_error", c.reload_error[0] != 0 ? c.reload_error : NULL);
        json_put_close(json, '}');
        if (c.clients == NULL)
            continue;
        json_put_open(json, NULL, '{');
        json_put_text(json, "file", c.clients);
        json_put_text(json, "subject", c.authority);
        json_put_time(json, "expires", c.authority_expires_ms);
        json_put_time(json, "loaded", c.loaded_ms);
        json_put_text(json, "reload_error", NULL);
        json_put_close(json, '}');
    }
    json_put_close(json, ']');
}

void server_put_listeners(struct server *s, struct buf *json)
{
    if (s->config.certificates != NULL)
        put_certificates(s, json);
    if (!are_worth_listing(s))
        return;
    json_put_open(json, "listeners", '[');
    for (enum protocol p = KAFKA; p < PROTOCOLS; p++)
        for (size_t i = 0; i < count(s, p); i++)
            put_listener(s, p, i, json);
    json_put_close(json, ']');
}

const struct listener_config *server_exposed_listener(const struct server *s)
{
    const struct listener_config *found = NULL;

    for (enum protocol p = KAFKA; p < PROTOCOLS; p++) {
        for (size_t i = 0; i < configured(s, p)->n; i++) {
            const struct listener_config *l = &configured(s, p)->at[i];

            if (address_is_loopback(l->host))
                continue;
            if (l->methods == 0)
                return l;
            if (l->tls_files == NULL && found == NULL)
                found = l;
        }
    }
    return found;
}
