// SPDX-License-Identifier: Apache-2.0
//
// The warnings of sources with format = "debezium". The rest is declared in job_parts.h.
#ifndef LEAT_ENGINE_JOB_DEBEZIUM_H
#define LEAT_ENGINE_JOB_DEBEZIUM_H

struct job;
struct job_status;

// Gives the status a warning if it has none, and logs stale rows once the job has caught up.
void job_debezium_report(struct job *j, struct job_status *s);

#endif
