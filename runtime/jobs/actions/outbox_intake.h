// SPDX-License-Identifier: Apache-2.0
//
// Reports the rows of applications' outbox tables (SQLite, PostgreSQL) that a job has not read.
#ifndef LEAT_JOBS_DLQ_OUTBOX_INTAKE_H
#define LEAT_JOBS_DLQ_OUTBOX_INTAKE_H

#include "runtime/jobs/hosted_job.h"

// Writes a JSON object for each outbox table that the job reads. Any thread may call it.
void outbox_intake_json(struct hosted_job *j, const struct job_status *status, struct arena *a,
                        struct buf *out);

#endif
