// SPDX-License-Identifier: Apache-2.0
//
// The view of a replicated shard across processes. Each process describes its copy of each shard as
// one JSON object, and sends these to the others in its status report (server/peers.h). The owner's
// object includes the job's status, so that every process can show it.
#ifndef LEAT_SERVER_MONITOR_SHARD_STATUS_H
#define LEAT_SERVER_MONITOR_SHARD_STATUS_H

#include "runtime/server/monitor/monitor.h"

// Adds the other processes, and their copies of the replicated jobs, to the monitor's snapshot.
void shard_status_collect(struct monitor *m);
// Appends the field `replication` of a replicated job, for /v1/status.
void shard_status_write(const struct monitor *m, const struct job_snapshot *j, struct buf *json);
// Appends this process's status report.
void shard_status_report(struct server *s, struct buf *json);

#endif
