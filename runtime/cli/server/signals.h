// SPDX-License-Identifier: Apache-2.0
//
// Signal handling of the server, and its sd_notify messages to the service manager.
//
//   SIGINT, SIGTERM   shut down gracefully
//   SIGHUP            `leat serve` reloads its jobs. On a terminal, and for `leat run`, it means
//                     that the terminal was closed: shut down gracefully
//   $NOTIFY_SOCKET    systemd: READY=1 when all ports listen (Type=notify), RELOADING=1 while jobs
//                     are reloaded (Type=notify-reload), STOPPING=1
#ifndef LEAT_CLI_SERVER_SIGNALS_H
#define LEAT_CLI_SERVER_SIGNALS_H

#include "runtime/base/err.h"

int signals_catch(struct err *e) LEAT_CHECKED;
// Waits at most `ms` for a signal. Returns its number, or 0 on timeout.
int signals_next(int ms);
// Likewise, and returns whether a server that is still starting must end.
bool signals_wait_for_stop(int ms);
// Makes signals_next return 0 at once. Any thread may call it.
void signals_wake(void);

// Returns whether the process was stopped and continued (Ctrl-Z, fg) since the last call.
bool signals_continued(void);
// Returns whether SIGHUP means "reload the jobs" for this server.
bool signals_hangup_reloads(void);

// Sends one sd_notify message. Does nothing without $NOTIFY_SOCKET.
void service_notify(const char *message);
void service_notify_reloading(void);

#endif
