// SPDX-License-Identifier: Apache-2.0
//
// Membership for a process with --replicate that has no replicated job yet, and would otherwise
// never learn of one that `leat deploy` gives to another process.
#ifndef LEAT_SERVER_FAILOVER_PROCESS_ANNOUNCEMENT_H
#define LEAT_SERVER_FAILOVER_PROCESS_ANNOUNCEMENT_H

#include "runtime/base/err.h"

struct backend;

// Starts the heartbeats of an external backend, unless they run. `peer` is this process's address.
int backend_external_announce(struct backend *h, const char *peer, struct err *e) LEAT_CHECKED;

#endif
