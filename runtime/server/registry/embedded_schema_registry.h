// SPDX-License-Identifier: Apache-2.0
//
// The embedded schema registry, with its topic and its HTTP port.
//
//   open     call before loading jobs; `registry` is then usable, even if it is disabled
//   listen   call after binding all other ports, so that the default port takes none of them
//   stop     closes the port, and waits for the requests in progress
//   free     call after the jobs have ended, and before the broker is freed
//
// If the default port is taken, a free one is used, which /status, admin.json and the ready file
// show. Any address but loopback needs TLS and authentication, even with --insecure.
#ifndef LEAT_SERVER_REGISTRY_EMBEDDED_SCHEMA_REGISTRY_H
#define LEAT_SERVER_REGISTRY_EMBEDDED_SCHEMA_REGISTRY_H

#include "runtime/server/registry/schemas_topic.h"
#include "runtime/base/host_port_address.h"

struct http_server;
struct server_config;

struct embedded_registry {
    struct registry *registry;
    struct schemas_topic topic;
    struct http_server *port; // the registry's HTTP server; NULL unless it listens
    struct address address;
    const char *_Atomic listening; // the text of `address`, once the port is open
};

// Opens the schema registry on broker `b`, which may be NULL. The caller frees *out on failure too.
int embedded_registry_open(struct embedded_registry **out, const struct server_config *c,
                           struct broker *b, struct err *e) LEAT_CHECKED;
// Opens the registry's HTTP port, unless the registry is disabled. In a cluster, the requests that
// followers forward arrive through `api`, the server of the HTTP API.
int embedded_registry_listen(struct embedded_registry *r, const struct server_config *c,
                             struct http_server *api, struct err *e) LEAT_CHECKED;
// These two functions accept NULL.
void embedded_registry_stop(struct embedded_registry *r);
void embedded_registry_free(struct embedded_registry *r);

#endif
