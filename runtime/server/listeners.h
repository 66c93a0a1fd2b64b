// SPDX-License-Identifier: Apache-2.0
//
// Reports the open listeners of a running server: in admin.json, in the log and in the status.
#ifndef LEAT_SERVER_LISTENERS_H
#define LEAT_SERVER_LISTENERS_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"
#include "runtime/base/listener_config.h"

struct server;

// Writes admin.json. Its addresses are those of the token-only listeners, where there are any.
int server_write_admin(struct server *s, struct err *e) LEAT_CHECKED;

// The next two functions do nothing if no protocol has TLS, authentication or several listeners.

// Logs one line for each listener.
void server_log_listeners(struct server *s);
// Appends the fields "listeners" and "certificates" of the status. Any thread may call it.
void server_put_listeners(struct server *s, struct buf *json);

// Returns a non-loopback listener that lacks authentication, or else one that lacks TLS, or NULL.
const struct listener_config *server_exposed_listener(const struct server *s);

#endif
