// SPDX-License-Identifier: Apache-2.0
//
// A purge while it runs in this process, and its checkpoints in the entry `purge` of _leat_meta.
#ifndef LEAT_JOBS_ERASURE_PURGE_RUN_H
#define LEAT_JOBS_ERASURE_PURGE_RUN_H

#include "runtime/base/thread_wakeup.h"
#include "runtime/jobs/erasure/purge_state.h"

struct purge_run {
    struct purge purge;
    enum purge_stage confirmed; // the last stage that this run has stored, or PURGE_NONE
    struct wakeup leave;        // ended once the purge must leave this process
    pthread_mutex_t lock; // guards changes of the remaining fields, and reads by other threads
    struct purge_state state;
    int64_t waited_ms; // how long the stage has waited without progress
};

enum purge_entry {
    PURGE_ENTRY_LAST,
    PURGE_ENTRY_TO_RESUME, // the last purge, with separate lines for each stage
    PURGE_ENTRY_DONE,      // the last complete purge, until another one has passed its check
};

// Loads the stored state, if there is one.
int purge_state_load(const char *db_path, enum purge_entry which, struct purge_state *out,
                     struct err *e) LEAT_CHECKED;
// Returns whether the database can be read, and has a purge that has not ended.
bool purge_is_stored(const char *db_path);
// Sets j->purging from the database of a job that is about to start.
int purge_find_stored(struct hosted_job *j, struct store *s, struct err *e) LEAT_CHECKED;

// Limits the purge to the erasures and commands that the job has by now.
int purge_run_fix_scope(struct purge_run *r, struct err *e) LEAT_CHECKED;
// Stores the state, and waits for its confirmation. With PURGE_DONE it marks the erasures too.
int purge_run_store(struct purge_run *r, struct err *e) LEAT_CHECKED;

#endif
