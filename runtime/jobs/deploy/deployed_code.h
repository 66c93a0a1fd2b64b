// SPDX-License-Identifier: Apache-2.0
//
// Stores the code that was last deployed to a replicated job, which replaces the job file at a
// takeover. Code is a plan's `code`: its sources, parameters and schemas.
//
// The running version's database stores its own code, in the transaction that applies it. The
// replicated database deployed.db matters only while another version is wanted: one that is being
// built, possibly without a database yet, or one that was rolled back.
//
// The local file `submitted` has the code that this process last submitted. A process submits its
// job file of its own accord only as enum deploy_condition allows, so a stale file reverts nothing.
#ifndef LEAT_JOBS_DEPLOY_DEPLOYED_CODE_H
#define LEAT_JOBS_DEPLOY_DEPLOYED_CODE_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"

// Records, as the owner, that `code` declares `version` and has been accepted.
int deployed_code_store(const char *data_dir, const char *instance, int version, struct bytes code,
                        struct err *e) LEAT_CHECKED;
// Appends the deployed code and returns its version, if that is wanted instead of the running one.
// Otherwise returns 0 or an error.
int deployed_code_load(const char *data_dir, const char *instance, struct buf *code,
                       struct err *e) LEAT_CHECKED;
// Appends the code of the version that runs. Returns LEAT_ENOTFOUND if none is stored.
int running_code_load(const char *data_dir, const char *instance, struct buf *code,
                      struct err *e) LEAT_CHECKED;

// The versions that a submission may deploy. The numbers are sent between processes.
enum deploy_condition {
    DEPLOY_ALWAYS,       // any: a user has given a command
    DEPLOY_UNLESS_LOWER, // the deployed one or a higher one: the job file has changed
    DEPLOY_IF_NEWEST,    // one above all that the job has had: the file's age is unknown
    DEPLOY_CONDITIONS,
};

// Returns the lowest version that meets the condition in the owner's directory, or an error.
int deployed_code_lowest_version(const char *data_dir, const char *instance,
                                 enum deploy_condition condition, struct err *e) LEAT_CHECKED;

// Replaces the file `submitted` atomically and durably, and creates its directory if necessary.
int submitted_code_store(const char *data_dir, const char *instance, struct bytes code,
                         struct err *e) LEAT_CHECKED;
// Replaces `code` with the contents of `submitted`. Returns LEAT_ENOTFOUND if there is no file,
// and LEAT_ECORRUPT if it fails its checksum, which it has from feature level 2.
int submitted_code_load(const char *data_dir, const char *instance, struct buf *code,
                        struct err *e) LEAT_CHECKED;
bool submitted_code_has_checksum(const char *data_dir, const char *instance);
// Like submitted_code_load, for the job whose code came from the job file `file`. Returns whether
// there is one.
bool submitted_code_find(const char *data_dir, const char *file, struct buf *code);

// The local file `seen` has the newest revision of the deployment that this process has known.
int seen_revision_store(const char *data_dir, const char *instance, int revision,
                        struct err *e) LEAT_CHECKED;
// Returns 0 if the file is missing or damaged.
int seen_revision_load(const char *data_dir, const char *instance);

#endif
