// SPDX-License-Identifier: Apache-2.0
//
// Describes deployments as JSON, for the routes that reload and switch jobs, and for the owner that
// applies another process's code. Each function appends fields to an open object.
#ifndef LEAT_SERVER_DEPLOY_DEPLOY_REPORT_H
#define LEAT_SERVER_DEPLOY_DEPLOY_REPORT_H

#include "runtime/jobs/deploy/rebuild/rebuild.h"
#include "runtime/server/server.h"

// Appends what reloading the job would change, or why that code cannot load. `code` is a plan's
// code, or BYTES_NULL for the job's file.
void deploy_report_changes(const struct hosted_job *j, const struct server_config *c,
                           struct bytes code, struct buf *out);
// Appends the changes that were applied to the job's database earlier.
int deploy_report_upgrades(const struct hosted_job *j, struct buf *out, struct err *e) LEAT_CHECKED;
// The next three are for the main thread, or need the lock of the server's jobs.

// Appends the job's name, and the version that a reload has started or is building.
void deploy_report_reloaded(const struct hosted_job *j, struct buf *out);
// Appends the digests of the running and the wanted code, and whether the job has stopped.
void deploy_report_live(const struct hosted_job *j, struct buf *out);
// Appends the job's versions, and its rebuild.
void deploy_report_versions(const struct hosted_job *j, const char *data_dir,
                            enum rebuild_detail detail, struct buf *out);

#endif
