// SPDX-License-Identifier: Apache-2.0
//
// A placeholder on the HTTP port of a new node, which answers every request with 503. Such a node
// waits for its peers for an unlimited time, before it has anything that the real routes need.
#ifndef LEAT_SERVER_STARTUP_PORT_H
#define LEAT_SERVER_STARTUP_PORT_H

struct http_server;
struct server_config;

// Returns NULL unless the server is a node whose directory has not joined a cluster, and also if a
// port cannot be opened, which the real server reports later.
struct http_server *startup_port_open(const struct server_config *c);
// Closes the port, if there is one, and sets `*port` to NULL.
void startup_port_close(struct http_server **port);

#endif
