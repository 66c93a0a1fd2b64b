// SPDX-License-Identifier: Apache-2.0
//
// The part of `leat verify` that needs a job's code or plan: it compares materialized views with
// their SQL, and search indexes with their tables.
#ifndef LEAT_JOBS_VERIFY_JOB_DATABASE_H
#define LEAT_JOBS_VERIFY_JOB_DATABASE_H

#include "runtime/backup/verify_datadir.h"

// Implements verify_datadir.check_job.
int verify_job_database(struct db *db, struct job_verdict *out, struct err *e) LEAT_CHECKED;

#endif
