// SPDX-License-Identifier: Apache-2.0
//
// Which of a job's files is meant, when versions of it lie beside each other in a data folder:
//
//   data/jobs/JOB/3of6/        for a job with shards, the following files of each shard
//   data/jobs/JOB/1.db, 2.db   a file of its own for each version
//   data/jobs/JOB/current.db   a symbolic link to the one that answers, only for other programs
//   data/jobs/JOB/versions     their roles, one in each line:
//
//     answers 2              queries go to version 2
//     runs 2                 it reads, publishes and parks; no other version may publish
//     builds 3               version 3 follows it in shadow mode
//     draft 3                that file has never run, and is deleted if the build is given up
//     held 3                 it does not take over before a person says so
//     declined 4             version 4 was rolled back, and does not start when the job names it
//     kept 1 1767225600000   version 1 was left at that time
//     purged 1767225600000   the purge mark of a replicated job (replication/erasure/purge_mark.h)
//
// The same file has the job's deployment record (server/deploy/deployment_record.h):
//
//     revision 7             the number of the last deployment
//     code 5be0cd19137e2179      the digest of its code
//     accepted 1f83d9abfb41bd6b  a person has accepted the switch to the code with this digest; or
//                            all shards, the switch with this id (deploy/rebuild/shard_agreement.h)
//     overrides 6a09e667f3bcc909 `leat deploy` or `leat retire` has overridden the job file
//     file 3c6ef372fe94f82b      the job file's own tokens and parameters, as last known
//     restored 1             the code is from a backup (enum job_restored)
//     retired 1              the job does not run
//
// The first two lines are always there. Without the file, as in folders of older programs, both
// roles are those of the highest number.
#ifndef LEAT_DATADIR_JOB_PATH_H
#define LEAT_DATADIR_JOB_PATH_H

#include "runtime/base/arena.h"
#include "runtime/base/err.h"

enum job_role {
    JOB_ANSWERS, // the version that queries are answered from
    JOB_RUNS,    // the version that reads, publishes and parks
    JOB_BUILDS,  // the version that follows that one
    JOB_ROLES,
};

enum { JOB_KEPT_MAX = 256 }; // the files of further versions stay until a person deletes them

// The numbers are stored.
enum job_restored {
    JOB_NOT_RESTORED,
    JOB_RESTORED,        // this machine's job file has not been compared with the code yet
    JOB_RESTORED_BESIDE, // that file has other code, and `file` describes it
};

// A version of 0 means none.
struct job_roles {
    int of[JOB_ROLES];
    int draft, declined, held;
    int revision, retired, restored;
    uint64_t code, accepted, overrides, file;
    int64_t purged;
    struct job_kept {
        int version;
        int64_t since;
    } kept[JOB_KEPT_MAX];
    int n_kept;
};

// Reads which version has each role. A role that cannot be read is 0.
void job_roles_read(const char *data_dir, const char *job, struct job_roles *out);
// Replaces the file `versions` atomically and durably, and then moves the link current.db.
int job_roles_write(const char *data_dir, const char *job, const struct job_roles *roles,
                    struct err *e) LEAT_CHECKED;
// Tests whether current.db exists, but is not the link that `versions` calls for.
bool job_link_is_wrong(const char *data_dir, const char *job);
// Corrects the link of every job, as after a crash, a copy of the directory or an earlier release.
void job_links_repair(const char *data_dir);
// Whether the version answers, runs or is built.
bool job_roles_name(const struct job_roles *roles, int version);
// Gives the two roles to these versions. Those that lose theirs are kept from `now` on.
void job_roles_cast(struct job_roles *roles, int answers, int runs, int64_t now);

// The names of the jobs that have run in the folder, sorted and NULL-terminated.
const char **job_names(const char *data_dir, struct arena *a);
// Like job_names, but lists a job with shards once for each shard's directory, as "weather/3of6".
// The other functions here take such a name as `job`.
const char **job_instances(const char *data_dir, struct arena *a);
// Returns the number of shards with which the job has run in the data directory: 1 if it has run
// without shards, and 0 if it has never run.
int job_stored_shards(const char *data_dir, const char *job);
// Lists the versions of which the job has a database, terminated by 0.
const int *job_databases(const char *data_dir, const char *job, struct arena *a);
// Returns "data/jobs/<job>/<version>.db", which the caller frees.
char *job_version_path(const char *data_dir, const char *job, int version);
// The file of the job's version in that role, or else that of the running version. Fails with
// LEAT_ENOTFOUND, which for an unknown job lists the jobs there are.
int job_path(const char *data_dir, const char *job, enum job_role role, struct arena *a,
             const char **path, struct err *e) LEAT_CHECKED;

#endif
