// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/startup_port.h"

#include "runtime/cluster/node_file.h"
#include "runtime/http/server.h"
#include "runtime/server/server.h"

struct http_server *startup_port_open(const struct server_config *c)
{
    static const struct http_route *const no_routes[] = {NULL};
    struct node_file identity;
    struct err e = {0};

    if (c->nodes.n_peers == 0 || node_file_load(c->data_dir, &identity, &e) != LEAT_ENOTFOUND) {
        return NULL;
    }
    struct http_server *port = http_new(&(struct http_config){
        .listeners = &c->http,
        .origins = c->options.http_origins,
        .n_origins = c->options.n_http_origins,
        .routes = no_routes,
        .unavailable = "this node is starting, and has not joined its cluster yet: `leat nodes "
                       "status` on its machine shows what it waits for"});

    if (http_start(port, &e) != 0) {
        http_free(port);
        return NULL;
    }
    return port;
}

void startup_port_close(struct http_server **port)
{
    if (*port != NULL) {
        http_stop(*port);
        http_free(*port);
        *port = NULL;
    }
}
