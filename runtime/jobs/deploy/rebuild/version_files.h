// SPDX-License-Identifier: Apache-2.0
//
// Maintains a job's directory during a rebuild. Its file `versions` (job_path.h) lists the versions
// that run, are being built or are kept. A version's files are deleted before its entry, so a crash
// leaves no orphans. Files that never had an entry are left alone.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_VERSION_FILES_H
#define LEAT_JOBS_DEPLOY_REBUILD_VERSION_FILES_H

#include "runtime/datadir/job_path.h"
#include "runtime/plan/plan.h"

// Records that version p->version is being built beside `from`. Deletes an outdated partial build.
int version_files_begin(const char *data_dir, const struct plan *p, int from,
                        struct err *e) LEAT_CHECKED;
// Tests whether p->version has never run, so that its files may be deleted.
bool version_files_is_draft(const char *data_dir, const struct plan *p);
// Deletes the files of such a version. The next version_files_begin starts its build again.
int version_files_drop_draft(const char *data_dir, const struct plan *p,
                             struct err *e) LEAT_CHECKED;
// Records whether the switchover from version `from` to p->version waits for a user's approval.
// With `accept`, it also records that a person has accepted the switch to exactly this code.
int version_files_hold(const char *data_dir, const struct plan *p, int from, bool hold, bool accept,
                       struct err *e) LEAT_CHECKED;
// Records that p->version is now the running version. May be called again after a failure. `id`
// is the shard_switch_id on which the job's shards have agreed, or 0.
int version_files_switch(const char *data_dir, const struct plan *p, int from, bool back,
                         uint64_t id, struct err *e) LEAT_CHECKED;
// Records that no version is being built, and deletes the files of an unfinished build. `declined`
// is a version that the user has rolled back, or 0.
int version_files_end_build(const char *data_dir, const char *job, int declined,
                            struct err *e) LEAT_CHECKED;
// Does the same, but keeps the records of --hold and of a rollback.
int version_files_drop_build(const char *data_dir, const char *job, struct err *e) LEAT_CHECKED;
// Deletes each old job version that has been kept for the time that rebuild.keep sets. A job
// with automatic versions keeps only the one that has run last.
int version_files_prune(const char *data_dir, const struct plan *p, int64_t now,
                        struct err *e) LEAT_CHECKED;
// Deletes the files of all versions but the running p->version, also those without an entry. A
// build stays recorded, and starts again.
int version_files_purge(const char *data_dir, const struct plan *p, struct err *e) LEAT_CHECKED;
// Returns the version below the running one that has served last, or 0.
int version_files_previous(const struct job_roles *roles);

struct version_name {
    char text[24];
};

// Names a version in a message about the build of `p`: "version 2", or if leat has numbered it,
// "the new code" or "the old code".
struct version_name version_name(const struct plan *p, int version);

#endif
