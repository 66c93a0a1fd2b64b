// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a start or SIGHUP deploys a job's file, or keeps the stored code. The rule: a
// file that is not the source of the deployed code replaces that code only after an edit of its own
// tokens or parameters. A file that does not load is unknown, so it is neither judged nor recorded.
//
//   the deployed code came from   the file is deployed if
//   the file                      always
//   `leat deploy`, and equals     it has changed in any way, also in a module
//   the file as it was then
//   `leat deploy` otherwise,      it has been edited since. A record of release 0.3.0 has only the
//   or the job is retired         file's whole digest, so there any change counts, until the first
//                                 start with the unchanged file completes the record
//   a backup                      it has the backup's code, or a version above all that the job has
//                                 had. Any other file has an unknown age; it is deployed once it is
//                                 edited after its first start here
//
// A backup of an unreplicated job from a file needs RULE_RESTORED_CODE for the last row. The
// functions do no I/O. A replicated job uses them only for a directory that it takes over from one
// server or from a restore, and then follows the same rule by server/deploy/older_file.c.
#ifndef LEAT_JOBS_DEPLOY_FILE_PRECEDENCE_H
#define LEAT_JOBS_DEPLOY_FILE_PRECEDENCE_H

#include <stdint.h>

#include "runtime/datadir/job_path.h"

// Values of a record that are no digests, since every digest is odd.
enum {
    OVERRIDES_NO_FILE = 2,      // `overrides`: the server has never had a file that loads
    FILE_OF_REPLICATED_JOB = 2, // `file`: each process has a file of its own
};

// A job file that loads, and the stored code that it is compared with.
struct file_facts {
    uint64_t digest;     // from script_code_digest
    uint64_t own;        // from script_job_file_digest
    int version;         // 0 with automatic versions
    bool keeps_restored; // whether the job is replicated, or follows RULE_RESTORED_CODE
    uint64_t deployed;   // the script_code_digest of the stored code
    int next_version;    // the lowest version that is above all that the job has had
};

// Returns whether the record can put stored code before a file at all.
bool file_may_be_overridden(const struct job_roles *record);
// Returns whether the file replaces the stored code.
bool file_takes_precedence(const struct job_roles *record, const struct file_facts *file);
// Updates the record for a file that does not, so that only a later edit counts.
void file_note_overridden(struct job_roles *record, const struct file_facts *file);

#endif
