// SPDX-License-Identifier: Apache-2.0
//
// Recovery before the ports open: a server without clients and sinks applies the erasures that a
// restore has stored, and purges. docs/develop/erasure.md has the states.
#ifndef LEAT_SERVER_PURGE_PRIVATE_RUN_H
#define LEAT_SERVER_PURGE_PRIVATE_RUN_H

#include "runtime/server/server.h"

// Does nothing unless the data directory is held. Call it before server_start. `wait_for_stop`
// sleeps, and returns true if the process must end, which gives LEAT_ECANCELED.
int private_run_erase(const struct server_config *c, bool (*wait_for_stop)(int ms),
                      struct err *e) LEAT_CHECKED;

#endif
