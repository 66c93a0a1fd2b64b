// SPDX-License-Identifier: Apache-2.0
//
// The part of `leat restore` that stores lists of erasures in the restored jobs, and quarantines
// those until a server has applied them (server/erasure/private_run.h).
//
// A list that is incomplete, edited, or of another job or cluster is refused before anything is
// restored. If a backup has a job's topics but not its database, the list still applies: the job is
// first computed from its events. A job that only reads erased events, and is restored with --job,
// catches up before the ports open but is not purged.
#ifndef LEAT_JOBS_ERASURE_RESTORE_QUARANTINE_H
#define LEAT_JOBS_ERASURE_RESTORE_QUARANTINE_H

#include "runtime/backup/restore/restore.h"
#include "runtime/jobs/erasure/erasure_list.h"

struct restore_quarantine {
    struct restore restore;
    struct erasure_list *lists;
    size_t n_lists, cap_lists;
    const struct name_list *listed; // the jobs that are quarantined for a list
    struct buf warnings;            // out: one in each line
};

// Reads a list, and refuses it unless it is for a job that is being restored.
int restore_quarantine_add(struct restore_quarantine *q, const char *path,
                           struct err *e) LEAT_CHECKED;
// These are the hooks of a `struct restore` that is part of a restore_quarantine. The second
// writes `unapplied-erasures.JOB`, which a restore does last.
int restore_quarantine_jobs(struct restore *r, const char *dir, struct err *e) LEAT_CHECKED;
int restore_quarantine_mark(struct restore *r, struct err *e) LEAT_CHECKED;
void restore_quarantine_deinit(struct restore_quarantine *q);

bool restore_quarantine_is_set(const char *data_dir, const char *job);
// Sets `lost` to a job whose list has disappeared before it was applied, or to NULL. Only `job` is
// considered, unless that is NULL.
int restore_quarantine_find_lost(const char *data_dir, const char *job, struct arena *a,
                                 const char **lost, struct err *e) LEAT_CHECKED;
// Ends the quarantine of a job, or with NULL of all, and after the last job that of the directory.
int restore_quarantine_end(const char *data_dir, const char *job, struct err *e) LEAT_CHECKED;

#endif
