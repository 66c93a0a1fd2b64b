// SPDX-License-Identifier: Apache-2.0
//
// The routes that preview and apply the changes in a saved job file. Job files come from the
// server's disk only; job_code_routes.c accepts code. For a replicated job, they submit this
// process's file to the owners.
#include "runtime/api/route_helpers.h"
#include "runtime/server/deploy/code_submission.h"

static int submit_file(struct http_call *c, struct hosted_job *j, enum submission_action action,
                       struct err *e)
{
    const struct server_config *config = server_settings(api_server(c));
    struct submission how = {.action = action,
                             .from_now = config->from_now || http_bool(c, "from_now"),
                             .drop = config->drop || http_bool(c, "drop_removed"),
                             .accept = http_bool(c, "accept"),
                             .recompute = http_bool(c, "recompute")};
    int rc = api_submit_file(c, j, &how, e);

    return rc < 0 ? rc : 0;
}

static int get_changes(struct http_call *c, struct hosted_job *j, struct err *e)
{
    return submit_file(c, j, SUBMISSION_PREVIEW, e);
}

static int reload_job(struct http_call *c, struct hosted_job *j, struct err *e)
{
    return submit_file(c, j, SUBMISSION_RELOAD, e);
}

const struct http_route route_job_changes = {
    .verb = "GET",
    .path = "/v1/jobs/*job/changes",
    .name = "get_job_changes",
    .local = true,
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .summary = "What the saved job file would change, as in `leat plan --json`, or its error; and "
               "the changes that were applied earlier.",
    JOB_HANDLER(get_changes),
};

const struct http_route route_job_reload = {
    .verb = "POST",
    .path = "/v1/jobs/*job/reload",
    .name = "reload_job",
    .local = true,
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_READ_JOB,
    .shards = HTTP_SHARDS_JOB,
    .summary = "Reloads the saved job file. If that is not possible, the response is 409 with the "
               "differences or questions, and the job continues unchanged.",
    .members = {DEPLOY_FIELDS},
    JOB_HANDLER(reload_job),
};
