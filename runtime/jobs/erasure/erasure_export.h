// SPDX-License-Identifier: Apache-2.0
//
// Collects a job's erasures from the files of a data directory, which may be in use. The source is
// one scan of the event log, so that the job database may be behind, or lost. The database adds
// what has been purged, and the fields that have become `personal` since.
#ifndef LEAT_JOBS_ERASURE_ERASURE_EXPORT_H
#define LEAT_JOBS_ERASURE_ERASURE_EXPORT_H

#include "runtime/jobs/erasure/erasure_list.h"

struct erasure_export {
    const char *data_dir;
    const char *jobs_dir;     // where a running restore has extracted the job, or NULL
    struct erasure_list list; // the caller sets its `job`, and frees it
    struct err unread;        // out: why the database could not be used, unless the code is 0
};

int erasure_export_run(struct erasure_export *x, struct err *e) LEAT_CHECKED;

#endif
