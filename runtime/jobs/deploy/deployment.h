// SPDX-License-Identifier: Apache-2.0
//
// Automatic versions: turns an edit into a numbered version, which the rest of leat then deploys
// like any other. The result is the code with a stamp (scripts/code_items.h). It only reads the
// shard's directory, so a server may be running.
//
//   the code                          the stamp
//   is that of a job that is new      version 1
//   equals that of the running build  that build's
//   equals the running code           that code's, so applying it also ends any build
//   is anything else                  the method of edit_verdict.h; the running number for a change
//                                     in place, or else the highest plus one
//
// A rollback takes the code that the running one has replaced. If that has run in a database which
// is still kept and can catch up, the method is METHOD_BACK. Otherwise it is deployed as an edit.
// During a build, a rollback takes the running code.
#ifndef LEAT_JOBS_DEPLOY_DEPLOYMENT_H
#define LEAT_JOBS_DEPLOY_DEPLOYMENT_H

#include "runtime/jobs/deploy/edit_verdict.h"

struct external_config;

struct deployment_request {
    const struct plan *plan; // the code, loaded for the shard. Its stamp is ignored
    const char *data_dir;
    const struct external_config *external; // the cluster that has the inputs, or NULL
    struct cluster_check *inputs;           // describes inputs that are elsewhere, or is NULL
    struct deploy_wish wish; // in a rollback, `plan` only names the job and the shard
    bool is_unattended;      // no person has asked, so new schemas alone are applied only in place
};

// A zeroed struct is empty.
struct deployment {
    struct buf code; // with its stamp, unless a rollback leads to a job that declares its version
    int version;
    int runs;        // the version that runs, or 0
    int free;        // the lowest number above all that the shard has
    bool is_known;   // the shard has this stamp already
    bool keeps_code; // the running code stays
    struct edit_verdict verdict;
};

// Call deployment_deinit after a failure too. A rollback without an earlier deployment fails with
// LEAT_ENOTFOUND.
int deployment_decide(struct deployment *out, const struct deployment_request *request,
                      struct err *e) LEAT_CHECKED;
void deployment_deinit(struct deployment *d);
// Loads the code of `p` again with the operator ids of the database at `path`, for a comparison.
int deployment_load_matched(const struct plan *p, const char *path, struct plan **out,
                            struct err *e) LEAT_CHECKED;

// Orders the deployments that the shards of a job have decided on. All take the highest.
int deployment_rank(const struct deployment *d);
// Appends the JSON fields "decision" and "questions".
void deployment_json(const struct deployment *d, struct buf *out);
// Appends the effects and questions as `leat plan` prints them.
void deployment_text(const struct deployment *d, const char *job, struct buf *out);

#endif
