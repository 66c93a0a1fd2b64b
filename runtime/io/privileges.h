// SPDX-License-Identifier: Apache-2.0
//
// Privilege dropping in two steps, so that no file is ever opened as root but ports below 1024 can
// still be bound:
//
//   after               user ids                           capabilities
//   privileges_drop     the user's; the saved one is 0     CAP_NET_BIND_SERVICE
//   privileges_settle   the user's                         none, in every thread
//
// Capabilities belong to threads. The kernel clears them when a thread's last root id goes, and the
// C library changes the ids of all threads.
#ifndef LEAT_IO_PRIVILEGES_H
#define LEAT_IO_PRIVILEGES_H

#include "runtime/base/err.h"

// Becomes the user, with that user's groups and HOME, unless the process is that user already. If
// the directory `own` does not exist, it is first created for the user. Call it while there are no
// other threads.
int privileges_drop(const char *user, const char *own, struct err *e) LEAT_CHECKED;
// Makes the change permanent. Does nothing if privileges_drop has not changed the user.
int privileges_settle(struct err *e) LEAT_CHECKED;
// Disables core dumps, and debuggers that are not root.
int privileges_protect_memory(struct err *e) LEAT_CHECKED;

#endif
