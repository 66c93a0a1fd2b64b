// SPDX-License-Identifier: Apache-2.0
//
// Which of a job's files is meant, when versions of it lie beside each other in a data folder:
//
//   data/jobs/JOB/1.db, 2.db   a file of its own for each version
//   data/jobs/JOB/versions     "answers 1\nruns 2\n": what the server did last. While version 2 is
//                              being built, version 1 answers queries; then both are 2
//
// Without the file `versions`, as in folders of older programs, both are the highest number.
#ifndef LEAT_APP_JOB_PATH_H
#define LEAT_APP_JOB_PATH_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"

enum job_role {
    JOB_ANSWERS, // the version that queries are answered from
    JOB_RUNS,    // the version that reads, publishes and parks
    JOB_ROLES,
};

// Reads which version has each role. A role that cannot be read is 0.
void job_roles_read(const char *data_dir, const char *job, int out[JOB_ROLES]);
// Replaces the file `versions` atomically.
int job_roles_write(const char *data_dir, const char *job, const int roles[JOB_ROLES],
                    struct err *e) LEAT_CHECKED;

// The names of the jobs that have run in the folder, sorted and NULL-terminated.
const char **job_names(const char *data_dir, struct arena *a);
// Returns "data/jobs/<job>/<version>.db", which the caller frees.
char *job_version_path(const char *data_dir, const char *job, int version);
// The file of the job's version in that role. LEAT_ENOTFOUND lists the jobs there are.
int job_path(const char *data_dir, const char *job, enum job_role role, struct arena *a,
             const char **path, struct err *e) LEAT_CHECKED;

#endif
