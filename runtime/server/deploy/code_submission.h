// SPDX-License-Identifier: Apache-2.0
//
// Deploys code to replicated jobs. A process submits its job file to the owner of each shard, which
// checks and applies it as a reload does, and answers once that is confirmed. So that a stale
// file reverts nothing, each submission has a condition:
//
//   the occasion         the job file                            the condition
//   a command            any                                     DEPLOY_ALWAYS
//   startup or SIGHUP    differs from this process's last one    DEPLOY_UNLESS_LOWER
//   startup or SIGHUP    is this process's first                 DEPLOY_IF_NEWEST
//   startup or SIGHUP    equals this process's last one          it is not submitted
//
// A file that differs only in comments or modules counts as equal to the last one, unless that is
// the deployed code. So does a file that was saved before `leat deploy` ran (older_file.c).
//
// With DEPLOY_UNLESS_LOWER, the process must also have seen the current revision before it read the
// file. Otherwise the file may be older than the deployed code, and is refused unless it meets
// DEPLOY_IF_NEWEST. It then counts as submitted, so that a later start does not deploy it either.
//
// A file with automatic versions has no number to compare. It never meets DEPLOY_IF_NEWEST.
//
// A retry keeps its condition. A command's is also a compare-and-set: in place of the version,
// which it does not need, it has the shard's stamp from before the command. An owner of release
// 0.2.0 ignores that, so the sender compares the stamps too.
//
// At feature level 1 the record of the last file has no checksum. If it may differ from the job
// file by damage alone, it counts only if it equals the deployed code. Else the file is the first.
//
// A request between processes consists of four bytes (the format, the action, the flags and the
// condition), the 32-bit job version, and the code. The response has one byte for the outcome, an
// error message with its 32-bit length, and the result. Format 2 adds the 32-bit revision that the
// sender has seen before the code, and the shard's revision and a byte of flags before the result.
#ifndef LEAT_SERVER_DEPLOY_CODE_SUBMISSION_H
#define LEAT_SERVER_DEPLOY_CODE_SUBMISSION_H

#include "runtime/jobs/deploy/deployed_code.h"
#include "runtime/server/server.h"

#define PEER_VET_PATH "/v1/peer/vet"

// The numbers of these two enums are sent between processes.
enum submission_action {
    SUBMISSION_RELOAD,
    SUBMISSION_CHECK,    // only tests whether a reload would be accepted
    SUBMISSION_PREVIEW,  // only describes what a reload would change
    SUBMISSION_SWITCH,   // builds the code's version, even if that was rolled back
    SUBMISSION_DESCRIBE, // asks for the owner's code; `code` is the hash of the asker's copy
    SUBMISSION_RETIRE,   // stops the job until its next deployment; `code` is only its name
    SUBMISSION_DECIDE,   // asks how code with automatic versions is to be deployed
    SUBMISSION_ACTIONS,
};

enum submission_outcome { SUBMISSION_DONE, SUBMISSION_REFUSED, SUBMISSION_RETRY };

enum { SUBMISSION_BLIND = -1 }; // stands for the revision in a request of format 1

enum submission_occasion {
    SUBMISSION_BY_COMMAND,
    SUBMISSION_AT_START, // SIGHUP counts as a start
    SUBMISSION_ON_RETRY, // of a shard that is behind the others
};

struct submission {
    enum submission_action action;
    struct bytes code; // a plan's `code`
    int version;       // the version that the code declares, for the condition; 0: automatic
    enum deploy_condition condition;
    int seen; // for DEPLOY_UNLESS_LOWER: the revision that the sender has seen, or SUBMISSION_BLIND
    bool from_now, drop; // as in struct jobfile_options
    bool recompute;      // with automatic versions: everything is to be computed again
    bool undoes;         // with automatic versions: it is a rollback, whose code the owners choose
    bool decides;        // the code has automatic versions, and gets its stamp; it is not sent
    bool accept, hold;   // as in rebuild_request_switch; a reload has only `accept`
    bool is_remote; // whether it comes from `leat deploy` or `leat retire`, and not from a job file
    bool is_stored; // whether it is the deployed code again, which keeps its origin; it is not sent
    int base;       // for a retry: the submission_stamp that it may replace; else 0
    const char *job;                   // the name, for vetting; it is not sent
    enum submission_occasion occasion; // it is not sent
};

// Returns whether a submission that has failed with `rc` may succeed when it is repeated.
bool submission_may_retry(int rc);

// Turns a switch into a reload, for an edited file with automatic versions. It refuses `hold`.
int submission_switch_to_edit(struct submission *how, struct err *e) LEAT_CHECKED;

// Tests whether this process has a file for the job.
bool server_job_has_file(struct server *s, const struct hosted_job *j);
// Tests whether the job's file, which has automatic versions, waits for an answer to a question.
bool server_file_has_question(struct server *s, const struct hosted_job *j);
// Appends the field "abandoned" if the shard's last build was. It needs the lock of the jobs.
void server_put_abandoned(struct server *s, const struct hosted_job *j, struct buf *json);

// The next functions block, and are not for the server's main thread.

// Reads the job's file, and deploys it instead of `how->code`, whether the job is replicated or
// not: for a reload to all shards, and otherwise to that of `j`. Appends the JSON fields of the
// route's response, also after a refusal. Returns 1 or an error, or 0 if a switch is left to the
// owner's server_go_forward.
int server_deploy_file(struct server *s, const struct hosted_job *j, const struct submission *how,
                       struct buf *json, struct err *e) LEAT_CHECKED;
// Deploys `how->code` to `how->job`, which may be new, or rolls that job back, or retires it.
// Appends JSON fields.
int server_deploy_code(struct server *s, const struct submission *how, struct buf *json,
                       struct err *e) LEAT_CHECKED;
// Checks that this process could run the code, if it is one of those that may own the job.
int server_vet_code(struct server *s, const char *job, struct bytes code, bool is_remote,
                    struct err *e) LEAT_CHECKED;
// Handles another process's request to the owner of a shard. Returns LEAT_EFENCED instead of a
// response if this process has lost the shard before the request could have any effect.
int server_answer_submission(struct server *s, const char *job, int shard, struct bytes request,
                             struct buf *response, struct err *e) LEAT_CHECKED;

#endif
