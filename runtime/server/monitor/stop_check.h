// SPDX-License-Identifier: Apache-2.0
//
// The check before a rolling restart, like Ceph's ok-to-stop: would the service continue without
// this process? It counts only on processes that report that they serve. It reserves nothing, so
// two processes can pass at the same time.
#ifndef LEAT_SERVER_MONITOR_STOP_CHECK_H
#define LEAT_SERVER_MONITOR_STOP_CHECK_H

#include "runtime/server/monitor/server_snapshot.h"

// Returns NULL if the process may be stopped, or else a reason that any caller may see.
const char *stop_check_obstacle(const struct server_snapshot *f);

#endif
