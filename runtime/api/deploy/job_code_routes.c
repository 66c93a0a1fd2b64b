// SPDX-License-Identifier: Apache-2.0
//
// The routes that deploy code from another machine, and retire a job. They are the only public
// routes that accept code, so they have a scope of their own.
#include "runtime/api/route_helpers.h"
#include "runtime/server/deploy/code_submission.h"
#include "scripts/script.h"

void api_submit_code(struct http_call *c, struct submission how)
{
    struct buf fields = BUF_EMPTY, *out = &c->answer.body;
    struct err e = {0};

    how.job = http_text(c, "job");
    int rc = server_deploy_code(api_server(c), &how, &fields, &e);
    if (rc == 0) {
        buf_printf(out, "{%s}", buf_cstr(&fields));
    } else {
        int status = rc == LEAT_ENOTFOUND ? 404 : 409;

        http_answer_problem(&c->answer, submission_may_retry(rc) ? 503 : status, NULL, "%s",
                            e.text);
        buf_printf(out, "%s%s", fields.n > 0 ? "," : "", buf_cstr(&fields));
    }
    buf_deinit(&fields);
}

static void deploy(struct http_call *c)
{
    const struct server_config *config = server_settings(api_server(c));
    struct submission how = {.action = SUBMISSION_RELOAD,
                             .code = c->raw,
                             .from_now = config->from_now || http_bool(c, "from_now"),
                             .drop = config->drop || http_bool(c, "drop_removed"),
                             .accept = http_bool(c, "accept"),
                             .recompute = http_bool(c, "recompute"),
                             .undoes = http_bool(c, "rollback")};

    c->audit_detail = how.undoes
                          ? "rollback"
                          : arena_printf(&c->arena, "code %016llx",
                                         (unsigned long long)script_code_digest(c->raw, false));
    api_submit_code(c, how);
}

static void retire(struct http_call *c)
{
    api_submit_code(c, (struct submission){.action = SUBMISSION_RETIRE});
}

static void vet(struct http_call *c)
{
    struct err e = {0};

    if (server_vet_code(api_server(c), http_text(c, "name"), c->raw, http_bool(c, "remote"), &e) !=
        0) {
        http_answer_problem(&c->answer, 409, NULL, "%s", e.text);
    } else {
        buf_append_str(&c->answer.body, "{}");
    }
}

const struct http_route route_job_deploy = {
    .verb = "POST",
    .path = "/v1/jobs/*job/deploy",
    .name = "deploy_job_code",
    .scope = SCOPE_DEPLOY,
    .permission = PERMIT_DEPLOY_JOB,
    .shards = HTTP_SHARDS_JOB,
    .summary = "Deploys the code that `leat deploy` has packed into the body, to a job that may be "
               "new. If that is not possible, the response is 409 with the reason, or with the "
               "`questions` that `accept` answers. It does not wait for a build.",
    .params = {DEPLOY_FIELDS,
               {"rollback", HTTP_BOOL,
                "undo the last deployment of a job without `version`; the body is ignored",
                HTTP_OPTIONAL}},
    .raw_body = true,
    .handle = deploy,
};

const struct http_route route_job_retire = {
    .verb = "POST",
    .path = "/v1/jobs/*job/retire",
    .name = "retire_job",
    .scope = SCOPE_DEPLOY,
    .permission = PERMIT_DEPLOY_JOB,
    .shards = HTTP_SHARDS_JOB,
    .summary = "Stops the job until its next deployment. Its state is kept.",
    .members = {{"reason", HTTP_TEXT, "the reason, for the audit trail", HTTP_OPTIONAL}},
    .handle = retire,
};

const struct http_route route_peer_vet = {
    .verb = "POST",
    .path = PEER_VET_PATH,
    .name = "vet_job_code",
    .scope = SCOPE_ADMIN,
    .summary = "Checks that this process could run the code in the body.",
    .params = {{"name", HTTP_TEXT, "the job's name", HTTP_REQUIRED},
               {"remote", HTTP_BOOL, "whether the code is from `leat deploy`", HTTP_OPTIONAL}},
    .raw_body = true,
    .peers_only = true,
    .local = true,
    .audits_itself = true,
    .handle = vet,
};
