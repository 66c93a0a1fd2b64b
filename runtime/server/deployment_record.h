// SPDX-License-Identifier: Apache-2.0
//
// The deployment record of a shard: a revision, which counts its deployments, and the digest of the
// code that it is to run. The record is part of the file `versions` (datadir/job_path.h), so it is
// replicated and backed up with the state. jobs/deployed_code.h says where the code itself is.
//
// Only the owner writes the record, after the change that it describes. If it crashes in between,
// the next start finds another digest, and counts the deployment then. Below the record's feature
// level the revision stays 0. The functions are for the main thread.
#ifndef LEAT_SERVER_DEPLOYMENT_RECORD_H
#define LEAT_SERVER_DEPLOYMENT_RECORD_H

#include "runtime/server/deployed_job.h"

// Brings the record of the i-th job up to date. It does nothing for a job that has never started.
int deployment_record_write(struct server *s, size_t i, struct err *e) LEAT_CHECKED;
// Like deployment_record_write, but only logs a failure, since a job starts on a full disk too.
void deployment_record_try(struct server *s, size_t i);

#endif
