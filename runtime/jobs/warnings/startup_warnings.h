// SPDX-License-Identifier: Apache-2.0
//
// The warnings that a server logs about a job's plan when it starts the job.
#ifndef LEAT_JOBS_WARNINGS_STARTUP_WARNINGS_H
#define LEAT_JOBS_WARNINGS_STARTUP_WARNINGS_H

struct backend;
struct plan;

// Logs the plan's warnings about laws and materialized views, except those that job_shards_log
// does, and notes on what the job cannot detect.
void startup_warn_of_laws(const struct plan *p);
// A changelog means the same after compaction, but a stream of events does not.
void startup_warn_of_compaction(const struct plan *p, struct backend *h);

#endif
