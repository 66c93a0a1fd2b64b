// SPDX-License-Identifier: Apache-2.0
//
// Disk usage of a job's or a shard's directory: the running version by table, the rest by file.
#ifndef LEAT_JOBS_STORAGE_JOB_STORAGE_H
#define LEAT_JOBS_STORAGE_JOB_STORAGE_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/base/err.h"

// Lists the paths in the directory of a job database, NULL-terminated.
const char **job_storage_files(const char *database, struct arena *a);
// Appends the report as a JSON object. The job may be running.
int job_storage_report(const char *data_dir, const char *instance, struct buf *out,
                       struct err *e) LEAT_CHECKED;

#endif
