// SPDX-License-Identifier: Apache-2.0
//
// The route by which a process submits the code of a replicated job to its owner. It exists
// only on the peer port, for the servers themselves.
#include "runtime/api/route_helpers.h"
#include "runtime/peer/peer_client.h"
#include "runtime/server/deploy/code_submission.h"

int api_submit_file(struct http_call *c, const struct hosted_job *j, const struct submission *how,
                    struct err *e)
{
    struct buf *out = &c->answer.body;
    SCOPED(buf_deinit) struct buf fields = BUF_EMPTY;
    int rc = server_deploy_file(api_server(c), j, how, &fields, e);

    if (rc > 0) {
        json_put_open(out, NULL, '{');
        buf_append_bytes(out, buf_bytes(&fields));
        json_put_close(out, '}');
    } else if (rc < 0) {
        http_answer_problem(&c->answer, submission_may_retry(rc) ? 503 : 409, NULL, "%s", e->text);
        buf_append_str(out, fields.n > 0 ? "," : "");
        buf_append_bytes(out, buf_bytes(&fields));
    }
    return rc;
}

static void answer_submission(struct http_call *c)
{
    struct err e = {0};

    if (server_answer_submission(api_server(c), http_text(c, "job"), c->shard, c->raw,
                                 &c->answer.body, &e) != 0) {
        http_answer_problem(&c->answer, PEER_STATUS_NOT_OWNER, "not-owner", "%s", e.text);
    } else {
        c->answer.type = "application/octet-stream";
    }
}

const struct http_route route_job_deployment = {
    .verb = "POST",
    .path = "/v1/jobs/*job/deployment",
    .name = "deploy_job",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_READ_JOB,
    .summary = "Checks, applies or returns the code of a replicated job, for another process.",
    .raw_body = true,
    .peers_only = true,
    .audits_itself = true,
    .handle = answer_submission,
};
