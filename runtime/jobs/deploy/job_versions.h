// SPDX-License-Identifier: Apache-2.0
//
// Which versions of a job have run in a data folder, and how the one at hand starts. Each version
// has a file of its own. A draft (job_path.h) does not count.
//
//   VERSION_NEW       no other version has run
//   VERSION_GOES_ON   it goes on from its file at once
//   VERSION_BESIDE    it follows the running version in shadow mode, then takes over (rebuild.h)
//   VERSION_ANEW      it runs at once, from the start of its inputs, and publishes all that it
//                     makes: the others have published nothing with other code, or the job says
//                     rebuild = { outputs = "publish" }. The one before it answers meanwhile
//   VERSION_REFUSED   it would publish again, and the file that tells how much is gone
//
// While a numbered version's database is kept, changed code is refused under its number. A retired
// job cannot be deployed with a version that was rolled back: it needs a new version, or first the
// one that ran last. After `version` is removed, a rollback to code that declares one needs that
// version's database. If that is gone or cannot catch up, the code must be deployed without
// `version`.
#ifndef LEAT_JOBS_DEPLOY_JOB_VERSIONS_H
#define LEAT_JOBS_DEPLOY_JOB_VERSIONS_H

#include "runtime/plan/plan.h"

struct job_versions {
    bool there, used; // whether this version's file exists, and has read or made anything
    int other;        // the highest other version that has been used; 0: none
    bool published;   // another version has published something
    int runs;         // the version that runs, or ran last; 0: none
    int next;         // the lowest number above all that the job has or has had
    bool lost;        // the file of that version is gone
    bool positioned;  // that file is gone or unused, and its published position is stored
    bool lacks;       // it would run at once unasked, although its inputs have lost records
    bool comparable;  // it would do so, but has tables, and its outputs have not changed
};

enum version_start { VERSION_NEW, VERSION_GOES_ON, VERSION_ANEW, VERSION_REFUSED, VERSION_BESIDE };

// Finds the job's versions in the data folder. LEAT_EIO, LEAT_ECORRUPT.
int job_versions_look(const char *data_dir, const struct plan *p, struct job_versions *out,
                      struct err *e) LEAT_CHECKED;

// Counts the records in the outbox of a version of the job; a missing database has none.
int job_versions_unpublished(const char *data_dir, const struct plan *p, int version, int64_t *rows,
                             struct err *e) LEAT_CHECKED;

// Fails if the requests queued in `path` could overtake those that `p` makes for the same rows.
// `old` is the plan that has queued them, or NULL for the stored code.
int job_versions_check_sink_keys(const char *path, const struct plan *old, const struct plan *p,
                                 struct err *e) LEAT_CHECKED;
// Fails with LEAT_EINVAL if the version that ran last has deliveries for a sink that `p` lacks,
// or to which `p` sends rows under other keys.
int job_versions_check_sinks(const char *data_dir, const struct plan *p,
                             const struct job_versions *v, struct err *e) LEAT_CHECKED;

// Tests whether the version continues from its own published position, with a new database.
bool job_versions_may_recover(const struct plan *p, const struct job_versions *v);

// Decides how the version starts, without I/O. For VERSION_REFUSED, `why` says what to do.
enum version_start job_versions_decide(const struct plan *p, const struct job_versions *v,
                                       struct err *why);

// Logs that a version reads its inputs from their start, and which of their records are gone.
void job_versions_log_start(const struct plan *p, const struct job_versions *v,
                            const char *data_dir);
// Warns of the outputs that a version leaves behind when another one replaces it at once.
void job_versions_warn_of_unpublished(const struct plan *p, int replaced, const char *data_dir);

struct store;

// Returns whether the version reads PostgreSQL, and its database has no progress in that yet.
bool job_version_is_new_to_postgres(const struct plan *p, struct store *store);

#endif
