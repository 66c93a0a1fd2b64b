// SPDX-License-Identifier: Apache-2.0
//
// Cycle detection in the graph of a server's jobs. The vertices are the jobs' sources. An edge
// leads from one to another if its records reach a topic or PostgreSQL table that the other reads.
//
// A loop within one job is left to `leat check` and to the sink (sink/source_overlap.h). The events
// and commands of entities are no vertices, since a saga across jobs is meant to get replies.
#ifndef LEAT_SERVER_MONITOR_JOB_LOOPS_H
#define LEAT_SERVER_MONITOR_JOB_LOOPS_H

struct server;

// If a job has changed, logs a warning for each loop through several jobs, and lists the outputs of
// shards that may be late in another job. For the main thread.
void job_loops_warn(struct server *s);

#endif
