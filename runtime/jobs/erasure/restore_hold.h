// SPDX-License-Identifier: Apache-2.0
//
// The part of `leat restore` that stores lists of erasures in the restored jobs, and holds those
// until a server has applied them (docs/develop/erasure.md).
#ifndef LEAT_JOBS_PURGE_RESTORE_HOLD_H
#define LEAT_JOBS_PURGE_RESTORE_HOLD_H

#include "runtime/backup/restore/restore.h"
#include "runtime/jobs/erasure/erasure_list.h"

struct restore_hold {
    struct restore restore;
    struct erasure_list *lists;
    size_t n_lists, cap_lists;
    const struct name_list *listed; // the jobs that are held for a list
    struct buf warnings;            // out: one in each line
};

// Reads a list, and refuses it unless it is for a job that is being restored.
int restore_hold_add(struct restore_hold *h, const char *path, struct err *e) LEAT_CHECKED;
// Implement restore.store_erasures and mark_erasures for a restore that is part of a restore_hold.
int restore_hold_jobs(struct restore *r, const char *dir, struct err *e) LEAT_CHECKED;
int restore_hold_mark(struct restore *r, struct err *e) LEAT_CHECKED;
void restore_hold_deinit(struct restore_hold *h);

bool restore_hold_is_set(const char *data_dir, const char *job);
// Sets `lost` to a job whose list has disappeared before it was applied, or to NULL. Only `job` is
// considered, unless that is NULL.
int restore_hold_find_lost(const char *data_dir, const char *job, struct arena *a,
                           const char **lost, struct err *e) LEAT_CHECKED;
// Ends the hold of a job, or with NULL of all, and after the last job that of the directory.
int restore_hold_end(const char *data_dir, const char *job, struct err *e) LEAT_CHECKED;

#endif
